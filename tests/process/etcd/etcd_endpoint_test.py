"""The port of etcd's API under large clients, and on nodes that lose their cluster."""

import http.client
import json
import socket
import subprocess

import claims
import etcd_api
import grpc
import http2
import https_client
import node
from etcd_api import assert_error, pb

WATCH = "/etcdserverpb.Watch/Watch"
HEADERS, RST_STREAM, PING = 1, 3, 6


def probes(target):
    """The statuses of the two liveness probes, and of the two that need a quorum."""
    paths = ("/health?serializable=true", "/livez", "/readyz", "/health")
    return [https_client.plain(target.etcd_address, path)[0] for path in paths]


def await_balance(target):
    command = [node.CLI, "--endpoint=" + target.address, "status", "--wait=balanced", "--timeout=120s"]
    subprocess.run(command, check=True, env=node.clean_environment())


class EtcdEndpointTest(node.NodeTest):
    def start(self, *flags):
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1", *flags)
        return etcd_api.connect(self, self.n1)

    def test_one_connection_carries_thousands_of_watch_streams_and_calls(self):
        etcd = self.start()
        # One request and a half-close, which needs no thread for each stream.
        watch = etcd.channel.unary_stream(WATCH, pb.WatchRequest.SerializeToString, pb.WatchResponse.FromString)
        watches = [watch(pb.WatchRequest(create_request={"key": b"7"}), 4 * node.DEADLINE) for _ in range(3000)]
        self.assertTrue(all(next(each).created for each in watches))
        kv = etcd_api.stubs.KVStub(etcd.channel)
        # All calls arrive at once.
        self.n1.pause()
        puts = [kv.Put.future(pb.PutRequest(key=b"%d" % i)) for i in range(3000)]
        ranges = [kv.Range.future(pb.RangeRequest(key=b"%d" % i)) for i in range(3000)]
        self.n1.resume()
        self.assertEqual({put.result(node.DEADLINE).header.revision for put in puts}, set(range(2, 3002)))
        self.assertEqual({each.exception(node.DEADLINE) for each in ranges}, {None})
        self.assertTrue(all(next(each).events for each in watches))
        for each in watches[1:]:
            each.cancel()
        etcd.Put(key=b"7", value=b"again")
        self.assertEqual(next(watches[0]).events[0].kv.value, b"again")

    def test_streams_beyond_the_limit_are_too_many_requests(self):
        etcd = self.start()
        watch = etcd.channel.unary_stream(WATCH, pb.WatchRequest.SerializeToString, pb.WatchResponse.FromString)
        watches = [watch(pb.WatchRequest(create_request={"key": b"a"}), 4 * node.DEADLINE) for _ in range(8192)]
        self.assertTrue(all(next(each).created for each in watches))
        assert_error(self, "RESOURCE_EXHAUSTED", "too many requests", etcd.watch, key=b"a")
        self.n1.await_log("refuses calls or connections of etcd's API")
        etcd.Put(key=b"b")

    def test_a_reply_may_be_larger_than_on_the_native_port(self):
        etcd = self.start("--memory=1GiB")
        for i in range(40):
            etcd.Put(key=b"%d" % i, value=bytes(1 << 20))
        self.assertEqual(len(etcd.items()), 40)

    def test_a_slow_reader_of_json_gets_its_whole_range(self):
        etcd = self.start()
        for i in range(20):
            etcd.Put(key=b"%d" % i, value=bytes(1 << 20))
        connection = http.client.HTTPConnection(self.n1.etcd_address, timeout=node.DEADLINE)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/kv/range", json.dumps({"key": "AA==", "range_end": "AA=="}))
        response, body = connection.getresponse(), b""
        for _ in range(7):  # outlasts the time limit of a call
            body += response.read(1_000_000)
            etcd.await_expiry(ttl=5)
        self.assertEqual(len(json.loads(body + response.read())["kvs"]), 20)

    def test_pings_are_answered_and_an_ended_watch_that_is_not_read_is_reset(self):
        self.start()
        host, port = self.n1.etcd_address.split(":")
        with socket.create_connection((host, int(port)), node.DEADLINE) as client, client.makefile("rb") as frames:

            def next_frame(kind):
                while True:
                    head = frames.read(9)
                    payload = frames.read(int.from_bytes(head[:3], "big"))
                    if head[3] == kind:
                        return payload

            def message(content):
                return http2.frame(0, 0, 1, len(content).to_bytes(5, "big") + content)

            client.sendall(http2.greeting(window=0))
            for _ in range(10):
                client.sendall(http2.frame(PING, 0, 0, b"12345678"))
                self.assertEqual(next_frame(PING), b"12345678")
            create = pb.WatchRequest(create_request={"key": b"a"}).SerializeToString()
            client.sendall(http2.headers(1, WATCH.encode()) + message(create))
            next_frame(HEADERS)
            client.sendall(message(b"\xff"))
            self.assertEqual(next_frame(RST_STREAM), b"\0\0\0\2")  # INTERNAL_ERROR

    def test_members_are_listed_and_clients_are_sent_away_without_a_quorum(self):
        n1 = self.start_node("--shards=1")
        n2, n3 = (self.start_node("--join=" + n1.address, etcd_api.LISTEN, name=name) for name in ("n2", "n3"))
        self.await_copies(n1)
        etcd = etcd_api.connect(self, n2)
        expected = {each.name: ["http://" + each.etcd_address] for each in (n2, n3)}

        def members():
            return {member.name: member.clientURLs for member in etcd.MemberList().members}

        node.wait_until("both members are listed", lambda: members() == expected)
        self.assertIn(etcd.Status().leader, [member.ID for member in etcd.MemberList().members])
        watch, strict = etcd.watch(key=b"a"), etcd.watch(key=b"a", metadata=[("hasleader", "true")])
        renewals = etcd.LeaseKeepAlive()
        renewals.send(ID=1)
        next(renewals)

        n1.kill()
        n3.kill()
        for stream in (renewals, watch):
            self.assertEqual(stream.call.code(), grpc.StatusCode.UNAVAILABLE)
            self.assertIn("cut off", stream.call.details())
        assert_error(self, "UNAVAILABLE", "no leader", lambda: next(strict))
        assert_error(self, "UNAVAILABLE", "no leader", etcd.Put, key=b"a", timeout=None)
        self.assertFalse(etcd.healthy())
        self.assertEqual(members(), expected)
        self.assertEqual(probes(n2), [200, 200, 503, 503])

    def test_probes_fail_when_only_other_shards_have_a_quorum(self):
        nodes = self.start_cluster(5, [etcd_api.LISTEN, "--shards=16"])
        etcd_api.connect(self, nodes[0]).Put(key=b"a")
        await_balance(nodes[0])
        [keyspace] = nodes[0].api("keyspaces")["keyspaces"]
        [holders] = [each["copies"] for each in nodes[0].api("shards")["shards"] if each["id"] == keyspace["shard"]]
        survivors = [each for each in nodes if each.name not in holders[:2]]
        for each in set(nodes) - set(survivors):
            each.kill()
        for each in survivors:
            self.assertEqual(probes(each), [200, 200, 503, 503])
        node.wait_until("other shards serve", lambda: any(each.http("/readyz")[0] == 200 for each in survivors))

    def test_waiting_for_a_lock_has_no_time_limit_and_does_not_poll(self):
        etcd = self.start()
        leases = [etcd.LeaseGrant(TTL=600).ID for _ in range(257)]
        etcd.Lock(name=b"a", lease=leases[0])
        over_json = http.client.HTTPConnection(self.n1.etcd_address, timeout=node.DEADLINE)
        self.addCleanup(over_json.close)
        over_json.request("POST", "/v3/lock/lock", json.dumps({"name": "YQ==", "lease": str(leases[1])}))
        etcd.await_count(2)
        waiters = [etcd.Lock(name=b"a", lease=lease, future=True, timeout=None) for lease in leases[2:]]
        node.wait_until("all wait", lambda: self.n1.metric("troupe_etcd_watches") == 2 * 256)

        def work():
            samples = https_client.samples(self.n1.http("/metrics")[2])
            return sum(samples[f'troupe_shard_{kind}_total{{shard="0"}}'] for kind in ("reads", "writes"))

        before = work()
        etcd.await_expiry(ttl=35)  # outlasts the time limit of other calls
        self.assertLess(work() - before, 256)
        etcd.LeaseRevoke(ID=leases[0])
        self.assertEqual(over_json.getresponse().status, 200)
        self.assertFalse(any(waiter.done() for waiter in waiters))

    def start_leader_and_followers(self):
        nodes = self.start_cluster(3, [etcd_api.LISTEN, "--shards=1"])
        await_balance(nodes[0])
        self.await_copies(nodes[0])
        return sorted(nodes, key=lambda each: -each.metric("troupe_raft_leaders"))

    def test_a_cancelled_lock_deletes_a_key_whose_write_had_an_unknown_outcome(self):
        leader, *followers = self.start_leader_and_followers()
        etcd = etcd_api.connect(self, leader)
        holder, waiter = (etcd.LeaseGrant(TTL=600).ID for _ in range(2))
        etcd.Lock(name=b"a", lease=holder)
        for each in followers:
            each.kill()
        self.assertIsNotNone(etcd.Lock(name=b"a", lease=waiter, future=True, timeout=0.5).exception())
        etcd_api.bystander(self).await_expiry(ttl=31)  # outlasts the write's time limit
        # Only the old leader can be elected, since it alone has the write.
        followers[0].start(listen=followers[0].address)
        node.wait_until("the keyspace serves", lambda: probes(leader) == [200] * 4)
        etcd.await_count(1)

    def test_waiters_survive_a_failover_and_leave_the_queue_after_an_outage(self):
        leader, serving, other = self.start_leader_and_followers()
        etcd = etcd_api.connect(self, serving)
        calls = []
        for lease in (1, 2, 3):
            etcd.LeaseGrant(ID=lease, TTL=600)
            calls.append(etcd.Lock(name=b"a", lease=lease, future=True, timeout=None))
            etcd.await_count(lease)
        observer = etcd.Observe(name=b"a", timeout=4 * node.DEADLINE)
        self.assertEqual(next(observer).kv.key, b"a/1")

        def await_quorum():
            node.wait_until("the keyspace serves", lambda: probes(serving) == [200] * 4)

        leader.kill()
        await_quorum()
        etcd.Unlock(key=b"a/1")
        self.assertEqual((calls[1].result(node.DEADLINE).key, next(observer).kv.key), (b"a/2", b"a/2"))
        other.kill()
        self.assertIn("cut off", calls[2].exception(node.DEADLINE).details())
        other.start(listen=other.address)
        await_quorum()
        etcd.await_count(1)


if __name__ == "__main__":
    claims.main()
