"""Lost replies, failover, and kills of nodes and workers."""

import concurrent.futures
import socket
import threading

import node
from scenario import Scenario
from sdk_profile import PYTHON, SDK, slow


class LostReplyTest(Scenario):
    def test_writes_are_retried_on_another_node_and_take_effect_once(self):
        name, counter, tagged = self.name, "counter:" + self.name, b"{%s}" % self.key
        self.sdk.call("topic_create", topic=name, max_messages=0)
        self.sdk.call("state_create", pool=name, initial={"n": 0}, quota_bytes=0)

        def effects():
            return [
                int(self.sdk.call("get", key=self.key).bytes("value") or 0),
                *([int(self.sdk.call("get", key=tagged).bytes("value") or 0)] if SDK.has("txn") else []),
                int(self.sdk.call("ask", actor=counter, method="Get")["reply"]["value"]),
                len(self.sdk.call("fetch", topic=name, consumer="c", filter="", wait_ms=0).list("messages")),
                self.sdk.call("state_get", pool=name, path=["n"])["value"],
            ]

        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        proxy.drop_replies()
        writes = [
            driver.send("increment", key=self.key, by="1"),
            driver.send("ask", actor=counter, method="Add", arg={"n": 1}),
            driver.send("append", topic=name, messages=[{"subject": "", "data": b"m"}]),
            driver.send("state_update", pool=name, operations=[{"op": "add", "path": ["n"], "value": 1}]),
        ]
        if SDK.has("txn"):
            increment = {"op": "increment", "key": tagged, "by": "1"}
            writes.append(driver.send("txn", compare=[], success=[increment], failure=[]))
        node.wait_until("all writes have taken effect", lambda: all(effects()))
        proxy.close()
        for write in writes:
            write.result()
        self.assertEqual(effects(), [1] * len(writes))

    def test_a_publish_is_not_retried(self):
        subscription = self.subscribe(self.peer, self.name)
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        proxy.drop_replies()
        publish = driver.send("publish", topic=self.name, data=[b"once"])
        self.assertEqual(subscription.event().bytes("data"), b"once")
        proxy.close()
        self.assert_unknown(publish)
        driver.call("publish", topic=self.name, data=[b"next"])
        self.assertEqual(subscription.event().bytes("data"), b"next")

    def test_an_acknowledged_publish_is_retried_under_the_same_id(self):
        subscription = self.subscribe(self.peer, self.name)
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        proxy.drop_replies()
        publish = driver.send("publish_acked", topic=self.name, data=b"m", max_attempts=5)
        first = subscription.event()
        proxy.close()
        self.assertEqual(publish.result()["acknowledged"], 1)
        self.assertTrue(first["id"])
        self.assertEqual(subscription.event()["id"], first["id"])

    def test_without_another_node_the_outcome_of_a_write_is_unknown(self):
        proxy, driver = self.through_proxy()
        proxy.drop_replies()
        write = driver.send("set", key=self.key, value=b"v", timeout_ms=500)
        read = driver.send("get", key=self.key, timeout_ms=500)
        self.assert_unknown(write)
        self.assert_fails(read, "DEADLINE_EXCEEDED", "UNAVAILABLE")

    def test_an_endpoint_that_refuses_connections_is_skipped(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        endpoints = [f"127.0.0.1:{closed.getsockname()[1]}", *self.cluster.endpoints(0)]
        subscription = self.subscribe(self.peer, self.name)
        # A publish is the hard case: it may move on only because it was never sent.
        self.start_driver(endpoints).call("publish", topic=self.name, data=[b"m"])
        self.assertEqual(subscription.event().bytes("data"), b"m")


class NodeKillTest(Scenario):
    def kill_node(self, index):
        self.addCleanup(self.cluster.restart, index)
        self.cluster.nodes[index].kill()

    def test_calls_and_streams_continue_on_another_node(self):
        driver = self.start_driver(self.cluster.endpoints(2))
        self.sdk.call("state_create", pool=self.name, initial={"n": 0}, quota_bytes=0)
        watch = self.watch(driver if SDK.has("watch") else self.cluster.driver(0, PYTHON), self.key)
        subscription = self.subscribe(driver, self.name)
        state = self.open(driver, "state_watch", pool=self.name, path=["n"])
        self.assertEqual(state.event()["value"], 0)
        self.work(driver)

        writes = [driver.send("increment", key=self.key, by="1") for _ in range(100)]
        first = watch.event()
        self.cluster.nodes[2].pause()
        writes += [driver.send("increment", key=self.key, by="1") for _ in range(100)]
        submit = driver.send("submit", pool=self.name, tasks=[b"ab"])
        self.kill_node(2)

        counts = list(range(1, 201))
        self.assertEqual(sorted(each.result().int64("value") for each in writes), counts)
        self.assertEqual([int(each.bytes("value")) for each in (first, *(watch.event() for _ in counts[1:]))], counts)
        self.assertEqual(submit.result()["results"][0].bytes("data"), b"ba")
        self.sdk.call("state_update", pool=self.name, operations=[{"op": "add", "path": ["n"], "value": 1}])
        state.events_until(lambda event: event["value"] == 1)
        self.assertTrue(subscription.event()["gap"])
        self.sdk.call("publish", topic=self.name, data=[b"after"])
        subscription.events_until(lambda event: event.bytes("data") == b"after")

    @slow
    def test_a_subscriber_that_has_reconnected_counts_once(self) -> None:
        subscription = self.subscribe(self.start_driver(self.cluster.endpoints(2)), self.name)
        self.subscribe(self.peer, self.name)
        self.kill_node(2)
        self.assertTrue(subscription.event()["gap"])
        receipt = self.sdk.call("publish_acked", topic=self.name, data=b"m", max_attempts=1)
        self.assertEqual(receipt["acknowledged"], 2)

    def test_a_hosted_counter_counts_exactly_through_kills_of_nodes_and_workers(self):
        def start_worker(first):
            worker = self.start_host_driver(first)
            self.host(worker)
            return worker

        # Enough actors that each node owns some, and each worker runs some.
        replies = {str(actor_id): [] for actor_id in range(8)}
        done = threading.Event()

        def count():
            while not done.is_set():
                asks = [(actor_id, self.sdk.send("ask", actor=f"{self.name}:{actor_id}", method="add", arg=1))
                        for actor_id in [*replies, *replies]]
                for actor_id, ask in asks:
                    replies[actor_id].append(ask.result()["reply"])

        def await_progress():
            target = len(replies["0"]) + 6
            node.wait_until("all actors count", lambda: counting.done() or len(replies["0"]) >= target)

        workers = [start_worker(0), start_worker(1)]
        with concurrent.futures.ThreadPoolExecutor() as executor:
            counting = executor.submit(count)
            try:
                for index in range(2):
                    await_progress()
                    self.kill_node(index)
                    await_progress()
                    workers[index].kill()
                    await_progress()
                    self.cluster.restart(index)
                    start_worker(index)
                await_progress()
            finally:
                done.set()
            counting.result()
        for actor_id, seen in replies.items():
            self.assertEqual(sorted(seen), list(range(1, len(seen) + 1)))
            self.assertEqual(self.ask(actor_id, "get"), len(seen))
