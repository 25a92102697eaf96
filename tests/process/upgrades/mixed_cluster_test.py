"""Clusters of this build and a real earlier release. Run it with tests/process/mixed_cluster.sh."""

import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import threading
import time
import unittest
from unittest import mock

import claims
import etcd_api
import node
import tls_peers
from backlogs import Backlog
from bank_workloads import Bank
from coordination_client import DirectClient, FailoverClient, Txn, calls_of_version_11, increment
from coordination_workloads import WorkloadTest
from lanes import await_connections, connections, write_through_each
from released_sdk import ReleasedSdkLoad
from unfinished_reads import UnfinishedReads

import grpc
from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc
from troupe.messaging.v1 import (
    durable_topics_pb2,
    durable_topics_pb2_grpc,
    pubsub_pb2,
    pubsub_pb2_grpc,
    state_pools_pb2,
    state_pools_pb2_grpc,
)

OLD, NEW = os.environ["OLD_TROUPE_NODE"], node.NODE
# The binary cannot tell, because release 0.3 reports its version as 0.2.0.
OLD_RELEASE = os.environ["OLD_RELEASE"]


def table_bytes(member):
    """The size of a node's state tables, as far as they are not being renamed or deleted."""
    total = 0
    for table in pathlib.Path(member.data_dir, "state").glob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += table.stat().st_size
    return total


class Writer(threading.Thread):
    """Writes a new key at a time. Like any client, it turns to the next node when one is unavailable."""

    def __init__(self, members):
        super().__init__(daemon=True)
        options = [("grpc.initial_reconnect_backoff_ms", 50), ("grpc.max_reconnect_backoff_ms", 200)]
        self.stubs = [kv_pb2_grpc.KvServiceStub(grpc.insecure_channel(each.address, options)) for each in members]
        self.stopping = threading.Event()
        self.acknowledged, self.failures = [], []

    def run(self):
        turn, deadline = 0, time.monotonic() + node.DEADLINE
        while not self.stopping.wait(0.005) and not self.failures:
            key = b"load/%d" % len(self.acknowledged)
            turn += 1
            try:
                self.stubs[turn % len(self.stubs)].Set(kv_pb2.SetRequest(key=key, value=key), timeout=node.DEADLINE)
                self.acknowledged.append(key)
                deadline = time.monotonic() + node.DEADLINE
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE or time.monotonic() > deadline:
                    self.failures.append(f"{key}: {error.code()}: {error.details()}")

    def await_progress(self):
        wanted = len(self.acknowledged) + 30
        node.wait_until("writes are acknowledged", lambda: self.failures or len(self.acknowledged) >= wanted)


