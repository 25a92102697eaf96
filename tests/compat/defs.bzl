"""Checks that a release's Bazel labels and header paths still work."""

load("@rules_cc//cc:defs.bzl", "cc_library")

def released_headers(name, headers):
    """A library that builds only if all labels (the keys of `headers`) exist and all headers (the values) compile."""
    paths = [path for paths in headers.values() for path in paths]
    native.genrule(
        name = name + "_source",
        outs = [name + ".cc"],
        cmd = "printf '#include \"%s\"\\n' " + " ".join(paths) + " >$@",
    )
    cc_library(
        name = name,
        testonly = True,
        srcs = [name + ".cc"],
        deps = headers.keys(),
    )
