"""Good clients beside bad ones, by turns: the good ones notice nothing, and afterwards the nodes are as they were."""

import argparse
import contextlib
import json
import os
import re
import statistics
import subprocess
import sys

import bad_clients
import claims
import node

from troupe.kv.v1 import kv_pb2

GOOD_CLIENTS = os.path.join(node.RUNFILES, "tests/process/good-clients")
DESCRIPTORS = 1000
# The time within which 95 % of the calls are answered beside bad clients, to that without them. What lies above moves with
# every other program on the machine.
SLOWER_AT_MOST = 3
# A thread may wait so long for a processor, whoever uses it. Less than this counts as this.
SLICE_US = 4000

ARGUMENTS = argparse.ArgumentParser(add_help=False)
ARGUMENTS.add_argument("--seconds", type=int, default=110)


def descriptors_of(of):
    """Leaves out RocksDB's live tables, whose number follows the good clients' writes. A deleted table counts."""
    count = 0
    for name in os.listdir("/proc/%d/fd" % of.pid):
        with contextlib.suppress(FileNotFoundError):  # it has just been closed
            count += not os.readlink("/proc/%d/fd/%s" % (of.pid, name)).endswith(".sst")
    return count


def means_of(of):
    """What the node holds: descriptors, threads, and MiB of memory."""
    status = node.read_text("/proc/%d/status" % of.pid)
    return {"descriptors": descriptors_of(of),
            "threads": int(re.search(r"Threads:\s+(\d+)", status).group(1)),
            "MiB": int(re.search(r"VmRSS:\s+(\d+)", status).group(1)) // 1024}


class SoakTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        n1 = self.start_node("--shards=3", descriptors=DESCRIPTORS)
        n2 = self.start_node("--join=" + n1.address, name="n2", stderr=self.log_that_nobody_reads(),
                             descriptors=DESCRIPTORS)
        n3 = self.start_node("--join=" + n1.address, name="n3", descriptors=DESCRIPTORS)
        self.cluster = [n1, n2, n3]
        self.await_copies(n1)
        # The good clients connect only to leaders, so a node that began to lead later would seem to leak descriptors.
        node.wait_until("each node leads", lambda: all(each.metric("troupe_raft_leaders") for each in self.cluster))
        # What was written last stays in memory, up to a limit. So much is written first, and is no growth later.
        self.usual_memory = [0] * len(self.cluster)
        for i in range(200):
            n1.kv.Set(kv_pb2.SetRequest(key=b"big%d" % (i % 20), value=os.urandom(1000000)), timeout=node.DEADLINE)
            self.usual_memory = [max(most, means_of(each)["MiB"])
                                 for most, each in zip(self.usual_memory, self.cluster)]
        self.good = subprocess.Popen([GOOD_CLIENTS, ",".join(each.address for each in self.cluster)], text=True,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(self.good.wait)
        self.addCleanup(self.good.kill)

    def good_calls(self, seconds, rate, beside=()):
        """What good clients see in so many seconds `beside` bad ones, at this rate, or as fast as they can for 0."""
        self.good.stdin.write("%g %g\n" % (seconds, rate))
        self.good.stdin.flush()
        for client in beside:
            client.start()
        seen = json.loads(self.good.stdout.readline())
        means = [means_of(each) for each in self.cluster]
        who = ", ".join(type(client).__name__ for client in beside) or "nobody"
        print("beside %s: %s, with %s" % (who, seen, means))
        self.assertEqual(seen["failed"], 0, seen["first_error"])
        self.assertLess(max(each["MiB"] for each in means), 1000)
        return seen

    def test_good_clients_do_not_notice_bad_ones(self):
        # Bad clients are on other machines, usually, and take no time of the nodes' processors.
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
        turns = [[kind] for kind in bad_clients.ALL] + [bad_clients.ALL]
        # Before and after each turn there is a quiet one of half its length: a machine may be slower at times.
        seconds = options.seconds / (1.5 * len(turns) + 1)
        rate = self.good_calls(seconds / 2, 0)["calls"] / (seconds / 2) / 2
        quiet = [self.good_calls(seconds / 2, rate)]
        before = [{**means_of(each), "MiB": most} for each, most in zip(self.cluster, self.usual_memory)]

        nodes = [(each.address.rsplit(":", 1)[0], int(each.address.rsplit(":", 1)[1])) for each in self.cluster]
        noisy, slower = [], []
        for turn, kinds in enumerate(turns):
            source = "127.0.0.%d" % (turn + 2 if len(kinds) == 1 else 1)

            def ratio():
                bad = [kind(nodes, source) for kind in kinds]
                noisy.append(self.good_calls(seconds, rate, beside=bad))
                bad_clients.wait_for_end(bad)
                quiet.append(self.good_calls(seconds / 2, rate))
                return noisy[-1]["p95_us"] / max(SLICE_US, *(each["p95_us"] for each in quiet[-2:]))

            ratios = [ratio()]
            # The machine itself may stand still in a turn. So the median of three decides about one above the bound.
            if ratios[0] > SLOWER_AT_MOST:
                ratios += [ratio(), ratio()]
            slower.append(statistics.median(ratios))
            print("p95 of the good calls, to that without bad clients:", " ".join("%.1f" % each for each in ratios))
        self.assertLessEqual(max(slower), SLOWER_AT_MOST)

        def is_as_before():
            after = [means_of(each) for each in self.cluster]
            return all(now[kind] <= 1.1 * then[kind] for then, now in zip(before, after) for kind in now)

        print("before:", before)
        try:
            node.wait_until("the nodes are as they were", is_as_before, deadline=60)
        finally:
            print("in the end:", [means_of(each) for each in self.cluster])


options, sys.argv[1:] = ARGUMENTS.parse_known_args()

if __name__ == "__main__":
    claims.main()