class MixedClusterTest(node.NodeTest):
    """The cases for every release."""

    def start(self, member, program, *flags):
        with mock.patch.object(node, "NODE", program):
            return member.start(*flags, listen=member.address or node.lasting_address())

    def join(self, seed, name, program):
        return self.start(self.node(name), program, "--join=" + seed.address)

    def troupe(self, member, *arguments, fails=False):
        done = subprocess.run([node.CLI, "--endpoint=" + member.address, *arguments], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, env=node.clean_environment(),
                              timeout=2 * node.DEADLINE, check=False)
        self.assertEqual(done.returncode != 0, fails, done.stdout)
        return done.stdout

    def assert_works(self, members, value):
        for member in members:
            self.await_copies(member)
        write_through_each(members, value)
        for member in members:
            command = [node.CLI, "--endpoint=" + member.address, "actors"]
            listed = subprocess.check_output(command, text=True, env=node.clean_environment(), timeout=node.DEADLINE)
            for other in members:
                self.assertIn(other.name, listed)
            self.assertNotRegex(member.log(), "sent (junk|malformed)|cannot reach it|refuse[sd] a connection")

    def assert_old_release_exits(self, member, message, *flags):
        member.start(*flags, program=OLD, await_ready=False)
        self.assertEqual(member.wait(), 1)
        self.assertIn(message, member.log())

    def start_writer(self, members):
        writer = Writer(members)
        writer.start()
        self.addCleanup(writer.stopping.set)
        return writer

    def assert_lost_nothing(self, writer, member):
        writer.stopping.set()
        writer.join()
        self.assertEqual(writer.failures, [])
        for key in writer.acknowledged:
            self.assertEqual(member.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value, key)

    def start_seed(self, program):
        # A cluster that this build creates is at a version that older releases cannot join.
        seed = self.start(self.node("n1"), OLD)
        seed.stop()
        return self.start(seed, program)

    def check_join_with_snapshots(self, first, others):
        seed = self.start_seed(first)
        # More than the log keeps, so that new replicas need snapshots.
        value = os.urandom(1 << 20)
        for i in range(150):
            seed.kv.Set(kv_pb2.SetRequest(key=b"large/%d" % i, value=value), timeout=node.DEADLINE)
        members = [seed, self.join(seed, "n2", others), self.join(seed, "n3", others)]
        self.assert_works(members, b"joined")
        self.assertRegex(seed.http("/metrics")[2].decode(),
                         r'troupe_lane_bytes_total{direction="out",lane="bulk"} \d{8}')
        seed.kill()
        for i in range(150):
            found = members[1].kv.Get(kv_pb2.GetRequest(key=b"large/%d" % i), timeout=node.DEADLINE)
            self.assertTrue(found.value == value, i)

    def test_old_nodes_join_a_new_seed(self):
        self.check_join_with_snapshots(NEW, OLD)

    def test_new_nodes_join_an_old_seed(self):
        self.check_join_with_snapshots(OLD, NEW)

    def check_resumed_snapshot(self, sender, before, after):
        """n2 runs `before`, and is killed during a snapshot. Keys change, and then it resumes as `after`."""
        seed = self.start_seed(sender)

        def put(key, value):
            return seed.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)

        names = (b"large/%d" % i for i in itertools.count())
        keys = list(itertools.islice((key for key in names if put(key, b"").shard == 1), 150))
        value = os.urandom(1 << 20)
        for key in keys:
            put(key, value)
        n2 = self.join(seed, "n2", before)
        n3 = self.join(seed, "n3", sender)
        node.wait_until("n2 has a part of the snapshot", lambda: table_bytes(n2) > 30 << 20)
        n2.kill()
        self.assertLess(table_bytes(n2), 140 << 20, "the snapshot was not interrupted")
        for key in keys[0::2]:
            seed.kv.Delete(kv_pb2.DeleteRequest(key=key), timeout=node.DEADLINE)
        for key in keys[1::4]:
            put(key, b"changed")
        self.start(n2, after)
        self.assert_works([seed, n2, n3], b"resumed")
        self.troupe(seed, "verify", "--full")

    def test_an_old_node_resumes_a_snapshot_from_a_new_one(self):
        self.check_resumed_snapshot(NEW, OLD, OLD)

    def test_a_new_node_resumes_a_snapshot_from_an_old_one(self):
        self.check_resumed_snapshot(OLD, NEW, NEW)

    def test_a_node_that_is_upgraded_during_a_snapshot_resumes_it(self):
        self.check_resumed_snapshot(NEW, OLD, NEW)


