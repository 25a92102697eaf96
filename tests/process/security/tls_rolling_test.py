"""The slower TLS tests: the move to TLS and to a new CA under load, key types, expiry and stalled handshakes."""

import contextlib
import resource
import ssl
import threading
import time

import claims
import node
import openssl_ca
import tls_peers
from lanes import write_through_each

import grpc
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

TRANSITIONAL = "--tls-mode=transitional"


class Load:
    """Writes through a stock client that balances over all nodes and does not retry, while the `with` block runs."""

    def __init__(self, members, credentials=None):
        target = "ipv4:" + ",".join(member.address for member in members)
        options = [("grpc.lb_policy_name", "round_robin"), ("grpc.initial_reconnect_backoff_ms", 50),
                   ("grpc.max_reconnect_backoff_ms", 200), ("grpc.use_local_subchannel_pool", 1)]
        self.channel = grpc.insecure_channel(target, options) if credentials is None else grpc.secure_channel(
            target, credentials, [*options, ("grpc.ssl_target_name_override", "127.0.0.1")])
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.written, self.failures = 0, []

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *error):
        self.stopping.set()
        self.thread.join()
        self.channel.close()
        assert not self.failures, self.failures

    def run(self):
        stub = kv_pb2_grpc.KvServiceStub(self.channel)
        try:
            while not self.stopping.wait(0.002):
                stub.Set(kv_pb2.SetRequest(key=b"load/%d" % self.written, value=b"x"), timeout=node.DEADLINE)
                self.written += 1
        except grpc.RpcError as error:
            self.failures.append(error)

    def await_progress(self):
        wanted = self.written + 30
        node.wait_until("writes are acknowledged", lambda: self.failures or self.written >= wanted)


