"""Clients with one address, that of a load balancer: nodes that are cut off, hang or stop, and slow links."""

import concurrent.futures
import contextlib
import functools
import http.client
import itertools
import json
import os
import pathlib
import queue
import subprocess
import sys
import time
import types

import claims
import grpc
import node
from cli_jobs import Background
from cut_off_test import UNAVAILABLE, host, in_majority
from tcp_balancer import TcpBalancer
from troupe.actor.v1 import actor_pb2, actor_pb2_grpc
from troupe.cluster.v1 import cluster_pb2, cluster_pb2_grpc
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2, kv_pb2_grpc
from websocket_client import KV, WebSocket, b64

DEFAULT_TTL = 10

# Runs in a network and a mount namespace of its own. Its DNS server never answers, and must get no query.
WITHOUT_DNS = """
import select, socket, subprocess, sys
cli, program = sys.argv[1:]
subprocess.run("ip link set lo up && mount --bind hosts /etc/hosts && mount --bind resolv.conf /etc/resolv.conf",
               shell=True, check=True)
dns = socket.socket(type=socket.SOCK_DGRAM)
dns.bind(("127.0.0.1", 53))
addresses = [f"db.test:{port}" for port in (7101, 7102, 7103)]
nodes = [subprocess.Popen([program, f"--name=n{i}", f"--data-dir=n{i}", "--listen=" + address, "--http=off",
                           "--tls-mode=off", "--shards=1", "--bootstrap-expect=3", "--join=" + ",".join(addresses)],
                          stdout=subprocess.PIPE) for i, address in enumerate(addresses)]
assert all(b"ready\\n" in each.stdout for each in nodes)
subprocess.run([cli, "--endpoint=" + addresses[0], "--timeout=20s", "set", "a", "1"], check=True)
assert not select.select([dns], [], [], 0)[0], dns.recv(512)
"""


def owns_port(pid, port):
    """Whether a socket of the process has this local port."""
    tables = [path for path in ("/proc/net/tcp", "/proc/net/tcp6") if os.path.exists(path)]
    rows = [line.split() for table in tables for line in node.read_text(table).splitlines()]
    sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
    for descriptor in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(descriptor) in sockets:
                return True
    return False


