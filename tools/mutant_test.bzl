"""Tests that must find the bugs of tests/mutants/."""

load("@rules_cc//cc:defs.bzl", "cc_test")

def mutant_test(name, srcs, mutate, deps, bugs = None, **kwargs):
    """A test of ./run long mutants, compiled with TROUPE_MUTANTS, and linked with :with_mutants of the packages `mutate`.

    `bugs` has the first and the last of a range of mutants, each of which must fail a case. Without it, the cases
    plant their own.
    """
    cc_test(
        name = name,
        srcs = srcs + (["//tests/mutants:planted_bugs_main.cc"] if bugs else []),
        local_defines = ["TROUPE_MUTANTS"] + (["TROUPE_BUGS=" + ",".join(bugs)] if bugs else []),
        # Memory errors of a planted bug are of no interest, and the same cases run under ASan without one.
        tags = ["mutants", "noasan"],
        # The patched libraries come first, so that the linker never takes the real ones.
        deps = [package + ":with_mutants" for package in mutate] + deps + ["//third_party:gtest_main", "//tools:test_seeds"],
        **kwargs
    )
