"""Calls finish under contention, across distance and on slow disks. progress_scale_test.py has the larger cases."""

import concurrent.futures
import functools
import subprocess

import claims
import node
from coordination_client import DirectClient, new_request_id
from slow_cluster import Callers, SlowClusterTest
from troupe.kv.v1 import kv_pb2
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc


class DistanceTest(SlowClusterTest):
    FLAGS = ("--shards=32",)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # It leads no shard, so a call through it takes the same round trips for every key.
        cls.gateway = cls.add_node("--storage=off")
        cls.remote = DirectClient(cls.gateway.channel)
        cls.remote.entries(b"")

    def troupe(self, *arguments):
        command = [node.CLI, "--endpoint=" + self.gateway.address, "--endpoints-only", "--timeout=30s", *arguments]
        run = subprocess.run(command, env=node.clean_environment(), capture_output=True, text=True, check=False)
        self.assertEqual(run.returncode, 0, run.stderr)
        return run.stdout

    def test_wide_writers_all_commit(self):
        self.check_wide_writers_take_turns(writers=3, width=30, rounds=1)

    def test_wide_write_among_transfers_commits(self):
        self.check_wide_write_passes_transfers(tellers=4, width=20)

    def test_wide_read_finishes_among_increments(self):
        keys = self.keys(20)
        with Callers([functools.partial(self.client(i).increment, keys[i]) for i in range(8)]) as callers:
            callers.await_calls(1)
            for _ in range(2):
                self.assert_overtaken_rarely(callers, lambda: self.values(keys))

    def test_fenced_writes_do_not_wait_for_each_other(self):
        lease = self.client(0).grant()
        self.addCleanup(self.client(0).revoke, lease)
        lock = self.client(0).acquire(b"leader", lease).entry
        self.check_writers_share_their_guard(32, lock.key, lock.token)

    def test_hot_key_is_served_in_turn(self):
        self.check_hot_key_is_served_in_turn(writers=12, rounds=2)

    def test_delete_prefix_takes_a_few_round_trips(self):
        def delete():
            responses = [self.remote.delete_range(b"old/")]
            while token := responses[-1].next_token:
                responses.append(self.remote.delete_range(b"old/", token=token))
            self.assertEqual(sum(each.deleted for each in responses), len(keys))

        keys = [b"old/%d" % i for i in range(300)]
        self.assert_takes_sets(12, self.remote, delete, prepare=lambda: self.remote.set_many(keys))
        self.assertEqual(self.remote.entries(b"old/"), {})

    def test_empty_listings_take_a_few_round_trips(self):
        for command in ("lease list", "topic list", "pool states", "actor list counter"):
            with self.subTest(command):
                self.assert_takes_sets(12, self.remote, functools.partial(self.troupe, *command.split()))

    def test_listing_of_deleted_topics_takes_a_few_round_trips(self):
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.nodes[0].channel)

        def create_and_delete(name):
            topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic=name), timeout=node.DEADLINE)
            topics.DeleteTopic(durable_topics_pb2.DeleteTopicRequest(topic=name), timeout=node.DEADLINE)

        with concurrent.futures.ThreadPoolExecutor(50) as pool:
            list(pool.map(create_and_delete, [f"gone{i}" for i in range(100)]))
        self.assert_takes_sets(12, self.remote, lambda: self.assertNotIn("gone", self.troupe("topic", "list")))

    def test_lock_trips_are_at_most_those_of_seven_sets(self):
        def lock_and_unlock():
            lease = self.remote.grant(request_id=new_request_id())
            self.assertTrue(self.remote.acquire(b"job", lease, request_id=new_request_id()).acquired)
            self.assertTrue(self.remote.revoke(lease))

        self.links.round_trip = 0.08
        self.assert_takes_sets(7.5, self.remote, lock_and_unlock)


class SlowDiskTest(SlowClusterTest):
    NODES = 1
    SYNC_MS = 12

    def test_guarded_writes_do_not_wait_for_each_other(self):
        self.check_writers_share_their_guard(32, b"leader", 0)

    def test_wide_transaction_commits_among_transfers(self):
        self.check_wide_write_passes_transfers(tellers=12, width=200)

    def test_batch_reads_do_not_overload_their_shard(self):
        client, keys = self.client(0), [b"{tag}%d" % i for i in range(1000)]
        client.set_many(keys)

        def read(atomic):
            response = self.nodes[0].kv.BatchGet(kv_pb2.BatchGetRequest(keys=keys, atomic=atomic), node.DEADLINE)
            self.assertEqual([each.value for each in response.results], [b"v"] * len(keys))

        readers = [functools.partial(read, atomic) for atomic in (False, True)] * 8
        with Callers([*readers, lambda: client.set(b"{tag}other")]) as callers:
            callers.await_calls(3)


if __name__ == "__main__":
    claims.main()
