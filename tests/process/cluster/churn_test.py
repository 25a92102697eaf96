"""Nodes, clients and names come and go, and the memory and idle traffic of a node that stays reach a plateau."""

import argparse
import itertools
import os
import re
import shutil
import statistics
import subprocess
import sys
import time

import claims
import node
import scale_cluster
from troupe.kv.v1 import kv_pb2

ARGUMENTS = argparse.ArgumentParser(add_help=False)
ARGUMENTS.add_argument("--seconds", type=int, default=60)

MAX_TRAFFIC_GROWTH = 1.25
# Between the last two thirds of the run. The memtables alone vary by as much.
MAX_MEMORY_GROWTH_MIB = 12
# Gossip exchanges whole tables at this interval.
SYNC_SECONDS = 10
# The cluster is not idle until it has removed the deleted actors' receipts, after two minutes.
IDLE_WITHIN = 180
ROUNDS = 50

# Each round has a client and names of its own. The SDK's package has the same name as the tests' stubs.
CLIENTS = """
import concurrent.futures, sys, troupe
def use(name):
    with troupe.Client(timeout=30) as client:
        with client.watch(name), client.subscribe(name, print), client.lock("lock" + name):
            client.set(name, "v", lease=client.lease(5).id)
            client.set("ttl" + name, "v", ttl=1)
        client.actor("counter", name).ask("Add", {"n": 1}, idempotency_key=name)
        topic, pool = client.topic(name), client.state_pool(name)
        topic.create()
        topic.append("m")
        topic.fetch()
        topic.delete()
        pool.create({"a": 1})
        with pool.watch() as watch:
            watch.receive()
        pool.delete()
list(concurrent.futures.ThreadPoolExecutor(10).map(use, sys.argv[1:]))
"""


def anonymous_mib(of):
    return int(re.search(r"RssAnon:\s+(\d+)", node.read_text(f"/proc/{of.pid}/status"))[1]) / 1024


def peer_bytes(of):
    return sum(map(float, re.findall(rb"^troupe_lane_bytes_total.* (\S+)$", of.http("/metrics")[2], re.M)))


class ChurnTest(scale_cluster.ScaleTest):
    def idle_traffic(self):
        """In bytes per second."""
        before, began = peer_bytes(self.nodes[0]), time.monotonic()
        time.sleep(SYNC_SECONDS)
        rate = (peer_bytes(self.nodes[0]) - before) / (time.monotonic() - began)
        print(f"idle: {rate:.0f} bytes/s")
        return rate

    def fill_caches(self):
        """Small writes would take hours to fill the block cache and the memtables, which looks like a leak."""
        self.write({b"big%d" % i: os.urandom(1 << 18) for i in range(200)})
        for key in self.keys:
            self.nodes[0].kv.Get(kv_pb2.GetRequest(key=key, consistency={"stale": {}}), timeout=node.DEADLINE)

    def turn_over_logs(self):
        """Log entries and memtables are released by size. This keeps their cycle much shorter than the run."""
        self.write({b"ballast%d" % i: bytes(1 << 16) for i in range(80)})

    def use_new_names(self, cycle):
        names = [f"r{cycle}x{i}" for i in range(ROUNDS)]
        environment = node.clean_environment(TROUPE_ENDPOINT=self.nodes[0].address, PYTHONPATH="clients/python")
        subprocess.run([sys.executable, "-B", "-c", CLIENTS, *names], env=environment, check=True, timeout=300)
        self.troupe("--timeout=30s", "-c", ";".join(f"actor delete counter:{name}" for name in names))

    def replace_nodes(self, cycle):
        for _ in range(4):
            self.add_node("--storage=off").stop()
        if cycle % 4 == 0:
            oldest = self.running()[1]
            self.add_node()
            self.troupe("decommission", oldest.name)
            oldest.wait()
            oldest.disconnect()
        for gone in set(self.nodes) - set(self.running()):
            shutil.rmtree(gone.data_dir, ignore_errors=True)

    def test_memory_and_idle_traffic_level_off(self):
        node.raise_descriptor_limit()  # each node reserves a port
        self.common_flags = ["--memory=256MiB"]
        n1 = self.create_cluster(3)[0]
        self.fill_caches()
        time.sleep(SYNC_SECONDS)
        traffic_before = self.idle_traffic()

        memory = []
        end = time.monotonic() + ARGUMENTS.parse_known_args()[0].seconds
        for cycle in itertools.takewhile(lambda cycle: cycle < 6 or time.monotonic() < end, itertools.count()):
            self.replace_nodes(cycle)
            self.use_new_names(cycle)
            self.turn_over_logs()
            memory.append(anonymous_mib(n1))
            print(f"{len(self.nodes)} nodes, {len(memory) * ROUNDS} rounds: {memory[-1]:.1f} MiB")

        self.await_balance()
        limit = MAX_TRAFFIC_GROWTH * traffic_before
        node.wait_until(f"less than {limit:.0f} bytes/s", lambda: self.idle_traffic() < limit, IDLE_WITHIN)
        third = len(memory) // 3
        growth = statistics.median(memory[-third:]) - statistics.median(memory[-2 * third : -third])
        self.assertLessEqual(growth, MAX_MEMORY_GROWTH_MIB)
        self.assert_serves()


if __name__ == "__main__":
    claims.main()
