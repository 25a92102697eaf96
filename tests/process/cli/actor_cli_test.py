"""Calls, inspects and deletes durable actors with the CLI."""

import contextlib
import json
import os
import queue
import re
import subprocess
import threading

import claims
import grpc
import node
import python_worker
from troupe.actor.v1 import host_pb2, host_pb2_grpc

MAX_INT64 = 2**63 - 1
PROBE_NODE = os.path.join(node.RUNFILES, "tests/sim/probe-node")
BOOK = """
@worker.actor("book", state=[])
class Book:
    def add(self, ctx, entry):
        ctx.state.append(entry)
        return len(ctx.state)

    def send(self, ctx, message):
        ctx.send(*message)

    @troupe.read_only
    def get(self, ctx):
        return ctx.state
"""


class CounterCliTest(node.NodeTest):
    def command(self, *words, through=None):
        endpoints = ",".join(each.address for each in through or self.nodes)
        return [node.CLI, "--endpoint=" + endpoints, "--timeout=30s", *words]

    def cli(self, *words, stdin="", through=None):
        return subprocess.run(
            self.command(*words, through=through),
            input=stdin,
            capture_output=True,
            text=True,
            env=node.clean_environment(),
            timeout=2 * node.DEADLINE,
        )

    def output(self, *words, **options):
        result = self.cli(*words, **options)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return result.stdout

    def objects(self, *words, **options):
        return [json.loads(line) for line in self.output("-o", "json", *words, **options).splitlines()]

    def add(self, actor, n, *flags, **options):
        return int(self.objects("ask", actor, "Add", json.dumps({"n": n}), *flags, **options)[0]["value"])

    def value(self, actor, **options):
        return int(self.objects("ask", actor, "Get", **options)[0]["value"])

    def describe(self, actor):
        return self.objects("actor", "describe", actor)[0]

    def assert_call_fails(self, words, code, summary, says, stdin=""):
        result = self.cli("-o", "json", *words, stdin=stdin)
        error = json.loads(result.stdout)
        self.assertEqual((result.returncode, f"{error['reason']} {error['delivery']}"), (code, summary), result.stderr)
        self.assertIn(says, result.stderr)


