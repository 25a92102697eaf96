"""A node loses its volume and starts without --join, while its old cluster lives on."""

import os
import pathlib
import queue
import subprocess

import claims
import etcd_api
import grpc
import node
import scale_cluster
import websocket_client
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.kv.v1 import kv_pb2

UNAVAILABLE = grpc.StatusCode.UNAVAILABLE


class QuarantineTest(scale_cluster.ScaleTest):
    def setUp(self):
        super().setUp()
        self.n1, self.n2, self.n3 = self.create_cluster(3, shards=2)
        self.endpoints = ",".join(each.address for each in self.nodes)
        self.n1.kill()
        os.rename(self.n1.data_dir, self.n1.data_dir + ".unmounted")
        self.probation = pathlib.Path(self.n1.data_dir, "PROBATION")

    def start_without_join(self, *flags):
        self.n1.start("--shards=1", etcd_api.LISTEN, *flags, listen=self.n1.address)

    def await_quarantine(self):
        node.wait_until("n1 is not ready", lambda: self.n1.http("/readyz")[0] == 503)
        node.wait_until("n1 has saved the claim", lambda: ":" in self.probation.read_text())

    def cli(self, *words, endpoints=None):
        command = [node.CLI, "--endpoint=" + (endpoints or self.endpoints), *words]
        process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=node.clean_environment()
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def output(self, *words):
        process = self.cli(*words)
        process.wait(node.DEADLINE)
        return process.stdout.read()

    def assert_refuses_reads(self):
        self.assert_refused(UNAVAILABLE, self.n1.kv.Get, kv_pb2.GetRequest(key=b"k"), says="quarantined")

    def test_clients_with_all_endpoints_stay_in_the_old_cluster(self):
        holder = self.cli("lock", "job", "--", "sh", "-c", "echo held; cat", endpoints=self.n2.address)
        self.assertEqual(holder.stdout.readline(), "held\n")
        self.start_without_join()
        self.n1.await_log("takes this node for a member")

        self.assertNotIn("ran", self.output("lock", "job", "--wait=0", "--", "echo", "ran"))
        self.assertIn("ran", self.output("lock", "free", "--wait=0", "--", "echo", "ran"))
        self.output("set", "k", "old")
        self.assertEqual(self.output("get", "k"), "old\n")
        self.assertEqual(self.troupe("get", "k", via=self.n2), "old\n")
        self.assertRegex(self.output("backup", os.path.join(self.directory, "backup")), r"backed up 5\d ")
        self.assertIn("n1 is quarantined", self.troupe("status", via=self.n1, code=6))

    def test_a_late_claim_closes_every_port_until_the_operator_decides(self):
        n1 = self.n1
        for each in (self.n2, self.n3):
            each.pause()
        self.start_without_join()
        self.troupe("set", "k", "mistake", via=n1)
        requests = queue.SimpleQueue()
        self.addCleanup(requests.put, None)
        session = n1.kv.Session(iter(requests.get, None), timeout=node.DEADLINE)
        read = kv_pb2.SessionRequest(calls=[{"id": 1, "get": {"key": b"k"}}])
        requests.put(read)
        self.assertIn("mistake", str(next(each for each in session if each.answers)))
        etcd = etcd_api.connect(self, n1)
        etcd_watch = etcd.watch(key=b"k")
        socket = websocket_client.WebSocket(self, n1.http_address).hello()
        watch = socket.watch(b"k")

        for each in (self.n2, self.n3):
            each.resume()
        self.await_quarantine()

        requests.put(read)
        with self.assertRaises(grpc.RpcError) as ended:
            for response in session:
                self.assertNotIn("mistake", str(response))
        self.assertEqual(ended.exception.code(), UNAVAILABLE)
        self.assertIn("quarantined", socket.await_status(watch)["message"])
        self.assert_refused(UNAVAILABLE, lambda timeout: list(etcd_watch))
        self.assert_refuses_reads()
        self.assert_refused(UNAVAILABLE, etcd.Put, key=b"k")
        node.wait_until("etcd's port is unhealthy", lambda: not etcd.healthy())
        health = health_pb2_grpc.HealthStub(n1.channel)
        for service in ("", "troupe.kv.v1.KvService", "troupe.majority"):
            response = health.Check(health_pb2.HealthCheckRequest(service=service), node.DEADLINE)
            self.assertEqual(response.status, response.NOT_SERVING)
        for path, code in {"/v1/kv/k": 503, "/api/v1/keys": 503, "/livez": 200, "/api/v1/status": 200}.items():
            self.assertEqual(n1.http(path)[0], code, path)
        self.assertEqual(n1.metric("troupe_problems"), 1)

        for each in self.running():
            each.kill()
        self.start_without_join("--keep-cluster=" + 32 * "0")
        self.assert_refuses_reads()
        for flags in (["--keep-cluster=" + self.probation.read_text().split()[0]], []):
            n1.kill()
            self.start_without_join(*flags)
            self.assertEqual(self.troupe("get", "k", via=n1), "mistake\n")

    def test_a_new_cluster_at_the_addresses_of_a_stopped_one_takes_a_restore(self):
        backup = os.path.join(self.directory, "backup")
        self.troupe("backup", backup)
        for each in (self.n2, self.n3):
            each.kill()
        os.rename(self.n2.data_dir, self.n2.data_dir + ".old")
        self.start_without_join()
        self.restart(self.n2)
        self.troupe("restore", backup)
        self.assert_serves(self.n1)
        node.wait_until("n1 is established", lambda: not self.probation.exists())


if __name__ == "__main__":
    claims.main()
