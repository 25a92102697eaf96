"""Readers that take a snapshot slowly get all of it. They run side by side, for longer than any timeout of 30 s."""

import concurrent.futures
import os
import socket
import struct
import subprocess
import sys
import time

import claims
import grpc
import http2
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

    def count_over_socket(self, bytes_per_second, prefix=b""):
        """The windows of HTTP/2 are open, so only TCP holds the node back."""
        request = kv_pb2.ScanRequest(snapshot=True, prefix=prefix, message_timeout_ms=30_000).SerializeToString()
        windows = http2.greeting(window=1 << 30) + http2.frame(8, 0, 0, struct.pack(">I", 1 << 30))
        with socket.create_connection(tuple(self.n1.address.split(":")), DEADLINE) as raw, raw.makefile("rb") as frames:
            raw.sendall(windows + http2.call(1, b"Scan", request))
            data = bytearray()
            slow_until = time.monotonic() + SLOW_SECONDS
            while True:
                header = frames.read(9)
                payload = frames.read(int.from_bytes(header[:3], "big"))
                if header[3] == 1 and header[4] & 1:  # the trailers
                    break
                if header[3] == 0:
                    data += payload
                    time.sleep(max(0, min(len(payload) / bytes_per_second, slow_until - time.monotonic())))
        entries = 0
        while data:
            end = 5 + int.from_bytes(data[1:5], "big")
            entries += len(kv_pb2.ScanResponse.FromString(bytes(data[5:end])).entries)
            del data[:end]
        return entries

    def start_with_keys(self, *flags):
        self.n1 = self.start_node("--shards=4", *flags)
        for first in range(0, KEYS, 1000):
            writes = [{"key": b"%d" % i, "value": b"v" * 500} for i in range(first, first + 1000)]
            self.n1.kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True), timeout=DEADLINE)

    def test_slow_readers_get_their_whole_snapshots(self):
        self.start_with_keys()
        cli = os.path.join(node.RUNFILES, "apps/troupe")
        with concurrent.futures.ThreadPoolExecutor(6) as threads:
            readers = [threads.submit(self.count_lines, 100, cli, "--timeout=30s", "export", "--snapshot"),
                       threads.submit(self.count_lines, 20, sys.executable, "-B", "-c", PYTHON_SCAN),
                       threads.submit(self.count_over_websocket)]
            # The last scan fits into the kernel's buffer, so it has ended in the node.
            sockets = [threads.submit(self.count_over_socket, *each) for each in ([10_000], [1], [1, b"9"])]
        self.assertEqual([each.result() for each in readers], [(KEYS, 0)] * 3)
        self.assertEqual([each.result() for each in sockets], [KEYS, KEYS, 1111])

    def test_slow_readers_keep_their_places_at_the_limit_of_scans(self):
        self.start_with_keys("--memory=256MiB")
        scans = [self.n1.kv.Scan(kv_pb2.ScanRequest(snapshot=True, message_timeout_ms=30_000)) for _ in range(4)]
        first = [len(next(scan).entries) for scan in scans]
        time.sleep(SLOW_SECONDS)  # as long as these entries take at about 20 a second
        self.assert_refused(grpc.StatusCode.RESOURCE_EXHAUSTED,
                            lambda request, timeout: next(self.n1.kv.Scan(request, timeout=timeout)),
                            kv_pb2.ScanRequest(), says="too many scans")
        for taken, scan in zip(first, scans, strict=True):
            self.assertEqual(taken + sum(len(each.entries) for each in scan), KEYS)


if __name__ == "__main__":
    claims.main()
