"""The base of the tests that run workloads while nodes are killed, paused, partitioned, added and removed.

The seed fixes the faults and each client's choices, but not the timing. Repeat one with --test_arg=--seed=N.
"""

import argparse
import os
import random
import time

import node
import routed_network
from coordination_client import FailoverClient
from coordination_workloads import WorkloadTest
from scale_cluster import MOVES_DEADLINE
from troupe.cluster.v1 import cluster_pb2

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))
ARGUMENTS.add_argument("--rounds", type=int, default=1, help="repeats the faults before and after the moves")

SHARDS = 6
# Long enough for an election, and for a lease to expire.
FAULT_SECONDS = (2.0, 4.0)
# About the time of one split of a small shard.
SPLIT_SECONDS = 0.5


def host_of(member):
    return int(member.name[1:])


class NemesisTest(WorkloadTest):
    def setUp(self):
        super().setUp()
        self.options = ARGUMENTS.parse_args()
        self.rng = random.Random(self.options.seed)
        self.network = routed_network.Network(self)
        self._hosts = {}
        for _ in range(3):
            self.add_node()
        self.await_balance()
        self.client = FailoverClient(*self.client_arguments())

    def circumstances(self):
        return f"{super().circumstances()}seed {self.options.seed}"

    def add_node(self):
        added = self.node(f"n{len(self.nodes) + 1}")
        self._hosts[added.name] = self.network.add_host(host_of(added))
        self.restart(added)
        self.add_channel(added)
        return added

    def flags_of(self, member):
        """Further flags for each start of a node."""
        return []

    def restart(self, stopped, **options):
        others = ",".join(each.address for each in self.running() if each.address)
        first = stopped.process is None
        flags = [] if not first else ["--join=" + others] if others else [f"--shards={SHARDS}"]
        # With the least memory, logs are short, so replicas soon need snapshots.
        stopped.start("--memory=256MiB", *flags, *self.flags_of(stopped), listen=f"10.0.{host_of(stopped)}.2:7101",
                      tracer=self._hosts[stopped.name], **options)

    def truncate_logs(self):
        """Writes so much that new replicas get snapshots. Call it before watching, or it would fill the history."""
        for i in range(120):
            self.client.set(b"ballast%d" % i, os.urandom(256 << 10))
            self.client.delete(b"ballast%d" % i)
        self.acknowledged.clear()

    def _last_a_while(self):
        time.sleep(self.rng.uniform(*FAULT_SECONDS))

    def _recover(self):
        """Waits until the cluster can lose a node again, and has served the clients for a moment."""
        served = len(self.acknowledged) + 50
        self.await_condition("writes succeed", lambda: len(self.acknowledged) >= served)
        self.await_condition("one node may fail", lambda: self.status().nodes_may_fail == 1)

    def kill(self, victim):
        victim.kill()
        self._last_a_while()
        self.restart(victim)

    def kill_all(self, _):
        victims = self.running()
        for victim in victims:
            victim.kill()
        for victim in victims:
            self.restart(victim)

    def pause(self, victim):
        victim.pause()
        self._last_a_while()
        victim.resume()

    def cut_off(self, victim):
        for other in self.running():
            if other is not victim:
                self.network.drop(host_of(victim), host_of(other))
                self.network.drop(host_of(other), host_of(victim))

    def isolate(self, victim):
        self.cut_off(victim)
        self._last_a_while()
        self.network.heal()

    def break_one_link(self, victim):
        other = self.rng.choice([each for each in self.running() if each is not victim])
        self.network.drop(host_of(victim), host_of(other))
        self._last_a_while()
        self.network.heal()

    def inject(self, fault, victim):
        print(f"{time.strftime('%T')} {fault.__name__} {victim.name}")
        fault(victim)
        self._recover()

    def _inject_shuffled(self, faults):
        for fault in self.rng.sample(faults * self.options.rounds, len(faults) * self.options.rounds):
            self.inject(fault, self.rng.choice(self.running()))

    def inject_faults_during_splits(self):
        """Starts each fault at a random moment of three splits, which must then finish."""
        self._recover()
        shards = len(self.shards())
        faults = [self.kill, self.kill, self.kill_all, self.pause, self.isolate, self.isolate, self.break_one_link]
        for fault in self.rng.sample(faults * self.options.rounds, len(faults) * self.options.rounds):
            shards += 3
            self.troupe("rebalance", f"--shards={shards}", "--timeout=30s")
            time.sleep(self.rng.uniform(0, SPLIT_SECONDS))
            self.inject(fault, self.rng.choice(self.running()))
            self.await_placement("the splits have finished", lambda now, wanted=shards: now.shards == wanted)

    def inject_faults(self):
        """Runs every kind of fault, and replaces a node in between."""
        self._recover()
        self._inject_shuffled([self.kill, self.pause, self.isolate, self.break_one_link])
        leaving = self.rng.choice(self.running())
        added = self.add_node()
        print(f"{time.strftime('%T')} {added.name} replaces {leaving.name}")
        self.await_placement("a replica has moved", lambda now: any(
            each.name == added.name and each.replicas for each in now.nodes))
        self.troupe("decommission", leaving.name, "--no-wait", "--timeout=30s")
        events = added.cluster.ListEvents(cluster_pb2.ListEventsRequest(node=added.name), timeout=node.DEADLINE).events
        self.assertIn(cluster_pb2.EVENT_KIND_SNAPSHOT, [event.kind for event in events])
        self.kill(self.rng.choice([each for each in self.running() if each is not leaving]))
        self.assertEqual(leaving.wait(MOVES_DEADLINE), 0)
        del self.channels[host_of(leaving) - 1]
        self._recover()
        self._inject_shuffled([self.kill_all, self.pause, self.isolate])
