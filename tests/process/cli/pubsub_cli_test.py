"""The commands publish, subscribe and subscriptions."""

import base64
import signal
import subprocess

import claims
import cli_jobs
import node
from cli_jobs import INTERRUPTED, NO, REFUSED, USAGE

NO_CONNECTION, UNAVAILABLE = 3, 4
MAX_MESSAGE_BYTES = 1 << 20


class PubSubCliTest(cli_jobs.CliJobsTest):
    def subscribe(self, *words, **options):
        return self.start("subscribe", *words, **options).await_note("established")

    def file(self, content):
        (self.path / "message").write_bytes(content)
        return "@message"

    def test_prints_matching_messages_in_order_and_as_text(self):
        plain = self.subscribe("orders.*", "--count=2")
        as_json = self.subscribe("orders.#", "--count=3", "-o", "json")
        self.assertEqual(self.cli("publish", "other", "unheard"), "OK  published\n")
        self.assertEqual(self.objects("publish", "orders.eu.paid", ""), [{"ok": True}])
        self.cli("publish", "orders.new", "-", stdin="a\tb\n\x1b[2J")
        self.cli("publish", "orders.raw", self.file(b"\xff\x00"))

        self.assertEqual((plain.wait(), as_json.wait()), (0, 0))
        self.assertEqual(plain.lines(), ["orders.new\t" + r"a\tb\n\x1b[2J", "orders.raw\t" + r"\xff\x00"])
        self.assertEqual(plain.errors(), 'established: subscribed to "orders.*"\n')
        self.assertEqual(
            as_json.objects(),
            [
                {"topic": "orders.eu.paid", "data": ""},
                {"topic": "orders.new", "data": "a\tb\n\x1b[2J"},
                {"topic": "orders.raw", "data_base64": base64.b64encode(b"\xff\x00").decode()},
            ],
        )

    def test_the_wildcard_of_nats_is_a_word_and_gets_a_hint(self):
        literal, hinted = self.subscribe("orders.>", "--count=1"), self.subscribe("orders.*.#", "--count=1")
        self.assertIn('subscribe to "orders.*.#"', literal.errors())
        for topic in ("orders", "orders.eu.paid", "orders.>"):
            self.cli("publish", topic, "x")
        self.assertEqual((literal.wait(), hinted.wait()), (0, 0))
        self.assertEqual((literal.lines(), hinted.lines()), (["orders.>\tx"], ["orders.eu.paid\tx"]))

    def test_queue_groups_and_direct_messages(self):
        workers = [self.subscribe("jobs", "--group=workers") for _ in range(2)]
        alice = self.subscribe("jobs", "--client=alice", "-o", "json")
        self.assertEqual(
            sorted((row["node"], row["pattern"], row["group"], row["client"]) for row in self.objects("subscriptions")),
            [("n1", "jobs", "", "alice")] + [("n1", "jobs", "workers", "")] * 2,
        )
        self.assertEqual(
            self.cli("publish", "jobs", "private", "--to=alice", "--ack"),
            "OK  acknowledged by 1 subscriber after 1 attempt\n",
        )
        for job in "123":
            self.assertEqual(
                self.objects("publish", "jobs", job, "--ack"), [{"ok": True, "acknowledged": 2, "attempts": 1}]
            )

        self.assertEqual(sorted(workers[0].lines() + workers[1].lines()), ["jobs\t1", "jobs\t2", "jobs\t3"])
        self.assertEqual(
            [(message["data"], message.get("to")) for message in alice.objects()],
            [("private", "alice"), ("1", None), ("2", None), ("3", None)],
        )
        self.assertEqual(len({message["id"] for message in alice.objects()}), 4)
        self.assertEqual((alice.stop(), workers[0].stop(signal.SIGTERM)), (INTERRUPTED, 128 + signal.SIGTERM))
        self.assertEqual(alice.errors(), 'established: subscribed to "jobs"\n')
        node.wait_until("one subscription is left", lambda: len(self.objects("subscriptions")) == 1)

    def begin_drain_of_a_backlog(self):
        subscriber = self.start("subscribe", "jobs", stdout=subprocess.PIPE).await_note("established")
        script, published = f"publish jobs {self.file(b'x' * 100_000)}\n" * 5, 0
        # It does not read, so messages wait in its pipe, in its connection, and at last in the node's queue.
        while int(self.objects("subscriptions")[0]["queued_bytes"]) == 0:
            self.cli(stdin=script)
            published += 5
        subscriber.process.send_signal(signal.SIGTERM)
        status = f"/proc/{subscriber.process.pid}/status"
        node.wait_until("the signal has arrived", lambda: "ShdPnd:\t0000000000000000" in node.read_text(status))
        return subscriber, published

    def test_a_drain_that_breaks_reports_a_gap(self):
        subscriber, published = self.begin_drain_of_a_backlog()
        self.n1.kill()
        printed = len(subscriber.process.communicate(timeout=node.DEADLINE)[0].splitlines())
        self.assertTrue(printed == published or "gap: messages may have been lost" in subscriber.errors())

    def test_sigterm_drains_the_subscription(self) -> None:
        subscriber, published = self.begin_drain_of_a_backlog()
        self.assertEqual(len(subscriber.process.communicate(timeout=node.DEADLINE)[0].splitlines()), published)
        self.assertNotIn("gap", subscriber.errors())
        self.assertEqual(subscriber.wait(), 128 + signal.SIGTERM)

    def test_acknowledges_only_what_it_has_printed(self):
        self.assertEqual(self.cli("publish", "jobs", "a", "--ack", "--attempts=1", code=NO, says="not delivered"), "")
        with open("/dev/full", "wb") as full:
            broken = self.subscribe("jobs", stdout=full)
        self.cli("publish", "jobs", "b", "--ack", "--attempts=1", code=NO, says="may get the message twice")
        self.assertEqual(broken.wait(), USAGE)
        last = self.subscribe("jobs", "--count=1")
        self.cli("publish", "jobs", "c", "--ack", "--attempts=1")
        self.assertEqual((last.wait(), last.lines()), (0, ["jobs\tc"]))

    def test_a_slow_reader_gets_a_gap_notice_and_a_closed_pipe_ends_the_command(self):
        slow = self.subscribe("big", stdout=subprocess.PIPE)
        script = f"publish big {self.file(b'x' * MAX_MESSAGE_BYTES)}\n" * 8

        def overflow():
            self.cli(stdin=script)
            return self.objects("subscriptions")[0]["dropped"] > 0

        node.wait_until("the node drops messages", overflow)
        with slow.process.stdout as pipe, subprocess.Popen(["cat"], stdin=pipe, stdout=subprocess.DEVNULL) as reader:
            try:
                slow.await_note(r"gap: \d+ messages? (was|were) dropped")
            finally:
                reader.kill()
        self.assertIn(slow.wait(), (0, -signal.SIGPIPE))

    def test_resubscribes_through_the_next_endpoint_and_reports_a_gap(self):
        n2 = self.start_node("--join=" + self.n1.address, name="n2", listen=node.lasting_address())
        for each in (self.n1, n2):
            node.wait_until("both are alive", lambda each=each: each.members() == {"n1": "ALIVE", "n2": "ALIVE"})
        both = f"--endpoint={n2.address},{self.n1.address}"
        subscriber = self.subscribe("news", both)
        self.assertRegex(self.cli("subscriptions", "-o", "table"), r"^NODE +PATTERN .*\nn2 +news +0 +0 ")
        self.cli("publish", "news", "before", "--ack")
        n2.kill()

        subscriber.await_note(r"\nreconnecting: .*\nreconnected\ngap: messages may have been lost\n")
        self.cli("publish", "news", "after", both)
        self.assertEqual(subscriber.await_lines(2).lines(), ["news\tbefore", "news\tafter"])
        self.n1.kill()
        subscriber.await_note(r"(?s)reconnecting.*reconnecting")
        self.assertEqual(subscriber.stop(), INTERRUPTED)
        self.cli("subscribe", "news", both, code=NO_CONNECTION, says="no node answers")
        self.cli("publish", "news", "lost", both, code=NO_CONNECTION, says="no node answers")

    def test_a_publish_without_an_answer_warns_of_duplicates(self):
        frozen = self.subscribe("jobs")
        frozen.process.send_signal(signal.SIGSTOP)
        node.wait_until("it has stopped", lambda: ") T " in node.read_text(f"/proc/{frozen.process.pid}/stat"))
        self.cli("publish", "jobs", "a", "--ack", "--timeout=2s", code=UNAVAILABLE, says="may get the message twice")

    def test_rejects_invalid_input(self):
        for words, code, says in [
            (["publish", "a", "x", "--to="], USAGE, "--to is empty"),
            (["publish", "a", "x", "--attempts=2"], USAGE, "--attempts needs --ack"),
            (["publish", "a", "x", "--ack", "--attempts=4294967297"], USAGE, "from 1 to 100"),
            (["publish", "a", self.file(bytes(MAX_MESSAGE_BYTES + 1))], REFUSED, "at most 1,048,576 bytes"),
            (["publish", "a.*", "x"], REFUSED, "topic"),
            (["subscribe", "a", "--group="], USAGE, "--group is empty"),
            (["subscribe", "a", "--client="], USAGE, "--client is empty"),
            (["subscribe", ""], REFUSED, "at least one word\n"),
            (["subscribe", "a", "--group=" + "g" * 129], REFUSED, "the limit is 128\n"),
        ]:
            self.assertEqual(self.cli(*words, code=code, says=says), "")


if __name__ == "__main__":
    claims.main()
