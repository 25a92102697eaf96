#!/usr/bin/python3
"""Tests the steps of ./run test, lint, gate and long in one process, with stand-ins for the commands that they start.

run_test.sh tests what needs real processes."""

import contextlib
import io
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
import job
import runner
import steps
from checkout import git

ROOT = Path(__file__).resolve().parents[1]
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
        self.patch("shutil.which", lambda name: name)
        self.addCleanup(job.interrupted.clear)
        # By a part of the command line: (exit code, output), or a function of the command. The last match counts.
        self.replies = {"": (0, "/output")}
        self.cases, self.result, self.more_events = "<testcase/>", {}, []

    def patch(self, name, value):
        self.enterContext(mock.patch(name, value))

    def start(self, command, name, capture, idle):
        if name == "clone":
            return real_start(command, name, capture, idle)
        self.calls.append(line := " ".join(command))
        if idle:
            self.idle_calls.append(line)
        if events := re.search(r"--build_event_json_file=(\S+)", line):
            # An idle step runs beside the others.
            write(report := f".troupe/{'idle' if idle else 'test'}.xml", f"<testsuites>{self.cases}</testsuites>")
            result = {"status": "PASSED", "testActionOutput": [{"name": "test.xml", "uri": report}]}
            event = {"id": {"testResult": {"label": "//a:b"}}, "testResult": result | self.result}
            write(events[1], "\n".join(map(json.dumps, [event, *self.more_events])))
        reply = [reply for part, reply in self.replies.items() if part in line][-1]
        status, output = (reply(command) or (0, "")) if callable(reply) else reply
        write(f".troupe/{name}.log", output + "\n")
        return mock.NonCallableMock(returncode=status, communicate=lambda timeout: (output, None))

    def call(self, arguments, status=0, says="", ends=None):
        self.calls, self.idle_calls, output = [], [], io.StringIO()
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
            "gate --quick=no": "takes no value",
            "gate --only=lanes,asn": "error: --only=asn: no such step; nearest: asan",
            "long crash --minutes=soon": "not a whole number",
            "gate --quick --only=ci": "takes no other flag",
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
        self.assert_called("console_test", 0)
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
            "seeds": r"--config=opt --test_env=TROUPE_SEED_OFFSET=\d+ .*TROUPE_SEEDS=200000 ",
            "crash": "--test_arg=--rounds=100 --test_arg=--minutes=0 ",
            "crash --minutes=2": "--test_arg=--rounds=1 --test_arg=--minutes=2 ",
            "soak": "--seconds=3600 ",
            "raft --seeds=10": r"check-raft --schedules=10 --first=\d{4,} --threads=",
            "catchup": "troupe-bench kv --nodes=3 --down=600$",
            "image": "^tools/image_test.sh /cache$",
        }.items():
            self.call(f"long {arguments}", ends=r"1 passed, 0 failed, after \d+ s")
            self.assert_called(command)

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
        self.call("long debian13 --only=test", ends="7 passed, 0 failed, after .*")
        self.assertEqual(self.calls[1:],
                         [f"tools/in_root.sh {root} /root/troupe sh -c ./run test --all --yes --no-skips"])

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
        self.call("gate --only=fuzz", 1, "again: bazel-asan-bin/tests/fuzz/fuzz one crash-1", "1 passed, 1 failed")

    def test_each_sdk_runs_its_drivers_and_releases(self):
        self.replies |= {
            "install_sdk.sh /cache/sdks go": (3, "it needs Go"),
            "install_sdk.sh /cache/sdks typescript": lambda command: write(f"{command[-1]}/driver-browser"),
            "install_sdk.sh /cache/sdks dart": lambda c: write(f"{c[-1]}/driver.json", '{"lacks": ["txn", "locks"]}'),
            "install_released_sdk.sh": lambda command: (0, f"old-{command[-1]}"),
        }
        self.call("gate --only=sdks", 1, "does not offer them: txn locks", ".* 1 failed, 1 skipped")
        self.assertRegex(self.output, "(?s)go-sdk +FAILED not tested: it needs Go.*workers +skip not tested: it needs")
        self.assert_called(f"=SDK_DIRECTORY={tempfile.tempdir}/.*:installed_sdk_test", 4)
        self.assert_called("=SDK_DRIVER=driver-browser .*--test_filter=.*Connection")
        self.assert_called("=SDK_DRIVER=driver .*--test_filter", 0)
        self.assert_called(f"=ROOM_BUNDLE={tempfile.tempdir}/.*/troupe.js .*:room_test")
        self.assert_called("=RELEASED_SDK=old-dart ")
        self.assert_called("=SDK_DIRECTORY=old-dart/installed .*--test_filter=UndoneTurn")

    def test_ci_checks_an_sdk_if_it_or_a_proto_has_changed(self):
        def checked():
            self.call("gate --quick")
            return re.findall(r"quick-bin/apps/troupe-node tools/install_sdk.sh /cache/sdks (\w+)", str(self.calls))

        self.assertEqual(checked(), every := ["go", "typescript", "dart"])
        for path, languages in {
            "proto/troupe/kv/v1/kv.proto": every,
            "clients/go/kv.go": ["go"],
            "clients/examples/orders/typescript/main.ts": ["typescript"],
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

    def test_helm_runs_the_named_cases_and_builds_the_previous_release_only_for_the_takeover(self) -> None:
        self.call("long helm")
        self.assert_called("=OLD_PROGRAMS=.*TakeoverTest.*:helm_test")
        self.call("long helm --only=drain,restore")
        self.assert_called(r"--test_filter=DrainTest\.\*:RestoreTest\.\* .*:helm_test")
        self.assert_called("install_released_programs", 0)
        self.call("long helm --only=drian", 2, "nearest: drain")

    def test_the_image_is_compiled_unless_it_is_prebuilt(self) -> None:
        for flag in "", " --prebuilt":
            self.call(f"long image{flag}")
            self.assertIn(f"tools/image_test.sh /cache{flag}", self.calls)


class GateTest(RunnerCase):
    def test_it_has_seven_steps_goes_on_after_a_failure_and_runs_all_again(self):
        self.replies |= {".ci/run": (1, "a test failed"), "fuzz/fuzz": (0, "one")}
        for _ in range(2):
            self.call("gate", 1, "run it again: .ci/run")
            self.assertEqual(re.findall(r"(?m)^(\w+) +(ok|FAILED) +\d+ s$", self.output), [
                ("packages", "ok"), ("ci", "FAILED"), ("build", "ok"), ("seeds", "ok"), ("processes", "ok"),
                ("sdks", "ok"), ("neighbours", "ok"), ("sanitizers", "ok")])

    def test_it_compiles_and_simulates_in_idle_time_and_waits_only_for_what_it_needs(self):
        ci_has_begun, etcd_has_run = threading.Event(), threading.Event()
        self.replies |= {
            ".ci/run": lambda _: ci_has_begun.set(),
            "//apps:programs": lambda _: self.assertTrue(ci_has_begun.wait(60)),
            ":etcd_porcupine_test": lambda _: etcd_has_run.set(),
            "build --config=asan": lambda _: self.assertTrue(etcd_has_run.wait(60)),
            "fuzz/fuzz": (0, "one"),
        }
        self.call("gate", says="\n  seeds (idle) ")

        def first(part):
            return next(index for index, call in enumerate(self.calls) if part in call)

        self.assertLess(first("//apps:programs"), first("sync --file-system"))
        self.assertLess(first("build --config=tsan"), first("test --config=asan"))
        [tests] = [call for call in self.idle_calls if "run_bazel.sh test" in call]
        self.assertRegex(tests, "TROUPE_SEED_OFFSET.* -//tests/process/... ")
        for call in self.calls:
            self.assertEqual("symlinks=ignore" in call, "run_bazel.sh" in call and call in self.idle_calls, call)

    def test_without_a_disk_cache_no_step_is_idle(self):
        self.patch("runner.prepare", lambda *_: [".troupe", ".troupe", ""])
        self.call("gate --only=build,nodes")
        self.assert_called("//apps:programs")
        self.assertEqual(self.idle_calls, [])

    def test_a_failure_of_an_idle_step_fails_the_gate(self):
        self.replies["TROUPE_SEED_OFFSET"] = (1, "ERROR: no")
        self.call("gate --only=seeds,nodes", 1, ends=".* 1 failed")

    def test_the_counts_of_ci_are_added_up(self):
        self.replies[".ci/run"] = (0, "5 passed, 0 failed\n2 passed, 0 failed, 1 skipped")
        self.call("gate --only=ci", ends="7 passed, 0 failed, 1 skipped")

    def test_a_step_or_a_part_runs_alone(self):
        self.call("gate --only=lanes,neighbours")
        self.assert_called("--config=tsan")
        self.assertIn("tools/install_released_programs.sh .troupe", self.idle_calls)
        self.assert_called("=OLD_PROGRAMS=/output ", 2)
        self.assert_called(":console_test")
        self.assert_called("--config=asan|.ci/run", 0)

    def test_the_process_tests_are_built_before_they_run(self):
        self.call("gate --only=nodes")
        self.assertEqual([call.split()[1] for call in self.calls], ["build", "--file-system", "test"])

    def test_only_a_search_begins_at_a_random_seed(self):
        for offset in (7, 8):
            self.patch("random.randrange", lambda *_, offset=offset: offset)
            self.call("gate --only=seeds", says=f"the seeds begin at {offset}001")
            self.assert_called(f"--config=opt --test_env=TROUPE_SEED_OFFSET={offset}000 ")
        for arguments in ("test --all", "gate --quick", "gate --only=asan"):
            self.call(arguments)
            self.assert_called("TROUPE_SEED", 0)

    def test_a_failing_seed_comes_with_its_commit_and_its_command(self):
        self.commit("a")
        self.patch("random.randrange", lambda *_: 7)
        self.cases = '<testcase classname="Bank" name="Sum"><failure/></testcase>'
        self.result = {"testActionOutput": [{"name": name, "uri": f".troupe/{name}"}
                                            for name in ("test.xml", "test.log")]}
        bazel, case = bazel_tests.BAZEL, "//a:b --test_filter='Bank.Sum'"
        for log, again in {
            "again: TROUPE_SEED=7005 bazel run --config=opt //a:bank_test":
                f"TROUPE_SEED=7005 {bazel} run --config=opt //a:bank_test -- --gtest_filter='Bank.Sum'",
            "seed 7005 of 7010 failed; again: TROUPE_SEED=7005":
                f"{bazel} test --config=opt {case} --test_env=TROUPE_SEED=7005 ",
            "crashed in the simulation of seed 7005":
                f"{bazel} test --config=opt --test_env=TROUPE_SEED_OFFSET=7000 --test_env=TROUPE_SEEDS=10 {case} ",
        }.items():
            write(".troupe/test.log", log)
            self.call("long sim --seeds=10", 1, f"{log}\n  run it again: {again}")
            self.assertIn(f"only at commit {git('rev-parse', 'HEAD')[:10]},", self.output)


if __name__ == "__main__":
    unittest.main()
