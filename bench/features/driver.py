"""Calls a system through a driver process, with the commands `load`, `play` and `flush` of clients/conformance."""

import json
import subprocess
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from processes import running

from .jobs import Json, Output, Script, Step, WrongResult
from .systems import cpu_seconds_of


class Driver:
    def __init__(self, stack: ExitStack, command: list[str | Path], endpoints: list[str]) -> None:
        self._process = stack.enter_context(running(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        # Events can also arrive between a flush and the next load.
        self._lines: list[Json] = []
        self._call("connect", endpoints=endpoints, spread=True)

    def load(self, scripts: Sequence[Script]) -> None:
        self._call("load", scripts=[[step.command for step in script] for script in scripts])

    def play(self) -> None:
        self._call("play")

    def flush(self, output: Output) -> None:
        self._call("flush")
        for line in self._lines:
            output.add(line)
        self._lines.clear()

    def cpu_seconds(self) -> float:
        return cpu_seconds_of(self._process.pid)

    def _call(self, op: str, **arguments: Any) -> None:
        assert self._process.stdin and self._process.stdout
        step = Step(op, **arguments)
        print(json.dumps(step.command), file=self._process.stdin, flush=True)
        for line in map(json.loads, self._process.stdout):
            if line.get("id") != step.id:
                self._lines.append(line)
            elif "error" in line:
                raise WrongResult(f"{op} has failed: {line['error']}")
            else:
                return
        raise WrongResult(f"the driver has ended during {op}")
