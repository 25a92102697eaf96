"""The commands topic and pool."""

import json
import subprocess

import claims
import cli_jobs
import node
from cli_jobs import NO, REFUSED, USAGE
from troupe.messaging.v1 import (
    durable_topics_pb2,
    durable_topics_pb2_grpc,
    state_pools_pb2,
    state_pools_pb2_grpc,
    worker_pools_pb2,
    worker_pools_pb2_grpc,
)

# More than one page.
MANY = sorted(f"name{i}" for i in range(30))


class MessagingCliTest(cli_jobs.CliJobsTest):
    def test_a_topic_is_created_described_and_deleted(self):
        self.assertEqual(self.cli("topic", "list", "-o", "table", says="no durable topics"), "")
        self.assertEqual(self.cli("topic", "create", "log", "--max-messages=5"), "OK  created topic log\n")
        self.assertEqual(self.objects("topic", "create", "log", code=NO), [{"topic": "log", "created": False}])
        self.assertIn("Messages\t0\n", self.cli("topic", "describe", "log"))
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.Append(durable_topics_pb2.AppendRequest(topic="log", messages=[{}] * 2))
        topics.CommitCursor(durable_topics_pb2.CommitCursorRequest(topic="log", consumer="away\x1b[2J", next=2))
        topics.Append(durable_topics_pb2.AppendRequest(topic="log", messages=[{}] * 6))
        for consumer, cursor in (("busy", 7), ("done", 9)):
            topics.CommitCursor(durable_topics_pb2.CommitCursorRequest(topic="log", consumer=consumer, next=cursor))

        consumers = [
            {"name": "away\x1b[2J", "next": 2, "lag": 5, "lost": 2},
            {"name": "busy", "next": 7, "lag": 2, "lost": 0},
            {"name": "done", "next": 9, "lag": 0, "lost": 0},
        ]
        described = {"topic": "log", "messages": 5, "max_messages": 5, "first": 4, "last": 8, "consumers": consumers}
        described.update(max_age_ms=0, max_bytes=0, bytes=0)
        self.assertEqual(self.objects("topic", "describe", "log"), [described])
        self.assertEqual(self.objects("topic", "list"), [described])
        self.assertEqual(self.cli("topic", "list"), "log\t5\t5\t3\t5\n")
        self.assertRegex(self.cli("topic", "describe", "log", "-o", "table"), r"4 to 8\n.*LAG\naway\\x1b\[2J +2 +5\n")

        self.assertEqual(self.objects("topic", "delete", "log"), [{"topic": "log", "deleted": True}])
        self.assertIn("does not exist", self.cli("topic", "delete", "log", code=NO))
        self.cli("topic", "describe", "log", code=NO, says="log")
        self.cli("-c", ";".join("topic create " + name for name in MANY))
        self.assertEqual(sorted(topic["topic"] for topic in self.objects("topic", "list")), MANY)

    def test_retention_is_set_and_changed(self):
        def limits(*words):
            (topic,) = self.objects("topic", *words)
            return topic["max_messages"], topic["max_age_ms"], topic["max_bytes"], topic["messages"], topic["bytes"]

        self.cli("topic", "create", "log", "--max-age=7d", "--max-bytes=1KiB")
        self.cli("topic", "append", "log", "one", "two", "three")
        self.assertEqual(limits("describe", "log"), (1_000_000, 7 * 86_400_000, 1024, 3, 11))
        self.assertIn("Bytes\t11\nMax bytes\t1024\nMax age\t7d\n", self.cli("topic", "describe", "log"))
        self.assertEqual(limits("update", "log", "--max-bytes=8", "--max-age=none"), (1_000_000, 0, 8, 2, 8))
        self.assertEqual(self.cli("topic", "read", "log", "--from=1", "-o", "raw", says="gap: 1"), "two\nthree\n")
        self.cli("topic", "append", "log", "too much data", code=REFUSED, says="keeps at most 8")
        self.assertEqual(self.objects("topic", "append", "log", stdin="abcde\n" * 3)[0]["appended"], 3)
        self.cli("topic", "update", "log", "--max-age=1s")
        node.wait_until("the messages expire", lambda: limits("describe", "log") == (1_000_000, 1000, 8, 0, 0))
        self.cli("topic", "update", "absent", "--max-bytes=none", code=NO, says="absent")

    def test_messages_are_appended_and_read(self):
        def read(*flags):
            return [each["sequence"] for each in self.objects("topic", "read", "log", *flags)]

        self.cli("topic", "append", "log", "lost", code=NO, says="create it first")
        self.cli("topic", "create", "log")
        (self.path / "binary").write_bytes(b"\xff\x1b[2J\n")
        appended = self.cli("topic", "append", "log", "a", "@binary", "--subject=eu.paid")
        self.assertEqual(appended, "OK  appended 2 messages from 1 to 2\n")
        lines = [f"line {i}" for i in range(1200)] + ["", "no newline"]
        appended = self.objects("topic", "append", "log", stdin="\n".join(lines))
        self.assertEqual(appended, [{"topic": "log", "appended": 1202, "first": 3, "last": 1204}])
        self.assertEqual(self.cli("topic", "read", "log", "--from=3", "-o", "raw").splitlines(), lines)
        self.assertRegex(self.cli("topic", "read", "log", "--from=2"), r"^2\t\S+Z\teu.paid\t\\xff\\x1b\[2J\\n\n3\t")
        text, binary = self.objects("topic", "read", "log", "--filter=eu.*")
        self.assertEqual((text["subject"], text["data"], binary["data_base64"]), ("eu.paid", "a", "/xtbMkoK"))
        self.assertEqual(read("--consumer=c", "--limit=2"), [1, 2])
        self.assertEqual(read("--consumer=c"), list(range(3, 1205)))
        self.assertEqual(read("--consumer=c"), [])

        too_long = "fits\n" + "x" * (512 * 1024 + 1) + "\nnever\n"
        self.cli("topic", "append", "log", stdin=too_long, code=REFUSED, says="stopped at line 2")
        follower = self.start("topic", "read", "log", "--consumer=c", "--follow", "--limit=2", "-o", "json")
        node.wait_until("it has caught up", lambda: self.objects("topic", "list")[0]["consumers"][0]["next"] == 1206)
        self.cli("topic", "append", "log", "late")
        self.assertEqual(follower.process.wait(node.DEADLINE), 0)
        [topic] = self.objects("topic", "list")
        self.assertEqual(topic["consumers"], [{"name": "c", "next": 1207, "lag": 0, "lost": 0}])

    def test_a_consumer_that_has_lost_messages_is_reported_until_it_is_moved(self):
        def warnings():
            return [each for each in self.objects("status")[0]["warnings"] if "consumer" in each["summary"]]

        self.cli("topic", "create", "log", "--max-messages=100")
        self.cli("topic", "read", "log", "--consumer=c")
        self.cli("topic", "append", "log", stdin="x\n" * 251)
        loss = 'the consumer "c" of the topic "log" has lost 151 messages'
        node.wait_until("status warns", lambda: any(loss in each["summary"] for each in warnings()))
        self.assertIn("troupe topic seek", warnings()[0]["remedy"])
        self.assertIn("\nLost\t151 messages that c had not read\n", self.cli("topic", "describe", "log"))
        metrics = self.n1.http("/metrics")[2].decode()
        for name, value in ("lag", 100), ("lost_messages", 151), ("near_retention", 1):
            self.assertIn(f'troupe_topic_consumer_{name}{{consumer="c",topic="log"}} {value}\n', metrics)
        self.cli("topic", "seek", "log", "c", "end")
        node.wait_until("the warning ends", lambda: not warnings())

    def test_a_cursor_is_moved_and_deleted(self):
        self.cli("topic", "create", "log", "--max-messages=3")
        self.cli("topic", "append", "log", "a", "b", "c", "d")
        self.cli("topic", "read", "log", "--consumer=c", "--limit=1")
        self.assertEqual(self.cli("topic", "seek", "log", "c", "4"), "OK  moved consumer c of topic log from 3 to 4\n")
        cursor = {"topic": "log", "consumer": "c"}
        self.assertEqual(self.objects("topic", "seek", "log", "c", "end"), [{**cursor, "previous": 4, "next": 5}])
        self.assertEqual(self.objects("topic", "seek", "log", "c", "oldest"), [{**cursor, "previous": 5, "next": 2}])
        for position in "0", "1", "6":
            self.cli("topic", "seek", "log", "c", position, code=REFUSED, says="from 2 (oldest) to 5 (end)")
        self.cli("topic", "seek", "log", "misspelled", "end", code=NO, says="does not exist")
        self.cli("topic", "seek", "absent", "c", "end", code=NO, says="absent")
        self.assertEqual(self.cli("topic", "read", "log", "--consumer=c", "-o", "raw"), "b\nc\nd\n")

        self.assertEqual(self.objects("topic", "delete-consumer", "log", "c"), [{**cursor, "deleted": True}])
        self.assertIn("does not exist", self.cli("topic", "delete-consumer", "log", "c", code=NO))
        [topic] = self.objects("topic", "describe", "log")
        self.assertEqual((topic["messages"], topic["consumers"]), (3, []))

    def test_a_feed_is_created_described_and_deleted(self):
        feed = ("topic", "feed", "log", "sum", "--to=counter", "--method=Add")
        self.cli(*feed, code=NO, says="log")
        self.cli("topic", "create", "log")
        self.cli(*feed[:-2], code=USAGE, says="needs --to=TYPE")
        self.cli(*feed[:-1], code=REFUSED, says="needs a method")
        self.assertEqual(self.cli(*feed), "OK  consumer sum of topic log now feeds counter\n")
        target = {"to": "counter", "method": "Add"}
        self.assertEqual(self.objects(*feed), [{"topic": "log", "consumer": "sum", **target, "created": False}])
        self.cli(*feed[:-1], "--method=Reset", code=REFUSED, says="choose another CONSUMER")

        self.cli("topic", "append", "log", '{"n": 2}', '{"n": 3}', "--subject=a")
        node.wait_until("the messages have arrived", lambda: '"5"' in self.cli("ask", "counter:a", "Get"))
        self.assertIn("Feed\tsum calls Add of counter:SUBJECT\n", self.cli("topic", "describe", "log"))
        [topic] = self.objects("topic", "describe", "log")
        self.assertEqual(topic["consumers"][0]["feed"], {**target, "paused": ""})
        self.cli("topic", "delete-consumer", "log", "sum")
        self.assertNotIn("Feed", self.cli("topic", "describe", "log"))

    def test_a_feed_to_an_unknown_type_is_paused(self):
        self.cli("topic", "create", "log")
        self.cli("topic", "append", "log", "{}")
        self.cli("topic", "feed", "log", "a\x1b[2J", "--to=countr", "--method=Add", says="nearest: counter")
        line = "Feed\ta\\x1b[2J calls Add of countr:SUBJECT; paused: "
        node.wait_until("the feed is paused", lambda: line in self.cli("topic", "describe", "log"))

    def test_a_feed_without_a_method_is_for_a_workflow(self):
        self.cli("topic", "create", "log")
        self.cli("topic", "append", "log", "{}")
        feed = ("topic", "feed", "log", "c", "--to=order")
        self.assertEqual(self.cli(*feed), "OK  consumer c of topic log now feeds order\n")
        self.cli(*feed, "--method=Add", code=REFUSED, says="already feeds the workflow order")
        line = "Feed\tc starts the run order:SUBJECT; paused: no worker has declared the workflow order"
        node.wait_until("the feed is paused", lambda: line in self.cli("topic", "describe", "log"))

    def test_an_append_with_a_key_is_made_once(self):
        self.cli("topic", "create", "log")
        for _ in range(2):
            self.assertEqual(self.objects("topic", "append", "log", "a", "--idempotency-key=k")[0]["first"], 1)
        self.cli("topic", "append", "log", "b", "--idempotency-key=k", code=REFUSED, says="use a new key")

    def test_the_cpp_example_continues_at_its_cursor(self):
        example = [f"{node.RUNFILES}/apps/examples/order_events", self.n1.address]
        for run in (1, 2):
            output = subprocess.check_output(example, text=True, timeout=node.DEADLINE)
            self.assertEqual(output, f'invoice for order 17\nOK {{"billed":{run}}}\n')
        [topic] = self.objects("topic", "list")
        self.assertEqual(topic["consumers"], [{"name": "billing", "next": 3, "lag": 0, "lost": 0}])

    def test_pools_are_listed_and_read(self):
        workers = worker_pools_pb2_grpc.WorkerPoolServiceStub(self.n1.channel)
        waiting = workers.Submit.future(worker_pools_pb2.SubmitRequest(pool="jobs", tasks=[{}] * 3))
        self.addCleanup(waiting.cancel)
        self.assertEqual(
            node.wait_until("the tasks are queued", lambda: self.objects("pool", "workers")),
            [{"pool": "jobs", "workers": 0, "size": 0, "running": 0, "queued": 3, "completed": 0, "redelivered": 0}],
        )
        self.assertRegex(self.cli("pool", "workers", "-o", "table"), r"^POOL +WORKERS .*\njobs +0 +0 +0 +3 +0 +0\n$")

        states = state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel)
        document = {"players": {"ada": 2**63 - 1, "odd": "\x1b\x9b"}}
        for name in MANY:
            states.CreateStatePool(
                state_pools_pb2.CreateStatePoolRequest(pool=name, initial_json=json.dumps(document), quota_bytes=99)
            )
        listed = self.objects("pool", "states")
        self.assertEqual(sorted((pool["pool"], pool["quota_bytes"]) for pool in listed), [(name, 99) for name in MANY])
        text = self.cli("pool", "get", "name1")
        self.assertEqual((json.loads(text), text.rstrip().isprintable()), (document, True))
        self.assertEqual(
            self.objects("pool", "get", "name1", "players", "ada"),
            [{"pool": "name1", "version": 1, "found": True, "value": 2**63 - 1}],
        )
        self.assertEqual(self.cli("pool", "get", "name1", "nobody", code=NO, says="no value"), "")
        self.cli("pool", "get", "absent", code=NO, says="absent")
        self.assertEqual(self.objects("pool", "keys", "name1", "players"), [{"key": "ada"}, {"key": "odd"}])
        self.assertEqual(self.cli("pool", "keys", "name1", "nobody"), "")
        self.cli("pool", "keys", "name1", "players", "ada", code=REFUSED, says="not an object")
        self.assertEqual(self.objects("pool", "quota", "name1", "64MiB"), [{"pool": "name1", "quota_bytes": 64 << 20}])
        self.assertIn(64 << 20, [pool["quota_bytes"] for pool in self.objects("pool", "states")])
        self.cli("pool", "quota", "name1", "10", code=REFUSED, says="remove values first")

    def test_mistakes_are_explained(self):
        for words, says in (
            ("topic make a", "needs one of list, describe, create, update, delete"),
            ("topic delete", "topic delete: TOPIC is missing"),
            ("topic list a", "topic list: one argument too many"),
            ("topic delete a --max-messages=1", "--max-messages: not a flag of topic delete"),
            ("topic create a --max-messages=0", "at least 1"),
            ("topic create a --max-age=5", "from 1s to 100 years"),
            ("topic create a --max-bytes=0", "for no limit, write none"),
            ("topic update a --max-messages=none", "every topic has this limit"),
            ("topic update a", "update needs --max-messages"),
            ("topic read a b", "topic read: one argument too many"),
            ("topic read a --from=1 --consumer=c", "exclude each other"),
            ("topic read a --consumer=", "--consumer is empty"),
            ("topic append a b --follow", "--follow: not a flag of topic append"),
            ("topic append a --idempotency-key=k", "needs MESSAGE"),
            ("topic seek a c soon", "POSITION must be oldest, end or a sequence number"),
            ("topic delete-consumer a", "CONSUMER is missing"),
            ("pool quota a", "pool quota: SIZE is missing"),
            ("pool list", "needs one of workers, states, get"),
            ("pool get", "pool get: POOL is missing"),
            ("pool states a", "pool states: one argument too many"),
        ):
            self.cli(*words.split(), code=USAGE, says=says)
        self.cli("topic", "create", "a.*", code=REFUSED, says="for patterns")


if __name__ == "__main__":
    claims.main()
