"""TLS on the node's port, with certificates from openssl, and with Python's ssl and grpcio as the other side."""

import pathlib
import socket
import ssl
import subprocess

import claims
import node
import openssl_ca
import tls_peers

import grpc
from troupe.kv.v1 import kv_pb2

FRAME, HELLO, FAREWELL, WHO = range(4)
RAFT = 1
GREETING = b"TROUPE\x01" + bytes([RAFT])
UNTRUSTED = "its certificate is not signed by a CA in this node's --tls-ca"


def message(kind, content):
    return len(content).to_bytes(3, "little") + bytes([kind]) + content


def hello(own_socket, name):
    return b"127.0.0.1:%d %s %s" % (own_socket.getsockname()[1], 32 * b"0", name)


def read_message(stream):
    header = stream.read(4)
    return header[3], stream.read(int.from_bytes(header[:3], "little"))


def lane_answer(connection, kind, content):
    """Opens a lane with the TCP framing, and returns the node's first message."""
    with connection, connection.makefile("rb") as answers:
        connection.sendall(GREETING + message(kind, content))
        return read_message(answers)


def grpc_lane_answer(channel, greeting):
    """Opens a lane with gRPC, and returns the node's first LinkBatch."""
    batch = b"\x0a" + bytes([len(greeting)]) + greeting
    return next(channel.stream_stream("/troupe.internal.v1.LinkService/Actors")(iter([batch]), timeout=node.DEADLINE))


class ClientTest(tls_peers.OpenSslTest):
    def test_the_port_speaks_tls_1_2_and_1_3_with_alpn_and_never_resumes(self):
        n1 = self.start_single()
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = self.client_context(self.admin)
            context.maximum_version = version
            context.set_alpn_protocols(["http/1.1", "h2"])
            first = self.handshake(n1, context)
            self.assertEqual((first.version(), first.selected_alpn_protocol()), (version.name.replace("_", "."), "h2"))
            first.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            self.assertEqual(first.recv(9)[3], 4, "a SETTINGS frame")
            self.assertFalse(self.handshake(n1, context, session=first.session).session_reused)
        value = bytes(range(256)) * 4096
        n1.kv.Set(kv_pb2.SetRequest(key=b"large", value=value), timeout=node.DEADLINE)
        reads = [n1.kv.Get.future(kv_pb2.GetRequest(key=b"large"), timeout=node.DEADLINE) for _ in range(8)]
        self.assertTrue(all(read.result().value == value for read in reads))

    def test_a_bad_client_certificate_gets_an_alert_and_a_log_line(self):
        n1 = self.start_single()
        for certificate, alert, logged in (
                (self.new_ca("other").issue("admin", openssl_ca.CLIENT), "UNKNOWN_CA", UNTRUSTED),
                (self.ca.issue("admin", openssl_ca.CLIENT, seconds=-60), "EXPIRED", "its certificate has expired")):
            with self.assertRaisesRegex(ssl.SSLError, alert):
                self.handshake(n1, self.client_context(certificate)).recv(1)
            self.await_log(n1, "the TLS handshake with 127.0.0.1 failed: " + logged)

    def test_a_node_does_not_start_with_another_nodes_certificate_or_an_expired_one(self):
        n1 = self.node("n1")
        for certificate, error in ((self.ca.issue("n2"), "is for n2, but this node is n1"),
                                   (self.ca.issue("n1", seconds=-60), "expired at")):
            self.start(n1, *self.install("n1", certificate), await_ready=False)
            self.assertEqual(n1.wait(), 1)
            self.assertIn(f"--tls-cert {self.file('n1', 'cert')} {error}", n1.log())


