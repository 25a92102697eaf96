"""A node listens beyond loopback only on purpose, and says so when it is on loopback by mistake.

The hosts are network namespaces, so no port is open on the real network."""

import os
import pathlib
import re
import shlex
import subprocess
import sys
import unittest

import claims
import node
import routed_network

USAGE = 2


class HostsCase(node.NodeTest):
    def setUp(self) -> None:
        claims.require_tmpfs()
        super().setUp()
        self.network = routed_network.Network(self)

    def execute(self, *command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                              cwd=self.directory, env=node.clean_environment(), timeout=node.DEADLINE)

    def status(self, host: list[str], endpoint: str) -> str:
        return " ".join(self.execute(*host, node.CLI, "--endpoint=" + endpoint, "status").stdout.split())

    def await_status(self, host: list[str], endpoint: str, text: str) -> str:
        def matching() -> str:
            status = self.status(host, endpoint)
            return status if text in status else ""

        return str(node.wait_until(f"status at {endpoint} says: {text}", matching))

    def with_hosts_file(self, host: list[str], name: str, lines: str) -> list[str]:
        return routed_network.with_hosts_file(host, pathlib.Path(self.directory, name + ".hosts"), lines)


class OpenListenTest(HostsCase):
    def test_a_node_without_tls_does_not_listen_beyond_loopback(self) -> None:
        host = self.network.add_host(1)
        for listen in ("0.0.0.0:7101", "[::]:7101", "10.0.1.2:7101"):
            for command in (["init"], ["--join=10.0.1.2:7102"]):
                done = self.execute(*host, node.NODE, *command, "--listen=" + listen)
                self.assertEqual(done.returncode, USAGE, done.stdout)
                self.assertIn("--tls-mode=off", done.stdout)
        self.assertEqual(os.listdir(self.directory), [])

    def test_the_commands_in_the_error_start_a_node_that_admits_no_stranger(self) -> None:
        host = self.network.add_host(1)
        n1 = self.start_node(listen="10.0.1.2:7101", tracer=host)
        self.assertIn("TLS is off", self.status([], n1.address))
        self.assertEqual(self.execute(node.CLI, "--endpoint=" + n1.address, "set", "a", "kept").returncode, 0)
        n1.stop()

        error = self.execute(*host, node.NODE, "--data-dir=" + n1.data_dir, "--listen=10.0.1.2:7101").stdout
        create, _, start = (line.split() for line in re.findall(r"^ +(troupe.*)", error, re.MULTILINE))
        self.assertEqual(self.execute(node.CLI, *create[1:]).returncode, 0)
        self.assertEqual(start[:4], ["troupe-node", "--name=n1", "--data-dir=" + n1.data_dir, "--listen=10.0.1.2:7101"])
        n1.start(*start[4:], listen="10.0.1.2:7101", tracer=host, cwd=self.directory)

        cli = [node.CLI, "--endpoint=" + n1.address, "--tls-ca=certs/ca.crt"]
        admin = ["--tls-cert=certs/admin.crt", "--tls-key=certs/admin.key"]
        self.assertEqual(self.execute(*cli, *admin, "get", "a").stdout, "kept\n")
        self.assertNotEqual(self.execute(*cli, "auth", "user", "add", "stranger", "--role=admin").returncode, 0)

    def test_the_commands_in_the_error_are_enough_on_a_fresh_directory(self) -> None:
        host = self.network.add_host(1)
        error = self.execute(*host, node.NODE, "--listen=0.0.0.0:7101").stdout
        # The host's name stands for the address at which it is reached.
        lines = re.findall(r"^ +(troupe.*)", error.replace("$(hostname)", "10.0.1.2"), re.MULTILINE)
        create, init, start = (shlex.split(line) for line in lines)
        self.assertEqual(self.execute(node.CLI, *create[1:]).returncode, 0)
        done = self.execute(*host, node.NODE, *init[1:])
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual(start[1:], init[2:])
        # Unlike the fixture, this runs no init of its own.
        with subprocess.Popen([*host, node.NODE, *start[1:]], cwd=self.directory,
                              env=node.clean_environment(), stdout=subprocess.DEVNULL) as started:
            try:
                status = self.execute(node.CLI, "--endpoint=10.0.1.2:7101", "--tls-ca=certs/ca.crt",
                                      "--tls-cert=certs/admin.crt", "--tls-key=certs/admin.key", "status",
                                      "--wait=healthy", "--timeout=25s")
            finally:
                started.kill()
        self.assertEqual(status.returncode, 0, status.stdout)
        self.assertIn("`troupe-node init`", error.partition("--tls-mode=off")[2])

    def test_a_node_that_joins_is_not_told_to_create_a_cluster(self) -> None:
        done = self.execute(*self.network.add_host(1), node.NODE, "--listen=0.0.0.0:7101", "--join=10.0.1.2:7102")
        self.assertEqual(done.returncode, USAGE, done.stdout)
        self.assertNotIn("init", done.stdout)


