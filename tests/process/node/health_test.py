"""One voice about health: what is wrong stands in the status, with a remedy, and in the log, with one line when it begins
and one when it ends. Lives that end, and nodes that are not who they were."""

import contextlib
import ctypes
import glob
import os
import signal
import socket
from collections.abc import Iterator

import claims
import node

import grpc
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

KV_SERVICE = "troupe.kv.v1.KvService"


def problems(asked):
    """The problems that the node tells of, in one text; empty if it says that all is well."""
    status = asked.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
    assert (status.health == cluster_pb2.HEALTH_OK) == (not status.problems), status
    assert all(problem.remedy for problem in status.problems), status
    return "\n".join("%s -> %s" % (problem.summary, problem.remedy) for problem in status.problems)


def serves(asked, service):
    stub = health_pb2_grpc.HealthStub(asked.channel)
    status = stub.Check(health_pb2.HealthCheckRequest(service=service), timeout=node.DEADLINE).status
    return status == health_pb2.HealthCheckResponse.SERVING


def metrics(asked: node.Node) -> list[str]:
    return asked.http("/metrics")[2].decode().splitlines()


def status_of(asked: node.Node) -> cluster_pb2.GetStatusResponse:
    return asked.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)


@contextlib.contextmanager
def hung_workers(victim: node.Node) -> Iterator[None]:
    """Stops the node's worker threads as a debugger does, each while it sleeps and so holds no lock."""
    seize, interrupt, detach, wait_for_threads = 0x4206, 0x4207, 17, 0x40000000
    libc = ctypes.CDLL(None, use_errno=True)
    tasks = f"/proc/{victim.pid}/task"

    def ptrace(request: int, thread: int) -> None:
        assert libc.ptrace(request, thread, None, None) == 0, os.strerror(ctypes.get_errno())

    def switches(thread: int) -> int:
        return int(node.read_text(f"{tasks}/{thread}/status").split("\nvoluntary_ctxt_switches:")[1].split()[0])

    def stop_asleep(thread: int) -> bool:
        before = switches(thread)
        if "futex" not in node.read_text(f"{tasks}/{thread}/wchan"):
            return False
        ptrace(seize, thread)
        ptrace(interrupt, thread)
        os.waitpid(thread, wait_for_threads)
        in_system_call = not node.read_text(f"{tasks}/{thread}/syscall").startswith("-1")
        if in_system_call and switches(thread) <= before + 1:
            return True
        ptrace(detach, thread)
        return False

    workers = [int(thread) for thread in os.listdir(tasks) if node.read_text(f"{tasks}/{thread}/comm") == "worker\n"]
    assert workers
    with contextlib.ExitStack() as stopped:
        for thread in workers:
            node.wait_until("a worker sleeps", lambda thread=thread: stop_asleep(thread))
            stopped.callback(ptrace, detach, thread)
        yield


class ProblemsTest(node.NodeTest):
    def assert_told_once(self, asked, begins, ends):
        lines = asked.log().splitlines()
        self.assertEqual(len([line for line in lines if begins in line and "over after" not in line]), 1, asked.log())
        node.wait_until("the log says that it is over", lambda: ends in asked.log())
        self.assertEqual(asked.log().count(ends), 1, asked.log())

    def test_a_damaged_block_of_the_store_is_a_problem_of_the_node(self):
        n1 = self.start_node()
        values = {b"k%03d" % i: os.urandom(5000) for i in range(300)}
        for key, value in values.items():
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)
        # A stop writes the state into a table file.
        n1.stop()
        table = max(glob.glob(os.path.join(n1.data_dir, "state", "*.sst")), key=os.path.getsize)
        with open(table, "r+b") as file:
            # A start reads the first key of each shard, and this key is none of those.
            file.seek(file.read().index(values[b"k150"]))
            file.write(bytes(8))
        n1.start()
        for _ in range(2):
            self.assert_refused(grpc.StatusCode.DATA_LOSS, n1.kv.Get, kv_pb2.GetRequest(key=b"k150"))
        self.assertIn("the store of node n1 has damaged data", problems(n1))
        node.wait_until("the log says so", lambda: "has damaged data" in n1.log())
        self.assertEqual(n1.log().count("has damaged data"), 1)

    def test_a_node_that_is_cut_off_does_not_serve_the_store_and_says_so_until_it_does(self):
        n1, n2, n3 = self.start_cluster()
        self.await_copies(n1)
        self.assertTrue(serves(n1, KV_SERVICE))
        n2.kill()
        n3.kill()
        node.wait_until("the store is not served", lambda: not serves(n1, KV_SERVICE))
        self.assertTrue(serves(n1, ""), "the node itself answers")
        begins = "shards have no leader, so they serve nobody"
        node.wait_until("the log says why", lambda: begins in n1.log())
        n2.start()
        node.wait_until("the store is served again", lambda: serves(n1, KV_SERVICE))
        self.assert_told_once(n1, begins, "s: " + begins)

    def test_what_only_one_node_knows_stands_in_the_status_of_all(self):
        n1 = self.start_node(descriptors=200)
        n2 = self.start_node("--join=" + n1.address, name="n2")
        host, port = n1.address.rsplit(":", 1)
        burst = [socket.create_connection((host, int(port))) for _ in range(400)]
        begins = "node n1 refuses connections"
        node.wait_until("n2 tells of it", lambda: begins in problems(n2))
        for connection in burst:
            connection.close()
        node.wait_until("all is well again", lambda: begins not in problems(n2))
        self.assert_told_once(n1, begins, "s: " + begins)

    def test_a_peer_that_comes_and_goes_is_a_problem(self):
        n1, n2 = self.start_cluster(size=2)
        for _ in range(3):
            n2.send(signal.SIGSTOP)
            node.wait_until("n1 misses n2", lambda: n1.members()["n2"] != "ALIVE")
            n2.send(signal.SIGCONT)
            node.wait_until("n1 hears n2", lambda: n1.members()["n2"] == "ALIVE")
        node.wait_until("n1 reports it", lambda: "is lost and found again and again" in problems(n1))


