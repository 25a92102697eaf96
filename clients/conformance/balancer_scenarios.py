"""A client with one address, behind which nodes fail; and slow links."""

import itertools
import os
import time
from collections.abc import Callable
from typing import Any

import fault_scenarios
import node
from balancer import Balancer
from relayed_cluster import RelayedCluster
from scenario import Scenario
from sdk_driver import Driver
from sdk_profile import SDK, Profile, needs, slow

DEFAULT_TTL = 10
MEGABIT = 125_000
# Longer than a stream may be silent.
SLOW_MESSAGE_SECONDS = 17


def encoded_size(data: bytes) -> int:
    return len(data) * 4 // 3 if SDK.transport == "websocket" else len(data)


class BalancedScenario(Scenario):
    """A driver of the scenario's own gets the address of a balancer in place of its endpoints."""

    def start_driver(self, endpoints: list[str], profile: Profile = SDK, **credentials: Any) -> Driver:
        self.balancer = self.enterContext(Balancer(endpoints))
        return super().start_driver([self.balancer.address], profile, **credentials)


@slow
class BalancedLostReplyTest(BalancedScenario, fault_scenarios.LostReplyTest):
    pass


@slow
class BalancedNodeKillTest(BalancedScenario, fault_scenarios.NodeKillTest):
    pass


class BalancedConnectionTest(BalancedScenario):
    def test_a_call_is_retried_if_its_connection_is_accepted_and_closed(self):
        for op, arguments in (("get", {}), ("increment", {"by": "1"})):
            driver = self.start_driver(self.cluster.endpoints(0))
            self.balancer.to_close = 2
            driver.call(op, key=self.key, **arguments)
        self.assertEqual(self.sdk.call("get", key=self.key).bytes("value"), b"1")

    @slow
    def test_a_handshake_that_gets_no_answer_is_abandoned(self):
        driver = self.start_driver(self.cluster.endpoints(0))
        self.balancer.loses = lambda port: port == self.balancer.client_ports[0]
        driver.call("get", key=self.key, timeout_ms=15_000)

    @slow
    def test_a_new_client_tries_another_connection_while_the_first_ones_are_silent(self):
        """So it is behind a Service of Kubernetes that still has the pod of a dead machine."""
        for value, accepted in enumerate((True, False), 1):
            with self.subTest(accepted=accepted):
                driver = self.start_driver(self.cluster.endpoints(0))
                balancer = self.balancer
                if accepted:
                    balancer.loses = lambda port, ports=balancer.client_ports: port in ports[:2]
                else:
                    balancer.swallow_connections(2)
                self.assertEqual(driver.call("increment", key=self.key, by="1", timeout_ms=5000).int64("value"), value)

    @slow
    def test_a_handshake_may_take_longer_than_a_client_waits_for_a_silent_one(self):
        driver = self.start_driver(self.cluster.endpoints(0))
        self.balancer.handshake_seconds = 2.5
        driver.call("get", key=self.key, timeout_ms=15_000)

    @slow
    def test_short_calls_leave_a_silent_connection(self):
        driver = self.start_driver(self.cluster.endpoints(0))
        driver.call("get", key=self.key)
        self.balancer.silence_open_connections()
        node.wait_until("a call succeeds", lambda: "ok" in driver.send("get", key=self.key, timeout_ms=300).outcome(),
                        deadline=12)

    @slow
    def test_a_stream_leaves_a_silent_connection_without_a_call(self):
        subscription = self.subscribe(self.start_driver(self.cluster.endpoints(0)), self.name)
        self.balancer.silence_open_connections()
        self.assertTrue(subscription.event()["gap"])


