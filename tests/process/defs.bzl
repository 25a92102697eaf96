"""Tests in Python that start the programs."""

def python_test(name, main = None, args = [], data = [], **kwargs):
    """Runs `main` (`name`.py) in Debian's Python."""
    main = main or name + ".py"
    native.sh_test(
        name = name,
        srcs = ["//tests/process:run_python.sh"],
        args = ["$(location %s)" % main] + args,
        data = [main] + data,
        **kwargs
    )

def process_test(name, main = None, args = [], tags = [], data = [], env = {}, size = "medium", only = None, shards = None):
    """A test of the cases in `main` (`name`.py). They get `args` and `env`, and find `data` at their places in the tree.

    They can import the modules in harness/, and the helpers in their own folder. The cases marked `@claims.timed` are
    left to timed_test.
    With `only`, a pattern as for --test_filter, the test has just the cases that match.
    With `shards`, that many processes share the cases, so that a long test does not end last.
    """
    main = main or native.glob(["*/%s.py" % name], allow_empty = False)[0]
    defaults = {"TESTBRIDGE_TEST_ONLY": only} if only else {}
    if not main.startswith("//"):
        data = data + native.glob([main.split("/")[0] + "/*.py"], exclude = ["*/*_test.py"])
        defaults["CASES"] = "untimed"

    # These run side by side, where one that writes much would delay every sync of the others.
    if tags in ([], ["quick"]):
        defaults["SIMULATED_SYNC_MS"] = "1"
    python_test(
        name = name,
        env = dict(defaults, **env),
        # A test takes a minute at most on an idle machine; the rest of the time is for a busy one.
        size = size,
        shard_count = shards,
        main = main,
        args = args,
        data = [":harness", ":libhold_syncs.so", "//apps:troupe"] + data,
        # The tests run once, with the programs as shipped: a sanitizer would cost a second build, and mostly wait.
        tags = tags + ["noasan"],
    )
