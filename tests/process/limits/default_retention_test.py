"""A topic's default limit deletes only the messages that every consumer has passed."""

import collections

import claims
import cli_jobs
import grpc
import node
from cli_jobs import REFUSED

from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc

DEFAULT_LIMIT = 1_000_000
BATCH = 100


class DefaultRetentionTest(cli_jobs.CliJobsTest):
    def append(self, count: int) -> None:
        pending: collections.deque[grpc.Future] = collections.deque()
        full = durable_topics_pb2.AppendRequest(topic="t", messages=[{}] * BATCH)
        for _ in range(count // BATCH):
            pending.append(self.topics.Append.future(full, timeout=node.DEADLINE))
            if len(pending) == 32:
                pending.popleft().result()
        for each in pending:
            each.result()

    def assert_full_for(self, consumer: str) -> None:
        one = durable_topics_pb2.AppendRequest(topic="t", messages=[{}])
        self.assert_refused(grpc.StatusCode.RESOURCE_EXHAUSTED, self.topics.Append, one, says=f'"{consumer}"')

    def commit(self, consumer: str, cursor: int) -> None:
        request = durable_topics_pb2.CommitCursorRequest(topic="t", consumer=consumer, next=cursor)
        self.topics.CommitCursor(request, timeout=node.DEADLINE)

    def first(self) -> int:
        return self.objects("topic", "describe", "t")[0]["first"]

    # Filling the topic takes most of the time, so one case has all the steps.
    def test_appends_wait_for_the_slowest_consumer_unless_a_user_has_set_the_limit(self) -> None:
        self.topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        self.cli("topic", "create", "t")
        self.commit("billing", 1)
        self.cli("topic", "feed", "t", "paused", "--to=unknown", "--method=m")
        self.append(DEFAULT_LIMIT)
        self.assert_full_for("billing")
        self.assertEqual(self.first(), 1)
        self.cli("topic", "append", "t", "x", "--timeout=2s", code=REFUSED, says="delete-consumer")
        node.wait_until("status says why", lambda: "the topic refuses appends" in self.cli("status"))

        self.commit("billing", BATCH + 1)
        self.assert_full_for("paused")
        self.cli("topic", "delete-consumer", "t", "paused")
        self.append(BATCH)
        self.assertEqual(self.first(), BATCH + 1)
        self.assert_full_for("billing")

        self.cli("topic", "update", "t", f"--max-messages={2 * DEFAULT_LIMIT}")
        self.append(BATCH)
        self.cli("topic", "update", "t", "--max-messages=default", code=REFUSED, says="billing")
        self.assertEqual(self.first(), BATCH + 1)

        self.cli("topic", "update", "t", f"--max-messages={DEFAULT_LIMIT}")
        self.append(BATCH)
        self.assertEqual(self.first(), 3 * BATCH + 1, "a chosen limit deletes unread messages, whatever its number")
        self.cli("topic", "update", "t", "--max-messages=default")
        self.assert_full_for("billing")
        self.cli("topic", "delete-consumer", "t", "billing")
        self.append(BATCH)
        self.assertEqual(self.first(), 4 * BATCH + 1)


if __name__ == "__main__":
    claims.main()
