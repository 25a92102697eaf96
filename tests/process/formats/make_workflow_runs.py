#!/usr/bin/python3
"""Records a directory and a backup with open workflow runs of three SDKs, for workflow_run_formats_test.py.

The runs belong to the scripted workflow of the conformance drivers (clients/conformance/README.md), and to
workflow_branches.mjs. Run it from that test's runfiles, with a release's programs and with its installed SDKs:

    PROGRAMS_UNDER_TEST=path/to/programs SDK_ROOT=path/to/sdks PYTHONPATH=tests/process/upgrades \\
        tests/process/run_python.sh path/to/make_workflow_runs.py release-0.7

The archive's manifest, runs.json, has these fields for each run's actor:

    language   the SDK that has made the run
    form       an outline of the state, which the recording has checked
    state      the stored state, or null if the run has none yet
    queued     the number of messages in its inbox
    attempts   the message ID of each unfinished step that has had an attempt, by the step's actor
    then       the drivers' commands that the run needs to finish, once the key `hold` is gone and version 2 is hosted
    steps      the tags of the steps that must still run
    ending     the final status, with the result or the error's code; an error in a result is reduced to its code too
"""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from typing import Any

import node
from workflow_hosts import CENTURY_MS, HOLD, LANGUAGES, connected, describe, hosting, run_of, send, stored_state

# workflow_hosts has put the drivers' folder on the path.
from sdk_driver import Driver
from workflow_scripts import Instruction, call, changed, fan, in_version, restart, signal, sleep

HERE = pathlib.Path(__file__).resolve().parent
Json = dict[str, Any]

# Steps that are given this key wait until their runs have been cancelled.
GATE = "gate"
# These timers are still open when the workers stop, and overdue when the fixture is opened.
OVERDUE_MS = 60_000
# The recording hosts version 1, whose turn fails here. That keeps a state which would otherwise last for one turn.
BUG = in_version(1, {"op": "throw"})
# A turn sends only one call of this size, so the workers are killed long before the last one is sent.
LARGE, LARGE_CALLS = 270_000, 24
CANCEL = {"op": "flow_cancel"}
REFUND, SLOW_UNDO = [call("refund")], [call("refund", hold=HOLD), call("notify")]
CANCELLED = {"status": "cancelled", "code": "CANCELLED"}
FAILED = {"status": "failed", "code": "FAILED_PRECONDITION"}


def completed(*outputs: Any) -> Json:
    return {"status": "completed", "result": list(outputs)}


def signalling(name: str, value: Any = "yes") -> Json:
    return {"op": "flow_signal", "name": name, "value": value}


def form(log: str = "", **fields: Any) -> Json:
    """`log` lists the entries as `outline` does. `fields` are those in which the state differs from a plain run's."""
    return {"status": "running", "epoch": 0, "log": log, "unread": [], "cancel": None, "turn_error": False, **fields}


def outline(state: Json | None) -> Json | None:
    """Equal entries in a row appear once."""

    def stage(entry: Json) -> str:
        if "error" in entry:
            return "cancelled" if entry["error"]["code"] == "CANCELLED" else "failed"
        return "done" if "done_ms" in entry else "unsent" if entry.get("unsent") else "open"

    if state is None:
        return None
    entries = itertools.groupby(f"{entry['kind']} {stage(entry)}" for entry in state["log"])
    return form(", ".join(entry for entry, _ in entries), status=state["status"], epoch=state.get("epoch", 0),
                unread=[each["name"] for each in state["signals"]], cancel=state.get("cancel"),
                turn_error="turn_error" in state)


@dataclasses.dataclass
class Run:
    name: str
    # The input, or None if the recording does not start the run.
    script: Json | None
    form: Json | None
    ending: Json
    steps: Sequence[str] = ()
    # Commands for the time between two workers, for the second worker, and for the time after it.
    batched: Sequence[Json] = ()
    handled: Sequence[Json] = ()
    queued: Sequence[Json] = ()
    then: Sequence[Json] = ()
    # The workflow's name continues with this.
    suffix: str = ""