class Release02Test(MixedClusterTest):
    def test_a_rolling_upgrade_moves_to_grpc_and_can_be_rolled_back(self):
        seed = self.start(self.node("n1"), OLD)
        members = [seed, self.join(seed, "n2", OLD), self.join(seed, "n3", OLD)]
        self.assert_works(members, b"old")
        self.assertEqual(connections(seed), {}, "release 0.2 lacks this metric")
        # Each step: the node, its next program, and n1's peers that then speak gRPC.
        for index, program, grpc_peers in ((0, NEW, 0), (1, NEW, 1), (2, NEW, 2), (2, OLD, 1), (1, OLD, 0)):
            member = members[index]
            self.assertEqual(member.stop()[0], 0)
            write_through_each([other for other in members if other is not member], b"one is down")
            self.start(member, program)
            self.assert_works(members, b"mixed")
            await_connections(members, {"n1": {"grpc": grpc_peers, "tcp": 2 - grpc_peers}})

    def assert_new_features_refused(self, member):
        for command in ("drain n2", "decommission n3", "rebalance --replicas=1", "incr hits --ttl=1h"):
            self.assertRegex(self.troupe(member, *command.split(), fails=True), "(?s)version 6.*upgrade finalize")
        self.troupe(member, "get", "hits", fails=True)

    def test_an_upgrade_under_load_can_be_rolled_back_until_it_is_finalized(self):
        n1 = self.start(self.node("n1"), OLD)
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.await_copies(n1)
        writer = self.start_writer(members)

        def restart(member, program):
            self.assertEqual(member.stop()[0], 0)
            writer.await_progress()
            self.await_copies(self.start(member, program))
            writer.await_progress()

        def formats():
            return [json.loads(self.troupe(each, "status", "--wait=healthy", "-o", "json"))["node"]["format"]
                    for each in members]

        for member in members[:2]:
            restart(member, NEW)
        self.assert_new_features_refused(n1)
        self.assertIn("n3", self.troupe(n1, "upgrade", "finalize", fails=True))
        restart(members[2], NEW)
        self.assert_new_features_refused(n1)
        self.assertEqual(formats(), [5, 5, 5])
        for program in (OLD, NEW):
            for member in members:
                restart(member, program)

        self.troupe(n1, "upgrade", "finalize")
        self.assertEqual(formats(), [node.NEWEST_VERSION] * 3)
        self.assertEqual(self.troupe(n1, "incr", "hits", "--ttl=1h"), "1\n")
        self.assertGreater(n1.kv.Get(kv_pb2.GetRequest(key=b"hits"), timeout=node.DEADLINE).ttl_ms, 3_000_000)
        n4 = self.join(n1, "n4", NEW)
        self.troupe(n4, "status", "--wait=balanced", "--timeout=50s")
        self.assertIn("n4", self.troupe(n4, "shards", "-o", "json"))
        for member in (*members, n4):
            member.await_conversion()
        writer.await_progress()
        self.assert_lost_nothing(writer, n4)

        self.assert_old_release_exits(self.node("n5"), f"too old for cluster version {node.NEWEST_VERSION}",
                                      "--join=" + n4.address)
        self.assertEqual(n1.stop()[0], 0)
        self.assert_old_release_exits(n1, f"has format {node.NEWEST_VERSION}")


class SinceRelease03Test(MixedClusterTest):
    """The cases for release 0.3 and later."""

    OLD_VERSION: int

    def assert_features_work(self, members: list[node.Node], rounds: int) -> None:
        """Uses features that 0.2 lacks through each node. `rounds` is the number of earlier calls."""
        for count, member in enumerate(members, start=rounds * len(members) + 1):
            self.assertEqual(self.troupe(member, "incr", "hits", "--ttl=1h"), f"{count}\n")
            self.troupe(member, "lock", "job", "--", "true")
            # Several actors, so that nodes of both releases own some.
            for number in range(6):
                call = actor_pb2.Call(actor=f"counter:{number}", message="Add", json='{"n": 1}')
                reply = member.actors.Ask(call, timeout=node.DEADLINE)
                self.assertEqual(json.loads(reply.json), {"value": str(count)})

    def test_published_batches_reach_the_subscribers_of_both_releases(self) -> None:
        n1 = self.start(self.node("n1"), OLD, "--shards=1")
        members = [n1, self.join(n1, "n2", NEW), self.join(n1, "n3", NEW)]
        self.assert_works(members, b"mixed")
        over = threading.Event()
        self.addCleanup(over.set)

        def requests():
            yield pubsub_pb2.SubscribeRequest(open={"pattern": "t"})
            while not over.wait(1):
                yield pubsub_pb2.SubscribeRequest()

        stubs = [pubsub_pb2_grpc.PubSubServiceStub(member.channel) for member in members]
        streams = [stub.Subscribe(requests(), timeout=node.DEADLINE) for stub in stubs]
        for stream in streams:
            next(response for response in stream if response.opened)
        for number, stub in enumerate(stubs):
            batch = [pubsub_pb2.TopicMessage(topic="t", data=b"%d/%0100d" % (number, i)) for i in range(1000)]
            stub.Publish(pubsub_pb2.PublishRequest(messages=batch), timeout=node.DEADLINE)
            for stream in streams:
                received = []
                while len(received) < len(batch):
                    response = next(stream)
                    self.assertFalse(response.HasField("gap"))
                    received += response.messages
                self.assertEqual(received, batch)

    def test_an_upgrade_under_load_keeps_all_features_and_can_be_rolled_back(self) -> None:
        n1 = self.start(self.node("n1"), OLD)
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.assert_works(members, b"old")
        self.assert_features_work(members, 0)
        writer = self.start_writer(members)

        for rounds, (program, member) in enumerate(itertools.product((NEW, OLD), members), start=1):
            self.assertEqual(member.stop()[0], 0)
            writer.await_progress()
            self.start(member, program)
            self.assert_works(members, b"round %d" % rounds)
            await_connections(members, {each.name: {"grpc": 2, "tcp": 0} for each in members})
            self.assert_features_work(members, rounds)
            status = json.loads(self.troupe(member, "status", "--wait=healthy", "-o", "json"))
            self.assertEqual(status["node"]["format"], self.OLD_VERSION)

        self.assert_lost_nothing(writer, n1)
        self.troupe(n1, "verify", "--full")


