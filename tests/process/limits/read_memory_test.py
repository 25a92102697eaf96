"""Any number of readers leaves a node with --memory=256MiB within 512 MiB, and others' small reads are served."""

import argparse
import concurrent.futures
import contextlib
import re
import socket
import sys

import claims
import grpc
import http2
import node
import websocket_client
from large_reads import KV, POOLS, LargeReads, Rpc

MIB = 1 << 20
OVERLOADED = (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--reads", default="", help="a pattern for the names in large_reads.py")
OPTIONS = ARGUMENTS.parse_args(sys.argv[1:])


class ReadMemoryTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        node.raise_descriptor_limit()
        self.n1 = self.start_node("--memory=256MiB", "--shards=8")
        self.reads = LargeReads(self.n1)

    def assert_bounded(self, name):
        peak = self.n1.peak_memory()
        print(f"{name}: {peak // MIB} MiB so far")
        self.assertLess(peak, 512 * MIB, name)

    def assert_small_reads_work(self):
        self.assertEqual(self.reads.call(KV + "Get", key=b"small").value, b"v")
        self.assertEqual(len(self.reads.call(KV + "BatchGet", keys=LargeReads.MANY[:20]).results), 20)

    def flood(self, asked, pattern):
        options = [("grpc.use_local_subchannel_pool", 1)]
        channels = [self.enterContext(grpc.insecure_channel(asked.address, options)) for _ in range(128)]
        for name, rpc in self.reads.requests():
            if not re.search(pattern, name):
                continue
            served = 0
            for call in [rpc(channel) for _ in range(6) for channel in channels]:
                try:
                    next(call)
                    served += 1
                except grpc.RpcError as error:
                    # A transaction may have written, so a reply that exceeds the budget must not invite a retry.
                    dropped = name.startswith("Txn") and "too many unread replies" in error.details()
                    expected = (grpc.StatusCode.UNKNOWN,) if dropped else OVERLOADED
                    self.assertIn(error.code(), expected, f"{name}: {error.details()}")
                call.cancel()
            self.assertGreater(served, 0, name)
            self.assert_bounded(f"{name}, {served} served")

    def test_many_readers_of_each_rpc(self):
        self.flood(self.n1, OPTIONS.reads)

    def test_reads_that_a_larger_node_forwards(self):
        entry = self.start_node("--memory=8GiB", "--storage=off", "--join=" + self.n1.address, name="entry")
        self.flood(entry, OPTIONS.reads or "^Get|BatchGet large|ReadShard|Fetch|GetState")

    def test_stalled_readers_do_not_starve_small_reads(self):
        host, port = self.n1.address.split(":")
        batch = {"keys": LargeReads.LARGE}
        rpcs = [Rpc(KV + "Session", calls=[{"id": 1, "timeout_ms": 30_000, "batch_get": batch}]),
                Rpc(KV + "BatchGet", **batch), *[Rpc(POOLS + "WatchState", pool="large")] * 4]
        calls = b"".join(http2.call(2 * i + 1, rpc.path.encode(), rpc.request) for i, rpc in enumerate(rpcs))
        stalled = [self.enterContext(socket.create_connection((host, port), node.DEADLINE)) for _ in range(300)]
        for each in stalled:
            each.sendall(http2.greeting(window=0) + calls)
        self.assert_small_reads_work()
        for each in stalled:
            with each.makefile("rb") as frames:
                responses = 0
                while responses < len(rpcs):
                    header = frames.read(9)
                    frames.read(int.from_bytes(header[:3], "big"))
                    responses += header[3] == 1  # HEADERS
        self.assert_bounded("stalled")
        self.assert_small_reads_work()

    def test_batches_for_a_shard_that_is_down_do_not_block_others(self):
        flags = ("--memory=256MiB", "--shards=8", "--replicas=1")
        first = self.start_node(*flags, name="a")
        second = self.start_node(*flags, "--join=" + first.address, name="b")

        def leaders():
            shards = Rpc("cluster.v1.ClusterService/GetShardMap").first_response(first.channel).shards
            return [shard.leader for shard in shards]

        node.wait_until("both nodes lead", lambda: leaders().count("b") == leaders().count("a") == 4, deadline=60)
        results = Rpc(KV + "BatchGet", keys=LargeReads.MANY).first_response(first.channel).results
        leader_of = leaders()
        healthy = [key for key, each in zip(LargeReads.MANY, results, strict=True) if leader_of[each.shard] == "a"]
        second.kill()
        node.wait_until("b is missed", lambda: first.members()["b"] == "DEAD")
        waiting = [Rpc(KV + "BatchGet", keys=LargeReads.MANY)(first.channel) for _ in range(10)]
        Rpc(KV + "BatchGet", keys=healthy).first_response(first.channel, timeout=10)
        self.assertFalse(any(call.done() for call in waiting))

    def test_websocket_and_http_readers(self):
        sockets = [websocket_client.WebSocket(self, self.n1.http_address).hello() for _ in range(128)]
        batch = {"keys": [websocket_client.b64(key) for key in LargeReads.LARGE]}
        calls = [(each, each.start(websocket_client.KV + "BatchGet", batch)) for _ in range(4) for each in sockets]

        def get(_):
            with contextlib.suppress(ConnectionError):
                return self.n1.http("/v1/kv/largest")[0]

        with concurrent.futures.ThreadPoolExecutor(128) as threads:
            self.assertIn(200, list(threads.map(get, range(256))))
        self.assertIn(0, [each.receive(call)["status"]["code"] for each, call in calls])
        self.assert_bounded("WebSocket and HTTP")


if __name__ == "__main__":
    claims.main()
