"""Clients add to numbers while nodes die and their wall clocks jump by hours, and each increment counts once.

By hand: ./run long exactly-once --minutes=10
"""

import argparse
import os
import random
import subprocess
import sys
import time

import claims
import node

BUSY_CLIENTS = os.path.join(node.RUNFILES, "tests/process/busy-clients")
JUMPING_CLOCK = os.path.join(node.RUNFILES, "tests/process/libjumping_clock.so")
BETWEEN_KILLS = 3.0
DOWN = 1.0

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--seconds", type=float, default=30)
ARGUMENTS.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))


class ExactlyOnceTest(node.NodeTest):
    def test_every_acknowledged_increment_counts_once_while_nodes_are_killed(self):
        environment = node.clean_environment(LD_PRELOAD=JUMPING_CLOCK)
        nodes = self.start_cluster(env=environment)
        self.await_copies(nodes[0])
        chance = random.Random(OPTIONS.seed)
        clients = subprocess.Popen(
            [BUSY_CLIENTS, "increments", ",".join(each.address for each in nodes), "%d" % OPTIONS.seconds],
            stdout=subprocess.PIPE, text=True)
        self.addCleanup(clients.kill)
        kills = 0
        while self.goes_on(clients, BETWEEN_KILLS):
            victim = chance.choice(nodes)
            address = victim.address
            victim.kill()
            kills += 1
            self.goes_on(clients, DOWN)
            victim.start(listen=address, env=environment)
            # A second death before that would be one too many.
            self.await_copies(victim)
        seen = clients.stdout.read()
        print("seed %d, %d kills, %s" % (OPTIONS.seed, kills, " ".join(seen.split())))
        self.assertEqual(clients.returncode, 0, "a sum is wrong, or an increment ran out: see above")
        self.assertGreater(kills, 1)

    def goes_on(self, clients, seconds):
        """Waits for so long, or until the clients have ended."""
        try:
            clients.wait(seconds)
            return False
        except subprocess.TimeoutExpired:
            return True


if __name__ == "__main__":
    OPTIONS = ARGUMENTS.parse_args(sys.argv[1:])
    claims.main()
