"""Checks the history of an upgrade from the previous release under faults. Run it with ../mixed_cluster.sh."""

import os

import claims
import routed_network
from coordination_history import Registers, key_groups
from porcupine_history import CLIENTS, LINEARIZABLE, HistoryTest


class MixedHistoryTest(HistoryTest):
    def setUp(self):
        self.old_nodes = {"n1", "n3"}
        super().setUp()

    def restart(self, stopped, **options):
        if stopped.name in self.old_nodes:
            options.update(program=os.environ["OLD_PROGRAMS"] + "/troupe-node", released=True)
        super().restart(stopped, **options)

    def upgrade(self, member):
        self.old_nodes.remove(member.name)
        self.inject(self.kill, member)

    def disturb_each_node(self):
        for member in self.nodes:
            self.inject(self.pause, member)
            self.inject(self.isolate, member)
        self.inject(self.break_one_link, self.rng.choice(self.nodes))

    def test_the_history_of_an_upgrade_under_faults_is_linearizable(self):
        groups = key_groups(self.client)
        clients = [self.start(Registers(number, groups, *self.client_arguments())) for number in range(CLIENTS)]
        self.disturb_each_node()
        self.upgrade(self.named("n3"))
        self.disturb_each_node()
        self.upgrade(self.named("n1"))
        self.troupe("upgrade", "finalize")
        self.disturb_each_node()
        self.assert_verdict(LINEARIZABLE, "upgrade", self.finish(clients))


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
