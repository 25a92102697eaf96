"""The test kit's model of a run's state machine passes the cases that the node's own machine passes."""

import json
import pathlib
import unittest
from typing import Any

from google.protobuf import json_format

from troupe import Code, TroupeError
from troupe._proto import host_pb2
from troupe._proto.virtual_pb2 import Run
from troupe.testing._run_machine import Outcome, RunMachine

CASES = pathlib.Path(__file__).absolute().parent.parent.parent / "conformance/workflow_cases.json"
KEEP_MS = 60_000


def shown(outcome: Outcome) -> str:
    if outcome.cancellation:
        what = f"cancellation {outcome.cancellation}"
    elif outcome.HasField("error"):
        what = Code(outcome.error.code).name
    else:
        what = "timed out" if outcome.timed_out else outcome.json or "slept"
    return f"{outcome.entry} at {outcome.time_ms}: {what}"


def take_step(machine: RunMachine, step: dict[str, Any]) -> str:
    """Returns the answer to a message that is dropped or refused."""
    now = step["at"]
    if "message" in step:
        try:
            accepted = machine.receive(step["message"], json.dumps(step.get("argument")), now)
        except TroupeError as error:
            return error.code.name
        return "" if accepted else "dropped"
    if outcome := step.get("outcome"):
        failure = Run.Error(code=Code[outcome["error"]]) if "error" in outcome else None
        machine.answer(machine.entries[outcome["entry"]], now, json.dumps(outcome.get("reply")), failure)
    elif "commands" in step:
        commands = [json_format.ParseDict(each, host_pb2.RunCommand()) for each in step["commands"]]
        machine.apply(commands, step.get("more", False), step.get("seen", len(machine.outcomes)), now)
    else:
        machine.advance(now)
    return ""


class RunMachineTest(unittest.TestCase):
    def test_the_shared_cases(self) -> None:
        for name, steps in json.loads(CASES.read_text())["cases"].items():
            with self.subTest(name):
                machine = RunMachine(KEEP_MS)
                for step in steps:
                    self.check(machine, step)

    def check(self, machine: RunMachine, step: dict[str, Any]) -> None:
        earlier = {id(each): each for each in machine.outcomes}
        always = {
            "answer": take_step(machine, step),
            "finished": [shown(each) for each in machine.outcomes if id(each) not in earlier],
            "requests": [each.make.entry for each in machine.requests],
            "withdrawals": [each.make.entry for each in machine.withdrawals],
        }
        machine.requests, machine.withdrawals = [], []
        optional = {
            "status": Run.Status.Name(machine.status) if machine.exists(step["at"]) else "DELETED",
            "replay": machine.needs_replay,
            "due": machine.due or 0,
            "unread": len(machine.unread),
        }
        found = {key: value for key, value in always.items() if value}
        found |= {key: value for key, value in optional.items() if key in step}
        self.assertEqual(found, {key: step[key] for key in (*always, *optional) if key in step}, step)


if __name__ == "__main__":
    unittest.main()
