"""ctx.throttle in the test kits, and a topic's feed. The cases on a node need TROUPE_NODE."""

import asyncio
import contextlib
import datetime
import logging
import math
import os
import pickle
import unittest
from typing import Any

import troupe
from troupe import Context, _throttle
from troupe._proto import virtual_pb2
from troupe.testing import LocalKit, NodeKit

needs_node = unittest.skipUnless(os.environ.get("TROUPE_NODE"), "TROUPE_NODE is not set")
logging.getLogger("troupe").addHandler(logging.NullHandler())


def job_worker(starts: list[datetime.datetime]) -> troupe.Worker:
    """A job has one attempt, so a wait that used it up would leave a dead letter."""
    worker = troupe.Worker()

    @worker.actor("job", state={}, retry=troupe.RetryPolicy(max_attempts=1))
    class Job:
        def plain(self, ctx: Context, rate: Any) -> None:
            ctx.throttle("api", per_second=rate)
            starts.append(ctx.time)

        async def grouped(self, ctx: Context, rate: float) -> None:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(ctx.throttle("api", per_second=rate))
            starts.append(ctx.time)

        async def unawaited(self, ctx: Context) -> None:
            ctx.throttle("api", per_second=1)

        def swallowing(self, ctx: Context) -> None:
            with contextlib.suppress(Exception):
                ctx.throttle("api", per_second=1)
                starts.append(ctx.time)

        def named(self, ctx: Context, names: list[Any]) -> None:
            for name in names:
                ctx.throttle(name, per_second=1)

        def infinite(self, ctx: Context) -> None:
            ctx.throttle("api", per_second=math.inf)

    return worker


class LocalTest(unittest.TestCase):
    def setUp(self) -> None:
        self.starts: list[datetime.datetime] = []
        self.kit = self.enterContext(LocalKit(job_worker(self.starts)))
        self.began = self.kit.now

    def seconds(self) -> list[float]:
        return [(each - self.began).total_seconds() for each in self.starts]

    def test_plain_and_async_jobs_share_a_rate_and_use_no_attempt(self) -> None:
        for number in range(4):
            self.kit.tell(f"job:{number}", "grouped" if number % 2 else "plain", 20)
        self.kit.advance(1)
        self.assertEqual(self.seconds(), [0, 0.05, 0.1, 0.15])

    def test_a_wait_of_more_than_an_hour_keeps_its_booking(self) -> None:
        for number in range(3):
            self.kit.tell(f"job:{number}", "plain", 0.0001)
        self.kit.advance(86400)
        self.assertEqual(self.seconds(), [0, 10_000, 20_000])

    def test_jobs_that_have_missed_their_times_do_not_start_in_a_burst(self) -> None:
        for number in range(4):
            self.kit.tell(f"job:{number}", "plain", 1)
        self.kit.host()
        self.kit.advance(60)
        self.kit.host(job_worker(self.starts))
        self.kit.advance(60)
        self.assertEqual(self.seconds(), [0, 60, 61, 62])

    def test_a_job_that_swallows_the_exception_still_waits(self) -> None:
        for number in range(3):
            self.kit.tell(f"job:{number}", "swallowing")
        self.kit.advance(2)
        self.assertEqual(self.seconds(), [0, 1, 2])

    def test_a_call_that_is_not_awaited_fails_the_turn(self) -> None:
        self.assertRaisesRegex(troupe.FailedPreconditionError, "await ctx.throttle", self.kit.ask, "job:1", "unawaited")

    def test_an_ask_cannot_wait_and_takes_no_permit(self) -> None:
        self.kit.ask("job:1", "plain", 1)
        self.assertRaisesRegex(troupe.OverloadedError, '"api"', self.kit.ask, "job:1", "plain", 1)
        self.kit.advance(1)
        self.kit.ask("job:1", "plain", 1)
        self.assertEqual(self.seconds(), [0, 1])

    def test_an_invalid_argument_or_a_second_call_is_refused(self) -> None:
        for rate in (0, -1, 0.00009, 100_001, "10", True, None):
            self.assertRaisesRegex(troupe.InvalidArgumentError, "per_second", self.kit.ask, "job:1", "plain", rate)
        self.assertRaisesRegex(troupe.InvalidArgumentError, "per_second", self.kit.ask, "job:1", "infinite")
        for name in ("", "é" * 129, "a\n", 7):
            self.assertRaisesRegex(troupe.InvalidArgumentError, "name", self.kit.ask, "job:1", "named", [name])
        self.assertRaisesRegex(troupe.FailedPreconditionError, "only once", self.kit.ask, "job:1", "named", ["a", "b"])

    def test_the_steps_of_a_workflow_keep_to_the_rate(self) -> None:
        worker = troupe.Worker()

        @worker.steps("mail", retry=troupe.RetryPolicy(max_attempts=1))
        def send(ctx: Context) -> float:
            ctx.throttle("api", per_second=0.5)
            return (ctx.time - self.began).total_seconds()

        @worker.workflow("campaign")
        async def campaign(flow: troupe.Flow) -> list[float]:
            return [await handle for handle in [flow.call(send) for _ in range(3)]]

        self.kit.host(worker)
        run = self.kit.workflow("campaign", "1")
        run.start()
        self.assertEqual(run.result(), [0, 2, 4])

    def test_the_bookings_of_withdrawn_steps_do_not_hold_up_later_ones(self) -> None:
        worker = troupe.Worker()

        @worker.steps("mail")
        def send(ctx: Context) -> None:
            ctx.throttle("api", per_second=1)
            self.starts.append(ctx.time)

        @worker.workflow("campaign")
        async def campaign(flow: troupe.Flow, mails: int) -> None:
            await flow.all([flow.call(send) for _ in range(mails)])

        self.kit.host(worker)
        mistake = self.kit.workflow("campaign", "mistake")
        mistake.start(100)
        mistake.cancel(withdraw=True)
        self.kit.advance(10)
        self.kit.workflow("campaign", "next").start(1)
        self.assertEqual(self.seconds(), [0, 10])


