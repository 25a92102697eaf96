"""A returning node catches up, although clients write faster than its snapshot is transferred.

Only the large writes wait for it, and an operator can prefer them to the node.
"""

import concurrent.futures
import threading
from collections.abc import Callable

import claims
import etcd_api
import grpc
import node
from scale_cluster import ScaleTest

from troupe.cluster.v1 import placement_pb2, placement_pb2_grpc
from troupe.kv.v1 import kv_pb2

# The logs keep 24 MiB at most, and the transfer takes 16 s.
FLAGS = ["--shards=1", "--memory=256MiB", "--snapshot-rate=2MiB"]
VALUE = bytes(64 << 10)
KEYS = 512
LARGE_VALUE = bytes(1_000_000)
SMALL_TIMEOUT = 5.0
SLOWED = "so that a replica on node n3 can catch up"


def write_all_keys(via):
    for i in range(KEYS):
        via.kv.Set(kv_pb2.SetRequest(key=b"%d" % i, value=VALUE), timeout=node.DEADLINE)


class CatchUpLoadTest(ScaleTest):
    def test_one_snapshot_is_enough_and_no_write_fails(self):
        n1, _, n3 = (self.add_node(*FLAGS) for _ in range(3))
        self.await_balance()
        n3.stop()
        write_all_keys(n1)
        finish = threading.Event()

        def keep_writing():
            while not finish.is_set():
                write_all_keys(n1)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writes = pool.submit(keep_writing)
            try:
                self.restart(n3)
                node.wait_until("n3 is in sync", lambda: n1.api("status")["nodes_may_fail"] == 1, 2 * node.DEADLINE)
            finally:
                finish.set()
        writes.result()
        transfers = [each for each in n3.api("events")["events"] if "has got its state" in str(each)]
        self.assertEqual(sum("shard/0@n3" in str(each) for each in transfers), 1)
        self.troupe("verify")


class SlowFollowerTest(ScaleTest):
    """Four callers write large values, while n3 fetches a snapshot for a minute."""

    def setUp(self) -> None:
        super().setUp()
        flags = ["--shards=1", "--memory=256MiB", "--snapshot-rate=512KiB", etcd_api.LISTEN]
        self.n1, self.n2, self.n3 = (self.add_node(*flags) for _ in range(3))
        self.await_balance()
        self.etcd = etcd_api.connect(self, self.n1)
        self.n3.stop()
        write_all_keys(self.n1)
        self.large_writes: list[int] = []  # the caller of each that has succeeded
        self.finish = threading.Event()

    def set_key(self, key: bytes, value: bytes, timeout: float) -> None:
        self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=timeout)

    def put_key(self, key: bytes, value: bytes, timeout: float) -> None:
        self.etcd.Put(key=key, value=value, timeout=timeout)

    def keep_writing(self, write: Callable[[bytes, bytes, float], None], caller: int) -> None:
        while not self.finish.wait(0.2):
            try:
                write(b"large%d" % caller, LARGE_VALUE, SMALL_TIMEOUT)
                self.large_writes.append(caller)
            except grpc.RpcError:
                continue  # it has waited for too long

    def start_paced_writes(self, write: Callable[[bytes, bytes, float], None]) -> None:
        self.restart(self.n3)
        pool = concurrent.futures.ThreadPoolExecutor(4)
        self.addCleanup(pool.shutdown)
        self.addCleanup(self.finish.set)
        for caller in range(4):
            pool.submit(self.keep_writing, write, caller)
        node.wait_until("writes are paced",
                        lambda: any("takes fewer writes" in str(each.api("events")) for each in (self.n1, self.n2)))

    def repeat_while_large_writes_progress(self, small_call: Callable[[], None]) -> None:
        goal = len(self.large_writes) + 3

        def call_and_check() -> bool:
            small_call()
            return len(self.large_writes) >= goal

        node.wait_until("large writes have had their turns", call_and_check, 2 * node.DEADLINE)

    def test_small_writes_pass_and_status_names_the_follower(self) -> None:
        self.start_paced_writes(self.set_key)
        self.repeat_while_large_writes_progress(lambda: self.set_key(b"small", b"1", SMALL_TIMEOUT / 2))
        node.wait_until("status names n3", lambda: SLOWED in str(self.status().warnings))

    def test_etcd_renewals_and_small_puts_pass(self) -> None:
        lease = self.etcd.LeaseGrant(TTL=600).ID
        self.start_paced_writes(self.put_key)

        def renew_and_put() -> None:
            renewals = self.etcd.LeaseKeepAlive(SMALL_TIMEOUT / 2)
            renewals.send(ID=lease)
            self.assertEqual(next(renewals).TTL, 600)
            renewals.half_close()
            self.put_key(b"small", b"1", SMALL_TIMEOUT / 2)

        self.repeat_while_large_writes_progress(renew_and_put)

    def test_without_pacing_the_writes_outrun_the_follower(self) -> None:
        self.start_paced_writes(self.set_key)
        placement_pb2_grpc.PlacementServiceStub(self.n1.channel).ConfigurePlacement(
            placement_pb2.ConfigurePlacementRequest(pace_catch_up=False), timeout=node.DEADLINE)
        node.wait_until("status says that n3 is outrun", lambda: "n3 cannot catch up" in str(self.status().problems))
        node.wait_until("the warning ends", lambda: SLOWED not in str(self.status().warnings))


if __name__ == "__main__":
    claims.main()
