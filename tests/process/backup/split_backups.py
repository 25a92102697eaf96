"""What the tests of backups during splits share."""

import concurrent.futures
import itertools
import threading

import actor_backups
import node
from fencing_test import Relay

from troupe.cluster.v1 import placement_pb2, placement_pb2_grpc
from troupe.kv.v1 import kv_pb2

KEYS = sorted(b"key:%d" % i for i in range(60))
COUNTERS = [f"counter:{i}" for i in range(20)]


def split(at, more=1):
    """Returns once the cluster map has that many more shards."""
    stub = placement_pb2_grpc.PlacementServiceStub(at.channel)

    def published():
        return stub.GetPlacement(placement_pb2.GetPlacementRequest(), timeout=node.DEADLINE).shards

    wanted = published() + more
    stub.ConfigurePlacement(placement_pb2.ConfigurePlacementRequest(shards=wanted), timeout=node.DEADLINE)
    node.wait_until(f"there are {wanted} shards", lambda: published() == wanted)


class SplittingRelay(Relay):
    """Splits shards after the first call of each of these methods. No call is answered meanwhile."""

    def __init__(self, test, to, *methods, more=1):
        self.calls = []
        lock = threading.Lock()

        def after(method):
            with lock:
                self.calls.append(method)
                if method in methods and self.calls.count(method) == 1:
                    split(to, more)

        super().__init__(test, to, after)


class SplitBackupCase(actor_backups.ActorBackupCase):
    def setUp(self):
        super().setUp()
        self._targets = (f"target{i}" for i in itertools.count())

    def fill(self, at, counters=COUNTERS):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda key: at.kv.Set(kv_pb2.SetRequest(key=key, value=key), timeout=node.DEADLINE), KEYS))
            list(pool.map(lambda counter: actor_backups.ask(at, counter, "Add", n=7), counters))
        return at

    def start_target(self):
        return self.start_node("--shards=2", name=next(self._targets))

    def assert_has_all(self, at, counters=COUNTERS):
        page = at.kv.List(kv_pb2.ListRequest(), timeout=node.DEADLINE)
        self.assertEqual([(entry.key, entry.value) for entry in page.entries], [(key, key) for key in KEYS])
        self.assertEqual([actor_backups.ask(at, counter, "Add", n=0) for counter in counters], [7] * len(counters))

    def assert_backup_is_whole(self, counters=COUNTERS):
        target = self.start_target()
        self.troupe(target, "restore", self.backup)
        self.assert_has_all(target, counters)
        target.kill()

    def assert_revisions_are_raised(self, at):
        versions = [at.kv.Set(kv_pb2.SetRequest(key=key), timeout=node.DEADLINE).version for key in KEYS]
        self.assertGreater(min(versions), 2**32)
