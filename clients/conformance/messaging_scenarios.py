"""Pub/sub, durable topics, worker pools and state pools."""

import signal

import grpc
import node
from lossy_proxy import LossyProxy
from scenario import MIB, Scenario
from sdk_driver import Command
from sdk_profile import SDK, needs, slow

from troupe.messaging.v1 import state_pools_pb2, state_pools_pb2_grpc

TOO_LARGE = ("INVALID_ARGUMENT", "OUT_OF_RANGE")


def until_end(subscription):
    """The events before the message b"end". Those of one publisher are in order, so nothing comes after it."""
    return subscription.events_until(lambda event: event.bytes("data") == b"end")


class PubSubTest(Scenario):
    def test_messages_cross_nodes_in_order(self):
        subscription = self.subscribe(self.peer, self.name)
        messages = [b"", bytes(range(256)), b"m" * MIB, *(b"%d" % i for i in range(500))]
        self.sdk.call("publish", topic=self.name, data=[*messages, b"end"])
        self.assertTrue([event.bytes("data") for event in until_end(subscription)] == messages)

    def test_wildcards_match_one_word_or_any_number(self):
        one, many = self.subscribe(self.peer, self.name + ".*.z"), self.subscribe(self.sdk, self.name + ".#")
        topics = [self.name + rest for rest in ("", ".a", ".a.z", ".a.b.z")]
        for topic in (self.name + "x.a.z", *topics):
            self.sdk.call("publish", topic=topic, data=[b"m"])
        self.sdk.call("publish", topic=self.name + ".end.z", data=[b"end"])
        self.assertEqual([event["topic"] for event in until_end(one)], [self.name + ".a.z"])
        self.assertEqual([event["topic"] for event in until_end(many)], topics)

    def test_one_member_of_a_queue_group_gets_each_message(self):
        drivers = {"a": self.sdk, "b": self.peer, "c": self.peer}
        members = [self.subscribe(driver, self.name, group="g", client=name) for name, driver in drivers.items()]
        messages = [b"%d" % i for i in range(60)]
        self.sdk.call("publish", topic=self.name, data=messages)
        for name in drivers:
            self.sdk.call("publish", topic=self.name, data=[b"end"], to=name)
        shares = [[event.bytes("data") for event in until_end(member)] for member in members]
        self.assertCountEqual(sum(shares, []), messages)
        self.assertTrue(all(shares), shares)

    def test_a_member_that_drains_handles_all_that_it_has_received(self) -> None:
        leaving = self.subscribe(self.peer, self.name, group="g", ms=20)
        staying = self.subscribe(self.sdk, self.name, group="g")
        before, after = [b"%d" % i for i in range(100)], [b"%d" % i for i in range(100, 120)]
        self.sdk.call("publish", topic=self.name, data=before)
        handled = [leaving.event()]
        self.peer.call("drain", stream=leaving.id)
        handled += leaving.events_so_far()
        self.sdk.call("publish", topic=self.name, data=after)
        while len(handled) < len(before + after):
            handled.append(staying.event())
        self.assertCountEqual([event.bytes("data") for event in handled], before + after)

    @slow
    def test_a_drain_that_breaks_reports_a_gap(self) -> None:
        for breaks_first in (False, True):
            proxy, driver = self.through_proxy()
            subscription = self.subscribe(driver, self.name)
            proxy.hold_replies_at(self.key)
            self.sdk.call("publish", topic=self.name, data=[b"lost"])
            node.wait_until("the message is on its way", proxy.holding.is_set)
            proxy.drop_replies()
            if breaks_first:
                proxy.close()
                driver.send("get", key=self.key, timeout_ms=100).error()
            drain = driver.send("drain", stream=subscription.id)
            driver.send("get", key=self.key, timeout_ms=100).outcome()  # Usually, the drain has begun by then.
            proxy.close()
            drain.result()
            self.assertEqual([bool(event["gap"]) for event in subscription.events_so_far()], [True], breaks_first)

    def test_a_direct_message_reaches_only_the_named_client(self):
        ada, bob = (self.subscribe(self.peer, self.name, client=name) for name in ("ada", "bob"))
        self.sdk.call("publish", topic=self.name, data=[b"for ada"], to="ada")
        self.sdk.call("publish", topic=self.name, data=[b"end"])
        self.assertEqual([event.bytes("data") for event in until_end(ada)], [b"for ada"])
        self.assertEqual(until_end(bob), [])

    def test_an_acknowledged_publish_retries_only_those_that_reject(self):
        willing, reluctant = self.subscribe(self.sdk, self.name), self.subscribe(self.peer, self.name, reject=2)
        reply = self.sdk.call("publish_acked", topic=self.name, data=b"m", max_attempts=5)
        self.assertEqual((reply["acknowledged"], reply["attempts"]), (2, 3))
        self.sdk.call("publish", topic=self.name, data=[b"end"])
        [first] = until_end(willing)
        self.assertTrue(first["id"])
        self.assertEqual([event["id"] for event in until_end(reluctant)], [first["id"]] * 3)

    def test_an_acknowledged_publish_fails_when_its_attempts_are_used_up(self):
        publish = {"topic": self.name, "data": b"m", "max_attempts": 2}
        self.assert_fails(self.sdk.send("publish_acked", **publish), "NOT_FOUND")
        subscription = self.subscribe(self.peer, self.name, reject=100)
        self.assertEqual(self.sdk.send("publish_acked", **publish).error()["code"], "ABORTED")
        self.sdk.call("publish", topic=self.name, data=[b"end"])
        self.assertEqual(len(until_end(subscription)), 2)

    def test_bad_topics_and_large_messages_are_refused(self):
        self.assert_fails(self.sdk.send("subscribe", pattern="a..b", reject=0), "INVALID_ARGUMENT")
        self.assert_fails(self.sdk.send("publish", topic="a.*", data=[b"m"]), "INVALID_ARGUMENT")
        self.assert_fails(self.sdk.send("publish", topic=self.name, data=[bytes(MIB + 1)]), *TOO_LARGE)

    def test_a_frozen_subscriber_holds_nobody_up_and_gets_a_gap_notice(self):
        frozen = self.start_driver(self.cluster.endpoints(0))
        stalled, quick = self.subscribe(frozen, self.name + ".#"), self.subscribe(self.peer, self.name + ".small")
        frozen.send_signal(signal.SIGSTOP)
        for _ in range(32):
            self.sdk.call("publish", topic=self.name + ".large", data=[bytes(MIB)])
        self.sdk.call("publish", topic=self.name + ".small", data=[b"m"])
        self.assertEqual(quick.event().bytes("data"), b"m")
        frozen.send_signal(signal.SIGCONT)
        self.assertLess(len(stalled.events_until(lambda event: event["gap"])), 32)


