"""The nodes of a stored cluster below version 15 serve once a quorum of them has raised it, or after a recovery."""

import os
import subprocess

import claims
import grpc
import node
import stored_data
from large_cluster import LargeClusterTest, listed

from troupe.kv.v1 import kv_pb2

WAITING = "node n1 is running and waiting until a quorum has raised its cluster to version 15; these nodes are up: n1"
EXIT_UNAVAILABLE = 4
EXIT_UNHEALTHY = 6


class VersionRaiseTest(LargeClusterTest):
    def start_lone_node(self) -> node.Node:
        """Returns n1 once it says that it waits."""
        http_address = node.lasting_address()
        n1: node.Node = self.add_node("--http=" + http_address, await_ready=False)
        n1.http_address = http_address
        n1.await_log("waiting to raise the version")
        node.wait_until("readyz says why", lambda: WAITING.encode() in n1.http("/readyz")[2])
        return n1

    def assert_serves_at_version_15(self, at: node.Node) -> None:
        stored_data.assert_version(at, stored_data.OLDEST_SERVING_VERSION)
        self.assertEqual(at.http("/readyz")[0], 200)
        self.assert_has_recorded_writes(listed(at.kv, b""))
        self.assertEqual(self.troupe("incr", "new/" + at.name, via=at), "1\n")

    def test_a_lone_node_waits_and_says_why_until_a_second_one_starts(self) -> None:
        n1 = self.start_lone_node()
        self.assertRegex(self.troupe("status", code=EXIT_UNHEALTHY), f"(?s){WAITING}.*start the other nodes")
        self.assertEqual((n1.http("/livez")[0], n1.http("/readyz")[0]), (200, 503))
        for command in ("get large", "set refused 1", "members", "upgrade finalize"):
            self.assertIn(WAITING, self.troupe(*command.split(), code=EXIT_UNAVAILABLE))
        self.assertNotRegex(n1.output(), "(?m)^ready$")

        n2 = self.add_node()
        n1.await_ready()
        for each in (n1, n2):
            self.assert_serves_at_version_15(each)
        self.assert_refused(grpc.StatusCode.NOT_FOUND, n2.kv.Get, kv_pb2.GetRequest(key=b"refused"))

        # The node that has missed the raise catches up, and then forms a quorum with n2.
        n3 = self.add_node()
        self.await_copies(n3)
        n1.kill()
        self.assert_serves_at_version_15(n3)

    def test_the_directory_of_a_lone_node_is_recovered_and_then_serves(self) -> None:
        n1 = self.node()
        os.chown(os.path.join(n1.data_dir, "NODE"), os.geteuid(), -1)
        self.assertEqual(stored_data.directory_format(n1), 8)
        subprocess.run([node.NODE, "recover", "--yes", n1.data_dir], stdout=subprocess.DEVNULL, timeout=node.DEADLINE,
                       check=True)
        self.assert_serves_at_version_15(n1.start(*self.common_flags))


if __name__ == "__main__":
    claims.main()