class OutageTest(unittest.IsolatedAsyncioTestCase):
    async def test_a_queued_message_keeps_its_booking_and_an_ask_gets_the_error(self) -> None:
        async def unreachable(request: virtual_pb2.ThrottleRequest, timeout: float) -> virtual_pb2.ThrottleResponse:
            raise troupe.UnavailableError("no quorum")

        with self.assertRaisesRegex(troupe.RetryLaterError, "no quorum") as caught:
            await _throttle.acquire(unreachable, virtual_pb2.ThrottleRequest(limiter="api", booking=b"7"), 1)
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).booking, b"7")
        with self.assertRaises(troupe.UnavailableError):
            await _throttle.acquire(unreachable, virtual_pb2.ThrottleRequest(limiter="api"), 1)


@needs_node
class OnNodeTest(unittest.TestCase):
    def test_a_feed_delivers_records_to_jobs_that_wait_for_a_limit(self) -> None:
        starts: list[datetime.datetime] = []
        kit = self.enterContext(NodeKit(job_worker(starts)))
        topic = kit.client.topic("jobs")
        topic.create()
        topic.append_all([(str(number), "4") for number in range(3)])
        self.assertEqual([topic.feed("run", to="job", method="plain") for _ in range(2)], [True, False])
        self.assertEqual(topic.describe().feeds, {"run": troupe.TopicFeed("job", "plain", "")})
        kit.advance_until(lambda: len(starts) == 3)
        # The third job's time is 0.5 s after the first one's, and its turn may begin 0.1 s early and then sleep.
        self.assertGreater((max(starts) - min(starts)).total_seconds(), 0.35)
        self.assertTrue(topic.delete_consumer("run"))
        self.assertEqual(topic.describe().feeds, {})


if __name__ == "__main__":
    unittest.main()
