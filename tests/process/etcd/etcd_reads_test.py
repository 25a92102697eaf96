"""What the replies and watches of etcd's API read from a keyspace's leader."""

import re

import claims
import etcd_api
import node
from etcd_api import pb
from etcd_programs import ProgramsTest, leader_of


def put_all(etcd, keys, value):
    for first in range(0, len(keys), 100):
        etcd.Txn(success=[{"request_put": {"key": key, "value": value}} for key in keys[first:first + 100]])


def bytes_from_peers(member):
    lanes = re.findall(r'^troupe_lane_bytes_total\{.*"in".*\} (\S+)$', member.http("/metrics")[2].decode(), re.M)
    return sum(map(float, lanes))


class EtcdReadsTest(ProgramsTest):
    def connect_to_cluster(self):
        self.start_troupe()
        return [etcd_api.connect(self, each) for each in self.nodes]

    def test_keys_only_keeps_the_lease(self):
        etcd = etcd_api.connect(self, self.start_node(etcd_api.LISTEN, "--shards=1"))
        etcd.Put(key=b"a", value=b"1", lease=etcd.LeaseGrant(ID=7, TTL=600).ID)
        for target in ("KEY", "CREATE", "VALUE"):
            request = {"key": b"a", "keys_only": True, "sort_target": target}
            in_txn = etcd.Txn(success=[{"request_range": request}]).responses[0].response_range
            for response in (etcd.Range(**request), in_txn):
                self.assertEqual([(kv.value, kv.lease) for kv in response.kvs], [(b"", 7)])

    def test_concurrent_transactions_of_many_reads_get_their_replies(self):
        clients = self.connect_to_cluster()
        stubs = [etcd_api.stubs.KVStub(each.channel) for each in clients]
        keys = [b"%d" % i for i in range(100)]
        put_all(clients[0], keys, b"v")
        gets = [{"request_range": {"key": key}} for key in keys]
        swaps = [{"request_put": {"key": key, "value": b"v", "prev_kv": True}} for key in keys]
        put = {"request_put": {"key": b"a"}}
        for callers, operations in (128, [*gets, put]), (128, gets), (128, swaps), (3, 40 * gets):
            request = pb.TxnRequest(success=operations)
            for call in [stubs[i % 3].Txn.future(request, node.DEADLINE) for i in range(callers)]:
                read = [kv.key for each in call.result().responses
                        for kv in (*each.response_range.kvs, each.response_put.prev_kv) if kv.value == b"v"]
                self.assertEqual(read, keys * (len(operations) // 100))

    def test_watches_that_resume_on_many_connections_share_a_scan(self):
        n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        clients = [etcd_api.connect(self, n1) for _ in range(30)]
        watched = [b"quiet/%d" % i for i in range(300)]
        for version in (b"1", b"2", b"3"):
            put_all(clients[0], [b"other/%d" % i for i in range(10_000)], bytes(500))
            put_all(clients[0], watched, version)
        streams = [clients[i % 30].watch(key=b"unused", timeout=4 * node.DEADLINE) for i in range(300)]
        # All requests arrive at once.
        n1.pause()
        for key, stream in zip(watched, streams, strict=True):
            stream.send(create_request={"key": key, "start_revision": 1})
            stream.send(progress_request={})
        n1.resume()
        for key, stream in zip(watched, streams, strict=True):
            events = []
            while (response := next(stream)).watch_id != -1:
                events += [(event.kv.key, event.kv.value) for event in response.events]
            self.assertEqual(events, [(key, b"1"), (key, b"2"), (key, b"3")])
        self.assertIn(n1.metric("troupe_etcd_watch_scanned_events_total") // 30_900, range(1, 20))

    def test_deleted_values_travel_only_to_watches_that_want_them(self):
        writer = self.connect_to_cluster()[0]
        value = bytes(10_000)
        put_all(writer, [b"large/%d" % i for i in range(2000)], value)
        followers = [each for each in self.nodes if each is not leader_of(self.nodes)]
        for each in followers:
            node.wait_until("the values are replicated", lambda each=each: bytes_from_peers(each) > 20e6)
        watches = [etcd_api.connect(self, each).watch(key=b"large/999", prev_kv=wanted)
                   for each, wanted in zip(followers, (False, True), strict=True)]
        writer.Put(key=b"large/999", value=value)
        self.assertEqual([next(each).events[0].prev_kv.value for each in watches], [b"", value])

        before = sum(map(bytes_from_peers, followers))
        writer.DeleteRange(key=b"large/", range_end=b"large0")
        self.assertEqual([next(each).events[0].prev_kv.value for each in watches], [b"", value])
        self.assertLess(sum(map(bytes_from_peers, followers)) - before, 5e6)


if __name__ == "__main__":
    claims.main()