class Release03Test(SinceRelease03Test):
    OLD_VERSION = 10

    def test_an_old_entry_that_rewrites_many_large_values_needs_little_memory(self) -> None:
        n1 = self.start(self.node("n1"), OLD, "--shards=1")
        n2, n3 = self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)
        self.await_copies(n1)
        keys = [b"%d" % i for i in range(200)]
        for key in keys:
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=key.ljust(1 << 20)), timeout=node.DEADLINE)
        self.troupe(n1, "verify")
        n3.stop()
        calls = [{"id": i, "timeout_ms": 30_000, "set_ttl": {"key": key, "ttl_ms": 3_600_000}}
                 for i, key in enumerate(keys)]
        responses = n1.kv.Session(iter([kv_pb2.SessionRequest(calls=calls)]), timeout=2 * node.DEADLINE)
        self.assertEqual([answer.WhichOneof("response") for each in responses for answer in each.answers],
                         ["set_ttl"] * len(keys))
        self.start(n3, NEW, "--memory=256MiB")
        self.assert_works([n1, n2, n3], b"caught up")
        self.troupe(n1, "verify", "--full")
        # The limit that --memory=256MiB promises. Applied at once, the entry takes over 900 MiB.
        self.assertLess(n3.peak_memory(), 512 << 20)

    def test_an_upgrade_under_load_has_transactions_across_shards_once_it_is_finalized(self) -> None:
        n1 = self.start(self.node("n1"), OLD)
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.await_copies(n1)
        writer = self.start_writer(members)
        for member in members:
            if member is not n1:
                self.assertIn(member.name, self.troupe(n1, "upgrade", "finalize", fails=True))
            self.assertEqual(member.stop()[0], 0)
            writer.await_progress()
            self.await_copies(self.start(member, NEW))
            for call, request in calls_of_version_11(member.kv):
                self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, call, request, says="troupe upgrade finalize")
        self.assertEqual(self.troupe(n1, "count", "version 11/"), "0\n")

        self.troupe(n1, "upgrade", "finalize")
        for count, member in enumerate(members, start=1):
            for call, request in calls_of_version_11(member.kv):
                call(request, timeout=node.DEADLINE)
            client = DirectClient(member.channel)
            keys = client.keys_in_shards(b"count/", 8, 8)
            client.txn(*map(increment, keys))
            self.assertEqual([int(each.value) for each in client.scan(prefix=b"count/", snapshot=True)], [count] * 8)
        self.assert_features_work(members, 0)
        writer.await_progress()
        self.assert_lost_nothing(writer, n1)
        self.troupe(n1, "verify", "--full")

        self.assert_old_release_exits(self.node("n4"), f"too old for cluster version {node.NEWEST_VERSION}",
                                      "--join=" + n1.address)
        self.assertEqual(n1.stop()[0], 0)
        self.assert_old_release_exits(n1, f"has format {node.NEWEST_VERSION}")


