"""A test that exists already, with more to do."""

def more_seeds(name, test, environment = [], args = [], size = "large", **kwargs):
    """In the gate, the program of `test` once more, with "NAME=VALUE" in its environment and with `args`.

    It is not compiled a second time, and reports the same cases. The gate shifts the seeds by a random offset.
    """
    native.sh_test(
        name = name,
        size = size,
        timeout = "eternal",  # on a shared core, the longest take nearly the 15 minutes of a large test
        srcs = ["//tools:with_environment.sh"],
        args = environment + ["$(location %s)" % test] + args,
        data = [test],
        tags = ["gate"] + kwargs.pop("tags", []),
        **kwargs
    )
