"""The calls and loops of the C++ MessagingClient, when their node fails."""

import os
import subprocess

import claims
import node


class CppMessagingTest(node.NodeTest):
    def assert_outlasts(self, fault):
        cluster = self.start_cluster(flags=["--shards=4"])
        self.await_copies(cluster[0])
        words = [os.path.join(node.RUNFILES, "tests/process/messaging_rounds"), ",".join(n.address for n in cluster)]
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
            try:
                print("before", file=program.stdin, flush=True)
                self.assertEqual(program.stdout.readline(), "before 1 1 1\n")
                fault(cluster[0])
                output, _ = program.communicate("during\nafter\n", timeout=3 * node.DEADLINE)
                self.assertEqual((program.returncode, output), (0, "during 2 2 2\nafter 3 3 3\n"))
            finally:
                program.kill()

    def test_a_killed_node(self):
        self.assert_outlasts(node.Node.kill)

    def test_a_frozen_node(self):
        self.assert_outlasts(node.Node.pause)


if __name__ == "__main__":
    claims.main()
