"""Nodes convert the keys of an older directory to the layout of format 9, whatever happens to them meanwhile."""

import random
import re
import shutil
import threading
import time

import claims
import grpc
import node
import stored_data
from large_cluster import DAY_MS, FLAGS, LargeClusterTest, Write, listed, write_batch
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

REPLICAS = 65  # with that of the map group


def record_of(entry):
    return entry.value, entry.version, round(entry.ttl_ms / DAY_MS), entry.lease


class Churn(threading.Thread):
    """Overwrites, deletes and adds keys, and checks a listing after each batch. It writes no key twice, so retries are
    safe."""

    def __init__(self, addresses, values):
        super().__init__(daemon=True)
        self.addresses = addresses
        self.values = dict(values)
        self.changed = set()
        self.failures = []
        self.stopping = threading.Event()

    def run(self):
        keys = [key for key in self.values if b"churn/" in key]
        random.Random(1).shuffle(keys)
        try:
            while len(keys) >= 20 and not self.stopping.wait(0.01):
                batch = [keys.pop() for _ in range(20)]
                changes = dict.fromkeys(batch[:10])
                changes.update({key + suffix: b"new" for key in batch[10:] for suffix in (b"", b"+")})
                self.write(changes)
                self.check(batch[0][:-2])
        except AssertionError as error:
            self.failures.append(str(error))

    def at_any_node(self, call, is_final=lambda result: True):
        """Each attempt connects anew, because a channel to a node that was killed backs off for long."""
        options = [("grpc.use_local_subchannel_pool", 1)]
        deadline = time.monotonic() + node.DEADLINE
        while True:
            try:
                with grpc.insecure_channel(random.choice(self.addresses), options) as channel:
                    result = call(kv_pb2_grpc.KvServiceStub(channel))
                if is_final(result):
                    return result
            except grpc.RpcError as error:
                assert error.code() not in (grpc.StatusCode.DATA_LOSS, grpc.StatusCode.INTERNAL), error
                result = error
            assert time.monotonic() < deadline, f"no node serves the call: {result}"
            time.sleep(0.005)

    def write(self, changes):
        writes = [Write(key=key, value=value) for key, value in changes.items()]
        self.at_any_node(lambda kv: write_batch(kv, writes), is_final=lambda errors: not errors)
        self.changed.update(changes)
        for key, value in changes.items():
            if value is None:
                del self.values[key]
            else:
                self.values[key] = value

    def check(self, prefix):
        found = [(entry.key, entry.value) for entry in self.at_any_node(lambda kv: listed(kv, prefix))]
        expected = sorted(item for item in self.values.items() if item[0].startswith(prefix))
        assert found == expected, f"the listing of {prefix} is {found}, not {expected}"


class ConversionTest(LargeClusterTest):
    def setUp(self):
        """The three nodes run, but have converted nothing yet, because they are low on space."""
        super().setUp()
        low_on_space = f"--disk-reserve={2 * shutil.disk_usage(self.directory).free >> 20}MiB"
        for each in self.add_stored_nodes(3, low_on_space):
            each.await_log("is nearly full")
            stored_data.assert_version(each, stored_data.OLDEST_SERVING_VERSION)

        self.addresses = {each.name: each.address for each in self.nodes}
        entries = listed(self.nodes[0].kv, b"")
        self.assert_has_recorded_writes(entries)
        self.assertTrue(any(entry.lease for entry in entries))
        self.before = {entry.key: record_of(entry) for entry in entries}
        self.assertEqual([each.unconverted_replicas() for each in self.nodes], [REPLICAS] * 3)

    def restart(self, stopped, **options):
        """Starts the node without the reserve of setUp, so that it converts."""
        return stopped.start(*FLAGS, listen=self.addresses[stopped.name], **options)

    def start_churn(self):
        churn = Churn(list(self.addresses.values()), {key: record[0] for key, record in self.before.items()})
        self.addCleanup(churn.stopping.set)
        churn.start()
        return churn

    def assert_intact(self, churn):
        """Every node lists what the churn left, and the other keys have kept their versions, TTLs and leases."""
        churn.stopping.set()
        churn.join()
        self.assertEqual(churn.failures, [])
        self.assertTrue(churn.changed)
        for each in self.nodes:
            entries = listed(each.kv, b"")
            self.assertTrue([(entry.key, entry.value) for entry in entries] == sorted(churn.values.items()), each.name)
            kept = [entry for entry in entries if entry.key not in churn.changed]
            self.assertEqual([entry.key for entry in kept if record_of(entry) != self.before[entry.key]], [])
        keys = sorted(churn.changed | self.before.keys())
        for start in range(0, len(keys), 1000):
            batch = keys[start : start + 1000]
            results = self.nodes[0].kv.BatchGet(kv_pb2.BatchGetRequest(keys=batch), timeout=node.DEADLINE).results
            values = [result.value if result.exists else None for result in results]
            self.assertTrue(values == [churn.values.get(key) for key in batch], batch[0])
        self.troupe("verify", "--full")

    def kill_during_conversion(self, victim, left, logged):
        """Kills the node once its log, after the first `logged` characters, says that at most `left` replicas remain.
        Returns whether any did."""

        def remaining():
            return [int(count) for count in re.findall(r"layout; (\d+) replicas follow", victim.log()[logged:])]

        node.wait_until(f"{victim.name} converts", lambda: min(remaining(), default=REPLICAS) <= left)
        victim.kill()
        return min(remaining()) > 0

    def test_nodes_that_are_killed_during_the_conversion_resume_it(self):
        churn = self.start_churn()
        for each in self.nodes:
            each.stop()
        for each in self.nodes:
            self.restart(each, await_ready=False)
        unfinished = [each for each in self.nodes if self.kill_during_conversion(each, 60, logged=0)]
        self.assertTrue(unfinished, "no kill came in time")
        victim = unfinished[0]
        for each in self.nodes:
            if each is not victim:
                self.restart(each, await_ready=False)
        for left in (45, 30, 15, 5):
            logged = len(victim.log())
            self.restart(victim, await_ready=False)
            if not self.kill_during_conversion(victim, left, logged):
                break
        for each in self.nodes:
            each.kill()
            self.restart(each)
        for each in self.nodes:
            each.await_conversion()
            stored_data.assert_version(each, stored_data.OLDEST_SERVING_VERSION)
        self.assert_intact(churn)

        self.await_balance()
        self.troupe("upgrade", "finalize")
        self.restart_all()
        stored_data.assert_version(victim, node.NEWEST_VERSION)
        self.assert_intact(churn)

    def test_a_node_that_is_low_on_space_waits_and_agrees_with_the_converted_ones(self):
        n1, n2, n3 = self.nodes
        churn = self.start_churn()
        for each in (n1, n2):
            each.stop()
        for each in (n1, n2):
            self.restart(each)
        n1.await_conversion()
        n2.await_conversion()
        self.assert_intact(churn)
        self.assertEqual(n3.unconverted_replicas(), REPLICAS)

        n3.stop()
        self.restart(n3).await_conversion()
        self.assert_intact(churn)


if __name__ == "__main__":
    claims.main()
