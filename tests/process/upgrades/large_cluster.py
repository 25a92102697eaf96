"""The three directories of format 8 that formats/make_large_cluster.py has recorded."""

import os
import tarfile
from typing import Any

import node
import scale_cluster

from troupe.kv.v1 import kv_pb2

Write = kv_pb2.BatchWriteRequest.Write
DAY_MS = 86_400_000
FLAGS = ["--memory=256MiB"]


def recorded_writes() -> list[Any]:
    """What formats/make_large_cluster.py has written."""
    # The tagged keys are one bucket that overflows a memtable, so a crash leaves their replica partly converted.
    writes = [Write(key=b"churn/%05d" % i, value=b"old") for i in range(15_000)]
    writes += [Write(key=b"{tag}churn/%05d" % i, value=b"%05d" % i * 200) for i in range(10_000)]
    writes += [Write(key=b"expiring/%d" % i, value=b"%d" % i, ttl_ms=(1 + i % 9) * DAY_MS) for i in range(3000)]
    writes += [Write(key=bytes([i]) * size, value=bytes([i])) for i in range(256) for size in (1, 2, 3)]
    return [*writes, Write(key=b"\xff" * 4096, value=b""), Write(key=b"large", value=bytes(range(256)) * 4096)]


def write_batch(kv: Any, writes: list[Any]) -> list[str]:
    """The errors of the writes that were not acknowledged."""
    response = kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True), timeout=node.DEADLINE)
    return [outcome.message for outcome in response.outcomes if outcome.code]


def listed(kv: Any, prefix: bytes) -> list[Any]:
    """The entries of all pages, in the order of their arrival."""
    request = kv_pb2.ListRequest(prefix=prefix, page_size=1000)
    entries: list[Any] = []
    while True:
        page = kv.List(request, timeout=node.DEADLINE)
        entries += page.entries
        request.page_token = page.next_page_token
        if not request.page_token:
            return entries


class LargeClusterTest(scale_cluster.ScaleTest):
    """Has the directories of n1 to n3, each with a replica of every shard. Some further keys have leases."""

    def setUp(self) -> None:
        super().setUp()
        with tarfile.open(os.path.join(node.RUNFILES, "tests/process/formats/large-cluster-8.tgz")) as files:
            files.extractall(self.directory)
        self.common_flags = FLAGS

    def assert_has_recorded_writes(self, entries: list[Any]) -> None:
        stored = {(entry.key, entry.value, round(entry.ttl_ms / DAY_MS)) for entry in entries}
        lost = [each.key for each in recorded_writes() if (each.key, each.value, each.ttl_ms // DAY_MS) not in stored]
        self.assertEqual(lost, [])
