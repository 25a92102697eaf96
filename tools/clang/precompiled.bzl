"""The quick build of ./run demo and ./run test: Clang with precompiled project headers.

A unit spends much of its time on headers, and on the templates that they instantiate. Clang, unlike GCC, stores those
instantiations in a precompiled header. So each layer's headers are compiled once, on top of those of the layer below.

A precompiled header is a library. unity_library and module_tests depend on the one for their package, and other targets
inherit it from their dependencies. cc.sh gives each unit the last one in _HEADERS that reaches it. A library never gets
its own headers that way, so an edit recompiles only the layers above it. Sources still include what they use, and GCC
checks that.

clang.bazelrc says which code is optimized, and BUILD.bazel has the toolchain.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")

def _header(name, base = None, srcs = [], libraries = [], users = [], tests = []):
    """The headers `srcs` and those of `libraries`, on top of `base`.

    It serves the libraries in the packages `users`, and with GoogleTest the tests in the packages `tests`. A package
    stands for its subpackages too, and the longest match wins.
    """
    return struct(name = name, base = base, srcs = srcs, libraries = libraries, users = users, tests = tests)

_HEADERS = [
    _header("system", srcs = ["system_headers.h"], users = ["", "kvstore/keyspace", "kvstore/raft", "kvstore/storage"]),
    _header(
        "actor",
        base = "system",
        libraries = ["//actor:core"],
        tests = ["", "kvstore/raft", "tests/actor", "tests/raft"],
    ),
    _header(
        "messages",
        base = "actor",
        libraries = ["//proto:cluster", "//proto:kv"],
        users = ["cluster"],
    ),
    _header(
        "cluster",
        base = "messages",
        libraries = ["//cluster"],
        users = ["cluster/app", "cluster/operators", "cluster/pubsub", "cluster/workers", "kvstore"],
        tests = ["cluster"],
    ),
    _header(
        "kvstore",
        base = "cluster",
        libraries = ["//cluster/app", "//kvstore/service:services", "//kvstore/store:task_runner", "//proto:coordination"],
        users = ["durable", "server"] + ["kvstore/" + name for name in ["admin", "etcd", "leases", "locks", "recovery", "txn", "watch"]],
        tests = ["durable", "kvstore", "server"],
    ),
    _header(
        "client",
        base = "messages",
        libraries = ["//proto:kv_grpc"],
        users = ["apps/cli", "clients"],
        tests = ["apps/cli", "clients"],
    ),
    _header(
        "node",
        base = "kvstore",
        libraries = ["//durable/actors", "//durable/actors:api", "//durable/messaging", "//server/node", "//server/rpc"],
        users = ["server/api", "server/etcd", "server/grpc", "server/http", "server/runtime", "server/testing"],
        tests = ["tests"],
    ),
]

def precompiled(name):
    """The dependencies that give a target and its dependents the precompiled header `name`."""

    # Other workspaces build with their own compiler.
    if native.repository_name() != "@":
        return []
    return select({
        "//tools/clang:selected": ["//tools/clang:" + name, "//tools/clang:strings"],
        "//conditions:default": [],
    })

def precompiled_for_package(tests = False):
    """The same for the header that serves the libraries or the tests of the calling package."""
    matches = [
        (len(package), header.name)
        for header in _HEADERS
        for package in (header.tests if tests else header.users)
        if not package or (native.package_name() + "/").startswith(package + "/")
    ]
    return precompiled(max(matches)[1] + ("_tests" if tests else ""))

def _precompile(ctx, src, out, copts, inputs):
    """Compiles the header `src`, which may include `inputs`, with the flags of the build and `copts`."""
    toolchain = find_cpp_toolchain(ctx)
    features = cc_common.configure_features(
        ctx = ctx,
        cc_toolchain = toolchain,
        requested_features = ctx.features,
        unsupported_features = ctx.disabled_features,
    )
    action = "c++-compile"
    flags = cc_common.get_memory_inefficient_command_line(
        feature_configuration = features,
        action_name = action,
        variables = cc_common.create_compile_variables(
            feature_configuration = features,
            cc_toolchain = toolchain,
            user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + copts,
        ),
    )
    ctx.actions.run(
        executable = cc_common.get_tool_for_action(feature_configuration = features, action_name = action),
        arguments = flags + ["-x", "c++-header", src.path, "-o", out.path],
        use_default_shell_env = True,
        inputs = depset([src], transitive = [inputs, toolchain.all_files]),
        outputs = [out],
        mnemonic = "CppPrecompile",
    )

def _clang_header_impl(ctx):
    libraries = [library[CcInfo] for library in ctx.attr.libraries]
    base = [ctx.attr.base[CcInfo]] if ctx.attr.base else []
    headers = ctx.files.srcs + [file for each in libraries for file in each.compilation_context.direct_public_headers]
    src = ctx.actions.declare_file(ctx.label.name + ".h")
    ctx.actions.write(src, "".join(['#include "%s"\n' % header.path for header in headers]))

    out = ctx.actions.declare_file(ctx.label.name + ".pch")
    context = cc_common.merge_cc_infos(cc_infos = base + libraries).compilation_context
    flags = ["-iquote.", "-fpch-instantiate-templates", "-Xclang=-fno-pch-timestamp"]

    # A unit's sandbox has only the headers that the unit depends on.
    flags.append("-Xclang=-fmodules-embed-all-files")
    flags += ["-isystem" + directory for directory in context.system_includes.to_list()]
    flags += ["-D" + define for each in base for define in each.compilation_context.defines.to_list()]
    _precompile(ctx, src, out, flags, inputs = depset(ctx.files.srcs, transitive = [context.headers]))

    # A define is the only kind of flag that Bazel passes on to dependents. Ranks have two digits, to compare as text.
    offer = depset(["TROUPE_PCH=%d:%s" % (10 + ctx.attr.rank, out.path)])
    own = CcInfo(compilation_context = cc_common.create_compilation_context(headers = depset([out]), defines = offer))
    return [DefaultInfo(files = depset([out])), cc_common.merge_cc_infos(cc_infos = [own] + base)]

_clang_header = rule(
    implementation = _clang_header_impl,
    attrs = {
        "base": attr.label(providers = [CcInfo]),
        "libraries": attr.label_list(providers = [CcInfo]),
        "rank": attr.int(),
        "srcs": attr.label_list(allow_files = [".h"]),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)

def precompiled_headers():
    """Declares NAME for each of _HEADERS, and NAME_tests, which adds GoogleTest and outranks all the former."""
    for rank, header in enumerate(_HEADERS):
        _clang_header(
            name = header.name,
            srcs = header.srcs,
            base = header.base,
            libraries = header.libraries,
            rank = rank,
            tags = ["manual"],
        )
        if header.tests:
            _clang_header(
                name = header.name + "_tests",
                srcs = ["//third_party:test_headers.h"],
                base = header.name,
                rank = len(_HEADERS) + rank,
                tags = ["manual"],
            )
