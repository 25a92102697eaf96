"""The web service of docs/guides/background-jobs.md, from installed packages.

`./run gate --only=sdks` installs the SDKs below one directory, and passes it in SDK_ROOT. JOBS sets the number of jobs.
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import datetime
import decimal
import http.client
import json
import os
import re
import subprocess
import uuid
from typing import Any

import claims
import node

from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc
from troupe.kv.v1 import kv_pb2

JOBS = int(os.environ.get("JOBS", 10_000))
BACKLOG_SECONDS = 600


@dataclasses.dataclass
class Job:
    # The document named N has N words, which cost N cents.
    words: int
    customer: str = "ada"
    work_seconds: float = 0
    keep_seconds: int = 86400
    id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)

    def order(self) -> dict[str, Any]:
        return {"document": str(self.words), "customer": self.customer, "work_seconds": self.work_seconds,
                "keep_seconds": self.keep_seconds}


class JobsGuideTest(node.NodeTest):
    def test_the_guide_shows_the_whole_example(self) -> None:
        guide = node.read_text("docs/guides/background-jobs.md")
        blocks = re.findall(r"^```python\n(.*?)^```", guide, re.MULTILINE | re.DOTALL)
        _docstring, code = node.read_text("clients/examples/jobs/jobs.py").split("\n\n", 1)
        self.assertEqual("\n\n".join(blocks), code)


class JobsServiceTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.logs: list[str] = []

    def circumstances(self) -> str:
        return super().circumstances() + "".join(f"{log}:\n{node.read_text(log)[-3000:]}" for log in self.logs)

    def start_service(self) -> tuple[subprocess.Popen[bytes], str]:
        log = os.path.join(self.directory, f"service{len(self.logs)}.log")
        self.logs.append(log)
        command = [os.path.join(os.environ["SDK_ROOT"], "python/jobs"), "--port=0", "--no-access-log"]
        environment = node.clean_environment(TROUPE_ENDPOINT=",".join(each.address for each in self.nodes))
        with open(log, "wb") as output:
            service = subprocess.Popen(command, stdout=output, stderr=output, env=environment)
        self.addCleanup(service.wait)
        self.addCleanup(service.kill)
        ready = node.wait_until("the service listens", lambda: re.search(r"on http://(\S+) ", node.read_text(log)))
        return service, ready[1]

    def http(self, method: str, path: object, body: Any = None) -> tuple[int, Any]:
        """Repeats a request that gets 503, as the guide advises."""
        def attempt() -> tuple[int, Any] | None:
            with contextlib.closing(http.client.HTTPConnection(self.address, timeout=3 * node.DEADLINE)) as connection:
                connection.request(method, f"/jobs/{path}", body and json.dumps(body).encode(),
                                   {"Content-Type": "application/json"})
                response = connection.getresponse()
                return None if response.status == 503 else (response.status, json.loads(response.read() or "null"))

        return node.wait_until(f"{method} {path} is served", attempt)

    def store_document(self, words: int) -> None:
        self.nodes[0].kv.Set(kv_pb2.SetRequest(key=b"documents/%d" % words, value=b"w " * words), timeout=node.DEADLINE)

    def submit(self, job: Job) -> Job:
        self.assertEqual(self.http("PUT", job.id, job.order()), (202, None))
        return job

    def cancel(self, job: Job) -> None:
        self.assertEqual(self.http("DELETE", job.id), (204, None))

    def show(self, job: Job, wait: float = 0) -> dict[str, Any]:
        code, body = self.http("GET", f"{job.id}?wait={wait}")
        self.assertIn(code, (200, 404), body)
        return body if code == 200 else {"status": "gone"}

    def await_status(self, job: Job, status: str) -> None:
        node.wait_until(f"{job} is {status}", lambda: self.show(job)["status"] == status)

    def actors(self) -> virtual_pb2_grpc.VirtualActorServiceStub:
        return virtual_pb2_grpc.VirtualActorServiceStub(self.nodes[0].channel)

    def cents_billed(self, customer: str) -> int:
        """Each commit of a result adds to a bill, so a second commit shows even if it overwrites the first."""
        request = virtual_pb2.GetActorStatusRequest(actor=f"bill:{customer}", wait_ms=20_000)
        state = self.actors().GetActorStatus(request, timeout=node.DEADLINE).state.json
        return int(decimal.Decimal(json.loads(state)["due"]) * 100) if state else 0

    def assert_billed(self, customer: str, cents: int) -> None:
        node.wait_until(f"{customer} is billed {cents} cents", lambda: self.cents_billed(customer) >= cents)
        self.assertEqual(self.cents_billed(customer), cents, customer)


class JobsRouteTest(JobsServiceTest):
    def setUp(self) -> None:
        super().setUp()
        self.start_node("--shards=4")
        self.service, self.address = self.start_service()
        self.store_document(3)

    def test_a_job_runs_once_however_often_it_is_submitted(self) -> None:
        job = self.submit(self.submit(Job(3, work_seconds=0.2)))
        done = self.show(job, node.DEADLINE)
        self.assertEqual((done["status"], done["report"]["words"], done["report"]["attempts"]), ("done", 3, 1))
        self.assertEqual(datetime.datetime.fromisoformat(done["report"]["finished"]).tzinfo, datetime.UTC)
        self.assertEqual(self.show(self.submit(job), node.DEADLINE), done)
        self.assertEqual(self.http("PUT", job.id, Job(4).order())[0], 409)
        self.assertEqual(self.http("POST", f"{job.id}/retry")[0], 409)
        self.assert_billed("ada", 3)

    def test_a_failed_job_is_retried(self) -> None:
        job = self.submit(Job(5))
        failed = self.show(job, node.DEADLINE)
        self.assertEqual(failed["status"], "failed")
        self.assertIn("there is no document 5", failed["error"])
        self.store_document(5)
        self.assertEqual(self.http("POST", f"{job.id}/retry")[0], 202)
        self.assertEqual(self.show(job, node.DEADLINE)["report"]["words"], 5)
        self.assert_billed("ada", 5)

    def test_cancelling_frees_the_place_of_a_running_job(self) -> None:
        running = [self.submit(Job(3, work_seconds=300)) for _ in range(64)]
        for job in running:
            self.await_status(job, "running")
        queued = self.submit(Job(3))
        self.assertEqual(self.show(queued, 0.2), {"status": "queued", "attempt": 1, "error": ""})
        self.cancel(running[0])
        self.assertEqual(self.show(queued, node.DEADLINE)["status"], "done")
        self.assertEqual(self.show(self.submit(running[0]))["status"], "gone")
        self.assert_billed("ada", 3)

    def test_a_result_expires(self) -> None:
        job = self.submit(Job(3, keep_seconds=1))
        self.await_status(job, "gone")
        self.assertEqual(self.show(self.submit(job))["status"], "gone")
        self.assert_billed("ada", 3)

    def test_a_result_is_kept_from_the_end_of_its_job(self) -> None:
        job = self.submit(Job(3, work_seconds=1))
        finished = datetime.datetime.fromisoformat(self.show(job, node.DEADLINE)["report"]["finished"])
        request = virtual_pb2.DescribeActorRequest(actor=f"job:{job.id}")
        (expiry,) = self.actors().DescribeActor(request, timeout=node.DEADLINE).reminders
        self.assertAlmostEqual(expiry.due_ms / 1000, finished.timestamp() + job.keep_seconds, delta=0.01)

    def test_a_service_that_stops_finishes_its_running_jobs(self) -> None:
        job = self.submit(Job(3, work_seconds=2))
        node.wait_until("the job has started", lambda: self.show(job)["status"] != "queued")
        self.service.terminate()
        self.service.wait(node.DEADLINE)
        request = virtual_pb2.GetActorStatusRequest(actor=f"job:{job.id}", wait_ms=20_000)
        self.assertTrue(self.actors().GetActorStatus(request, timeout=node.DEADLINE).HasField("state"))

    def test_bad_requests_make_no_job(self) -> None:
        job = Job(3, keep_seconds=0)
        self.assertEqual(self.http("PUT", job.id, job.order())[0], 422)
        self.assertEqual(self.http("PUT", "7", Job(3).order())[0], 422)
        self.assertEqual(self.show(job, node.DEADLINE)["status"], "gone")
        self.cancel(job)


class JobsKillTest(JobsServiceTest):
    def listed_jobs(self) -> set[str]:
        request, names = virtual_pb2.ListVirtualActorsRequest(type="job", page_size=1000), set()
        while True:
            page = self.actors().ListVirtualActors(request, timeout=node.DEADLINE)
            names.update(page.actors)
            if not page.next_page_token:
                return names
            request.page_token = page.next_page_token

    def test_each_job_commits_once_while_a_worker_and_a_node_are_killed(self) -> None:
        self.await_copies(self.start_cluster()[0])
        (_, self.address), (doomed, _) = self.start_service(), self.start_service()
        # A customer's jobs differ in price, so a lost charge cannot hide a repeated one.
        jobs = [Job(1 + i % 100, f"c{i // 100}", work_seconds=0.4) for i in range(JOBS)]
        for words in range(1, 101):
            self.store_document(words)
        for job in jobs[1::10]:
            job.keep_seconds = 1
        cancelled = {job.id for job in jobs[::10]}
        for job in jobs[::10]:
            job.customer = str(job.id)
        # The other cancellations race with their jobs' commits.
        for job in jobs[::20]:
            job.work_seconds = 300

        def start(job: Job) -> None:
            self.submit(job)
            if job.id in cancelled:
                self.show(job, wait=job.words / 100)
                self.cancel(job)

        def check(job: Job) -> None:
            def outcome() -> dict[str, Any] | None:
                shown = self.show(job, node.DEADLINE)
                unfinished = ("queued", "running", "done") if job.keep_seconds == 1 else ("queued", "running")
                return None if shown["status"] in unfinished else shown

            shown = node.wait_until(f"{job} has ended", outcome, BACKLOG_SECONDS)
            if job.id in cancelled or job.keep_seconds == 1:
                self.assertEqual(shown["status"], "gone", job)
            else:
                self.assertEqual(shown.get("report", {}).get("words"), job.words, shown)

        with concurrent.futures.ThreadPoolExecutor(32) as callers:
            for submitted, _ in enumerate(callers.map(start, jobs)):
                if submitted == JOBS // 3:
                    doomed.kill()
                elif submitted == 2 * JOBS // 3:
                    self.nodes[2].kill()
            list(callers.map(check, jobs))

        bills: collections.Counter[str] = collections.Counter()
        for job in jobs:
            if job.id not in cancelled:
                bills[job.customer] += job.words
        for customer, cents in bills.items():
            self.assert_billed(customer, cents)
        for job in jobs[::10]:
            self.assertIn(self.cents_billed(job.customer), (0,) if job.work_seconds == 300 else (0, job.words), job)
        # A commit after a cancellation would have brought its actor back.
        kept = {f"job:{job.id}" for job in jobs if job.id not in cancelled and job.keep_seconds > 1}
        self.assertEqual(self.listed_jobs(), kept)


if __name__ == "__main__":
    claims.main()
