"""Runs the test cases of a file for Bazel: each is counted by its name, and a failure shows what the nodes logged."""

import ast
import fnmatch
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest
import xml.etree.ElementTree as ElementTree

# A case that is skipped for any other reason fails.
MISSING_PRIVILEGE = "missing privilege: "


class Result(unittest.TestResult):
    """Prints cases as GoogleTest does, so that one reader of logs suffices for all tests."""

    def __init__(self):
        super().__init__()
        self.cases = []
        self.skip_reasons = {}

    def startTest(self, test):
        super().startTest(test)
        self._name = name_of(test)
        self._failures = []
        self._skip_reason = None
        self._started = time.monotonic()
        print("[ RUN      ] %s" % self._name)

    def stopTest(self, test):
        super().stopTest(test)
        took = time.monotonic() - self._started
        verdict = "[  FAILED  ]" if self._failures else "[       OK ]"
        if self._skip_reason and not self._failures:
            verdict = "[  SKIPPED ]"
            self.skip_reasons[self._name] = self._skip_reason
            print(self._skip_reason)
        print("%s %s (%d ms)" % (verdict, self._name, took * 1000))
        self.cases.append((self._name, took, self._failures))

    def addFailure(self, test, err):
        super().addFailure(test, err)
        self._fail(test, self.failures[-1][1])

    def addError(self, test, err):
        super().addError(test, err)
        self._fail(test, self.errors[-1][1])

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err is not None:
            broken = self.failures if issubclass(err[0], test.failureException) else self.errors
            self._fail(test, "%s\n%s" % (subtest, broken[-1][1]))

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        if isinstance(test, unittest.TestCase) and reason.startswith(MISSING_PRIVILEGE):
            self._skip_reason = reason
        else:
            self._fail(test, "only a single case may be skipped, and only for a missing privilege: " + reason)

    def _fail(self, test, text):
        # The circumstances come first, since of a long log only the end is shown.
        if hasattr(test, "circumstances"):
            print(test.circumstances())
        print(text)
        if not hasattr(self, "_failures"):  # outside a case
            self.cases.append((name_of(test), 0, [text]))
        else:
            self._failures.append(text)


def timed(case):
    """Marks a case that other tests could starve: it allows only a few seconds, or moves gigabytes within a deadline.

    The marked cases of all process tests run alone, in the target timed_test."""
    case.timed = True
    return case


def require_tmpfs():
    """Skips the running case unless it can mount a tmpfs in a user namespace."""
    with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
        _require(["unshare", "--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "tmpfs", directory],
                 "mounting a tmpfs in a user namespace",
                 "use docker run --privileged, or on a host allow unprivileged user namespaces")


def require_ptrace():
    """Skips the running case unless it can trace its own child processes."""
    _require(["strace", "-o", "/dev/null", "true"], "ptrace",
             "use docker run --cap-add=SYS_PTRACE, or on a host set kernel.yama.ptrace_scope to 0 or 1")


def _require(probe, privilege, remedy):
    done = subprocess.run(probe, capture_output=True, text=True)
    assert done.returncode != 127, "a program is not installed: " + done.stderr
    if done.returncode != 0:
        print(done.stderr, end="")
        raise unittest.SkipTest("%s%s; %s" % (MISSING_PRIVILEGE, privilege, remedy))


def belongs_to_target(test):
    is_timed = hasattr(getattr(test, test._testMethodName), "timed")
    return {"all": True, "timed": is_timed, "untimed": not is_timed}[os.environ.get("CASES", "all")]


def name_of(test):
    parts = test.id().split(".")
    return ".".join(parts[-2:])


def cases_of(suite):
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from cases_of(test)
        else:
            yield test


def write_xml(path, cases, skip_reasons):
    root = ElementTree.Element("testsuites")
    suite = ElementTree.SubElement(root, "testsuite", name="process", tests=str(len(cases)))
    for name, took, failures in cases:
        class_name, _, case_name = name.rpartition(".")
        case = ElementTree.SubElement(
            suite, "testcase", classname=class_name, name=case_name, time="%.3f" % took, status="run")
        if name in skip_reasons:
            ElementTree.SubElement(case, "skipped", message=skip_reasons[name])
        for failure in failures:
            # XML cannot hold most control characters.
            printable = "".join(c if c.isprintable() or c == "\n" else "\ufffd" for c in failure)
            ElementTree.SubElement(case, "failure", message=printable.strip().splitlines()[-1]).text = printable
    ElementTree.ElementTree(root).write(path, encoding="utf-8", xml_declaration=True)


def check_names(path):
    """A class or a case takes the place of an earlier one of its name, which then never runs."""
    with open(path) as source:
        module = ast.parse(source.read())
    for scope in [module, *(each for each in module.body if isinstance(each, ast.ClassDef))]:
        names = [each.name for each in scope.body if isinstance(each, (ast.ClassDef, ast.FunctionDef))]
        twice = {name for name in names if names.count(name) > 1}
        assert not twice, "%s: defined more than once: %s" % (path, ", ".join(sorted(twice)))


def shard_of(cases):
    """The cases that this process runs: all, or with Bazel's `shard_count` every n-th."""
    if "TEST_SHARD_STATUS_FILE" in os.environ:
        pathlib.Path(os.environ["TEST_SHARD_STATUS_FILE"]).touch()
    index, total = int(os.environ.get("TEST_SHARD_INDEX", 0)), int(os.environ.get("TEST_TOTAL_SHARDS", 1))
    # A test program that a case starts must run all of its own cases. GoogleTest reads GTEST_*.
    for name in ("TEST_SHARD_STATUS_FILE", "TEST_SHARD_INDEX", "TEST_TOTAL_SHARDS"):
        os.environ.pop(name, None)
        os.environ.pop("G" + name, None)
    return cases[index::total]


def main(modules=("__main__",)):
    """Runs the cases of the modules that match --test_filter, and ends the process with 0 or 1."""
    sys.stdout.reconfigure(errors="backslashreplace", line_buffering=True)
    check_names(sys.modules["__main__"].__file__)
    patterns = os.environ.get("TESTBRIDGE_TEST_ONLY", "*").split(":")
    every = filter(belongs_to_target, cases_of(unittest.defaultTestLoader.loadTestsFromNames(modules)))
    matching = [test for test in every if any(fnmatch.fnmatchcase(name_of(test), pattern) for pattern in patterns)]
    chosen = shard_of(matching)
    result = Result()
    started = time.monotonic()
    unittest.TestSuite(chosen).run(result)
    if "XML_OUTPUT_FILE" in os.environ:
        write_xml(os.environ["XML_OUTPUT_FILE"], result.cases, result.skip_reasons)
    failed = [name for name, _, failures in result.cases if failures]
    passed = len(result.cases) - len(failed) - len(result.skip_reasons)
    skipped = ", %d skipped" % len(result.skip_reasons) if result.skip_reasons else ""
    print("%d passed, %d failed%s in %.1f s" % (passed, len(failed), skipped, time.monotonic() - started))
    for name in failed:
        print("[  FAILED  ] " + name)
    sys.exit(1 if failed or result.testsRun != len(chosen) or not matching else 0)
