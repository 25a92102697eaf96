"""troupe-demo as the packages lay it out, outside the checkout. deploy_packages_test.py runs the real packages."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import claims
import node
import pexpect
import ports
from terminal import Terminal

sys.path.append(os.path.join(node.RUNFILES, "deploy/packaging"))
from demo import add_demo
from manuals import demo_manual
from tree import Tree


class InstalledDemoTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.home = Path(self.directory)
        tree = Tree(self.home / "unpacked here")
        self.program = add_demo(tree, "", Path(node.RUNFILES, "tools"))
        for program in (node.CLI, node.NODE):
            shutil.copy(program, tree.root / "bin")
        self.temporary = self.home / "my tmp"
        self.temporary.mkdir()
        self.environment = node.clean_environment(
            TMPDIR=str(self.temporary), HOME=str(self.home), TERM="xterm", PATH="/usr/bin:/bin")
        # Debian's libedit leaves its last lines allocated at the end.
        self.environment["ASAN_OPTIONS"] = self.environment.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
        self.errors = ""

    def circumstances(self) -> str:
        return self.errors

    def run_demo(self, *flags: str, script: str = "", **variables: str) -> tuple[int, str]:
        """Returns the exit code and the standard output."""
        done = subprocess.run([self.program, *flags], cwd=self.home, env=self.environment | variables, input=script,
                              capture_output=True, text=True, timeout=3 * node.DEADLINE, check=False)
        self.errors = done.stderr
        return done.returncode, done.stdout

    def assert_nothing_is_left(self) -> None:
        def is_ours(command_line: Path) -> bool:
            try:
                return bytes(self.home) in command_line.read_bytes()
            except OSError:  # the process has ended
                return False

        node.wait_until("no process is left", lambda: not any(map(is_ours, Path("/proc").glob("[0-9]*/cmdline"))))
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_it_runs_through_links_and_controls_its_nodes(self) -> None:
        (self.home / "linked bin").symlink_to("unpacked here/bin")
        self.program = self.home / "try it"
        self.program.symlink_to("linked bin/troupe-demo")
        # Neither spelling of TMPDIR is the one that `kill` and `start` derive from their own path.
        for temporary in (f"{self.temporary}/", "./my tmp"):
            code, out = self.run_demo(script="set a Ada\nkill n2\nstart n2\nget a --timeout=30s\n", TMPDIR=temporary)
            self.assertEqual(code, 0)
            self.assertRegex(out, r"(?s)^OK .*\nn2 killed .*\nn2 started\nAda\n$")
            self.assertRegex(self.errors, r"^\[1/2\] nodes +ok .*\n\[2/2\] ready +ok ")
            self.assert_nothing_is_left()

    def test_it_ignores_the_credentials_for_another_cluster(self) -> None:
        names = ("TLS_CA", "TLS_CERT", "TLS_KEY", "TOKEN_FILE", "CONFIG")
        variables = {f"TROUPE_{name}": "/nonexistent" for name in names}
        self.assertEqual(self.run_demo(script="incr a\n", **variables)[0], 0)

    def test_it_takes_the_flags_and_has_the_exit_code_of_run_demo(self) -> None:
        self.assertEqual(self.run_demo("--keep", "--etcd", script="get absent\n"), (1, ""))
        [kept] = self.temporary.iterdir()
        self.assertIn(f"kept: {kept}\n", self.errors)
        self.assertIn("etcd API", (kept / "n3.out").read_text())

    def test_ctrl_d_and_signals_leave_nothing(self) -> None:
        for number in (None, signal.SIGTERM, signal.SIGHUP):
            screen = Terminal("/usr/bin/env", ["--default-signal", str(self.program)], cwd=self.home,
                              env=self.environment, timeout=node.DEADLINE)
            self.addCleanup(screen.close, force=True)
            screen.expect("troupe> ")
            if number:
                screen.kill(number)
            else:
                screen.send("\x04")
            screen.expect(pexpect.EOF)
            screen.wait()
            self.assertEqual(screen.exitstatus == 0, number is None)
            self.assert_nothing_is_left()

    def test_the_help_and_the_man_page_name_the_flags(self) -> None:
        code, out = self.run_demo("--help")
        self.assertEqual(code, 0)
        manual = demo_manual(self.program, "1.2.3", "2020-01-01").replace("\\-", "-")
        for flag in ("--keep", "--etcd"):
            self.assertIn(f"\n  {flag} ", out)
            self.assertIn(f".TP\n\\fB\\&{flag}\\fR", manual)

    def test_mistakes_are_explained_and_start_nothing(self) -> None:
        self.assertEqual(self.run_demo("--kep"), (2, ""))
        self.assertEqual(self.errors, "error: --kep: no such flag of troupe-demo; nearest: --keep\n")
        self.assertEqual(self.run_demo("get", "a"), (2, ""))
        self.assertIn("type commands at its prompt", self.errors)
        self.assertEqual(self.run_demo(TMPDIR="absent"), (1, ""))
        self.assertIn("set TMPDIR to a writable one", self.errors)
        self.program.with_name("troupe-node").unlink()
        self.assertEqual(self.run_demo(), (2, ""))
        self.assertIn("bin/troupe-node is missing", self.errors)
        self.assert_nothing_is_left()


if __name__ == "__main__":
    ports.reserve_default_ports()
    claims.main()
