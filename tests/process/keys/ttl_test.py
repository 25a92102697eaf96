"""TTLs on real processes, across a loss of quorum and across restarts.

With OTHER_NODE=/path/to/troupe-node of an earlier release, the same cases test a mixed cluster, an upgrade and
a rollback.
"""

import os
import time
from unittest import mock

import claims
import grpc
import node
from troupe.kv.v1 import kv_pb2

THIS = node.NODE
OTHER = os.environ.get("OTHER_NODE", THIS)
KEYS = [b"key%d" % i for i in range(100)]


class TtlTest(node.NodeTest):
    def launch(self, target, program, *flags, **options):
        with mock.patch.object(node, "NODE", program):
            return target.start(*flags, listen=target.address or node.lasting_address(), **options)

    def cluster(self, *programs):
        # An earlier release can join only a cluster that it has created.
        first = self.launch(self.node(), OTHER)
        if programs[0] != OTHER:
            first.stop()
            self.launch(first, programs[0])
        for i, program in enumerate(programs[1:], 2):
            self.launch(self.node(f"n{i}"), program, "--join=" + first.address)
        self.await_copies(first)
        return self.nodes

    def set_keys(self, target, seconds):
        """Returns the earliest moment at which a key may expire."""
        deadline = time.monotonic() + seconds
        for key in KEYS:
            target.kv.Set(kv_pb2.SetRequest(key=key, value=b"v", ttl_ms=seconds * 1000), timeout=node.DEADLINE)
        return deadline

    def remaining(self, target):
        """The seconds that are left, for each key that exists."""
        calls = [target.kv.Get.future(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE) for key in KEYS]
        return [call.result().ttl_ms / 1000 for call in calls if call.code() != grpc.StatusCode.NOT_FOUND]

    def assert_expiry_not_before(self, target, deadline):
        def all_expired():
            left = len(self.remaining(target))
            if left < len(KEYS):
                self.assertGreaterEqual(time.monotonic(), deadline, f"only {left} keys are left")
            return left == 0

        node.wait_until("the keys expire", all_expired)

    def test_a_node_that_ran_without_a_quorum_does_not_shorten_later_ttls(self):
        n1, n2, n3 = self.cluster(THIS, THIS, OTHER)
        n1.kill()
        n2.kill()
        alone_until = time.monotonic() + 10
        node.wait_until("n3 has run alone", lambda: time.monotonic() > alone_until)
        n3.pause()
        self.launch(n1, THIS)
        self.launch(n2, THIS)
        deadline = self.set_keys(n1, 15)
        n3.resume()
        self.await_copies(n1)
        n2.kill()  # n3 could now win the elections
        self.assert_expiry_not_before(n1, deadline)

    def test_deadlines_survive_rolling_restarts(self):
        nodes = self.cluster(OTHER, OTHER, OTHER)
        deadline = self.set_keys(nodes[0], 600)
        latest = time.monotonic() + 600
        for program in THIS, OTHER:
            for each in nodes:
                each.stop()
                self.await_copies(self.launch(each, program))
                asked = time.monotonic()
                left = self.remaining(each)
                self.assertEqual(len(left), len(KEYS))
                self.assertGreater(time.monotonic() + min(left), deadline - 0.1)
                self.assertLess(asked + max(left), latest + 2)

    def test_an_idle_node_remembers_the_time_that_has_passed(self):
        n1 = self.launch(self.node(), OTHER)
        deadline = self.set_keys(n1, 15)
        for program, left in (THIS, 11), (THIS, 7), (OTHER, 3):
            node.wait_until("time has passed", lambda left=left: max(self.remaining(n1)) < left)
            n1.kill()
            self.assertLess(max(self.remaining(self.launch(n1, program))), left + 2)
        self.assert_expiry_not_before(n1, deadline)


if __name__ == "__main__":
    claims.main()
