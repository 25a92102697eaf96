"""Bad neighbours: what one client, log reader or wrong address does must not harm the others. Most cases were reported in
public about other systems."""

import os
import re
import resource
import signal
import socket
import subprocess
import sys
import time

import claims
import http2
import node
import ports

import grpc
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

Code = grpc.StatusCode


def peak_memory(of):
    """The most memory that the node has had, in MiB."""
    return int(re.search(r"VmHWM:\s+(\d+)", node.read_text("/proc/%d/status" % of.pid)).group(1)) // 1024


def connect(to, window):
    """A connection of raw frames."""
    host, port = to.address.rsplit(":", 1)
    connection = socket.create_connection((host, int(port)), timeout=node.DEADLINE)
    connection.sendall(http2.greeting(window))
    return connection


class ClientsTest(node.NodeTest):
    def assert_serves(self, asked):
        """Others are served at once."""
        with grpc.insecure_channel(asked.address, options=[("grpc.use_local_subchannel_pool", 1)]) as channel:
            for method, request in (("kv.v1.KvService/Set", kv_pb2.SetRequest(key=b"x", value=b"1")),
                                    ("cluster.v1.ClusterService/GetStatus", cluster_pb2.GetStatusRequest())):
                channel.unary_unary("/troupe." + method)(request.SerializeToString(), timeout=2.0)

    def test_a_client_that_asks_for_much_and_stands_still_harms_nobody(self):
        n1 = self.start_node()
        for i in range(40):
            n1.kv.Set(kv_pb2.SetRequest(key=b"big%d" % i, value=os.urandom(1000000)))
        greedy = subprocess.Popen([sys.executable, "-c", """
import grpc, os, signal, time
channel = grpc.insecure_channel("%s", options=[("grpc.max_receive_message_length", 64 << 20)])
method = channel.unary_unary("/troupe.kv.v1.KvService/List")
calls = [method.future(b"\\x0a\\x03big\\x10\\xe8\\x07") for _ in range(400)]
time.sleep(0.3)
os.kill(os.getpid(), signal.SIGSTOP)""" % n1.address], env={**os.environ, "PYTHONPATH": ":".join(sys.path)})
        self.addCleanup(greedy.wait)
        self.addCleanup(greedy.kill)
        state = "/proc/%d/stat" % greedy.pid
        node.wait_until("the client stands still", lambda: node.read_text(state).rpartition(")")[2].split()[0] == "T")
        for _ in range(5):
            self.assert_serves(n1)
        self.assertLess(peak_memory(n1), 500)

    def test_thousands_of_small_answers_that_nobody_takes_harm_nobody(self):
        n1 = self.start_node()
        n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"))
        still = connect(n1, window=0)
        self.addCleanup(still.close)
        for i in range(4200):
            still.sendall(http2.call(2 * i + 1, b"Get", b"\x0a\1a"))
        for _ in range(5):
            self.assert_serves(n1)

    def test_a_small_request_that_is_huge_when_unpacked_is_refused_at_the_limit(self):
        n1 = self.start_node()
        before = peak_memory(n1)
        with grpc.insecure_channel(n1.address, compression=grpc.Compression.Gzip,
                                   options=[("grpc.max_send_message_length", -1)]) as channel:
            self.assert_refused(Code.INVALID_ARGUMENT, channel.unary_unary("/troupe.kv.v1.KvService/Set"),
                                kv_pb2.SetRequest(key=b"k", value=bytes(200 << 20)).SerializeToString(), timeout=60)
        self.assertLess(peak_memory(n1) - before, 64)

    def test_huge_requests_at_once_take_no_memory_and_disturb_no_other_call(self):
        n1 = self.start_node()
        before = peak_memory(n1)
        request = kv_pb2.SetRequest(key=b"k", value=bytes(100 << 20)).SerializeToString()
        options = [("grpc.max_send_message_length", -1), ("grpc.use_local_subchannel_pool", 1)]
        channels = [grpc.insecure_channel(n1.address, options=options) for _ in range(4)]
        calls = [channel.unary_unary("/troupe.kv.v1.KvService/Set").future(request, timeout=60) for channel in channels]
        self.assert_serves(n1)
        for call in calls:
            self.assertEqual(call.exception().code(), Code.INVALID_ARGUMENT)
        for channel in channels:
            channel.close()
        self.assertLess(peak_memory(n1) - before, 64)

    def test_metadata_that_is_too_large_ends_that_call_alone(self):
        n1 = self.start_node()
        for size in (20000, 300000, 20000):
            watch = health_pb2_grpc.HealthStub(n1.channel).Watch(health_pb2.HealthCheckRequest(), timeout=node.DEADLINE)
            next(watch)
            self.assert_refused(Code.RESOURCE_EXHAUSTED, n1.kv.Get, kv_pb2.GetRequest(key=b"k"),
                                metadata=[("x-trace", "v" * size)])
            self.assertTrue(watch.is_active())
            watch.cancel()

    def test_pings_at_any_pace_are_answered(self):
        n1 = self.start_node()
        pinging = connect(n1, window=65535)
        self.addCleanup(pinging.close)
        answers = b""
        for i in range(100):
            pinging.sendall(http2.frame(6, 0, 0, b"ping%04d" % i))
            while b"ping%04d" % i not in answers:
                got = pinging.recv(65536)
                self.assertTrue(got, "the node hung up after %d pings" % i)
                answers += got

    def test_a_request_and_a_flood_behind_it_leave_nothing_behind(self):
        n1 = self.start_node()
        node.wait_until("the node is at rest", lambda: len(os.listdir("/proc/%d/fd" % n1.pid)) < 60)
        before = len(os.listdir("/proc/%d/fd" % n1.pid))
        for _ in range(30):
            with connect(n1, window=65535) as flooding:
                flooding.sendall(http2.call(1, b"Get", b"\x0a\1a") + http2.frame(6, 0, 0, b"pingping") * 2000)
        node.wait_until("the connections are gone", lambda: len(os.listdir("/proc/%d/fd" % n1.pid)) <= before)
        self.assertEqual(n1.stop()[0], 0)

    def test_after_a_burst_of_connections_the_node_serves_again_and_says_what_was(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.assertGreater(most, 1000)
        n1 = self.start_node(descriptors=200)
        host, port = n1.address.rsplit(":", 1)
        burst = [socket.create_connection((host, int(port))) for _ in range(400)]
        node.wait_until("the node says that it refuses", lambda: "file descriptors are in use" in n1.log())
        for connection in burst:
            connection.close()
        node.wait_until("the connections are gone", lambda: len(os.listdir("/proc/%d/fd" % n1.pid)) < 100)
        self.assert_serves(n1)


class AddressTest(node.NodeTest):
    def assert_all_calls_succeed(self, asked, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            asked.kv.Get(kv_pb2.GetRequest(key=b"a"), timeout=2.0)
            time.sleep(0.02)

    def test_a_node_with_the_address_of_another_is_refused_and_harms_nobody(self):
        n1, n2 = self.start_cluster(size=2)
        n2.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)
        n3 = self.start_node("--join=" + n2.address, "--advertise=" + n1.address, name="n3", await_ready=False)
        says = r"%s is the address of node n1; give node n3 its own with --advertise" % re.escape(n1.address)
        for log in (n2.log, n3.log):
            node.wait_until("both sides say why", lambda: re.search(says, log()))
        self.assert_all_calls_succeed(n2, seconds=3)
        self.assertEqual(n1.members(), {"n1": "ALIVE", "n2": "ALIVE"})

    def test_who_cannot_be_reached_is_told_with_the_reason(self):
        refuses = node.lasting_address()
        n1 = self.start_node("--join=%s,nowhere.invalid:7" % refuses, await_ready=False)
        for says in (re.escape(refuses) + " cannot be reached: connection refused",
                     r"nowhere\.invalid:7 cannot be reached: .*[Nn]ame"):
            node.wait_until("the log says " + says, lambda: re.search(says, n1.log()))

    def test_why_a_dead_node_does_not_answer_stands_in_the_log(self):
        n1, n2 = self.start_cluster(size=2)
        n2.kill()
        # A probe that was already on its way fails without a dial, and then only the second message has the reason.
        says = r"node n2 at \S+ (does not answer|is dead) .*connection refused"
        node.wait_until("the reason is told", lambda: re.search(says, n1.log()))

    def test_a_founder_with_a_name_that_leads_nowhere_is_used_where_it_was_found(self):
        n1 = self.start_node(f"--advertise=nowhere.invalid:{ports.reserve_port()}")
        n2 = self.start_node("--join=" + n1.address, name="n2")
        n2.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)
        self.assert_all_calls_succeed(n2, seconds=8)
        self.assertEqual(n2.members(), {"n1": "ALIVE", "n2": "ALIVE"})
        self.assertEqual(n1.members(), {"n1": "ALIVE", "n2": "ALIVE"})


