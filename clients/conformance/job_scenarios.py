"""Actors as background jobs: their status, their management, request timeouts and inbox capacity."""

import itertools
from typing import Any

import node
import tls_cluster
from request_scenarios import ContextScenario, next_step
from sdk_driver import Command, Driver, Fields
from sdk_profile import SDK, needs, slow

HOUR_MS = 3600_000
ONE_ATTEMPT = {"max_attempts": 1}
STATUS_FIELDS = ("exists", "state", "idle", "running", "queued", "attempt", "dead_letter_count")


@needs("jobs")
class JobScenario(ContextScenario):
    def send(self, op: str, actor_id: object, **arguments: Any) -> Command:
        return self.sdk.send(op, actor=self.actor(actor_id), **arguments)

    def call(self, op: str, actor_id: object, **arguments: Any) -> Fields:
        return self.send(op, actor_id, **arguments).result()

    def tell(self, actor_id: object, method: str, arg: Any) -> None:
        self.call("tell", actor_id, method=method, arg=arg)

    def block(self) -> None:
        """Sets the key that the scenarios pass to `run` as `hold` or `outage`."""
        self.sdk.call("set", key=self.key, value=b"v")
        self.addCleanup(self.unblock)

    def unblock(self) -> None:
        self.sdk.call("delete", key=self.key)

    def start_held(self, worker: Command, actor_id: str) -> None:
        """Starts a turn that adds 1 after `unblock`."""
        self.block()
        self.tell(actor_id, "run", {"hold": self.name, "n": 1, "tag": actor_id})
        self.await_step(worker, "started", actor_id)

    def listed(self) -> list[str]:
        return self.sdk.call("actor_list", type=self.name).list("actors")

    def await_status(self, actor_id: object, field: str, value: object) -> Fields:
        return node.wait_until(f"{field} of {actor_id} is {value}",
                               lambda: (status := self.call("status", actor_id))[field] == value and status)

    def assert_status(self, status: Fields, **expected: Any) -> None:
        """The fields that are not named must be empty."""
        self.assertEqual({name: status[name] for name in STATUS_FIELDS if status[name]}, expected)

    def assert_ends_with(self, actor_id: object, count: int) -> None:
        self.assert_status(self.call("wait_idle", actor_id), exists=True, idle=True, state={"count": count})

    def assert_absent(self, actor_id: object) -> None:
        self.assert_status(self.call("status", actor_id), idle=True)


class JobStatusTest(JobScenario):
    def test_it_answers_during_a_turn_and_a_wait_ends_with_the_backlog(self) -> None:
        worker = self.host(self.peer)
        self.assert_absent("a")
        self.ask("a", "add", arg=10)
        self.start_held(worker, "a")
        self.tell("a", "add", 100)
        wait = self.send("wait_idle", "a")
        self.assert_status(self.await_status("a", "running", True), exists=True, state={"count": 10}, running=True,
                           queued=2, attempt=1)
        self.assertTrue(wait.replies.empty())
        self.unblock()
        self.assert_status(wait.result(), exists=True, idle=True, state={"count": 111})

    def test_it_answers_without_a_worker_and_a_wait_ends_at_its_deadline(self) -> None:
        worker = self.host(self.peer)
        self.ask("a", "add", arg=1)
        worker.close()
        self.tell("a", "add", 1)
        self.assert_status(self.call("status", "a"), exists=True, state={"count": 1}, queued=1, attempt=1)
        self.assert_fails(self.send("wait_idle", "a", timeout_ms=200), "DEADLINE_EXCEEDED")
        self.assertTrue(self.call("actor_delete", "a")["deleted"])
        self.assert_absent("a")

    @slow
    def test_a_job_that_waits_for_a_place_is_queued_and_not_running(self) -> None:
        self.start_held(self.host(self.peer, concurrency=1), "a")
        self.tell("b", "add", 1)
        self.assert_status(self.call("status", "b"), exists=True, queued=1, attempt=1)
        self.unblock()
        self.assert_ends_with("b", 1)

    def test_a_job_that_waits_for_a_retry_shows_its_attempt_and_error(self) -> None:
        self.host(self.peer, retry={"initial_backoff_ms": HOUR_MS, "max_backoff_ms": HOUR_MS})
        self.tell("a", "fail", 1)
        status = self.await_status("a", "attempt", 2)
        self.assert_status(status, exists=True, queued=1, attempt=2)
        self.assertIn("refused", status["last_error"])

    def test_a_reminder_that_is_not_due_is_no_work(self) -> None:
        self.host(self.peer)
        self.ask("a", "add", arg=1)
        self.tell("a", "remind", {"ms": HOUR_MS, "n": 1})
        self.assert_ends_with("a", 1)

    @slow
    def test_a_wait_outlasts_the_longest_poll(self) -> None:
        self.host(self.peer, turn_timeout_ms=HOUR_MS)
        self.tell("a", "run", {"ms": 21_000, "n": 1})
        self.assertEqual(self.call("wait_idle", "a", timeout_ms=HOUR_MS)["state"], {"count": 1})

    @slow
    def test_waits_survive_the_loss_of_their_node_and_of_the_owner(self) -> None:
        worker, driver = self.host(self.peer), self.start_driver(self.cluster.endpoints(2))
        # Enough that the killed node owns some.
        jobs = [str(i) for i in range(12)]
        for job in jobs:
            self.start_held(worker, job)
        waits = [driver.send("wait_idle", actor=self.actor(job)) for job in jobs]
        driver.call("status", actor=self.actor(0))
        self.addCleanup(self.cluster.restart, 2)
        self.cluster.nodes[2].kill()
        self.unblock()
        for wait in waits:
            self.assert_status(wait.result(), exists=True, idle=True, state={"count": 1})


