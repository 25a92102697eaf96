"""Workflows, a rate limit and a feed keep their promises while workers and nodes are killed and shards split.

The workflows also go through the restore of a backup.

`./run gate --only=sdks` installs the SDKs below one directory, and passes it in SDK_ROOT. Without that, the test uses
only the Python SDK, from the source tree.
"""

import collections
import dataclasses
import itertools
import json
import os
import shutil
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
from workflow_scripts import Instruction, all_of, call, child, fan, keep, signal, sleep  # noqa: E402

SDK_ROOT = os.environ.get("SDK_ROOT")
DRIVERS = {"python": PYTHON.command}
if SDK_ROOT:
    DRIVERS = {language: [os.path.join(SDK_ROOT, language, "driver")] for language in ("python", "typescript", "go")}
PATIENCE = 180
# A kill may count as a failed attempt, and must not make a message a dead letter.
ENDLESS_RETRIES = {"max_duration_ms": 3600_000, "initial_backoff_ms": 100, "max_backoff_ms": 1000}
# Handlers that are given this key wait, or fail, while it exists.
HOLD = "hold"
# These keys are for steps that fail until the end of the test, and until an operator retries their runs.
OUTAGE, BUG = "outage", "bug"


@dataclasses.dataclass(frozen=True)
class Path:
    """One way through an order. A failure after the charge is compensated by a refund."""

    name: str
    after_charge: list[Instruction]
    # What the customer does once the step `decides_after` has begun: one of COMMANDS, or nothing.
    command: str | None
    effects: list[str]
    # The code of the run's error, or None if it completes.
    code: str | None
    charge: dict[str, Any] = dataclasses.field(default_factory=dict)
    decides_after: str | None = "charge"
    compensates: bool = True

    def script(self) -> dict[str, Any]:
        undo = [call("refund")] if self.compensates else []
        return {"do": [call("charge", **self.charge), *self.after_charge], "undo": undo}


COMMANDS = {"approve": {"op": "flow_signal", "name": "approve", "value": True}, "cancel": {"op": "flow_cancel"},
            "withdraw": {"op": "flow_cancel", "withdraw": True}}
APPROVAL, REFUSE = signal("approve", timeout_ms=3600_000), {"op": "fail"}
REFUSED, REFUNDED = "FAILED_PRECONDITION", ["charge", "ship", "refund"]
# An operator retries this run after each failure. Its steps have one attempt, so a kill may fail it too.
RETRIED = Path("retried-run", [APPROVAL, call("ship", outage=BUG)], "approve", ["charge", "ship"], None,
               decides_after=None, compensates=False)
# An operator takes this run back to its beginning, once.
REWOUND = Path("rewound-run", [APPROVAL, call("ship", fail=True)], "approve", REFUNDED * 2, REFUSED)
PATHS = [
    Path("success", [APPROVAL, sleep(500), fan(2, "pack"), call("ship")], "approve",
         ["charge", "pack", "pack", "ship"], None),
    Path("slow-step", [APPROVAL, call("ship", hold=HOLD)], "approve", ["charge", "ship"], None),
    Path("retried-step", [APPROVAL, call("ship", outage=HOLD)], "approve", ["charge", "ship"], None),
    Path("timeout", [signal("approve", timeout_ms=2000), REFUSE], None, ["charge", "refund"], REFUSED),
    Path("rejection", [APPROVAL, REFUSE], "approve", ["charge", "refund"], REFUSED),
    Path("cancelled-wait", [APPROVAL, call("ship")], "cancel", ["charge", "refund"], "CANCELLED"),
    Path("cancelled-step", [APPROVAL, call("ship")], "cancel", ["charge", "refund"], "CANCELLED", {"hold": HOLD}),
    Path("withdrawn-step", [call("ship", outage=OUTAGE)], "withdraw", REFUNDED, "CANCELLED", decides_after="ship"),
    Path("failed-step", [APPROVAL, call("ship", fail=True)], "approve", REFUNDED, REFUSED),
    Path("declined", [], None, ["charge"], REFUSED, {"fail": True}, compensates=False),
    Path("children", [APPROVAL, *(keep(leg, child(call("book", hold=HOLD))) for leg in "ab"), all_of("a", "b"),
                      call("ship")], "approve", ["charge", "book", "book", "ship"], None),
    Path("failed-child", [APPROVAL, child(call("book"), REFUSE, undo=[call("release")])], "approve",
         ["charge", "book", "release", "refund"], REFUSED),
    Path("cancelled-child", [child(call("book"), APPROVAL, undo=[call("release")])], "cancel",
         ["charge", "book", "release", "refund"], "CANCELLED", decides_after="book"),
    RETRIED,
    REWOUND,
]


@dataclasses.dataclass(frozen=True)
class Order:
    type: str
    run: str
    path: Path


def subject_of(call: Fields) -> str:
    """A step's actor is GROUP:WORKFLOW:ID/ENTRY, and a child's ID is WORKFLOW:ID/ENTRY. Both give the order's ID."""
    return call["actor"].split("/")[0].rpartition(":")[2]


