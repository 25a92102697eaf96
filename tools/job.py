"""A step while it runs: starts its commands, prints its progress, and counts its results."""

import contextlib
import dataclasses
import os
import re
import shlex
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

UNAVAILABLE = 3  # the exit code of a script that cannot work on this machine, and has printed why
CORES = len(os.sched_getaffinity(0))
RUN_PROGRESS = r"^\[\d+/\d+\] (?!.*FAILED)(.*) \(.*\)$"  # in the log of a nested ./run
interrupted = threading.Event()
awaiting_idle_steps = threading.Event()  # while it is set, no other step prints progress, so those do
idle_sessions: set[int] = set()  # of the commands that run through when_idle.sh


class UsageError(Exception):
    """Ends ./run with exit code 2."""


def interrupt() -> None:
    """Lets no further command start. Also stops the idle ones, whose sessions get no signal from the terminal."""
    interrupted.set()
    for session in idle_sessions.copy():
        with contextlib.suppress(ProcessLookupError):
            os.killpg(session, signal.SIGINT)


def stop_if_interrupted() -> None:
    if interrupted.is_set():
        raise KeyboardInterrupt


def span(seconds: float) -> str:
    minutes, rest = divmod(int(seconds), 60)
    return f"{minutes} min {rest} s" if minutes else f"{rest} s"


def say(text: str, end: str = "\n") -> None:
    print(("\r\033[K" if sys.stderr.isatty() else "") + text + end, end="", file=sys.stderr, flush=True)


def log_of(name: str) -> str:
    return Path(f".troupe/{name}.log").read_text(errors="replace")


def start(command: tuple[str, ...], name: str, capture: bool, idle: bool) -> subprocess.Popen[str]:
    with open(f".troupe/{name}.log", "w") as log:
        stdout = subprocess.PIPE if capture else log
        # Through env, a command may begin with NAME=VALUE, and a missing program is an ordinary failure.
        return subprocess.Popen(["tools/when_idle.sh" if idle else "env", *command], stdin=subprocess.DEVNULL,
                                stdout=stdout, stderr=log, text=True, start_new_session=idle)


@dataclasses.dataclass
class Job:
    name: str
    position: str  # such as "[2/5]"
    cache: str
    build_cache: str
    build_packages: list[str]
    flags: dict[str, str]  # those of ./run, without their dashes
    background: bool = False
    idle: bool = False  # its commands run through when_idle.sh
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    summary: str = ""  # the text of the current progress line
    times: list[tuple[str, str, float]] = dataclasses.field(default_factory=list)

    @contextlib.contextmanager
    def line(self, name: str = "", summary: str = "") -> Iterator[None]:
        """Reports the enclosed work in one progress line, in the format of output.sh."""
        name, passed, failed, skipped = name or self.name, self.passed, self.failed, self.skipped
        self._prefix, self._started, self.summary = f"{self.position} {name:9}", time.monotonic(), summary
        yield
        only_skips = self.skipped > skipped and self.passed == passed
        verdict = "FAILED" if self.failed > failed else "skip" if only_skips else "ok"
        took = time.monotonic() - self._started
        say(f"{self._prefix} {verdict:4} {self.summary} ({span(took)})")
        self.times.append((name, verdict, took))

    def call(self, name: str, *command: str, progress: str = "", capture: bool = False) -> tuple[int, str]:
        """Runs a command within line(), logging to .troupe/NAME.log. Returns its exit code and captured stdout.

        Meanwhile it shows the last match of the regular expression `progress` in the log."""
        terminal = sys.stderr.isatty()
        period = 1 if terminal else float(os.environ.get("TROUPE_PROGRESS_SECONDS") or 30)
        stop_if_interrupted()
        process = start(command, name, capture, self.idle)
        if self.idle:
            idle_sessions.add(process.pid)
        while True:
            try:
                due = period - (time.monotonic() - self._started) % period
                output, _ = process.communicate(timeout=None if self.background else due)
                break
            except subprocess.TimeoutExpired:
                if self.idle and not awaiting_idle_steps.is_set():
                    continue
                states = re.findall(progress, log_of(name)[-20000:], re.MULTILINE) if progress else []
                took = span(time.monotonic() - self._started)
                say(f"{self._prefix} ...  {states[-1] if states else name} ({took})", end="" if terminal else "\n")
        if self.idle:
            idle_sessions.remove(process.pid)
        stop_if_interrupted()
        return process.returncode, (output or "").strip()

    def fail(self, name: str, again: str, progress: str = "") -> None:
        """Counts a failure, and shows its log without the lines that match `progress`."""
        self.failed += 1
        lines = [line[:300] for line in log_of(name).splitlines() if not (progress and re.match(progress, line))]
        if len(lines) > 80:
            lines[40:-40] = [f"... the whole log is .troupe/{name}.log"]
        say("", end="")
        print("\n    ".join([f"FAILED  {name}", *lines]) + f"\n  run it again: {again}", flush=True)

    def skip(self, reason: str, required: bool = False) -> None:
        if required or "no-skips" in self.flags:
            self.failed += 1
        else:
            self.skipped += 1
        self.summary = reason

    def check(self, name: str, *command: str, progress: str = "", again: str = "", cases: int = 1) -> bool:
        """Calls a command, which counts as `cases` passed cases or as one failure."""
        status, _ = self.call(name, *command, progress=progress)
        if status:
            self.fail(name, again or shlex.join(command), progress)
        else:
            self.passed += cases
        return status == 0

    def check_nested_run(self, name: str, *command: str, again: str = "") -> None:
        """Calls a command that starts ./run, and takes over the counts that it prints. Without any, it is one case."""
        if self.check(name, *command, progress=RUN_PROGRESS, again=again, cases=0):
            counts = re.findall(r"(?m)^(\d+) passed, 0 failed(?:, (\d+) skipped)?$", log_of(name))
            self.passed += sum(int(passed) for passed, _ in counts) if counts else 1
            self.skipped += sum(int(skipped or 0) for _, skipped in counts)

    def install(self, name: str, *command: str, needs: str = "the network", required: bool = False) -> str | None:
        """Returns the path that an installing script prints. Otherwise counts a skip or a failure, and returns None.

        What is `required` is never skipped."""
        with self.line(name):
            status, output = self.call(f"{name}.install", *command, capture=True)
            self.summary = output or "checked and installed"
            if status == UNAVAILABLE:
                self.skip(f"not tested: {output}", required)
            elif status:
                self.fail(f"{name}.install", shlex.join(command))
                self.summary = f"see above; installing it needs {needs}"
        return None if status else output
