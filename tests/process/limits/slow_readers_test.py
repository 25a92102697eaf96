"""Readers that take a snapshot slowly get all of it. They run side by side, for longer than any timeout of 30 s."""

import concurrent.futures
import os
import subprocess
import sys
import time

import claims
import node
from node import DEADLINE, kv_pb2
from websocket_client import KV, WebSocket

KEYS = 40_000
SLOW_SECONDS = 45
PYTHON_SCAN = """
import troupe
with troupe.Client(timeout=30) as client:
    for entry in client.scan("", snapshot=True):
        print(entry.value)
"""


class SlowReadersTest(node.NodeTest):
    def count_lines(self, per_second, *command):
        with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=os.path.join(node.RUNFILES, "clients/python"),
                              env=node.clean_environment(TROUPE_ENDPOINT=self.n1.address)) as reader:
            for _ in range(per_second * SLOW_SECONDS):
                reader.stdout.readline()
                time.sleep(1 / per_second)
            lines = per_second * SLOW_SECONDS + sum(1 for _ in reader.stdout)
        return lines, reader.returncode

    def count_over_websocket(self):
        ws = WebSocket(self, self.n1.http_address).hello()
        scan = ws.start(KV + "Scan", {"snapshot": True, "messageTimeoutMs": 30_000})
        for _ in range(SLOW_SECONDS):
            ws.ok(KV + "GetLimits")
            time.sleep(1)
        entries = taken = 0
        while True:
            frame = ws.receive(scan)
            entries += len(frame.get("message", {}).get("entries", []))
            if "status" in frame:
                return entries, frame["status"]["code"]
            taken += 1
            ws.send({"id": scan, "taken": taken})

    def test_slow_readers_get_their_whole_snapshots(self):
        self.n1 = self.start_node("--shards=4")
        for first in range(0, KEYS, 1000):
            writes = [{"key": b"%d" % i, "value": b"v" * 500} for i in range(first, first + 1000)]
            self.n1.kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True), timeout=DEADLINE)
        cli = os.path.join(node.RUNFILES, "apps/troupe")
        with concurrent.futures.ThreadPoolExecutor(3) as threads:
            readers = [threads.submit(self.count_lines, 100, cli, "--timeout=30s", "export", "--snapshot"),
                       threads.submit(self.count_lines, 20, sys.executable, "-B", "-c", PYTHON_SCAN),
                       threads.submit(self.count_over_websocket)]
        self.assertEqual([each.result() for each in readers], [(KEYS, 0)] * 3)


if __name__ == "__main__":
    claims.main()
