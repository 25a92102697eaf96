"""A node, and `troupe` processes that run in the background, for the tests of the coordination commands."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess

import node
from terminal import Terminal

NO, USAGE, REFUSED, NOT_ACQUIRED, LOST, INTERRUPTED = 1, 2, 5, 124, 125, 130

# Writes its own process ID and those of two children to the file `pids`. Only SIGKILL ends them, and one has left the
# session and lost its parent.
STUBBORN = """
trap '' TERM
sleep 600 & child=$!
orphan=$(setsid sh -c 'sleep 600 >/dev/null 2>&1 & echo $!')
trap 'touch terminated' TERM
echo $$ $child $orphan >pids.new; mv pids.new pids
while :; do wait; done
"""


def is_running(pid):
    try:
        return node.read_text(f"/proc/{pid}/stat").rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Background:
    """A running `troupe` whose output goes to files."""

    def __init__(self, words, stem, **options):
        self._out, self._err = stem.with_suffix(".stdout"), stem.with_suffix(".stderr")
        with self._out.open("wb") as out, self._err.open("wb") as err:
            self.process = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, **{"stdout": out, "stderr": err, **options}
            )

    def lines(self):
        return self._out.read_text().split("\n")[:-1]

    def objects(self):
        return [json.loads(line) for line in self.lines()]

    def errors(self):
        return self._err.read_text()

    def await_note(self, pattern):
        node.wait_until(f"stderr has {pattern}", lambda: re.search(pattern, self.errors()))
        return self

    def await_lines(self, count):
        node.wait_until(f"stdout has {count} lines", lambda: len(self.lines()) >= count)
        return self

    def wait(self):
        return self.process.wait(node.DEADLINE)

    def stop(self, number=signal.SIGINT):
        self.process.send_signal(number)
        return self.wait()


class CliJobsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.path = pathlib.Path(self.directory)
        self.started = 0
        self.n1 = self.start_node("--shards=4", listen=node.lasting_address())
        self.environment = node.clean_environment(
            TROUPE_ENDPOINT=self.n1.address,
            TROUPE_TIMEOUT="20s",
            PATH=os.path.dirname(node.CLI) + ":" + os.environ["PATH"],
        )

    def cli(self, *words, code=0, stdin="", says=""):
        done = subprocess.run(
            [node.CLI, *words],
            input=stdin,
            capture_output=True,
            text=True,
            env=self.environment,
            cwd=self.directory,
            timeout=2 * node.DEADLINE,
        )
        self.assertEqual(done.returncode, code, f"{words}: {done.stderr}")
        self.assertIn(says, done.stderr)
        return done.stdout

    def objects(self, *words, **options):
        return [json.loads(line) for line in self.cli("-o", "json", *words, **options).splitlines()]

    def start(self, *words, **options):
        self.started += 1
        stem = self.path / f"cli{self.started}"
        running = Background([node.CLI, *words], stem, env=self.environment, cwd=self.directory, **options)
        self.addCleanup(running.process.wait)
        self.addCleanup(running.process.kill)
        return running

    def watch(self, *words, **options):
        return self.start("watch", "-o", "json", *words, **options).await_note("established")

    def terminal(self, *words):
        screen = Terminal(
            node.CLI,
            list(words),
            env={**self.environment, "TERM": "xterm", "XDG_STATE_HOME": self.directory},
            cwd=self.directory,
            encoding="utf-8",
            timeout=node.DEADLINE,
        )
        self.addCleanup(screen.close, force=True)
        return screen

    def start_stubborn(self, *flags, **options):
        """Returns `troupe lock` and the processes of its command."""
        file = self.path / "pids"
        file.unlink(missing_ok=True)
        holder = self.start("lock", *flags, "--", "sh", "-c", STUBBORN, **options)
        node.wait_until("the command runs", file.exists)
        pids = [int(pid) for pid in file.read_text().split()]
        self.assertEqual([is_running(pid) for pid in pids], [True] * 3)
        for pid in pids:
            self.addCleanup(self.kill_by_descriptor, os.pidfd_open(pid))
        return holder, pids

    @staticmethod
    def kill_by_descriptor(descriptor):
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(descriptor, signal.SIGKILL)
        os.close(descriptor)

    def await_gone(self, pids):
        node.wait_until("the command and its children are gone", lambda: not any(map(is_running, pids)))

    def assert_released(self):
        self.assertEqual(self.cli("-c", "count; lease list"), "0\n")
