"""A cluster whose volumes are two thirds full splits, grows, replaces a node and is backed up, and refuses no write.

The nodes have default settings, so they may also split by themselves during the load. Their volumes are in memory.
TROUPE_MEGABYTES is the size of the data, and TROUPE_MEGABYTES_PER_SECOND the rate of the load. `./run long gigabytes`
loads 2,000 MB, and needs about 12 GB of memory. The lines that begin with "result:" give the cost of each stage."""

import contextlib
import hashlib
import itertools
import json
import os
import pathlib
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import claims
import node
import scale_cluster
from full_disk_test import SmallDisk

from troupe.cluster.v1 import placement_pb2
from troupe.kv.v1 import kv_pb2

MB = 1_000_000
DATA_BYTES = int(os.environ.get("TROUPE_MEGABYTES", "100")) * MB
LOAD_BYTES_PER_SECOND = float(os.environ.get("TROUPE_MEGABYTES_PER_SECOND", "8")) * MB
VALUE_BYTES = 1000
KEYS = DATA_BYTES // VALUE_BYTES
KEYS_PER_BATCH = 500

# The values alone fill two thirds of a volume. The disk reserve and the Raft logs must fit into the rest, and they do
# not shrink with the data. So below 2,000 MB, a volume is less full.
VOLUME_BYTES = DATA_BYTES + max(DATA_BYTES // 2, 600 * MB + DATA_BYTES // 5)
# With 2,000 MB this is half a volume, and too small for an even share of the replicas.
SMALLER_VOLUME_BYTES = DATA_BYTES // 2 + 500 * MB
STAGE_DEADLINE = 120 + DATA_BYTES / MB
# Compactions return the space of a dropped replica well within this time.
LONGEST_WAIT_FOR_SPACE = 120


def batches_of_data() -> Iterator[dict[bytes, bytes]]:
    """The same keys and incompressible values at each call. The keys are not sorted, so that compactions have work."""
    for first in range(0, KEYS, KEYS_PER_BATCH):
        keys = (hashlib.sha256(b"%d" % i).hexdigest()[:16].encode() for i in range(first, first + KEYS_PER_BATCH))
        yield {key: hashlib.shake_128(key).digest(VALUE_BYTES) for key in keys}


class FreeSpaceSampler(threading.Thread):
    """Finds the least free space of each volume."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.stopping = threading.Event()
        self._lock = threading.Lock()
        self._disks: dict[str, SmallDisk] = {}
        self._least: dict[str, int] = {}

    def add(self, name: str, disk: SmallDisk) -> None:
        with self._lock:
            self._disks[name] = disk

    def remove(self, name: str) -> SmallDisk:
        with self._lock:
            return self._disks.pop(name)

    def take_least(self) -> dict[str, int]:
        """By node, since the last call."""
        with self._lock:
            least, self._least = self._least, {}
        return least

    def run(self) -> None:
        while not self.stopping.wait(0.02):
            with self._lock:
                for name, disk in self._disks.items():
                    free = disk.free()
                    self._least[name] = min(free, self._least.get(name, free))


class GigabytesTest(scale_cluster.ScaleTest):
    def setUp(self) -> None:
        super().setUp()
        self.disks: dict[str, SmallDisk] = {}
        self.sampler = FreeSpaceSampler()
        self.sampler.start()

    def tearDown(self) -> None:
        # The cleanups come later, and remove the volumes.
        self.sampler.stopping.set()
        self.sampler.join()

    def test_splits_moves_a_replacement_and_a_backup_refuse_no_write(self) -> None:
        for _ in range(3):
            self.add_node_on_volume(VOLUME_BYTES)
        self.await_balance()
        self.start_load()
        print(f"result: volumes of {VOLUME_BYTES // MB} MB, and a smaller one of {SMALLER_VOLUME_BYTES // MB} MB")

        with self.stage("load", lambda: DATA_BYTES):
            self.load_data()
        with self.stage("automatic splits that are still running", lambda: 0):
            shards = self.await_settled().shards

        with self.stage(f"split from {shards} shards to {2 * shards}", lambda: DATA_BYTES):
            self.troupe("rebalance", f"--shards={2 * shards}")
            self.await_settled(lambda placement: placement.shards == 2 * shards)

        with self.stage("move to the smaller node", lambda: self.data_bytes_of("n4")):
            self.add_node_on_volume(SMALLER_VOLUME_BYTES)
            self.await_settled(lambda placement: scale_cluster.counts(placement, "replicas")["n4"] > 0)

        with self.stage("replacement of n2 by n5", lambda: self.data_bytes_of("n5")):
            self.lose_node("n2")
            self.add_node_on_volume(VOLUME_BYTES)
            self.run_long_command("decommission", "n2")
            self.await_settled(lambda placement: "n2" not in scale_cluster.counts(placement, "replicas"))

        backup = pathlib.Path(self.directory, "backup")
        with self.stage("backup", lambda: sum(file.stat().st_size for file in backup.rglob("*"))):
            self.run_long_command("backup", str(backup))
        self.stop_load()

        verified = self.run_long_command("--output=json", "backup", "verify", str(backup))
        self.assertGreaterEqual(json.loads(verified)["keys"], KEYS)
        self.assert_all_keys_are_right()
        self.assertEqual(list(self.status().problems), [])

    def add_node_on_volume(self, size: int) -> None:
        join = ["--join=" + ",".join(each.address for each in self.running())] if self.nodes else []
        added = self.node(f"n{len(self.nodes) + 1}")
        volume = os.path.join(self.directory, "volume-" + added.name)
        disk = self.disks[added.name] = SmallDisk(self, volume, size)
        self.sampler.add(added.name, disk)
        added.data_dir = os.path.join(volume, "data")
        added.start(*join, tracer=disk.enter, listen=node.lasting_address())

    def lose_node(self, name: str) -> None:
        self.named(name).kill()
        del self.disks[name]
        self.sampler.remove(name).holder.kill()  # which frees the volume's memory

    def load_data(self) -> None:
        started = time.monotonic()
        for number, batch in enumerate(batches_of_data()):
            due = started + number * KEYS_PER_BATCH * VALUE_BYTES / LOAD_BYTES_PER_SECOND
            time.sleep(max(0.0, due - time.monotonic()))
            writes = [kv_pb2.BatchWriteRequest.Write(key=key, value=value) for key, value in batch.items()]
            request = kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True)
            outcomes = self.nodes[0].kv.BatchWrite(request, timeout=node.DEADLINE).outcomes
            refusals = {outcome.message for outcome in outcomes if outcome.code != 0}
            self.assertEqual(refusals, set(), f"after {number * KEYS_PER_BATCH * VALUE_BYTES // MB} MB")

    def await_settled(
        self, condition: Callable[[placement_pb2.Placement], bool] = lambda _: True
    ) -> placement_pb2.Placement:
        """Waits until all running nodes are in a balanced cluster that meets the condition."""
        names = {each.name for each in self.running()}
        last_without_wait = time.monotonic()

        def poll() -> placement_pb2.Placement | None:
            nonlocal last_without_wait
            self.assertEqual([failure for writer in self._writers for failure in writer.failures[:3]], [])
            placement = self.placement()
            if not placement.space_waits:
                last_without_wait = time.monotonic()
            self.assertLess(time.monotonic() - last_without_wait, LONGEST_WAIT_FOR_SPACE, placement.space_waits)
            alive = {each.name for each in placement.nodes if each.alive}
            return placement if placement.balanced and alive >= names and condition(placement) else None

        return node.wait_until("the cluster is balanced", poll, STAGE_DEADLINE)

    def run_long_command(self, *arguments: str) -> str:
        """Unlike ScaleTest.troupe, this allows for the size of the data, and returns only the standard output."""
        run = subprocess.run([node.CLI, "--endpoint=" + self.nodes[0].address, *arguments], text=True, check=False,
                             stdin=subprocess.DEVNULL, capture_output=True, env=node.clean_environment(),
                             timeout=STAGE_DEADLINE)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)
        return run.stdout

    def data_bytes_of(self, name: str) -> int:
        """The node's part of the values. All shards have about the same size after a doubling."""
        placement = self.placement()
        return DATA_BYTES * scale_cluster.counts(placement, "replicas")[name] // placement.shards

    @contextlib.contextmanager
    def stage(self, name: str, handled_bytes: Callable[[], int]) -> Iterator[None]:
        """Prints the cost of the stage, or the state of the cluster if the stage fails."""
        self.sampler.take_least()
        started = time.monotonic()
        try:
            yield
        except Exception:
            print(f"result: {name}: failed after {time.monotonic() - started:.1f} s")
            self.print_free_space()
            print(self.status(), self.placement(), sep="\n")
            raise
        seconds, megabytes = time.monotonic() - started, handled_bytes() / MB
        rate = f", {megabytes:.0f} MB, {megabytes / seconds:.1f} MB/s" if megabytes else ""
        print(f"result: {name}: {seconds:.1f} s{rate}")
        self.print_free_space()

    def print_free_space(self) -> None:
        least, placement = self.sampler.take_least(), self.placement()
        replicas = scale_cluster.counts(placement, "replicas")
        for name, disk in self.disks.items():
            free = disk.free()
            print(f"result:     {name}: {replicas.get(name, 0)} of {placement.shards} shards, {free // MB} MB free, "
                  f"least {min(free, least.get(name, free)) // MB} MB")

    def assert_all_keys_are_right(self) -> None:
        written = list(self.keys.items())
        of_writers = (dict(written[i:i + KEYS_PER_BATCH]) for i in range(0, len(written), KEYS_PER_BATCH))
        for batch in itertools.chain(batches_of_data(), of_writers):
            request = kv_pb2.BatchGetRequest(keys=list(batch))
            results = self.nodes[-1].kv.BatchGet(request, timeout=node.DEADLINE).results
            wrong = [key for key, result in zip(batch, results, strict=True) if result.value != batch[key]]
            self.assertEqual(wrong, [])


if __name__ == "__main__":
    claims.main()