class Bank:
    """Stands for the systems that steps call. Like them, it ignores a call whose message ID it has seen."""

    def __init__(self, calls: list[Fields]) -> None:
        first_calls: dict[str, Fields] = {}
        for each in sorted(calls, key=lambda each: each["at_ms"]):
            first = first_calls.setdefault(each["id"], each)
            assert (subject_of(first), first["tag"]) == (subject_of(each), each["tag"]), f"one ID: {first}, {each}"
        self.duplicates = len(calls) - len(first_calls)
        self.effects: dict[str, list[str]] = collections.defaultdict(list)
        for each in first_calls.values():
            self.effects[subject_of(each)].append(each["tag"])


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
        arguments = {"retry": ENDLESS_RETRIES, **arguments}
        self.workers.append(Supervisor(lambda: self.start_driver(language), op, **arguments))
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
    # For each of six faults.
    ORDERS_PER_WAVE = 75

    def host_workflows(self) -> None:
        """A run is replayed only by the SDK that has begun it, so each language has its own workflows."""
        for language in [*DRIVERS] * 2:
            self.start_worker(language, "flow_host", type=f"order-{language}", version=1)
        for language in DRIVERS:
            self.start_worker(language, "flow_host", type=f"fragile-{language}", version=1, retry={"max_attempts": 1})

    def new_wave(self, paths: list[Path]) -> list[Order]:
        wave, languages = [], list(DRIVERS)
        for number in range(len(self.orders), len(self.orders) + self.ORDERS_PER_WAVE):
            path, language = paths[number % len(paths)], languages[number // len(paths) % len(languages)]
            wave.append(Order(f"{'fragile' if path is RETRIED else 'order'}-{language}", f"{path.name}-{number}", path))
        self.orders += wave
        self.results([self.send("set", key=HOLD.encode(), value=b"")])
        return wave

    def send_to(self, order: Order, op: str, **arguments: Any) -> Command:
        return self.send(op, type=order.type, run=order.run, **arguments)

    def start(self, orders: list[Order]) -> list[Command]:
        return [self.send_to(order, "flow_start", input=order.path.script()) for order in orders]

    def await_decisions(self, orders: list[Order]) -> None:
        def have_begun() -> bool:
            effects = Bank(self.starts()).effects
            return all(order.path.decides_after in (None, *effects[order.run]) for order in orders)

        self.await_condition("the customers can decide", have_begun)

    def decide(self, orders: list[Order]) -> list[Command]:
        self.await_decisions(orders)
        return [self.send_to(order, **COMMANDS[order.path.command]) for order in orders if order.path.command]

    def release(self) -> None:
        self.results([self.send("delete", key=HOLD.encode())])

    def await_ends(self, orders: list[Order]) -> list[str | None]:
        """Returns the codes of their errors."""
        results = [self.send_to(order, "flow_result") for order in orders]
        self.await_condition("the orders have ended", lambda: all(each.replies.qsize() for each in results))
        return [(each.outcome()["error"] or Fields())["code"] for each in results]

    def retry(self) -> list[Command]:
        """What an operator does about the failed orders so far."""
        retried = [order for order in self.orders if order.path is RETRIED]
        rewound = [order for order in self.orders if order.path is REWOUND and order.run not in self.rewound]
        self.rewound.update(order.run for order in rewound)
        self.await_ends(retried + rewound)
        return [*(self.send_to(order, "flow_retry") for order in retried),
                *(self.send_to(order, "flow_retry", from_entry=0) for order in rewound)]

    def place_orders(self, fault: Callable[[], None]) -> None:
        """The fault comes while some orders start, some wait, some are retried, and some have a step in flight."""
        retries = self.retry()
        wave = self.new_wave(PATHS)
        early, late = wave[::2], wave[1::2]
        self.results(self.start(early))
        in_flight = retries + self.decide(early) + self.start(late)
        fault()
        self.results(in_flight)
        self.results(self.decide(late))
        self.release()

    def place_orders_and_restore(self) -> None:
        """The orders finish after the backup, and then again in a new cluster that was restored from it."""
        self.results(self.retry())
        backup, wave = os.path.join(self.directory, "backup"), self.new_wave([p for p in PATHS if p is not REWOUND])
        self.results(self.start(wave))
        self.await_decisions(wave)
        self.troupe("backup", backup)
        self.results(self.decide(wave))
        self.release()
        self.await_ends(wave)

        self.stop_workers()
        for each in self.nodes:
            each.kill()
            shutil.rmtree(each.data_dir)
        self.nodes = []
        for flags in (["--shards=4"], [], []):
            self.add_node(*flags)
        self.await_balance()
        self.troupe("restore", backup)
        self.client = self.start_driver("python")
        self.host_workflows()
        self.results(self.decide(wave))
        self.release()

    def test_orders_take_every_path_and_the_bank_sees_each_effect_once(self) -> None:
        self.orders: list[Order] = []
        self.rewound: set[str] = set()
        self.host_workflows()
        self.results([self.send("set", key=key.encode(), value=b"") for key in (OUTAGE, BUG)])
        for fault in (self.kill_workers, lambda: self.kill_nodes(self.nodes[0]), self.kill_nodes,
                      lambda: self.troupe("rebalance", "--shards=6"), lambda: self.kill_workers(*self.workers[::2])):
            self.place_orders(fault)
        self.await_splits()
        self.place_orders_and_restore()

        self.await_ends(self.orders)
        self.results([self.send("delete", key=BUG.encode())])
        self.results(self.retry())
        self.assertEqual(dict(zip((order.run for order in self.orders), self.await_ends(self.orders), strict=True)),
                         {order.run: order.path.code for order in self.orders})
        self.stop_workers()
        bank = Bank(self.starts())
        self.assertEqual(bank.effects, {order.run: order.path.effects for order in self.orders})
        self.assertGreater(bank.duplicates, 0)
        self.assert_no_dead_letters(*{order.type + suffix for order in self.orders for suffix in ("", "-steps")})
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
