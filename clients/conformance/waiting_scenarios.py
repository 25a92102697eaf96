"""Calls that wait for a locked key, and how an SDK tells their node from one that is frozen or cut off."""

import signal
import threading
import time

import grpc
from google.protobuf.message import Message
from scenario import Scenario
from scripted_node import STAY_OPEN, ScriptedNode, Step
from sdk_driver import Command, Driver
from sdk_profile import slow

from troupe.kv.v1 import kv_pb2

OVERLOADED = grpc.StatusCode.RESOURCE_EXHAUSTED
# Beyond the time after which any SDK leaves a silent node.
LONG_WAIT = 3.5
# Beyond the time for which any SDK waits for the answer to a probe before it leaves.
STALL = 2.0


def written(version: int) -> Message:
    return kv_pb2.SetResponse(version=version)


class StallingNode(ScriptedNode):
    """Stops its client for a while, just when that waits for the answer to its first probe during a call."""

    def __init__(self, *calls: list[Step]) -> None:
        super().__init__(*calls)
        self.client: Driver | None = None
        self._stalling = threading.Lock()

    def _steps(self, request: Message, timeout: float | None = None) -> list[Step]:
        with self._stalling:
            if self.requests and (client := self.client):
                self.client = None
                client.send_signal(signal.SIGSTOP)
                time.sleep(STALL)
                client.send_signal(signal.SIGCONT)
                time.sleep(0.1)  # Its overdue timers run before it sees the answer.
        return super()._steps(request, timeout)


class WaitingTest(Scenario):
    def two_nodes(self, first: list[Step], later: list[Step]) -> tuple[ScriptedNode, ScriptedNode, Driver]:
        """The first call to the first node gets `first`, and all others get `later`."""
        a, b = self.enterContext(ScriptedNode(first, later)), self.enterContext(ScriptedNode(later))
        return a, b, self.start_driver([a.address, b.address])

    def write(self, driver: Driver, timeout_ms: int = 20_000) -> Command:
        return driver.send("set", key=self.key, value=b"v", timeout_ms=timeout_ms)

    def test_a_call_waits_with_its_whole_timeout_while_its_node_serves(self):
        a, b, driver = self.two_nodes([LONG_WAIT, written(1)], [written(2)])
        self.assertEqual(self.write(driver).result().int64("version"), 1)
        self.assertEqual((len(a.requests), len(b.requests)), (1, 0))
        self.assertGreater(a.timeouts[0], 15)

    @slow
    def test_a_client_does_not_blame_its_node_for_its_own_stall(self):
        a = self.enterContext(StallingNode([STALL + LONG_WAIT, written(1)], [STAY_OPEN]))
        b = self.enterContext(ScriptedNode([STAY_OPEN]))
        a.client = self.start_driver([a.address, b.address])
        self.assertEqual(self.write(a.client).result().int64("version"), 1)

    def test_a_call_leaves_a_node_in_a_minority(self):
        a, b, driver = self.two_nodes([STAY_OPEN], [written(2)])
        a.serving = False
        self.assertEqual(self.write(driver).result().int64("version"), 2)
        self.assertEqual(a.requests, b.requests)
        self.assertGreater(b.timeouts[0], 15)

    @slow
    def test_a_call_leaves_a_node_that_is_silent(self):
        other = self.enterContext(ScriptedNode([written(2)]))
        proxy, driver = self.through_proxy(other.address)
        proxy.drop_replies()
        started = time.monotonic()
        self.write(driver).result()
        self.assertLess(time.monotonic() - started, 10)

    @slow
    def test_a_call_gets_its_refusal_if_no_node_serves(self):
        a, b, driver = self.two_nodes([LONG_WAIT, OVERLOADED], [OVERLOADED])
        a.serving = b.serving = False
        self.assert_fails(self.write(driver, timeout_ms=5000), "RESOURCE_EXHAUSTED")

    def test_no_retry_starts_too_late_to_be_refused(self):
        a, b, driver = self.two_nodes([OVERLOADED], [OVERLOADED])
        for write in [self.write(driver, timeout_ms=2500) for _ in range(16)]:
            self.assert_fails(write, "RESOURCE_EXHAUSTED")
        self.assertGreater(len(a.requests + b.requests), 16)
        self.assertGreater(min(a.timeouts + b.timeouts), 0.15)
