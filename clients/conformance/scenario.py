"""The base of all scenarios: the SDK under test, and three nodes that the scenarios share."""

import atexit
import functools
import os
import re
import subprocess
import unittest
from collections.abc import Iterator
from typing import Any

import node
from lossy_proxy import LossyProxy
from scripted_node import ScriptedNode, Step
from sdk_driver import Command, Driver, Fields
from sdk_profile import PYTHON, SDK, Profile

from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc

MIB = 1 << 20
# An SDK that cannot host actors calls those of the Python SDK.
HOST = SDK if SDK.has("hosting") else PYTHON


class SharedCluster:
    """Three nodes, and a driver for each of them. A scenario that stops a node must start it again."""

    def __init__(self):
        self._owner = node.NodeTest()
        self._owner.setUp()
        atexit.register(self._owner.doCleanups)
        self._log = os.path.join(self._owner.directory, "drivers.log")
        self._drivers = {}
        # Scenarios count the runs of handlers, so nothing may split, and one outruns a shard's history of 8 MiB.
        self.nodes = self._owner.start_cluster(flags=["--shards=64", *SDK.node_flags()])
        self._owner.await_copies(self.nodes[0])

    def endpoints(self, first, profile=SDK):
        return [profile.endpoint(each) for each in self.nodes[first:] + self.nodes[:first]]

    def launch(self, profile: Profile = SDK, **environment: str) -> Driver:
        """A driver that is not connected yet."""
        with open(self._log, "ab") as log:
            driver = Driver(profile.command, log, **environment)
        self._owner.addCleanup(driver.kill)
        return driver

    def start_driver(self, endpoints, profile=SDK, endpoints_only=True, **credentials):
        """Many scenarios put a proxy in front of a node, so by default the client must not bypass its endpoints."""
        driver = self.launch(profile)
        driver.call("connect", endpoints=endpoints, endpoints_only=endpoints_only, **credentials)
        return driver

    def driver(self, first, profile=SDK):
        """The shared driver whose first endpoint is the node with this index."""
        key = (first, *profile.command)
        if key not in self._drivers or not self._drivers[key].running():
            self._drivers[key] = self.start_driver(self.endpoints(first, profile), profile, endpoints_only=False)
        return self._drivers[key]

    def restart(self, index):
        """Starts the node if it is down, and waits until the cluster can lose a node again."""
        down = self.nodes[index]
        if down.process.poll() is None:
            return
        down.start(*SDK.node_flags(), listen=down.address)
        everybody = {each.name: "ALIVE" for each in self.nodes}
        node.wait_until("all nodes see each other", lambda: all(each.members() == everybody for each in self.nodes))
        self._owner.await_copies(down)
        # These have failed over, so the next scenario would not get the node that it asks for.
        self._drivers.clear()

    def await_balance(self) -> None:
        """Leaders move to a node some seconds after its start."""
        stub, request = self.nodes[0].cluster, node.cluster_pb2.GetStatusRequest()
        node.wait_until("no leader has to move", lambda: stub.GetStatus(request, timeout=node.DEADLINE).balanced,
                        4 * node.DEADLINE)

    def logs(self):
        drivers = node.read_text(self._log).splitlines()[-node.LOG_LINES:]
        return self._owner.circumstances() + "log of the drivers, its end:\n" + "".join(f"  | {x}\n" for x in drivers)


shared_cluster = functools.cache(SharedCluster)


