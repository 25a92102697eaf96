"""A node sizes itself from its CPU affinity, --threads and --memory, and survives requests that time out."""

import contextlib
import glob
import os
import re

import claims
import grpc
import node
from node import DEADLINE, cluster_pb2, kv_pb2

MIB = 1 << 20


def workers(of):
    metrics = of.http("/metrics")[2].decode()
    return sum(map(float, re.findall(r"^troupe_executor_workers\{.*\} (\S+)$", metrics, re.MULTILINE)))


def serial_seconds(of):
    """Returns the CPU time of each serial resource, by its kind and index."""
    pattern = r'^troupe_serial_cpu_seconds_total\{index="(\w+)",resource="(\w+)"\} (\S+)$'
    found = re.findall(pattern, of.http("/metrics")[2].decode(), re.MULTILINE)
    return {(resource, index): float(seconds) for index, resource, seconds in found}


def rocksdb_option(of, store, name):
    options = node.read_text(max(glob.glob(os.path.join(of.data_dir, store, "OPTIONS-*"))))
    return re.search(rf"^ *{name}=(\w+)$", options, re.MULTILINE).group(1)


def memtable_mib(of, store):
    return int(rocksdb_option(of, store, "write_buffer_size")) / MIB


class ResourcesTest(node.NodeTest):
    def test_workers_follow_the_affinity_unless_threads_is_set(self):
        one_processor = ["taskset", "-c", str(min(os.sched_getaffinity(0)))]
        self.assertEqual(workers(self.start_node(tracer=one_processor)), 1)
        self.assertEqual(workers(self.start_node("--threads=9", name="n2", tracer=one_processor)), 9)

    def test_a_small_node_reports_the_cpu_time_of_its_serial_resources(self):
        n1 = self.start_node("--threads=2", "--shards=1")
        self.assertEqual(rocksdb_option(n1, "state", "allow_concurrent_memtable_write"), "false")

        def all_were_busy():
            n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=bytes(10_000)), timeout=DEADLINE)
            seconds = serial_seconds(n1)
            return all(seconds[kind, "0"] > 0 for kind in ("replica", "state_writer", "log_writer", "peer_loop"))

        node.wait_until("sets have taken CPU time on each resource", all_were_busy)
        self.assertEqual(sorted(name for name in serial_seconds(n1) if name[0] in ("flush", "compaction")),
                         [("compaction", "0"), ("flush", "0")])

    def test_a_node_tells_the_cluster_how_busy_its_busiest_replica_is(self):
        n1 = self.start_node()

        def busiest_replica():
            for _ in range(20):
                n1.kv.Set(kv_pb2.SetRequest(key=b"a"), timeout=DEADLINE)
            (described,) = n1.cluster.DescribeNodes(cluster_pb2.DescribeNodesRequest(), timeout=DEADLINE).nodes
            return described.load.busiest_replica

        self.assertLessEqual(node.wait_until("a replica was busy in the last second", busiest_replica), 1)

    def test_a_large_node_has_more_storage_threads_and_no_single_state_writer(self):
        n1 = self.start_node("--threads=16", "--memory=8GiB")
        self.assertEqual(rocksdb_option(n1, "state", "allow_concurrent_memtable_write"), "true")
        self.assertEqual(rocksdb_option(n1, "state", "max_background_compactions"), "4")
        kinds = [kind for kind, _ in serial_seconds(n1)]
        self.assertEqual([kinds.count(kind) for kind in ("client_loop", "flush", "state_writer")], [4, 3, 0])

    def test_only_bulk_reads_have_a_lower_priority_at_which_other_programs_could_starve_them(self):
        n1 = self.start_node()
        n1.kv.Set(kv_pb2.SetRequest(key=b"a"), timeout=DEADLINE)
        normal = os.getpriority(os.PRIO_PROCESS, n1.pid)
        background = []
        for thread in os.listdir(f"/proc/{n1.pid}/task"):
            task = f"/proc/{n1.pid}/task/{thread}"
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                if node.read_text(task + "/comm").strip() == "background":
                    background.append(task)
                self.assertEqual(os.getpriority(os.PRIO_PROCESS, int(thread)),
                                 min(normal + 10, 19) if task in background else normal)

        def background_wakeups():
            return sum(int(line.split()[1]) for task in background
                       for line in node.read_text(task + "/status").splitlines() if line.startswith("voluntary_ctxt"))

        def listings_woke_them():
            n1.kv.List(kv_pb2.ListRequest(), timeout=DEADLINE)
            return background_wakeups() > before + 20

        before = background_wakeups()
        node.wait_until("listings run on the background threads", listings_woke_them)

    def test_the_smallest_memory_shrinks_the_budgets_and_serves_the_largest_requests(self):
        n1 = self.start_node("--memory=256MiB")
        self.assertEqual((memtable_mib(n1, "state"), memtable_mib(n1, "log")), (8, 4))

        value = os.urandom(MIB)
        # The last occurrence of a field counts, so this is a valid request of almost 4 MiB.
        parts = [kv_pb2.SetRequest(key=b"a", value=each) for each in (value[100:], value[::-1], value[1:], value)]
        request = b"".join(part.SerializeToString() for part in parts)
        for compression in (grpc.Compression.NoCompression, grpc.Compression.Gzip):
            n1.channel.unary_unary("/troupe.kv.v1.KvService/Set")(request, timeout=DEADLINE, compression=compression)

        get = kv_pb2.GetRequest(key=b"a")
        self.assertEqual(n1.kv.Get(get, timeout=DEADLINE).value, value)
        calls = [kv_pb2.SessionRequest.Call(id=number, get=get) for number in range(1, 21)]
        responses = n1.kv.Session(iter([kv_pb2.SessionRequest(calls=calls)]), timeout=DEADLINE)
        self.assertEqual([answer.get.value == value for each in responses for answer in each.answers], [True] * 20)

    def test_forwarded_session_calls_that_time_out_do_not_end_the_node(self):
        storage = self.start_node("--shards=1")
        gateway = self.start_node("--join=" + storage.address, "--storage=off", name="n2")
        write = kv_pb2.SetRequest(key=b"a", value=b"1")
        gateway.kv.Set(write, timeout=DEADLINE)
        storage.pause()
        # The deadlines are so dense that the membership's thread sees some of them before the timer thread does.
        calls = [kv_pb2.SessionRequest.Call(id=i, timeout_ms=2 * i, set=write) for i in range(1, 1001)]
        sessions = [gateway.kv.Session(iter([kv_pb2.SessionRequest(calls=calls)]), timeout=DEADLINE) for _ in range(8)]
        for responses in sessions:
            self.assertEqual([bool(answer.error) for each in responses for answer in each.answers], [True] * 1000)


if __name__ == "__main__":
    claims.main()
