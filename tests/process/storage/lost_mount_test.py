"""A data directory that is mounted for the node, as by systemd or a container, cannot be rewritten once it is deleted.

The remedy must say so, instead of promising that the node resumes.
"""

import os
import shutil
import subprocess

import claims
import node

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

# As with StateDirectory and ProtectSystem=strict: a writable mount inside a read-only tree.
AS_UNDER_SYSTEMD = (
    'mount --bind "$0" "$0" && mount --bind "$0/data" "$0/data" && mount -o remount,bind,ro "$0" && exec "$@"'
)


class LostMountTest(node.NodeTest):
    def test_the_remedy_is_a_backup_and_a_restore(self) -> None:
        claims.require_tmpfs()
        parent = os.path.join(self.directory, "lib")
        n1 = self.node()
        n1.data_dir = os.path.join(parent, "data")
        os.makedirs(n1.data_dir)
        n1.start(tracer=["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", AS_UNDER_SYSTEMD, parent])
        n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)

        def remedy_after(failed_step: str) -> str:
            problems = n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).problems
            return next((each.remedy for each in problems if failed_step in each.summary), "")

        advice = "creating a deleted data directory again does not help: restore the backup into a new cluster"
        shutil.rmtree(n1.data_dir)
        self.assertIn(advice, node.wait_until("the rewrite fails", lambda: remedy_after("Read-only file system")))
        os.mkdir(n1.data_dir)
        self.assertIn(advice, node.wait_until("it fails in the new directory", lambda: remedy_after("write to")))

        backup = os.path.join(self.directory, "backup")
        n2 = self.start_node(name="n2")
        for at, command in ((n1, "backup"), (n2, "restore")):
            words = [node.CLI, "--endpoint=" + at.address, command, backup]
            subprocess.run(words, env=node.clean_environment(), timeout=node.DEADLINE, check=True)
        self.assertEqual(n2.kv.Get(kv_pb2.GetRequest(key=b"a"), timeout=node.DEADLINE).value, b"1")


if __name__ == "__main__":
    claims.main()
