"""Tests in Python that start the programs."""

def process_test(name, main = None, args = [], tags = [], data = [], size = "medium"):
    """A test of the cases in `main` (`name`.py). They get `args`, and find `data` at their places in the tree."""
    main = main or name + ".py"
    native.sh_test(
        name = name,
        # A test takes a minute at most on an idle machine; the rest of the time is for a busy one.
        size = size,
        srcs = ["run_python.sh"],
        args = ["$(location %s)" % main] + args,
        data = [
            main,
            "claims.py",
            "http2.py",
            "node.py",
            "ports.py",
            "strace.py",
            "tls_cluster.py",
            ":libhold_syncs.so",
            ":stubs",
            "//apps:troupe",
            "//apps:troupe-node",
        ] + data,
        # The tests run once, with the programs as shipped: a sanitizer would cost a second build, and mostly wait.
        tags = tags + ["noasan"],
    )