def script(*do: Instruction, undo: Sequence[Instruction] = (), recover: bool = False) -> Json:
    return {"do": list(do), "undo": list(undo), "recover": recover}


def waiting_runs() -> list[Run]:
    approve, approval = signal("approve"), [signalling("approve")]
    return [
        Run("sleeping", script(call("a"), sleep(CENTURY_MS), undo=REFUND), form("call done, sleep open"), CANCELLED,
            ["refund"], then=[CANCEL]),
        Run("sleep-overdue", script(sleep(OVERDUE_MS), call("a")), form("sleep open"), completed("a"), ["a"]),
        Run("waiting", script(call("a"), approve, call("b")), form("call done, signal open"),
            completed("a", "yes", "b"), ["b"], then=approval),
        Run("waiting-with-timeout", script(signal("approve", timeout_ms=CENTURY_MS)), form("signal open"),
            completed("yes"), then=approval),
        Run("wait-overdue", script(signal("approve", timeout_ms=OVERDUE_MS), call("a")), form("signal open"),
            completed(None, "a"), ["a"]),
        Run("waits-finished", script(signal("late", timeout_ms=1), sleep(1), signal("address"), approve),
            form("signal done, sleep done, signal done, signal open"), completed(None, "home", "yes"),
            handled=[signalling("address", "home")], then=approval),
        Run("unread-signals", script(approve, signal("item"), signal("empty"), signal("item")),
            form("signal open", unread=["item", "item", "empty"]), completed("yes", {"n": 1}, None, "Grüße"),
            handled=[signalling("item", {"n": 1}), signalling("item", "Grüße"), signalling("empty", None)],
            then=approval),
        Run("early-signal", None, form(status="pending", unread=["approve"]), completed("yes"), handled=approval,
            then=[{"op": "flow_start", "input": script(approve)}]),
        Run("restarted", script(signal("go"), restart(changed("new", call("a")), approve, signal("item"))),
            form("changed done, call done, signal open", epoch=1, unread=["item"]), completed(True, "a", "yes", "tea"),
            handled=[signalling("item", "tea"), signalling("go")], then=approval),
        Run("completed", script(call("a")), form("call done", status="completed"), completed("a")),
        Run("failed", script(call("a", fail=True)), form("call failed", status="failed"), FAILED),
    ]


def runs_with_steps() -> list[Run]:
    large = {"pad": LARGE, "arg": {"tag": "a", "hold": HOLD}}
    large_fan, tags = {**large, "op": "fan", "times": LARGE_CALLS}, ["a"] * LARGE_CALLS
    unsent = form("call open, call unsent")
    return [
        Run("step-in-flight", script(call("a"), call("b", hold=HOLD), call("c")), form("call done, call open"),
            completed("a", "b", "c"), ["b", "c"]),
        Run("step-retrying", script(call("a", outage=HOLD)), form("call open"), completed("a"), ["a"]),
        Run("fan-in-flight", script({**call("a", hold=HOLD), "op": "spawn"}, call("b"), fan(2, "c", hold=HOLD)),
            form("call open, call done, call open"), completed("b", ["c", "c"]), ["a", "c", "c"]),
        Run("compensating", script(call("a", fail=True), undo=SLOW_UNDO), form("call failed, call open"), FAILED,
            ["refund", "notify"]),
        Run("unsent-fan", script(large_fan, call("b")), unsent, completed(tags, "b"), [*tags, "b"]),
        Run("unsent-after-return", script(*[{**large, "op": "spawn"}] * LARGE_CALLS), unsent, completed(), tags),
        Run("unsent-with-queued-cancel", script(large_fan, call("b"), undo=REFUND), unsent, CANCELLED,
            [*tags, "refund"], queued=[CANCEL]),
    ]


