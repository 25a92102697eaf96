"""Random reads, writes, transactions and listings through the Python SDK, recorded for tests/porcupine.

The SDK's package has the name of the tests' stubs, so it runs in the drivers of clients/conformance.
"""

import os
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from coordination_history import Registers, group_of, outcome_of_delete, step

sys.path.append(os.path.abspath("clients/conformance"))

from sdk_driver import Driver, Fields  # noqa: E402
from sdk_profile import PYTHON  # noqa: E402

Step = dict[str, str]
# Unless the SDK calls their outcome unknown, it promises that nothing was done. The history holds it to that.
NOT_APPLIED = ("UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED")


def start_driver(test: Any, endpoints: list[str], *flags: str) -> Driver:
    with open(os.path.join(test.directory, "drivers.log"), "ab") as log:
        driver = Driver([*PYTHON.command, *flags], log)
    test.addCleanup(driver.kill)
    driver.call("connect", endpoints=endpoints)
    return driver


def value_of(entry: Fields) -> str:
    return entry.bytes("value").decode()


def operation(each: Step) -> dict[str, Any]:
    operand = {"by": each["value"]} if each["op"] == "increment" else {"value": each["value"].encode()}
    return {"op": each["op"], "key": each["key"].encode(), **operand}


class SdkRegisters(Registers):
    """Makes each call with any of the drivers. Workloads share them, so their calls share the SDK's streams."""

    WEIGHTS = {"get": 15, "set": 20, "delete": 10, "increment": 10, "txn": 20, "atomic get": 5, "list": 20}

    def __init__(self, drivers: list[Driver], number: int, groups: list[list[str]], channels: Any, rng: Any,
                 acknowledged: list[Any]) -> None:
        super().__init__(number, groups, channels, rng, acknowledged)
        self.listings = dict.fromkeys(drivers, 0)
        self._drivers = drivers
        self._acknowledged = acknowledged

    def round(self) -> None:
        keys = self.rng.choice(self._groups)
        key, value = self.rng.choice(keys), self._new_value()
        match self.rng.choices(list(self.WEIGHTS), list(self.WEIGHTS.values()))[0]:
            case "get":
                self._get(key)
            case "set":
                if reply := self._call("set", [step("put", key, value)], lambda _: [""], key=key.encode(),
                                       value=value.encode()):
                    self._acknowledged.append((key.encode(), reply.int64("version")))
            case "delete":
                self._call("delete", [step("delete", key)], lambda reply: [outcome_of_delete(reply["deleted"])],
                           key=key.encode())
            case "increment":
                self._call("increment", [step("increment", key, value)], lambda reply: [reply["value"]],
                           key=key.encode(), by=value)
            case "txn":
                self._txn(key, keys)
            case "atomic get":
                self._call("get_many", [step("get", each) for each in keys],
                           lambda reply: list(map(value_of, reply["entries"])), keys=[each.encode() for each in keys])
            case "list":
                self._list(keys)

    def _get(self, key: str) -> Fields | None:
        return self._call("get", [step("get", key)], lambda reply: [value_of(reply)], key=key.encode())

    def _txn(self, compared: str, keys: list[str]) -> None:
        """Compares a version, and records that as comparing its value: no value is written twice."""
        if (seen := self._get(compared)) is None:
            return
        # A driver does not report what the deletes of a transaction have found.
        success, failure = ([step("get", compared), *(each for each in self._random_steps(keys)
                                                      if each["op"] != "delete")] for _ in range(2))
        self._call("txn", success, lambda reply: list(map(value_of, reply["results"])),
                   otherwise=failure, expected={compared: value_of(seen)},
                   compare=[{"key": compared.encode(), "version": str(seen.int64("version"))}],
                   success=list(map(operation, success)), failure=list(map(operation, failure)))

    def _list(self, keys: list[str]) -> None:
        driver, called = self.rng.choice(self._drivers), time.monotonic_ns()
        # A short timeout keeps the workload from spending a whole fault at the one node that cannot answer.
        outcome = driver.send("list", prefix=group_of(keys[0]).encode() + b"/", timeout_ms=500).outcome()
        if error := outcome["error"]:
            assert error["code"] in NOT_APPLIED and not error["unknown"], error
            return
        entries = [(each.bytes("key").decode(), value_of(each)) for each in outcome["ok"].list("entries")]
        self.recorder.add_listing(called, keys, entries)
        self.listings[driver] += 1

    def _call(self, op: str, steps: list[Step], results_of: Callable[[Fields], list[str]],
              otherwise: Sequence[Step] = (), expected: dict[str, str] | None = None,
              **arguments: Any) -> Fields | None:
        """Returns the driver's reply, or None after an error."""
        # The long timeout outlasts an election, so the SDK retries. The shortest one ends a call at any of its steps.
        [timeout_ms] = self.rng.choices([5000, 1000, self.rng.randint(1, 5)], [49, 49, 2])
        called = time.monotonic_ns()
        outcome = self.rng.choice(self._drivers).send(op, timeout_ms=timeout_ms, **arguments).outcome()
        if error := outcome["error"]:
            if error["unknown"]:
                self.recorder.add(called, None, steps, otherwise, expected)
            else:
                assert error["code"] in NOT_APPLIED, error
            return None
        reply = outcome["ok"] or Fields()
        succeeded = op != "txn" or bool(reply["succeeded"])
        self.recorder.add(called, {"succeeded": succeeded, "results": results_of(reply)}, steps, otherwise, expected)
        return reply
