"""The base of all scenarios: the SDK under test, and three nodes that the scenarios share."""

import atexit
import functools
import os
import re
import sys
import unittest

import node
from sdk_driver import Driver

MIB = 1 << 20
# Where a check.sh has installed the SDK. Without that, the Python SDK runs from the source tree.
INSTALLED = os.environ.get("SDK_DIRECTORY")
PYTHON_SDK = os.path.join(node.RUNFILES, "clients/python")


def driver_command():
    if not INSTALLED:
        return [sys.executable, "-B", f"{PYTHON_SDK}/conformance_driver.py"]
    return [os.path.join(INSTALLED, os.environ.get("SDK_DRIVER", "driver"))]


def example_command():
    if INSTALLED:
        return [os.path.join(INSTALLED, "example")]
    code = re.search(r"^```python\n(.*?)^```", node.read_text(f"{PYTHON_SDK}/README.md"), re.MULTILINE | re.DOTALL)[1]
    return ["env", f"PYTHONPATH={PYTHON_SDK}", sys.executable, "-B", "-c", code]


class SharedCluster:
    """Three nodes, and a driver for each of them. A scenario that stops a node must start it again."""

    def __init__(self):
        self._owner = node.NodeTest()
        self._owner.setUp()
        atexit.register(self._owner.doCleanups)
        self._log = os.path.join(self._owner.directory, "drivers.log")
        self._drivers = {}
        self.nodes = self._owner.start_cluster()
        self._owner.await_copies(self.nodes[0])

    def endpoints(self, first):
        return [each.address for each in self.nodes[first:] + self.nodes[:first]]

    def start_driver(self, endpoints, **credentials):
        with open(self._log, "ab") as log:
            driver = Driver(driver_command(), log)
        self._owner.addCleanup(driver.kill)
        driver.call("connect", endpoints=endpoints, **credentials)
        return driver

    def driver(self, first):
        """The shared driver whose first endpoint is the node with this index."""
        if first not in self._drivers or not self._drivers[first].running():
            self._drivers[first] = self.start_driver(self.endpoints(first))
        return self._drivers[first]

    def restart(self, index):
        """Starts the node if it is down, and waits until the cluster can lose a node again."""
        down = self.nodes[index]
        if down.process.poll() is None:
            return
        down.start(listen=down.address)
        everybody = {each.name: "ALIVE" for each in self.nodes}
        node.wait_until("all nodes see each other", lambda: all(each.members() == everybody for each in self.nodes))
        self._owner.await_copies(down)
        # These have failed over, so the next scenario would not get the node that it asks for.
        self._drivers.clear()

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

    def start_driver(self, endpoints, **credentials):
        """A driver of the scenario's own, which it may kill."""
        driver = self.cluster.start_driver(endpoints, **credentials)
        self.addCleanup(driver.kill)
        return driver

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

    def work(self, driver, size=4, stall=False):
        return self.open(driver, "work", pool=self.name, size=size, stall=stall)

    def host(self, driver, durable=True, schema_version=1, stall=False):
        return self.open(driver, "host", type=self.name, durable=durable, schema_version=schema_version, stall=stall)

    def ask(self, actor_id, method, **arguments):
        """The reply of an actor of the type that `host` declares."""
        return self.sdk.call("ask", actor=f"{self.name}:{actor_id}", method=method, **arguments)["reply"]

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
