"""--pin-threads, as the kernel reports it for each thread of a node."""

import contextlib
import os
import subprocess
import unittest
from pathlib import Path

import claims
import node
from node import DEADLINE, kv_pb2

CPUS = sorted(os.sched_getaffinity(0))
FIRST, LAST = CPUS[0], CPUS[-1]


def threads(of: node.Node) -> list[tuple[str, list[int]]]:
    """The name and the CPUs of each thread."""
    found = []
    for task in Path(f"/proc/{of.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found.append(((task / "comm").read_text().strip(), sorted(os.sched_getaffinity(int(task.name)))))
    return found


@unittest.skipIf(len(CPUS) < 2, "needs two CPUs")
class PinningTest(node.NodeTest):
    def assert_pinned(self, of: node.Node, cpus: list[int]) -> None:
        """A thread that a worker has started would have its name and its CPU, so it would show up as one too many."""
        expected = [("worker", [cpu]) for cpu in cpus]
        node.wait_until("the workers have started", lambda: [n for n, _ in threads(of)].count("worker") >= len(cpus))
        self.assertEqual(sorted(thread for thread in threads(of) if thread[1] != CPUS), expected)

    def assert_serves(self, of: node.Node) -> None:
        for i in range(20):
            of.kv.Set(kv_pb2.SetRequest(key=b"%d" % i, value=b"v"), timeout=DEADLINE)
            self.assertEqual(of.kv.Get(kv_pb2.GetRequest(key=b"%d" % i), timeout=DEADLINE).value, b"v")

    def test_by_default_no_thread_is_pinned(self) -> None:
        self.assert_pinned(self.start_node(), [])

    def test_only_the_workers_are_pinned_in_a_cluster_that_has_grown(self) -> None:
        flags = (f"--pin-threads={FIRST},{LAST}", "--threads=2", "--shards=2")
        n1 = self.start_node(*flags)
        for i in range(20):
            n1.kv.Set(kv_pb2.SetRequest(key=b"large%d" % i, value=os.urandom(1 << 19)), timeout=DEADLINE)
        seed = "--join=" + n1.address.replace("127.0.0.1", "localhost")
        nodes = [n1, *(self.start_node(seed, *flags, name=name) for name in ("n2", "n3"))]
        for each in nodes:
            self.assert_serves(each)
        for each in nodes:
            self.assert_pinned(each, [FIRST, LAST])

    def test_a_list_sets_the_number_of_workers(self) -> None:
        self.assert_pinned(self.start_node(f"--pin-threads={LAST}-{LAST}"), [LAST])

    def test_workers_stay_within_taskset_and_share_its_cpu_with_a_warning(self) -> None:
        n1 = self.start_node("--pin-threads", "--threads=3", tracer=["taskset", "-c", str(LAST)])
        self.assert_serves(n1)
        self.assertEqual({tuple(cpus) for _, cpus in threads(n1)}, {(LAST,)})
        node.wait_until("the warning is logged", lambda: "pinned worker threads share CPUs" in n1.log())

    def test_a_node_on_two_numa_nodes_serves_also_after_losing_a_cpu(self) -> None:
        two_nodes = node.clean_environment(HWLOC_SYNTHETIC=f"package:2 [numa] core:1 pu:1(indexes={FIRST},{LAST})")
        n1 = self.start_node(f"--pin-threads={FIRST},{LAST}", "--threads=2", env=two_nodes)
        self.assert_serves(n1)
        node.wait_until("the nodes are logged", lambda: "on NUMA nodes 0-1" in n1.log())
        # The kernel does the same when the cpuset shrinks.
        for task in os.listdir(f"/proc/{n1.pid}/task"):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(task), {FIRST})
        self.assert_serves(n1)

    def test_a_list_that_cannot_be_used_is_refused_before_anything_is_written(self) -> None:
        data = Path(self.directory, "data")
        for cpus, code, cause in (("3-1", 2, '"3-1" ends before it begins'), ("0,x", 2, '"x" is neither'),
                                  (f"{FIRST},{LAST}", 1, f"CPU {LAST} is not allowed")):
            flags = ["--listen=127.0.0.1:0", f"--data-dir={data}", f"--pin-threads={cpus}"]
            done = subprocess.run(["taskset", "-c", str(FIRST), node.NODE, *flags], env=node.clean_environment(),
                                  capture_output=True, text=True, timeout=DEADLINE)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn("error: --pin-threads: ", done.stderr)
            self.assertIn(cause, done.stderr)
            self.assertFalse(data.exists())


if __name__ == "__main__":
    claims.main()
