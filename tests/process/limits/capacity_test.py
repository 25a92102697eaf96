"""What clients fill up warns before it is full, in `status` and in the metric behind an alert."""

import json
import re
import socket
import threading

import claims
import etcd_api
import node
import python_worker
import scale_cluster
import tls_cluster
from troupe.actor.v1 import actor_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2
from troupe.messaging.v1 import (
    durable_topics_pb2, durable_topics_pb2_grpc, pubsub_pb2, pubsub_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc,
    worker_pools_pb2, worker_pools_pb2_grpc,
)
from websocket_client import WebSocket

HOARDER = """
@worker.actor("hoarder", state=[], inbox_capacity=1000, retry=troupe.RetryPolicy(max_attempts=1))
class Hoarder:
    def grow(self, ctx): ctx.state.append("x" * 780_000)
    def fail(self, ctx): raise ValueError()
    def remind(self, ctx):
        for i in range(52): ctx.remind(str(i), "grow", after=3600)
"""


def subscribe(test, at, pattern):
    done = threading.Event()
    test.addCleanup(done.set)

    def requests():
        yield pubsub_pb2.SubscribeRequest(open={"pattern": pattern})
        while not done.wait(2):
            yield pubsub_pb2.SubscribeRequest()  # a heartbeat

    return pubsub_pb2_grpc.PubSubServiceStub(at.channel).Subscribe(requests())


def call_all(method, requests):
    responses = []
    for first in range(0, len(requests), 100):
        calls = [method.future(request, node.DEADLINE) for request in requests[first:first + 100]]
        responses += [call.result() for call in calls]
    return responses


def queue_for_lock(at, name, count):
    """Returns a function that shortens the queue by 100. No call stays open."""
    locks = coordination_pb2_grpc.LockServiceStub(at.channel)
    grants = call_all(coordination_pb2_grpc.LeaseServiceStub(at.channel).Grant,
                      [coordination_pb2.GrantLeaseRequest(ttl_ms=3_600_000)] * count)
    call_all(locks.Acquire, [coordination_pb2.AcquireLockRequest(name=name, lease=each.lease) for each in grants])
    releases = [coordination_pb2.ReleaseLockRequest(name=name, lease=each.lease) for each in grants[:100]]
    return lambda: call_all(locks.Release, releases)