class BalancerCase(node.NodeTest):
    def balance(self, choose):
        self.balancer = TcpBalancer(self, choose)
        self.environment = node.clean_environment(TROUPE_ENDPOINT=self.balancer.address, TROUPE_ENDPOINTS_ONLY="true")

    def cli(self, *words, stdin=""):
        return subprocess.run([node.CLI, *words], input=stdin, capture_output=True, text=True, env=self.environment,
                              timeout=2 * node.DEADLINE)

    def ok(self, *words, **options):
        done = self.cli(*words, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def background(self, *words):
        running = Background([node.CLI, *words], pathlib.Path(self.directory, words[0]), env=self.environment)
        self.addCleanup(running.process.wait)
        self.addCleanup(running.process.kill)
        return running

    def script(self):
        """Returns a function that runs a command in one lasting CLI, and gives its line of output."""
        process = self.enterContext(subprocess.Popen(
            [node.CLI, "--timeout=20s"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, env=self.environment))

        def run(command):
            print(command, file=process.stdin, flush=True)
            return process.stdout.readline().strip()

        return run

    def plain_channel(self):
        return self.enterContext(grpc.insecure_channel(self.balancer.address, [("grpc.use_local_subchannel_pool", 1)]))


class ConnectionTest(BalancerCase):
    def start(self, *flags):
        self.n1 = self.start_node("--shards=1", *flags)
        self.balance(lambda: self.n1.address)
        self.ok("set", "a", "1")

    def test_a_session_leaves_a_hung_connection(self):
        self.start()
        run = self.script()
        self.assertEqual(run("incr a"), "2")
        self.balancer.hang_open_connections()
        self.assertEqual(run("incr a"), "3")

    def test_calls_are_retried_if_the_balancer_closes_their_connection(self):
        self.start()
        for command in ("get a", "set a 2", "members", "ask counter:a Get"):
            self.balancer.close_next = 2
            self.ok(*command.split())
        self.balancer.close_next = 100
        self.assertEqual(self.cli("get", "a").returncode, 3)
        self.assertEqual(self.balancer.close_next, 94)

    def test_a_new_client_tries_another_connection_while_the_first_ones_are_silent(self):
        self.start()
        for command in ("incr a", "members", "ask counter:a Get"):
            with self.subTest(command, accepted=True):
                self.balance(lambda: self.n1.address)
                self.balancer.drops = lambda port, ports=self.balancer.ports: port in ports[:2]
                self.ok("--timeout=6s", *command.split())
            with self.subTest(command, accepted=False):
                self.balance(lambda: self.n1.address)
                swallowed = self.balancer.swallow_connections(2)
                self.ok("--timeout=6s", *command.split())
                self.assertEqual(len(swallowed), 2)
        self.assertEqual(self.ok("get", "a"), "3\n")

    def test_a_silent_advertised_address_delays_no_call(self):
        silent = TcpBalancer(self, lambda: self.n1.address)
        silent.drops = lambda port: True
        self.start("--advertise=" + silent.address)
        del self.environment["TROUPE_ENDPOINTS_ONLY"]
        run = self.script()
        node.wait_until("the client tries the advertised address", lambda: run("get a") == "1" and silent.ports)
        # A call that waited for that address would take 20 s, which is gRPC's limit for connecting.
        gets = self.background("--timeout=60s", "-c", "get a; get a; get a; list")
        self.assertEqual(gets.process.wait(15), 0)

    def test_a_name_in_the_hosts_file_needs_no_dns(self):
        claims.require_tmpfs()
        pathlib.Path(self.directory, "hosts").write_text("127.0.0.1 localhost db.test\n")
        pathlib.Path(self.directory, "resolv.conf").write_text("nameserver 127.0.0.1\n")
        done = subprocess.run(
            ["unshare", "--map-root-user", "--net", "--pid", "--mount", "--kill-child", sys.executable, "-c",
             WITHOUT_DNS, node.CLI, node.NODE],
            cwd=self.directory, capture_output=True, text=True, timeout=node.DEADLINE)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_an_ask_without_a_worker_is_not_delivered_with_two_endpoints(self):
        self.start()
        worker = host(self.n1)
        self.assertTrue(worker.opens())
        worker.call.cancel()
        ask = [f"--endpoint={self.n1.address},{self.balancer.address}", "--timeout=2s", "ask", "tally:a", "add"]
        # The node explains shortly before the deadline, which a busy machine can miss.
        node.wait_until("the ask is refused", lambda: "was not delivered" in self.cli(*ask).stderr)


class ClusterCase(BalancerCase):
    def start_three(self):
        """The balancer prefers n1 while that is ready. Each node advertises a relay, so that its links can be cut."""
        self.relays = []
        for name in ("n1", "n2", "n3"):
            listen = node.lasting_address()
            join = ["--join=" + relay.address for relay in self.relays[:1]]
            self.relays.append(TcpBalancer(self, lambda listen=listen: listen))
            self.start_node("--shards=4", "--advertise=" + self.relays[-1].address, *join, name=name, listen=listen)
        self.n1, self.n2, self.n3 = self.nodes
        self.await_copies(self.n1)
        node.wait_until("n1 is ready", lambda: self.n1.http("/readyz")[0] == 200)
        self.balance(lambda: (self.n1 if self.n1.http("/readyz")[0] == 200 else self.n2).address)

    def cut_off_n1(self):
        self.relays[0].drops = lambda port: True
        for relay in self.relays[1:]:
            relay.drops = functools.cache(functools.partial(owns_port, self.n1.pid))


class FailoverTest(ClusterCase):
    def assert_clients_survive(self, fault):
        run = self.script()
        self.assertEqual(run("incr a"), "1")
        watch = self.background("watch", "b").await_note("established")
        holder = self.background("lock", "job", "--", "sh", "-c", f"echo held; sleep {DEFAULT_TTL + 1}").await_lines(1)
        time.sleep(DEFAULT_TTL / 4)  # A fault shortly before a renewal leaves the least time.
        fault()
        self.assertEqual(run("incr a"), "2")
        self.ok("set", "b", "1")
        watch.await_lines(1)
        self.assertEqual(holder.wait(), 0, holder.errors())

    def test_clients_leave_a_node_that_is_cut_off(self):
        self.start_three()
        stub = kv_pb2_grpc.KvServiceStub(self.plain_channel())
        write = kv_pb2.SetRequest(key=b"plain")
        stub.Set(write, timeout=node.DEADLINE)
        self.assert_clients_survive(self.cut_off_n1)
        self.assertFalse(in_majority(self.n1))
        stub.Set(write, timeout=node.DEADLINE)

    def test_clients_leave_a_frozen_node(self):
        self.start_three()

        def freeze():
            self.balancer.choose = lambda: self.n2.address
            self.n1.pause()

        self.assert_clients_survive(freeze)

    def test_clients_leave_a_stopping_node_that_the_balancer_still_tries(self):
        self.start_three()

        def stop():
            self.balancer.choose = lambda: self.nodes[len(self.balancer.ports) % 3].address
            self.assertEqual(self.n1.stop()[0], 0)

        self.assert_clients_survive(stop)

    def test_a_node_without_a_quorum_sends_clients_away_and_still_serves_what_it_can(self):
        self.start_three()
        self.balancer.choose = lambda: self.n1.address
        self.ok("set", "a", "1")
        channel = self.plain_channel()
        leases = coordination_pb2_grpc.LeaseServiceStub(channel)
        lease = leases.Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=60_000), timeout=node.DEADLINE).lease
        socket = WebSocket(self, self.n1.http_address).hello()
        watch = socket.watch(b"a")
        events = self.enterContext(contextlib.closing(http.client.HTTPConnection(self.n1.http_address, timeout=30)))
        events.request("GET", "/api/v1/watch?key=a")
        stream = self.enterContext(events.getresponse())
        run = self.script()
        node.wait_until("n1 has the key", lambda: self.cli("get", "a", "--max-age=any").returncode == 0)

        self.n2.kill()
        self.n3.kill()
        connections = len(self.balancer.ports)
        self.assert_refused(UNAVAILABLE, leases.KeepAlive, coordination_pb2.KeepLeaseAliveRequest(lease=lease),
                            says="cut off")
        for _ in range(50):
            self.assertEqual(run("get a --max-age=any"), "1")
            cluster_pb2_grpc.ClusterServiceStub(channel).ListMembers(cluster_pb2.ListMembersRequest(), timeout=30)
            time.sleep(0.1)
        self.assertIn(len(self.balancer.ports) - connections, range(4, 24))
        self.assertIn("n1", self.cli("status").stdout)

        self.assertIn("cut off", socket.await_status(watch)["message"])
        self.assertIn("cut off", socket.call(KV + "Get", {"key": b64(b"a")})["status"]["message"])
        self.assertEqual(socket.await_close().code, 1001)
        self.assertIn(b"cut off", stream.read())
        self.assertEqual((stream.headers["Connection"], self.n1.http("/v1/kv/a")[1]["Connection"]), ("close", "close"))

    def test_a_session_that_is_sent_away_answers_every_call(self):
        self.start_three()
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        session = self.n1.kv.Session(iter(requests.get, None), timeout=node.DEADLINE)
        watch = coordination_pb2_grpc.WatchServiceStub(self.n1.channel).Watch(
            coordination_pb2.WatchRequest(key=b"a"), timeout=node.DEADLINE)
        next(watch)
        self.n2.kill()
        self.n3.kill()
        write = {"timeout_ms": 30_000, "set": {"key": b"a"}}
        requests.put(kv_pb2.SessionRequest(calls=[{"id": 1, **write}]))
        self.assertRaises(grpc.RpcError, list, watch)
        requests.put(kv_pb2.SessionRequest(calls=[{"id": 2, **write}]))
        answers = [*next(session).answers, *next(session).answers]
        self.assertEqual({each.id: peer_pb2.StatusDetails.FromString(each.error).code for each in answers},
                         {1: grpc.StatusCode.UNKNOWN.value[0], 2: UNAVAILABLE.value[0]})
        self.assertEqual(session.code(), UNAVAILABLE)

    def test_workers_leave_a_node_that_is_cut_off(self):
        self.start_three()
        client = types.SimpleNamespace(channel=self.plain_channel())
        worker = host(client)
        self.assertTrue(worker.opens())
        self.cut_off_n1()
        node.wait_until("the stream ends", worker.call.done)
        self.assertTrue(host(client).opens())

    def test_a_slow_link_carries_a_large_value_once(self):
        n1 = self.start_node("--shards=1")
        self.balance(lambda: n1.address)
        self.environment["TROUPE_TIMEOUT"] = "30s"
        self.balancer.bytes_per_second = 125_000
        value = "x" * 1_000_000
        run = self.script()
        self.assertEqual(run("incr a"), "1")
        time.sleep(2)  # A new connection would get extra time.
        run(f"set big {value}")
        self.assertEqual(self.ok("get", "big").strip(), value)
        self.assertLess(self.balancer.relayed_bytes, 2.1 * len(value))
        self.assertEqual(len(self.balancer.ports), 2)

    def test_a_connection_to_a_paused_node_is_kept(self):
        n1 = self.start_node("--shards=1")
        self.balance(lambda: n1.address)
        run = self.script()
        self.assertEqual(run("incr a"), "1")
        n1.pause()
        node.wait_until("the client probes twice", lambda: len(self.balancer.ports) >= 3)
        n1.resume()
        self.assertEqual(run("incr a"), "2")
        time.sleep(2)
        self.balancer.close_next = 100
        self.assertEqual(run("incr a"), "3")