@slow
class BalancedNodeFaultTest(BalancedScenario, node.NodeTest):
    """Each scenario has a cluster of its own, whose first node fails."""

    circumstances = node.NodeTest.circumstances

    def setUp(self):
        super().setUp()
        self.relayed = RelayedCluster(self)

    def assert_client_follows(self, fault: Callable[[], object]) -> None:
        other = self.start_driver([SDK.endpoint(self.nodes[2])])
        driver = self.start_driver([SDK.endpoint(each) for each in self.nodes])
        watch = SDK.has("watch") and self.watch(driver, self.key)
        subscription = self.subscribe(driver, self.name)
        self.work(driver)
        if SDK.has("hosting"):
            self.host(driver)
        if SDK.has("locks"):
            lock = driver.call("lock", name=self.name, ttl_ms=DEFAULT_TTL * 1000)
            # The worst time for a fault is just before a renewal.
            time.sleep(DEFAULT_TTL / 3 - 0.3)

        del self.balancer.targets[0]
        fault()
        held = SDK.has("locks") and driver.send("held", name=self.name, wait=True, timeout_ms=DEFAULT_TTL * 1000)
        self.assertEqual(driver.call("increment", key=self.key, by="1", timeout_ms=10_000).int64("value"), 1)
        if watch:
            self.assertEqual(watch.event().bytes("value"), b"1")
        self.assertTrue(subscription.event()["gap"])

        def delivers() -> bool:
            other.call("publish", topic=self.name, data=[b"after"])
            return any(event.bytes("data") == b"after" for event in subscription.events_so_far())

        node.wait_until("the subscriber gets messages again", delivers)
        self.assertEqual(other.call("submit", pool=self.name, tasks=[b"ab"])["results"][0].bytes("data"), b"ba")
        if SDK.has("hosting"):
            self.assertEqual(other.call("ask", actor=self.name + ":1", method="add", arg=1)["reply"], 1)
        if held:
            self.assertTrue(held.result()["held"], "the lock was lost")
            self.assertEqual(other.call("get", key=lock.bytes("key"))["version"], lock["token"])

    def test_a_client_leaves_a_node_that_is_cut_off(self):
        self.assert_client_follows(lambda: self.relayed.cut_off(0))

    def test_a_client_leaves_a_node_that_is_frozen(self):
        self.assert_client_follows(self.nodes[0].pause)

    @needs("locks")
    def test_a_lock_survives_reconnecting_to_a_frozen_node(self):
        frozen, healthy, _ = map(SDK.endpoint, self.nodes)
        other, driver = self.start_driver([healthy]), self.start_driver([frozen])
        lock = driver.call("lock", name=self.name, ttl_ms=DEFAULT_TTL * 1000)
        time.sleep(DEFAULT_TTL / 3 - 0.3)
        self.balancer.next_targets = itertools.cycle([frozen, frozen, healthy])
        self.nodes[0].pause()
        held = driver.call("held", name=self.name, wait=True, timeout_ms=DEFAULT_TTL * 1500)
        self.assertTrue(held["held"], "the lock was lost")
        self.assertEqual(other.call("get", key=lock.bytes("key"))["version"], lock["token"])

    def test_a_client_leaves_a_node_that_stops(self):
        self.assert_client_follows(self.nodes[0].stop)


