"""Programs that use the Python SDK, against three real nodes. Each runs in a process of its own."""

import concurrent.futures
import os
import re
import shlex
import subprocess
import sys
import threading

import grpc

import claims
import node

from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc
from troupe.tracing.v1 import tracing_pb2, tracing_pb2_grpc

SDK = os.path.join(node.RUNFILES, "clients/python")
TRACE, SPAN = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"

# One traced ask, whose turn submits a task, which publishes a message, whose subscriber writes a key.
RELAY = """
import sys, troupe

client, worker = troupe.Client(), troupe.Worker()

@worker.actor("relay", state={})
class Relay:
    def run(self, ctx):
        client.pool("relay").submit("task")

client.host(worker)
client.pool("relay").serve(lambda task: client.publish_acked("relay", task.data) and None)
client.subscribe("relay", lambda message: client.set("relayed", message.data))
with client, troupe.trace(sys.argv[1]):
    client.actor("relay", "1").ask("run", timeout=30)
"""

# Appends a bad record and 60 orders of three customers, kills a process halfway, and prints what each customer's actor
# has handled.
ORDERS = """
import json, os, signal, time, troupe

client = troupe.Client(timeout=30)
orders = client.topic("orders")

def handled(customer, last):
    while f"mailer:{customer}" not in client.list_actors("mailer"):
        time.sleep(0.05)
    while last not in (client.actor("mailer", customer).status().state or []):
        time.sleep(0.05)
    return client.actor("mailer", customer).wait_idle().state

orders.append("not JSON", subject="b")
for number in range(60):
    orders.append(json.dumps({"id": number}), subject="abc"[number % 3])
    if number == 15:
        handled("a", 15)
    if number == 30:
        os.kill(VICTIM, signal.SIGKILL)
for last, customer in enumerate("abc", start=57):
    print(handled(customer, last))
"""

# Prints how the runs have ended that the commands of the workflow guide start.
OUTCOMES = """
import troupe

client = troupe.Client()
print(client.workflow("order", "18").result(timeout=30))
try:
    client.workflow("order", "19").result(timeout=30)
except troupe.TroupeError:
    print(client.workflow("order", "19").status().status)
"""


def python_blocks(page: str) -> list[str]:
    return re.findall(r"^```python\n(.*?)^```", node.read_text(page), re.MULTILINE | re.DOTALL)


class PythonGuideTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.cluster = self.start_cluster()
        self.await_copies(self.cluster[0])

    def start_program(self, code, *arguments, **popen):
        endpoints = ",".join(each.address for each in self.cluster)
        program = subprocess.Popen([sys.executable, "-B", "-c", code, *arguments], cwd=SDK, stdin=subprocess.DEVNULL,
                                   env=node.clean_environment(TROUPE_ENDPOINT=endpoints), **popen)
        self.addCleanup(program.wait)
        self.addCleanup(program.kill)
        return program

    def output_of(self, code: str) -> list[str]:
        program = self.start_program(code, stdout=subprocess.PIPE, text=True)
        output, _ = program.communicate(timeout=2 * node.DEADLINE)
        self.assertEqual(program.returncode, 0, code)
        return output.splitlines()

    def assert_prints_its_comments(self, code: str) -> None:
        self.assertEqual(self.output_of(code), re.findall(r"^ *print\(.*\)  # (.*)$", code, re.MULTILINE))

    def test_the_readme_transfers_money(self) -> None:
        (code,) = python_blocks("README.md")
        self.assert_prints_its_comments(code)
        self.assertEqual(self.output_of(code), ["40", "160"])

    def test_the_programs_of_getting_started_print_what_the_page_says(self) -> None:
        keys, cart = python_blocks("docs/getting-started.md")
        self.assert_prints_its_comments(keys)
        self.assert_prints_its_comments(cart)
        self.assertEqual(self.output_of(cart)[-1], str(["tea", "milk"] * 2))

    def test_the_counter_counts_exactly_through_kills_of_nodes_and_workers(self):
        (code,) = [each for each in python_blocks(f"{SDK}/README.md") if "class Counter" in each]
        self.assertLessEqual(len(code.splitlines()), 15)

        # Enough actors that each node owns some, and each worker runs some.
        counts = [0] * 8
        done = threading.Event()

        def add(actor_id):
            call = actor_pb2.Call(actor=f"tally:{actor_id}", message="add", json="1",
                                  idempotency_key=str(counts[actor_id]))
            try:
                return self.cluster[2].actors.Ask(call, timeout=node.DEADLINE).json
            except grpc.RpcError:
                return None

        def count(actor_id):
            while not done.is_set():
                reply = node.wait_until("an answer", lambda: add(actor_id) or done.is_set())
                if reply is not True:
                    counts[actor_id] += 1
                    self.assertEqual(reply, str(counts[actor_id]))

        def await_progress():
            targets = [each + 5 for each in counts]
            node.wait_until("all actors count", lambda: any(each.done() for each in callers) or all(
                now >= target for now, target in zip(counts, targets, strict=True)))

        workers = [self.start_program(code) for _ in range(2)]
        with concurrent.futures.ThreadPoolExecutor(len(counts)) as executor:
            callers = [executor.submit(count, actor_id) for actor_id in range(len(counts))]
            try:
                for index, victim in enumerate(self.cluster[:2]):
                    await_progress()
                    victim.kill()
                    await_progress()
                    workers[index].kill()
                    await_progress()
                    victim.start(listen=victim.address)
                    workers[index] = self.start_program(code)
                    self.await_copies(victim)
                await_progress()
            finally:
                done.set()
            for caller in callers:
                caller.result()

    def test_processes_share_a_topic_in_order_although_one_is_killed(self) -> None:
        (code,) = [each for each in python_blocks("docs/guides/messaging.md") if "class Mailer" in each]
        self.output_of("import troupe; troupe.Client().topic('orders').create()")
        victim, _ = self.start_program(code), self.start_program(code)
        self.assertEqual(self.output_of(ORDERS.replace("VICTIM", str(victim.pid))),
                         [str(list(range(first, 60, 3))) for first in range(3)])

    def test_the_workflow_ships_approved_orders_and_refunds_a_cancelled_one(self) -> None:
        page = "docs/guides/workflows.md"
        worker_code, client_code, *_fragments = python_blocks(page)
        worker = self.start_program(worker_code, stdout=subprocess.PIPE, text=True)
        types = virtual_pb2_grpc.VirtualActorServiceStub(self.cluster[0].channel)
        node.wait_until("the worker has connected", lambda: "order" in [
            each.name for each in types.ListTypes(virtual_pb2.ListTypesRequest(), timeout=node.DEADLINE).types])
        self.assert_prints_its_comments(client_code)

        (commands,) = re.findall(r"^```sh\n(.*?)^```", node.read_text(page), re.MULTILINE | re.DOTALL)
        for command in commands.splitlines():
            if " cancel " in command:
                # A run that is cancelled before its first call has nothing to refund.
                node.wait_until("the charge is called", lambda: types.GetRun(
                    virtual_pb2.GetRunRequest(actor="order:19"), timeout=node.DEADLINE).run.entries)
            subprocess.run([node.CLI, "--endpoint=" + self.cluster[0].address, *shlex.split(command)[1:]],
                           env=node.clean_environment(), timeout=node.DEADLINE, check=True)
        self.assertEqual(self.output_of(OUTCOMES), ["a parcel of milk", "cancelled"])
        worker.kill()
        # Steps print from several threads, and may run again.
        self.assertEqual(set(re.findall(r"charging \d+|refunding payment-1", worker.communicate()[0])),
                         {"charging 900", "charging 120", "charging 350", "refunding payment-1"})

    def test_one_trace_follows_the_calls_of_handlers(self):
        self.assertEqual(self.start_program(RELAY, f"00-{TRACE}-{SPAN}-01").wait(2 * node.DEADLINE), 0)
        traces = tracing_pb2_grpc.TraceServiceStub(self.cluster[1].channel)

        def calls_above_the_write():
            found = traces.GetTrace(tracing_pb2.GetTraceRequest(trace_id=TRACE), timeout=node.DEADLINE)
            spans = {each.span_id: each for each in found.spans}
            current = next((each.span_id for each in found.spans if each.name.endswith("/Set")), None)
            calls = []
            while current in spans:
                calls += re.findall(r"Service/(\w+)$", spans[current].name)
                current = spans[current].parent_span_id
            return current == SPAN and calls

        calls = node.wait_until("the spans link the write to the caller", calls_above_the_write)
        self.assertEqual(calls, ["Set", "PublishAcked", "Submit", "Ask"])


if __name__ == "__main__":
    claims.main()
