"""Emulated arm64 nodes, by themselves and with amd64 nodes. Run it with ./run long arm64."""

import os
import random
import subprocess
import time

import claims
import node
from coordination_client import DirectClient, increment
from formats_test import add

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

ARM64 = os.path.join(os.environ["PROGRAMS_UNDER_TEST"], "troupe-node")
ARM64_CLI = os.path.join(os.environ["PROGRAMS_UNDER_TEST"], "troupe")
AMD64 = os.path.join(node.RUNFILES, "apps/troupe-node")
# Bytes from 0x80 on are negative as a char on amd64, and positive on arm64.
KEYS = [b"key/" + bytes([byte]) * (1 + byte % 40) for byte in range(1, 256, 3)]
ACCOUNTS = [b"account/%d" % i for i in range(4)]


class Arm64Test(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.expected = {}
        self.rounds = 0

    def start(self, member, program, *flags):
        return member.start(*flags, program=program, listen=member.address or node.lasting_address())

    def await_copies(self, asked):
        """Under emulation, snapshots can take minutes, and asking for the status without a pause would delay them."""
        def replicated():
            time.sleep(0.5)
            return asked.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).nodes_may_fail == 1

        node.wait_until("one node may fail", replicated, deadline=10 * node.DEADLINE)

    def write(self, member):
        """Writes a third of the keys, commits a transaction across shards, and calls a durable actor."""
        self.rounds += 1
        for key in KEYS[self.rounds % 3::3]:
            self.expected[key] = key + b" of round %d" % self.rounds
            member.kv.Set(kv_pb2.SetRequest(key=key, value=self.expected[key]), timeout=node.DEADLINE)
        DirectClient(member.channel).txn(*map(increment, ACCOUNTS))
        self.assertEqual(add(member, "Grüße", 1), self.rounds)

    def assert_has_all_writes(self, member):
        listed = member.kv.List(kv_pb2.ListRequest(prefix=b"key/", page_size=1000), timeout=node.DEADLINE)
        self.assertEqual([(entry.key, entry.value) for entry in listed.entries], sorted(self.expected.items()))
        # Unlike a listing, a read finds its key only if this node computes the same slot as the writer.
        for key, value in self.expected.items():
            self.assertEqual(member.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value, value)
        balances = DirectClient(member.channel).get_together(ACCOUNTS)
        self.assertEqual([int(each.value) for each in balances], [self.rounds] * len(ACCOUNTS))
        self.assertEqual(add(member, "Grüße", 0), self.rounds)

    def assert_replicas_agree(self, member):
        done = subprocess.run([ARM64_CLI, "--endpoint=" + member.address, "--timeout=60s", "verify", "--full"],
                              capture_output=True, text=True, env=node.clean_environment(), timeout=4 * node.DEADLINE,
                              check=False)
        self.assertEqual(done.returncode, 0, done)

    def check_each_node_may_be_killed(self, members, programs):
        for i, (victim, program) in enumerate(zip(members, programs, strict=True)):
            survivor = members[i - 1]
            self.await_copies(survivor)
            self.write(victim)
            victim.kill()
            node.wait_until("the death is detected", lambda s=survivor, v=victim: s.members()[v.name] == "DEAD")
            self.assert_has_all_writes(survivor)
            self.write(survivor)
            self.start(victim, program)
            self.await_copies(victim)
            self.assert_has_all_writes(victim)
        self.assert_replicas_agree(members[0])

    def check_mixed_cluster(self, first, others):
        seed = self.start(self.node("n1"), first)
        self.write(seed)
        # More than the log keeps, so that the other architecture gets snapshots.
        value = random.randbytes(1 << 20)
        for i in range(150):
            seed.kv.Set(kv_pb2.SetRequest(key=b"large/%d" % i, value=value), timeout=node.DEADLINE)
        members = [seed, *(self.start(self.node(name), others, "--join=" + seed.address) for name in ("n2", "n3"))]
        self.await_copies(seed)
        self.assertRegex(seed.http("/metrics")[2].decode(),
                         r'troupe_lane_bytes_total{direction="out",lane="bulk"} \d{8}')
        self.check_each_node_may_be_killed(members, [first, others, others])

    def test_three_arm64_nodes_lose_no_write_to_kill_9(self):
        members = self.start_cluster(program=ARM64)
        self.assertEqual(os.path.basename(os.readlink(f"/proc/{members[0].pid}/exe")), "qemu-aarch64")
        self.check_each_node_may_be_killed(members, [ARM64] * 3)

    def test_arm64_nodes_join_an_amd64_node(self):
        self.check_mixed_cluster(AMD64, ARM64)

    def test_amd64_nodes_join_an_arm64_node(self):
        self.check_mixed_cluster(ARM64, AMD64)

    def test_a_data_directory_moves_between_the_architectures_after_a_stop_and_a_crash(self):
        n1 = self.start(self.node(), ARM64)
        for program, crash in ((AMD64, False), (ARM64, False), (AMD64, True), (ARM64, True)):
            self.write(n1)
            if crash:
                n1.kill()
            else:
                self.assertEqual(n1.stop()[0], 0)
            self.assert_has_all_writes(self.start(n1, program))


if __name__ == "__main__":
    claims.main()
