"""A node without a quorum: how it refuses calls, and what it does with workers and subscribers."""

import queue
import threading
from collections.abc import Callable, Iterator
from typing import Any

import claims
import grpc
import node
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.actor.v1 import host_pb2, host_pb2_grpc
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2
from troupe.messaging.v1 import pubsub_pb2, pubsub_pb2_grpc, worker_pools_pb2, worker_pools_pb2_grpc

UNAVAILABLE = grpc.StatusCode.UNAVAILABLE
NOT_APPLIED = "type.googleapis.com/troupe.kv.v1.NotApplied"


def detail_types(call: grpc.Call) -> list[str]:
    encoded = dict(call.trailing_metadata()).get("grpc-status-details-bin", b"")
    return [detail.type_url for detail in peer_pb2.StatusDetails.FromString(encoded).details]


def in_majority(at: node.Node) -> bool:
    request = health_pb2.HealthCheckRequest(service="troupe.majority")
    response = health_pb2_grpc.HealthStub(at.channel).Check(request, timeout=node.DEADLINE)
    return response.status == health_pb2.HealthCheckResponse.SERVING


class Stream:
    """A stream that sends its first request, and then heartbeats."""

    def __init__(self, method: Callable[..., Any], first: Any) -> None:
        ended = threading.Event()
        self.next_request = type(first)()

        def requests() -> Iterator[Any]:
            yield first
            while not ended.wait(1):
                request, self.next_request = self.next_request, type(first)()
                yield request

        self.call = method(requests(), timeout=4 * node.DEADLINE)
        if not self.call.add_callback(ended.set):
            ended.set()
        self.responses: queue.Queue[Any] = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        try:
            for response in self.call:
                self.responses.put(response)
        except grpc.RpcError:
            pass
        self.responses.put(None)

    def next(self, wanted: Callable[[Any], Any]) -> Any:
        """The next such response, or None if the stream ends before."""
        while (response := self.responses.get(timeout=node.DEADLINE)) is not None and not wanted(response):
            pass
        return response

    def opens(self) -> bool:
        return self.next(lambda response: response.opened) is not None

    def lasts(self, heartbeats: int) -> bool:
        """Whether so many heartbeats come, counted from those that have not been looked at."""
        return all(self.next(lambda response: response.ByteSize() == 0) is not None for _ in range(heartbeats))


def host(at: node.Node) -> Stream:
    types = [{"name": "tally", "durable": True, "methods": [{"name": "add"}]}]
    first = host_pb2.HostRequest(open={"concurrency": 64, "types": types})
    return Stream(host_pb2_grpc.HostServiceStub(at.channel).Host, first)


def work(at: node.Node) -> Stream:
    return Stream(worker_pools_pb2_grpc.WorkerPoolServiceStub(at.channel).Work,
                  worker_pools_pb2.WorkRequest(open={"pool": "jobs"}))


def subscribe(at: node.Node) -> Stream:
    return Stream(pubsub_pb2_grpc.PubSubServiceStub(at.channel).Subscribe,
                  pubsub_pb2.SubscribeRequest(open={"pattern": "news"}))