class Release04Test(SinceRelease03Test):
    OLD_VERSION = 11

    def assert_features_work(self, members: list[node.Node], rounds: int) -> None:
        super().assert_features_work(members, rounds)
        for count, member in enumerate(members, start=rounds * len(members) + 1):
            client = DirectClient(member.channel)
            keys = [b"count/%d" % i for i in range(8)]
            client.txn(*map(increment, keys))
            self.assertEqual([int(each.value) for each in client.get_together(keys)], [count] * 8)
            self.assert_pools_count(member, count)
        # Through one node in each round, because a cluster takes only one snapshot per second.
        for call, request in calls_of_version_11(members[rounds % len(members)].kv):
            call(request, timeout=node.DEADLINE)

    def assert_pools_count(self, member: node.Node, count: int) -> None:
        """Increments a member of several state pools that are large enough to be stored in rows."""
        pools = state_pools_pb2_grpc.StatePoolServiceStub(member.channel)
        document = {f"k{i}": "v" * 100 for i in range(30)}
        for name in (f"pool{number}" for number in range(6)):
            create = state_pools_pb2.CreateStatePoolRequest(pool=name, initial_json=json.dumps(document))
            pools.CreateStatePool(create, timeout=node.DEADLINE)
            update = state_pools_pb2.UpdateStateRequest(pool=name, operations=[{"path": ["n"], "add_json": "1"}])
            pools.UpdateState(update, timeout=node.DEADLINE)
            found = pools.GetState(state_pools_pb2.GetStateRequest(pool=name), timeout=node.DEADLINE)
            self.assertEqual(json.loads(found.json), {**document, "n": count})

    def check_backlog_with_nested_asks(self, on_old: list[str], on_new: list[str]) -> None:
        """The arguments are the types of two workers, which are connected to an old node and to a new one."""
        n1 = self.start(self.node("n1"), OLD, "--shards=6")
        n2 = self.join(n1, "n2", NEW)
        self.await_copies(self.join(n1, "n3", NEW))
        self.troupe(n2, "status", "--wait=balanced", "--timeout=50s")
        backlog = Backlog(self, n2)
        workers = {backlog.start_worker(*types, nodes=[member], concurrency=2).pid: types
                   for member, types in ((n1, on_old), (n2, on_new))}
        parents = [f"parent:{number}" for number in range(100)]
        backlog.queue(parents)

        turns = [turn for parent in parents for turn in backlog.final_state(parent)]
        self.assertEqual([turn["reply"] for turn in turns], [1] * len(parents))
        self.assertEqual({turn["worker"] for turn in turns}, {pid for pid in workers if "parent" in workers[pid]})
        self.assertEqual({backlog.describe(parent).owner for parent in parents}, {"n1", "n2", "n3"})

    def test_a_backlog_with_nested_asks_drains_on_workers_at_both_releases(self) -> None:
        self.check_backlog_with_nested_asks(["parent", "child"], ["parent", "child"])

    def test_a_backlog_drains_if_all_nested_asks_need_the_full_worker_at_an_old_node(self) -> None:
        self.check_backlog_with_nested_asks(["parent", "child"], ["parent"])

    def test_a_backlog_drains_if_all_nested_asks_need_the_full_worker_at_a_new_node(self) -> None:
        self.check_backlog_with_nested_asks(["parent"], ["parent", "child"])

    def test_finalizing_under_load_excludes_the_old_release_only_if_it_raises_the_version(self) -> None:
        raises_version = node.NEWEST_VERSION > self.OLD_VERSION
        n1 = self.start(self.node("n1"), OLD)
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.await_copies(n1)
        self.assert_features_work(members, 0)
        writer = self.start_writer(members)
        for member in members:
            if raises_version and member is not n1:
                self.assertIn(member.name, self.troupe(n1, "upgrade", "finalize", fails=True))
            self.assertEqual(member.stop()[0], 0)
            writer.await_progress()
            self.await_copies(self.start(member, NEW))

        self.troupe(n1, "upgrade", "finalize")
        for member in members:
            status = json.loads(self.troupe(member, "status", "--wait=healthy", "-o", "json"))
            self.assertEqual(status["node"]["format"], node.NEWEST_VERSION)
        self.assert_features_work(members, 1)
        writer.await_progress()
        self.assert_lost_nothing(writer, n1)
        self.troupe(n1, "verify", "--full")

        if raises_version:
            self.assert_old_release_exits(self.node("n4"), f"too old for cluster version {node.NEWEST_VERSION}",
                                          "--join=" + n1.address)
            self.assertEqual(n1.stop()[0], 0)
            self.assert_old_release_exits(n1, f"has format {node.NEWEST_VERSION}")
        else:
            self.assertEqual(n1.stop()[0], 0)
            self.await_copies(self.start(n1, OLD))
            self.assert_features_work(members, 2)