class CapacityTest(scale_cluster.ScaleTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1", "--memory=256MiB", descriptors=400)
        self.etcd = etcd_api.connect(self, self.n1)

    def assert_warns(self, what, releases=()):
        def warns():
            return f'troupe_warning_active{{subject="{what} limit"}} 1' in self.n1.http("/metrics")[2].decode()

        node.wait_until(f"the {what} warn", warns)
        self.assertIn(f"the {what} are near their limit", self.troupe("status"))
        for release in releases:
            release()
        if releases:
            node.wait_until("the warning ends", lambda: not warns())

    def hold(self, address, count, request):
        held = [self.enterContext(socket.create_connection(tuple(address.rsplit(":", 1)))) for _ in range(count)]
        for each in held:
            each.sendall(request)
        return [each.close for each in held]

    def test_http_connections(self):
        self.assert_warns("HTTP connections and streams", self.hold(self.n1.http_address, 80, b"GET /"))

    def test_http_watches(self):
        request = b"GET /api/v1/watch?key=a HTTP/1.1\r\nHost: localhost\r\n\r\n"
        self.assert_warns("HTTP connections and streams", self.hold(self.n1.http_address, 26, request))

    def test_subscriptions(self):
        streams = [subscribe(self, self.n1, "news") for _ in range(420)]
        self.assert_warns("gRPC calls and streams", [stream.cancel for stream in streams])

    def test_etcd_json_connections(self):
        self.assert_warns("etcd calls and streams", self.hold(self.n1.etcd_address, 52, b"POST /v3/watch HTTP/1.1\r\n"))

    def test_etcd_watches(self):
        stream = self.etcd.Watch(timeout=None)
        for _ in range(850):
            stream.send(create_request={"key": b"k" * 4000})
            self.assertFalse(next(stream).canceled)
        self.assert_warns("etcd watches", [stream.call.cancel])

    def test_etcd_leases(self):
        for _ in range(200):
            for grant in [self.etcd.LeaseGrant(TTL=3600, future=True) for _ in range(400)]:
                grant.result()
        self.assert_warns("etcd leases")

    def test_a_metric_has_the_size_that_limits_backups(self):
        self.write({b"not limited": bytes(500_000)})
        self.etcd.Put(key=b"a", value=bytes(1_000_000))
        size = node.wait_until("an estimate", lambda: self.n1.metric("troupe_backup_limited_bytes"), 60 + node.DEADLINE)
        self.assertAlmostEqual(size, 1_000_000, delta=100_000)


class ObjectTest(scale_cluster.ScaleTest):
    """A warning takes 15 s, so each case fills several objects."""

    def warned(self):
        return set(re.findall(r'troupe_warning_active\{subject="(.*) limit"\} 1', self.n1.http("/metrics")[2].decode()))

    def assert_warns(self, details):
        node.wait_until(f"warnings of {list(details)}", lambda: self.warned() >= details.keys())
        for what, detail in details.items():
            line = f"the {what} are near their limit ({detail})"
            node.wait_until(line, lambda line=line: line in self.troupe("status"))

    def assert_clears(self):
        node.wait_until("the warnings end", lambda: not self.warned())
        self.assertNotIn("near their limit", self.troupe("status"))

    def test_a_lock_a_topic_and_a_state_pool(self):
        self.n1 = self.start_node()
        shorten_queue = queue_for_lock(self.n1, b"a\n\x1b[2J\xff", 800)
        self.troupe("topic", "create", "orders")
        call_all(durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel).CommitCursor,
                 [durable_topics_pb2.CommitCursorRequest(topic="orders", consumer=str(i)) for i in range(800)])
        call_all(state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel).CreateStatePool,
                 [state_pools_pb2.CreateStatePoolRequest(pool=pool, initial_json=json.dumps({"a": "x" * size}),
                                                         quota_bytes=10_000)
                  for pool, size in (("fullest", 9000), ("next", 8000), ("roomy", 7000))])
        self.assert_warns({"waiters of a lock": r'80% used by lock "a\n\x1b[2J\xff"',
                           "consumers of a topic": "80% used by topic orders",
                           "bytes in the quota of a state pool": "90% used by pool fullest"})
        self.troupe("pool", "quota", "fullest", "1MiB")
        self.assert_warns({"bytes in the quota of a state pool": "80% used by pool next"})
        self.troupe("pool", "quota", "next", "1MiB")
        self.troupe("topic", "delete", "orders")
        shorten_queue()
        self.assert_clears()

    def test_actors_also_after_a_restart(self):
        self.n1 = self.start_node()
        worker = python_worker.start(self, self.n1, HOARDER)
        self.troupe("ask", "hoarder:a", "grow")
        self.troupe("ask", "hoarder:b", "remind")
        call_all(self.n1.actors.Tell, [actor_pb2.Call(actor="hoarder:c", message="fail")] * 820)
        self.troupe("actor", "status", "hoarder:c", "--wait=30s")
        worker.kill()
        self.n1.stop()
        self.n1.start()
        call_all(self.n1.actors.Tell,
                 [actor_pb2.Call(actor="hoarder:" + name, message="fail") for name in "abc" + "d" * 800])
        self.assert_warns({"bytes of an actor's state": "85% used by actor hoarder:a",
                           "reminders of an actor": "81% used by actor hoarder:b",
                           "dead letters of an actor": "80% used by actor hoarder:c",
                           "messages in an inbox": "80% used by actor hoarder:d"})
        for name in "abcd":
            self.troupe("actor", "delete", "hoarder:" + name)
        self.assert_clears()

    def test_a_worker_pool_a_websocket_a_subscription_and_scans(self):
        self.n1 = self.start_node("--memory=256MiB")
        for i in range(24):
            self.write({b"%d" % i: bytes(1_000_000)})
        submit = worker_pools_pb2_grpc.WorkerPoolServiceStub(self.n1.channel).Submit
        calls = [submit.future(worker_pools_pb2.SubmitRequest(pool="resize", tasks=[{}] * 1000)) for _ in range(8)]
        websocket = WebSocket(self, self.n1.http_address).hello()
        for _ in range(820):
            websocket.start("/troupe.kv.v1.WatchService/Watch", {"key": "YQ=="})
        calls.append(subscribe(self, self.n1, "news.*"))
        next(calls[-1])
        publish = pubsub_pb2_grpc.PubSubServiceStub(self.n1.channel).Publish
        for _ in range(40):
            publish(pubsub_pb2.PublishRequest(messages=[{"topic": "news.a", "data": bytes(10_000)}] * 50))
        calls += [self.n1.kv.Scan(kv_pb2.ScanRequest()) for _ in range(4)]
        self.assert_warns({"tasks of a worker pool": "80% used by pool resize",
                           "calls of a WebSocket": "80% used by client 127.0.0.1",
                           "queued messages of a subscription": "99% used by subscription news.*",
                           "open scans": "100% used"})
        for call in calls:
            call.cancel()
        websocket.socket.close()
        self.assert_clears()

    def test_the_writes_of_a_shard(self):
        self.n1 = self.start_node("--shards=64", slow_disk=True)
        self.write({b"a": b""})
        self.n1.hold_syncs(flush=False)
        calls = []

        def warns_after_more_writes():
            calls.extend(self.n1.kv.Set.future(kv_pb2.SetRequest(key=b"a", value=bytes(100_000)), 5) for _ in range(5))
            return "queued writes" in self.warned()

        node.wait_until("the queue warns", warns_after_more_writes)
        self.n1.release_syncs()
        self.assertRegex(self.n1.log(), r"the queued writes are near their limit \(\d+% used by shard \d+\)")
        self.assert_clears()


class PrivateNameTest(tls_cluster.TlsTest):
    def test_only_the_log_names_a_lock(self):
        n1 = self.start_tls_node()
        queue_for_lock(n1, b"merger", 800)
        node.wait_until("the warning", lambda: "the waiters of a lock are near their limit" in n1.log())
        self.assertIn("80% used by lock merger", n1.log())
        status = self.admin(n1, "status")
        self.assertIn("80% used; the node's log names the lock", status)
        self.assertNotIn("merger", status + self.admin(n1, "events"))


if __name__ == "__main__":
    claims.main()
