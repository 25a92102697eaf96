"""Hosts in network namespaces, with the test process as their router. It needs iproute2, but not root."""

import os
import subprocess
import sys

import node


def become_router(*unshare_flags):
    """Starts the test again in a network that has no other host."""
    if "TROUPE_TEST_ROUTER" not in os.environ:
        os.environ["TROUPE_TEST_ROUTER"] = "1"
        os.execvp("unshare", ["unshare", "--user", "--map-root-user", "--net", *unshare_flags,
                              sys.executable, *sys.argv])


def ip(command, inside=()):
    subprocess.run([*inside, "/usr/sbin/ip", *command.split()], check=True)


def with_hosts_file(inside, path, lines):
    """Extends a host's command prefix, so that its programs find these lines in /etc/hosts. Writes them to `path`."""
    path.write_text("127.0.0.1 localhost\n" + lines)
    return [*inside, "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(path)]


class Network:
    """Lasts as long as the test case. The test itself reaches every host, whatever is dropped between them."""

    def __init__(self, test):
        assert "TROUPE_TEST_ROUTER" in os.environ, "call become_router first, or this would change the real network"
        self._test = test
        self._rules = []
        test.addCleanup(self.heal)
        with open("/proc/sys/net/ipv4/ip_forward", "w") as forwarding:
            forwarding.write("1")

    def add_host(self, number):
        """Returns the command prefix that runs a program on a new host with the address 10.0.NUMBER.2."""
        holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
        self._test.addCleanup(holder.communicate)
        namespace = f"/proc/{holder.pid}/ns/net"
        node.wait_until("the namespace exists", lambda: os.readlink(namespace) != os.readlink("/proc/self/ns/net"))
        inside = ["nsenter", "--net=" + namespace]
        ip(f"link add to{number} type veth peer name eth0 netns {holder.pid}")
        # The kernel frees a namespace's links late, and the next case needs their names.
        self._test.addCleanup(ip, f"link delete to{number}")
        ip(f"address add 10.0.{number}.1/24 dev to{number}")
        ip(f"link set to{number} up")
        for command in (f"address add 10.0.{number}.2/24 dev eth0", "link set eth0 up", "link set lo up",
                        f"route add default via 10.0.{number}.1"):
            ip(command, inside)
        return inside

    def drop(self, source, destination):
        """Drops the packets from one host to another."""
        rule = f"from 10.0.{source}.2 to 10.0.{destination}.2 blackhole"
        ip("rule add " + rule)
        self._rules.append(rule)

    def drop_large_packets(self, number, inside):
        """Silently drops the packets above 1,400 bytes that are sent to the host, as a misconfigured tunnel does."""
        # A packet that still has to be segmented would pass any link.
        ip(f"link set to{number} gso_max_segs 1")
        ip("link set eth0 mtu 1400", inside)
        # Otherwise new connections would agree on smaller packets.
        ip(f"route change default via 10.0.{number}.1 advmss 1460", inside)

    def heal(self):
        while self._rules:
            ip("rule del " + self._rules.pop())
