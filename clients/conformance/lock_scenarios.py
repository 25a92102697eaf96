"""A lock never has two holders who both believe that they hold it."""

import concurrent.futures
import os
import signal
import threading
import time
from collections.abc import Callable
from typing import Any

import grpc
import node
from call_proxy import CallProxy, status_of
from lossy_proxy import LossyProxy
from scenario import Scenario
from sdk_driver import Command, Driver, Fields
from sdk_profile import SDK, needs, slow

from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc

# Gets an Acquire. Returns the error with which it ends, or None to pass it on to the node.
Step = Callable[[Any], peer_pb2.StatusDetails | None]


@needs("locks")
class LockTest(Scenario, node.NodeTest):
    def holds(self, driver: Driver, wait: bool = False) -> bool:
        return bool(driver.call("held", name=self.name, wait=wait)["held"])

    def take_over(self) -> None:
        self.sdk.call("lock", name=self.name, ttl_ms=60000)
        self.addCleanup(self.sdk.call, "unlock", name=self.name)

    @slow
    def test_a_grant_that_takes_longer_than_the_ttl_is_renewed(self) -> None:
        single = self.start_node("--shards=1", *SDK.node_flags())
        first, second = (self.start_driver([SDK.endpoint(single)]) for _ in range(2))
        first.call("get", key=self.key)
        single.pause()
        lock = first.send("lock", name=self.name, ttl_ms=2000)
        time.sleep(2.5)
        single.resume()
        lock.result()
        second.send("lock", name=self.name, ttl_ms=60000, timeout_ms=4000).error()
        self.assertTrue(self.holds(first))

    def test_one_lease_does_not_hold_a_lock_twice(self) -> None:
        lock = {"name": self.name, "lease": self.sdk.call("grant", ttl_ms=60000)["lease"]}
        first = self.sdk.call("lock", **lock).int64("token")
        self.sdk.send("lock", **lock, timeout_ms=300).error()
        # The attempt that failed has not released the lock.
        self.peer.send("lock", name=self.name, ttl_ms=60000, timeout_ms=300).error()
        self.assertTrue(self.holds(self.sdk))
        self.sdk.call("unlock", name=self.name)
        self.assertGreater(self.sdk.call("lock", **lock).int64("token"), first)
        self.sdk.call("revoke", lease=lock["lease"])

    def test_the_place_of_another_process_with_the_same_lease_is_neither_used_nor_released(self) -> None:
        locks = coordination_pb2_grpc.LockServiceStub(self.cluster.nodes[1].channel)
        lease = self.sdk.call("grant", ttl_ms=60000)["lease"]
        self.addCleanup(self.sdk.call, "revoke", lease=lease)
        for name, holds in ((self.name + "h", True), (self.name + "w", False)):
            if not holds:
                self.peer.call("lock", name=name, ttl_ms=60000)
            place = {"name": name.encode(), "lease": int(lease)}
            request_id = {"client": os.urandom(16), "sequence": 1, "first_unacked": 1}
            other = locks.Acquire(coordination_pb2.AcquireLockRequest(**place, request_id=request_id),
                                  timeout=node.DEADLINE)
            self.assertEqual(other.acquired, holds)
            # The second attempt must not take the place for one that the first has left behind.
            for _ in range(2):
                self.sdk.send("lock", name=name, lease=lease, timeout_ms=500).error()
            if not holds:
                self.peer.call("unlock", name=name)
            self.peer.send("lock", name=name, ttl_ms=60000, timeout_ms=300).error()
            release = coordination_pb2.ReleaseLockRequest(**place, token=other.entry.token)
            self.assertTrue(locks.Release(release, timeout=node.DEADLINE).released)
            self.assertGreater(self.sdk.call("lock", name=name, lease=lease).int64("token"), other.entry.token)
            self.sdk.call("unlock", name=name)

    def test_a_holder_learns_that_its_key_is_deleted_or_replaced(self) -> None:
        deleted, replaced = self.name + "d", self.name + "r"
        keys = [self.sdk.call("lock", name=name, ttl_ms=3000).bytes("key") for name in (deleted, replaced)]
        self.assertTrue(self.sdk.call("held", name=deleted, wait=False)["held"])
        self.assertTrue(self.peer.call("delete", key=keys[0])["deleted"])
        self.peer.call("set", key=keys[1], value=b"")
        for name in (deleted, replaced):
            self.assertFalse(self.sdk.call("held", name=name, wait=True)["held"], name)

    def test_a_holder_learns_that_its_lease_is_revoked(self) -> None:
        lease = self.sdk.call("grant", ttl_ms=3000)["lease"]
        self.sdk.call("lock", name=self.name, lease=lease)
        coordination_pb2_grpc.LeaseServiceStub(self.cluster.nodes[1].channel).Revoke(
            coordination_pb2.RevokeLeaseRequest(lease=int(lease)), timeout=node.DEADLINE)
        self.assertFalse(self.holds(self.sdk, wait=True))

    def test_a_holder_that_is_cut_off_gives_up_before_another_takes_over(self) -> None:
        proxy = LossyProxy(SDK.endpoint(self.cluster.nodes[1]))
        self.addCleanup(proxy.close)
        holder = self.start_driver([proxy.address])
        holder.call("lock", name=self.name, ttl_ms=2000)
        proxy.close()
        self.take_over()
        self.assertFalse(self.holds(holder))

    @slow
    def test_a_holder_that_was_frozen_does_not_believe_that_it_still_holds(self) -> None:
        holder = self.start_driver(self.cluster.endpoints(1))
        holder.call("lock", name=self.name, ttl_ms=2000)
        holder.send_signal(signal.SIGSTOP)
        self.take_over()
        held = holder.send("held", name=self.name, wait=False)
        holder.send_signal(signal.SIGCONT)
        self.assertFalse(held.result()["held"])