class FilesTest(tls_peers.OpenSslTest):
    def replace(self, flag: str, content: bytes) -> None:
        new = pathlib.Path(self.directory, "new")
        new.write_bytes(content)
        new.rename(self.file("n1", flag))

    def status(self, n1: node.Node, ca: str) -> subprocess.CompletedProcess[str]:
        words = [node.CLI, "status", "--endpoint=" + n1.address, "--tls-ca=" + ca, "--tls-cert=" + self.admin.path,
                 "--tls-key=" + self.admin.key_path]
        return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                              env=node.clean_environment(), timeout=2 * node.DEADLINE)

    def await_warning(self, n1: node.Node, text: str) -> None:
        node.wait_until("status warns: " + text, lambda: text in self.status(n1, self.ca.path).stdout)

    def test_a_ca_that_would_be_skipped_is_reported(self) -> None:
        n1 = self.start_single()
        new = self.new_ca("new")
        old, pem = self.ca.pem.encode(), new.pem.encode()
        self.replace("ca", old + ssl.PEM_cert_to_DER_cert(new.pem))
        self.await_warning(n1, "data in another format than PEM")
        self.assertEqual(self.status(n1, self.file("n1", "ca")).returncode, 2, "the CLI refuses it too")
        described = subprocess.check_output(["openssl", "x509", "-text", "-in", self.ca.path])
        self.replace("ca", b"# CAs\n" + described + b"\xef\xbb\xbf" + pem.replace(b"\n", b"\r\n"))
        self.await_log(n1, "reloaded the TLS files")
        self.use_tls(n1, [self.ca], new.issue("admin", openssl_ca.CLIENT))
        n1.kv.Set(kv_pb2.SetRequest(key=b"a"), timeout=node.DEADLINE)

    def test_a_key_that_tls_cannot_use_keeps_the_old_files(self) -> None:
        n1 = self.start_single()
        for key, warning in (("secp256k1", "has a key of type secp256k1"), ("p256 explicit", "explicit")):
            self.install("n1", self.ca.issue("n1", key=key))
            self.await_warning(n1, warning)
        self.assertNotIn("reloaded the TLS files", n1.log())


class PeerTest(tls_peers.OpenSslTest):
    def test_only_a_nodes_own_certificate_opens_a_lane(self):
        n1 = self.start_single()
        n2, client = self.ca.issue("n2"), self.ca.issue("n2", openssl_ca.CLIENT)
        # The node dials the address in a hello. This one refuses connections.
        unused = self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        as_n2, as_n3 = hello(unused, b"n2"), hello(unused, b"n3")

        def answer(certificate, *first):
            return lane_answer(self.handshake(n1, self.client_context(certificate)), *first)

        self.assertEqual(answer(n2, HELLO, as_n3), (FAREWELL, b"node n3 presented the certificate of n2"))
        self.await_log(n1, "refused 127.0.0.1 as a peer: node n3 presented the certificate of n2")
        for first in ((HELLO, as_n2), (WHO, b"")):
            self.assertEqual(answer(n2, *first)[0], HELLO)
            for (kind, text), cause in ((answer(client, *first), b"is for a client"),
                                        (answer(None, *first), b"must present its certificate"),
                                        (lane_answer(tls_peers.connect(n1), *first), b"TLS is required")):
                self.assertEqual(kind, FAREWELL)
                self.assertIn(cause, text)

        self.use_tls(n1, [self.ca], n2)
        self.assertIn(b"node n3 presented the certificate of n2", grpc_lane_answer(n1.channel, as_n3))
        self.use_tls(n1, [self.ca], client)
        for channel in (n1.channel, self.enterContext(grpc.insecure_channel(n1.address))):
            with self.assertRaises(grpc.RpcError) as caught:
                grpc_lane_answer(channel, as_n2)
            self.assertIn(caught.exception.code(), (grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED))

    def test_callers_without_a_nodes_certificate_cannot_keep_peers_out(self):
        n1 = self.start_single()
        peer = self.handshake(n1, self.client_context(self.ca.issue("n2")))
        # More than the 256 peers that may be waiting to say hello.
        for _ in range(300):
            self.enterContext(tls_peers.connect(n1)).sendall(GREETING)
        kind, text = lane_answer(tls_peers.connect(n1), WHO, b"")
        self.assertEqual((kind, text[:15]), (FAREWELL, b"TLS is required"))
        self.assertEqual(lane_answer(peer, WHO, b"")[0], HELLO)

    def test_callers_without_a_nodes_certificate_may_send_only_small_messages(self):
        n1 = self.start_single()
        for connect in (tls_peers.connect, lambda to: self.handshake(to, self.client_context(self.admin))):
            self.assertEqual(lane_answer(connect(n1), WHO, bytes(513)), (FAREWELL, b"a frame above the limit"))
        longest_hello = b"%s:1 %s %s" % (253 * b"h", 32 * b"0", 63 * b"n")
        self.assertIn(b"TLS is required", lane_answer(tls_peers.connect(n1), HELLO, longest_hello)[1])

    def test_a_node_refuses_a_server_whose_certificate_is_for_another_name(self):
        n1 = self.start_single()
        n2 = self.ca.issue("n2")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(n2.path, n2.key_path)
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(node.DEADLINE)
        # The hello makes n1 dial the listener, to ask who is there.
        self.handshake(n1, self.client_context(n2)).sendall(GREETING + message(HELLO, hello(listener, b"n2")))
        dialled = self.enterContext(context.wrap_socket(listener.accept()[0], server_side=True))
        with dialled.makefile("rb") as stream:
            self.assertEqual((stream.read(len(GREETING)), read_message(stream)), (GREETING, (WHO, b"")))
            dialled.sendall(message(HELLO, hello(listener, b"n3")))
            self.assertEqual(read_message(stream), (FAREWELL, b"node n3 presented the certificate of n2"))

    def test_a_node_that_cannot_join_logs_the_cause(self):
        n1 = self.start_single("--tls-mode=transitional")
        required = self.start(self.node("required"), *self.install("required"))
        plaintext = self.start(self.node("plaintext"))
        other = self.new_ca("other")
        cases = {
            "distrusts": (required, (other.issue("distrusts"), [other]), [], UNTRUSTED),
            "untrusted": (required, (other.issue("untrusted"), [other, self.ca]), [], "does not trust the CA of this"),
            "no-downgrade": (n1, (other.issue("no-downgrade"), [other]), ["--tls-mode=transitional"], UNTRUSTED),
            "secure": (plaintext, (), [], "it does not use TLS"),
            "insecure": (required, None, [], "requires TLS"),
            "secure-tcp": (plaintext, (), ["--peer-transport=tcp"], "it does not use TLS"),
            "insecure-tcp": (required, None, ["--peer-transport=tcp"], "TLS is required; start every node with"),
        }
        waiting = []
        for name, (seed, files, flags, cause) in cases.items():
            member = self.node(name)
            tls = [] if files is None else self.install(name, *files)
            waiting.append((self.start(member, *tls, *flags, "--join=" + seed.address, await_ready=False), seed, cause))
        for member, seed, cause in waiting:
            self.await_log(member, cause)
            self.assertEqual(seed.members(), {seed.name: "ALIVE"})
        self.await_log(plaintext, "tried to connect with TLS, but this node has no --tls-cert")