class CutOffTest(node.NodeTest):
    def await_open(self, start: Callable[[node.Node], Stream], at: node.Node) -> Stream:
        return node.wait_until("a stream opens", lambda: (stream := start(at)).opens() and stream)

    def test_streams_leave_a_node_without_a_quorum_and_pools_still_find_a_place(self) -> None:
        n1, n2, n3 = self.start_cluster(flags=["--shards=4"])
        self.await_copies(n1)
        n4 = self.start_node("--join=" + n1.address, "--storage=off", name="n4")
        streams = [start(at) for at in (n1, n4) for start in (host, work, subscribe)]
        self.assertTrue(all(stream.opens() for stream in streams))

        # Four heartbeats take 8 s. A failed node and the elections after it move nobody.
        n3.kill()
        self.assertTrue(all(stream.lasts(4) for stream in streams))
        node.wait_until("n1 and n4 are in the majority", lambda: in_majority(n1) and in_majority(n4))

        n2.pause()
        for stream in streams:
            node.wait_until("the stream ends", stream.call.done)
            self.assertEqual((stream.call.code(), detail_types(stream.call)), (UNAVAILABLE, []))
            self.assertIn("this node is cut off", stream.call.details())
        self.assertEqual((in_majority(n1), in_majority(n4)), (False, False))
        for refused in (host(n1), work(n1), host(n4), work(n4)):
            self.assertFalse(refused.opens())
            self.assertEqual((refused.call.code(), detail_types(refused.call)), (UNAVAILABLE, [NOT_APPLIED]))

        visitor = subscribe(n1)
        self.assertTrue(visitor.opens())
        node.wait_until("the new subscriber is sent on", visitor.call.done)
        subscriber = node.wait_until("a subscriber stays", lambda: (each := subscribe(n1)).lasts(2) and each)
        worker = self.await_open(work, n1)
        submitted = worker_pools_pb2_grpc.WorkerPoolServiceStub(n1.channel).Submit.future(
            worker_pools_pb2.SubmitRequest(pool="jobs", tasks=[{"data": b"a"}]), timeout=4 * node.DEADLINE)
        self.addCleanup(submitted.cancel)
        task = worker.next(lambda response: response.tasks).tasks[0]
        self.assertEqual(task.data, b"a")
        self.assertTrue(worker.lasts(3) and subscriber.lasts(1))
        self.assertFalse(host(n1).opens())

        # Workers are sent to look for a better node again, but not in the middle of a task.
        idle = self.await_open(work, n1)
        node.wait_until("the idle worker is sent on", idle.call.done)
        self.assertEqual((idle.call.code(), worker.call.done()), (grpc.StatusCode.OK, False))
        worker.next_request = worker_pools_pb2.WorkRequest(results=[{"token": task.token, "data": b"done"}])
        self.assertEqual(submitted.result().results[0].data, b"done")
        node.wait_until("the other worker is sent on", worker.call.done)
        self.assertEqual(worker.call.code(), grpc.StatusCode.OK)
        worker = self.await_open(work, n1)

        n2.resume()
        for at in (n1, n4):
            self.await_open(host, at)
        node.wait_until("n1 and n4 are in the majority again", lambda: in_majority(n1) and in_majority(n4))
        self.assertFalse(worker.call.done())

    def assert_not_applied(self, call: grpc.UnaryUnaryMultiCallable, request: Any) -> None:
        # The node explains 50 ms before the deadline, which a busy machine can miss.
        error = node.wait_until("the call is refused", lambda: (
            (attempt := call.future(request, timeout=1)).code() == UNAVAILABLE and attempt))
        self.assertIn(NOT_APPLIED, detail_types(error))
        self.assertTrue(error.details().endswith("; nothing was done"), error.details())

    def test_refusals_say_in_a_detail_and_in_words_that_nothing_was_done(self) -> None:
        n1, n2, n3 = self.start_cluster(flags=["--shards=1"])
        self.await_copies(n1)
        leases = coordination_pb2_grpc.LeaseServiceStub(n1.channel)
        locks = coordination_pb2_grpc.LockServiceStub(n1.channel)
        grant = coordination_pb2.GrantLeaseRequest(ttl_ms=600_000)
        lease = leases.Grant(grant, timeout=node.DEADLINE).lease
        n2.kill()
        n3.kill()
        write = kv_pb2.SetRequest(key=b"k")
        self.assert_not_applied(n1.kv.Set, write)
        self.assert_not_applied(leases.Grant, grant)
        self.assert_not_applied(leases.Revoke, coordination_pb2.RevokeLeaseRequest(lease=lease))
        self.assert_not_applied(locks.Acquire, coordination_pb2.AcquireLockRequest(name=b"l", lease=lease))
        request = kv_pb2.SessionRequest(calls=[{"id": 1, "timeout_ms": 1000, "set": write}])

        def refusal() -> Any:
            (answer,) = next(n1.kv.Session(iter([request]), timeout=node.DEADLINE)).answers
            status = peer_pb2.StatusDetails.FromString(answer.error)
            return status.code == UNAVAILABLE.value[0] and status

        error = node.wait_until("the session refuses the write", refusal)
        self.assertIn(NOT_APPLIED, [detail.type_url for detail in error.details], error)
        self.assertTrue(error.message.endswith("; nothing was done"), error.message)


if __name__ == "__main__":
    claims.main()
