"""A node that has lost its disk fetches all of its data anew, while either end is killed again and again, and while others
write."""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys

import claims
import node

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

GOOD_CLIENTS = os.path.join(node.RUNFILES, "tests/process/good-clients")
VALUE_BYTES = 256 << 10
KILLS = 5  # as often at each end
# While copies are made, the slowest of a hundred writes takes at most this many times as long as before, or --quick-ms.
SLOWER_AT_MOST = 2

ARGUMENTS = argparse.ArgumentParser(add_help=False)
ARGUMENTS.add_argument("--megabytes", type=int, default=80)
# `./run long snapshots` asks for 20. Slow machines run the gate, too.
ARGUMENTS.add_argument("--quick-ms", type=int, default=80)


class SnapshotsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.megabytes = options.megabytes
        # So much in a second that all of it takes half a minute, and at most the default.
        self.rate = "--snapshot-rate=%dMiB" % min(64, max(1, self.megabytes // 30))
        self.n1 = self.start_node(self.rate, listen=node.lasting_address())
        self.n2, self.n3 = [self.start_node(self.rate, "--join=" + self.n1.address, name=name,
                                            listen=node.lasting_address()) for name in ("n2", "n3")]
        self.await_copies(self.n1)
        # The nodes keep the last 64 MiB in their logs. What is older comes to a new copy as a snapshot.
        self.values = [os.urandom(VALUE_BYTES) for _ in range(7)]
        self.keys = self.megabytes * 4
        waiting = []
        for i in range(self.keys):
            request = kv_pb2.SetRequest(key=b"big%d" % i, value=self.values[i % 7])
            waiting.append(self.n1.kv.Set.future(request, timeout=node.DEADLINE))
            if len(waiting) == 16:
                waiting.pop(0).result()
        for call in waiting:
            call.result()

    def restart(self, target):
        address = target.address
        target.kill()
        target.start(self.rate, "--join=" + self.n1.address, listen=address)

    def lose_disk(self):
        address = self.n3.address
        self.n3.kill()
        shutil.rmtree(self.n3.data_dir)
        self.n3.start(self.rate, "--join=" + self.n1.address, listen=address)

    def fetched(self):
        """The bytes of keys and values that n3 has on its disk."""
        state = os.path.join(self.n3.data_dir, "state")
        try:
            return sum(os.path.getsize(os.path.join(state, name)) for name in os.listdir(state) if name.endswith(".sst"))
        except FileNotFoundError:  # a file that is not needed any more is gone in between
            return 0

    def received(self):
        """The bytes of snapshots that n3 has received since its start."""
        return self.n3.metric('troupe_lane_bytes_total{direction="in",lane="bulk"}')

    def assert_whole(self):
        """Everything is there, and n3 alone has what n1 does not."""
        self.n1.kill()
        for i in range(self.keys):
            got = self.n3.kv.Get(kv_pb2.GetRequest(key=b"big%d" % i), timeout=node.DEADLINE)
            self.assertTrue(got.value == self.values[i % 7], "big%d is another value" % i)

    def test_a_copy_is_whole_in_the_end_though_each_end_is_killed_five_times(self):
        self.lose_disk()
        part = self.megabytes * (1 << 20) // (3 * KILLS)
        node.wait_until("there is a table to resume from", lambda: self.fetched() > part)
        for i in range(2 * KILLS):
            # The tables would not show the progress: they grow in large steps, and compactions shrink them.
            before = self.received()
            node.wait_until("more has come", lambda: self.received() > before + part / 2)
            target = self.n3 if i % 2 else self.n2
            print("%s is killed when n3 has %d MB" % (target.name, self.fetched() // 1000000))
            self.restart(target)
        node.wait_until("n1 counts the copies", lambda: self.n1.members()["n3"] == "ALIVE")
        self.await_copies(self.n1)
        self.assert_whole()

    def test_writes_are_as_fast_as_before_while_a_copy_is_made(self):
        clients = subprocess.Popen([GOOD_CLIENTS, ",".join([self.n1.address, self.n2.address])], text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(clients.wait)
        self.addCleanup(clients.kill)

        def slowest_writes():
            every = []
            for _ in range(3):  # one that other programs slow down does not count
                clients.stdin.write("4 300\n")
                clients.stdin.flush()
                seen = json.loads(clients.stdout.readline())
                print(seen)
                self.assertEqual(seen["failed"], 0, seen["first_error"])
                every.append(seen["sets_p99_us"])
            return statistics.median(every)

        before = slowest_writes()
        self.lose_disk()
        node.wait_until("copies are made", lambda: self.fetched() > 0)
        meanwhile = slowest_writes()
        request = cluster_pb2.GetStatusRequest()
        self.assertEqual(self.n1.cluster.GetStatus(request).nodes_may_fail, 0, "the copies were made too soon")
        self.assertLess(meanwhile, max(options.quick_ms * 1000, SLOWER_AT_MOST * before))


if __name__ == "__main__":
    options, sys.argv[1:] = ARGUMENTS.parse_known_args()
    claims.main()
