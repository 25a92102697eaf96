"""An operator can find a large shard, and the history of watches, in the CLI and the metrics."""

import json
import os
import re
import subprocess

import claims
import node
import scale_cluster

VALUE_BYTES = 500_000
VALUES = 14
DATA_BYTES = VALUES * VALUE_BYTES


class SizesTest(scale_cluster.ScaleTest):
    def shard_of_tag(self) -> dict[str, str]:
        return dict(json.loads(self.troupe("where", "{tag}", "-o", "json")))

    def fill_tag(self) -> None:
        self.write({b"{tag}%d" % i: os.urandom(VALUE_BYTES) for i in range(VALUES)})

    def test_the_shard_of_a_large_tag_stands_out(self) -> None:
        [n1] = self.create_cluster(1, shards=3)
        self.fill_tag()
        node.wait_until("its size is known", lambda: int(self.shard_of_tag()["size_bytes"]) >= 0.9 * DATA_BYTES)
        shard = self.shard_of_tag()["shard"]
        large = re.findall(r"^ *(\d+) .* \d\.\d MB +-$", self.troupe("shards", "-o", "table"), re.MULTILINE)
        self.assertEqual(large, [str(shard)])
        self.assertRegex(self.troupe("rebalance", "-o", "table"), r"DATA +SPARE\nn1 .* \d\.\d MB +[\d.]+ [MGT]B\n")
        size = n1.metric(re.escape(f'troupe_replica_size_bytes{{shard="{shard}"}}'))
        self.assertAlmostEqual(size, DATA_BYTES, delta=0.2 * DATA_BYTES)
        self.assertNotIn("History", self.troupe("status"))

    def test_the_history_of_a_watch_is_named(self) -> None:
        [n1] = self.create_cluster(1, shards=1)
        watch = subprocess.Popen(
            [node.CLI, "--endpoint=" + n1.address, "watch", "config/"], env=node.clean_environment()
        )
        self.addCleanup(watch.wait)
        self.addCleanup(watch.kill)
        node.wait_until("the watch runs", lambda: n1.metric("troupe_watchers") == 1)

        def has_history() -> bool:
            self.fill_tag()
            return int(self.shard_of_tag()["history_bytes"]) > VALUE_BYTES

        node.wait_until("overwritten values are kept", has_history)
        self.assertRegex(self.troupe("status"), r"History\t[\d.]+ [kM]B")
        self.assertGreater(n1.metric(re.escape('troupe_replica_history_bytes{shard="0"}')), 0)


if __name__ == "__main__":
    claims.main()
