"""Nodes that move to new IP addresses find each other while their names still lead to the old ones.

The hosts are network namespaces, and a hosts file stands for a DNS cache that never expires."""

import pathlib
import subprocess
import unittest

import claims
import node
import routed_network

NAMES = ("db1", "db2", "db3")
HOSTS = range(1, 7)


class StaleNamesTest(node.NodeTest):
    def setUp(self):
        claims.require_tmpfs()
        super().setUp()
        self.network = routed_network.Network(self)
        self.certs = pathlib.Path(self.directory, "certs")
        subprocess.run([node.CLI, "certs", self.certs, *NAMES, *(f"--host=10.0.{host}.2" for host in HOSTS)],
                       check=True, capture_output=True, env=node.clean_environment())
        self.hosts = {}
        self.places = {}  # by node: the number of its host
        self.by_name = {name: self.node(name) for name in NAMES}
        for number, name in enumerate(NAMES, 1):
            self.start_on(number, name)
        self.await_synced(*NAMES)
        self.troupe("db1", "set", "a", "kept")

    def tls_flags(self, name):
        return [f"--tls-ca={self.certs}/ca.crt", f"--tls-cert={self.certs}/{name}.crt",
                f"--tls-key={self.certs}/{name}.key"]

    def start_on(self, number, name, seeds=NAMES):
        """Whatever the node's host is, the names lead to the hosts 1 to 3."""
        if number not in self.hosts:
            lines = "".join(f"10.0.{number}.2 {each}\n" for number, each in enumerate(NAMES, 1))
            self.hosts[number] = routed_network.with_hosts_file(
                self.network.add_host(number), pathlib.Path(self.directory, f"{number}.hosts"), lines)
        self.places[name] = number
        self.by_name[name].start(f"--advertise={name}:7101", "--join=" + ",".join(seed + ":7101" for seed in seeds),
                                 "--bootstrap-expect=3", "--metrics-listen=[::]:7401", *self.tls_flags(name),
                                 listen="[::]:7101", tracer=self.hosts[number], await_ready=False)

    def stop(self, name):
        """As in Kubernetes, the address then drops all packets."""
        self.by_name[name].stop()
        for source in HOSTS:
            self.network.drop(source, self.places[name])

    def await_synced(self, *names):
        def synced(name):
            asked = self.by_name[name]
            asked.http_address = f"10.0.{self.places[name]}.2:7401"
            try:
                return asked.http("/readyz?synced")[0] == 200
            except ConnectionError:
                return False

        for name in names:
            node.wait_until(f"{name} is synced", lambda name=name: synced(name))

    def troupe(self, name, *arguments):
        done = subprocess.run([node.CLI, f"--endpoint=10.0.{self.places[name]}.2:7101", *self.tls_flags("admin"),
                               *arguments], check=False, capture_output=True, text=True,
                              env=node.clean_environment(), timeout=2 * node.DEADLINE)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def assert_serves(self, name):
        self.troupe(name, "status", "--wait=healthy", "--timeout=30s")
        self.assertEqual(self.troupe(name, "get", "a"), "kept\n")

    def test_two_nodes_that_have_moved_keep_the_quorum_without_the_third(self):
        for number, name in ((4, "db1"), (5, "db2")):
            self.stop(name)
            self.start_on(number, name)
            self.await_synced(name)
        self.assert_serves("db1")
        self.stop("db3")
        for key in range(20):
            self.troupe("db2", "set", str(key), "written", "--timeout=30s")

    def test_a_node_may_get_the_previous_address_of_another(self):
        for number, name in ((4, "db1"), (1, "db2")):
            self.by_name[name].stop()
            self.start_on(number, name)
            self.await_synced(name)
        self.assert_serves("db2")

    def test_one_seed_with_a_fixed_address_is_enough_when_all_nodes_have_moved(self):
        for name in NAMES:
            self.stop(name)
        for number, name in enumerate(NAMES, 4):
            self.start_on(number, name, seeds=("10.0.4.2", "db2", "db3"))
        self.await_synced(*NAMES)
        self.assert_serves("db3")
        # db1 has itself among its seeds, under another name.
        self.assertNotIn("db1 itself", self.by_name["db1"].log())


if __name__ == "__main__":
    try:
        claims.require_tmpfs()
        routed_network.become_router()
    except unittest.SkipTest:
        pass  # each case then reports the missing privilege
    claims.main()
