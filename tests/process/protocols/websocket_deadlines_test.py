"""The WebSocket endpoint's deadlines, which pass side by side in 45 s."""

import socket
import time

import claims
import node
from https_client import HttpsCase
from troupe.kv.v1 import kv_pb2
from websocket_client import KV, WebSocket, b64

CANCELLED = 1


class DeadlinesTest(HttpsCase):
    def open(self, certificate="admin"):
        return WebSocket(self, self.address, tls=self.context(certificate))

    def test_stalled_clients_are_closed_and_one_that_answers_pings_stays(self):
        self.start()
        token = self.user("alice", "--read=*")
        no_hello, revoked = self.open(), self.open(None).hello(token=token)
        silent, unfinished, not_reading, patient = (self.open().hello() for _ in range(4))
        revoked.receive(revoked.start("/grpc.health.v1.Health/Watch"))  # which needs no credentials
        self.admin(self.n1, "auth", "user", "remove", "alice")
        unfinished.protocol.send_text(b"{", fin=False)
        unfinished.flush()

        stalled = patient.watch(b"")
        # The first fills one window, for which a client has 30 s.
        for size in (256 << 10, 1 << 20):
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=bytes(size)), timeout=node.DEADLINE)
            patient.ok(KV + "GetLimits")
        not_reading.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        for _ in range(30):
            not_reading.start(KV + "Get", {"key": b64(b"a")})

        # The patient client sends only pongs.
        statuses = []
        deadline = time.monotonic() + 45 + node.DEADLINE
        while self.metrics()["troupe_websocket_connections"] > 1:
            self.assertLess(time.monotonic(), deadline)
            frame = patient.next_frame()
            if "status" in frame:
                statuses.append((frame["id"], frame["status"]["code"]))
        self.assertEqual(statuses, [(stalled, CANCELLED)])
        patient.ok(KV + "GetLimits")

        for ws, reason in ((no_hello, "no hello"), (revoked, "credentials"), (silent, "silent"),
                           (unfinished, "not complete")):
            ws.flush = lambda: None  # it is too late for pongs
            self.assertEqual(ws.await_close().code, 1008)
            self.assertIn(reason, ws.closed.reason)
        metrics = self.metrics()
        # The kernel may be first to drop the client that does not read, since TCP_USER_TIMEOUT is also 30 s.
        self.assertIn(metrics['troupe_websocket_rejected_total{reason="timeout"}'], (3, 4))
        self.assertEqual(metrics["troupe_websocket_queued_bytes"], 0)


if __name__ == "__main__":
    claims.main()
