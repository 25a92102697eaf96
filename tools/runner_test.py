#!/usr/bin/python3
"""Tests the steps of ./run test, lint, gate and long in one process, with stand-ins for the commands that they start.

run_test.sh tests what needs real processes."""

import contextlib
import io
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

import bazel_tests
import gate
import job
import runner
import sdks
import steps
from checkout import git

ROOT = Path(__file__).resolve().parents[1]
GATE = {step.name for step in steps.GATE}
SKIPPED = '<testcase classname="Disk" name="full"><skipped message="it needs a tmpfs"/></testcase>'
real_start = job.start


def write(path, text=""):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


class RunnerCase(unittest.TestCase):
    def setUp(self):
        self.home = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(contextlib.chdir(self.home))
        write(".troupe/.gitignore", "*")
        self.enterContext(mock.patch.dict(os.environ, GIT_CONFIG_GLOBAL="/dev/null", GIT_CONFIG_SYSTEM="/dev/null"))
        self.patch("tempfile.tempdir", f"{self.home}/.troupe")
        self.patch("job.start", self.start)
        self.patch("runner.prepare", lambda *_: ["/cache", ".troupe", "g++ librocksdb-dev"])
        self.patch("bazel_tests.query", lambda expression: ["//:WORKSPACE"])
        self.patch("shutil.which", lambda name: name)
        self.addCleanup(job.interrupted.clear)
        # By a part of the command line: (exit code, output), or a function of the command. The last match counts.
        self.replies = {"": (0, "/output")}
        self.cases, self.result, self.more_events = "<testcase/>", {}, []

    def patch(self, name, value):
        self.enterContext(mock.patch(name, value))

    def start(self, command, name, capture):
        if name == "clone":
            return real_start(command, name, capture)
        self.calls.append(line := " ".join(command))
        if events := re.search(r"--build_event_json_file=(\S+)", line):
            write(".troupe/test.xml", f"<testsuites>{self.cases}</testsuites>")
            result = {"status": "PASSED", "testActionOutput": [{"name": "test.xml", "uri": ".troupe/test.xml"}]}
            event = {"id": {"testResult": {"label": "//a:b"}}, "testResult": result | self.result}
            write(events[1], "\n".join(map(json.dumps, [event, *self.more_events])))
        reply = [reply for part, reply in self.replies.items() if part in line][-1]
        status, output = (reply(command) or (0, "")) if callable(reply) else reply
        write(f".troupe/{name}.log", output + "\n")
        return mock.NonCallableMock(returncode=status, communicate=lambda timeout: (output, None))

    def call(self, arguments, status=0, says="", ends=None):
        self.calls, output = [], io.StringIO()
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            actual = runner.main(["no", *arguments.split()])
        self.output = output.getvalue()
        self.assertEqual(actual, status, self.output)
        self.assertIn(says, self.output)
        if ends:
            self.assertRegex(self.output.splitlines()[-1], f"^{ends}$")

    def assert_called(self, pattern, times=1):
        self.assertEqual(sum(bool(re.search(pattern, call)) for call in self.calls), times, self.calls)

    def commit(self, path, text=""):
        subprocess.run(["git", "init", "--quiet"], check=True, capture_output=True)
        write(path, text)
        git("add", ".")
        git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", path)


class DocsTest(RunnerCase):
    def test_it_replaces_the_references_and_keeps_the_packages(self):
        write("dist/docs/cpp/removed.html")
        write("dist/troupe.deb")
        self.call("docs", says="dist/docs/python/index.html", ends="3 passed, 0 failed")
        self.assertEqual([path.name for path in Path("dist").rglob("*.*")], ["troupe.deb"])

    def test_a_tool_that_cannot_be_installed_fails_only_its_language(self):
        self.replies["lint_venv.sh"] = (1, "no network")
        self.call("docs", 1, "installing it needs PyPI", "2 passed, 1 failed")
        self.assert_called("bin/pdoc", times=0)


