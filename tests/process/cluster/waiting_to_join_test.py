"""A node that is waiting to join says so, and why, and does not stand between clients and a working node."""

import json
import subprocess

import claims
import node

import grpc
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

WAITING = "is running and waiting to join"
REMEDY = "start exactly one node without --join"
EXIT_UNAVAILABLE = 4
EXIT_UNHEALTHY = 6


class WaitingToJoinTest(node.NodeTest):
    def start_waiting(self, name, address, seeds):
        http_address = node.lasting_address()
        waiting = self.start_node("--join=" + ", ".join(seeds), "--http=" + http_address, name=name, listen=address,
                                  await_ready=False)
        waiting.address, waiting.http_address = address, http_address
        node.wait_until(f"{name} listens", waiting.output)
        return waiting

    def start_with_same_flags(self, count):
        addresses = [node.lasting_address() for _ in range(count)]
        return [self.start_waiting(f"w{i}", address, addresses) for i, address in enumerate(addresses, start=1)]

    def troupe(self, endpoints, *arguments, exit_code=0):
        command = [node.CLI, "--endpoint=" + ",".join(each.address for each in endpoints), *arguments]
        environment = node.clean_environment(TROUPE_TIMEOUT=f"{node.DEADLINE / 2}s")
        result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=environment,
                                timeout=node.DEADLINE)
        self.assertEqual(result.returncode, exit_code, result.stdout)
        return result.stdout

    def test_nodes_with_the_same_flags_name_a_remedy_that_works(self):
        w1, w2, w3 = self.start_with_same_flags(3)
        cause = ", ".join(sorted([w1.address, w2.address])) + " answer, but are in no cluster either"
        node.wait_until("status names both peers",
                        lambda: cause in self.troupe([w3], "status", exit_code=EXIT_UNHEALTHY))
        node.wait_until("the log names both peers", lambda: cause in w3.log())
        status = json.loads(self.troupe([w3], "status", "-o", "json", exit_code=EXIT_UNHEALTHY))
        self.assertEqual((status["waiting_to_join"], status["cluster_id"], status["node"]["name"]), (True, "", "w3"))
        node.wait_until("readyz names both peers", lambda: cause.encode() in w3.http("/readyz")[2])
        code, _, readyz = w3.http("/readyz")
        self.assertEqual((code, w3.http("/livez")[0]), (503, 200))
        texts = [w3.log(), str(status["problems"]), readyz.decode(),
                 self.troupe([w3], "status", "--wait=healthy", "--timeout=2s", exit_code=EXIT_UNHEALTHY)]
        for command in ("get a", "set a 1", "mset a 1 b 2", "list", "export", "members"):
            texts.append(self.troupe([w3], *command.split(), exit_code=EXIT_UNAVAILABLE))
        for text in texts:
            self.assertRegex(text, f"(?s){WAITING}.*{cause}.*{REMEDY}")
            self.assertNotIn("whether it was written", text)

        self.assertEqual(w1.stop()[0], 0)
        w1.start(listen=w1.address)
        self.await_copies(w1)
        w3.await_ready()
        self.assertEqual(self.troupe([w3], "incr", "a"), "1\n")

    def test_an_unreachable_seed_is_named_and_a_connection_serves_after_the_join(self):
        seed = node.lasting_address()
        waiting = self.start_waiting("w1", node.lasting_address(), [seed])
        status = self.troupe([waiting], "status", exit_code=EXIT_UNHEALTHY)
        self.assertRegex(status, f"(?s){WAITING}.*{seed} cannot be reached.*{REMEDY}")
        self.assertNotIn("in no cluster either", status)

        channel = self.enterContext(grpc.insecure_channel(waiting.address))
        kv, request = kv_pb2_grpc.KvServiceStub(channel), kv_pb2.SetRequest(key=b"a", value=b"1")

        def health():
            stub = health_pb2_grpc.HealthStub(channel)
            return stub.Check(health_pb2.HealthCheckRequest(), timeout=node.DEADLINE).status

        self.assertEqual(health(), health_pb2.HealthCheckResponse.NOT_SERVING)
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, kv.Set, request, says=WAITING)
        self.start_node(listen=seed)
        waiting.await_ready()
        self.assertEqual(health(), health_pb2.HealthCheckResponse.SERVING)
        self.assertEqual(kv.Set(request, timeout=node.DEADLINE).version, 1)

    def test_clients_fail_over_past_waiting_nodes(self):
        waiting = self.start_with_same_flags(7)
        endpoints = [*waiting, self.start_node()]
        for each in waiting:
            self.troupe([each], "status", exit_code=EXIT_UNHEALTHY)
        for command in ("incr", "get", "count"):
            self.assertEqual(self.troupe(endpoints, command, "a").strip(), "1")
        self.assertEqual(json.loads(self.troupe(endpoints, "status", "-o", "json"))["node"]["name"], "n1")


if __name__ == "__main__":
    claims.main()