class UncheckedBalancerTest(ClusterCase):
    """The balancer has no health checks, so it leads clients back to the node that has failed."""

    def lead_to_n1(self, times):
        targets = itertools.chain([self.n1] * times, itertools.repeat(self.n2))
        self.balancer.choose = lambda: next(targets).address

    def test_a_lock_survives_reconnecting_to_a_frozen_node(self):
        self.start_three()
        holder = self.background("lock", "job", "--", "sh", "-c", f"echo held; sleep {DEFAULT_TTL + 1}").await_lines(1)
        time.sleep(DEFAULT_TTL / 4)
        self.lead_to_n1(16)
        self.n1.pause()
        self.assertEqual(holder.wait(), 0, holder.errors())

    def test_renewals_leave_a_node_that_has_long_been_cut_off(self):
        self.start_three()
        self.cut_off_n1()
        time.sleep(15)  # From now on, the node's rounds of GOAWAY are up to 10 s apart.
        grant = coordination_pb2.GrantLeaseRequest(ttl_ms=1000 * DEFAULT_TTL)
        lease = coordination_pb2_grpc.LeaseServiceStub(self.n2.channel).Grant(grant, timeout=node.DEADLINE).lease
        self.lead_to_n1(3)
        renew = coordination_pb2_grpc.LeaseServiceStub(self.plain_channel()).KeepAlive
        request = coordination_pb2.KeepLeaseAliveRequest(lease=lease)
        node.wait_until("the lease is renewed", lambda: renew.future(request, timeout=3).exception() is None)

        socket = WebSocket(self, self.n1.http_address).hello()
        self.assertNotEqual(socket.call("/troupe.kv.v1.LeaseService/KeepAlive", {"lease": lease})["status"]["code"], 0)
        self.assertEqual(socket.await_close().code, 1001)

    def test_waiting_asks_leave_a_node_that_is_cut_off_and_take_effect_once(self):
        self.start_three()
        actors = [f"counter:{i}" for i in range(8)]  # with owners on n1 and elsewhere
        scripts = {actor: self.script() for actor in actors}

        def add(actor):
            return scripts[actor](f"""ask {actor} Add '{{"n": 1}}'""")

        for actor in actors:
            self.assertRegex(add(actor), r'^{"value": ?"?1"?}$')
        self.lead_to_n1(2 * len(actors))
        self.cut_off_n1()
        with concurrent.futures.ThreadPoolExecutor(len(actors)) as threads:
            for reply in threads.map(add, actors):
                self.assertRegex(reply, r'^{"value": ?"?2"?}$')

    def assert_topic_and_pool_calls_survive(self, fault):
        self.start_three()
        self.ok("topic", "create", "news")
        expected = {"topic append news once": "^OK", "topic list": "^news", "pool get absent": "no state pool",
                    "pool quota absent 1MiB": "no state pool"}
        scripts = {command: self.script() for command in expected}
        for run in scripts.values():
            self.assertRegex(run("topic list"), "^news")
        self.lead_to_n1(2)
        fault()
        with concurrent.futures.ThreadPoolExecutor(len(scripts)) as threads:
            replies = {command: threads.submit(run, command) for command, run in scripts.items()}
        for command, reply in replies.items():
            with self.subTest(command):
                self.assertRegex(reply.result(), expected[command])
        self.assertEqual(self.ok("--endpoint=" + self.n2.address, "topic", "read", "news").count("once"), 1)

    def test_topic_and_pool_calls_leave_a_node_that_is_cut_off(self):
        self.assert_topic_and_pool_calls_survive(self.cut_off_n1)

    def test_topic_and_pool_calls_leave_a_frozen_node(self):
        self.assert_topic_and_pool_calls_survive(lambda: self.n1.pause())

    def test_a_lone_websocket_call_is_sent_away_with_an_unknown_outcome(self):
        self.start_three()
        socket = WebSocket(self, self.n1.http_address).hello()
        self.cut_off_n1()
        status = socket.call(KV + "Set", {"key": b64(b"a")}, timeout_ms=25_000)["status"]
        self.assertIn("cut off", status["message"])
        self.assertNotIn("NotApplied", json.dumps(status))
        self.assertEqual(socket.await_close().code, 1001)

    def test_calls_that_were_never_forwarded_are_sent_away_with_a_known_outcome(self):
        self.start_three()
        self.ok("ask", "counter:a", "Get")
        self.n2.kill()
        self.n3.kill()
        node.wait_until("n1 leads no shard", lambda: self.n1.http("/readyz")[0] != 200)

        def ask(**fields):
            request_id = {"client": os.urandom(16), "sequence": 1, "first_unacked": 1}
            call = actor_pb2.Call(actor="counter:a", message="Add", json="{}", request_id=request_id, **fields)
            return actor_pb2_grpc.ActorServiceStub(self.n1.channel).Ask.future(call, timeout=30).exception(20).details()

        node.wait_until("an ask is refused", lambda: "was not delivered" in ask())
        self.assertIn("may have been delivered", ask(retry=True))
        socket = WebSocket(self, self.n1.http_address).hello()
        self.assertIn("NotApplied", json.dumps(socket.call(KV + "Set", {"key": b64(b"a")})))
        self.assertEqual(socket.await_close().code, 1001)