def runs_with_queued_messages() -> list[Run]:
    start = {"op": "tell", "method": "start", "arg": {"input": script(call("a"), signal("approve"))}}
    return [
        Run("queued-start", None, None, completed("a", "yes"), ["a"], queued=[start, signalling("approve")]),
        Run("queued-signals", script(signal("item"), signal("item")), form("signal open"), completed(1, 2),
            queued=[signalling("item", 1), signalling("item", 2)]),
        Run("queued-signal-in-time", script(signal("approve", timeout_ms=OVERDUE_MS)), form("signal open"),
            completed("yes"), queued=[signalling("approve")]),
        Run("queued-cancel", script(call("a"), signal("approve"), undo=REFUND), form("call done, signal open"),
            CANCELLED, ["refund"], queued=[CANCEL]),
        Run("queued-outcome", script(call("a"), BUG, call("b")), form("call open"), completed("a", "b"), ["b"]),
        Run("queued-wake-after-restart", script(restart(BUG, call("a"))), form(epoch=1), completed("a"), ["a"]),
        Run("queued-wake-after-failed-start", script(BUG, call("a")), form(turn_error=True), completed("a"), ["a"]),
    ]


def raised(language: str, index: int, *, when_made: bool, epoch: int = 0) -> Json:
    """The language's dialect of a cancellation that was raised when an entry was made, or else when it was awaited."""
    return {
        "python": {"epoch": epoch, "index": index, "at_start": when_made},
        "typescript": {"epoch": epoch, "index": index, "raised": "call" if when_made else "await"},
        "go": {"index": index, **({"epoch": epoch} if epoch else {})},
    }[language]


def cancelled_runs(language: str) -> list[Run]:
    def cancelled(name: str, script: Json, form: Json, ending: Json, *steps: str, **commands: Any) -> Run:
        return Run("cancel-" + name, script, form, ending, steps, handled=[CANCEL], **commands)

    def restarting(script: Json) -> Instruction:
        return {"op": "restart", "input": script}

    approve, held, gated = signal("approve"), call("a", hold=HOLD), call("a", hold=GATE)
    after_bug = restarting(script(BUG, call("b"), undo=REFUND))
    behind = {"behind": 0}
    replaced = {"raised": "replaced"} if language == "typescript" else {"replaced": True}
    return [
        # The cancellation is handled between the two restarts, when the function awaits nothing.
        Run("cancel-pending", script(signal("go"), restart(after_bug)), form(epoch=2, cancel={}), CANCELLED, ["refund"],
            batched=[signalling("go"), CANCEL]),
        cancelled("behind-step", script(call("first"), held, call("b"), undo=REFUND),
                  form("call done, call open", cancel={"behind": 1}), CANCELLED, "a", "refund"),
        cancelled("behind-fan", script(fan(2, "a", hold=HOLD), call("b"), undo=REFUND),
                  form("call open", cancel=behind), CANCELLED, "a", "a", "refund"),
        cancelled("behind-failing-step", script(call("a", hold=HOLD, fail=True), undo=REFUND),
                  form("call open", cancel=behind), FAILED, "a", "refund"),
        cancelled("behind-last-step", script(held), form("call open", cancel=behind), completed("a"), "a"),
        cancelled("behind-step-of-earlier-epoch", script(gated, after_bug), form(epoch=1, cancel=behind), CANCELLED,
                  "refund"),
        cancelled("replaced", script(call("a", hold=GATE, fail=True), undo=SLOW_UNDO),
                  form("call failed, call open", cancel=replaced), FAILED, "refund", "notify"),
        cancelled("raised-at-wait", script(approve, undo=SLOW_UNDO),
                  form("signal cancelled, call open", cancel=raised(language, 0, when_made=False)), CANCELLED,
                  "refund", "notify"),
        cancelled("raised-at-sleep", script(sleep(CENTURY_MS), undo=[approve], recover=True),
                  form("sleep cancelled, signal open", cancel=raised(language, 0, when_made=False)),
                  completed({"code": "CANCELLED"}, "yes"), then=[signalling("approve")]),
        cancelled("raised-at-new-fan", script(gated, fan(3, "b"), undo=SLOW_UNDO),
                  form("call done, call cancelled, call open", cancel=raised(language, 1, when_made=True)), CANCELLED,
                  "refund", "notify"),
        cancelled("raised-at-new-wait", script(gated, approve, undo=SLOW_UNDO),
                  form("call done, signal cancelled, call open", cancel=raised(language, 1, when_made=True)), CANCELLED,
                  "refund", "notify"),
        cancelled("raised-in-later-epoch", script(gated, restarting(script(call("b"), undo=SLOW_UNDO))),
                  form("call cancelled, call open", epoch=1, cancel=raised(language, 0, when_made=True, epoch=1)),
                  CANCELLED, "refund", "notify"),
        cancelled("raised-in-earlier-epoch", script(approve, undo=[restart(call("a"), approve)]),
                  form("call done, signal open", epoch=1, cancel=raised(language, 0, when_made=False)),
                  completed("a", "yes"), then=[signalling("approve")]),
        cancelled("finished", script(approve),
                  form("signal cancelled", status="cancelled", cancel=raised(language, 0, when_made=False)), CANCELLED),
    ]