class SinceRelease05Test(Release04Test):
    """The cases for release 0.5 and later."""

    def start(self, member, program, *flags):
        return super().start(member, program, etcd_api.LISTEN, *flags)

    def assert_features_work(self, members: list[node.Node], rounds: int) -> None:
        super().assert_features_work(members, rounds)
        for count, member in enumerate(members, start=rounds * len(members) + 1):
            self.assert_keyspace_counts(member, count)
            self.assert_appends_once(member, count)
            self.assert_actors_become_idle(member, count)

    def test_the_old_release_finishes_a_staged_transaction_and_finds_no_deleted_keyspace(self) -> None:
        n1 = self.start_seed(NEW)
        self.troupe(n1, "-c", "keyspace create blue; keyspace delete blue")
        client = etcd_api.connect(self, n1)
        for first in range(0, 2000, 100):
            client.Txn(success=[{"request_put": {"key": b"%04000d" % i}} for i in range(first, first + 100)])
        n1.stop()
        client = etcd_api.connect(self, n1.start(etcd_api.LISTEN, sync_ms=300))
        size = client.Status().dbSize
        writes = [{"request_delete_range": {"key": b"0", "range_end": b"1"}}, {"request_put": {"key": b"a"}}]
        call = etcd_api.stubs.KVStub(client.channel).Txn.future(etcd_api.pb.TxnRequest(success=writes))
        node.wait_until("the put is staged", lambda: client.Status().dbSize > size)
        n1.kill()
        call.cancel()
        client = etcd_api.connect(self, self.start(n1, OLD))
        self.assertEqual(client.Put(key=b"b").header.revision, 23)
        self.assertEqual(list(client.items()), [b"a", b"b"])
        self.assertNotIn("blue", self.troupe(n1, "keyspace", "list"))

    def assert_keyspace_counts(self, member: node.Node, count: int) -> None:
        """Overwrites a leased etcd key. Its history must have each earlier call's write."""
        client = etcd_api.connect(self, member)
        if count == 1:
            client.LeaseGrant(ID=7, TTL=3600)
        watch, events = client.watch(key=b"count", start_revision=2), []
        self.assertEqual(client.Put(key=b"count", value=b"%d" % count, lease=7).header.revision, count + 1)
        while len(events) < count:
            events += next(watch).events
        watch.call.cancel()
        self.assertEqual([int(each.kv.value) for each in events], list(range(1, count + 1)))
        self.assertEqual(client.Range(key=b"count", revision=2).kvs[0].value, b"1")
        self.assertEqual(list(client.LeaseTimeToLive(ID=7, keys=True).keys), [b"count"])

    def assert_appends_once(self, member: node.Node, count: int) -> None:
        """Retries the previous call's append, and makes the next."""
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(member.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="t"), timeout=node.DEADLINE)
        for number in (max(count - 1, 1), count):
            request = durable_topics_pb2.AppendRequest(topic="t", messages=[{}], idempotency_key=str(number))
            self.assertEqual(topics.AppendOnce(request, timeout=node.DEADLINE).sequence, number)

    def assert_actors_become_idle(self, member: node.Node, count: int) -> None:
        actors = virtual_pb2_grpc.VirtualActorServiceStub(member.channel)
        for actor in (f"counter:told{number}" for number in range(6)):
            member.actors.Tell(actor_pb2.Call(actor=actor, message="Add", json='{"n": 1}'), timeout=node.DEADLINE)
            request = virtual_pb2.GetActorStatusRequest(actor=actor, wait_ms=20_000)
            status = actors.GetActorStatus(request, timeout=node.DEADLINE)
            self.assertTrue(status.idle, status)
            self.assertEqual(json.loads(status.state.json), {"value": str(count)})