@needs("locks")
class SharedLeaseTest(Scenario):
    """`client` reaches a node through a proxy, where each of its next calls of Acquire takes one of `steps`."""

    def setUp(self) -> None:
        super().setUp()
        target = self.cluster.nodes[0]
        self.locks = coordination_pb2_grpc.LockServiceStub(target.channel)
        self.steps: list[Step] = []
        self.client = self.start_driver([self.enterContext(CallProxy(target, self._intercept)).address])
        self.lease = self.client.call("grant", ttl_ms=60000)["lease"]

    def _intercept(self, path: str, request: Any) -> peer_pb2.StatusDetails | None:
        return self.steps.pop(0)(request) if path.endswith("/Acquire") and self.steps else None

    def join_just_before_a_release(self, request: Any) -> None:
        """The join finds another user of the lease in the queue, who has left when the node reads the queue."""
        place = {"name": request.name, "lease": request.lease}
        other = self.locks.Acquire(coordination_pb2.AcquireLockRequest(**place), timeout=node.DEADLINE)
        self.locks.Acquire(request, timeout=node.DEADLINE)
        self.locks.Release(coordination_pb2.ReleaseLockRequest(**place, token=other.entry.token), timeout=node.DEADLINE)

    def assert_acquires(self) -> None:
        lock = self.client.call("lock", name=self.name, lease=self.lease)
        self.assertEqual(self.steps, [])
        self.assertEqual(self.peer.call("get", key=lock.bytes("key"))["version"], lock["token"])
        self.client.call("unlock", name=self.name)
        self.assertFalse(self.peer.call("get", key=lock.bytes("key"))["found"])

    def test_a_caller_that_gives_up_before_its_first_answer_leaves_neither_a_place_nor_a_lease(self) -> None:
        joined: list[Any] = []

        def join_but_answer_too_late(request: Any) -> peer_pb2.StatusDetails:
            joined.append(self.locks.Acquire(request, timeout=node.DEADLINE).entry)
            gave_up.wait(node.DEADLINE)
            return status_of(grpc.StatusCode.UNKNOWN)

        gave_up = threading.Event()
        self.steps = [join_but_answer_too_late]
        self.client.send("lock", name=self.name, ttl_ms=600_000, timeout_ms=1000).error()
        gave_up.set()
        self.assertTrue(self.peer.call("lock", name=self.name, ttl_ms=60000)["token"])
        self.peer.call("unlock", name=self.name)
        with self.assertRaises(grpc.RpcError) as ended:
            coordination_pb2_grpc.LeaseServiceStub(self.cluster.nodes[0].channel).Describe(
                coordination_pb2.DescribeLeaseRequest(lease=joined[0].lease), timeout=node.DEADLINE)
        self.assertEqual(ended.exception.code(), grpc.StatusCode.NOT_FOUND)

    def test_a_caller_joins_again_whenever_another_user_has_just_left(self) -> None:
        self.steps = [self.join_just_before_a_release] * 3
        self.assert_acquires()

    def test_a_caller_joins_again_if_another_user_has_left_before_its_retry(self) -> None:
        def lose_answer(request: Any) -> peer_pb2.StatusDetails:
            self.join_just_before_a_release(request)
            return status_of(grpc.StatusCode.UNKNOWN)

        self.steps = [lose_answer]
        self.assert_acquires()

    def test_a_caller_fails_if_the_lease_has_just_ended(self) -> None:
        def revoke(request: Any) -> None:
            coordination_pb2_grpc.LeaseServiceStub(self.cluster.nodes[0].channel).Revoke(
                coordination_pb2.RevokeLeaseRequest(lease=request.lease), timeout=node.DEADLINE)

        self.steps = [revoke]
        self.assert_fails(self.client.send("lock", name=self.name, lease=self.lease), "NOT_FOUND")

    def test_callers_in_one_process_all_get_the_lock_and_exclude_each_other(self) -> None:
        def count() -> None:
            for _ in range(3):
                self.client.call("lock", name=self.name, lease=self.lease)
                self.peer.call("set", key=self.key, value=self.peer.call("get", key=self.key).bytes("value") + b"x")
                self.client.call("unlock", name=self.name)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for caller in [pool.submit(count) for _ in range(4)]:
                caller.result()
        self.assertEqual(self.peer.call("get", key=self.key).bytes("value"), b"x" * 12)


