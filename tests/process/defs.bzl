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

def process_test(name, main = None, args = [], tags = [], data = [], size = "medium", timed = False, only = None, shards = None):
    """A test of the cases in `main` (`name`.py). They get `args`, and find `data` at their places in the tree.

    They can import the modules in harness/, and the helpers in their own folder.
    With `timed`, the cases marked `@claims.timed` are a second test, `name`_timed, which runs alone.
    With `only`, a pattern as for --test_filter, the test has just the cases that match.
    With `shards`, that many processes share the cases, so that a long test does not end last.
    """
    main = main or native.glob(["*/%s.py" % name], allow_empty = False)[0]
    if not main.startswith("//"):
        data = data + native.glob([main.split("/")[0] + "/*.py"], exclude = ["*/*_test.py"])
    env = {"TESTBRIDGE_TEST_ONLY": only} if only else {}

    # These run side by side, where one that writes much would delay every sync of the others.
    if not tags:
        env["SIMULATED_SYNC_MS"] = "1"
    _cases(name, dict(env, CASES = "untimed" if timed else "all"), main, args, tags, data, size, shards)
    if timed:
        _cases(name + "_timed", dict(env, CASES = "timed"), main, args, tags + ["exclusive"], data, size)

def _cases(name, env, main, args, tags, data, size, shards = None):
    python_test(
        name = name,
        env = env,
        # A test takes a minute at most on an idle machine; the rest of the time is for a busy one.
        size = size,
        shard_count = shards,
        main = main,
        args = args,
        data = [":harness", ":libhold_syncs.so", "//apps:troupe"] + data,
        # The tests run once, with the programs as shipped: a sanitizer would cost a second build, and mostly wait.
        tags = tags + ["noasan"],
    )