# Runs a program as on a kernel without IPv6. The seccomp filter fails socket(AF_INET6, ...) with EAFNOSUPPORT.
WITHOUT_IPV6 = """
import ctypes, errno, os, platform, socket, struct, sys
LOAD, SKIP_UNLESS, RETURN, ERRNO, ALLOW = 0x20, 0x15, 0x06, 0x50000, 0x7FFF0000
socket_call = {"x86_64": 41, "aarch64": 198}[platform.machine()]
steps = [(LOAD, 0, 0, 0), (SKIP_UNLESS, 0, 3, socket_call), (LOAD, 0, 0, 16), (SKIP_UNLESS, 0, 1, socket.AF_INET6),
         (RETURN, 0, 0, ERRNO | errno.EAFNOSUPPORT), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
PR_SET_SECCOMP, FILTER = 22, 2
assert ctypes.CDLL(None).prctl(PR_SET_SECCOMP, FILTER, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""


class BothFamiliesTest(HostsCase):
    PORTS = (7101, 7401, 2379)

    def start_on_all_interfaces(self, host: list[str]) -> node.Node:
        return self.start_node("--shards=1", "--advertise=10.0.1.2:7101", "--metrics-listen=[::]:7401",
                               "--etcd-listen=[::]:2379", listen="[::]:7101", tracer=host)

    def assert_accepts(self, host: list[str], address: str) -> None:
        connect = f"import socket; [socket.create_connection(('{address}', port)) for port in {self.PORTS}]"
        done = self.execute(*host, sys.executable, "-c", connect)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_every_port_takes_both_families_whatever_the_machine_prefers(self) -> None:
        host = self.network.add_host(1)
        subprocess.run([*host, "sh", "-c", "echo 1 >/proc/sys/net/ipv6/bindv6only"], check=True)
        self.start_on_all_interfaces(host)
        self.assert_accepts(host, "::1")
        self.assert_accepts([], "10.0.1.2")

    def test_a_machine_without_ipv6_gets_ipv4(self) -> None:
        n1 = self.start_on_all_interfaces([*self.network.add_host(1), sys.executable, "-c", WITHOUT_IPV6])
        self.assertEqual(n1.address, "0.0.0.0:7101")
        self.assert_accepts([], "10.0.1.2")


class LoopbackByMistakeTest(HostsCase):
    def test_nodes_whose_own_names_are_on_loopback_say_so_while_they_wait(self) -> None:
        numbers = (1, 2, 3)
        hosts = []
        for number in numbers:
            lines = "".join(f"{'127.0.1.1' if each == number else f'10.0.{each}.2'} db{each}\n" for each in numbers)
            hosts.append(self.with_hosts_file(self.network.add_host(number), f"db{number}", lines))
            # The last one waits in another way than by an election.
            self.start_node("--join=db1:7101,db2:7101,db3:7101", *(["--bootstrap-expect=3"] if number < 3 else []),
                            name=f"db{number}", listen=f"db{number}:7101", tracer=hosts[-1], await_ready=False)
        for member, host in zip(self.nodes, hosts, strict=True):
            cause = f"{member.name} in --listen resolves to the loopback address 127.0.1.1"
            member.await_log(cause)
            self.assertIn("--listen=0.0.0.0:7101", self.await_status(host, member.name + ":7101", cause))

    def test_a_node_that_joins_without_listen_is_warned_and_no_other_node_is_blamed(self) -> None:
        n1 = self.start_node("--shards=1", listen="10.0.1.2:7101", tracer=self.network.add_host(1))
        host2, host3 = self.network.add_host(2), self.network.add_host(3)
        cause = "--listen is the loopback address 127.0.0.1"
        n2 = self.start_node("--join=" + n1.address, name="n2", listen="127.0.0.1:7101", tracer=host2)
        n2.await_log(cause)
        n1.await_log("node n2 advertises the loopback address 127.0.0.1:7101")
        self.await_status([], n1.address, "node n2: " + cause)

        self.start_node("--join=" + n1.address, name="n3", listen="127.0.0.1:7101", tracer=host3, await_ready=False)
        n1.await_log("node n3 advertises the loopback address 127.0.0.1:7101")
        self.assertNotIn("node n2 is connected as", self.await_status(host3, "127.0.0.1:7101", cause))

        self.nodes[-1].kill()
        n2.stop()
        n2.start("--join=" + n1.address, listen="10.0.2.2:7101", tracer=host2)
        healthy = self.execute(node.CLI, "--endpoint=" + n1.address, "status", "--wait=healthy", "--timeout=25s")
        self.assertEqual(healthy.returncode, 0, healthy.stdout)
        self.assertNotIn("loopback address", healthy.stdout)

    def test_a_loopback_address_in_advertise_is_named(self) -> None:
        n1 = self.start_node("--shards=1", listen="10.0.1.2:7101", tracer=self.network.add_host(1))
        self.start_node("--join=" + n1.address, "--advertise=127.0.0.1:7101", name="n2", listen="0.0.0.0:7101",
                        tracer=self.network.add_host(2))
        status = self.await_status([], n1.address, "node n2: the node advertises the loopback address 127.0.0.1")
        self.assertIn("--advertise", status)

    def test_nodes_that_can_reach_each_other_are_not_warned(self) -> None:
        # n1 advertises a name that is on loopback only on its own host, and n2 has its seed on its own host.
        host1 = self.with_hosts_file(self.network.add_host(1), "db1", "127.0.1.1 db1\n")
        host2 = self.with_hosts_file(self.network.add_host(2), "db2", "10.0.1.2 db1\n")
        n1 = self.start_node("--shards=1", "--advertise=db1:7101", listen="0.0.0.0:7101", tracer=host1)
        n2 = self.start_node("--join=10.0.1.2:7101", name="n2", listen="127.0.0.1:7102", tracer=host1)
        self.assertNotIn("loopback address", self.status([], "10.0.1.2:7101") + n2.log())
        # Only n2 is out of reach for a node on another host.
        self.start_node("--join=db1:7101", name="n3", listen="10.0.2.2:7101", tracer=host2)
        status = self.await_status([], "10.0.1.2:7101", "node n2: --listen is the loopback address")
        self.assertEqual(status.count("loopback address"), 1, status + n1.log())


if __name__ == "__main__":
    try:
        claims.require_tmpfs()
        routed_network.become_router()
    except unittest.SkipTest:
        pass  # each case then reports the missing privilege
    claims.main()