class UsageTest(RunnerCase):
    def test_a_usage_error_is_explained_and_runs_nothing(self):
        for arguments, message in {
            "test kvstor:X": "kvstor: no such suite; nearest: kvstore",
            "test checks:X": "a filter selects C++ tests",
            "test actor apps": './run test takes no "apps"',
            "test actor --slow": "takes neither a suite nor --all",
            "test --all --slow": "takes neither a suite nor --all",
            "lint --al": "--al: no such flag of ./run lint; nearest: --all",
            "gate --only": "--only: its value is missing",
            "gate --only=": "its value is missing",
            "gate --all=no": "takes no value",
            "gate --only=lanes,asn": "error: --only=asn: no such step; nearest: asan",
            "gate --minutes=soon": "not a whole number",
            "gate --since=nowhere": "no such commit",
            "gate --quick --all": "takes no other flag",
            "long": "three at once; --rounds=100 or --minutes=N\n",
            "long seed": "seed: no such slice; nearest: seeds",
            "long sim --rounds=3": "--rounds: no flag of ./run long sim, which has: --seeds=10000",
            "long sim --seeds=many": "not a whole number",
            "long seeds --seeds=10": "--seeds=10: 1000 is the least for ./run long seeds",
            "long crash --minutes=2 --rounds=3": "--minutes: instead of",
            "long debian13 --only=demo,tets": "error: --only=tets: no such step; nearest: test",
            "long debian13": "needs a Git checkout",
        }.items():
            with self.subTest(arguments):
                self.call(arguments, 2, message)
                self.assertEqual(self.calls, [])

    def test_each_group_of_packages_exists(self):
        groups = set(re.findall(r"(?m)^for_(\w+)=", (ROOT / "tools/packages.sh").read_text()))
        for step in (*steps.ALL_TESTS, *steps.QUICK_GATE, *steps.GATE, *steps.LONG, *steps.DEBIAN13, steps.SETUP):
            self.assertLessEqual(set(step.packages.split()), groups)


class TestAndLintTest(RunnerCase):
    def test_the_checks_run_beside_bazel_and_count(self):
        both = threading.Barrier(2, timeout=60)
        self.replies["layering_test"] = lambda _: (1, f"wrong layer {both.wait()}")
        self.replies["run_bazel.sh test"] = lambda _: (0, str(both.wait()))
        self.call("test --all", 1, "run it again: tests/layering_test.sh", r"\d+ passed, 1 failed")
        self.assert_called("run_bazel.sh build --config=quick .* -- //... -//bench/...$")
        self.assert_called("run_bazel.sh test --config=quick .* -- //... -//bench/...$")
        self.assert_called("console_test|--cache_test_results", 0)
        self.assert_called("thread_safety.sh")

    def test_the_two_tiers_add_up_to_all_tests(self):
        def tags_and_scripts(arguments):
            self.call(arguments)
            built, tested = re.findall(r"_tag_filters=(\S+)", " ".join(self.calls))
            self.assertEqual(built, tested)
            self.assertEqual("It left out" in self.output, arguments == "test")
            return tested, {call for call in self.calls if "run_bazel.sh" not in call}

        quick, slow, (tags, scripts) = map(tags_and_scripts, ("test", "test --slow", "test --all"))
        self.assertEqual((quick[0], slow[0]), (f"{tags},quick", f"{tags},-quick"))
        self.assertEqual(quick[1] | slow[1], scripts)
        self.call("test kvstore")
        self.assert_called(f"--test_tag_filters={tags} ")

    def test_without_clang_its_checks_are_skipped(self):
        self.patch("shutil.which", lambda name: None)
        self.call("test checks --no-skips", 1, ends=".* 1 failed")
        self.call("test checks", 0, "locks, which needs clang++-22", ".* 0 failed, 1 skipped")
        self.assert_called("thread_safety.sh", 0)
        self.call("lint", says="not checked: formatting", ends="3 passed, 0 failed, 1 skipped")

    def test_a_failed_build_ends_the_run(self):
        self.replies["run_bazel.sh"] = (1, "a.cc:1: error: no")
        self.call("test", 1, "a.cc:1: error: no")
        self.assert_called("run_bazel.sh")
        self.call("test actor", 1, "a.cc:1: error: no")

    def test_tests_share_a_core_except_under_a_sanitizer(self):
        self.patch("bazel_tests.CORES", 1)
        self.patch("bazel_tests.BYTES_PER_TEST", 1)
        self.call("test actor")
        self.assert_called(f"--local_test_jobs={bazel_tests.TESTS_PER_CORE} ")
        self.call("gate --quick")
        self.assert_called("--local_test_jobs=1 ")

    def test_a_filter_must_match(self):
        self.cases = ""
        self.call("test kvstore:No*", 1, "no test case of kvstore matches 'No*'")
        self.assert_called(r"--test_filter=No\* .* //kvstore/...$")

    def test_a_skip_is_counted_and_explained_or_forbidden(self):
        self.cases += SKIPPED
        self.call("test tests", 0, "SKIPPED //a:b  Disk.full: it needs a tmpfs", "1 passed, 0 failed, 1 skipped")
        self.call("test --no-skips tests", 1, "it needs a tmpfs", "1 passed, 1 failed")
        self.assertIn(f"again: {bazel_tests.BAZEL} test --config=quick //a:b --test_filter='Disk.full'", self.output)

    def test_the_slowest_targets_and_the_exclusive_phase_are_shown(self):
        for n in range(1, 13):
            times = {"testAttemptStartMillisEpoch": str(20000 * n), "testAttemptDurationMillis": str(1000 * n)}
            self.more_events += [
                {"id": {"targetConfigured": {"label": f"//t:{n}"}}, "configured": {"tag": ["exclusive"] * (n > 10)}},
                {"id": {"testResult": {"label": f"//t:{n}"}}, "testResult": {"status": "PASSED", **times}}]
        self.call("test tests", says="exclusive phase: 32 s, targets: 2")
        self.assertEqual(re.findall(r"(\d+) s  //t:\1\n", self.output), list(map(str, range(12, 2, -1))))

    def test_lint(self):
        self.replies["compile_cost.py"] = (0, "the cost is 7")
        self.call("lint --all", 0, "the cost is 7", "4 passed, 0 failed")
        self.assert_called("tools/lint.py .* --all$")
        self.replies["tools/lint.py"] = (1, "")
        self.call("test lint", 1, "again: ./run lint\n", "3 passed, 1 failed")
        self.assert_called("--all", 0)
        self.replies["compile_cost.py"] = (1, "the cost is 9")
        self.call("lint", 1, "the cost is 9", "2 passed, 2 failed")


