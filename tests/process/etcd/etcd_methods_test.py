"""etcd's API on one node: the methods, their limits, and what a client at the wrong port is told."""

import os
import subprocess
import tarfile

import claims
import etcd_api
import grpc
import node
from etcd_api import assert_error, pb


def run(*command):
    return subprocess.run(
        command, capture_output=True, text=True, timeout=node.DEADLINE, check=False, env=node.clean_environment()
    )


class EtcdMethodsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.etcd = etcd_api.connect(self, self.n1)

    def test_keys_have_a_history_and_are_separate_from_native_keys(self):
        self.assertIn("separate from native keys", self.n1.output())
        self.n1.kv.Set(node.kv_pb2.SetRequest(key=b"native", value=b"1"), timeout=node.DEADLINE)
        watch = self.etcd.watch(key=b"a")
        watch.half_close()
        self.assertEqual(self.etcd.Put(key=b"a", value=b"1", timeout=None).header.revision, 2)
        self.assertEqual(next(watch).events[0].kv.value, b"1")
        self.assertTrue(
            self.etcd.Txn(
                compare=[{"key": b"a", "target": "MOD", "mod_revision": 2}],
                success=[{"request_put": {"key": b"a", "value": b"2"}}],
            ).succeeded
        )
        self.assertEqual(self.etcd.items(), {b"a": b"2"})
        self.assert_refused(grpc.StatusCode.NOT_FOUND, self.n1.kv.Get, node.kv_pb2.GetRequest(key=b"a"))
        self.assertEqual(self.etcd.DeleteRange(key=b"a").deleted, 1)
        self.assertEqual(self.etcd.Range(key=b"a", revision=2).kvs[0].value, b"1")
        self.etcd.Compact(revision=3)
        assert_error(
            self, "OUT_OF_RANGE", "mvcc: required revision has been compacted", self.etcd.Range, key=b"a", revision=2
        )

    def test_a_watchs_header_stays_below_the_events_that_are_still_to_come(self):
        written = [self.etcd.Put(key=b"%d" % i, value=bytes(2000)).header.revision for i in range(600)]
        watch = self.etcd.watch(**etcd_api.ALL_KEYS, start_revision=written[0])
        received, headers = [], []
        while len(received) < len(written):
            response = next(watch)
            received += [event.kv.mod_revision for event in response.events]
            headers.append(response.header.revision)
            # Every revision has one event, so a higher header would make a client that resumes from it skip some.
            self.assertEqual(response.header.revision, received[-1])
        self.assertEqual(received, written)
        self.assertGreater(len(headers), 1, "the events must not fit into one response")

    def test_renewals_are_answered_in_order_before_a_half_closed_stream_ends(self):
        self.etcd.LeaseGrant(ID=7, TTL=600)
        self.etcd.Put(key=b"a", lease=7)
        renewals = self.etcd.LeaseKeepAlive()
        for lease in range(1, 301):
            renewals.send(ID=lease)
        renewals.half_close()
        self.assertEqual([(each.ID, each.TTL) for each in renewals], [(i, 600 * (i == 7)) for i in range(1, 301)])
        self.assertEqual(self.etcd.LeaseTimeToLive(ID=7, keys=True).keys, [b"a"])
        self.assertEqual([lease.ID for lease in self.etcd.LeaseLeases().leases], [7])
        self.etcd.LeaseRevoke(ID=7)
        self.assertEqual(self.etcd.items(), {})

    def test_the_node_describes_itself_as_a_member(self):
        self.assertEqual(self.etcd.Status().dbSize, 1)
        header = self.etcd.Put(key=b"a").header
        listed = self.etcd.MemberList(linearizable=True)
        self.assertEqual(
            list(listed.members),
            [
                pb.Member(
                    ID=header.member_id,
                    name="n1",
                    peerURLs=["http://" + self.n1.address],
                    clientURLs=["http://" + self.n1.etcd_address],
                )
            ],
        )
        self.assertEqual(listed.header.cluster_id, header.cluster_id)
        status = self.etcd.Status()
        self.assertEqual((status.version, status.leader, status.header.revision), ("3.6.0", header.member_id, 2))
        self.assertGreater(status.dbSize, 1)
        self.assertFalse(self.etcd.Alarm().alarms)
        self.etcd.Defragment()
        node.wait_until("the health check passes", self.etcd.healthy)
        assert_error(self, "FAILED_PRECONDITION", "authentication is not enabled", self.etcd.Authenticate, name="root")

    def test_other_methods_and_wrong_ports_name_the_remedy(self):
        for path, remedy in [
            ("etcdserverpb.Maintenance/HashKV", "troupe verify"),
            ("etcdserverpb.Cluster/MemberAdd", "--join"),
            ("etcdserverpb.KV/RangeStream", "use Range"),
        ]:
            call = self.etcd.channel.unary_unary("/" + path)
            self.assert_refused(grpc.StatusCode.UNIMPLEMENTED, call, b"", says=remedy)
        self.assert_refused(grpc.StatusCode.UNIMPLEMENTED, self.etcd.Alarm, action="ACTIVATE", says="troupe status")
        for command in (["status"], ["set", "a", "1"]):
            self.assertIn("port of --listen", run(node.CLI, "--endpoint=" + self.n1.etcd_address, *command).stderr)
        second = run(
            node.NODE,
            "--listen=127.0.0.1:0",
            "--etcd-listen=" + self.n1.etcd_address,
            "--data-dir=" + os.path.join(self.directory, "second"),
        )
        self.assertEqual(second.returncode, 1)
        self.assertIn("--etcd-listen: ", second.stderr)

    def test_a_request_beyond_a_limit_changes_nothing(self):
        put = self.etcd.channel.unary_unary("/etcdserverpb.KV/Put")
        large = pb.PutRequest(key=b"a", value=bytes(1536 << 10)).SerializeToString()
        for compression in (grpc.Compression.NoCompression, grpc.Compression.Gzip):
            assert_error(
                self,
                "INVALID_ARGUMENT",
                "request is too large",
                put,
                request=large,
                compression=compression,
                timeout=node.DEADLINE,
            )
        assert_error(
            self,
            "INVALID_ARGUMENT",
            "too many operations in txn request",
            self.etcd.Txn,
            success=[{"request_put": {"key": b"%d" % i}} for i in range(4097)],
        )
        self.assert_refused(grpc.StatusCode.INVALID_ARGUMENT, put, b"\xff", says="cannot parse")
        self.assertEqual(self.etcd.Put(key=b"a", value=bytes(1535 << 10)).header.revision, 2)

    def test_a_stop_ends_streams_so_that_their_clients_resume(self):
        watch = self.etcd.watch(key=b"a")
        renewals = self.etcd.LeaseKeepAlive()
        renewals.send(ID=1)
        next(renewals)
        self.assertEqual(self.n1.stop()[0], 0)
        for stream in (watch, renewals):
            self.assertEqual(stream.call.code(), grpc.StatusCode.UNAVAILABLE)
            self.assertIn("stopping", stream.call.details())