class DurableTopicTest(Scenario):
    def append(self, *subjects):
        messages = [{"subject": subject, "data": b"\xff" + subject.encode()} for subject in subjects]
        return self.sdk.call("append", topic=self.name, messages=messages).int64("sequence")

    def fetch(self, **options):
        return self.peer.send("fetch", **{"topic": self.name, "consumer": "c", "filter": "", "wait_ms": 0, **options})

    def subjects(self, **options):
        return [each["subject"] for each in self.fetch(**options).result().list("messages")]

    def test_concurrent_appends_have_their_own_results_and_take_effect_once(self) -> None:
        def send(*subjects: str) -> Command:
            return driver.send("append", topic=self.name, messages=[{"subject": x, "data": b"m"} for x in subjects])

        self.sdk.call("topic_create", topic=self.name, max_messages=0)
        proxy, driver = self.through_proxy(*self.cluster.endpoints(1))
        proxy.drop_replies()
        groups = [[f"s{i}.{j}" for j in range(1 + i % 3)] for i in range(24)]
        appends = [send(*group) for group in groups[:12]]
        node.wait_until("their replies are lost", lambda: len(self.subjects()) >= sum(map(len, groups[:12])))
        proxy.close()
        firsts = [each.result().int64("sequence") for each in appends]
        appends = [send(*group) for group in groups[12:]]
        invalid = [send("valid", "not..valid"), send()]
        firsts += [each.result().int64("sequence") for each in appends]
        expected = [pair for group, first in zip(groups, firsts, strict=True) for pair in enumerate(group, first)]
        for each in invalid:
            self.assert_fails(each, "INVALID_ARGUMENT")
        stored = self.fetch().result()["messages"]
        self.assertEqual([(each.int64("sequence"), each["subject"]) for each in stored], sorted(expected))

    def test_a_consumer_continues_at_its_cursor(self):
        created = [self.sdk.call("topic_create", topic=self.name, max_messages=0)["created"] for _ in range(2)]
        self.assertEqual(list(map(bool, created)), [True, False])
        first = self.append("eu.a", "us.b")
        page = self.fetch().result()
        self.assertEqual([(each.int64("sequence"), each.bytes("data")) for each in page["messages"]],
                         [(first, b"\xffeu.a"), (first + 1, b"\xffus.b")])
        self.assertEqual(self.subjects(), ["eu.a", "us.b"])
        self.peer.call("commit", topic=self.name, consumer="c", next=page["next"])
        waiting = self.fetch(wait_ms=20000)
        self.assertEqual(self.append("eu.c"), first + 2)
        self.assertEqual([each["subject"] for each in waiting.result()["messages"]], ["eu.c"])
        self.assertEqual(self.subjects(consumer="other", filter="eu.*"), ["eu.a", "eu.c"])

    @needs("consume")
    def test_a_running_consumer_follows_a_rewind(self) -> None:
        self.sdk.call("topic_create", topic=self.name, max_messages=0)
        first = self.append("a", "b")
        consumer = self.open(self.peer, "consume", topic=self.name, consumer="c")
        self.assertEqual([consumer.event().int64("sequence") for _ in range(2)], [first, first + 1])
        node.wait_until("the consumer has committed", lambda: not self.subjects())
        self.sdk.call("commit", topic=self.name, consumer="c", next=str(first), rewind=True)
        self.append("c")
        self.assertEqual([consumer.event().int64("sequence") for _ in range(3)], [first, first + 1, first + 2])

    @needs("consume")
    def test_a_rewind_to_the_start_of_the_batch_in_hand_replays_it(self) -> None:
        self.sdk.call("topic_create", topic=self.name, max_messages=0)
        first = self.append("delayed", "b")
        self.sdk.call("commit", topic=self.name, consumer="c", next=str(first))
        proxy = LossyProxy(SDK.endpoint(self.cluster.nodes[1]))
        self.addCleanup(proxy.close)
        proxy.hold_replies_at(b"delayed")
        consumer = self.start_driver([proxy.address]).send("consume", topic=self.name, consumer="c")
        node.wait_until("the batch is on its way", proxy.holding.is_set)
        self.sdk.call("commit", topic=self.name, consumer="c", next=str(first), rewind=True)
        proxy.release()
        node.wait_until("the consumer has committed", lambda: not self.subjects())
        self.append("c")
        events = consumer.events_until(lambda event: event.int64("sequence") == first + 2)
        self.assertEqual([each.int64("sequence") for each in events], [first, first + 1] * 2)

    def test_a_consumer_learns_what_retention_has_deleted(self):
        self.sdk.call("topic_create", topic=self.name, max_messages=2)
        self.peer.call("commit", topic=self.name, consumer="c", next=str(self.append("a")))
        self.append("b", "c", "d", "e")
        page = self.fetch().result()
        self.assertEqual(([each["subject"] for each in page["messages"]], page.int64("skipped")), (["d", "e"], 3))

    def test_large_messages_and_deleted_topics_are_refused(self):
        self.sdk.call("topic_create", topic=self.name, max_messages=0)
        largest = bytes(MIB // 2)
        self.sdk.call("append", topic=self.name, messages=[{"subject": "", "data": largest}])
        self.assertTrue(self.fetch().result()["messages"][0].bytes("data") == largest)
        self.assert_fails(self.sdk.send("append", topic=self.name, messages=[{"subject": "", "data": largest + b"x"}]),
                          *TOO_LARGE)
        self.assertTrue(self.sdk.call("topic_delete", topic=self.name)["deleted"])
        self.assert_fails(self.fetch(), "NOT_FOUND")


class WorkerPoolTest(Scenario):
    def test_tasks_wait_for_workers_and_results_keep_their_order(self):
        tasks = [b"\xff%d" % i for i in range(100)]
        submit = self.sdk.send("submit", pool=self.name, tasks=[b"fail", *tasks])
        self.work(self.peer)
        self.work(self.sdk, size=1)
        failed, *results = submit.result()["results"]
        self.assertEqual([each.bytes("data") for each in results], [task[::-1] for task in tasks])
        self.assertEqual(failed["error"]["code"], "FAILED_PRECONDITION")
        self.assertIn("refused", failed["error"]["message"])

    def test_a_task_that_throws_fails_and_the_worker_goes_on(self) -> None:
        self.work(self.peer, size=1)
        thrown, other = self.sdk.call("submit", pool=self.name, tasks=[b"throw", b"ab"])["results"]
        self.assertTrue(thrown["error"]["message"])
        self.assertEqual(other.bytes("data"), b"ba")

    def test_a_worker_that_closes_finishes_its_tasks(self) -> None:
        worker = self.work(self.peer, ms=300)
        submit = self.sdk.send("submit", pool=self.name, tasks=[b"ab"])
        worker.event()
        worker.close()
        self.assertEqual(submit.result()["results"][0].bytes("data"), b"ba")

    def test_tasks_are_accepted_up_to_their_size_limit(self):
        self.work(self.peer)
        [result] = self.sdk.call("submit", pool=self.name, tasks=[bytes(MIB)])["results"]
        self.assertTrue(result.bytes("data") == bytes(MIB))
        self.assert_fails(self.sdk.send("submit", pool=self.name, tasks=[bytes(MIB + 1)]), *TOO_LARGE)

    def test_a_worker_holds_only_its_size_and_loses_its_tasks_when_killed(self):
        doomed = self.start_driver(self.cluster.endpoints(2))
        stalling = self.work(doomed, size=2, stall=True)
        tasks = [b"ab", b"cd", b"ef", b"gh"]
        submit = self.sdk.send("submit", pool=self.name, tasks=tasks)
        held = {stalling.event().bytes("data") for _ in range(2)}
        worker = self.work(self.peer)

        def next_two():
            return {(event.bytes("data"), event["attempt"]) for event in (worker.event(), worker.event())}

        self.assertEqual(next_two(), {(task, 1) for task in set(tasks) - held})
        doomed.kill()
        self.assertEqual(next_two(), {(task, 2) for task in held})
        self.assertEqual([each.bytes("data") for each in submit.result()["results"]], [task[::-1] for task in tasks])


class StatePoolTest(Scenario):
    def update(self, *operations, **options):
        operations = [dict(zip(("op", "path", "value"), each, strict=False)) for each in operations]
        return self.sdk.send("state_update", pool=self.name, operations=operations, **options)

    def value(self, *path):
        return self.peer.call("state_get", pool=self.name, path=path)["value"]

    def test_an_update_applies_all_operations_or_none(self):
        for initial, created in (({"n": 1, "old": True}, True), ({}, False)):
            reply = self.sdk.call("state_create", pool=self.name, initial=initial, quota_bytes=100)
            self.assertEqual(bool(reply["created"]), created)
        reply = self.update(("add", ["n"], 2), ("set", ["a.b", "ü"], [1, None, "é"]), ("remove", ["old"])).result()
        add, stale = ("add", ["n"], 1), str(reply.int64("version") + (1 << 32))
        self.assert_fails(self.update(add, ("add", ["a.b"], 1)), "FAILED_PRECONDITION")
        self.assert_fails(self.update(add, ("set", ["large"], "x" * 100)), "OUT_OF_RANGE")
        self.assert_fails(self.update(add, if_version=stale), "FAILED_PRECONDITION")
        self.assertEqual(self.value(), {"n": 3, "a.b": {"ü": [1, None, "é"]}})
        self.update(add, if_version=reply["version"]).result()
        self.assertEqual([self.value("n"), self.value("old")], [4, None])

    def test_an_integer_beyond_64_bits_is_refused(self) -> None:
        self.sdk.call("state_create", pool=self.name, initial={"wei": 1}, quota_bytes=0)
        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.cluster.nodes[0].channel)
        for text in ("20000000000000000001", "[-9223372036854775809]"):
            operation = {"path": ["wei"], "set_json": text}
            update = state_pools_pb2.UpdateStateRequest(pool=self.name, operations=[operation])
            with self.assertRaises(grpc.RpcError) as caught:
                pools.UpdateState(update, timeout=node.DEADLINE)
            self.assertIn(caught.exception.code().name, TOO_LARGE)
        self.assertEqual(self.value("wei"), 1)

    def test_a_watch_follows_its_path_until_the_pool_is_deleted(self):
        self.sdk.call("state_create", pool=self.name, initial={"n": 1}, quota_bytes=0)
        watch = self.open(self.peer, "state_watch", pool=self.name, path=["n"])
        self.assertEqual(watch.event()["value"], 1)
        self.update(("set", ["other"], 1)).result()
        version = self.update(("set", ["n"], 2)).result()["version"]
        event = watch.event()
        self.assertEqual((event["version"], event["value"]), (version, 2))
        self.assertTrue(self.sdk.call("state_delete", pool=self.name)["deleted"])
        self.assertEqual(watch.event()["error"]["code"], "NOT_FOUND")
        self.assert_fails(self.sdk.send("state_get", pool=self.name, path=[]), "NOT_FOUND")
