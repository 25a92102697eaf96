"""Watches and waiting lock calls in a node's gRPC server, as a stock client sees them."""

import signal

import claims
import grpc
import node
from https_client import samples
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.kv.v1 import coordination_pb2 as api
from troupe.kv.v1 import coordination_pb2_grpc as stubs
from troupe.kv.v1 import kv_pb2


class WaitingCallsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        # A stop that waited for these calls would outlast the test's deadline.
        self.n1 = self.start_node("--shards=2", "--stop-timeout=5m")
        self.leases = stubs.LeaseServiceStub(self.n1.channel)
        self.locks = stubs.LockServiceStub(self.n1.channel)

    def watch(self, key):
        return stubs.WatchServiceStub(self.n1.channel).Watch(api.WatchRequest(key=key), timeout=10 * node.DEADLINE)

    def grant(self, ttl_ms=600_000):
        return self.leases.Grant(api.GrantLeaseRequest(ttl_ms=ttl_ms), timeout=node.DEADLINE).lease

    def await_metric(self, name, value):
        node.wait_until(f"{name} is {value}", lambda: samples(self.n1.http("/metrics")[2])[name] == value)

    def test_watches_leave_their_connection_usable_and_are_freed_when_cancelled(self):
        # A connection has 512 streams for other calls.
        watches = [self.watch(b"%d" % i) for i in range(700)]
        self.await_metric("troupe_watchers", len(watches))
        self.leases.KeepAlive(api.KeepLeaseAliveRequest(lease=self.grant()), timeout=node.DEADLINE)
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"699", value=b"v"), timeout=node.DEADLINE)
        self.assertEqual(next(event for message in watches[-1] for event in message.events).value, b"v")
        for watch in watches:
            watch.cancel()
        self.await_metric("troupe_watchers", 0)

    def test_a_stop_ends_watches_and_waiting_lock_calls(self):
        holder = self.locks.Acquire(api.AcquireLockRequest(name=b"l", lease=self.grant()), timeout=node.DEADLINE).holder
        watch = self.watch(b"k")
        next(watch)
        acquire = api.AcquireLockRequest(name=b"l", lease=self.grant(), wait_ms=30_000)
        observe = api.ObserveLockRequest(name=b"l", known_token=holder.token, wait_ms=30_000)
        calls = [self.locks.Acquire.future(acquire, node.DEADLINE), self.locks.Observe.future(observe, node.DEADLINE)]
        self.await_metric("troupe_lock_waiters", 2)
        self.n1.send(signal.SIGTERM)
        self.assertEqual(self.n1.wait(), 0)
        self.assertRaises(grpc.RpcError, list, watch)
        for call in (watch, *calls):
            self.assertEqual((call.code(), call.details()), (grpc.StatusCode.UNAVAILABLE, "this node is stopping"))
            # The lease has joined the queue, and any detail would say that nothing was done.
            self.assertNotIn("grpc-status-details-bin", dict(call.trailing_metadata()))

    def test_the_services_have_health_and_metrics(self):
        for name in ("Watch", "Lease", "Lock"):
            request = health_pb2.HealthCheckRequest(service=f"troupe.kv.v1.{name}Service")
            status = health_pb2_grpc.HealthStub(self.n1.channel).Check(request, timeout=node.DEADLINE).status
            self.assertEqual(status, health_pb2.HealthCheckResponse.SERVING)
        self.grant()
        self.grant(ttl_ms=1000)
        self.await_metric("troupe_leases_expired_total", 1)
        self.await_metric("troupe_leases", 1)


if __name__ == "__main__":
    claims.main()
