"""Checks the history of an upgrade from OLD_RELEASE under faults. Run it with tests/process/mixed_cluster.sh."""

import os

import claims
import node
import routed_network
from coordination_history import Registers, key_groups, tagged_groups
from porcupine_history import CLIENTS, LINEARIZABLE, HistoryTest

OLD_VERSION = {"0.3": 10, "0.4": 11, "0.5": 12, "0.6": 14}[os.environ["OLD_RELEASE"]]


class RegistersOfRelease03(Registers):
    WEIGHTS = {**Registers.WEIGHTS, "get": 40, "atomic get": 0, "snapshot": 0}


class MixedHistoryTest(HistoryTest):
    def setUp(self):
        self.old_nodes = {"n1", "n3"}
        super().setUp()

    def restart(self, stopped, **options):
        program = os.environ["OLD_TROUPE_NODE"] if stopped.name in self.old_nodes else None
        super().restart(stopped, program=program, **options)

    def upgrade(self, member):
        self.old_nodes.remove(member.name)
        self.inject(self.kill, member)

    def disturb_each_node(self):
        for member in self.nodes:
            self.inject(self.pause, member)
            self.inject(self.isolate, member)
        self.inject(self.break_one_link, self.rng.choice(self.nodes))

    def test_the_history_of_an_upgrade_under_faults_is_linearizable(self):
        if OLD_VERSION == 10:
            workload, groups = RegistersOfRelease03, tagged_groups(8)
        else:
            workload, groups = Registers, key_groups(self.client)
        clients = [self.start(workload(number, groups, *self.client_arguments())) for number in range(CLIENTS)]
        self.disturb_each_node()
        self.upgrade(self.named("n3"))
        self.disturb_each_node()
        if node.NEWEST_VERSION > OLD_VERSION:
            self.assertIn("n1", self.troupe("upgrade", "finalize", code=5))
        self.upgrade(self.named("n1"))
        # From version 11 on, reads are confirmed for whole nodes.
        self.troupe("upgrade", "finalize")
        self.disturb_each_node()
        self.assert_verdict(LINEARIZABLE, "upgrade", self.finish(clients))


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