class JobManagementTest(JobScenario):
    def test_a_failed_job_is_a_dead_letter_and_a_replay_counts_its_attempts_anew(self) -> None:
        worker = self.host(self.peer, retry={"max_attempts": 3, "initial_backoff_ms": 10})
        self.block()
        order = {"outage": self.name, "n": 1, "tag": "é"}
        self.tell("a", "run", order)
        status = self.call("wait_idle", "a")
        self.assert_status(status, exists=True, idle=True, dead_letter_count=1)
        self.assertIn("outage", status["last_error"])
        (letter,) = status["dead_letters"]
        self.assertEqual((letter["actor"], letter["method"], letter["arg"]), (self.actor("a"), "run", order))
        self.assertEqual(letter.int64("number"), self.dead_letters("a")[0].number)
        self.assertIn("outage", letter["error"])
        self.assertEqual(self.call("dead_letters", "a")["dead_letters"], [letter])
        self.assertEqual(self.sdk.call("dead_letters", type=self.name)["dead_letters"], [letter])

        self.unblock()
        self.assertEqual(self.call("replay", "a")["count"], 1)
        self.assert_ends_with("a", 1)
        self.assertFalse(self.call("replay", "a")["count"])
        self.send_run("a", tag="ask").result()
        # An attempt starts again if its shard's leader moves, as leaders do after a node has started.
        starts = itertools.groupby((each["tag"], each["attempt"]) for each in iter(worker.event, None)
                                   if each["step"] == "started")
        self.assertEqual([next(starts)[0] for _ in range(5)], [("é", 1), ("é", 2), ("é", 3), ("é", 1), ("ask", 1)])

    def test_retrying_later_uses_up_no_attempt(self) -> None:
        worker = self.host(self.peer)
        self.block()
        self.tell("a", "run", {"outage": self.name, "later_ms": 10})
        self.assertEqual([next_step(worker, "started")["attempt"] for _ in range(2)], [1, 1])

    @slow
    def test_a_listing_of_actors_covers_all_pages(self) -> None:
        self.host(self.peer)
        jobs = range(1010)
        for first in range(0, len(jobs), 200):
            for ask in [self.send("ask", job, method="add", arg=1) for job in jobs[first:first + 200]]:
                ask.result()
        self.assertCountEqual(self.listed(), map(self.actor, jobs))

    @slow
    def test_dead_letters_and_their_replay_cover_all_pages(self) -> None:
        self.host(self.peer, retry=ONE_ATTEMPT)
        self.block()
        jobs, repeats = range(110), 110
        told = [*jobs, *[0] * (repeats - 1)]
        for tell in [self.send_run(job, "tell", outage=self.name, n=1) for job in told]:
            tell.result()
        for job in jobs:
            self.call("wait_idle", job)
        self.assertEqual(self.call("status", 0)["dead_letter_count"], repeats)
        numbers = [each.int64("number") for each in self.call("dead_letters", 0)["dead_letters"]]
        self.assertEqual((len(numbers), numbers), (repeats, sorted(set(numbers))))
        letters = self.sdk.call("dead_letters", type=self.name)["dead_letters"]
        self.assertCountEqual([each["actor"] for each in letters], map(self.actor, told))
        self.unblock()
        self.assertEqual(self.sdk.call("replay", type=self.name)["count"], len(told))
        for job in jobs:
            self.assert_ends_with(job, told.count(job))

    def test_deleting_cancels_the_handler_and_drops_the_backlog(self) -> None:
        worker = self.host(self.peer, turn_timeout_ms=HOUR_MS)
        for job in "ab":
            self.ask(job, "add", arg=1)
        self.tell("a", "run", {"ms": HOUR_MS // 2, "n": 10, "tag": "long"})
        self.tell("a", "add", 100)
        self.await_step(worker, "started", "long")
        wait = self.send("wait_idle", "a")
        self.assertCountEqual(self.listed(), map(self.actor, "ab"))
        self.assertTrue(self.call("actor_delete", "a")["deleted"])
        self.await_step(worker, "cancelled", "long")
        self.assert_status(wait.result(), idle=True)
        self.assertEqual(self.listed(), [self.actor("b")])
        self.assertFalse(self.call("actor_delete", "a")["deleted"])
        self.assertEqual(self.ask("a", "add", arg=2), 2)

    @slow
    def test_a_handler_that_ignores_the_deletion_commits_nothing(self) -> None:
        worker = self.host(self.peer)
        self.tell("a", "run", {"ms": 2000, "stubborn": True, "n": 1, "tag": "late"})
        self.await_step(worker, "started", "late")
        self.call("actor_delete", "a")
        self.await_step(worker, "waited", "late")
        self.assertEqual(self.ask("a", "get"), 0)
        self.assert_absent("a")

    @slow
    def test_a_deletion_that_is_retried_spares_what_was_stored_since(self) -> None:
        self.host(self.peer)
        self.ask("a", "add", arg=1)
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        proxy.drop_replies()
        deletion = driver.send("actor_delete", actor=self.actor("a"))
        node.wait_until("the actor is deleted", lambda: not self.call("status", "a")["exists"])
        self.ask("a", "add", arg=2)
        proxy.close()
        self.assertTrue(deletion.result()["deleted"])
        self.assert_ends_with("a", 2)

    def test_malformed_names_are_refused(self) -> None:
        for op in ("status", "wait_idle", "actor_delete", "dead_letters", "replay"):
            for actor in (self.name, self.name + ":", ":a"):
                self.assert_fails(self.sdk.send(op, actor=actor), "INVALID_ARGUMENT")
        for op in ("actor_list", "dead_letters", "replay"):
            # An empty type must not stand for all types.
            for name in (self.actor("a"), ""):
                self.assert_fails(self.sdk.send(op, type=name), "INVALID_ARGUMENT")


class JobCleanupTest(JobScenario):
    def test_an_actor_deletes_itself_with_its_reminders_and_dead_letters_unless_the_turn_fails(self) -> None:
        self.host(self.peer, retry=ONE_ATTEMPT)
        self.ask("a", "add", arg=3)
        self.ask("a", "remind", arg={"ms": HOUR_MS, "repeat": True, "n": 1})
        self.tell("a", "destroy", {"fail": True})
        self.assert_status(self.call("wait_idle", "a"), exists=True, idle=True, state={"count": 3}, dead_letter_count=1)
        self.assertEqual(self.ask("a", "destroy", arg={"to": self.actor("b"), "n": 7}), 3)
        self.await_count("b", 7)
        self.assert_status(self.call("wait_idle", "a"), idle=True)
        self.assertEqual((list(self.describe("a").reminders), self.dead_letters("a")), ([], []))

    def test_a_reminder_cleans_up_a_finished_job(self) -> None:
        self.host(self.peer)
        self.ask("a", "add", arg=1)
        self.ask("a", "remind", arg={"ms": 10, "method": "destroy", "arg": {}})
        node.wait_until("the job is gone", lambda: not self.call("status", "a")["exists"])
        self.assertEqual(self.listed(), [])

    def test_messages_behind_the_deletion_meet_a_fresh_actor(self) -> None:
        self.start_held(self.host(self.peer), "a")
        self.tell("a", "destroy", {})
        self.tell("a", "add", 10)
        self.unblock()
        self.assert_ends_with("a", 10)

    def test_an_actor_that_is_not_durable_cannot_delete_itself(self) -> None:
        self.host(self.peer, durable=False)
        self.assert_fails(self.send("ask", "a", method="destroy", arg={}), "FAILED_PRECONDITION", "INVALID_ARGUMENT")


class DeletedRequesterTest(JobScenario):
    def setUp(self) -> None:
        super().setUp()
        self.worker = self.host(self.peer)
        self.start_held(self.worker, "b")

    def test_a_job_with_an_open_request_exists_until_it_is_deleted(self) -> None:
        self.request(self.actor("b"), "add", arg=10)
        self.assert_status(self.call("wait_idle", "a"), exists=True, idle=True)
        self.assertTrue(self.call("actor_delete", "a")["deleted"])
        self.unblock()
        self.assert_ends_with("b", 11)
        self.assert_status(self.call("wait_idle", "a"), idle=True)

    def test_a_job_that_starts_again_gets_only_its_own_replies(self) -> None:
        for delete in (lambda: self.call("actor_delete", "a"), lambda: self.ask("a", "destroy", arg={})):
            self.request(self.actor("b"), "add", arg=10, context="old")
            self.request(self.actor("b"), "fail", arg=0, context="old", timeout_ms=HOUR_MS)
            delete()
        self.request(self.actor("b"), "add", arg=100, context="new")
        self.unblock()
        # Replies keep their order, so the old ones would come first.
        event = next_step(self.worker, "replied")
        self.assertEqual((event["context"], event["reply"]), ("new", 121))
        self.assert_ends_with("a", 1)


class JobTimeoutTest(JobScenario):
    def test_a_timeout_is_the_only_outcome_although_the_target_commits(self) -> None:
        worker = self.host(self.peer)
        self.start_held(worker, "b")
        self.request(self.actor("b"), "add", arg=10, context="late", timeout_ms=50)
        event = next_step(worker, "replied")
        self.assertEqual((event["context"], event["sender"], event["timed_out"], event["failure"]["code"]),
                         ("late", self.actor("b"), True, "DEADLINE_EXCEEDED"))
        self.unblock()
        # Replies keep their order, so the late one would come before this one.
        self.request(self.actor("b"), "add", arg=100, context="timely", timeout_ms=HOUR_MS)
        event = next(each for each in iter(worker.event, None) if each["step"] == "replied" and not each["timed_out"])
        self.assertEqual((event["context"], event["reply"]), ("timely", 111))
        self.assert_ends_with("a", 2)

    @slow
    def test_the_time_limit_of_the_target_is_no_timeout_of_the_request(self) -> None:
        worker = self.host(self.peer)
        self.open(self.peer, "host", type=self.name + "t", durable=True, schema_version=1, stall=False,
                  turn_timeout_ms=500, retry=ONE_ATTEMPT)
        self.request(self.name + "t:b", "run", arg={"ms": HOUR_MS}, timeout_ms=HOUR_MS)
        event = next_step(worker, "replied")
        self.assertEqual((event["failure"]["code"], bool(event["timed_out"])), ("DEADLINE_EXCEEDED", False))

    @slow
    def test_each_request_has_one_outcome_when_replies_race_with_timeouts(self) -> None:
        worker = self.host(self.peer)
        timeouts = range(20, 420, 20)
        for ms in timeouts:
            self.request(self.actor(ms), "run", arg={"ms": 200, "n": 1}, context=ms, timeout_ms=ms)
        # A handler may run twice, so only the committed count shows a second outcome.
        pending = set(timeouts)
        while pending:
            pending.discard(next_step(worker, "replied")["context"])
        # This one is due after all the other timeouts.
        self.ask("a", "remind", arg={"ms": 500, "n": 1000})
        node.wait_until("the reminder has fired", lambda: self.ask("a", "get") >= 1000)
        for ms in timeouts:
            self.await_count(ms, 1)
        node.wait_until("all replies have left", lambda: not any(self.describe(ms).outbox.size for ms in timeouts))
        self.assert_ends_with("a", 1000 + len(timeouts))

    def test_a_bad_timeout_fails_the_turn(self) -> None:
        self.host(self.peer)
        for ms in (-1, 366 * 24 * HOUR_MS):
            order = {"to": self.actor("b"), "method": "add", "arg": 1, "context": None, "timeout_ms": ms}
            error = self.assert_fails(self.send("ask", "a", method="request", arg=order),
                                      "INVALID_ARGUMENT", "OUT_OF_RANGE")
            self.assertIn("timeout", error["message"].lower())
        self.assert_absent("b")


class JobCapacityTest(JobScenario):
    def test_a_full_inbox_refuses_tells_but_not_sends(self) -> None:
        self.start_held(self.host(self.peer, inbox_capacity=2), "a")
        self.tell("a", "add", 10)
        self.assert_fails(self.send("tell", "a", method="add", arg=5), "RESOURCE_EXHAUSTED")
        self.ask("b", "forward", arg={"to": self.actor("a"), "n": 100})
        self.await_status("a", "queued", 3)
        self.unblock()
        self.assert_ends_with("a", 111)
        self.tell("a", "add", 1000)
        self.assert_ends_with("a", 1111)

    def test_a_capacity_needs_a_durable_type_and_has_a_limit(self) -> None:
        for durable, capacity in ((True, -1), (True, 1025), (False, 1)):
            host = self.peer.send("host", type=self.name, durable=durable, schema_version=1, stall=False,
                                  inbox_capacity=capacity)
            self.assertIn("capacity", self.assert_fails(host, "INVALID_ARGUMENT", "OUT_OF_RANGE")["message"].lower())
        self.host(self.peer, inbox_capacity=1024)


class JobPermissionTest(JobScenario, tls_cluster.TlsTest):
    @slow
    def test_reading_needs_inspect_and_changing_needs_manage(self) -> None:
        secure = self.start_tls_node("--shards=1", *SDK.node_flags())

        def user(name: str, *grants: str) -> Driver:
            token = self.add_user(secure, name, *grants)
            return self.start_driver([SDK.endpoint(secure)], ca=self.cert_file("ca.crt"), token=token)

        self.sdk = user("operator", "--admin")
        caller = user("caller", *(f"--{kind}={self.name}" for kind in ("call", "inspect", "host")), "--manage=other")
        manager = user("manager", f"--manage={self.name}", "--call=other")
        self.host(caller, retry=ONE_ATTEMPT)
        self.tell("a", "fail", 1)
        actor, whole_type = {"actor": self.actor("a")}, {"type": self.name}
        for op in ("wait_idle", "status", "dead_letters"):
            self.assertEqual(len(caller.call(op, **actor)["dead_letters"]), 1)
            self.assert_fails(manager.send(op, **actor), "PERMISSION_DENIED")
        self.assertEqual(caller.call("actor_list", **whole_type)["actors"], [self.actor("a")])
        for op, target in (("replay", actor), ("replay", whole_type), ("actor_delete", actor)):
            self.assertIn("manage", self.assert_fails(caller.send(op, **target), "PERMISSION_DENIED")["message"])
            self.assertEqual(self.call("wait_idle", "a")["dead_letter_count"], 1)
            self.assertTrue(manager.call(op, **target)["count" if op == "replay" else "deleted"])
        self.assert_absent("a")
        self.ask("b", "add", arg=1)
        self.assertTrue(self.call("actor_delete", "b")["deleted"])

    def test_a_caller_without_inspect_gets_no_state_and_only_the_text_that_a_handler_chose(self) -> None:
        secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        self.sdk, caller = (
            self.start_driver([SDK.endpoint(secure)], ca=self.cert_file("ca.crt"), token=self.add_user(secure, *user))
            for user in (("operator", "--admin"), ("caller", f"--call={self.name}")))
        self.host(self.sdk)
        self.ask("a", "add", arg=1)
        actor = {"actor": self.actor("a")}
        self.assert_status(caller.call("wait_idle", **actor), exists=True, idle=True)
        denied = self.assert_fails(caller.send("dead_letters", **actor), "PERMISSION_DENIED")
        self.assertIn("--inspect", denied["message"])
        self.assertIn("refused", caller.send("ask", **actor, method="fail", arg=1).error()["message"])
        crash = {"method": "run", "arg": {"crash": "throw"}}
        self.assertRegex(caller.send("ask", **actor, **crash).error()["message"],
                         r"internal error in message \S+; the message was delivered$")
        self.assertNotIn("internal error", self.sdk.send("ask", **actor, **crash).error()["message"])
