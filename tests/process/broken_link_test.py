"""Three nodes in network namespaces of their own, and a router that drops one direction of one link.

It needs iproute2, and an idle machine, because it measures the time until every key is served again.
"""

import os
import subprocess
import sys
import time

import claims
import grpc
import node
from scale_cluster import ScaleTest

from troupe.kv.v1 import kv_pb2

SERVES_AGAIN_WITHIN = 3.0


def ip(command, inside=()):
    subprocess.run([*inside, "/usr/sbin/ip", *command.split()], check=True)


class BrokenLinkTest(ScaleTest):
    def add_host(self, number):
        """Returns the command prefix that runs a program on a new host with the address 10.0.NUMBER.2."""
        holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
        self.addCleanup(holder.communicate)
        namespace = f"/proc/{holder.pid}/ns/net"
        node.wait_until("the namespace exists", lambda: os.readlink(namespace) != os.readlink("/proc/self/ns/net"))
        inside = ["nsenter", "--net=" + namespace]
        ip(f"link add to{number} type veth peer name eth0 netns {holder.pid}")
        ip(f"address add 10.0.{number}.1/24 dev to{number}")
        ip(f"link set to{number} up")
        for command in (f"address add 10.0.{number}.2/24 dev eth0", "link set eth0 up", "link set lo up",
                        f"route add default via 10.0.{number}.1"):
            ip(command, inside)
        return inside

    def await_writes(self, via):
        """Returns when each key has been written through each of these nodes. A write that waits is repeated."""
        waiting = [(each, key) for each in via for key in self.keys]
        deadline = time.monotonic() + node.DEADLINE
        while waiting:
            self.assertLess(time.monotonic(), deadline, f"{len(waiting)} writes still fail")
            calls = [each.kv.Set.future(kv_pb2.SetRequest(key=key, value=self.keys[key]), timeout=0.3)
                     for each, key in waiting]
            waiting = [write for write, call in zip(waiting, calls, strict=True) if call.code() != grpc.StatusCode.OK]

    def test_all_three_nodes_serve_every_key_soon_after_one_direction_drops_packets(self):
        with open("/proc/sys/net/ipv4/ip_forward", "w") as forwarding:
            forwarding.write("1")
        for number in (1, 2, 3):
            flags = ["--join=10.0.1.2:7101"] if number > 1 else ["--shards=8"]
            self.start_node(*flags, name=f"n{number}", listen=f"10.0.{number}.2:7101", tracer=self.add_host(number))
        self.write({b"key%d" % i: b"value" for i in range(48)})
        for source, destination in ((1, 2), (3, 1), (3, 2)):
            self.await_placement("every node leads", lambda now: now.balanced and all(n.leaders for n in now.nodes))
            rule = f"from 10.0.{source}.2 to 10.0.{destination}.2 blackhole"
            ip("rule add " + rule)
            began = time.monotonic()
            self.await_writes(self.nodes)
            took = time.monotonic() - began
            print(f"n{source} to n{destination}: served again after {took:.1f} s")
            self.assertLess(took, SERVES_AGAIN_WITHIN)
            for each in self.nodes:
                self.assert_serves(each)
            ip("rule del " + rule)


if __name__ == "__main__":
    # The test process is the router, in a network that has no other host.
    if "TROUPE_TEST_ROUTER" not in os.environ:
        os.environ["TROUPE_TEST_ROUTER"] = "1"
        os.execvp("unshare", ["unshare", "--user", "--map-root-user", "--net", sys.executable, *sys.argv])
    claims.main()
