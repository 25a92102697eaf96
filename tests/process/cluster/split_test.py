"""`troupe rebalance --shards`, and what an operator sees while shards split."""

import json
import os

import claims
import node
from scale_cluster import ScaleTest, counts

from troupe.cluster.v1 import cluster_pb2, placement_pb2, placement_pb2_grpc


class SplitCommandTest(ScaleTest):
    def await_shards(self, count):
        for each in self.running():
            self.await_placement(f"there are {count} shards", lambda now: now.balanced and now.shards == count, each)

    def json(self, *arguments):
        return json.loads(self.troupe(*arguments, "--output=json"))

    def test_shards_split_under_load_without_an_alarm(self):
        self.create_cluster(3, shards=3)
        self.start_load()
        result, note = self.troupe("rebalance", "--shards=12", "--output=json").splitlines()
        self.assertEqual(json.loads(result), {"ok": True, "wanted_shards": 12})
        self.assertIn("--shards=auto", note)

        def finished():
            status = self.status()
            self.assertEqual(list(status.problems), [])
            self.assertNotIn("split", str(status.warnings))
            self.assertEqual((status.shards_serving, status.nodes_may_fail), (status.shards, 1))
            return status.balanced and status.shards == 12

        node.wait_until("the splits are done", finished)
        self.stop_load()
        self.assert_serves()
        self.assertEqual(counts(self.await_balance(), "leaders"), {"n1": 4, "n2": 4, "n3": 4})
        self.assertEqual(self.status().approximate_keys, len(self.keys))
        events = self.nodes[0].cluster.ListEvents(cluster_pb2.ListEventsRequest(page_size=1000), timeout=node.DEADLINE)
        texts = [f"{event.subject} {event.text}" for event in events.events]
        self.assertIn("shard/8 has split into shard/19 and shard/20", texts)
        self.assertIn("cluster has 12 shards", texts)

    def test_a_node_that_has_just_started_reports_no_lack_of_space(self):
        self.add_node("--shards=1")
        self.write({b"key": b"value"})
        self.troupe("rebalance", "--shards=2")
        placement = self.await_placement("the split ends or waits", lambda now: now.shards == 2 or now.split.remedy)
        self.assertEqual(placement.split.description, "")

    def test_the_splits_for_a_restore_stop_while_a_node_is_down(self):
        n1, _, n3 = self.create_cluster(3, shards=1)
        self.troupe("rebalance", "--shards=auto")
        stub = placement_pb2_grpc.PlacementServiceStub(n1.channel)

        def ask_for_shards():
            request = placement_pb2.ConfigurePlacementRequest(expected_bytes=10 << 30)
            stub.ConfigurePlacement(request, timeout=node.DEADLINE)
            return self.placement()

        node.wait_until("a shard has split", lambda: ask_for_shards().shards > 1)
        n3.kill()
        before = self.await_placement("splits stop", lambda now: "deferred while n3 is down" in now.split.description)
        self.assertEqual(ask_for_shards().split, before.split)
        self.restart(n3)
        node.wait_until("the splits resume", lambda: ask_for_shards().shards > before.shards)

    def test_a_refused_count_changes_nothing(self):
        self.create_cluster(1, shards=3)
        before = self.placement()
        for count, error in ((0, "cannot be merged"), (2, "cannot be merged"), (769, "at most 768"),
                             (2**32 + 4, "at most 768")):
            self.assertIn(error, self.troupe("rebalance", f"--shards={count}", code=5))
        self.troupe("rebalance", "--shards=3")
        self.assertEqual(self.placement(), before)

    def test_a_pause_holds_up_a_split_over_a_restart(self):
        (n1,) = self.create_cluster(1, shards=3)
        self.troupe("rebalance", "pause")
        self.troupe("rebalance", "--shards=500")
        self.troupe("rebalance", "--shards=5")
        n1.kill()
        self.restart(n1)
        self.await_placement("n1 has the map", lambda now: now.wanted_shards == 5)
        for printed in self.troupe("rebalance"), self.troupe("status", "--wait=balanced", "--timeout=500ms", code=6):
            self.assertRegex(printed, "(?s)splitting: 3 of 5 shards.*shard 0 is paused.*troupe rebalance resume")
        self.assertEqual(self.json("rebalance")["split"]["state"], "PAUSED")
        metrics = ("troupe_shards", "troupe_shards_wanted", 'troupe_split_waiting{reason="pause"}')
        self.assertEqual([n1.metric(name) for name in metrics], [3, 5, 1])

        self.troupe("rebalance", "resume")
        self.troupe("status", "--wait=balanced")
        status = self.json("status")
        self.assertEqual((status["shards"], status["wanted_shards"], status["split"]), (5, 5, ""))
        self.assertEqual([n1.metric(name) for name in metrics], [5, 5, 0])
        self.assertEqual([line.split()[0] for line in self.troupe("shards").splitlines()], ["3", "4", "5", "6", "2"])
        self.assertIn("it has split", self.troupe("shards", "0", code=1))
        self.assertEqual(self.json("where", "key0")["shard"], self.json("get", "key0")["shard"])

    def test_nodes_restart_and_join_with_the_initial_count(self):
        self.common_flags = ["--shards=3"]
        n1, n2, n3 = (self.add_node() for _ in range(3))
        self.await_balance()
        self.write({b"key%d" % i: b"value" for i in range(100)})
        n3.stop()
        self.troupe("rebalance", "--shards=7")
        self.await_placement("the shards split without n3", lambda now: now.shards == 7)
        for each in n1, n2:
            each.kill()
        for each in n1, n2, n3:
            self.restart(each)
        n4 = self.add_node()
        self.await_shards(7)
        self.assertCountEqual(counts(self.await_balance(), "replicas").values(), [5, 5, 5, 6])
        self.assert_serves(n4)
        self.troupe("verify")
        for each in self.nodes:
            self.assertNotIn("--shards=3 is ignored", each.log())

    def test_a_higher_count_at_a_restart_names_the_command(self):
        n1 = self.start_node("--shards=2")
        n1.stop()
        n1.start("--shards=4")
        n1.await_log("--shards=4 is ignored.*troupe rebalance --shards=4")
        self.assertEqual(self.placement().wanted_shards, 2)

    def test_a_split_reports_its_copy_and_a_missing_quorum(self):
        self.common_flags = ["--snapshot-rate=1MiB", "--gossip-period=200ms"]
        n1, n2, n3 = self.create_cluster(3, shards=1)
        self.write({b"large%d" % i: os.urandom(1 << 16) for i in range(48)})
        self.troupe("rebalance", "--shards=2", via=n1)
        node.wait_until("the split is ordered", lambda: "is planned" not in self.status().split)
        self.assertIn("is copying rows", self.status().split)
        n2.kill()
        n3.kill()
        waiting = self.await_placement("the split waits",
                                       lambda now: now.split.state == placement_pb2.ShardSplit.WAITING_FOR_QUORUM)
        self.assertIn("start n2, n3 again", waiting.split.remedy)
        self.restart(n2)
        self.restart(n3)
        self.await_shards(2)
        self.assert_serves()