@slow
class SlowLinkTest(Scenario):
    def assert_sent_once(self, value: bytes | str, *calls: tuple[str, dict[str, Any]], stall: float = 0) -> None:
        """Makes each call with one endpoint and with two, all at the same time and on links of their own."""
        prepared = []
        for op, arguments in calls:
            for endpoints in (1, 2):
                links = [self.enterContext(Balancer([each])) for each in self.cluster.endpoints(0)[:endpoints]]
                driver = self.start_driver([link.address for link in links])
                driver.call("get", key=self.key + b"/absent")
                for link in links:
                    link.bytes_per_second = MEGABIT
                    link.stalls = iter([0, stall])
                prepared.append((links, driver, op, arguments))
        running = [(links, driver.send(op, **arguments)) for links, driver, op, arguments in prepared]
        encoded = len(value) if isinstance(value, str) else encoded_size(value)
        for links, call in running:
            call.result()
            self.assertAlmostEqual(sum(link.relayed_bytes() for link in links) / encoded, 1, delta=0.05, msg=call.op)

    def test_a_large_value_is_sent_once(self):
        value = os.urandom(1_000_000)
        self.sdk.call("set", key=self.key, value=value)
        self.assert_sent_once(value, ("get", {"key": self.key}), ("set", {"key": self.key, "value": value}))

    def test_a_transfer_outlasts_a_short_stall(self):
        """The client's ping, or the reply to it, is then queued behind the rest of the value."""
        value = os.urandom(1_000_000)
        self.sdk.call("set", key=self.key, value=value)
        self.assert_sent_once(value, ("get", {"key": self.key}), ("set", {"key": self.key, "value": value}), stall=1.5)

    def test_a_call_leaves_a_node_that_freezes_during_a_transfer(self):
        # A browser waits as long as the whole frame would need on the slowest link.
        value = os.urandom(40_000 if SDK.transport == "websocket" else 400_000)
        self.sdk.call("set", key=self.key, value=value)
        first, second = self.cluster.endpoints(0)[:2]
        link = self.enterContext(Balancer([first]))
        link.bytes_per_second = MEGABIT
        link.loses = lambda _: link.relayed_bytes() > len(value) // 2
        driver = self.start_driver([link.address, second])
        self.assertTrue(driver.call("get", key=self.key, timeout_ms=20_000).bytes("value") == value)
        self.assertGreater(link.relayed_bytes(), len(value) // 2)

    @needs("jobs")
    def test_a_large_status_is_sent_once(self):
        actor, order = self.name + ":a", {"outage": self.name, "tag": "x" * 500_000}
        self.sdk.call("set", key=self.key, value=b"v")
        self.host(self.peer, retry={"max_attempts": 1})
        self.sdk.call("tell", actor=actor, method="run", arg=order)
        self.sdk.call("wait_idle", actor=actor)
        self.assert_sent_once(order["tag"], ("status", {"actor": actor}), ("wait_idle", {"actor": actor}))

    def test_large_messages_are_sent_once(self):
        data, copy = os.urandom(130_000), self.name + "x"
        messages = 4 * [{"subject": "", "data": data}]
        for topic in (self.name, copy):
            self.sdk.call("topic_create", topic=topic, max_messages=0)
        self.sdk.call("append", topic=self.name, messages=messages)
        self.assert_sent_once(4 * data, ("append", {"topic": copy, "messages": messages}),
                              ("fetch", {"topic": self.name, "consumer": "c", "filter": "", "wait_ms": 0}))


@slow
class SlowStreamTest(Scenario):
    def slow_driver(self, message_bytes: int) -> tuple[Driver, Callable[[], float]]:
        """A driver with two slow links, and a function that tells how many such messages they have carried."""
        links = [self.enterContext(Balancer([each])) for each in self.cluster.endpoints(0)[:2]]
        for link in links:
            link.bytes_per_second = message_bytes // SLOW_MESSAGE_SECONDS
        driver = self.start_driver([link.address for link in links])
        return driver, lambda: sum(link.relayed_bytes() for link in links) / message_bytes

    def test_a_stream_waits_for_a_large_message(self):
        data = os.urandom(1_000_000)
        streams = []
        for op in ["subscribe", "work"] + ["watch"] * SDK.has("watch"):
            driver, copies = self.slow_driver(encoded_size(data))
            arguments = {"subscribe": {"pattern": self.name, "reject": 0},
                         "work": {"pool": self.name, "size": 1, "stall": True},
                         "watch": {"key": self.key, "prefix": False, "initial": False}}[op]
            stream = driver.send(op, **arguments)
            stream.result()
            # The heartbeats of this one are queued behind the large message.
            streams.append((stream, self.subscribe(driver, self.name + "x"), copies))
        self.sdk.call("publish", topic=self.name, data=[data])
        self.sdk.send("submit", pool=self.name, tasks=[data])
        self.sdk.call("set", key=self.key, value=data)
        for stream, _, copies in streams:
            self.assertTrue(stream.event().bytes("value" if stream.op == "watch" else "data") == data, stream.op)
            self.assertAlmostEqual(copies(), 1, delta=0.05, msg=stream.op)
        self.sdk.call("publish", topic=self.name + "x", data=[b"no gap"])
        for stream, quiet, _ in streams:
            self.assertEqual(quiet.event().bytes("data"), b"no gap", stream.op)

    def test_a_stream_waits_for_a_large_first_message(self):
        text = "x" * 400_000
        self.sdk.call("state_create", pool=self.name, initial={"text": text}, quota_bytes=500_000)
        driver, copies = self.slow_driver(len(text))
        self.assertTrue(self.open(driver, "state_watch", pool=self.name, path=["text"]).event()["value"] == text)
        self.assertAlmostEqual(copies(), 1, delta=0.1)

    def test_a_node_waits_for_a_large_result(self):
        data = os.urandom(1_000_000)
        link = self.enterContext(Balancer(self.cluster.endpoints(0)))
        worker = self.work(self.start_driver([link.address]), ms=1000)
        submitted = self.sdk.send("submit", pool=self.name, tasks=[data])
        worker.event()
        link.bytes_per_second = encoded_size(data) // SLOW_MESSAGE_SECONDS
        self.assertTrue(submitted.result()["results"][0].bytes("data") == data[::-1])
        self.assertEqual(len(worker.events_so_far()), 0, "the task ran again")
