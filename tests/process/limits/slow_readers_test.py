"""Slow clients finish their snapshots and messages. They run side by side, for longer than any timeout of 30 s."""

import concurrent.futures
import json
import os
import socket
import struct
import subprocess
import sys
import threading
import time

import claims
import grpc
import http2
import node
from node import DEADLINE, kv_pb2
from websocket_client import KV, WebSocket, b64

KEYS = 40_000
SLOW_SECONDS = 45
PYTHON_SCAN = """
import troupe
with troupe.Client(timeout=30) as client:
    for entry in client.scan("", snapshot=True):
        print(entry.value)
"""


def send_slowly(connection, data):
    for second in range(SLOW_SECONDS):
        time.sleep(1)
        connection.sendall(data[second * len(data) // SLOW_SECONDS:(second + 1) * len(data) // SLOW_SECONDS])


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

    def transfer_over_socket(self, method, request, window):
        """Spreads the request, and the window for the response, over SLOW_SECONDS. Returns the response."""
        with socket.create_connection(tuple(self.n1.address.split(":")), DEADLINE) as raw, raw.makefile("rb") as frames:
            raw.sendall(http2.greeting(window=100) + http2.frame(8, 0, 0, struct.pack(">I", 1 << 30)))
            call = http2.call(1, method, request.SerializeToString())
            if window:
                raw.sendall(call)
                call = SLOW_SECONDS * http2.frame(8, 0, 1, struct.pack(">I", window // SLOW_SECONDS))
            threading.Thread(target=send_slowly, args=(raw, call), daemon=True).start()
            data = b""
            while True:
                header = frames.read(9)
                payload = frames.read(int.from_bytes(header[:3], "big"))
                self.assertNotEqual(header[3], 3, f"{method} was reset")
                if header[3] == 1 and header[4] & 1:  # the trailers
                    return data[5:]
                if header[3] == 0:
                    data += payload

    def set_over_websocket(self, value):
        ws = WebSocket(self, self.n1.http_address).hello()
        frame = {"id": 1, "method": KV + "Set", "message": {"key": b64(b"ws"), "value": b64(value)}}
        ws.protocol.send_text(json.dumps(frame).encode())
        send_slowly(ws.socket, b"".join(ws.protocol.data_to_send()))
        return ws.receive(1)["status"]

    def test_a_message_that_makes_progress_has_more_than_30_seconds(self):
        self.n1 = self.start_node("--shards=1")
        value = os.urandom(10_000 * SLOW_SECONDS)
        write = kv_pb2.SetRequest(key=b"k", value=value)
        self.n1.kv.Set(write, timeout=DEADLINE)
        with concurrent.futures.ThreadPoolExecutor(3) as threads:
            upload = threads.submit(self.transfer_over_socket, b"Set", write, 0)
            download = threads.submit(self.transfer_over_socket, b"Get", kv_pb2.GetRequest(key=b"k"), len(value))
            websocket = threads.submit(self.set_over_websocket, value)
        self.assertEqual([each.exception() for each in (upload, download, websocket)], [None] * 3)
        self.assertGreater(kv_pb2.SetResponse.FromString(upload.result()).version, 0)
        self.assertTrue(kv_pb2.GetResponse.FromString(download.result()).value == value)
        self.assertEqual(websocket.result(), {"code": 0})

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