def runs_with_branches() -> list[Run]:
    def branching(name: str, branches: list[list[Instruction]], *outcome: Any, **commands: Any) -> Run:
        return Run(name, {"branches": branches, "undo": SLOW_UNDO}, *outcome, suffix="-branches", **commands)

    at_first_wait = raised("typescript", 0, when_made=False)
    return [
        # b1 has finished before a1, but the log has a2 before b2.
        branching("finished-out-of-order",
                  [[call("a1", hold=GATE), call("a2", hold=HOLD)], [call("b1"), call("b2", hold=HOLD), call("b3")]],
                  form("call done, call open"), completed(["a1", "a2"], ["b1", "b2", "b3"]), ["a2", "b2", "b3"]),
        # b1 has finished, but its branch has not gone on.
        branching("held-up", [[call("a1", hold=HOLD), call("a2")], [call("b1"), call("b2")]],
                  form("call open, call done"), completed(["a1", "a2"], ["b1", "b2"]), ["a1", "a2", "b2"]),
        branching("waits", [[signal("first"), call("a")], [signal("second"), call("b")]],
                  form("signal open, signal done"), completed([1, "a"], [2, "b"]), ["a", "b"],
                  handled=[signalling("second", 2)], then=[signalling("first", 1)]),
        branching("cancelled-waits", [[signal("first")], [sleep(CENTURY_MS)], [signal("second")]],
                  form("signal cancelled, sleep cancelled, signal cancelled, call open", cancel=at_first_wait),
                  CANCELLED, ["refund", "notify"], handled=[CANCEL]),
        branching("cancelled-beside-step", [[signal("first")], [call("a", hold=HOLD)]],
                  form("signal cancelled, call open", cancel=at_first_wait), CANCELLED, ["a", "refund", "notify"],
                  handled=[CANCEL]),
    ]


