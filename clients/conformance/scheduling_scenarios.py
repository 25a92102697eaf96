"""Which turn gets a worker's next place: under a backlog, and when handlers ask other actors."""

import concurrent.futures
import itertools
from collections.abc import Iterable
from typing import Any

import node
from scenario import HostingScenario, started
from sdk_driver import Command, Driver
from sdk_profile import needs, slow


class SchedulingScenario(HostingScenario):
    def worker(self, driver: Driver, concurrency: int) -> Command:
        """No time limit frees a place of this worker."""
        worker = self.host(driver, concurrency=concurrency, turn_timeout_ms=3600_000)
        self.addCleanup(self.release)
        return worker

    def hold(self) -> str:
        """The value of `hold` with which `run` waits for `release`."""
        self.sdk.call("set", key=self.key, value=b"")
        return self.key.decode()

    def release(self) -> None:
        self.sdk.call("delete", key=self.key)

    def occupy(self, worker: Command, **arg: Any) -> Command:
        """Starts a turn of the actor "held", which keeps its place until `release`."""
        ask = self.sdk.send("ask", actor=self.actor("held"), method="run", timeout_ms=60_000,
                            arg={"tag": "held", "hold": self.hold(), **arg})
        self.await_step(worker, "started", "held")
        return ask

    def queue_jobs(self, actor_ids: Iterable[object], **arg: Any) -> None:
        for tell in [self.send_run(actor_id, op="tell", tag="job", n=1, **arg) for actor_id in actor_ids]:
            tell.result()


@needs("hosting")
class BacklogTest(SchedulingScenario):
    @slow
    def test_a_burst_of_requests_beyond_all_queues_completes(self) -> None:
        worker = self.worker(self.peer, 8)
        self.send_run("shop", op="tell", hold=self.hold()).result()
        order = {"to": self.actor("ledger"), "method": "add", "arg": 1, "times": 100}
        tells = [self.sdk.send("tell", actor=self.actor("shop"), method="request", arg=order) for _ in range(60)]
        for tell in tells:
            tell.result()
        self.release()
        replies = (event["reply"] for event in iter(worker.event, None) if event["step"] == "replied")
        next(reply for reply in replies if reply == 6000)
        self.await_count("shop", 6000)
        self.assertEqual(self.ask("ledger", "get"), 6000)
        self.assertEqual(self.dead_letters("shop") + self.dead_letters("ledger"), [])

    def test_an_added_worker_takes_waiting_jobs(self) -> None:
        for old, new in self.placements():
            self.occupy(self.worker(old, 1))
            self.queue_jobs(range(8), hold=self.hold())
            added = self.worker(new, 8)
            self.assertEqual([added.event()["step"] for _ in range(8)], ["started"] * 8)
            self.release()

    def test_no_job_waits_for_a_small_worker_while_a_large_one_is_free(self) -> None:
        for small, large in self.placements():
            self.occupy(self.worker(small, 1))
            worker = self.worker(large, 2)
            self.queue_jobs(range(20), ms=100)
            for _ in range(20):
                self.await_step(worker, "waited", "job")
            self.release()

    def test_an_ask_passes_a_backlog(self) -> None:
        worker = self.worker(self.peer, 1)
        self.occupy(worker)
        self.queue_jobs(range(40), ms=100)
        ask = self.send_run("idle", tag="asked")
        self.release()
        self.assertLess(len(started(worker.events_until(lambda event: event["tag"] == "asked"))), 20)
        ask.result()
        self.worker(self.peer, 40)
        for actor_id in range(40):
            self.await_count(actor_id, 1)


@needs("hosting")
class LentPlaceTest(SchedulingScenario):
    def test_the_concurrency_holds_for_asks_from_handlers(self) -> None:
        worker = self.worker(self.peer, 2)
        models = [self.actor(i) for i in range(12)]
        self.name += "x"
        self.host(self.sdk)
        for ask in [self.send_run(i, ask={"actor": model, "arg": {"ms": 100}}) for i, model in enumerate(models)]:
            ask.result()
        steps = [worker.event()["step"] for _ in range(2 * len(models))]
        self.assertLessEqual(max(itertools.accumulate(1 if step == "started" else -1 for step in steps)), 2)

    def test_the_tells_before_a_nested_ask_get_the_place_of_its_caller(self) -> None:
        report = self.occupy(self.worker(self.peer, 1), ask={"actor": self.actor("stats"), "arg": {"n": 1}})
        self.queue_jobs(["stats"] * 100)
        self.release()
        report.result()
        self.assertEqual(self.ask("stats", "get"), 101)

    def test_a_handler_can_ask_its_own_worker_during_a_drain(self) -> None:
        background = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        for durable in (True, False):
            self.name += "x"
            worker = self.host(self.peer, durable=durable, concurrency=2)
            inner = {"actor": self.actor("b"), "arg": {"ask": {"actor": self.actor("c"), "arg": {}}}}
            outer = self.occupy(worker, n=1, ask=inner)
            closing = background.submit(worker.close)
            node.wait_until("the worker takes no new turn", lambda: self.sdk.send(
                "ask", actor=self.actor("probe"), method="get", timeout_ms=300).outcome()["error"])
            self.release()
            self.assertEqual(outer.result()["reply"], 1)
            closing.result()
