"""Large transactions and deletions in a keyspace, and leases during an outage."""

import contextlib
import os
import time

import claims
import etcd_api
import grpc
import node
from full_disk_test import SmallDisk
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc

QUEUE = {"key": b"queue/", "range_end": b"queue0"}


def puts(keys):
    return [{"request_put": {"key": key}} for key in keys]


def fill(client, count, key_bytes=12):
    keys = [(b"queue/%06d" % i).ljust(key_bytes, b".") for i in range(count)]
    for first in range(0, count, 128):
        client.Txn(success=puts(keys[first : first + 128]))
    return keys


def succeeds(call, *arguments, **fields):
    try:
        call(*arguments, **fields)
    except grpc.RpcError:
        return False
    return True


class TransactionTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.client = etcd_api.connect(self, self.start_node(etcd_api.LISTEN, "--shards=1"))

    def test_one_list_may_have_all_operations(self):
        self.assertEqual(len(self.client.Txn(success=puts(b"%064d" % i for i in range(4096))).responses), 4096)
        self.assertEqual(len(self.client.items()), 4096)

    def test_a_large_deletion_is_one_revision_with_the_other_writes(self):
        keys = fill(self.client, 12_000, key_bytes=95)
        watch = self.client.watch(**etcd_api.ALL_KEYS)
        count = {"request_range": {**etcd_api.ALL_KEYS, "count_only": True}}
        deletion = {"request_delete_range": {**QUEUE, "prev_kv": True}}
        done = self.client.Txn(success=[*puts([b"z"]), count, deletion, *puts([b"a"]), count])
        self.assertEqual([done.responses[i].response_range.count for i in (1, 4)], [12_001, 2])
        self.assertTrue([kv.key for kv in done.responses[2].response_delete_range.prev_kvs] == keys)
        events = [(event.kv.key, event.kv.mod_revision) for event in next(watch).events]
        self.assertTrue(events == [(key, done.header.revision) for key in (b"z", *keys, b"a")])

    def test_deleted_keys_do_not_count(self):
        fill(self.client, 104_500)
        self.assertEqual(self.client.DeleteRange(**QUEUE).deleted, 104_500)
        self.client.Put(key=b"queue/last")
        done = self.client.Txn(compare=[{**QUEUE, "version": 1}] * 4000, success=[{"request_delete_range": QUEUE}])
        self.assertEqual(done.responses[0].response_delete_range.deleted, 1)

        # Together they pass 4.3 million deleted keys.
        past = {"request_range": {**QUEUE, "revision": done.header.revision - 1}}
        done = self.client.Txn(success=[*puts([b"a"]), *[past] * 41])
        self.assertEqual([each.response_range.count for each in done.responses[1:]], [1] * 41)


class ReplyLimitTest(node.NodeTest):
    def test_a_transaction_gets_its_reply_or_writes_nothing(self):
        client = etcd_api.connect(self, self.start_node(etcd_api.LISTEN, "--shards=1", "--memory=256MiB"))
        revisions = [client.Put(key=b"queue/%02d" % i, value=bytes(1_000_000)).header.revision for i in range(20)]

        def read(**fields):
            return {"request_range": {**QUEUE, **fields}}

        deletion = {"request_delete_range": QUEUE}
        for operations in ([read()], [read(limit=9)] * 2, [read(key=b"queue/00", range_end=b"")] * 17,
                           [read(), deletion], [deletion, read(revision=revisions[-1])]):
            etcd_api.assert_error(self, "INVALID_ARGUMENT", "request is too large", client.Txn,
                                  success=[*puts([b"a"]), *operations])
        self.assertEqual(client.Range(key=b"a").header.revision, revisions[-1])
        for count, *operations in ((20, read(keys_only=True)), (0, read(count_only=True)), (15, read(limit=15)),
                                   (1, read(limit=1, sort_order="DESCEND")), (3, read(revision=revisions[2])),
                                   (2, read(min_mod_revision=revisions[-2])), (0, deletion, read())):
            done = client.Txn(success=[*puts([b"a"]), *operations])
            self.assertEqual(len(done.responses[-1].response_range.kvs), count)


class ReserveTest(node.NodeTest):
    def start(self, reserve_mib):
        n1 = self.node()
        disk = SmallDisk(self, os.path.join(self.directory, "disk"), size=(reserve_mib + 272) << 20)
        n1.data_dir = os.path.join(self.directory, "disk", "data")
        n1.start(etcd_api.LISTEN, "--shards=1", f"--disk-reserve={reserve_mib}MiB", tracer=disk.enter)
        return disk, etcd_api.connect(self, n1)

    def fill_until_puts_are_refused(self, disk, client, leave):
        def is_refused():
            disk.top_up(leave)  # the node may have freed its truncated log before it measured the disk
            return not succeeds(client.Put, key=b"probe")

        node.wait_until("puts are refused", is_refused)

    def test_the_number_of_keys_does_not_matter(self):
        disk, client = self.start(reserve_mib=256)
        fill(client, 104_500)
        self.fill_until_puts_are_refused(disk, client, leave=250 << 20)
        self.assertEqual(client.DeleteRange(**QUEUE).deleted, 104_500)

    def test_a_full_disk_admits_the_deletions_whose_tombstones_fit(self):
        disk, client = self.start(reserve_mib=128)
        fill(client, 9900)
        for first in range(0, 4200, 100):
            client.Txn(success=puts(b"%04000d" % i for i in range(first, first + 100)))
        self.fill_until_puts_are_refused(disk, client, leave=120 << 20)
        full = "RESOURCE_EXHAUSTED", "mvcc: database space exceeded"
        etcd_api.assert_error(self, *full, client.DeleteRange, **etcd_api.ALL_KEYS)
        self.assertEqual(client.DeleteRange(**QUEUE).deleted, 9900)


class OutageTest(node.NodeTest):
    def test_holders_have_a_third_of_the_ttl_after_an_outage(self):
        self.check_outage(leader_survives=True)

    def test_the_same_if_the_leader_is_paused_and_learns_the_time_from_a_follower(self):
        self.check_outage(leader_survives=False)

    def check_outage(self, leader_survives):
        ttl = 30
        nodes = self.start_cluster(flags=[etcd_api.LISTEN, "--shards=1"])
        self.await_copies(nodes[0])
        n1, *others = sorted(nodes, key=lambda each: each.metric("troupe_raft_leaders"), reverse=leader_survives)
        client, native = etcd_api.connect(self, n1), coordination_pb2_grpc.LeaseServiceStub(n1.channel)
        client.Put(key=b"a", lease=client.LeaseGrant(TTL=ttl).ID)
        lease = native.Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=ttl * 1000), node.DEADLINE).lease
        for each in others:
            each.pause()
        etcd_api.bystander(self).await_expiry(ttl + 1)
        resumed = time.monotonic()
        for each in others:
            each.resume()

        def native_has_expired():
            listed = native.List(coordination_pb2.ListLeasesRequest(), node.DEADLINE).leases
            return lease not in [each.lease for each in listed]

        checks, lasted = {"etcd": lambda: not client.items(), "native": native_has_expired}, {}

        def both_have_expired():
            for kind, has_expired in checks.items():
                with contextlib.suppress(grpc.RpcError):
                    if has_expired():
                        lasted.setdefault(kind, time.monotonic() - resumed)
            return len(lasted) == len(checks)

        node.wait_until("nobody renews, so both expire", both_have_expired, ttl + node.DEADLINE)
        self.assertGreater(min(lasted.values()), ttl / 3, lasted)


if __name__ == "__main__":
    claims.main()