class RollingTest(tls_peers.OpenSslTest):
    def restart(self, member, members, load, *flags):
        self.assertEqual(member.stop()[0], 0)
        self.start(member, *flags)
        load.await_progress()
        for each in members:
            self.await_copies(each)

    def reload(self, member, certificate, cas):
        before = member.log().count("reloaded the TLS files")
        self.install(member.name, certificate, cas)
        node.wait_until(f"{member.name} reloads", lambda: member.log().count("reloaded the TLS files") > before)

    def test_a_plaintext_cluster_moves_to_tls(self):
        members = self.start_cluster()
        self.await_copies(members[0])
        flags = {member.name: self.install(member.name) for member in members}
        with Load(members) as load:
            for member in members:
                self.restart(member, members, load, *flags[member.name], TRANSITIONAL)
        with Load(members, tls_peers.credentials([self.ca], self.admin)) as load:
            for member in members:
                self.restart(member, members, load, *flags[member.name])
        write_through_each(members, b"required")
        for member in members:
            self.assertNotRegex(member.log(), "sent malformed|refuse[sd] |cannot connect|tried to connect with TLS")
            plaintext = kv_pb2_grpc.KvServiceStub(self.enterContext(grpc.insecure_channel(member.address)))
            self.assert_refused(grpc.StatusCode.UNAUTHENTICATED, plaintext.Get, kv_pb2.GetRequest(key=b"load/0"))

    def test_a_cluster_moves_to_a_new_ca_without_a_restart(self):
        certificates = {name: self.ca.issue(name) for name in ("n1", "n2", "n3")}
        members = []
        for name, certificate in certificates.items():
            join = ["--join=" + members[0].address] if members else []
            members.append(self.start(self.node(name), *self.install(name, certificate), *join))
        self.await_copies(members[0])
        old, new = self.ca, self.new_ca("new")
        with Load(members, tls_peers.credentials([old, new], self.admin)) as load:
            renewed = {name: new.issue(name) for name in certificates}
            for step, cas in ((certificates, [old, new]), (renewed, [old, new]), (renewed, [new])):
                for member in members:
                    self.reload(member, step[member.name], cas)
                    load.await_progress()
        with self.assertRaises(ssl.SSLCertVerificationError):
            self.handshake(members[0], self.client_context())
        self.ca, old_admin, self.admin = new, self.admin, new.issue("admin", openssl_ca.CLIENT)
        with self.assertRaisesRegex(ssl.SSLError, "UNKNOWN_CA"):
            self.handshake(members[0], self.client_context(old_admin)).recv(1)
        # The running nodes dial with their new files: a node that knows only the new CA gets its replicas from them.
        members[2].kill()
        n4 = self.start(self.node("n4"), *self.install("n4"), "--join=" + members[0].address)
        for member in members[:2]:
            self.use_tls(member, [new], self.admin)
        write_through_each([*members[:2], n4], b"new CA")

    def test_a_bad_file_keeps_the_old_certificate(self):
        n1 = self.start_single()
        before = self.handshake(n1, self.client_context()).getpeercert()
        with open(self.file("n1", "cert"), "r+") as file:
            file.truncate(100)
        self.await_log(n1, "has a damaged or incomplete certificate")
        self.assertEqual(self.handshake(n1, self.client_context()).getpeercert(), before)
        self.reload(n1, self.ca.issue("n1"), [self.ca])
        self.assertNotEqual(self.handshake(n1, self.client_context()).getpeercert(), before)

    def test_a_stalled_handshake_is_closed(self):
        n1 = self.start_single()
        with tls_peers.connect(n1) as stalled:
            stalled.sendall(b"\x16\x03\x01")
            self.assertEqual(stalled.recv(1), b"")
        self.await_log(n1, "the TLS handshake with 127.0.0.1 failed: it did not finish within 10 s")

    def test_stalled_handshakes_do_not_keep_a_client_out(self):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        # The first node reaches its limit on handshakes, and the second runs out of descriptors.
        for name, count, descriptors in (("n1", 1100, most), ("n2", 600, 512)):
            member = self.start(self.node(name), *self.install(name), descriptors=descriptors)
            with contextlib.ExitStack() as stack:
                stalled = []
                for _ in range(count):
                    stalled.append(stack.enter_context(tls_peers.connect(member)))
                    stalled[-1].sendall(b"\x16\x03")
                member.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)
                self.await_log(member, "failed: it had not finished when a newer connection needed its place")
                self.assertLessEqual(member.log().count("the TLS handshake with"), 5)
                with contextlib.suppress(ConnectionResetError):
                    self.assertEqual(stalled[0].recv(1), b"")

    def test_nodes_with_different_keys_and_intermediates_form_a_cluster(self):
        second_root = self.new_ca("second root", key="rsa")
        intermediate = second_root.issue("intermediate", openssl_ca.AUTHORITY)
        certificates = {"n1": intermediate.issue("n1", key="rsa pkcs1"), "n2": self.ca.issue("n2", key="p384 sec1"),
                        "n3": intermediate.issue("n3")}
        addresses = {name: node.lasting_address() for name in certificates}
        members = [self.node(name) for name in certificates]
        for member in members:
            member.address = addresses[member.name]
            self.start(member, *self.install(member.name, certificates[member.name], [self.ca, second_root]),
                       "--bootstrap-expect=3", "--shards=4", "--join=" + ",".join(addresses.values()),
                       await_ready=False)
        for member in members:
            node.wait_until(f"{member.name} is ready", lambda member=member: "\nready\n" in member.output())
            self.use_tls(member, [self.ca, second_root], self.admin)
        write_through_each(members, b"over TLS")

    def test_both_sides_log_an_expired_certificate(self):
        n1 = self.node("n1")
        n1.address = node.lasting_address()
        short = self.ca.issue("n2", seconds=8)
        n2 = self.start(self.node("n2"), *self.install("n2", short), "--join=" + n1.address, await_ready=False)
        node.wait_until("the certificate has expired", lambda: time.time() > short.expires + 1)
        self.start(n1, *self.install("n1"))
        self.await_log(n1, "failed: its certificate has expired")
        self.await_log(n2, "it says that this node's certificate has expired")
        self.install("n2")
        node.wait_until("n2 joins with a new certificate", lambda: n1.members().get("n2") == "ALIVE")

    def test_an_election_names_a_wrong_ca_and_crosses_to_plaintext_only_in_transitional_mode(self):
        members = [self.node(name) for name in ("n1", "n2", "n3")]
        for member in members:
            member.address = node.lasting_address()
        flags = ["--bootstrap-expect=3", "--join=" + ",".join(member.address for member in members)]
        n1, n2, n3 = members
        other = self.new_ca("other")
        self.start(n1, *flags, *self.install("n1"), await_ready=False)
        self.start(n2, *flags, *self.install("n2", other.issue("n2"), [other]), TRANSITIONAL, await_ready=False)
        self.start(n3, *flags, await_ready=False)
        self.await_log(n1, f"{n3.address} (it does not use TLS)")
        self.await_log(n2, f"{n1.address} (its certificate is not signed by a CA")
        self.await_log(n3, "requires TLS")
        n1.kill()
        self.start(n1, *flags, *self.install("n1"), TRANSITIONAL, await_ready=False)
        self.install("n2")
        for member in members:
            node.wait_until(f"{member.name} is ready", lambda member=member: "\nready\n" in member.output())


if __name__ == "__main__":
    claims.main()