class EtcdUnavailableTest(node.NodeTest):
    def test_it_is_off_by_default_and_the_native_port_says_so(self):
        n1 = self.start_node("--shards=1")
        self.assertIsNone(n1.etcd_address)
        native = etcd_api.Client(n1.channel)
        for call in (native.Status, native.Lock, native.Leader):
            self.assert_refused(grpc.StatusCode.UNIMPLEMENTED, call, says="--etcd-listen")

    def test_a_node_that_has_not_joined_closes_connections(self):
        n2 = self.node("n2")
        n2.etcd_address = node.lasting_address()
        n2.start("--etcd-listen=" + n2.etcd_address, "--join=" + node.lasting_address(), await_ready=False)
        n2.await_log("waiting to join")
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, etcd_api.connect(self, n2).Status, says="failed to connect")


class EtcdUpgradeTest(node.NodeTest):
    def test_a_directory_from_before_keyspaces_serves_them_without_finalizing(self):
        with tarfile.open(os.path.join(node.RUNFILES, "tests/process/formats/11.tar.gz")) as files:
            files.extractall(self.directory)
        etcd = etcd_api.connect(self, self.start_node(etcd_api.LISTEN))
        node.wait_until("the health check passes", etcd.healthy)
        etcd.Put(key=b"a", value=b"1")
        self.assertEqual(etcd.items(), {b"a": b"1"})


if __name__ == "__main__":
    claims.main()
