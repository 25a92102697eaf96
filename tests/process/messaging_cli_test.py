"""The commands topic and pool."""

import json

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
            {"name": "away\x1b[2J", "next": 2, "lag": 5},
            {"name": "busy", "next": 7, "lag": 2},
            {"name": "done", "next": 9, "lag": 0},
        ]
        described = {"topic": "log", "messages": 5, "max_messages": 5, "first": 4, "last": 8, "consumers": consumers}
        self.assertEqual(self.objects("topic", "describe", "log"), [described])
        self.assertEqual(self.objects("topic", "list"), [described])
        self.assertEqual(self.cli("topic", "list"), "log\t5\t5\t3\t5\n")
        self.assertRegex(self.cli("topic", "describe", "log", "-o", "table"), r"4 to 8\n.*LAG\naway\\x1b\[2J +2 +5\n")

        self.assertEqual(self.objects("topic", "delete", "log"), [{"topic": "log", "deleted": True}])
        self.assertIn("does not exist", self.cli("topic", "delete", "log", code=NO))
        self.cli("topic", "describe", "log", code=NO, says="log")
        self.cli("-c", ";".join("topic create " + name for name in MANY))
        self.assertEqual(sorted(topic["topic"] for topic in self.objects("topic", "list")), MANY)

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

    def test_mistakes_are_explained(self):
        for words, says in (
            ("topic make a", "needs one of list, describe, create, delete"),
            ("topic delete", "delete needs TOPIC"),
            ("topic list a", "list takes no TOPIC"),
            ("topic delete a --max-messages=1", "--max-messages is for create"),
            ("topic create a --max-messages=0", "at least 1"),
            ("pool list", "needs one of workers, states, get"),
            ("pool get", "get needs POOL"),
            ("pool states a", "takes no argument"),
        ):
            self.cli(*words.split(), code=USAGE, says=says)
        self.cli("topic", "create", "a.*", code=REFUSED, says="for patterns")


if __name__ == "__main__":
    claims.main()
