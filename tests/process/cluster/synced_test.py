"""/readyz?synced lets an orchestrator stop each node as soon as the previous one is ready."""

import os
import shutil

import claims
import node
import scale_cluster

# With so little memory, the logs do not keep all rounds of these values. A new replica then needs a snapshot, whose
# rate decides for how long a node serves before it has its replicas.
MEMORY, ROUNDS, VALUES, VALUE_BYTES = "256MiB", 8, 24, 256 << 10


def probe(asked, path="/readyz?synced&verbose"):
    code, _, text = asked.http(path)
    return code, text.decode()


class SyncedTest(scale_cluster.ScaleTest):
    def start(self, snapshot_rate):
        self.common_flags = ["--snapshot-rate=" + snapshot_rate, "--memory=" + MEMORY]
        self.n1, self.n2, self.n3 = self.create_cluster(3, shards=3)
        self.seeds = "--join=" + ",".join(each.address for each in self.nodes)
        for each in self.nodes:
            self.await_synced(each)
        for _ in range(ROUNDS):
            self.write({b"large%d" % i: os.urandom(VALUE_BYTES) for i in range(VALUES)})

    def await_synced(self, asked):
        node.wait_until(f"{asked.name} is synced", lambda: probe(asked)[0] == 200, scale_cluster.MOVES_DEADLINE)

    def replace_volume(self, replaced, **options):
        address = replaced.address
        replaced.stop()
        shutil.rmtree(replaced.data_dir)
        replaced.start(self.seeds, *self.common_flags, listen=address, **options)

    def test_all_volumes_are_replaced_in_turn_without_a_failed_request(self):
        self.start("2MiB")
        self.start_load()
        for each in self.nodes:
            self.replace_volume(each)
            self.await_synced(each)
        self.stop_load()
        self.assert_serves()

    def test_a_node_stays_ready_and_gets_ready_while_another_is_down(self):
        self.start("64MiB")
        self.n3.kill()
        node.wait_until("n3 is dead", lambda: self.n1.members()["n3"] == "DEAD")
        self.assertEqual(probe(self.n1), (200, "[+]running ok\n[+]shards ok\n[+]synced ok\nready\n"))
        self.n2.stop()
        self.await_synced(self.restart(self.n2))

    def test_a_second_volume_that_is_replaced_too_early_leaves_no_node_ready_and_status_names_recover(self):
        self.start("64KiB")
        self.replace_volume(self.n1)
        node.wait_until("n1 is being added", lambda: "is not in sync on this node" in probe(self.n1)[1])
        node.wait_until("n1 serves", lambda: probe(self.n1, "/readyz")[0] == 200)
        self.assertEqual(probe(self.n1)[0], 503)

        self.replace_volume(self.n2, await_ready=False)
        for each in (self.n1, self.n3):
            node.wait_until(f"{each.name} is not ready", lambda each=each: probe(each, "/readyz")[0] == 503)

            def status(each=each):
                text = " ".join(self.troupe("status", via=each, code=6).split())
                return text if "the replicas on n1, n2 are lost" in text else ""

            text = node.wait_until("status names the lost replicas", status)
            self.assertIn("troupe-node recover", text)
            self.assertNotIn("wait for an election", text)


if __name__ == "__main__":
    claims.main()
