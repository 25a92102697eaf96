"""Calls a system through its CLI, with one process for each step."""

import base64
import json
import resource
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import IO, NamedTuple

from .jobs import Json, Output, Script, WrongResult
from .workloads import encode

# Troupe pauses for up to a second after a snapshot, so a listing soon after another would wait for its turn.
SNAPSHOT_SECONDS = 1.1


class Invocation(NamedTuple):
    arguments: list[str]
    parse: Callable[[bytes], Json] = lambda _: {}  # turns stdout into a driver's reply
    stdin: bytes = b""
    takes_snapshot: bool = False


def text(command: Json, name: str) -> str:
    return base64.b64decode(command[name]).decode()


def parse_value(printed: bytes) -> Json:
    return {"value": encode(printed.removesuffix(b"\n"))}


def parse_entries(words_per_entry: int, printed: bytes) -> Json:
    """An entry begins with its key and its value, and neither contains white space."""
    words = printed.split()
    keys, values = words[::words_per_entry], words[1::words_per_entry]
    return {"count": len(keys), "bytes": sum(map(len, values)), "key": encode(keys[-1]), "value": encode(values[-1])}


def troupe_invocation(c: Json) -> Invocation:
    match c["op"]:
        case "get":
            return Invocation(["get", text(c, "key")], parse_value)
        case "set":
            return Invocation(["set", text(c, "key"), "-"], stdin=base64.b64decode(c["value"]))
        case "tally":
            return Invocation(
                ["scan" if "scan" in c else "list", text(c, "prefix")], partial(parse_entries, 3), takes_snapshot=True
            )
        case "count":
            return Invocation(["count", text(c, "prefix")], lambda out: {"count": int(out)}, takes_snapshot=True)
        case "delete_range":
            arguments = ["del", "--prefix", text(c, "prefix"), "--output=json"]
            return Invocation(arguments, lambda out: {"deleted": str(json.loads(out)["keys"])})
        case "run_locked":
            return Invocation(["lock", c["name"], "--", "true"])
        case "ask":
            return Invocation(
                ["ask", c["actor"], c["method"], json.dumps(c["arg"])], lambda out: {"reply": json.loads(out)}
            )
        case "take":
            arguments = ["topic", "read", c["topic"], f"--consumer={c['consumer']}", f"--limit={c['count']}"]
            return Invocation(
                arguments, lambda out: {"sequences": [row.split()[0] for row in out.decode().splitlines()]}
            )
        case "state_get":
            return Invocation(["pool", "get", c["pool"], *c["path"]], lambda out: {"value": json.loads(out)})
    raise ValueError(f"troupe has no command for {c['op']}")


def etcdctl_invocation(c: Json) -> Invocation:
    match c["op"]:
        case "get":
            return Invocation(["get", text(c, "key"), "--print-value-only"], parse_value)
        case "set":
            return Invocation(["put", text(c, "key")], stdin=base64.b64decode(c["value"]))
        case "tally":
            return Invocation(["get", "--prefix", text(c, "prefix")], partial(parse_entries, 2))
        case "count":
            arguments = ["get", "--prefix", text(c, "prefix"), "--count-only", "--write-out=fields"]
            return Invocation(arguments, lambda out: {"count": int(out.split()[-1])})
        case "delete_range":
            return Invocation(["del", "--prefix", text(c, "prefix")], lambda out: {"deleted": out.decode().strip()})
        case "run_locked":
            return Invocation(["lock", c["name"], "true"])
    raise ValueError(f"etcdctl has no command for {c['op']}")


class Call(NamedTuple):
    step_id: int
    invocation: Invocation
    # These are files, so that this process does not read or write while the CLI runs.
    stdin: IO[bytes]
    stdout: IO[bytes]


class Cli:
    def __init__(self, program: Path, endpoint_flag: str, translate: Callable[[Json], Invocation]) -> None:
        self._command, self._translate = [str(program), endpoint_flag], translate
        self._calls: list[Call] = []
        self._next_snapshot = 0.0

    def load(self, scripts: Sequence[Script]) -> None:
        (script,) = scripts
        for step in script:
            call = Call(step.id, self._translate(step.command), tempfile.TemporaryFile(), tempfile.TemporaryFile())
            call.stdin.write(call.invocation.stdin)
            call.stdin.seek(0)
            self._calls.append(call)
            if call.invocation.takes_snapshot:
                time.sleep(max(self._next_snapshot - time.monotonic(), 0))

    def play(self) -> None:
        for call in self._calls:
            arguments = call.invocation.arguments
            done = subprocess.run(
                self._command + arguments, stdin=call.stdin, stdout=call.stdout, stderr=subprocess.PIPE
            )
            if done.returncode != 0:
                raise WrongResult(f"{arguments[0]} has exited with {done.returncode}: {done.stderr.decode()}")
            if call.invocation.takes_snapshot:
                self._next_snapshot = time.monotonic() + SNAPSHOT_SECONDS

    def flush(self, output: Output) -> None:
        for call in self._calls:
            with call.stdin, call.stdout:
                call.stdout.seek(0)
                output.add({"id": call.step_id, "ok": call.invocation.parse(call.stdout.read())})
        self._calls.clear()

    def cpu_seconds(self) -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime
