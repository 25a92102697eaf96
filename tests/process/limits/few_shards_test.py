"""Programs that work with 64 shards meet no limit with 3, and a small node stays within its memory."""

import collections
import concurrent.futures

import claims
import grpc
import node
from coordination_client import DirectClient, open_watch
from node import DEADLINE, kv_pb2
from scale_cluster import ScaleTest

MIB = 1 << 20


def run_sessions(nodes, sessions):
    """Sends each list of calls as one message on its own connection, all at once. Counts the kinds of answers."""
    requests = [kv_pb2.SessionRequest(calls=[{"id": i, "timeout_ms": 30_000, **call} for i, call in enumerate(calls)])
                for calls in sessions]

    def run(number):
        address = nodes[number % len(nodes)].address
        with grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
            responses = node.kv_pb2_grpc.KvServiceStub(channel).Session(iter([requests[number]]), timeout=2 * DEADLINE)
            return [answer.WhichOneof("response") for response in responses for answer in response.answers]

    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        return collections.Counter(kind for kinds in pool.map(run, range(len(requests))) for kind in kinds)


class FewShardsTest(ScaleTest):
    KEYS = tuple(b"%d" % i for i in range(1000))

    def start_three(self, memory):
        nodes = self.start_cluster(flags=["--shards=3", f"--memory={memory}"])
        self.await_copies(nodes[0])
        return nodes

    def sets(self, value_bytes):
        return [{"set": {"key": key, "value": bytes(value_bytes)}} for key in self.KEYS]

    def gets(self):
        return [{"get": {"key": key}} for key in self.KEYS]

    def test_9000_simultaneous_gets_or_sets_are_served(self):
        nodes = self.start_three("2GiB")
        self.assertEqual(run_sessions(nodes, [self.sets(100)]), {"set": 1000})
        for _ in range(3):
            self.assertEqual(run_sessions(nodes, [3 * self.gets()] * 3), {"get": 9000})
        self.assertEqual(run_sessions(nodes, [self.sets(100)] * 9), {"set": 9000})

    def test_a_cursor_outlasts_64_mib_of_other_writes_a_restart_and_splits(self):
        # The history is the same on all replicas, so it does not depend on their memory.
        n1 = self.start_node("--shards=3", "--memory=256MiB")
        client = DirectClient(n1.channel)
        watch = open_watch(n1.channel, b"quiet", timeout=DEADLINE)
        cursor = next(watch).cursor
        watch.cancel()
        version = client.set(b"quiet", b"missed").version
        for key in self.KEYS[:512]:
            client.set(key, bytes(MIB // 8))

        def assert_resumes():
            # Only an entry of the shard's log trims its history.
            DirectClient(n1.channel).set(b"{quiet}other", b"")
            resumed = open_watch(n1.channel, b"quiet", cursor=cursor, timeout=DEADLINE)
            self.assertEqual(next(event.version for message in resumed for event in message.events), version)
            resumed.cancel()

        n1.stop()
        n1.start("--memory=256MiB")
        assert_resumes()
        # These shards retain 16 MiB each, which is less than has followed the cursor.
        self.troupe("rebalance", "--shards=48")
        self.await_balance()
        assert_resumes()

    def test_small_nodes_stay_within_their_memory(self):
        nodes = self.start_three("256MiB")
        self.assertEqual(run_sessions(nodes, [self.sets(2000)]), {"set": 1000})
        self.assertEqual(run_sessions(nodes, [3 * self.gets()] * 2), {"get": 6000})
        # This is more than the nodes admit, so some calls are refused.
        for _ in range(3):
            answers = run_sessions(nodes, [self.sets(2000), 4 * self.gets()] * 12)
            self.assertEqual(answers.total(), 60_000)
        self.assertEqual(run_sessions(nodes, [self.gets()]), {"get": 1000})
        peaks = [each.peak_memory() // MIB for each in nodes]
        print("peak memory in MiB:", peaks)
        self.assertLess(max(peaks), 256)


if __name__ == "__main__":
    claims.main()
