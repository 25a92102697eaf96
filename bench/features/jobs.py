"""What a workload consists of: commands of the drivers' protocol, and the replies that they must get."""

import itertools
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

Json = dict[str, Any]

TIMEOUT_MS = 30_000
_ids = itertools.count(1)


class WrongResult(Exception):
    pass


class Step:
    """A command of clients/conformance/README.md. Its reply must have the fields of `expect`."""

    def __init__(self, op: str, expect: Json | None = None, **arguments: Any) -> None:
        self.id, self.op, self.expect = next(_ids), op, expect or {}
        self.command: Json = {"id": self.id, "op": op, "timeout_ms": TIMEOUT_MS, **arguments}


Script = Sequence[Step]


@dataclass
class Output:
    """What an interface has answered, by the ID of the step. Bytes are base64."""

    replies: dict[int, Json] = field(default_factory=dict)
    events: dict[int, list[Json]] = field(default_factory=dict)

    def add(self, line: Json) -> None:
        if "event" in line:
            self.events.setdefault(line["stream"], []).append(line["event"])
        else:
            self.replies[line["id"]] = line

    def reply(self, step: Step) -> Json:
        line = self.replies.get(step.id, {"error": "no reply"})
        if "error" in line:
            raise WrongResult(f"{step.op} has failed: {line['error']}")
        return line["ok"] or {}

    def check(self, script: Script) -> None:
        for step in script:
            if not matches(reply := self.reply(step), step.expect):
                raise WrongResult(f"{step.op} has replied {reply!s:.300} instead of {step.expect!s:.300}")


def matches(actual: Any, expected: Any) -> bool:
    """An object may have further fields. A list must have exactly the expected items."""
    if isinstance(expected, dict):
        return isinstance(actual, dict) and all(matches(actual.get(name), each) for name, each in expected.items())
    if isinstance(expected, list):
        return isinstance(actual, list) and len(actual) == len(expected) and all(map(matches, actual, expected))
    return bool(actual == expected)


@dataclass
class Job:
    """One run of a workload. Only `scripts` are timed, and they run concurrently."""

    scripts: list[Script]
    items: int  # what the rate counts
    # The measured interface runs these two around the scripts.
    setup: Script = ()
    teardown: Script = ()
    # The system's Go client runs these two first and last, so an interface need not offer them.
    prepare: Script = ()
    verify: Script = ()
    # For results that depend on the order of the callers. It raises WrongResult.
    check: Callable[[Output], None] = lambda _: None

    def features(self) -> set[str]:
        """What an interface must offer: the operations, and `scan`, `granted` and `callers` if the job uses those."""
        steps = list(itertools.chain(self.setup, *self.scripts, self.teardown))
        options = {name for step in steps for name in ("scan", "granted") if name in step.command}
        return {step.op for step in steps} | options | ({"callers"} if len(self.scripts) > 1 else set())


def deal(turns: Iterable[Script], callers: int) -> list[Script]:
    """Gives the turns to the callers in rotation."""
    scripts: list[list[Step]] = [[] for _ in range(callers)]
    for script, turn in zip(itertools.cycle(scripts), turns, strict=False):
        script += turn
    return list(scripts)


class Interface(Protocol):
    """A way to call a system. Of these steps, only `play` is timed."""

    def load(self, scripts: Sequence[Script]) -> None: ...

    def play(self) -> None: ...

    def flush(self, output: Output) -> None: ...

    def cpu_seconds(self) -> float:
        """The client's CPU time so far."""
