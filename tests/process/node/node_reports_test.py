"""What a node tells its operator: the banner, warnings in the status, and notifications for systemd."""

import contextlib
import os
import re
import shlex
import shutil
import socket
import subprocess
import time
from pathlib import Path

import claims
import node
import tls_cluster

from troupe.cluster.v1 import cluster_pb2

DAY = 24 * 3600
CA_CONFIG = """
[ca]
default_ca = ca
database = index
serial = serial
new_certs_dir = .
default_md = sha256
policy = any
copy_extensions = copyall
[any]
commonName = supplied
"""


def run(*command, **options):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env=node.clean_environment(), timeout=node.DEADLINE, **options)


def status(member):
    return member.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)


def warnings(member):
    return "\n".join(warning.summary for warning in status(member).warnings)


class TlsReportsTest(tls_cluster.TlsTest):
    def setUp(self):
        super().setUp()
        # The banner's command must quote this path.
        self.pki = Path(self.certs).rename(Path(self.directory, "my pki"))
        self.certs = str(self.pki)

    def succeed(self, *command, **options):
        result = run(*command, **options)
        self.assertEqual(result.returncode, 0, result.stdout)
        return result.stdout

    def reissue(self, name, days_ago, days_left):
        """Replaces the node's certificate with one for the same key."""
        def date(days):
            return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * DAY))

        for file, text in (("config", CA_CONFIG), ("index", ""), ("serial", "01")):
            (self.pki / file).write_text(text)
        self.succeed("openssl", "req", "-new", f"-key={name}.key", f"-subj=/CN={name}", "-out=csr",
                     "-addext=extendedKeyUsage=serverAuth,clientAuth", cwd=self.pki)
        self.succeed("openssl", "ca", "-batch", "-notext", "-config=config", "-cert=ca.crt", "-keyfile=ca.key",
                     "-in=csr", "-out=new", "-startdate=" + date(-days_ago), "-enddate=" + date(days_left),
                     cwd=self.pki)
        os.replace(self.pki / "new", self.pki / f"{name}.crt")

    def test_the_banner_has_a_working_command_and_nothing_shows_the_key(self):
        flags = (*self.tls_flags("n1"), "--metrics-listen=127.0.0.1:0", "--threads=1", "--memory=0.5GiB")
        n1 = self.start_node(*flags, "--log-level=debug", env=node.clean_environment(TROUPE_TOKEN="a-secret-token"))
        for line in (r"console +https://127\.0\.0\.1:\d+/", r"metrics +http://127\.0\.0\.1:\d+/metrics",
                     "TLS +required", "limits +1 processor, 512 MiB of memory"):
            self.assertRegex(n1.output(), f"\n  {line}\n")
        command = shlex.split(re.search(r"\n  try +troupe (.*)", n1.output()).group(1))
        self.assertNotIn("warning", n1.output() + self.succeed(node.CLI, *command))

        described = self.succeed("curl", "-sS", "--fail", "--cacert", "ca.crt", "--cert", "admin.crt", "--key",
                                 "admin.key", re.search(r"https://\S+", n1.output()).group() + "api/v1/nodes",
                                 cwd=self.pki)
        printed = self.succeed(node.NODE, *flags, "--print-config")
        key = (self.pki / "n1.key").read_text()
        misplaced = run(node.NODE, "--tls-key=" + key).stdout
        self.assertIn("contains PEM text", misplaced)
        self.assertIn("my pki/n1.key", described)
        self.assertIn("my pki/n1.key", printed)
        for text in (described, printed, misplaced, n1.output(), n1.log()):
            self.assertNotIn(key.splitlines()[1], text)
            self.assertNotIn("a-secret-token", text)

    def test_status_has_the_warnings_of_all_nodes_until_their_cause_is_gone(self):
        n1 = self.start_node(*self.tls_flags("n1"), "--tls-mode=transitional", "--shards=1", "--replicas=1")
        n2 = self.start_node(*self.tls_flags("n2"), "--tls-mode=transitional", "--join=" + n1.address, name="n2")
        self.assertIn("\n  warning  TLS is transitional", n1.output())
        self.assertEqual(status(n1).node.tls_mode, "transitional")
        node.wait_until("equal warnings are merged", lambda: "nodes n1, n2: TLS is transitional" in warnings(n1))

        shutil.copy(self.pki / "n2.crt", self.pki / "saved")
        self.reissue("n2", days_ago=300, days_left=20)
        node.wait_until("a warning of the expiry", lambda: "node n2: the TLS certificate expires at" in warnings(n1))
        (self.pki / "n2.crt").write_text("not a certificate")
        node.wait_until("a warning of the file", lambda: "node n2: the TLS files cannot be reloaded" in warnings(n1))
        node.wait_until("warnings leave it healthy", lambda: status(n1).health == cluster_pb2.HEALTH_OK)
        os.replace(self.pki / "saved", self.pki / "n2.crt")
        node.wait_until("only the mode is left", lambda: len(status(n1).warnings) == 1)
        self.assertEqual(n2.log().count("the TLS certificate expires at"), 1)


