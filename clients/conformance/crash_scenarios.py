"""Workers that crash, and messages that make them crash."""

import time
from typing import Any

import node
from scenario import HostingScenario, started
from sdk_profile import SDK, needs, slow
from supervisor import Supervisor

# Enough for five starts of a worker, with the pauses between them.
PATIENCE = 120


class CrashTest(HostingScenario):
    def supervise(self, op: str, prestarted: int = 0, **arguments: Any) -> Supervisor:
        """The processes for the first `prestarted` runs are started at once, so that those restarts take no time."""
        endpoints = self.cluster.endpoints(1)
        spares = [self.start_driver(endpoints) for _ in range(prestarted)]
        supervisor = Supervisor(lambda: spares.pop() if spares else self.cluster.start_driver(endpoints), op,
                                stall=False, **arguments)
        self.addCleanup(supervisor.stop)
        return supervisor

    def supervise_host(self, prestarted: int = 0) -> Supervisor:
        return self.supervise("host", prestarted, type=self.name, durable=True, schema_version=1)

    @needs("hosting")
    def test_only_the_poison_message_becomes_a_dead_letter(self) -> None:
        self.host(self.peer).close()
        harmless = range(5)
        for actor_id in harmless:
            self.send_run(actor_id, op="tell", ms=700, n=1).result()
        self.send_run("poison", op="tell", tag="poison", ms=200, crash="exit").result()
        self.send_run("poison", op="tell", n=1).result()
        workers = self.supervise_host()
        [letter] = node.wait_until("it is a dead letter", lambda: self.dead_letters("poison"), PATIENCE)
        for actor_id in (*harmless, "poison"):
            self.await_count(actor_id, 1)
        self.assertEqual([self.dead_letters(actor_id) for actor_id in harmless], [[]] * len(harmless))
        # Starts are counted once a crash has made the message a suspect.
        self.assertIn([event["tag"] for event in started(workers.events())].count("poison"), (5, 6))
        self.assertIn("worker", letter.error)
        if SDK.transport == "grpc":  # a browser has no process ID
            self.assertTrue(any(str(driver.process.pid) in letter.error for driver, _ in workers.runs), letter.error)

    @slow
    @needs("hosting")
    def test_a_poison_ask_fails_after_five_starts(self) -> None:
        self.host(self.peer).close()
        # An ask lasts at most a minute, whatever its timeout. A busy machine needs longer to start the processes.
        workers = self.supervise_host(prestarted=6)
        ask = self.sdk.send("ask", actor=self.actor("a"), method="run", arg={"ms": 50, "crash": "exit"},
                            timeout_ms=PATIENCE * 1000)
        node.wait_until("the ask ends", lambda: ask.replies.qsize() or len(workers.runs) > 6, PATIENCE)
        self.assertLessEqual(len(workers.runs), 6)
        self.assertIn("worker", self.assert_fails(ask, "ABORTED")["message"])
        self.assertEqual(self.ask("a", "add", arg=1), 1)
        self.assertEqual(len(started(workers.events())), 5)

    @slow
    def test_a_poison_task_fails_alone(self) -> None:
        tasks = [b"ab", b"cd", b"exit", b"ef", b"gh"]
        submits = [self.sdk.send("submit", pool=self.name, tasks=[task], timeout_ms=PATIENCE * 1000) for task in tasks]
        self.supervise("work", pool=self.name, size=8, ms=700)
        node.wait_until("all tasks end", lambda: all(submit.replies.qsize() for submit in submits), PATIENCE)
        results = [submit.result()["results"][0] for submit in submits]
        self.assertEqual([each.bytes("data") for each in results], [b"ba", b"dc", b"", b"fe", b"hg"])
        self.assertEqual(results[2]["error"]["code"], "ABORTED")

    @needs("hosting")
    def test_an_ask_has_the_same_id_when_it_runs_again(self) -> None:
        doomed = self.start_host_driver(2)
        first = self.host(doomed)
        ask = self.send_run("a", tag="again", ms=1000, n=1)
        turn_id = self.await_step(first, "started", "again")["id"]
        doomed.kill()
        second = self.host(self.peer)
        self.assertEqual(ask.result()["reply"], 1)
        self.assertTrue(turn_id)
        self.assertEqual(self.await_step(second, "started", "again")["id"], turn_id)

    @needs("hosting")
    def test_each_ask_has_its_own_id(self) -> None:
        ids = set()
        for durable in (True, False):
            self.name += "x"
            worker = self.host(self.peer, durable=durable)
            for driver in (self.sdk, self.sdk, self.peer):
                driver.call("ask", actor=self.actor("a"), method="run", arg={"tag": "same"})
                ids.add(self.await_step(worker, "started", "same")["id"])
        self.assertEqual(len(list(filter(None, ids))), 6)

    @needs("hosting")
    def test_actors_without_a_worker_make_no_commits_and_resume_with_one(self) -> None:
        def commits() -> float:
            return sum(self.metric(each, "troupe_virtual_commits_total") for each in self.cluster.nodes)

        def is_quiet() -> bool:
            before = commits()
            time.sleep(1.5)
            return commits() == before

        worker = self.host(self.peer)
        told, reminded = range(10), range(10, 20)
        for actor_id in reminded:
            self.ask(actor_id, "remind", arg={"ms": 200, "n": 1, "repeat": True})
        worker.close()
        for actor_id in told:
            self.sdk.call("tell", actor=self.actor(actor_id), method="add", arg=1)
        at_first = commits()
        self.assertGreater(at_first, 0)
        node.wait_until("the commits stop", is_quiet)
        # A reminder may still put one tick into its inbox.
        self.assertLessEqual(commits() - at_first, len(reminded))

        self.host(self.sdk)
        for actor_id in told:
            self.await_count(actor_id, 1)
        counts = {actor_id: self.ask(actor_id, "get") for actor_id in reminded}
        node.wait_until("the reminders repeat",
                        lambda: all(self.ask(each, "get") > counts[each] + 1 for each in counts))
