"""The HTTP door under callers who are broken, slow or too many. The node serves its keys meanwhile."""

import random
import select
import socket
import statistics
import threading
import time

import claims
import node

from troupe.kv.v1 import kv_pb2

FUZZED_FOR = 10.0
CONNECTIONS = 1000
ROUNDS = 5
SETS_IN_ROUND = 400
METHODS = [b"GET", b"PUT", b"DELETE", b"HEAD", b"POST", b"get", b"", b"G\0T", b"A" * 70000]
PATHS = [b"/", b"/livez", b"/metrics", b"/api/v1/status", b"/api/v1/actors/%", b"/api/v1/events?page_token=", b"/v1/kv/",
         b"/v1/kv/%zz", b"/v1/kv/%00", b"/v1/kv/a?ttl=", b"/../../etc/passwd", b"//", b"*", b"http://x/", b"/console/../x"]
HEADERS = [b"Host: localhost", b"Host: \xff", b"Content-Length: 5", b"Content-Length: -1", b"Content-Length: 99999999999999999999",
           b"Transfer-Encoding: chunked", b"Transfer-Encoding: chunked, chunked", b"If-Match: \"", b"If-None-Match: *", b": x",
           b"Expect: 100-continue", b"Connection: close", b"Connection: keep-alive, upgrade", b"Range: bytes=0-", b"X" * 9000 + b": y"]


def request(chance):
    """A request with mistakes, some of them only in single bytes."""
    lines = [b" ".join([chance.choice(METHODS), chance.choice(PATHS) + bytes(chance.randrange(256) for _ in range(chance.randrange(4))),
                        chance.choice([b"HTTP/1.1", b"HTTP/1.0", b"HTTP/9", b""])])]
    lines += chance.choices(HEADERS, k=chance.randrange(6))
    text = bytearray(b"\r\n".join(lines) + b"\r\n\r\n" + bytes(chance.randrange(256) for _ in range(chance.randrange(40))))
    for _ in range(chance.randrange(4)):
        text[chance.randrange(len(text))] = chance.randrange(256)
    return bytes(text)


class AbuseTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()
        host, port = self.n1.http_address.rsplit(":", 1)
        self.place = (host, int(port))

    def assert_well(self):
        self.assertIsNone(self.n1.process.poll(), "it ended")
        node.wait_until("the door is open", self.is_open)
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)

    def is_open(self):
        try:
            return self.n1.http("/livez")[0] == 200
        except OSError:
            return False

    def test_no_bytes_make_it_fall(self):
        seed = random.randrange(1 << 32)
        chance = random.Random(seed)
        sent, end = 0, time.monotonic() + FUZZED_FOR
        try:
            while time.monotonic() < end:
                with socket.create_connection(self.place, timeout=node.DEADLINE) as connection:
                    try:
                        for _ in range(chance.randrange(1, 4)):
                            connection.sendall(request(chance))
                            sent += 1
                        if chance.random() < 0.5:
                            connection.shutdown(socket.SHUT_WR)
                        connection.setblocking(False)
                        select.select([connection], [], [], 0.002)
                        connection.recv(65536)
                    except OSError:
                        pass
            self.assert_well()
        except AssertionError as error:
            raise AssertionError("seed %d, after %d requests: %s" % (seed, sent, error)) from None
        self.assertGreater(sent, 1000)

    def slowest_of_100(self):
        """The time in which 99 of 100 sets are answered."""
        times = []
        for i in range(SETS_IN_ROUND):
            began = time.monotonic()
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"%d" % i, value=b"v" * 100), timeout=node.DEADLINE)
            times.append(time.monotonic() - began)
        return statistics.quantiles(times, n=100)[98]

    def test_a_thousand_slow_callers_leave_the_keys_as_fast_as_they_were(self):
        self.slowest_of_100()
        quiet, busy = [], []
        for _ in range(ROUNDS):
            quiet.append(self.slowest_of_100())
            callers = []
            for _ in range(CONNECTIONS):
                callers.append(socket.create_connection(self.place, timeout=node.DEADLINE))
                callers[-1].setblocking(False)
            done = threading.Event()

            def dribble():
                # One byte a second each, all over the second.
                text = b"GET /livez HTTP/1.1\r\nHost: localhost\r\nX-Slow: " + b"x" * 1000
                for byte in text:
                    for caller in callers:
                        if done.wait(1 / CONNECTIONS):
                            return
                        try:
                            caller.send(bytes([byte]))
                        except OSError:
                            pass  # it was sent away

            slow = threading.Thread(target=dribble)
            slow.start()
            busy.append(self.slowest_of_100())
            done.set()
            slow.join()
            for caller in callers:
                caller.close()
        print("99 %% of sets within, in ms: quiet %s, with slow callers %s" % tuple(
            ["%.2f" % (1000 * each) for each in some] for some in (quiet, busy)))
        self.assertLess(statistics.median(busy), 2 * statistics.median(quiet) + 0.0005)
        self.assert_well()

    def test_a_request_that_takes_more_than_half_a_minute_is_cut_off(self):
        with socket.create_connection(self.place, timeout=node.DEADLINE) as caller:
            began = time.monotonic()
            caller.sendall(b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n")
            while True:
                readable, _, _ = select.select([caller], [], [], 0.5)
                try:
                    if readable and not caller.recv(1000):
                        break
                    caller.sendall(b"x")
                except OSError:
                    break
            self.assertAlmostEqual(time.monotonic() - began, 31, delta=3)
        self.assert_well()


if __name__ == "__main__":
    claims.main()