class Release05Test(SinceRelease05Test):
    OLD_VERSION = 12

    def test_data_of_every_kind_is_upgraded_and_split_under_the_released_sdk(self) -> None:
        n1 = self.start(self.node("n1"), OLD, "--shards=3")
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.await_copies(n1)
        self.assert_features_work(members, 0)
        self.troupe(n1, "auth", "user", "add", "ada")
        reads = UnfinishedReads(self, n1)
        load = ReleasedSdkLoad(self, os.environ["OLD_PYTHON_SDK"], members)
        for member in members:
            load.await_progress()
            self.assertEqual(member.stop()[0], 0)
            self.await_copies(self.start(member, NEW, "--shards=3"))
            self.assertIn("upgrade finalize", self.troupe(member, "rebalance", "--shards=12", fails=True))
            self.troupe(members[-1], "backup", os.path.join(self.directory, member.name + "-backup"))
            self.troupe(member, "backup", os.path.join(self.directory, member.name + "-backup"))

        self.troupe(n1, "upgrade", "finalize")
        for rounds, shards in enumerate((5, 12), start=1):
            self.troupe(n1, "rebalance", f"--shards={shards}")
            self.assert_features_work(members, rounds)
            self.troupe(n1, "status", "--wait=balanced", "--timeout=50s")
            self.assertEqual(n1.api("status")["shards"], shards)
            load.await_progress()

        self.assertEqual(n1.stop()[0], 0)
        self.await_copies(self.start(n1, NEW, "--shards=3"))
        reads.finish(n1)
        self.assert_features_work(members, 3)
        self.assertIn("ada", self.troupe(n1, "auth", "user", "list"))
        self.troupe(n1, "verify", "--full")
        load.await_progress()


class Release06Test(SinceRelease05Test):
    OLD_VERSION = 14

    def test_shards_split_at_each_step_of_an_upgrade_and_a_rollback_under_the_released_sdk(self) -> None:
        n1 = self.start(self.node("n1"), OLD)
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.await_copies(n1)
        self.assert_features_work(members, 0)
        self.troupe(n1, "auth", "user", "add", "system:etcd-client")
        reads = UnfinishedReads(self, n1)
        load = ReleasedSdkLoad(self, os.environ["OLD_PYTHON_SDK"], members)
        rounds = itertools.count(1)

        def restart(member: node.Node, program: str) -> None:
            load.await_progress()
            self.assertEqual(member.stop()[0], 0)
            self.await_copies(self.start(member, program))

        def split_one_shard(via: node.Node) -> None:
            shards = via.api("status")["shards"] + 1
            self.troupe(via, "rebalance", f"--shards={shards}")
            self.assert_features_work(members, next(rounds))
            self.troupe(via, "status", "--wait=balanced", "--timeout=50s")
            self.assertEqual(via.api("status")["shards"], shards)
            # Nodes of both releases must have made the same children from their replicas.
            self.troupe(via, "verify", "--full")

        split_one_shard(n1)
        for program, member in itertools.product((NEW, OLD), members):
            restart(member, program)
            split_one_shard(member)
            self.assertEqual(member.api("status")["cluster_version"], self.OLD_VERSION)

        for member in members:
            restart(member, NEW)
        self.troupe(n1, "upgrade", "finalize")
        split_one_shard(n1)
        self.assertEqual(n1.api("status")["cluster_version"], node.NEWEST_VERSION)
        reads.finish(n1)
        self.assertIn("system:etcd-client", self.troupe(n1, "auth", "user", "list"))
        load.await_progress()

    def test_finalizing_cleans_up_the_shards_that_the_old_release_has_split(self) -> None:
        n1 = self.start(self.node("n1"), OLD, "--shards=3")
        members = [n1, self.join(n1, "n2", OLD), self.join(n1, "n3", OLD)]
        self.await_copies(n1)
        lease = self.troupe(n1, "lease", "grant", "1h").strip()
        self.troupe(n1, "set", "leased", "1", "--lease=" + lease)
        self.troupe(n1, "rebalance", "--shards=12")
        self.troupe(n1, "status", "--wait=balanced", "--timeout=50s")

        def rows_written() -> int:
            shards = n1.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
            return sum(each.revision for each in shards)

        before = rows_written()
        for member in members:
            self.assertEqual(member.stop()[0], 0)
            self.await_copies(self.start(member, NEW))
        self.assertEqual(rows_written(), before, "the old release could not apply a cleanup")
        self.troupe(n1, "upgrade", "finalize")
        node.wait_until("three of the four heirs drop the lease", lambda: rows_written() == before + 3)
        self.troupe(n1, "verify", "--full")
        self.troupe(n1, "lease", "revoke", lease)
        self.troupe(n1, "get", "leased", fails=True)


