"""Checks that a release's Bazel labels and header paths still work."""

load("@rules_cc//cc:defs.bzl", "cc_library")

def released_headers(name, releases, mocks = []):
    """A library that builds only if all labels exist and all headers compile, in one translation unit.

    Each of `releases` maps labels to their headers. `mocks` are further headers, in this package.
    """
    paths = [path for headers in releases for paths in headers.values() for path in paths]
    paths += [native.package_name() + "/" + mock for mock in mocks]
    native.genrule(
        name = name + "_source",
        outs = [name + ".cc"],
        cmd = "printf '#include \"%s\"\\n' " + " ".join(paths) + " >$@",
    )
    cc_library(
        name = name,
        testonly = True,
        srcs = [name + ".cc"] + mocks,
        deps = depset([label for headers in releases for label in headers]).to_list(),
    )