class Recording:
    """The runs of one SDK, by their actors."""

    def __init__(self, language: str, at: node.Node, client: Driver) -> None:
        self.language, self.at, self.client = language, at, client
        runs = [*waiting_runs(), *runs_with_steps(), *runs_with_queued_messages(), *cancelled_runs(language)]
        runs += runs_with_branches() if language == "typescript" else []
        self.runs = {f"{language}{run.suffix}:{run.name}": run for run in runs}
        self.attempts: dict[str, str] = {}

    def start(self, actors: list[str]) -> None:
        starts = [self.client.send("flow_start", type=actor.split(":")[0], run=self.runs[actor].name,
                                   input=self.runs[actor].script) for actor in actors]
        for start in starts:
            start.result()

    def send_all(self, field: str) -> None:
        for actor, run in self.runs.items():
            for command in getattr(run, field):
                send(self.client, actor, command)

    def await_forms(self, actors: list[str]) -> None:
        def different() -> Json:
            found = {actor: outline(stored_state(self.at, actor)) for actor in actors}
            return {actor: each for actor, each in found.items() if each != self.runs[actor].form}

        with contextlib.suppress(AssertionError):
            node.wait_until("the runs have their forms", lambda: not different())
        assert not different(), different()

    def record(self) -> None:
        batched = [actor for actor, run in self.runs.items() if run.batched]
        unsent = [actor for actor, run in self.runs.items() if run.name.startswith("unsent")]
        others = [actor for actor in self.runs if actor not in batched + unsent]
        with hosting(self.language, self.at, version=1):
            self.start(batched)
        self.send_all("batched")
        self.client.call("set", key=GATE.encode(), value=b"")
        with hosting(self.language, self.at, version=1) as stream:
            self.start([actor for actor in others if self.runs[actor].script])
            self.await_quiet(others)
            self.send_all("handled")
            self.await_quiet(others)
            self.client.call("delete", key=GATE.encode())
            self.await_forms(batched + others)
            self.await_quiet(others)
            self.start(unsent)
        self.attempts = {event["actor"]: event["id"] for event in stream.events_so_far()}
        self.send_all("queued")

    def await_quiet(self, actors: list[str]) -> None:
        """Waits until each run has handled what it can, and its open steps are those that wait for a key."""

        def is_quiet(actor: str) -> bool:
            found = describe(self.at, actor)
            waits_for_key = any(f'"{key}"' in json.dumps(self.runs[actor].script) for key in (HOLD, GATE))
            if found.inbox.size:
                return bool(found.inbox.failures)
            return not found.outbox.size and (waits_for_key or not found.open_requests)

        for actor in actors:
            node.wait_until(f"{actor} is quiet", lambda actor=actor: is_quiet(actor))

    def manifest(self) -> Json:
        self.await_forms(list(self.runs))
        attempts = {step: id for step, id in self.attempts.items() if describe(self.at, step).inbox.size}
        entries = {actor: {
            "language": self.language, "form": run.form, "state": stored_state(self.at, actor),
            "queued": describe(self.at, actor).inbox.size,
            "attempts": {step: id for step, id in attempts.items() if run_of(step) == actor},
            "then": run.then, "steps": run.steps, "ending": run.ending,
        } for actor, run in self.runs.items()}
        for actor, entry in entries.items():
            assert entry["queued"] or "queued" not in actor, f"{actor} has an empty inbox"
            assert entry["attempts"] or "in-flight" not in actor, f"no step of {actor} has begun"
            if actor.endswith(":finished-out-of-order"):
                a1, b1, *_ = entry["state"]["log"]
                assert b1["done_ms"] < a1["done_ms"], entry
        return entries


def main(version: str) -> None:
    archive = HERE / f"workflow-runs-{version}.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as processes:
        n1 = node.Node(work)
        processes.callback(n1.kill)
        n1.start("--replicas=1", "--shards=3")
        recordings = [Recording(each, n1, processes.enter_context(connected(each, n1))) for each in LANGUAGES]
        recordings[0].client.call("set", key=HOLD.encode(), value=b"")
        manifest: Json = {}
        for recording in recordings:
            recording.record()
            manifest |= recording.manifest()
        pathlib.Path(work, "runs.json").write_text(json.dumps(manifest, indent=1) + "\n")
        cli = os.path.join(os.path.dirname(node.NODE), "troupe")
        subprocess.run([cli, "--endpoint=" + n1.address, "backup", f"{work}/backup"], check=True, timeout=60)
        n1.kill()
        excluded = ["--exclude=LOG*", "--exclude=LOCK", "--exclude=PEERS"]
        subprocess.run(["tar", "-C", work, "-czf", archive, "--sparse", *excluded, "n1", "backup", "runs.json"],
                       check=True)


if __name__ == "__main__":
    main(sys.argv[1])
