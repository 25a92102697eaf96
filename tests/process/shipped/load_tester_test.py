"""Runs `troupe-bench load` on its own nodes and on running clusters."""

import json
import os
import re
import signal
import subprocess
from xml.etree import ElementTree

import claims
import node
import tls_cluster
from troupe.actor.v1 import actor_pb2
from troupe.cluster.v1 import placement_pb2, placement_pb2_grpc

BENCH = os.path.join(node.RUNFILES, "apps/troupe-bench")
MAX_VALUE = 2**63 - 1


def counter_call(name, message, **fields):
    return actor_pb2.Call(actor=name, message=message, json=json.dumps(fields))


def ask(to, name, message, **fields):
    reply = to.actors.Ask(counter_call(name, message, **fields), timeout=node.DEADLINE)
    return int(json.loads(reply.json)["value"])


class LoadRun:
    """One run of the load tester, whose progress can be followed."""

    def __init__(self, test, *flags):
        self.test = test
        self.stderr = ""
        self.process = subprocess.Popen(
            [BENCH, "load", *flags],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env=node.clean_environment(TMPDIR=test.directory),
        )
        test.addCleanup(self.process.__exit__, None, None, None)
        test.addCleanup(self.process.kill)

    def await_line(self, pattern):
        while not (found := re.search(pattern, self.stderr)):
            line = self.process.stderr.readline()
            self.test.assertTrue(line, self.stderr)
            self.stderr += line
        return found

    def prefix(self):
        return self.await_line(r"(counter:load-[0-9a-f]{16}-)\*").group(1)

    def await_progress(self):
        self.await_line(r"calls/s +p50")

    def output(self, code=0):
        self.stderr += self.process.stderr.read()
        stdout = self.process.stdout.read()
        self.test.assertEqual(self.process.wait(node.DEADLINE), code, stdout + self.stderr)
        return stdout

    def result(self, code=0):
        return json.loads(self.output(code))


