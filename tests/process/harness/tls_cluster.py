"""Real nodes with TLS, for tests. The certificates come from `troupe certs`.

    class SomeTest(tls_cluster.TlsTest):
        def test_a_claim(self):
            n1 = self.start_tls_node()    # n1.kv and the other stubs present the admin certificate
            token = self.add_user(n1, "alice", "--read=app/")
            kv_pb2_grpc.KvServiceStub(self.connect(n1, token=token)).Get(...)
"""

import os
import subprocess

import grpc
import node


def read_bytes(path):
    with open(path, "rb") as file:
        return file.read()


class TlsTest(node.NodeTest):
    """Has certificates for the nodes n1 to n3, and for the users admin and alice."""

    def setUp(self):
        super().setUp()
        self.certs = os.path.join(self.directory, "certs")
        self.run_cli("certs", self.certs, "n1", "n2", "n3", "--user=alice")

    def cert_file(self, name):
        return os.path.join(self.certs, name)

    def tls_flags(self, name):
        """The flags with which a node or the CLI presents this certificate."""
        return ["--tls-ca=" + self.cert_file("ca.crt"), "--tls-cert=" + self.cert_file(name + ".crt"),
                "--tls-key=" + self.cert_file(name + ".key")]

    def run_cli(self, *arguments, code=0, **environment):
        """Runs the CLI, checks its exit code, and returns the finished process."""
        done = subprocess.run([node.CLI, *arguments], capture_output=True, text=True, timeout=node.DEADLINE,
                              check=False, stdin=subprocess.DEVNULL, env=node.clean_environment(**environment))
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def admin(self, to, *arguments, code=0):
        """The output of a CLI command that the administrator runs."""
        return self.run_cli("--endpoint=" + to.address, *self.tls_flags("admin"), *arguments, code=code).stdout

    def connect(self, to, certificate=None, token=None):
        """A stock gRPC channel over TLS, which is anonymous without a certificate's name or a token."""
        pair = [read_bytes(self.cert_file(certificate + end)) for end in (".key", ".crt")] if certificate else []
        credentials = grpc.ssl_channel_credentials(read_bytes(self.cert_file("ca.crt")), *pair)
        if token is not None:
            credentials = grpc.composite_channel_credentials(credentials, grpc.access_token_call_credentials(token))
        channel = grpc.secure_channel(to.address, credentials, options=[("grpc.use_local_subchannel_pool", 1)])
        self.addCleanup(channel.close)
        return channel

    def start_tls_node(self, *flags, name="n1", **options):
        started = self.start_node(*self.tls_flags(name), *flags, name=name, **options)
        started.disconnect()
        started.channel = self.connect(started, "admin")
        return started

    def start_tls_cluster(self, *flags):
        """Starts three nodes, and returns them when each shard has three replicas."""
        nodes = [self.start_tls_node(*flags, listen=node.lasting_address())]
        for name in ("n2", "n3"):
            nodes.append(
                self.start_tls_node("--join=" + nodes[0].address, *flags, name=name, listen=node.lasting_address()))
        self.await_copies(nodes[0])
        return nodes

    def add_user(self, to, name, *grants):
        """Creates a user with a role of the same name that has these flags of `auth role add`. Returns a token."""
        self.admin(to, "auth", "role", "add", name, *grants)
        self.admin(to, "auth", "user", "add", name, "--role=" + name)
        return self.admin(to, "auth", "token", "create", name).strip()