class PlaintextReportsTest(node.NodeTest):
    def test_plaintext_warns_only_beyond_loopback(self):
        n1 = self.start_node("--shards=1")
        self.assertEqual((warnings(n1), status(n1).node.tls_mode), ("", "off"))
        n1.stop()
        n1.start("--advertise=127.0.0.1:0", listen="0.0.0.0:0")
        self.assertIn("\n  warning  TLS is off", n1.output())
        self.assertIn("node n1: TLS is off", warnings(n1))
        result = run(node.CLI, "--endpoint=" + n1.address.replace("0.0.0.0", "127.0.0.1"), "status")
        self.assertEqual(result.returncode, 0, result.stdout)
        self.assertIn("TLS is off", result.stdout)


class NotificationTest(node.NodeTest):
    def manager(self, address):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.settimeout(node.DEADLINE)
        manager.bind(address.replace("@", "\0"))
        return manager

    def test_a_node_that_waits_to_join_ends_its_start_and_reports_when_it_serves(self):
        address = "@troupe-test-" + os.urandom(8).hex()
        manager, seed = self.manager(address), node.lasting_address()
        n2 = self.start_node("--join=" + seed, name="n2", await_ready=False,
                             env=node.clean_environment(NOTIFY_SOCKET=address))
        self.assertEqual(manager.recv(4096), b"READY=1\nSTATUS=node n2 is running and waiting to join a cluster")
        self.start_node("--shards=1", listen=seed)
        while b" serves at " not in (message := manager.recv(4096)):
            self.assertRegex(message, rb"\AREADY=1\nSTATUS=[^\n]+\Z")
        self.assertRegex(message, rb"\AREADY=1\nSTATUS=node n2 serves at 127\.0\.0\.1:\d+\Z")
        self.assertTrue(n2.output().endswith("\nready\n"))
        self.assertEqual(n2.stop()[0], 0)
        self.assertEqual([manager.recv(4096), manager.recv(4096)], [b"STOPPING=1", b"STATUS=the node stops"])

    def test_a_node_that_waits_to_create_a_cluster_ends_its_start(self):
        address = "@troupe-test-" + os.urandom(8).hex()
        manager, seeds = self.manager(address), [node.lasting_address() for _ in range(3)]
        self.start_node("--join=" + ",".join(seeds), "--bootstrap-expect=3", listen=seeds[0], await_ready=False,
                        env=node.clean_environment(NOTIFY_SOCKET=address))
        self.assertRegex(manager.recv(4096), rb"\AREADY=1\nSTATUS=node n1 is running and waiting to create or join")

    def test_a_full_queue_neither_blocks_the_node_nor_loses_its_readiness(self):
        # The test's own directory may be too long for a socket's address.
        directory = os.open(self.directory, os.O_RDONLY)
        self.addCleanup(os.close, directory)
        path = f"/proc/{os.getpid()}/fd/{directory}/notify"
        manager = self.manager(path)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other, contextlib.suppress(BlockingIOError):
            while True:
                other.sendto(b"filler", socket.MSG_DONTWAIT, path)
        n1 = self.start_node("--shards=1", env=node.clean_environment(NOTIFY_SOCKET=path))
        node.wait_until("the node finds the queue full", lambda: "cannot notify the service manager" in n1.log())
        while (message := manager.recv(4096)) == b"filler":
            pass
        self.assertTrue(message.startswith(b"READY=1\n"), message)


if __name__ == "__main__":
    claims.main()
