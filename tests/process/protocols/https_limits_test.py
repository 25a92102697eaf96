"""The deadlines and connection limits of HTTPS. These tests wait for timeouts."""

import time

import claims
import node
from https_client import HttpsCase, plain


class HttpsLimitsTest(HttpsCase):
    def stall(self):
        connection = self.tcp()
        connection.sendall(b"\x16\x03\x01")
        return connection

    def test_a_stalled_handshake_is_closed_and_counted(self):
        self.start()
        began = time.monotonic()
        for connection in (self.stall(), self.tcp()):
            self.assertEqual(connection.recv(1), b"")
        # The limit of 30 s for a request would close them too.
        self.assertLess(time.monotonic() - began, 25)
        self.assertEqual(self.metrics()["troupe_tls_failed_handshakes_total"], 1)

    def test_stalled_handshakes_count_as_connections_and_give_way(self):
        self.start()
        for _ in range(min(1536, node.raise_descriptor_limit() // 12)):
            self.stall()
        self.assertEqual(self.tcp().recv(12), b"HTTP/1.1 503")
        self.assertEqual(plain(self.metrics_address, "/livez")[0], 200)
        node.wait_until("a stalled connection gives way", lambda: self.curl(self.url + "/livez").stdout == b"ok\n")

    def test_streams_leave_room_for_probes(self):
        self.start()
        statuses = []
        for _ in range(60):
            connection = self.connection("admin")
            connection.request("GET", "/api/v1/stream")
            statuses.append(connection.getresponse().status)
        self.assertEqual(statuses, [200] * 48 + [503] * 12)
        self.assertEqual(self.https("/livez")[0], 200)

    def test_clients_that_never_close_hold_a_bounded_number_of_descriptors(self):
        self.start()
        before = self.metrics()["process_open_fds"]
        for _ in range(300):
            connection = self.tcp()
            connection.sendall(b"GET /livez HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
            self.assertTrue(connection.makefile("rb").read().endswith(b"ok\n"))
        self.assertLess(self.metrics()["process_open_fds"] - before, 2 * 128 + 20)
        node.wait_until("they are closed", lambda: self.metrics()["process_open_fds"] < before + 20)


if __name__ == "__main__":
    claims.main()