class Scenario(unittest.TestCase):
    """`sdk` and `peer` are two processes, which are connected to different nodes."""

    def setUp(self):
        super().setUp()
        self.cluster = shared_cluster()
        self.sdk = self.cluster.driver(0)
        self.peer = self.cluster.driver(1)
        # A name for keys, types, topics and pools that no other scenario uses.
        self.name = "cf" + os.urandom(4).hex()
        self.key = self.name.encode()

    def circumstances(self):
        return self.cluster.logs() if hasattr(self, "cluster") else ""

    def start_driver(self, endpoints, profile=SDK, **credentials):
        """A driver of the scenario's own, which it may kill."""
        driver = self.cluster.start_driver(endpoints, profile, **credentials)
        self.addCleanup(driver.kill)
        return driver

    def launch(self, **environment: str) -> Driver:
        driver = self.cluster.launch(**environment)
        self.addCleanup(driver.kill)
        return driver

    def scripted(self, *calls: list[Step]) -> tuple[ScriptedNode, Driver]:
        """A scripted node, and a driver that knows no other."""
        scripted = self.enterContext(ScriptedNode(*calls))
        return scripted, self.start_driver([scripted.address])

    def through_proxy(self, *fallbacks):
        """A proxy, and a driver that is connected through it."""
        proxy = LossyProxy(SDK.endpoint(self.cluster.nodes[0]))
        self.addCleanup(proxy.close)
        driver = self.start_driver([proxy.address, *fallbacks])
        driver.call("get", key=self.key)
        return proxy, driver

    def start_host_driver(self, first):
        return self.start_driver(self.cluster.endpoints(first, HOST), HOST)

    def open(self, driver, op, **arguments):
        """Opens a stream, which lasts until `close` or the end of the scenario."""
        stream = driver.send(op, **arguments)
        stream.result()
        stream.close = functools.cache(lambda: driver.running() and driver.call("close", stream=stream.id))
        self.addCleanup(stream.close)
        return stream

    def watch(self, driver, key, prefix=False, initial=False):
        return self.open(driver, "watch", key=key, prefix=prefix, initial=initial)

    def subscribe(self, driver, pattern, reject=0, **options):
        return self.open(driver, "subscribe", pattern=pattern, reject=reject, **options)

    def work(self, driver, size=4, stall=False, **options):
        return self.open(driver, "work", pool=self.name, size=size, stall=stall, **options)

    def host(self, driver, durable=True, schema_version=1, stall=False, **options):
        return self.open(driver, "host", type=self.name, durable=durable, schema_version=schema_version, stall=stall,
                         **options)

    def ask(self, actor_id, method, **arguments):
        """The reply of an actor of the type that `host` declares."""
        return self.sdk.call("ask", actor=f"{self.name}:{actor_id}", method=method, **arguments)["reply"]

    def metric(self, of: node.Node, name: str) -> float:
        """The node's metric for this scenario's type."""
        pattern = rf'^{name}{{[^}}]*"{self.name}"[^}}]*}} (\S+)$'
        return sum(map(float, re.findall(pattern, of.http("/metrics")[2].decode(), re.MULTILINE)))

    def assert_fails(self, command, *codes, reason=None):
        """Checks that the command fails with one of the codes and a known outcome, and returns the error."""
        error = command.error()
        self.assertFalse(error["unknown"], error)
        self.assertIn(error["code"], codes, error)
        self.assertTrue(error["message"], error)
        if reason:
            self.assertEqual(error["reason"], reason, error)
        return error

    def assert_unknown(self, command):
        error = command.error()
        self.assertTrue(error["unknown"], error)


class HostingScenario(Scenario):
    """Has shorthands for the actors of the type that `host` declares."""

    def setUp(self) -> None:
        super().setUp()
        # These scenarios count the runs of handlers, and a turn runs again if its leader moves.
        self.cluster.await_balance()

    def actor(self, actor_id: object) -> str:
        return f"{self.name}:{actor_id}"

    def placements(self) -> Iterator[tuple[Driver, Driver]]:
        """Drivers for an old and a new worker: on one node, and then on two. Each pair gets a type of its own."""
        for old in (self.peer, self.sdk):
            self.name += "x"
            yield old, self.peer

    def send_run(self, actor_id: object, op: str = "ask", **arg: Any) -> Command:
        return self.sdk.send(op, actor=self.actor(actor_id), method="run", arg=arg)

    def await_count(self, actor_id: object, count: int) -> None:
        node.wait_until(f"{actor_id} has counted {count}", lambda: self.ask(actor_id, "get") == count)

    def await_step(self, worker: Command, step: str, tag: str) -> Fields:
        """Skips the worker's events before this step of `run`."""
        return next(event for event in iter(worker.event, None) if (event["step"], event["tag"]) == (step, tag))

    def describe(self, actor_id: object) -> virtual_pb2.DescribeActorResponse:
        request = virtual_pb2.DescribeActorRequest(actor=self.actor(actor_id))
        return self._inspection().DescribeActor(request, timeout=node.DEADLINE)

    def dead_letters(self, actor_id: object) -> list[virtual_pb2.DeadLetterInfo]:
        request = virtual_pb2.ListDeadLettersRequest(actor=self.actor(actor_id))
        return list(self._inspection().ListDeadLetters(request, timeout=node.DEADLINE).dead_letters)

    def replay(self, actor_id: object) -> None:
        request = virtual_pb2.ReplayDeadLettersRequest(actor=self.actor(actor_id), all=True)
        self._inspection().ReplayDeadLetters(request, timeout=node.DEADLINE)

    def _inspection(self) -> virtual_pb2_grpc.VirtualActorServiceStub:
        return virtual_pb2_grpc.VirtualActorServiceStub(self.cluster.nodes[0].channel)


def run_cli(at: node.Node, *arguments: str) -> None:
    subprocess.run([node.CLI, "--endpoint=" + at.address, *arguments], capture_output=True, check=True,
                   timeout=node.DEADLINE, env=node.clean_environment())


def started(events: list[Fields]) -> list[Fields]:
    return [event for event in events if event["step"] == "started"]