class RevokedPeerTest(tls_peers.OpenSslTest):
    REVOKED = "its certificate is revoked by a list in this node's --tls-ca"

    def revoke_at(self, name: str, certificate: openssl_ca.Certificate) -> None:
        with open(self.file(name, "ca"), "a") as file:
            file.write(self.ca.revocation_list(certificate))

    def test_a_node_does_not_connect_to_a_revoked_node_in_any_way(self) -> None:
        leaked = self.ca.issue("n1")
        n1 = self.start(self.node("n1"), *self.install("n1", leaked))
        ways = {"grpc": ["--peer-transport=grpc"], "tcp": ["--peer-transport=tcp"], "poll": ["--bootstrap-expect=3"]}
        for name, flags in ways.items():
            flags += self.install(name)
            self.revoke_at(name, leaked)
            member = self.node(name)
            member.address = node.lasting_address()
            seeds = ",".join([n1.address, member.address, node.lasting_address()])
            self.start(member, *flags, "--join=" + seeds, await_ready=False)
            self.await_log(member, "its certificate is revoked")
        self.assertEqual(n1.members(), {"n1": "ALIVE"})

    def test_a_member_is_cut_off_when_its_certificate_is_revoked(self) -> None:
        leaked = self.ca.issue("n1")
        n1 = self.start(self.node("n1"), *self.install("n1", leaked), "--shards=1")
        # n2 has dialled n1 with gRPC, and n3 with TCP.
        for name, transport in (("n2", "grpc"), ("n3", "tcp")):
            self.start(self.node(name), *self.install(name), "--join=" + n1.address, "--peer-transport=" + transport)
        self.await_copies(n1)
        others = self.nodes[1:]
        for each in others:
            self.revoke_at(each.name, leaked)
        node.wait_until("n1 is dead for the others", lambda: all(each.members()["n1"] == "DEAD" for each in others))
        for each in others:
            self.await_log(each, self.REVOKED)
            each.kv.Set(kv_pb2.SetRequest(key=b"a"), timeout=node.DEADLINE)

        self.install("n1")
        node.wait_until("n1 is back", lambda: all(each.members()["n1"] == "ALIVE" for each in others))

    def test_a_node_does_not_start_with_a_revoked_certificate(self) -> None:
        leaked = self.ca.issue("n1")
        flags = self.install("n1", leaked)
        self.revoke_at("n1", leaked)
        n1 = self.start(self.node("n1"), *flags, await_ready=False)
        self.assertEqual(n1.wait(), 1)
        self.assertIn(f"--tls-cert {self.file('n1', 'cert')} is revoked", n1.log())


if __name__ == "__main__":
    claims.main()
