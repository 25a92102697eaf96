"""Three storage nodes and many application nodes start at once on two cores, and none is declared dead.

It needs the optimized build and an idle machine, because the nodes themselves keep both cores busy.
"""

import argparse
import os
import re
import time

import claims
import node
from scale_cluster import ScaleTest

ARGUMENTS = argparse.ArgumentParser(add_help=False)
ARGUMENTS.add_argument("--nodes", type=int, default=36)

CALCULATOR = os.path.join(node.RUNFILES, "apps/examples/calculator")
STORAGE_NODES = 3
CORES = 2
SETTLES_WITHIN = 120.0
DEATH = r"node \S+ at \S+ is dead"


class ManyNodesTest(ScaleTest):
    def start_at_once(self, count):
        addresses = [node.lasting_address() for _ in range(count)]
        for i, address in enumerate(addresses):
            self.start_node("--shards=12" if i == 0 else "--join=" + addresses[0],
                            "--storage=" + ("on" if i < STORAGE_NODES else "off"),
                            name=f"n{i + 1}", listen=address, program=CALCULATOR, await_ready=False)
        for each in self.nodes:
            each.await_ready()

    def deaths(self):
        return [f"{each.name}: {death}" for each in self.nodes for death in re.findall(DEATH, each.log())]

    def has_settled(self):
        """Whether the replicas are in place, and no suspicion is left that could still become a death."""
        time.sleep(1)  # frequent polls would take the cores from the nodes
        self.assertEqual(self.deaths(), [])
        status = self.status()
        everybody = {each.name: "ALIVE" for each in self.nodes}
        return (status.balanced and status.nodes_may_fail == 1 and not status.problems
                and all(each.members() == everybody for each in self.nodes))

    def test_nodes_that_start_at_once_declare_nobody_dead(self):
        count = ARGUMENTS.parse_known_args()[0].nodes
        # The nodes inherit the affinity.
        os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:CORES])
        began = time.monotonic()
        self.start_at_once(count)
        print(f"{count} nodes are ready after {time.monotonic() - began:.1f} s")
        node.wait_until("the cluster has settled", self.has_settled, SETTLES_WITHIN)
        print(f"they have settled after {time.monotonic() - began:.1f} s")
        self.write({b"key%d" % i: b"value" for i in range(48)})
        self.assert_serves(self.nodes[-1])
        self.assertEqual(self.deaths(), [])

        # A real death is still declared, in the words that this test looks for.
        killed = self.nodes[-1]
        killed.kill()
        death = f"n1: node {killed.name} at {killed.address} is dead"
        node.wait_until("n1 reports the death", lambda: death in self.deaths(), SETTLES_WITHIN)


if __name__ == "__main__":
    claims.main()
