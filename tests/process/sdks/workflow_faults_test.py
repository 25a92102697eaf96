"""Workflows, a rate limit and a feed keep their promises while workers and nodes are killed and shards split.

`./run gate --only=sdks` installs the SDKs below one directory, and passes it in SDK_ROOT. Without that, the test uses
only the Python SDK, from the source tree.
"""

import collections
import dataclasses
import itertools
import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any

import claims
import node
from scale_cluster import ScaleTest

sys.path.append(os.path.abspath("clients/conformance"))

from rate_check import assert_within_rate, busiest_second, now_ms  # noqa: E402
from sdk_driver import Command, Driver, Fields  # noqa: E402
from sdk_profile import PYTHON  # noqa: E402
from supervisor import Supervisor  # noqa: E402
from workflow_scripts import Instruction, call, fan, signal, sleep  # noqa: E402

SDK_ROOT = os.environ.get("SDK_ROOT")
DRIVERS = {"python": PYTHON.command}
if SDK_ROOT:
    DRIVERS = {language: [os.path.join(SDK_ROOT, language, "driver")] for language in ("python", "typescript", "go")}
PATIENCE = 180
# A kill may count as a failed attempt, and must not make a message a dead letter.
ENDLESS_RETRIES = {"max_duration_ms": 3600_000, "initial_backoff_ms": 100, "max_backoff_ms": 1000}
# Handlers that are given this key wait, or fail, while it exists.
HOLD = "hold"


@dataclasses.dataclass(frozen=True)
class Path:
    """One way through an order. A failure after the charge is compensated by a refund."""

    name: str
    after_charge: list[Instruction]
    # What the customer does once the charge has begun: "approve", "cancel" or nothing.
    command: str | None
    effects: list[str]
    # The code of the run's error, or None if it completes.
    code: str | None
    charge: dict[str, Any] = dataclasses.field(default_factory=dict)

    def script(self) -> dict[str, Any]:
        undo = [] if "fail" in self.charge else [call("refund")]
        return {"do": [call("charge", **self.charge), *self.after_charge], "undo": undo}


APPROVAL, REFUSE = signal("approve", timeout_ms=3600_000), {"op": "fail"}
PATHS = [
    Path("success", [APPROVAL, sleep(500), fan(2, "pack"), call("ship")], "approve",
         ["charge", "pack", "pack", "ship"], None),
    Path("slow-step", [APPROVAL, call("ship", hold=HOLD)], "approve", ["charge", "ship"], None),
    Path("retried-step", [APPROVAL, call("ship", outage=HOLD)], "approve", ["charge", "ship"], None),
    Path("timeout", [signal("approve", timeout_ms=2000), REFUSE], None, ["charge", "refund"], "FAILED_PRECONDITION"),
    Path("rejection", [APPROVAL, REFUSE], "approve", ["charge", "refund"], "FAILED_PRECONDITION"),
    Path("cancelled-wait", [APPROVAL, call("ship")], "cancel", ["charge", "refund"], "CANCELLED"),
    Path("cancelled-step", [APPROVAL, call("ship")], "cancel", ["charge", "refund"], "CANCELLED", {"hold": HOLD}),
    Path("failed-step", [APPROVAL, call("ship", fail=True)], "approve", ["charge", "ship", "refund"],
         "FAILED_PRECONDITION"),
    Path("declined", [], None, ["charge"], "FAILED_PRECONDITION", {"fail": True}),
]


class Bank:
    """Stands for the systems that steps call. Like them, it ignores a call whose message ID it has seen."""

    def __init__(self, calls: list[Fields]) -> None:
        first_calls: dict[str, Fields] = {}
        for each in sorted(calls, key=lambda each: each["at_ms"]):
            first = first_calls.setdefault(each["id"], each)
            assert (first["actor"], first["tag"]) == (each["actor"], each["tag"]), f"one ID for {first} and {each}"
        self.duplicates = len(calls) - len(first_calls)
        self.effects: dict[str, list[str]] = collections.defaultdict(list)
        for each in first_calls.values():
            # A step's actor is GROUP:WORKFLOW:ID/ENTRY.
            self.effects[each["actor"].split(":", 1)[1].split("/")[0]].append(each["tag"])