class OneNodeTest(CounterCliTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(listen=node.lasting_address())

    def test_asks_and_tells_change_a_counter_that_survives_a_crash(self):
        self.assertRegex(self.n1.output(), r"\n  actors +counter:ID\n")
        self.assertEqual(self.output("ask", "counter:a", "Add", '{"n":1}'), '{"value":"1"}\n')
        self.assertEqual(self.output("tell", "counter:a", "Add", "-", stdin='{"n":2}\n'), "OK  queued on n1\n")
        self.assertEqual((self.value("counter:a"), self.value("counter:b")), (3, 0))
        self.assertEqual(self.add("counter:a", 10, "--idempotency-key=order-1"), 13)
        self.assertEqual(self.add("counter:a", 100), 113)
        self.n1.kill()
        self.n1.start(listen=self.n1.address)

        self.assertEqual(self.add("counter:a", 10, "--idempotency-key=order-1"), 13)
        self.assert_call_fails(
            ["ask", "counter:a", "Add", '{"n":11}', "--idempotency-key=order-1"],
            5,
            "DUPLICATE NOT_DELIVERED",
            "choose a new --idempotency-key",
        )
        for _ in range(2):
            self.output("tell", "counter:a", "Add", '{"n":1000}', "--idempotency-key=order-2")
        self.assertEqual(self.value("counter:a"), 1113)
        self.assertEqual(self.add("counter:b", 10, "--idempotency-key=order-1"), 10)

    def test_bad_input_changes_nothing(self):
        malformed = "MALFORMED NOT_DELIVERED"
        cases = [
            (["counter:", "Add"], "{}", 5, malformed, "TYPE:ID"),
            (["counter:a\x1b", "Add"], "{}", 5, malformed, "control characters"),
            (["counter:" + 257 * "x", "Add"], "{}", 5, malformed, "256 bytes"),
            (["countr:a", "Add"], "{}", 1, "UNKNOWN_ACTOR NOT_DELIVERED", "nearest: counter; known types: counter"),
            (["counter", "Add"], "{}", 1, "UNKNOWN_ACTOR NOT_DELIVERED", "as in counter:a"),
            (["counter:a", "Multiply"], "{}", 5, "UNKNOWN_MESSAGE NOT_DELIVERED", "troupe actor list"),
            (["counter:a", "Add"], '{"n":', 5, malformed, "troupe actor list"),
            (["counter:a", "Add"], '{"m":1}', 5, malformed, "troupe actor list"),
            (["counter:a", "Add"], '{"n":1}'.ljust((1 << 20) + 1), 5, "TOO_LARGE NOT_DELIVERED", "1 MiB"),
            (["counter:a", "Add", "--idempotency-key=" + 257 * "k"], '{"n":1}', 5, malformed, "256"),
            (["calculator", "Add", "--idempotency-key=k"], "{}", 5, malformed, "only a durable actor"),
        ]
        for verb in ("ask", "tell"):
            for words, payload, *expected in cases:
                with self.subTest(verb=verb, words=[word[:30] for word in words], payload=payload[:9]):
                    self.assert_call_fails([verb, *words, "-"], *expected, stdin=payload)
        for words, code in (
            (["ask", "counter:a", "Add", "--node=n1"], 2),
            (["actor", "describe", "counter:"], 5),
            (["actor", "describe", "countr:a"], 1),
            (["actor", "list", "countr"], 1),
            (["actor", "list", "counter", "--after=nonsense"], 5),
            (["actor", "replay", "counter:a", "1"], 1),
        ):
            with self.subTest(words=words):
                result = self.cli(*words)
                self.assertEqual((result.returncode, result.stdout, result.stderr[:7]), (code, "", "error: "))
        described = self.describe("counter:a")
        self.assertEqual((self.value("counter:a"), described["inbox"]["size"], described["dead_letters"]), (0, 0, 0))

    def test_lists_describes_and_completes(self):
        names = ["counter:a", "counter:b:c", "counter:{x}%7B", "counter:$(id) é", "counter:" + 256 * "x"]
        for name in names:
            self.assertEqual(self.add(name, 7), 7)
        self.assertRegex(self.output("actor", "list"), r"^counter\tyes\t5\tn1\t(Add|Get|Reset|,)+\t0\t0\t0\t0\t0\n$")
        self.assertCountEqual([each["actor"] for each in self.objects("actor", "list", "counter")], names)
        first = self.cli("actor", "list", "counter", "--limit=2")
        token = re.fullmatch(r"2 shown, more: (--after=[\w.:=-]+)\n", first.stderr)[1]
        self.assertCountEqual((first.stdout + self.output("actor", "list", "counter", token)).splitlines(), names)

        lines = dict(line.split("\t") for line in self.output("actor", "describe", names[3]).splitlines())
        self.assertEqual(
            [lines[label] for label in ("Actor", "Host", "State", "Inbox")],
            [names[3] + " (durable)", "n1, active", '{"value":"7"}', "empty"],
        )
        unused = self.describe("counter:unused")
        self.assertEqual((unused["owner"], unused["active"], unused["version"]), ("n1", False, "0"))
        self.assertEqual(self.output("actor", "events", "counter:a"), "")

        script = 'source <(troupe completion bash); COMP_LINE="troupe ask cou" COMP_POINT=14 _troupe; echo $COMPREPLY'
        environment = node.clean_environment(
            TROUPE_ENDPOINT=self.n1.address, PATH=f"{os.path.dirname(node.CLI)}:{os.environ['PATH']}"
        )
        # Completion gives up after 300 ms, which a busy machine may exceed.
        node.wait_until(
            "bash completes the type",
            lambda: subprocess.check_output(["bash", "-c", script], env=environment) == b"counter:\n",
        )

    def test_a_tell_that_keeps_failing_becomes_a_dead_letter_to_replay_or_discard(self):
        actors = ("counter:replayed", "counter:discarded")
        for actor in actors:
            self.add(actor, MAX_INT64)
            self.output("tell", actor, "Add", '{"n":5}')
        self.assert_call_fails(["ask", actors[0], "Add", '{"n":1}'], 1, "APPLICATION DELIVERED", "overflow")
        self.assertRegex(self.output("actor", "describe", actors[0]), r"\nInbox\t1 message, .* failures?: .*overflow")
        # --watch polls without starting a process each time.
        with subprocess.Popen(
            self.command("actor", "describe", actors[1], "--watch=100ms", "-o", "json"),
            stdout=subprocess.PIPE,
            env=node.clean_environment(),
        ) as watch:
            try:
                node.wait_until("a dead letter", lambda: json.loads(watch.stdout.readline())["dead_letters"])
            finally:
                watch.kill()

        [letter] = node.wait_until("the other one", lambda: self.objects("actor", "dead-letters", actors[0]))
        self.assertEqual(int(json.loads(letter["message"]["json"])["n"]), 5)
        self.assertIn("overflow", letter["error"])
        for actor in actors:
            self.add(actor, -MAX_INT64)
        self.assertEqual(self.output("actor", "replay", actors[0], letter["number"]), "OK  1 dead letter replayed\n")
        self.assertEqual(self.output("actor", "replay", actors[1], "--discard"), "OK  1 dead letter discarded\n")
        self.assertEqual([self.value(actor) for actor in actors], [5, 0])
        self.assertEqual([self.output("actor", "dead-letters", actor) for actor in actors], ["", ""])
        self.assertEqual(self.cli("actor", "replay", actors[0], letter["number"]).returncode, 1)


class OperationsTest(CounterCliTest):
    def connect_worker(self, at):
        """Hosts `cart`, whose method `put` stores its argument, and `fail` always fails. Returns its stream."""
        requests = queue.SimpleQueue()
        self.addCleanup(requests.put, None)
        cart = {"name": "cart", "durable": True, "methods": [{"name": "put"}, {"name": "fail"}]}
        types = [{**cart, "retry": {"max_attempts": 1}}]
        requests.put(host_pb2.HostRequest(open={"concurrency": 64, "client": "w1", "types": types}))
        stream = host_pb2_grpc.HostServiceStub(at.channel).Host(iter(requests.get, None))
        node.wait_until("the worker is accepted", lambda: next(stream).opened)

        def serve():
            with contextlib.suppress(grpc.RpcError):
                for response in stream:
                    results = [
                        {"id": each.id, "turns": [{"state_json": turn.json} if turn.method == "put" else {"code": 9}]}
                        for each in response.invocations
                        for turn in each.turns[:1]
                    ]
                    requests.put(host_pb2.HostRequest(results=results))

        threading.Thread(target=serve, daemon=True).start()
        return stream

    def await_cart(self, workers, backlog, dead_letters):
        def matches():
            carts = [each for each in self.objects("actor", "list") if each["name"] == "cart"]
            figures = [(len(c["workers"]), int(c["backlog"]), int(c["dead_letters"]), c["incomplete"]) for c in carts]
            return figures == [(workers, backlog, dead_letters, False)] and carts[0]

        return node.wait_until(f"cart has {workers=}, {backlog=}, {dead_letters=}", matches)

    def metric(self, name):
        pattern = re.compile(rf'^troupe_virtual_{name}{{type="cart"}} (\d+)$'.encode(), re.MULTILINE)
        return sum(int(value) for each in self.nodes for value in pattern.findall(each.http("/metrics")[2]))

    def test_an_application_stays_visible_without_its_worker_and_is_cleaned_up(self):
        cluster = self.start_cluster(flags=["--shards=6"])
        self.await_copies(cluster[0])
        worker = self.connect_worker(cluster[1])
        self.output("ask", "cart:ada", "put", '{"tea":2}')
        for name in ("cart:ada", "cart:bob"):
            self.output("tell", name, "fail", '{"why":1}')
        self.assertEqual(self.await_cart(1, 0, 2)["workers"][0]["client"], "w1")
        self.assertEqual(self.metric("hosts"), 1)
        worker.cancel()
        for each in cluster:
            each.kill()
        for each in cluster:
            each.start(listen=each.address)
        self.output("status", "--wait=healthy")

        self.output("tell", "cart:eve", "put", "[]")
        self.assertEqual([message["name"] for message in self.await_cart(0, 1, 2)["messages"]], ["put", "fail"])
        node.wait_until(
            "the metrics agree",
            lambda: [self.metric(name) for name in ("hosts", "backlog", "stored_dead_letters")] == [0, 1, 2],
        )
        warnings = node.wait_until(
            "status warns", lambda: len(found := self.objects("status", "--wait=healthy")[0]["warnings"]) == 2 and found
        )
        self.assertIn("cart has no worker, and a backlog of 1 message", warnings[0]["summary"])
        self.assertIn("troupe actor replay cart", warnings[1]["remedy"])
        self.assertIn("the type cart has no worker", self.cli("ask", "cart:ada", "put", "--timeout=1s").stderr)
        self.assertIn('\nState\t{"tea":2}\n', self.output("actor", "describe", "cart:ada"))
        self.assertCountEqual(
            [(each["actor"], each["message"]["json"]) for each in self.objects("actor", "dead-letters", "cart")],
            [("cart:ada", '{"why":1}'), ("cart:bob", '{"why":1}')],
        )
        attention = [each["actor"] for each in self.objects("actor", "list", "cart", "--attention")]
        self.assertEqual(attention, ["cart:ada", "cart:bob", "cart:eve"])
        self.assertEqual(self.cli("actor", "replay", "cart").stdout, "OK  2 dead letters replayed\n")
        self.await_cart(0, 3, 0)

        self.assertEqual(self.cli("actor", "forget", "cart").returncode, 5)
        for name in attention:
            self.assertEqual(self.output("actor", "delete", name), f"OK  {name} is deleted\n")
        self.assertEqual(self.cli("actor", "delete", "cart:ada").returncode, 1)
        self.assertEqual(self.output("actor", "list", "cart"), "")
        self.assertEqual(self.output("actor", "forget", "cart"), "OK  cart is forgotten\n")
        self.assertEqual([each["name"] for each in self.objects("actor", "list")], ["counter"])
        self.assertEqual(self.objects("status", "--wait=healthy")[0]["warnings"], [])


class PythonActorsTest(CounterCliTest):
    def await_entries(self, actor, entries):
        node.wait_until(f"{actor} has {entries}", lambda: self.objects("ask", actor, "get") == [entries])

    def test_a_misspelled_method_or_type_is_reported_and_skipped(self):
        n1 = self.start_node("--shards=2")
        python_worker.start(self, n1, BOOK)
        self.output("ask", "book:sender", "send", '["book:method", "ad", 1]')
        self.output("ask", "book:sender", "send", '["book:method", "add", 2]')
        self.output("tell", "book:type", "send", '["bok:a", "add", 1]')
        self.output("tell", "book:type", "add", "2")

        def warnings():
            return [each["summary"] for each in self.objects("status", "--wait=healthy")[0]["warnings"]]

        node.wait_until("status warns", lambda: warnings() == ["the actor type book has 2 blocked inboxes"])
        self.assertIn(b'troupe_virtual_blocked_inboxes{type="book"} 2\n', n1.http("/metrics")[2])
        self.assertEqual(n1.http("/readyz")[0], 200)
        listed = self.objects("actor", "list", "book", "--attention")
        for actor, cause, summary in zip(("book:method", "book:type"), ('"ad"', '"bok"'), listed, strict=True):
            self.assertEqual((summary["actor"], summary["blocked"]), (actor, True))
            number = int(self.describe(actor)["inbox"]["first_number"])
            self.assertEqual(
                self.objects("actor", "skip", actor), [{"actor": actor, "skipped": number, "dead_letter": True}]
            )
            self.await_entries(actor, [2])
            self.assertIn(cause, self.objects("actor", "dead-letters", actor)[0]["error"])
            self.assertEqual(self.cli("actor", "skip", actor).returncode, 1)
        self.assertEqual(warnings(), ["the actor type book has 2 dead letters"])

    def test_a_cpp_actor_sends_requests_tells_and_asks(self):
        python_worker.start(self, self.start_node("--shards=2", program=PROBE_NODE), BOOK)
        add = {"actor": "book:a", "method": "add"}
        sends = [
            {**add, "json": '"sent"'},
            {**add, "json": '"requested"', "tag": 7},
            {**add, "json": '"told"', "tell": True, "actor": "book:b"},
        ]
        self.output("ask", "probe:a", "Act", json.dumps({"sends": sends}))
        self.await_entries("book:a", ["sent", "requested"])
        self.await_entries("book:b", ["told"])
        entries = node.wait_until("the reply arrives", lambda: self.objects("ask", "probe:a", "Read")[0].get("entries"))
        self.assertEqual(entries, ["response 7 OK 0 2"])
        [reply] = self.objects("ask", "probe:a", "Relay", '{"actor": "book:b", "method": "get"}')
        self.assertEqual(reply["entries"], ['["told"]'])


class FailoverTest(CounterCliTest):
    def test_every_ask_applies_once_while_its_endpoint_and_owner_is_killed(self):
        cluster = self.start_cluster()
        self.await_copies(cluster[0])
        owner_name = self.describe("counter:a")["owner"]
        cluster.sort(key=lambda each: each.name != owner_name)
        asks = 300
        with subprocess.Popen(
            self.command(through=cluster),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=node.clean_environment(),
        ) as script:
            script.stdin.write(asks * """ask counter:a Add '{"n":1}'\n""")
            script.stdin.close()
            replies = [script.stdout.readline() for _ in range(20)]
            cluster[0].kill()
            replies += script.stdout.readlines()
        self.assertEqual(script.returncode, 0)
        self.assertEqual([int(json.loads(reply)["value"]) for reply in replies], list(range(1, asks + 1)))
        self.assertEqual(self.add("counter:a", 1, through=cluster), asks + 1)
        self.assertNotEqual(self.describe("counter:a")["owner"], owner_name)


if __name__ == "__main__":
    claims.main()
