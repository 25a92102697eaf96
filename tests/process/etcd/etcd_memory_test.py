"""Stalled watchers and huge ranges leave a node with --memory=256MiB within 512 MiB, and others are served."""

import base64
import concurrent.futures
import http.client
import json
import random

import claims
import etcd_api
import grpc
import node

MIB = 1 << 20
PATIENCE = 300
LARGE = random.Random(1).randbytes(MIB)


def revisions(watch, count):
    """Those of the watch's next events."""
    seen = []
    while len(seen) < count:
        for event in next(watch).events:
            assert event.kv.value == LARGE
            seen.append(event.kv.mod_revision)
    return seen


def json_revisions(response, count):
    seen = []
    while len(seen) < count:
        for event in json.loads(response.readline())["result"].get("events", []):
            assert base64.b64decode(event["kv"]["value"]) == LARGE
            seen.append(int(event["kv"]["mod_revision"]))
    return seen


class EtcdMemoryTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--memory=256MiB", "--shards=4")
        self.client = etcd_api.connect(self, self.n1)
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(64))

    def assert_bounded(self):
        peak = self.n1.peak_memory()
        print(f"peak memory: {peak // MIB} MiB")
        self.assertLess(peak, 512 * MIB)

    def put_large(self, count):
        return [self.client.Put(key=b"%03d" % i, value=LARGE).header.revision for i in range(count)]

    def stalled_watch(self):
        # Otherwise gRPC widens its window, and buffers what the test does not read.
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0)]
        channel = self.enterContext(grpc.insecure_channel(self.n1.etcd_address, options))
        return etcd_api.Client(channel).watch(PATIENCE, **etcd_api.ALL_KEYS)

    def json_watch(self):
        connection = http.client.HTTPConnection(self.n1.etcd_address, timeout=PATIENCE)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/watch", '{"create_request":{"key":"AA==","range_end":"AA=="}}')
        response = self.enterContext(connection.getresponse())
        self.assertEqual(response.status, 200)
        return response

    def test_a_stalled_watcher_loses_nothing(self):
        watch = self.stalled_watch()
        written = self.put_large(64)
        self.assertEqual(revisions(watch, len(written)), written)
        self.assert_bounded()

    def test_stalled_json_watchers_count_against_the_budget(self):
        node.raise_descriptor_limit()
        for _ in range(600):
            self.json_watch()
        healthy = self.threads.submit(revisions, self.client.watch(PATIENCE, **etcd_api.ALL_KEYS), 16)
        written = self.put_large(16)
        self.assertEqual(healthy.result(), written)
        node.wait_until("some are disconnected", lambda: self.n1.metric("troupe_etcd_watches") < 590, PATIENCE)
        self.assert_bounded()

    def test_stalled_watchers_do_not_stop_a_healthy_one(self):
        stalled = [(revisions, self.stalled_watch()) for _ in range(32)]
        stalled += [(json_revisions, self.json_watch()) for _ in range(16)]
        healthy = self.threads.submit(revisions, self.client.watch(PATIENCE, **etcd_api.ALL_KEYS), 8)
        written = self.put_large(8)
        self.assertEqual(healthy.result(), written)
        # Nobody was disconnected for that, and interrupted responses continue at the right byte.
        for resumed in [self.threads.submit(read, watch, len(written)) for read, watch in stalled]:
            self.assertEqual(resumed.result(), written)
        self.assert_bounded()

    def test_thousands_of_watches_share_one_event(self):
        stream = self.client.Watch(PATIENCE)
        for _ in range(5000):
            stream.send(create_request={"key": b"a"})
        ids = [next(stream).watch_id for _ in range(5000)]
        self.client.Put(key=b"a", value=bytes(128 << 10))
        self.assertCountEqual([next(stream).watch_id for _ in ids], ids)
        self.assert_bounded()

    def test_huge_ranges_fail_alone(self):
        self.put_large(40)

        def read(client, limit):
            try:
                return len(client.Range(PATIENCE, limit=limit, **etcd_api.ALL_KEYS).kvs)
            except grpc.RpcError as error:
                return error.details()

        limits = [0, 10] * 32
        results = self.threads.map(read, [etcd_api.connect(self, self.n1) for _ in limits], limits)
        self.assertEqual(len(self.client.Range(keys_only=True, **etcd_api.ALL_KEYS).kvs), 40)
        too_large = "etcdserver: the reply exceeds this node's limit of 16 MiB; read fewer keys at once"
        self.assertEqual(list(results), [too_large, 10] * 32)
        self.assert_bounded()


if __name__ == "__main__":
    claims.main()
