"""C++ classes for an application's .proto files. //:defs.bzl publishes the macro as troupe_proto_library."""

load("@rules_cc//cc:defs.bzl", "cc_library")

def _import_path(file):
    """The path of a file below the root of its workspace."""
    path = file.short_path
    return path.split("/", 2)[2] if path.startswith("../") else path

def _protoc_impl(ctx):
    imports = [
        file
        for dep in ctx.attr.deps
        for file in dep[CcInfo].compilation_context.headers.to_list()
        if file.extension == "proto"
    ]
    protos = depset(ctx.files.srcs + imports).to_list()
    args = ctx.actions.args()
    args.add_all(["-I%s=%s" % (_import_path(file), file.path) for file in protos])
    args.add("--cpp_out=%s/%s" % (ctx.bin_dir.path, ctx.label.workspace_root))
    args.add_all(ctx.files.srcs)

    # Debian's protoc finds the well-known types by itself.
    ctx.actions.run(
        executable = "/usr/bin/protoc",
        arguments = [args],
        inputs = protos,
        outputs = ctx.outputs.outs,
        mnemonic = "Protoc",
    )

_protoc = rule(
    implementation = _protoc_impl,
    attrs = {
        "srcs": attr.label_list(allow_files = [".proto"], allow_empty = False),
        "deps": attr.label_list(providers = [CcInfo]),
        "outs": attr.output_list(),
    },
)

def proto_library(name, srcs, deps = [], **kwargs):
    """A cc_library of the messages in `srcs`.

    Paths start at the root of the workspace: shop/cart.proto is imported as "shop/cart.proto" and included as
    "shop/cart.pb.h". The well-known types, such as google/protobuf/empty.proto, need no entry in `deps`.

    Args:
      name: the library.
      srcs: .proto files of this package.
      deps: the troupe_proto_library targets of the files that `srcs` import.
      **kwargs: passed to cc_library, such as visibility.
    """
    for src in srcs:
        if not src.endswith(".proto") or "//" in src:
            fail("%s is not a .proto file of this package; put another package's library in deps" % src, "srcs")
    bases = [src[:-len(".proto")] for src in srcs]
    headers = [base + ".pb.h" for base in bases]
    sources = [base + ".pb.cc" for base in bases]
    _protoc(
        name = name + "_protoc",
        srcs = srcs,
        outs = headers + sources,
        testonly = kwargs.get("testonly"),
        visibility = ["//visibility:private"],
        deps = deps,
    )
    cc_library(
        name = name,
        srcs = sources,
        hdrs = headers,
        # Warnings in generated code are not the user's to fix.
        copts = ["-w"] + kwargs.pop("copts", []),
        # This is how the .proto files reach the protoc of dependent libraries.
        textual_hdrs = srcs,
        deps = deps + [Label("//third_party:protobuf"), Label("//third_party:precompiled")],
        **kwargs
    )