class AutomaticCountTest(ScaleTest):
    def setting(self, via=None):
        placement = self.await_placement("the node has a map", lambda _: True, via)
        return placement.shards, placement.auto_split

    def test_the_default_is_automatic_until_a_number_is_set(self):
        self.add_node()
        self.assertIn("3, split automatically", self.troupe("rebalance"))
        self.troupe("rebalance", "--shards=3")
        self.assertEqual(self.setting(), (3, False))
        self.troupe("rebalance", "--shards=auto")
        self.assertEqual(self.setting(), (3, True))

    def test_nodes_adopt_a_fixed_count(self):
        n1 = self.add_node("--shards=64")
        n1.stop()
        n1.start(listen=n1.address)
        self.add_node()
        self.add_node("--shards=auto").await_log("--shards=auto is ignored")
        self.assertEqual([self.setting(each) for each in self.nodes], [(64, False)] * 3)

    def test_a_new_cluster_has_shards_for_its_expected_nodes(self):
        addresses = [node.lasting_address() for _ in range(4)]
        flags = ["--bootstrap-expect=4", "--join=" + ",".join(addresses)]
        for i, address in enumerate(addresses[:-1]):
            self.start_node(*flags, name=f"n{i + 1}", listen=address, await_ready=False)
        self.assertEqual(self.setting(self.start_node(*flags, name="n4", listen=addresses[-1])), (12, True))


if __name__ == "__main__":
    claims.main()
