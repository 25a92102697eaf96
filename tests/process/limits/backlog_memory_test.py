"""A backlog of messages that exceeds --memory stays on disk, and is worked off."""

import json
import random
import time

import claims
import node
import python_worker
from backlogs import Backlog
from node import DEADLINE, actor_pb2
from troupe.messaging.v1 import durable_topics_pb2 as topics_pb2
from troupe.messaging.v1 import durable_topics_pb2_grpc

MIB = 1 << 20
FLAGS = ("--memory=256MiB",)
TEXT = json.dumps(random.Random(1).randbytes(200_000).hex())

SINK = """
import time

@worker.actor("sink", state=0)
class Sink:
    def take(self, ctx, text):
        time.sleep(0.01)
        ctx.state += 1
"""


class BacklogMemoryTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(*FLAGS)
        worker = python_worker.start(self, self.n1, SINK)
        worker.kill()
        worker.wait()

    def assert_within_memory(self, when):
        peak = self.n1.peak_memory()
        print(f"{when}: {peak // MIB} MiB")
        with self.subTest(when):
            self.assertLess(peak, 320 * MIB)

    def work_off(self, actors, messages):
        python_worker.start(self, self.n1, SINK, concurrency=4)
        backlog = Backlog(self, self.n1)

        def handled():
            return sum(backlog.state(actor) or 0 for actor in actors)

        while (before := handled()) < len(actors) * messages:
            node.wait_until("another message is handled", lambda before=before: handled() > before)
            time.sleep(0.5)  # so that the polls leave the processors to the node
        self.assertEqual([backlog.final_state(actor) for actor in actors], [messages] * len(actors))
        self.assert_within_memory("with a worker")

    def test_400_mb_of_tells_after_a_restart(self):
        actors = [f"sink:{number}" for number in range(100)]
        for actor in actors * 10:
            self.n1.actors.Tell(actor_pb2.Call(actor=actor, message="take", json=TEXT), timeout=DEADLINE)
        self.assert_within_memory("while they are sent")
        self.n1.stop()
        self.n1.start(*FLAGS)
        self.work_off(actors, 10)

    def test_100_feeds_of_large_records(self):
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.CreateTopic(topics_pb2.CreateTopicRequest(topic="t"), timeout=DEADLINE)
        for number in range(100):
            feed = topics_pb2.CreateFeedRequest(topic="t", consumer=f"c{number}", actor_type="sink", method="take")
            topics.CreateFeed(feed, timeout=DEADLINE)
        for number in range(8):
            append = topics_pb2.AppendRequest(topic="t")
            append.messages.add(subject=str(number), data=TEXT.encode())
            topics.Append(append, timeout=DEADLINE)
        self.work_off([f"sink:{number}" for number in range(8)], 100)


if __name__ == "__main__":
    claims.main()
