"""One process has a store, and a node that lacks its data creates no cluster beyond loopback."""

import os
import pathlib
import subprocess

import claims
import node

from troupe.kv.v1 import kv_pb2

FAILED, USAGE = 1, 2


class OwnershipCase(node.NodeTest):
    def run_node(self, *arguments, code):
        done = subprocess.run([node.NODE, *arguments], capture_output=True, text=True, timeout=node.DEADLINE,
                              env=node.clean_environment(), check=False)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr


def files_in(directory):
    return {path: path.stat().st_mtime_ns for path in pathlib.Path(directory).rglob("*")}


class SecondProcessTest(OwnershipCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"k", value=b"v"), timeout=node.DEADLINE)

    def freeze_and_delete_locks(self):
        """A node that hangs cannot put its LOCK back. Returns its files."""
        self.n1.pause()
        for lock in list(pathlib.Path(self.n1.data_dir).rglob("LOCK")):
            lock.unlink()
        return files_in(self.n1.data_dir)

    def assert_n1_is_whole(self, files):
        self.assertEqual(files_in(self.n1.data_dir), files)
        self.n1.resume()
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertEqual(self.n1.start().kv.Get(kv_pb2.GetRequest(key=b"k"), timeout=node.DEADLINE).value, b"v")

    def test_deleting_the_lock_files_admits_no_second_process(self):
        files = self.freeze_and_delete_locks()
        for arguments in (["--listen=127.0.0.1:0", "--data-dir=" + self.n1.data_dir],
                          ["recover", "inspect", self.n1.data_dir]):
            self.assertIn(f"in use by troupe-node n1, pid {self.n1.pid}", self.run_node(*arguments, code=FAILED))
        self.assert_n1_is_whole(files)

    def test_a_link_to_a_running_nodes_store_is_refused_before_any_advice(self):
        files = self.freeze_and_delete_locks()
        for store in ("log", "state"):
            n2 = pathlib.Path(self.directory, "linked-" + store)
            n2.mkdir()
            (n2 / store).symlink_to(os.path.join(self.n1.data_dir, store))
            for flags in ([], ["--reinitialize"]):
                said = self.run_node("--name=n2", "--listen=127.0.0.1:0", f"--data-dir={n2}",
                                     "--join=" + self.n1.address, *flags, code=FAILED)
                self.assertIn(f"{store} is in use by the process with pid {self.n1.pid}", said)
                self.assertNotIn("reinitialize", said)
            self.assertEqual(os.listdir(n2), [store])
        self.assert_n1_is_whole(files)


class InitTest(OwnershipCase):
    def test_a_node_beyond_loopback_creates_no_cluster_without_init(self):
        data = os.path.join(self.directory, "volume/n1")
        everywhere = ["--listen=0.0.0.0:0", "--tls-mode=off"]
        for flags in (everywhere, ["--listen=127.0.0.1:0", "--etcd-listen=0.0.0.0:0"]):
            self.assertIn("`troupe-node init`", self.run_node("--data-dir=" + data, *flags, code=USAGE))
        self.assertEqual(os.listdir(self.directory), [])
        os.makedirs(data)  # as the mount point of a volume that is missing
        for _ in range(2):
            self.assertIn("mount its volume", self.run_node("--data-dir=" + data, *everywhere, code=USAGE))

    def test_init_creates_the_cluster_once(self):
        n1 = self.node()
        flags = ["--data-dir=" + n1.data_dir, "--listen=0.0.0.0:0", "--tls-mode=off", "--shards=2"]
        cluster = self.run_node("init", *flags, code=0).split()[2]
        n1.start("--advertise=127.0.0.1:0", "--shards=2", listen="0.0.0.0:0")
        status = n1.api("status")
        self.assertEqual((status["cluster_id"], status["shards"]), (cluster, 2))
        n1.kv.Txn(kv_pb2.TxnRequest(success=[{"put": {"key": b"k"}}]), timeout=node.DEADLINE)
        n1.stop()
        files = files_in(n1.data_dir)
        self.assertIn("belongs to a cluster already", self.run_node("init", *flags, code=FAILED))
        self.assertEqual(files_in(n1.data_dir), files)

    def test_init_refuses_a_node_that_joins(self):
        said = self.run_node("init", "--data-dir=" + self.node().data_dir, "--join=127.0.0.1:1", code=USAGE)
        self.assertIn("--join", said)
        self.assertEqual(os.listdir(self.directory), [])


if __name__ == "__main__":
    claims.main()