class FaultTest(ScaleTest):
    def setUp(self) -> None:
        super().setUp()
        self.create_cluster(3, shards=3)
        self.driver_log = self.enterContext(open(os.path.join(self.directory, "drivers.log"), "ab"))
        self.client = self.start_driver("python")
        self.workers: list[Supervisor] = []

    def tearDown(self) -> None:
        # Before the cleanups kill their drivers, which would restart them.
        self.stop_workers()

    def circumstances(self) -> str:
        lines = node.read_text(self.driver_log.name).splitlines() if hasattr(self, "driver_log") else []
        return super().circumstances() + "log of the drivers, its end:\n" + "\n".join(lines[-node.LOG_LINES:])

    def start_driver(self, language: str) -> Driver:
        driver = Driver(DRIVERS[language], self.driver_log)
        self.addCleanup(driver.kill)
        driver.call("connect", endpoints=[each.address for each in self.nodes], spread=True)
        return driver

    def start_worker(self, language: str, op: str, **arguments: Any) -> None:
        self.workers.append(Supervisor(lambda: self.start_driver(language), op, retry=ENDLESS_RETRIES, **arguments))
        self.workers[-1].runs[0][1].result()

    def host_jobs(self) -> None:
        """Three workers, in as many languages as there are."""
        for language in itertools.islice(itertools.cycle(DRIVERS), 3):
            self.start_worker(language, "host", type="job", durable=True, schema_version=1, stall=False)

    def stop_workers(self) -> None:
        for worker in self.workers:
            worker.stop()

    def send(self, op: str, **arguments: Any) -> Command:
        return self.client.send(op, timeout_ms=PATIENCE * 1000, **arguments)

    def results(self, commands: list[Command]) -> list[Fields]:
        self.await_condition("all commands have ended", lambda: all(each.replies.qsize() for each in commands))
        return [each.result() for each in commands]

    def starts(self) -> list[Fields]:
        return [event for worker in self.workers for event in worker.events() if event["step"] == "started"]

    def await_condition(self, what: str, condition: Callable[[], Any]) -> None:
        node.wait_until(what, lambda: condition() or time.sleep(0.05), PATIENCE)

    def await_starts(self, count: int) -> None:
        self.await_condition(f"{count} messages have started", lambda: len({x["id"] for x in self.starts()}) >= count)

    def kill_workers(self, *workers: Supervisor) -> None:
        """Kills these, or else all, and waits until their successors run."""
        runs = [(worker, len(worker.runs)) for worker in workers or self.workers]
        for worker, _ in runs:
            worker.runs[-1][0].kill()
        self.await_condition("the workers are restarted", lambda: all(len(each.runs) > count for each, count in runs))

    def kill_nodes(self, *victims: node.Node) -> None:
        """Kills these, or else all, at once, and restarts them."""
        for each in victims or self.nodes:
            each.kill()
        for each in victims or self.nodes:
            self.restart(each)

    def begin_splits(self) -> None:
        self.await_balance()
        self.troupe("rebalance", "--shards=6")

    def await_splits(self) -> None:
        self.await_placement("there are 6 shards", lambda now: now.shards == 6)

    def assert_no_dead_letters(self, *types: str) -> None:
        for name in types:
            self.assertEqual(self.client.call("dead_letters", type=name).list("dead_letters"), [])