class SlowLinkTest(BalancerCase):
    """The client has two endpoints, and must not turn to the second."""

    VALUE = "x" * 200_000

    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=1")
        self.balance(lambda: self.n1.address)
        self.second = TcpBalancer(self, lambda: self.n1.address)
        self.environment["TROUPE_ENDPOINT"] += "," + self.second.address
        self.environment["TROUPE_TIMEOUT"] = "30s"

    @contextlib.contextmanager
    def carries_the_value_once(self):
        links = (self.balancer, self.second)
        for link in links:
            link.relayed_bytes, link.bytes_per_second = 0, len(self.VALUE) / 14
        yield
        self.assertLess(sum(link.relayed_bytes for link in links), 1.2 * len(self.VALUE))

    def test_watch(self):
        watch = self.background("watch", "-o", "json", "big").await_note("established")
        with self.carries_the_value_once():
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"big", value=self.VALUE.encode()), timeout=node.DEADLINE)
            self.assertIn(self.VALUE, watch.await_lines(1).lines()[0])

    def test_subscription(self):
        subscriber = self.background("subscribe", "news").await_note("ubscribed")
        with self.carries_the_value_once():
            self.ok("--endpoint=" + self.n1.address, stdin=f"publish news {self.VALUE}")
            self.assertIn(self.VALUE, subscriber.await_lines(1).lines()[0])

    def test_fetch(self):
        self.ok(stdin=f"topic create news\ntopic append news {self.VALUE}")
        with self.carries_the_value_once():
            self.assertIn(self.VALUE, self.ok("topic", "read", "news"))

    def test_ask(self):
        with self.carries_the_value_once():
            self.ok(stdin=f"""ask counter:a Add '{{{" " * len(self.VALUE)}}}'""")


if __name__ == "__main__":
    claims.main()
