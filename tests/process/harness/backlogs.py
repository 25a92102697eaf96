"""Queues work for the actors of backlog_worker.py, and follows it."""

import json
import os
import pathlib
import subprocess
import sys

import node
from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc

PLACES = 8


class Backlog:
    def __init__(self, test, via):
        self.test, self.via = test, via
        self.directory = pathlib.Path(test.directory)

    def start_worker(self, *types, nodes=(), concurrency=PLACES):
        """Returns its process once it is connected, or has exited."""
        environment = node.clean_environment(
            TROUPE_ENDPOINT=",".join(each.address for each in nodes or [self.via]),
            PYTHONPATH=os.path.join(node.RUNFILES, "clients/python"),
        )
        program = os.path.join(node.RUNFILES, "tests/process/harness/backlog_worker.py")
        worker = subprocess.Popen(
            [sys.executable, "-B", program, self.directory, str(concurrency), *types], env=environment
        )
        self.test.addCleanup(worker.wait)
        self.test.addCleanup(worker.kill)
        hosting = self.directory / f"{worker.pid}.hosting"
        node.wait_until("the worker is connected", lambda: hosting.exists() or worker.poll() is not None)
        return worker

    def queue(self, actors):
        """Tells each actor `run`, with its own name."""
        calls = [actor_pb2.Call(actor=actor, message="run", json=json.dumps(actor)) for actor in actors]
        for tell in [self.via.actors.Tell.future(call, timeout=node.DEADLINE) for call in calls]:
            tell.result()

    def describe(self, actor):
        stub = virtual_pb2_grpc.VirtualActorServiceStub(self.via.channel)
        return stub.DescribeActor(virtual_pb2.DescribeActorRequest(actor=actor), timeout=node.DEADLINE)

    def state(self, actor):
        return json.loads(self.describe(actor).state.protobuf or "null")

    def final_state(self, actor):
        """Waits until the actor's queues are empty. It must have no dead letter."""

        def drained():
            found = self.describe(actor)
            return found.inbox.size == found.outbox.size == 0 and found

        self.test.assertEqual(node.wait_until(f"{actor} has empty queues", drained).dead_letters, 0, actor)
        return self.state(actor)

    def await_full_worker(self, jobs):
        """Waits until all places run some of `jobs`, or all of these run. Returns those that do."""
        wanted = min(PLACES, len(jobs))

        def full():
            running = {file.name.partition(".")[0] for file in self.directory.glob("*.running")} & set(jobs)
            return len(running) == wanted and running

        return node.wait_until(f"{wanted} of {len(jobs)} jobs run together", full)

    def assert_run_in_parallel(self, jobs):
        """Lets the jobs finish only while they fill the worker. Each must take effect once."""
        left = set(jobs)
        while left:
            for job in self.await_full_worker(left):
                (self.directory / f"{job}.released").touch()
                left.remove(job)
        self.test.assertEqual({job: self.final_state(job) for job in jobs}, dict.fromkeys(jobs, 1))