class ForgetTest(node.NodeTest):
    def test_a_dead_node_is_forgotten_by_all_and_one_that_answers_by_none(self):
        n1, n2, n3 = self.start_cluster()
        forget = cluster_pb2.ForgetMemberRequest(name="n3")
        self.assert_refused(Code.FAILED_PRECONDITION, n1.cluster.ForgetMember, forget, says="stop it first")
        n3.kill()
        node.wait_until("n1 sees the death", lambda: n1.members()["n3"] == "DEAD")
        n1.cluster.ForgetMember(forget, timeout=node.DEADLINE)
        for asked in (n1, n2):
            node.wait_until("%s has forgotten n3" % asked.name, lambda: asked.members()["n3"] == "LEFT")
        status = n2.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
        self.assertFalse([problem for problem in status.problems if "n3" in problem.summary])
        self.assert_refused(Code.NOT_FOUND, n1.cluster.ForgetMember, cluster_pb2.ForgetMemberRequest(name="n9"))

    def test_a_forgotten_node_stays_forgotten_over_a_restart_until_it_is_started_itself(self):
        n1, n2, n3 = self.start_cluster()
        self.await_copies(n1)
        n3.kill()
        node.wait_until("n1 sees the death", lambda: n1.members()["n3"] == "DEAD")
        n1.cluster.ForgetMember(cluster_pb2.ForgetMemberRequest(name="n3"), timeout=node.DEADLINE)
        node.wait_until("n2 has forgotten n3", lambda: n2.members()["n3"] == "LEFT")
        n1.kill()
        n1.start(listen=n1.address)
        node.wait_until("n1 is back", lambda: n2.members()["n1"] == n1.members().get("n2") == "ALIVE")
        # The map that n1 has saved may be from before n3 got its replicas.
        node.wait_until("n1 lists n3", lambda: "n3" in n1.members())
        # Gossip has not brought n3 back. It still holds replicas, so n1 lists it from the map, as its status does.
        members = n1.cluster.ListMembers(cluster_pb2.ListMembersRequest(), timeout=node.DEADLINE).members
        self.assertEqual([(each.address, each.generation) for each in members if each.name == "n3"], [("", 0)])
        self.assertEqual(n2.members()["n3"], "LEFT")
        n3.start(listen=n3.address)
        for asked in (n1, n2):
            node.wait_until("%s sees n3 again" % asked.name, lambda: asked.members().get("n3") == "ALIVE")


