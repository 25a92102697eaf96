"""What older clients and operators find at etcd's port: headers, the member list, alarms, probes and metrics."""

import json
import socket
import subprocess

import claims
import etcd_api
import http2
import https_client
import node
from etcd_api import assert_error, pb

DATA, RST_STREAM = 0, 3
PROTOCOL_ERROR = (RST_STREAM, b"\0\0\0\1")
REQUIRED = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/grpc.health.v1.Health/Check")]
GRPC = (b"content-type", b"application/grpc")


def outcome(address, *header_blocks):
    """Makes a call, and returns the kind and payload of its first DATA or RST_STREAM frame."""
    headers = b"".join(http2.header_frame(1, fields) for fields in header_blocks)
    with socket.create_connection(address.split(":"), node.DEADLINE) as client, client.makefile("rb") as frames:
        client.sendall(http2.greeting(window=1000) + headers + http2.frame(DATA, 1, 1, bytes(5)))
        while True:
            head = frames.read(9)
            payload = frames.read(int.from_bytes(head[:3], "big"))
            if head[3] in (DATA, RST_STREAM):
                return head[3], payload


class EtcdPortTest(node.NodeTest):
    def start(self, *flags):
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1", *flags)
        return etcd_api.connect(self, self.n1)

    def http(self, *request):
        status, _, body = https_client.plain(self.n1.etcd_address, *request)
        return status, body

    def set_quota(self, size):
        command = [node.CLI, "--endpoint=" + self.n1.address, "keyspace", "set", "default", "--quota=" + size]
        subprocess.run(command, check=True, timeout=node.DEADLINE, env=node.clean_environment())

    def test_only_this_port_accepts_the_authority_of_old_go_clients(self):
        self.start()
        for authority in (b"#initially=[127.0.0.1:2379;127.0.0.1:22379]", b"http://127.0.0.1:2379", b""):
            fields = [*REQUIRED, (b":authority", authority), GRPC]
            self.assertEqual(outcome(self.n1.etcd_address, fields)[0], DATA)
            self.assertEqual(outcome(self.n1.address, fields), PROTOCOL_ERROR)

    def test_other_malformed_headers_reset_the_stream(self):
        self.start()
        valid = [*REQUIRED, (b":authority", b"x")]
        wrong = [(b":status", b"200"), (b"Token", b"a"), (b"", b"a"), (b"token", b"a\nb"), (b"te", b"gzip")]
        for fields in (
            *([*valid, extra, GRPC] for extra in (*valid, *wrong, (b"connection", b"close"))),
            *([field for field in (*valid, GRPC) if field != missing] for missing in REQUIRED),
            [GRPC, *valid],
        ):
            self.assertEqual(outcome(self.n1.etcd_address, fields), PROTOCOL_ERROR, fields)
        self.assertEqual(outcome(self.n1.etcd_address, [*valid, GRPC], [(b"early", b"trailer")]), PROTOCOL_ERROR)

    def test_the_member_list_has_the_advertised_address(self):
        etcd = self.start("--etcd-advertise=localhost:12379")
        self.assertEqual(etcd.MemberList().members[0].clientURLs, ["http://localhost:12379"])

    def test_without_tls_authentication_is_off(self):
        self.assertFalse(self.start().AuthStatus().enabled)

    def test_the_alarm_lasts_while_puts_fail_at_the_quota(self):
        etcd = self.start()
        node.wait_until("the node is healthy", lambda: self.http("/health")[0] == 200)
        member = etcd.Put(key=b"a", value=bytes(100_000)).header.member_id
        self.set_quota("100kB")
        assert_error(self, "RESOURCE_EXHAUSTED", "mvcc: database space exceeded", etcd.Put, key=b"a")
        self.assertFalse(etcd.Alarm(action="DEACTIVATE", memberID=member, alarm="NOSPACE").alarms)
        self.assertEqual(list(etcd.Alarm().alarms), [pb.AlarmMember(memberID=member, alarm="NOSPACE")])
        self.assertFalse(etcd.Alarm(alarm="CORRUPT").alarms)
        self.assertIn("alarm:NOSPACE", etcd.Status().errors[0])
        status, body = self.http("/health")
        self.assertEqual((status, json.loads(body)), (503, {"health": "false", "reason": "ALARM NOSPACE"}))
        for path in ("/health?exclude=NOSPACE", "/health?exclude=NOSPACE&exclude=CORRUPT"):
            self.assertEqual(self.http(path)[0], 200)
        self.assertEqual({self.http("/livez"), self.http("/readyz")}, {(200, b"ok\n")})

        self.set_quota("1MB")
        etcd.Put(key=b"a")
        self.assertFalse(etcd.Alarm().alarms or etcd.Status().errors)
        self.assertEqual(self.http("/health")[0], 200)

    def test_each_call_counts_once_whatever_its_protocol_and_end(self):
        etcd = self.start()
        etcd.Put(key=b"a", value=bytes(100_000))
        self.http("/v3/kv/put", "POST", '{"key":"YQ=="}')
        assert_error(self, "INVALID_ARGUMENT", "request is too large", etcd.Put, key=b"a", value=bytes(2 << 20))
        for body in (b"{", bytes(4 << 20)):
            self.http("/v3/kv/put", "POST", body)
        self.set_quota("100kB")
        for _ in range(37):
            assert_error(self, "RESOURCE_EXHAUSTED", "mvcc: database space exceeded", etcd.Put, key=b"a")
        etcd.watch(key=b"a").call.cancel()
        node.wait_until("the watch has ended", lambda: self.n1.metric("troupe_etcd_watch_streams") == 0)

        samples = https_client.samples(self.n1.http("/metrics")[2])
        total = "troupe_etcd_requests_total"
        self.assertEqual(
            {name.removeprefix(total): count for name, count in samples.items() if name.startswith(total) and count},
            {
                '{code="OK",method="Put"}': 2,
                '{code="INVALID_ARGUMENT",method="Put"}': 3,
                '{code="RESOURCE_EXHAUSTED",method="Put"}': 37,
                '{code="CANCELLED",method="Watch"}': 1,
            },
        )
        self.assertEqual(samples[total + '{code="UNAVAILABLE",method="Txn"}'], 0)
        self.assertEqual(samples['troupe_etcd_request_seconds_count{method="Put"}'], 42)
        self.assertNotIn('troupe_etcd_request_seconds_count{method="Lock"}', samples)


if __name__ == "__main__":
    claims.main()