class LoadTesterTest(node.NodeTest):
    def load(self, to, *flags):
        return LoadRun(self, "--endpoint=" + to.address, "--json", *flags)

    def assert_deleted(self, to, prefix):
        self.assertEqual({ask(to, f"{prefix}{i}", "Get") for i in range(0, 1000, 10)}, {0})

    def test_starts_nodes_and_writes_a_report(self):
        page = os.path.join(self.directory, "report.html")
        text = LoadRun(self, "--nodes=1", "--duration=300ms", "--sendpct=50", "--html", page).output()
        self.assertRegex(text, r"(?s)1,000 actors on 1 node.*passed: 1,000 counters.*\nask +\d.*\ntell +\d")
        self.assertEqual(os.listdir(self.directory), ["report.html"])
        html = node.read_text(page)
        self.assertNotRegex(html, r"<script|src=|href=|url\(|\bnan\b|\binf\b")
        charts = [ElementTree.fromstring(svg) for svg in re.findall(r"(?s)<svg.*?</svg>", html)]
        self.assertEqual([len(chart.findall(".//circle")) for chart in charts], [2, 2, 10])

    def test_takes_the_number_of_actors_and_the_memory_of_its_nodes(self):
        run = LoadRun(self, "--nodes=1", "--actors=7", "--memory=300MiB", "--duration=1m")
        run.await_line("7 actors on 1 node with 300MiB")
        (child,) = node.read_text(f"/proc/{run.process.pid}/task/{run.process.pid}/children").split()
        self.assertIn("--memory=300MiB", node.read_text(f"/proc/{child}/cmdline").split("\0"))
        run.process.send_signal(signal.SIGINT)
        run.output(code=130)

        result = LoadRun(self, "--nodes=1", "--actors=7", "--duration=0.1", "--json").result()
        self.assertEqual((result["profile"], result["actors"], result["check"]["checked"]), ("custom", 7, 7))

    def test_loads_non_durable_actors(self):
        flags = ("--durable=false", "--nodes=1", "--actors=100", "--duration=0.1", "--sendpct=50", "--json")
        result = LoadRun(self, *flags).result()
        self.assertEqual((result["durable"], result["check"]["checked"]), (False, 100))

    def test_modes_choose_the_node_and_a_killed_node_costs_no_call(self):
        n1, n2, n3 = self.start_cluster()
        self.await_copies(n1)
        placement = placement_pb2_grpc.PlacementServiceStub(n1.channel)
        request = placement_pb2.GetPlacementRequest()
        node.wait_until("balance", lambda: placement.GetPlacement(request, timeout=node.DEADLINE).balanced)
        forwarded = {}
        for mode in ("local", "forward", "mixed"):
            result = self.load(n2, "--mode=" + mode, "--duration=0.3").result()
            self.assertEqual((result["nodes"], result["tell"]["calls"]), (3, 0))
            forwarded[mode] = result["forwarded"] / result["calls"]
        # A busy machine may cause an election.
        self.assertLess(forwarded["local"], 0.2, forwarded)
        self.assertGreater(forwarded["forward"], 0.8, forwarded)
        self.assertAlmostEqual(forwarded["mixed"], 2 / 3, delta=0.2)

        run = self.load(n3, "--duration=1.6", "--sendpct=50")
        run.await_progress()
        n3.kill()
        result = run.result()
        self.assertEqual((result["failed"], result["check"]["wrong"], result["check"]["checked"]), (0, 0, 1000))

    def test_open_loop_keeps_its_rate_and_leaves_no_trace(self):
        n1 = self.start_node()
        ask(n1, "counter:0", "Add", n=7)
        run = self.load(n1, "--rate=1000", "--duration=0.5", "--sendpct=100")
        result = run.result()
        self.assertEqual((result["calls"], result["tell"]["calls"], result["unsent"]), (500, 500, 0))
        self.assertGreaterEqual(result["seconds"], 0.5)
        self.assert_deleted(n1, run.prefix())
        self.assertEqual(ask(n1, "counter:0", "Get"), 7)

        # All calls that one worker gets to were scheduled at the very start, and have waited since.
        result = self.load(n1, "--rate=1000000", "--duration=0.3", "--workers=1").result()
        self.assertEqual(result["calls"] + result["unsent"], 300_000)
        self.assertGreater(result["ask"]["max_ms"], 250)

    def test_reports_errors_and_wrong_counters(self):
        n1 = self.start_node()
        run = self.load(n1, "--duration=1.5")
        calls = [counter_call(f"{run.prefix()}{i}", "Add", n=str(MAX_VALUE)) for i in range(200)]
        # An addition overflows where the load came first.
        changed = [future.exception() for future in [n1.actors.Ask.future(call) for call in calls]].count(None)
        result = run.result(code=1)
        self.assertEqual(list(result["errors"]), ["APPLICATION"])
        self.assertEqual(result["errors"]["APPLICATION"]["count"], result["failed"])
        self.assertEqual((result["check"]["passed"], result["check"]["wrong"]), (False, changed))
        self.assertIn(f"is {MAX_VALUE} after 0 acknowledged", result["check"]["problem"])

    def test_an_interrupted_run_deletes_its_counters(self):
        n1 = self.start_node()
        run = self.load(n1, "--duration=1m")
        run.await_progress()
        run.process.send_signal(signal.SIGINT)
        self.assertEqual(run.output(code=130), "")
        self.assert_deleted(n1, run.prefix())

    def test_rejects_what_cannot_work_before_it_starts(self):
        n1 = self.start_node()
        for flag, says in (
            ("--mode=forward", "needs two nodes"),
            ("--html=" + self.directory, "--html: cannot write"),
            ("--profile=huge", "small, medium, large or massive"),
        ):
            run = self.load(n1, flag)
            self.assertEqual(run.output(code=2), "")
            self.assertIn(says, run.stderr)


class SecureLoadTest(tls_cluster.TlsTest):
    def test_needs_only_the_documented_role(self):
        n1 = self.start_tls_node()

        def load_as(user, *grants):
            token_file = os.path.join(self.directory, user)
            with open(token_file, "w") as file:
                file.write(self.add_user(n1, user, *grants))
            return LoadRun(
                self,
                "--endpoint=" + n1.address,
                "--tls-ca=" + self.cert_file("ca.crt"),
                "--token-file=" + token_file,
                "--duration=0.1",
                "--json",
            )

        denied = load_as("watcher", "--monitor")
        denied.output(code=1)
        self.assertIn("the role needs --monitor --call=counter:load-", denied.stderr)
        self.assertGreater(load_as("loader", "--monitor", "--call=counter:load-").result()["calls"], 0)


if __name__ == "__main__":
    claims.main()
