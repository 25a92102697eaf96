"""The base of the tests that add, remove and kill the nodes of a cluster, and check that its keys survive."""

import os
import subprocess
import threading
import time

import node

import grpc
from troupe.cluster.v1 import cluster_pb2, placement_pb2, placement_pb2_grpc
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

SHARDS = int(os.environ.get("FORCED_SHARDS", "8"))
MOVES_DEADLINE = 120.0


class Writer(threading.Thread):
    """Writes new keys and reads them back. Like a stock gRPC client, it retries UNAVAILABLE at another node."""

    def __init__(self, number, nodes):
        super().__init__(daemon=True)
        self.number = number
        self.nodes = nodes  # the test's own list, which changes
        self.channels = {}
        self.acknowledged = {}
        self.failures = []
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(0.002):
            key, value = b"load-%d-%d" % (self.number, len(self.acknowledged)), os.urandom(16)
            try:
                self.call("Set", kv_pb2.SetRequest(key=key, value=value))
                self.acknowledged[key] = value
                if self.call("Get", kv_pb2.GetRequest(key=key)).value != value:
                    self.failures.append(f"{key} has another value")
            except grpc.RpcError as error:
                self.failures.append(f"{key}: {error.code()}: {error.details()}")
        for channel in self.channels.values():
            channel.close()

    def call(self, method, request):
        deadline = time.monotonic() + node.DEADLINE
        attempt = self.number + len(self.acknowledged)
        while True:
            addresses = [each.address for each in self.nodes if each.address]
            address = addresses[attempt % len(addresses)]
            if address not in self.channels:
                self.channels[address] = grpc.insecure_channel(address)
            try:
                return getattr(kv_pb2_grpc.KvServiceStub(self.channels[address]), method)(request, node.DEADLINE)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE or time.monotonic() > deadline:
                    raise
            attempt += 1


class ScaleTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.common_flags = []
        self.keys = {}  # what the cluster must hold
        self._restart_flags = {}
        self._writers = []

    def running(self):
        return [each for each in self.nodes if each.process is not None and each.process.poll() is None]

    def named(self, name):
        return next(each for each in self.nodes if each.name == name)

    def add_node(self, *flags, **options):
        """Starts n1, n2 and so on. All but the first join the cluster."""
        join = ["--join=" + ",".join(each.address for each in self.running())] if self.nodes else []
        address = node.lasting_address()
        added = self.start_node(*self.common_flags, *join, *flags, name=f"n{len(self.nodes) + 1}", listen=address,
                                **options)
        added.address = added.address or address  # a node that is not ready has printed none
        self._restart_flags[added.name] = ([*self.common_flags, *join, *flags], added.address)
        return added

    def add_stored_nodes(self, count, *flags):
        """Starts the nodes of a stored cluster, which may become ready only with a quorum, and then awaits them."""
        added = [self.add_node(*flags, await_ready=False) for _ in range(count)]
        for each in added:
            each.await_ready()
        return added

    def restart_all(self):
        for each in self.nodes:
            each.stop()
        for each in self.nodes:
            self.restart(each)

    def restart(self, stopped, *more_flags, **options):
        flags, address = self._restart_flags[stopped.name]
        return stopped.start(*flags, *more_flags, listen=address, **options)

    def create_cluster(self, size, *settings, shards=SHARDS, zones=""):
        """Returns the nodes of a balanced cluster with keys in every shard. `zones` has a letter for each node."""
        for i in range(size):
            flags = [f"--shards={shards}", *settings] if i == 0 else []
            self.add_node(*flags, *(["--zone=" + zones[i]] if zones else []))
        self.await_balance()
        self.write({b"key%d" % i: os.urandom(16) for i in range(25 * shards)})
        return list(self.nodes)

    def troupe(self, *arguments, via=None, code=0):
        """Runs the CLI, checks its exit code, and returns all that it printed."""
        run = subprocess.run([node.CLI, "--endpoint=" + (via or self.running()[-1]).address, *arguments], text=True,
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                             env=node.clean_environment(), timeout=MOVES_DEADLINE, check=False)
        self.assertEqual(run.returncode, code, run.stdout)
        return run.stdout

    def placement(self, via=None):
        stub = placement_pb2_grpc.PlacementServiceStub((via or self.running()[0]).channel)
        return stub.GetPlacement(placement_pb2.GetPlacementRequest(), timeout=node.DEADLINE, wait_for_ready=True)

    def await_placement(self, what, condition, via=None):
        """Returns the first placement that meets the condition. A node that is starting may have none to report."""
        last = None

        def poll():
            nonlocal last
            time.sleep(0.03)
            try:
                last = self.placement(via)
            except grpc.RpcError as error:
                last = error
                return False
            return condition(last)

        try:
            node.wait_until(what, poll, MOVES_DEADLINE)
        except AssertionError as error:
            raise AssertionError(f"{error}; the last placement:\n{last}") from None
        return last

    def await_balance(self):
        """Waits until the cluster is balanced, and knows that all running nodes are alive."""
        names = {each.name for each in self.running()}
        return self.await_placement(
            "the cluster is balanced",
            lambda placement: placement.balanced and {each.name for each in placement.nodes if each.alive} >= names)

    def shards(self, via=None):
        asked = via or self.running()[0]
        return asked.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards

    def status(self):
        return self.running()[0].cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)

    def write(self, keys, via=None):
        kv = (via or self.running()[0]).kv
        calls = []
        for key, value in keys.items():
            calls.append(kv.Set.future(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE))
            if len(calls) == 16:
                calls.pop(0).result()
        for call in calls:
            call.result()
        self.keys.update(keys)

    def assert_serves(self, via=None):
        """Every key has its last value, and every shard accepts writes."""
        kv = (via or self.running()[0]).kv
        wrong = [key for key, value in self.keys.items()
                 if kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value != value]
        self.assertEqual(wrong, [])
        self.write({key: os.urandom(16) for key in self.keys if key.startswith(b"key")}, via)

    def start_load(self):
        self._writers = [Writer(number, self.nodes) for number in range(2)]
        for writer in self._writers:
            self.addCleanup(writer.stopping.set)
            writer.start()

    def stop_load(self):
        """No request may have failed. The acknowledged writes become keys that the cluster must hold."""
        for writer in self._writers:
            writer.stopping.set()
        for writer in self._writers:
            writer.join()
            self.assertEqual(writer.failures, [])
            self.assertGreater(len(writer.acknowledged), 0)
            self.keys.update(writer.acknowledged)

    def assert_directory_is_refused(self, removed):
        logged = len(removed.log())
        self.restart(removed, await_ready=False)
        self.assertEqual(removed.wait(), 1)
        self.assertIn(f"node {removed.name} was decommissioned", removed.log()[logged:])


def counts(placement, field):
    """The "replicas" or the "leaders" of each node that has not been removed, by name."""
    return {each.name: getattr(each, field) for each in placement.nodes
            if each.state != placement_pb2.NODE_PLACEMENT_STATE_REMOVED}
