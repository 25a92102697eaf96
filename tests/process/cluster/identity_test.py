"""Data directories that an operator has copied, rolled back or recovered."""

import os
import shutil
import subprocess

import claims
import node
from node import DEADLINE, cluster_pb2, kv_pb2

KEYS = [b"%d" % i for i in range(12)]


def write(asked, value):
    for key in KEYS:
        asked.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=DEADLINE)


def values(asked):
    return {asked.kv.Get(kv_pb2.GetRequest(key=key), timeout=DEADLINE).value for key in KEYS}


def problems(asked):
    return str(asked.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=DEADLINE).problems)


class IdentityTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.cluster = self.n1, self.n2, self.n3 = self.start_cluster(flags=["--shards=4"])
        self.addresses = {each: each.address for each in self.cluster}
        self.await_copies(self.n1)
        write(self.n1, b"first")

    def start_together(self, nodes, *flags):
        for each in nodes:
            each.start(*flags, listen=self.addresses[each], await_ready=False)

    def await_serving(self, nodes):
        for each in nodes:
            each.await_ready()

    def stop_and_copy(self):
        copies = []
        for each in self.cluster:
            each.kill()
            copies.append(self.node(each.name, "copy of " + each.name))
            shutil.copytree(each.data_dir, copies[-1].data_dir)
            self.addresses[copies[-1]] = node.lasting_address()
        return copies

    def test_copies_that_are_told_their_own_addresses_never_meet_the_originals(self):
        copies = self.stop_and_copy()
        join = "--join=" + ",".join(self.addresses[each] for each in copies)
        self.n3.start(listen=self.addresses[self.n3])
        copies[0].start(join, listen=self.addresses[copies[0]])
        self.start_together(copies[1:], join)
        write(copies[0], b"copy")
        self.start_together([self.n1, self.n2])
        self.await_copies(self.n3)
        self.assertEqual((values(self.n3), values(copies[0])), ({b"first"}, {b"copy"}))

    def test_a_copy_that_is_started_first_does_not_harm_the_original(self):
        copies = self.stop_and_copy()
        for each in copies:
            others = [self.addresses[other] for other in copies if other is not each]
            self.start_together([each], "--join=" + ",".join(others))
        self.await_serving(copies)
        write(copies[0], b"copy")

        self.start_together(self.cluster)
        self.await_serving(self.cluster)
        node.wait_until("the copy is noticed", lambda: "is a copy, or was rolled back" in problems(self.n1))
        self.assertEqual(values(self.n2), {b"first"})
        write(self.n3, b"second")
        for each in copies:
            each.kill()
        self.await_copies(self.n1)
        self.assertEqual(values(self.n1), {b"second"})

    def test_a_rolled_back_node_is_refused_before_it_can_elect_one_that_is_behind(self):
        self.n2.kill()
        self.n3.kill()
        shutil.copytree(self.n3.data_dir, self.n3.data_dir + ".snapshot")
        self.n3.start(listen=self.addresses[self.n3])
        write(self.n1, b"second")
        lineage = os.path.join(self.n1.data_dir, "LINEAGE")
        for _ in range(2):
            saved = os.stat(lineage).st_mtime_ns
            node.wait_until("n1 has saved what it has seen", lambda saved=saved: os.stat(lineage).st_mtime_ns != saved)
        self.n1.kill()
        self.n3.kill()
        os.rename(self.n3.data_dir, self.n3.data_dir + ".newest")
        os.rename(self.n3.data_dir + ".snapshot", self.n3.data_dir)

        self.n1.start(listen=self.addresses[self.n1])
        self.start_together([self.n2, self.n3])
        self.assertEqual(self.n3.wait(), 1)
        self.assertIn("this data directory is a copy, or was rolled back: node n1", self.n3.log())
        self.assertEqual(values(self.n1), {b"second"})
        self.await_serving([self.n2])

        self.n1.kill()
        command = [node.NODE, "recover", self.n1.data_dir, self.n3.data_dir]
        plan = subprocess.run(command, capture_output=True, text=True, input="", timeout=DEADLINE, check=False)
        self.assertIn("rolled back: n3", plan.stdout + plan.stderr)
        self.assertNotIn("no acknowledged write is lost", plan.stdout + plan.stderr)

        shutil.rmtree(self.n3.data_dir)
        os.rename(self.n3.data_dir + ".newest", self.n3.data_dir)
        self.start_together([self.n1, self.n3])
        self.await_copies(self.n2)

    def test_a_backup_and_a_restore_make_an_independent_clone(self):
        clone = self.node("n1", "clone").start("--shards=2")
        backup = os.path.join(self.directory, "backup")
        for asked, command in ((self.n1, "backup"), (clone, "restore")):
            subprocess.run(
                [node.CLI, "--endpoint=" + asked.address, command, backup],
                check=True,
                timeout=3 * DEADLINE,
                env=node.clean_environment(),
                capture_output=True,
            )
        self.assertEqual(values(clone), {b"first"})
        write(clone, b"clone")
        self.assertEqual(values(self.n1), {b"first"})

    def test_nodes_that_were_taken_for_lost_stop_when_they_hear_of_the_recovery(self):
        self.n2.pause()
        self.n3.pause()
        self.n1.kill()
        # A peer's word has made the node give up its log, which a recovery can use all the same.
        open(os.path.join(self.n1.data_dir, "log", "GIVEN-UP"), "w").close()
        subprocess.run(
            [node.NODE, "recover", "--yes", self.n1.data_dir], check=True, timeout=DEADLINE, capture_output=True
        )
        self.n1.start(listen=self.addresses[self.n1])
        write(self.n1, b"second")
        for old in (self.n2, self.n3):
            old.resume()
        for old in (self.n2, self.n3):
            self.assertEqual(old.wait(), 1)
            self.assertIn("recovered without", old.log())
        self.assertNotIn("EMPTY_DIRECTORY", problems(self.n1))
        self.assertEqual(values(self.n1), {b"second"})


if __name__ == "__main__":
    claims.main()