class TransfersOfRelease04Test(WorkloadTest):
    OLD_VERSION = Release04Test.OLD_VERSION

    def kill_during_transactions(self, member: node.Node, keys: list[bytes]) -> None:
        """Kills a coordinator of transfers between `keys`. The other nodes must resolve what it leaves."""
        def resolved() -> float:
            return sum(each.metric("troupe_txn_resolved_total") for each in self.nodes if each is not member)

        before, first_ended = resolved(), threading.Event()
        transfers = [Txn(success=[increment(source, -1), increment(target)])
                     for source, target in zip(keys[::2], keys[1::2], strict=True)]
        # They all arrive at once, so most are unfinished when the first one ends.
        member.pause()
        calls = [member.kv.Txn.future(each, timeout=node.DEADLINE) for each in transfers * 8]
        for call in calls:
            call.add_done_callback(lambda _: first_ended.set())
        member.resume()
        first_ended.wait()
        member.kill()
        self.await_condition("its transactions are resolved", lambda: resolved() > before)

    def test_an_upgrade_with_unfinished_transactions_keeps_the_sum_of_contended_transfers(self) -> None:
        with mock.patch.object(node, "NODE", OLD):
            members = self.create_cluster(3, shards=4)
        for member in members:
            self.add_channel(member)
        client = FailoverClient(*self.client_arguments())
        bank, keys = Bank(self, client, tellers=8), client.keys_in_shards(b"interrupted/", 32, 4)

        def crash_and_start_new(member: node.Node) -> None:
            bank.await_progress()
            self.kill_during_transactions(member, keys)
            self.await_copies(self.restart(member))
            self.assertEqual(sum(int(each.value or 0) for each in client.get_together(keys)), 0)

        for member in members:
            crash_and_start_new(member)
        bank.await_progress()
        self.assertEqual(self.status().cluster_version, self.OLD_VERSION)
        self.troupe("upgrade", "finalize")
        self.await_condition("the version is raised", lambda: self.status().cluster_version == node.NEWEST_VERSION)
        crash_and_start_new(members[0])
        bank.await_progress()
        bank.close()
        self.troupe("verify", "--full")


class TransfersOfRelease05Test(TransfersOfRelease04Test):
    OLD_VERSION = Release05Test.OLD_VERSION


class TransfersOfRelease06Test(TransfersOfRelease04Test):
    OLD_VERSION = Release06Test.OLD_VERSION


class TransitionalTlsTest(tls_peers.OpenSslTest):
    def test_a_transitional_node_works_with_old_nodes_also_while_they_start(self):
        n1, n2, n3 = members = [self.node(name) for name in ("n1", "n2", "n3")]
        self.start(n1, program=OLD)
        self.start(n2, *self.install("n2"), "--tls-mode=transitional", "--join=" + n1.address)
        self.start(n3, "--join=" + n2.address, program=OLD)
        self.await_copies(n2)
        # n1 cannot become ready without n2, and does not answer a TLS handshake until then.
        n3.kill()
        n1.kill()
        self.start(n1, program=OLD)
        write_through_each(members[:2], b"mixed")
        self.assertNotIn("cannot connect", n2.log())


def load_tests(loader: unittest.TestLoader, *_: object) -> unittest.TestSuite:
    """Selects the cases for OLD_RELEASE. unittest calls this function by its name."""
    tests = {
        "0.2": [Release02Test],
        "0.3": [Release03Test],
        "0.4": [Release04Test, TransfersOfRelease04Test],
        "0.5": [Release05Test, TransfersOfRelease05Test],
        "0.6": [Release06Test, TransfersOfRelease06Test],
    }
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, (*tests[OLD_RELEASE], TransitionalTlsTest)))


if __name__ == "__main__":
    claims.main()