class LongTest(RunnerCase):
    def test_a_slice_gets_its_flags(self):
        for arguments, command in {
            "sim --seeds=7": "--test_tag_filters=long-sim .*--test_env=TROUPE_SEEDS=7 -- //...$",
            "seeds": "--config=opt .*TROUPE_SEEDS=200000 ",
            "crash": "--test_arg=--rounds=100 --test_arg=--minutes=0 ",
            "crash --minutes=2": "--test_arg=--rounds=1 --test_arg=--minutes=2 ",
            "soak": "--seconds=3600 ",
            "raft --seeds=10": "check-raft --schedules=10 --first=1 --threads=",
            "catchup": "troupe-bench kv --nodes=3 --down=600$",
            "image": "^tools/image_test.sh /cache$",
        }.items():
            self.call(f"long {arguments}", ends=r"1 passed, 0 failed, after \d+ s")
            self.assert_called(command)
            self.assert_called("--cache_test_results", 0)

    def test_each_slice_has_defaults(self):
        for name in {step.name for step in steps.LONG} - {"debian13", "arm64", "container"}:
            self.call(f"long {name}")

    def test_a_slice_without_a_test_fails(self):
        self.cases = ""
        self.call("long sim", 1, ends="0 passed, 1 failed, after .*")

    def test_a_violation_of_raft_comes_with_its_command(self):
        self.replies["--schedules"] = (1, "violated: x: y\n  ./run check-raft --seed=4711")
        self.call("long raft --minutes=1", 1, "  ./run check-raft --seed=4711", "0 passed, 1 failed, after .*")

    def test_arm64(self):
        self.patch("platform.machine", lambda: "x86_64")
        self.call("long arm64")
        self.assert_called("sysroot.sh /cache/arm64 librocksdb-dev$")
        self.assertIn("--copt=--sysroot=/output ", Path(".troupe/arm64.bazelrc").read_text())
        self.assertEqual([" ".join(call.split()[1:3]) for call in self.calls[1:]],
                         ["build --config=arm64", "test --config=arm64-programs", "test --config=arm64"])
        self.replies["sysroot.sh"] = (1, "")
        self.call("long arm64", 1, "apt sources that offer arm64")
        self.assert_called("run_bazel.sh", 0)

    def test_debian13(self):
        self.commit("a")
        write("uncommitted")
        root = f"{self.home}/.troupe/trixie"
        self.replies |= {"deploy_tools.sh": (0, root), "./run test": (1, "7 passed, 1 failed")}
        self.call("long debian13", 1, "again: ./run long debian13 --only=test")
        self.assert_called("in_root.sh", 5)
        self.assert_called(f"=OTHER_BUILD={self.home}/.troupe/debian13 ")
        self.assertTrue(Path(root, "root/troupe/uncommitted").exists())
        self.replies["./run test"] = (0, "7 passed, 0 failed")
        self.call("long debian13")
        self.assertEqual(self.calls[1:],
                         [f"tools/in_root.sh {root} /root/troupe sh -c ./run test --all --yes --no-skips"])
        self.call("long debian13 --only=test", ends="7 passed, 0 failed, after .*")

    def test_two_checks_do_not_share_the_debian13_root(self):
        self.commit("a")
        self.replies["deploy_tools.sh"] = (0, "root")
        hold = "import fcntl, os; fcntl.lockf(f := open('root.lock', 'w'), fcntl.LOCK_EX); print(); os.read(0, 1)"
        with subprocess.Popen([sys.executable, "-uc", hold], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
            other.stdout.readline()
            self.assertRaisesRegex(SystemExit, "another ./run long debian13 is using", self.call, "long debian13")


class GateStepsTest(RunnerCase):
    def test_fuzz(self):
        self.replies["fuzz/fuzz"] = (0, "one\ntwo")
        self.call("long fuzz --minutes=3")
        self.assert_called(" -max_total_time=90 ", 2)
        self.replies["fuzz one"] = (1, "heap-buffer-overflow; Test unit written to crash-1")
        self.call("gate --only=fuzz", 1, "again: bazel-fuzz-bin/tests/fuzz/fuzz one crash-1", "1 passed, 1 failed")

    def test_each_sdk_runs_its_drivers_and_releases(self):
        self.replies |= {
            "install_sdk.sh /cache/sdks go": (3, "it needs Go"),
            "install_sdk.sh /cache/sdks typescript": lambda command: write(f"{command[-1]}/driver-browser"),
            "install_sdk.sh /cache/sdks dart": lambda c: write(f"{c[-1]}/driver.json", '{"lacks": ["txn", "locks"]}'),
            "install_released_sdk.sh": lambda command: (0, "/".join(command[-2:])),
        }
        self.call("gate --only=sdks", 1, "does not offer them: txn locks", ".* 1 failed, 1 skipped")
        self.assertRegex(self.output, "(?s)go-sdk +FAILED not tested: it needs Go.*workers +skip not tested: it needs")
        self.assert_called(f"=SDK_DIRECTORY={tempfile.tempdir}/.*:sdk_conformance_test", 4)
        for part in ("=SDK_DRIVER=driver-browser ", f"=RELEASED_SDK=dart/{sdks.RELEASES[-1]} ",
                     f"=ROOM_BUNDLE={tempfile.tempdir}/.*/troupe.js .*:room_test"):
            self.assert_called(part)
        self.assert_called("=RELEASED_SDK=dart/")
        self.assert_called(f"=SDK_DIRECTORY=dart/{sdks.RELEASES[-1]}/installed .*--test_filter=UndoneTurn")

    def test_the_older_releases_are_a_long_check(self):
        self.replies["install_released_sdk.sh"] = lambda command: (0, "/".join(command[-2:]))
        self.call("long sdks")
        for release in sdks.RELEASES:
            self.assert_called(rf"=RELEASED_SDK=\w+/{release} ", 0 if release == sdks.RELEASES[-1] else 4)
        self.replies["sdks dart 0.3"] = (3, "it needs Dart")
        self.call("long sdks", 1, "it needs Dart")

    def test_ci_checks_an_sdk_if_it_or_a_proto_has_changed(self):
        def checked():
            self.call("gate --quick")
            return re.findall(r"quick-bin/apps/troupe-node tools/install_sdk.sh /cache/sdks (\w+)", str(self.calls))

        self.assertEqual(checked(), every := ["go", "typescript", "dart"])
        for path, languages in {
            "proto/troupe/kv/v1/kv.proto": every,
            "clients/go/kv.go": ["go"],
            "tests/compat/mocks/release.ts": ["typescript"],
            "proto/BUILD.bazel": [],
        }.items():
            self.commit(path)
            git("update-ref", "refs/remotes/origin/main", "HEAD")
            self.commit(path, "changed")
            self.assertEqual(checked(), languages, path)

    def test_ci_names_a_missing_toolchain_and_fails_on_a_broken_sdk(self):
        self.replies["sdks dart"] = (3, "it needs Dart")
        self.call("gate --quick", 0, "dart-sdk  skip not tested: it needs Dart", "3 passed, 0 failed, 1 skipped")
        self.replies["sdks go"] = (1, "kv.go:1: undefined")
        self.call("gate --quick", 1, "kv.go:1: undefined", "2 passed, 1 failed, 1 skipped")

    def test_the_sdks_get_a_node_and_their_checks_count(self):
        self.cases = ""
        self.call("gate --only=sdks")
        self.assert_called(f"^TROUPE_NODE={self.home}/bazel-bin/apps/troupe-node tools/install_sdk.sh", 4)
        self.assert_called(f"=SDK_ROOT={tempfile.tempdir}/.*:sdk_workers_test")
        self.replies["install_sdk.sh /cache/sdks go"] = (1, "")
        self.call("gate --only=sdks", 1, ends="3 passed, 1 failed, 1 skipped")

    def test_deploy(self):
        for arguments, package in ("gate --only=deploy", "./run package --quick"), ("long release", "./run package"):
            self.call(arguments)
            self.assertIn(package, self.calls)
            self.assert_called(":deploy_", 3)
        self.replies["deploy_tools.sh"] = (3, "it needs root")
        self.call("gate --only=deploy", 0, "skip not tested: it needs root")
        self.call("long release", 1, "it needs root")
        self.replies["deploy_tools.sh"] = (1, "")
        self.call("gate --only=deploy", 1, ends="0 passed, 1 failed")

    def test_the_image_is_compiled_unless_it_is_prebuilt(self) -> None:
        for flag in "", " --prebuilt":
            self.call(f"long image{flag}")
            self.assertIn(f"tools/image_test.sh /cache{flag}", self.calls)

    def test_the_pages_that_unsandboxed_tests_open_are_declared(self):
        reads = {step.name: step.reads.split() for step in steps.GATE}
        for file in (*ROOT.glob("tests/process/*/*.py"), *ROOT.glob("deploy/packaging/*.py")):
            for page in re.findall(r'CHECKOUT / "([^"]+\.md)"', file.read_text()):
                self.assertIn(page, reads["deploy" if "deploy" in str(file.relative_to(ROOT)) else "guides"], file)


class GateTest(RunnerCase):
    def use_steps(self, *names):
        self.patch("steps.GATE", [step for step in steps.GATE if step.name in names])

    def ran(self, flags="--all", status=0):
        self.call(f"gate {flags}", status)
        others = re.findall(r"\] (\w+) +(?:ok +\d+ passed earlier|skip nothing|skip at the pace)", self.output)
        return {step.name for step in steps.GATE} - set(others)

    def test_without_history_everything_runs(self):
        self.assertEqual(self.ran(""), GATE)
        self.assertIn("there is no earlier commit to compare with", self.output)
        self.assertRegex(self.output, r"\[(\d+)/\1\] coverage  ok")

    def test_the_steps_for_the_actor_runtime_run_if_it_differs_from_the_base(self):
        self.use_steps(*(both := {"tsan", "coverage"}))
        for path in ("actor/a.h", "apps/a.cc", "apps/b.cc"):
            self.commit(path)
        self.assertEqual(self.ran(""), set())
        self.assertIn(f"{git('rev-parse', 'HEAD~1')[:10]}, the commit before this one; --all runs it", self.output)
        self.assertEqual(self.ran("--all"), both)
        self.assertEqual(self.ran("--fresh --since=HEAD~2"), set())
        self.assertIn(f"{git('rev-parse', 'HEAD~2')[:10]}, named by --since", self.output)
        write("actor/new.h")
        self.assertEqual(self.ran(""), both)
        os.remove("actor/new.h")
        write("actor/a.h", "//")
        self.assertEqual(self.ran(""), both)
        self.commit("actor/a.h", "//")
        self.commit("apps/c.cc")
        self.assertEqual(self.ran(""), set())
        git("update-ref", "refs/remotes/origin/main", "HEAD~2")
        self.assertEqual(self.ran(""), both)

    def test_only_the_named_steps_run_changed_or_not(self):
        self.commit("a")
        self.call("gate --only=coverage,lanes --since=HEAD")
        self.assertEqual(re.findall(r"(\S+ \w+) +ok .*\(", self.output), ["[2/3] lanes", "[3/3] coverage"])
        self.assert_called("run_bazel.sh")

    def test_what_would_end_too_late_is_left_out(self):
        self.patch("gate.time", mock.Mock(monotonic=itertools.chain([0], itertools.repeat(3600)).__next__))
        self.assertEqual(self.ran("--all --minutes=70"), {"lint"})

    def test_it_resumes(self):
        self.use_steps(*(every := {"lanes", "asan", "coverage"}))
        self.commit("a.cc")
        write("b.cc")
        with mock.patch.dict(self.replies, {"coverage.py": (1, "")}):
            self.assertEqual(self.ran(status=1), every)
        self.commit("b.cc")
        self.assertEqual(self.ran(), {"coverage"})
        self.assert_called("run_bazel.sh", 0)
        self.call("gate --all", ends="3 passed, 0 failed")
        self.assertEqual(self.ran("--all --fresh"), every)
        # A failure, a run without a case and an interruption each cancel an earlier pass.
        with mock.patch.dict(self.replies, {"coverage.py": (1, "")}), mock.patch.object(self, "cases", ""):
            self.call("gate --only=asan,coverage", 1)
        self.assertEqual(self.ran(), {"asan", "coverage"})
        with mock.patch.dict(self.replies, {"run_bazel.sh": lambda _: job.interrupted.set()}):
            self.call("gate --only=lanes,asan", 130)
        job.interrupted.clear()
        self.assertEqual(self.ran(), {"lanes"})

    def test_a_skip_or_an_edit_meanwhile_prevents_the_record(self):
        self.use_steps("asan", "gcc", "deploy", "coverage")
        self.commit("a.cc")
        self.cases += SKIPPED
        self.replies |= {"deploy_tools.sh /cache/deploy glibc": (3, "no"), "coverage.py": lambda _: write("a.cc", "//")}
        self.ran()
        write("a.cc")
        self.cases = "<testcase/>"
        self.assertEqual(self.ran(), {"gcc", "deploy", "coverage"})
        write("a.cc")
        self.assertEqual(self.ran(), {"deploy", "coverage"})

    def test_only_an_unfinished_step_reuses_test_results(self):
        def attempt(flags):
            self.call(f"gate {flags}")
            return re.search(r"--cache_test_results=auto --test_env=GATE_ATTEMPT=(\d+)", self.calls[0])[1]

        self.use_steps("asan")
        self.commit("a.cc")
        self.cases = ""
        self.assertEqual(attempt("--only=asan"), attempt("--all"))
        self.assertNotEqual(attempt("--all"), attempt("--fresh"))
        self.assertNotEqual(attempt("--all"), last := attempt("--only=asan"))
        write("b.cc")
        self.assertNotEqual(attempt("--all"), last)
        self.cases, self.result = "<testcase/>", {"cachedLocally": True}
        self.call("gate", says="] asan      ok   a 1  (1 from an earlier run)")

    def test_a_change_concerns_the_steps_that_read_the_file(self):
        def inputs():
            with mock.patch("gate.write_tree", return_value=gate.write_tree()):
                return {(step.name, gate.inputs_id(step)) for step in steps.GATE}

        sources = ["//:README.md", "//tests/process:protocols/h2spec_test.py"]
        self.patch("bazel_tests.query", lambda expression: sources if "h2spec" in expression else ["//:WORKSPACE"])
        self.commit("a.cc")
        before = inputs()
        for path, readers in {
            "docs/guides/keys.md": {"commands"},
            "docs/operating/deployment.md": {"commands", "deploy"},
            "clients/go/README.md": {"commands", "sdks"},
            "README.md": {"commands", "h2spec"},
            "tests/process/protocols/h2spec_test.py": {"commands", "lint", "h2spec"},
            "tests/process/protocols/imported_test.py": {"commands", "lint", "h2spec"},
            "tests/process/BUILD.bazel": GATE,
            "a.cc": GATE,
        }.items():
            write(path, "from imported_test import helper")
            after = inputs()
            self.assertEqual({name for name, _ in after - before}, readers, path)
            before = after

    def test_if_bazel_cannot_list_the_sources_every_file_counts(self):
        self.use_steps("asan")
        self.commit("a.cc")
        self.ran()
        write("docs/a.md")
        self.assertEqual(self.ran(), set())
        self.patch("bazel_tests.query", lambda expression: None)
        self.assertEqual(self.ran(), {"asan"})


if __name__ == "__main__":
    unittest.main()