@needs("locks")
class ElectionTest(Scenario):
    def assert_holder(self, observer: Command, lock: Fields, value: bytes) -> None:
        event = observer.event()
        self.assertEqual((event["token"], event.bytes("value"), bool(event["free"])), (lock["token"], value, False))

    def test_an_observer_sees_each_holder_with_its_value(self) -> None:
        observer = self.open(self.peer, "observe", name=self.name)
        self.assertTrue(observer.event()["free"])
        first = self.sdk.call("lock", name=self.name, value=b"\xffa", ttl_ms=60000)
        self.assert_holder(observer, first, b"\xffa")
        self.assert_holder(self.open(self.sdk, "observe", name=self.name), first, b"\xffa")
        second = self.peer.send("lock", name=self.name, value=b"b", ttl_ms=60000)
        node.wait_until("the second waits",
                        lambda: len(self.sdk.call("list", prefix=b"{%s}/lock/" % self.key).list("entries")) == 2)
        self.sdk.call("unlock", name=self.name)
        self.assert_holder(observer, second.result(), b"b")
        self.peer.call("unlock", name=self.name)
        self.assertTrue(observer.event()["free"])

    def test_an_observer_continues_on_another_node_without_repeating_the_holder(self) -> None:
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        lock = self.sdk.call("lock", name=self.name, value=b"a", ttl_ms=60000)
        observer = self.open(driver, "observe", name=self.name)
        self.assert_holder(observer, lock, b"a")
        proxy.close()
        driver.call("get", key=self.key)
        self.sdk.call("unlock", name=self.name)
        self.assertTrue(observer.event()["free"])

    def test_a_bad_name_is_refused(self) -> None:
        observer = self.sdk.send("observe", name="{")
        self.assertEqual((observer.outcome()["error"] or observer.event()["error"])["code"], "INVALID_ARGUMENT")