class OutageTest(node.NodeTest):
    def test_a_shard_that_cannot_commit_is_named(self) -> None:
        n1 = self.start_node("--shards=1", slow_disk=True)
        n1.hold_syncs()
        write = n1.kv.Set.future(kv_pb2.SetRequest(key=b"a", value=b"1"), timeout=node.DEADLINE)
        node.wait_until("status names the shard", lambda: "shard/0 on n1 cannot commit" in problems(n1), 20)
        self.assertEqual(status_of(n1).shards_serving, 0)
        shards = n1.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        self.assertEqual([(shard.leader, shard.serving) for shard in shards], [("n1", False)])
        self.assertIn('troupe_shard_stalled{shard="0"} 1', metrics(n1))
        node.wait_until("the node is not ready", lambda: n1.http("/readyz")[0] == 503)
        self.assertEqual(n1.http("/livez")[0], 200)
        n1.release_syncs()
        write.result()
        node.wait_until("all is well again", lambda: not problems(n1) and n1.http("/readyz")[0] == 200)
        self.assertIn("troupe_stalled_shards 0", metrics(n1))

    def test_a_node_whose_worker_threads_hang_is_named_and_fails_its_probes(self) -> None:
        claims.require_ptrace()
        n1, n2, n3 = self.start_cluster(flags=["--shards=4"])
        self.await_copies(n1)
        says = "the worker threads of node n2 hang"
        with hung_workers(n2):
            for asked in (n1, n2, n3):
                node.wait_until(f"{asked.name} names n2", lambda asked=asked: says in problems(asked))
            self.assertEqual((n2.http("/livez")[0], n2.http("/readyz")[0]), (503, 503))
            node.wait_until("gRPC's health says so", lambda: not serves(n2, "") and not serves(n2, KV_SERVICE))
            self.assertIn("troupe_executor_hung 1", metrics(n2))
            self.assertIn('troupe_problem_active{subject="workers of n2"} 1', metrics(n1))
            node.wait_until("no further node may fail", lambda: status_of(n1).nodes_may_fail == 0)
            self.assertEqual(n1.http("/livez")[0], 200)
        node.wait_until("n2 is ready again", lambda: n2.http("/readyz")[0] == 200 and says not in problems(n1))
        self.assertEqual(n2.http("/livez")[0], 200)
        self.await_copies(n1)

    def test_a_member_that_is_missing_since_a_restart_is_counted_and_named(self) -> None:
        n1, n2, n3 = self.start_cluster(flags=["--shards=4"])
        self.await_copies(n1)
        for each in (n3, n2, n1):
            each.kill()
        for each in (n1, n2):
            each.start(listen=each.address)
        node.wait_until("n1 hears n2", lambda: n1.members().get("n2") == "ALIVE")
        # The map that n1 has saved may be from before n3 got its replicas.
        node.wait_until("n3 is named", lambda: "node n3 is missing" in problems(n1))
        self.assertEqual((status_of(n1).nodes, status_of(n1).nodes_alive), (3, 2))
        self.assertIn('troupe_members{state="dead"} 1', metrics(n1))
        node.wait_until("a metric names n3",
                        lambda: 'troupe_problem_active{subject="missing node n3"} 1' in metrics(n1))
        n3.start(listen=n3.address)
        node.wait_until("all is well again", lambda: not problems(n1))
        self.assertEqual(status_of(n1).nodes, 3)


class FounderTest(node.NodeTest):
    def found_anew(self, name):
        """Starts a cluster of two whose founder loses its data, and is started by its old line, but for the name."""
        address = node.lasting_address()
        n1 = self.start_node(listen=address)
        n2 = self.start_node("--join=" + address, name="n2")
        n1.kill()
        node.wait_until("n2 sees the death", lambda: n2.members()["n1"] == "DEAD")
        os.rename(n1.data_dir, n1.data_dir + ".lost")
        return self.start_node(name=name, listen=address), n2

    def assert_both_tell(self, founder, member):
        node.wait_until("the member says that another cluster answers there",
                        lambda: "another cluster answers at " + founder.address in problems(member))
        node.wait_until("the founder says how to join",
                        lambda: "--join=" + member.address in str(founder.api("status")["problems"]))
        for asked, says in ((member, "another cluster answers at"), (founder, "takes this node for a member")):
            asked.await_log(says)
            self.assertEqual(asked.log().count(says), 1, asked.log())

    def test_a_founder_that_has_lost_its_data_and_its_former_cluster_tell_of_each_other(self):
        self.assert_both_tell(*self.found_anew("n1"))

    def test_so_do_they_if_the_founder_has_another_name_now(self):
        self.assert_both_tell(*self.found_anew("n7"))


if __name__ == "__main__":
    claims.main()
