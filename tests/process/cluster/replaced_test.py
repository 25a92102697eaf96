"""Nodes whose disks have lost something: the log needs --reinitialize, all else comes back by itself. And what is not whole
any more is refused with the way out."""

import os
import shutil
import tempfile

import claims
import node

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

KEYS = 200


class ReplacedTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.nodes_up = self.start_cluster(flags=["--shards=64"])
        self.n1, self.n2, self.n3 = self.nodes_up
        self.await_copies(self.n1)
        self.fill(b"before")

    def fill(self, value):
        calls = [self.n1.kv.Set.future(kv_pb2.SetRequest(key=b"key%d" % i, value=value), timeout=node.DEADLINE)
                 for i in range(KEYS)]
        for call in calls:
            call.result()

    def assert_all_there(self, asked, value):
        calls = [asked.kv.Get.future(kv_pb2.GetRequest(key=b"key%d" % i), timeout=node.DEADLINE) for i in range(KEYS)]
        self.assertEqual({call.result().value for call in calls}, {value})

    def spoil(self, target, store):
        with open(os.path.join(target.data_dir, store, "CURRENT"), "w") as file:
            file.write("MANIFEST-999999\n")

    def assert_refuses(self, target, *says, flags=()):
        before = len(target.log())
        target.start("--join=" + self.n1.address, *flags, listen=target.last_address, await_ready=False)
        self.assertEqual(target.wait(), 1, target.log())
        for each in says:
            self.assertIn(each, target.log()[before:])

    def stop(self, target):
        peers = os.path.join(target.data_dir, "PEERS")
        node.wait_until("both peers are saved",
                        lambda: os.path.exists(peers) and node.read_text(peers).count("127.0.0.1:") == 2)
        target.last_address = target.address
        target.stop()

    def test_a_node_whose_log_is_damaged_begins_anew_and_its_old_directory_is_refused(self):
        self.stop(self.n3)
        shutil.copytree(self.n3.data_dir, self.n3.data_dir + ".old")
        self.spoil(self.n3, "log")
        self.fill(b"meanwhile")
        self.assert_refuses(self.n3, "start this one with --reinitialize")
        # The flag may stay in a service's command line: the second start changes nothing.
        for _ in range(2):
            self.n3.start("--join=" + self.n1.address, "--reinitialize", listen=self.n3.last_address)
            self.await_copies(self.n1)
            self.stop(self.n3)
        self.assertEqual(os.listdir(self.n3.data_dir).count("replaced-1"), 1)
        self.assertNotIn("replaced-2", os.listdir(self.n3.data_dir))

        node.wait_until("n3 is dead", lambda: self.n1.members()["n3"] == "DEAD")
        os.rename(self.n3.data_dir, self.n3.data_dir + ".new")
        os.rename(self.n3.data_dir + ".old", self.n3.data_dir)
        self.assert_refuses(self.n3, "this directory is that of a former n3")
        shutil.rmtree(self.n3.data_dir)
        os.rename(self.n3.data_dir + ".new", self.n3.data_dir)
        node.wait_until("the old one is forgotten", lambda: self.n1.members()["n3"] == "DEAD")
        self.n3.start("--join=" + self.n1.address, listen=self.n3.last_address)
        self.await_copies(self.n1)
        # With the new copy any other node may go.
        self.n2.kill()
        self.assert_all_there(self.n3, b"meanwhile")

    def test_stores_on_their_own_volumes_are_repaired_there(self):
        volumes = self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm"))
        self.stop(self.n3)
        for store in ("state", "log"):
            path = os.path.join(self.n3.data_dir, store)
            os.symlink(shutil.move(path, volumes), path)
            os.mkdir(os.path.join(path, "lost+found"))
        for store in ("state", "log"):
            self.spoil(self.n3, store)
            self.n3.start("--join=" + self.n1.address, "--reinitialize", listen=self.n3.last_address)
            self.await_copies(self.n1)
            self.stop(self.n3)
        for store in ("state", "log"):
            self.assertLess({"CURRENT", "lost+found", "replaced-1"}, set(os.listdir(os.path.join(volumes, store))))

    def test_an_empty_directory_under_the_same_name_gets_its_data_from_the_others(self):
        self.stop(self.n2)
        shutil.rmtree(self.n2.data_dir)
        self.n2.start("--join=" + self.n1.address, listen=self.n2.last_address)
        node.wait_until("the copies are on the new disk", lambda: len(self.copies_on("n2")) == 64)
        self.await_copies(self.n1)
        self.n1.kill()
        self.assert_all_there(self.n2, b"before")

    def copies_on(self, name):
        shards = self.n1.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        return [shard.id for shard in shards if name in shard.copies]

    def test_a_state_that_is_lost_comes_back_by_itself(self):
        self.stop(self.n3)
        shutil.rmtree(os.path.join(self.n3.data_dir, "state"))
        self.n3.start(listen=self.n3.last_address)
        self.await_copies(self.n1)
        self.n1.kill()
        self.assert_all_there(self.n3, b"before")


if __name__ == "__main__":
    claims.main()
