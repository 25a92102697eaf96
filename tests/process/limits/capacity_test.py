"""What clients fill up warns before it is full, in `status` and in the metric behind an alert."""

import socket
import threading

import claims
import etcd_api
import node
import scale_cluster
from troupe.messaging.v1 import pubsub_pb2, pubsub_pb2_grpc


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
        subscribe = pubsub_pb2_grpc.PubSubServiceStub(self.n1.channel).Subscribe
        done = threading.Event()
        self.addCleanup(done.set)

        def requests():
            yield pubsub_pb2.SubscribeRequest(open={"pattern": "news"})
            while not done.wait(2):
                yield pubsub_pb2.SubscribeRequest()  # a heartbeat

        streams = [subscribe(requests()) for _ in range(420)]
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


if __name__ == "__main__":
    claims.main()
