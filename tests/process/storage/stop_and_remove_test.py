"""A data directory that is removed as a whole after the stop signal stays removed. All other deletions are undone."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import claims
import node
import scale_cluster

REMOVED = "the data directory was removed while the node was stopping"


class StopAndRemoveTest(scale_cluster.ScaleTest):
    def stop_and(self, member, change):
        """Makes the change after the signal, but before the node can notice either, as on a busy machine."""
        member.disconnect()
        member.pause()
        member.send(signal.SIGTERM)
        change(Path(member.data_dir))
        member.resume()
        return member.wait()

    def test_the_end_of_a_script_leaves_nothing_of_three_nodes(self):
        members = self.create_cluster(3, shards=3)
        for each in members:
            each.disconnect()
        # If a node adds a file just then, rm may fail. The node then completes the removal.
        script = f'kill {" ".join(str(each.pid) for each in members)}; rm -rf "$@"'
        subprocess.run(["bash", "-c", script, "bash", *(each.data_dir for each in members)], check=False)
        for each in members:
            self.assertIn(each.wait(), (0, 1))
            self.assertFalse(os.path.exists(each.data_dir), each.log())

    def test_the_node_says_so_and_its_next_run_is_empty(self):
        [n1] = self.create_cluster(1, shards=1)
        self.assertIn(self.stop_and(n1, shutil.rmtree), (0, 1))
        self.assertFalse(os.path.exists(n1.data_dir))
        self.assertIn(REMOVED, n1.log())
        self.assertNotIn("check the disk", n1.log())
        self.restart(n1)
        self.assertEqual(self.status().approximate_keys, 0)

    def test_a_directory_that_is_made_anew_stays_empty(self):
        [n1] = self.create_cluster(1, shards=1)
        self.stop_and(n1, lambda data: (shutil.rmtree(data), data.mkdir()))
        self.assertEqual(os.listdir(n1.data_dir), [])

    def test_a_directory_that_was_rewritten_earlier_can_be_removed_too(self):
        [n1] = self.create_cluster(1, shards=1)
        n1.pause()
        shutil.rmtree(n1.data_dir)
        n1.resume()
        node.wait_until("the node has rewritten it", lambda: "rewrote data files" in str(self.status().warnings))
        node.wait_until("the node watches the new directory", lambda: is_watched(n1))
        self.stop_and(n1, shutil.rmtree)
        self.assertFalse(os.path.exists(n1.data_dir))

    def test_parts_that_are_deleted_during_the_stop_are_rewritten(self):
        [n1] = self.create_cluster(1, shards=1)
        for change in (lambda data: (data / "NODE").unlink(), lambda data: shutil.rmtree(data / "log")):
            self.assertEqual(self.stop_and(n1, change), 0)
            self.restart(n1)
            self.assert_serves()
        self.assertNotIn(REMOVED, n1.log())

    def test_a_directory_that_was_deleted_just_before_the_signal_is_rewritten(self):
        [n1] = self.create_cluster(1, shards=1)
        n1.disconnect()
        n1.pause()
        shutil.rmtree(n1.data_dir)
        n1.send(signal.SIGTERM)
        n1.resume()
        self.assertEqual(n1.wait(), 0)
        self.restart(n1)
        self.assert_serves()


def is_watched(member):
    inode = f"ino:{os.stat(member.data_dir).st_ino:x} "
    for descriptor in Path(f"/proc/{member.pid}/fdinfo").iterdir():
        try:
            if any(line.startswith("inotify") and inode in line for line in descriptor.read_text().splitlines()):
                return True
        except FileNotFoundError:
            continue  # the node has closed it
    return False


if __name__ == "__main__":
    claims.main()
