"""A throw-away node."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from typing import Self

from .. import _clock
from .._encoding import Duration
from .._fork import Owner
from ._durations import to_seconds


def _find_program() -> str:
    named = os.environ.get("TROUPE_NODE")
    if program := shutil.which(named or "troupe-node"):
        return os.path.abspath(program)
    problem = f"TROUPE_NODE is {named!r}, which is not executable" if named else "troupe-node is not on the PATH"
    raise FileNotFoundError(f"{problem}; install Troupe, or set TROUPE_NODE to the path of troupe-node")


class Node:
    """A troupe-node with one shard, on a free port and in a temporary directory. `flags` are further ones for it.

    It is the program in $TROUPE_NODE, or else on the PATH. Process and directory go with `close`, or when this process
    ends in any way.
    """

    def __init__(self, flags: Sequence[str] = (), *, timeout: Duration = 30.0) -> None:
        timeout = to_seconds(timeout, "timeout")
        program = _find_program()
        directory = pathlib.Path(tempfile.mkdtemp(prefix="troupe-test-"))
        command = [program, f"--data-dir={directory / 'data'}", "--shards=1", "--http=off", "--listen=127.0.0.1:0"]
        self._log = directory / "log"
        self._owner = Owner()
        with self._log.open("ab") as log:
            self._watchdog = subprocess.Popen(
                [sys.executable, "-ISB", pathlib.Path(__file__).with_name("_watchdog.py"), directory, *command, *flags],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                # The variables are settings of the node, which could make it join a real cluster.
                env={name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")},
                # A signal to the test's process group leaves it alive to clean up.
                start_new_session=True,
            )
        try:
            # HOST:PORT, for a client.
            self.endpoint = self._await_ready(program, timeout)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def log(self) -> str:
        """What the node has printed so far."""
        return self._log.read_text(errors="replace")

    def close(self) -> None:
        """Stops the node, and removes its data."""
        if self._owner.here and self._watchdog.returncode is None:
            # The pipe may stay open in the child of a fork, so closing it is not enough.
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._watchdog.communicate(b"\n", timeout=30)

    def _await_ready(self, program: str, timeout: float) -> str:
        deadline = _clock.now() + timeout
        while True:
            log = self.log()
            if (address := re.search(r"^ +gRPC +(\S+)", log, re.MULTILINE)) and "ready" in log.splitlines():
                return address[1]
            if re.search(r"^exited with ", log, re.MULTILINE) or self._watchdog.poll() is not None:
                raise RuntimeError(f"{program} has ended before it was ready:\n{log[-4000:]}")
            if _clock.now() > deadline:
                raise TimeoutError(f"{program} is not ready after {timeout:g} s:\n{log[-4000:]}")
            time.sleep(0.01)