class OrderFaultTest(FaultTest):
    # For each of five faults.
    ORDERS_PER_WAVE = 81

    def place_orders(self, fault: Callable[[], None]) -> None:
        """The fault comes while some orders start, some wait, and some have a step in flight."""
        wave = {}
        for number in range(len(self.orders), len(self.orders) + self.ORDERS_PER_WAVE):
            path, kind = PATHS[number % len(PATHS)], self.types[number // len(PATHS) % len(self.types)]
            wave[kind, f"{path.name}-{number}"] = path
        self.orders.update(wave)

        def start(orders: list[tuple[str, str]]) -> list[Command]:
            return [self.send("flow_start", type=kind, run=run, input=wave[kind, run].script()) for kind, run in orders]

        def decide(orders: list[tuple[str, str]]) -> list[Command]:
            self.await_condition("the charges have begun",
                                 lambda: {":".join(order) for order in orders} <= Bank(self.starts()).effects.keys())
            commands = {"approve": {"op": "flow_signal", "name": "approve", "value": True},
                        "cancel": {"op": "flow_cancel"}}
            return [self.send(type=kind, run=run, **commands[command])
                    for kind, run in orders if (command := wave[kind, run].command)]

        early, late = list(wave)[::2], list(wave)[1::2]
        self.results([self.send("set", key=HOLD.encode(), value=b"")])
        self.results(start(early))
        in_flight = decide(early) + start(late)
        fault()
        self.results(in_flight)
        self.results(decide(late))
        self.results([self.send("delete", key=HOLD.encode())])

    def test_orders_take_every_path_and_the_bank_sees_each_effect_once(self) -> None:
        # A run is replayed only by the SDK that has begun it, so each language has its own workflow.
        self.types = [f"order-{language}" for language in DRIVERS]
        for language in [*DRIVERS] * 2:
            self.start_worker(language, "flow_host", type=f"order-{language}", version=1)
        self.orders: dict[tuple[str, str], Path] = {}
        for fault in (self.kill_workers, lambda: self.kill_nodes(self.nodes[0]), self.kill_nodes,
                      lambda: self.troupe("rebalance", "--shards=6"), lambda: self.kill_workers(*self.workers[::2])):
            self.place_orders(fault)
        self.await_splits()

        results = {order: self.send("flow_result", type=order[0], run=order[1]) for order in self.orders}
        self.await_condition("all orders have ended", lambda: all(each.replies.qsize() for each in results.values()))
        self.assertEqual({order: (result.outcome()["error"] or Fields())["code"] for order, result in results.items()},
                         {order: path.code for order, path in self.orders.items()})
        self.stop_workers()
        bank = Bank(self.starts())
        self.assertEqual(bank.effects, {":".join(order): path.effects for order, path in self.orders.items()})
        self.assertGreater(bank.duplicates, 0)
        self.assert_no_dead_letters(*self.types, *(f"{name}-steps" for name in self.types))
        print(f"{len(self.orders)} orders in {', '.join(DRIVERS)}: {sum(map(len, bank.effects.values()))} effects, "
              f"and {bank.duplicates} repeated calls")


class ThrottleFaultTest(FaultTest):
    def test_the_rate_holds_while_workers_and_nodes_are_killed(self) -> None:
        jobs, rate = [f"job:{number}" for number in range(200)], 10
        arg = {"throttle": [{"name": "api", "per_second": rate}], "ms": 200, "n": 1}
        self.host_jobs()
        # At each of these times, no handler holds a permit.
        quiet_ms = [now_ms()]
        self.results([self.send("tell", actor=job, method="run", arg=arg) for job in jobs])
        for count, worker in zip((20, 40, 60), self.workers, strict=True):
            self.await_starts(count)
            self.kill_workers(worker)

        # Bookings pass while there is no worker, and their jobs must not then start together.
        self.await_starts(90)
        self.stop_workers()
        overdue_ms = now_ms() + 3000
        self.await_condition("30 bookings have passed", lambda: now_ms() > overdue_ms)
        quiet_ms.append(now_ms())
        self.host_jobs()
        self.await_starts(150)
        self.kill_nodes()

        statuses = self.results([self.send("wait_idle", actor=job) for job in jobs])
        self.assertEqual([status["state"] for status in statuses], [{"count": 1}] * len(jobs))
        self.stop_workers()
        starts_ms = [event["at_ms"] for event in self.starts()]
        print(f"{len(starts_ms)} calls in {(max(starts_ms) - min(starts_ms)) / 1000:.1f} s at a limit of {rate} a "
              f"second; {busiest_second(starts_ms)} in the busiest second")
        for since_ms in quiet_ms:
            assert_within_rate(starts_ms, since_ms, rate)


class FeedFaultTest(FaultTest):
    def test_each_record_is_delivered_once_and_in_order(self) -> None:
        subjects, per_append, appends_per_fault = [f"s{number}" for number in range(20)], 3, 10
        self.host_jobs()
        self.client.call("topic_create", topic="orders", max_messages=100_000)
        self.client.call("feed", topic="orders", consumer="jobs", to="job", method="run")
        appended = 0
        for fault in (self.kill_workers, lambda: self.kill_nodes(self.nodes[0]), lambda: self.kill_nodes(self.nodes[1]),
                      self.kill_nodes, self.begin_splits, self.await_splits):
            for _ in range(appends_per_fault):
                records = [{"subject": subject, "data": json.dumps({"tag": str(number), "n": 1, "ms": 20}).encode()}
                           for number in range(appended, appended + per_append) for subject in subjects]
                self.results([self.send("append", topic="orders", messages=records)])
                appended += per_append
            fault()

        self.await_starts(appended * len(subjects))
        statuses = self.results([self.send("wait_idle", actor=f"job:{subject}") for subject in subjects])
        self.assertEqual([status["state"] for status in statuses], [{"count": appended}] * len(subjects))
        self.stop_workers()
        # A handler runs again if its turn was not committed, with the same message ID.
        delivered = Bank(self.starts())
        self.assertEqual(delivered.effects, {subject: list(map(str, range(appended))) for subject in subjects})
        self.assert_no_dead_letters("job")
        print(f"{appended * len(subjects)} records, and {delivered.duplicates} repeated turns")


if __name__ == "__main__":
    claims.main()
