"""A real worker's jobs do not wait while their rate limiter has permits to spare."""

import json

import claims
import node
import python_worker
from backlogs import Backlog
from node import DEADLINE, actor_pb2

from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc

MAILER = """
@worker.actor("mail", state=0)
class Mail:
    async def send(self, ctx, text):
        await ctx.throttle("mail", per_second=%r)
        ctx.state += 1
"""
# A waiting job asks again about once a minute.
PATIENCE = 60 + DEADLINE


class LimitersTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node()
        self.backlog = Backlog(self, self.n1)

    def submit(self, jobs: list[str]) -> None:
        """Returns once each job has run, or has booked its place."""

        def has_asked(job: str) -> bool:
            found = self.backlog.describe(job)
            return found.inbox.size == 0 or "rate limit" in found.inbox.last_error

        for job in jobs:
            self.n1.actors.Tell(actor_pb2.Call(actor=job, message="send", json=json.dumps("hi")), timeout=DEADLINE)
        node.wait_until("the jobs have asked the limiter", lambda: all(map(has_asked, jobs)))

    def await_sent(self, jobs: list[str]) -> None:
        node.wait_until("the jobs have run", lambda: all(map(self.backlog.state, jobs)), PATIENCE)

    def test_deleted_jobs_hold_up_neither_a_waiting_job_nor_a_new_one(self) -> None:
        python_worker.start(self, self.n1, MAILER % 1)
        mistaken = [f"mail:{number}" for number in range(300)]
        self.submit(mistaken)
        self.submit(["mail:waiting"])
        stub = virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel)
        for job in mistaken:
            stub.DeleteActor(virtual_pb2.DeleteActorRequest(actor=job), timeout=DEADLINE)
        self.submit(["mail:new"])
        self.await_sent(["mail:waiting", "mail:new"])

    def test_waiting_jobs_follow_a_raised_rate(self) -> None:
        slow = python_worker.start(self, self.n1, MAILER % 0.02)
        jobs = [f"mail:{number}" for number in range(30)]
        self.submit(jobs)
        slow.kill()
        python_worker.start(self, self.n1, MAILER % 50)
        self.await_sent(jobs)


if __name__ == "__main__":
    claims.main()
