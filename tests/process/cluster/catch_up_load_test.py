"""A returning node catches up, although clients write faster than its snapshot is transferred."""

import concurrent.futures
import threading

import claims
import node
from scale_cluster import ScaleTest

from troupe.kv.v1 import kv_pb2

# The logs keep 24 MiB at most, and the transfer takes 16 s.
FLAGS = ["--shards=1", "--memory=256MiB", "--snapshot-rate=2MiB"]
VALUE = bytes(64 << 10)
KEYS = 512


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


if __name__ == "__main__":
    claims.main()