class LogTest(node.NodeTest):
    @claims.timed
    def test_a_log_that_nobody_reads_holds_up_neither_the_node_nor_its_end(self):
        n1 = self.start_node(stderr=self.log_that_nobody_reads())
        n2 = self.start_node("--join=" + n1.address, name="n2")
        n3 = self.start_node("--join=" + n1.address, name="n3")
        n3.kill()
        for asked in (n1, n2):
            node.wait_until("%s sees the death" % asked.name, lambda: asked.members().get("n3") == "DEAD")
            self.assertEqual(asked.members()["n1"], "ALIVE")
        code, took = n1.stop()
        self.assertEqual(code, 0)
        self.assertLess(took, node.STOPS_WITHIN)

    def assert_does_not_need(self, log):
        """The node serves, sees a death, and stops in time though nothing can be written to `log`."""
        n1 = self.start_node(stderr=log)
        n2 = self.start_node("--join=" + n1.address, name="n2")
        n2.kill()
        node.wait_until("n1 sees the death", lambda: n1.members().get("n2") == "DEAD")
        code, took = n1.stop()
        self.assertEqual(code, 0)
        self.assertLess(took, node.STOPS_WITHIN)

    @claims.timed
    def test_a_log_whose_reader_has_gone_is_no_reason_to_end(self):
        reader, writer = os.pipe()
        os.close(reader)
        with os.fdopen(writer, "wb") as log:
            self.assert_does_not_need(log)

    @claims.timed
    def test_a_log_on_a_full_disk_is_no_reason_to_end(self):
        with open("/dev/full", "wb") as log:
            self.assert_does_not_need(log)

    def test_a_hangup_opens_the_log_anew_and_nothing_else(self):
        n1 = self.start_node()
        log = os.path.join(self.directory, "n1.log")
        os.rename(log, log + ".1")
        n1.send(signal.SIGHUP)
        node.wait_until("there is a new log", lambda: os.path.exists(log))
        n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)
        self.assertEqual(n1.stop()[0], 0)
        self.assertIn("SIGTERM", n1.log())


if __name__ == "__main__":
    claims.main()
