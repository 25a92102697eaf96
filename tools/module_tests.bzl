"""One test program for each module, and one test target for each of its sources.

Most of the time to compile a test goes into the headers and templates that its neighbours use too, so the sources are
compiled together. Each still runs in its own process, under its own name and with its own tags.
"""

load("@rules_cc//cc:defs.bzl", "cc_binary")
load("//third_party:program.bzl", "program")
load("//tools/clang:precompiled.bzl", "precompiled_for_package")

# A larger unit saves little more, and keeps one core busy while the others have nothing to do.
_SOURCES_PER_UNIT = 14

# Concatenates the sources. Each anonymous namespace is nested in a namespace named after its source, so that helpers
# in different sources may have the same name. Diagnostics still name the original file and line.
_CONCATENATE = """
for src in $(SRCS); do
  echo "#line 1 \\"$$src\\""
  sed -e "s/^namespace {$$/namespace $$(basename $$src .cc)_cc { namespace {/" -e 's,^}  // namespace$$,}},' $$src
done >$@"""

def test_unit(name, srcs):
    """The source file `name`, which holds all test sources `srcs`. Compile it with -Wno-subobject-linkage."""
    native.genrule(
        name = name + "_concatenated",
        testonly = True,
        srcs = srcs,
        outs = [name],
        cmd = _CONCATENATE,
        visibility = ["//visibility:private"],
    )

# With a symbolic link in place of this script, Bazel would hash the program once for each test.
_LAUNCHER = """#!/bin/bash
exec -a "$0" "${0%/*}/all_tests" "$@"
"""

def _gtest_test_impl(ctx):
    launcher = ctx.actions.declare_file(ctx.label.name)
    ctx.actions.write(launcher, _LAUNCHER, is_executable = True)
    return DefaultInfo(executable = launcher, runfiles = ctx.attr.program[DefaultInfo].default_runfiles)

_gtest_test = rule(
    doc = "Runs `program` under the name of this target, from which test_main.cc knows the cases to run.",
    implementation = _gtest_test_impl,
    attrs = {"program": attr.label(executable = True, cfg = "target", mandatory = True)},
    test = True,
)

def module_tests(
        deps,
        exclude = [],
        srcs = [],
        data = [],
        args = {},
        tags = {},
        slow = [],
        size = "small",
        optimize = False):
    """The program all_tests, made of each NAME_test.cc of the package, and the test NAME_test for that file's cases.

    Args:
      deps: the libraries that the tests use, other than GoogleTest.
      exclude: test sources that need a program of their own.
      srcs: the tests' helpers.
      data: files that the tests read.
      args: the arguments of each test, by its name.
      tags: the tags of each test, by its name. Those under "*" are for all. A test also gets the tag "quick", and so
        runs in ./run test, unless it is "exclusive" or in `slow`.
      slow: the tests that take over five CPU seconds, or ["*"] if the program is too costly to build for ./run test.
      size: Bazel's size of each test, which sets its timeout.
      optimize: for tests that would lose more time running unoptimized than they gain compiling. They are also
        linked like the node, with jemalloc.
    """
    sources = native.glob(["**/*_test.cc"], exclude = exclude, allow_empty = False)
    tests = [source.split("/")[-1][:-len(".cc")] for source in sources]
    for test in args.keys() + tags.keys() + slow:
        if test != "*" and test not in tests:
            fail("there is no %s.cc" % test)

    count = (len(sources) + _SOURCES_PER_UNIT - 1) // _SOURCES_PER_UNIT

    # .bazelrc chooses the flags by these names.
    units = ["all_tests_%d.%s_test.cc" % (i, "optimized" if optimize else "O0") for i in range(count)]
    for i, unit in enumerate(units):
        test_unit(unit, sources[i * len(sources) // count:(i + 1) * len(sources) // count])
    binary = program if optimize else cc_binary
    binary(
        name = "all_tests",
        testonly = True,
        srcs = units + srcs,
        # After #line, GCC takes each source for a header, whose classes should not use anonymous types.
        copts = ["-Wno-subobject-linkage"],
        data = data + ["//actor:tsan_suppressions.txt"],
        visibility = ["//visibility:private"],
        deps = deps + ["//tools:test_main", "//tools:test_seeds", "//tools:test_wait"] + precompiled_for_package(tests = True),
    )
    for test in tests:
        own_tags = tags.get("*", []) + tags.get(test, [])
        quick = "exclusive" not in own_tags and test not in slow and "*" not in slow
        _gtest_test(
            name = test,
            size = size,
            args = args.get(test, []),
            program = "all_tests",
            tags = own_tags + (["quick"] if quick else []),
        )
