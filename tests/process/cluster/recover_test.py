"""troupe-node recover, on the directories of real clusters that have lost their quorum."""

import glob
import json
import os
import re
import shutil
import subprocess
import tarfile

import claims
import grpc
import node
import stored_data

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

KEYS = [b"key:%d" % i for i in range(60)]


def status(asked):
    return asked.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)


def replicas(asked):
    """The nodes of each shard's replicas."""
    shards = asked.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
    return {shard.id: set(shard.copies) for shard in shards}


def put(to, key):
    return to.kv.Set(kv_pb2.SetRequest(key=key, value=b"value of " + key), timeout=node.DEADLINE)


def has(asked, key):
    try:
        return asked.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value == b"value of " + key
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.NOT_FOUND:
            raise
        return False


def files_of(directory):
    """The size and modification time of every file."""
    paths = [os.path.join(parent, name) for parent, _, names in os.walk(directory) for name in names]
    return {path: (os.stat(path).st_size, os.stat(path).st_mtime_ns) for path in paths}


def delete_wal(stopped):
    for path in glob.glob(os.path.join(stopped.data_dir, "log", "*.log")):
        os.remove(path)


class RecoverTest(node.NodeTest):
    def recover(self, *arguments, code=0):
        done = subprocess.run([node.NODE, "recover", *arguments], capture_output=True, text=True,
                              timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def refusal(self, *arguments, code=1):
        return self.recover(*arguments, code=code).stderr

    def save(self, name, text, **options):
        path = os.path.join(self.directory, name)
        with open(path, "w", **options) as file:
            file.write(text)
        return path

    def plan_for(self, *survivors):
        reports = [self.save(each.name + ".json", self.recover("inspect", each.data_dir).stdout) for each in survivors]
        return self.save("plan.json", self.recover("plan", *reports).stdout)

    def form(self, size, *flags):
        n1 = self.start_node(*flags, listen=node.lasting_address())
        return [n1] + [self.join(n1, "n%d" % i) for i in range(2, size + 1)]

    def join(self, seed, name):
        return self.start_node("--join=" + seed.address, name=name, listen=node.lasting_address())

    def keys_of(self, asked):
        return [entry.key for entry in asked.kv.List(kv_pb2.ListRequest(), timeout=node.DEADLINE).entries]

    def assert_start_fails(self, refused, text, *flags, **options):
        self.assertEqual(refused.start(*flags, await_ready=False, **options).wait(), 1)
        self.assertIn(text, refused.log())

    def test_one_of_three_nodes_keeps_all_keys_fences_the_others_and_grows_back(self):
        n1, n2, n3 = self.form(3, "--shards=4")
        self.await_copies(n1)
        old_id = status(n1).cluster_id
        # Without n3, every acknowledged write is on n2.
        n3.stop()
        versions = [put(n1, key).version for key in KEYS]
        self.assertIn("is in use by troupe-node n2", self.refusal("inspect", n2.data_dir))
        n1.kill()
        n2.kill()

        before = files_of(n2.data_dir)
        self.assertIn("4 of 4 shards at risk", self.recover(n2.data_dir).stdout)
        plan = self.plan_for(n2)
        self.assertEqual(files_of(n2.data_dir), before)
        self.assertIn("is not in the plan", self.refusal("apply", plan, n3.data_dir))
        self.assertIn("n2 is now in cluster", self.recover("apply", plan, n2.data_dir).stdout)
        self.assertIn("n2 is already in cluster", self.recover("apply", plan, n2.data_dir).stdout)

        # The survivor keeps its --join, and the old node that this names must not stop it.
        addresses = {each.name: each.address for each in (n1, n2, n3)}
        n1.start(listen=addresses["n1"])
        n2.start("--join=" + addresses["n1"], listen=addresses["n2"])
        self.assertEqual(n1.wait(), 1)
        self.assertIn("cluster %s was recovered without n1" % old_id, n1.log())
        self.assert_start_fails(n3, "start it with another, empty --data-dir", listen=addresses["n3"])
        self.assertEqual(n2.members(), {"n2": "ALIVE"})
        self.assertNotEqual(status(n2).cluster_id, old_id)
        read = [n2.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE) for key in KEYS]
        self.assertEqual([each.version for each in read], versions)
        self.assertGreater(put(n2, KEYS[0]).version, 2**32)

        n4, _ = self.join(n2, "n4"), self.join(n2, "n5")
        self.await_copies(n2)
        node.wait_until("the cluster is healthy", lambda: status(n4).health == cluster_pb2.HEALTH_OK)
        n2.stop()
        self.assertTrue(all(has(n4, key) for key in KEYS))

    def test_lost_shards_are_listed_and_recreated_only_with_the_flag(self):
        nodes = self.form(5, "--shards=10")
        n1, n4, n5 = nodes[0], nodes[3], nodes[4]
        subprocess.run([node.CLI, "--endpoint=" + n1.address, "status", "--wait=balanced"], capture_output=True,
                       timeout=node.DEADLINE, check=True)
        shard_of = {key: put(n1, key).shard for key in KEYS}
        self.assertEqual(status(n1).approximate_keys, len(KEYS))
        held = {shard for shard, names in replicas(n1).items() if "n4" in names}
        node.wait_until("all replicas have all writes", lambda: all(
            shard.serving and shard.entries_behind == 0
            for shard in n1.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards))
        for each in nodes:
            each.kill()

        refused = self.recover("--yes", n4.data_dir, code=1)
        self.assertIn("%d of 10 shards LOST" % (10 - len(held)), refused.stdout)
        self.assertIn("--allow-data-loss", refused.stderr)
        self.recover("--yes", "--allow-data-loss", n4.data_dir)
        self.assertIn("survivors of one cluster", self.refusal(n4.data_dir, n5.data_dir))
        n4.start(listen=n4.address)
        self.assertEqual([has(n4, key) for key in KEYS], [shard_of[key] in held for key in KEYS])
        self.assertTrue(all(put(n4, key).version > 2**32 for key in KEYS))

        n6, _ = self.join(n4, "n6"), self.join(n4, "n7")
        self.await_copies(n4)
        n4.stop()
        self.assertTrue(all(has(n6, key) for key in KEYS))

    def split(self, at, shards):
        subprocess.run([node.CLI, "--endpoint=" + at.address, "rebalance", f"--shards={shards}"], capture_output=True,
                       timeout=node.DEADLINE, check=True)
        node.wait_until("the splits have finished", lambda: at.api("placement")["shards"] == shards)

    def test_shards_are_made_from_an_ancestor_only_with_the_flag(self):
        n1, n2, n3 = self.form(3, "--shards=1")
        self.await_copies(n1)
        n3.stop()
        for key in KEYS:
            put(n1, key)
        # n2 has the keys only in its log, and misses the splits. The gateway knows of them, but has no data.
        self.await_copies(n3.start(listen=n3.address))
        gateway = self.start_node("--join=" + n1.address, "--storage=off", name="n4", listen=node.lasting_address())
        n2.kill()
        self.split(gateway, 3)
        put(n1, b"after")
        gateway.stop()
        n1.kill()
        n3.kill()

        refused = self.recover("--yes", n2.data_dir, gateway.data_dir, code=1)
        self.assertIn("3 of 3 shards stale: only a replica from before a split", refused.stdout)
        self.assertIn("--allow-data-loss", refused.stderr)
        self.recover("--yes", "--allow-data-loss", n2.data_dir, gateway.data_dir)
        gateway.start("--storage=off", listen=gateway.address, await_ready=False)
        self.assertEqual(self.keys_of(n2.start(listen=n2.address)), sorted(KEYS))
        self.assertEqual(set(replicas(n2)), {2, 3, 4})
        self.assertTrue(all(put(n2, key).version > 2**32 for key in KEYS))

    def test_lost_children_are_recreated_and_then_survive_the_loss_of_the_log(self):
        n1, n2 = self.form(2, "--shards=1", "--replicas=1")
        self.split(n1, 4)
        node.wait_until("each node has two shards", lambda: status(n1).balanced)
        n2.kill()
        node.wait_until("n1 has erased the others", lambda: len(
            re.findall(r"\bshard/\d@n1", str(n1.api("actors?node=n1")))) == 2)
        n1.stop()
        self.assertIn("2 of 4 shards LOST", self.recover("--yes", "--allow-data-loss", n1.data_dir).stdout)
        n1.start()
        self.assertTrue(all(put(n1, key).version > 2**32 for key in KEYS))
        n1.stop()

        shutil.rmtree(os.path.join(n1.data_dir, "log"))
        self.assertIn("4 of 4 shards at risk", self.recover("--yes", "--allow-data-loss", n1.data_dir).stdout)
        self.split(n1.start(), 6)
        self.assertEqual(self.keys_of(n1), sorted(KEYS))

    def test_an_interrupted_recovery_blocks_the_nodes_until_it_is_repeated(self):
        n1, n2, n3 = self.form(3, "--shards=4")
        self.await_copies(n1)
        for key in KEYS:
            put(n1, key)
        for each in (n1, n2, n3):
            each.kill()
        # The logs of n3 are rewritten, and then its PEERS cannot be.
        obstacle = os.path.join(n3.data_dir, "PEERS.tmp")
        os.mkdir(obstacle)
        self.assertIn("cannot write", self.refusal("--yes", n2.data_dir, n3.data_dir))
        os.rmdir(obstacle)
        address = n3.address
        self.assert_start_fails(n3, "finish it: troupe-node recover apply", "--reinitialize")
        self.assertIn("was interrupted", self.refusal("inspect", n3.data_dir))

        resumed = self.recover("--yes", n2.data_dir, n3.data_dir).stdout
        self.assertIn("4 of 4 shards complete", resumed)
        self.assertEqual(len(set(re.findall(r"in cluster (\w+)", resumed))), 1)
        self.assertEqual(set(node.read_text(os.path.join(n3.data_dir, "PEERS")).split()), {n2.address, address})
        n2.start(listen=n2.address, await_ready=False)
        n3.start(listen=address)
        self.assertTrue(all(has(n3, key) for key in KEYS))
        floor = int(re.search(r"versions continue above (\d+)", resumed)[1])
        self.assertEqual({(put(n3, key).version - floor) >> 32 for key in KEYS}, {0}, "the gap is added once")

    def unpack(self, version):
        """A stopped node on the directory of this format."""
        with tarfile.open(os.path.join(node.RUNFILES, f"tests/process/formats/{version}.tar.gz")) as files:
            files.extractall(self.directory)
        n1 = self.node()
        os.chown(os.path.join(n1.data_dir, "NODE"), os.geteuid(), -1)
        return n1

    def test_a_directory_of_release_0_2_is_recovered_and_serves_at_version_15(self):
        n1 = self.unpack(5)
        self.recover("apply", self.plan_for(n1), n1.data_dir)
        stored_data.assert_version(n1.start(), stored_data.OLDEST_SERVING_VERSION)
        self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=b"counter"), timeout=node.DEADLINE).value, b"5")
        self.assertGreater(put(n1, b"new").version, 2**32)

    def test_a_plan_is_refused_once_the_directory_has_changed(self):
        n1 = self.unpack(5)
        plan = self.plan_for(n1)
        self.assertEqual(stored_data.directory_format(n1), 5)
        n1.start().stop()
        self.assertIn("has changed since it was inspected", self.refusal("apply", plan, n1.data_dir))
        self.recover("apply", self.plan_for(n1), n1.data_dir)
        self.assertEqual(n1.start().kv.Get(kv_pb2.GetRequest(key=b"counter"), timeout=node.DEADLINE).value, b"5")

    def test_the_newest_format_among_the_survivors_becomes_the_cluster_version(self):
        n1 = self.unpack(7)
        report = json.loads(self.recover("inspect", n1.data_dir).stdout)
        self.assertEqual(report["format"], 7)
        # Another survivor had got further with the upgrade. It has no replicas and no saved map.
        other = {"cluster_id": report["cluster_id"], "node_id": 32 * "2", "node_name": "n2", "format": 16}
        reports = [self.save(each["node_name"] + ".json", json.dumps(each)) for each in (report, other)]
        self.recover("apply", self.save("plan.json", self.recover("plan", *reports).stdout), n1.data_dir)
        self.assertEqual(stored_data.directory_format(n1), 16)
        stored_data.assert_version(n1.start(), 16)
        n1.await_conversion()
        self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=b"counter"), timeout=node.DEADLINE).value, b"5")

    def test_intact_replicas_of_a_store_that_was_given_up_are_kept(self):
        # The logs of a directory that was migrated from release 0.1 begin after its data.
        with tarfile.open(os.path.join(node.RUNFILES, "tests/process/version_0_1_0/single.tar.gz")) as files:
            files.extractall(self.directory)
        n1 = self.start_node()
        keys = self.keys_of(n1)
        self.assertTrue(keys)
        n1.stop()
        self.save(os.path.join(n1.data_dir, "state", "GIVEN-UP"), "found damaged\n")
        self.assertNotIn("LOST", self.recover("--yes", n1.data_dir).stdout)
        self.assertEqual(self.keys_of(n1.start()), keys)

    def test_a_state_is_used_without_its_log_and_versions_never_go_back(self):
        n1 = self.start_node()
        keys = KEYS[:10] + [b"map"]  # most shards stay empty
        for key in keys:
            put(n1, key)
        n1.stop()
        highest = 0
        # The second time, the state has not flushed the jump in versions of the first.
        for _ in range(2):
            delete_wal(n1)
            before = files_of(n1.data_dir)
            refused = self.recover("--yes", n1.data_dir, code=1)
            self.assertIn("shards at risk: the Raft log is lost", refused.stdout)
            self.assertNotIn("LOST", refused.stdout)
            self.assertIn("--allow-data-loss", refused.stderr)
            self.assertEqual(files_of(n1.data_dir), before)
            applied = self.recover("--yes", "--allow-data-loss", n1.data_dir).stdout
            self.assertIn("CURRENT", os.listdir(re.search(r"Raft log is in (.*)", applied).group(1)))
            n1.start()
            self.assertTrue(all(has(n1, key) for key in keys))
            versions = [put(n1, key).version for key in KEYS]
            self.assertGreater(min(versions), max(highest, 2**32))
            highest = max(versions)
            n1.kill()

    def test_three_nodes_recover_from_the_loss_of_their_logs(self):
        n1, n2, n3 = nodes = self.form(3, "--shards=4")
        self.await_copies(n1)
        for key in KEYS:
            put(n1, key)
        addresses = [each.address for each in nodes]
        directories = [each.data_dir for each in nodes]
        for each in nodes:
            each.stop()
        shutil.rmtree(os.path.join(n1.data_dir, "log"))
        self.assert_start_fails(n1, "troupe-node recover")
        self.assertIn("4 of 4 shards complete", self.recover(*directories).stdout)
        self.assertIn("4 of 4 shards at risk", self.recover(n1.data_dir, n2.data_dir).stdout)
        delete_wal(n2)
        self.assert_start_fails(n2, "troupe-node recover")
        shutil.rmtree(os.path.join(n3.data_dir, "log"))
        os.remove(os.path.join(n3.data_dir, "log.mark"))
        before = files_of(n3.data_dir)
        self.assertIn("4 of 4 shards at risk", self.recover("--allow-data-loss", *directories).stdout)
        self.assertEqual(files_of(n3.data_dir), before)

        self.recover("--yes", "--allow-data-loss", *directories)
        for each, address in zip(nodes, addresses, strict=True):
            each.start(listen=address, await_ready=each is n3)
        self.await_copies(n3)
        n1.stop()
        self.assertTrue(all(has(n3, key) for key in KEYS))

    def test_an_interrupted_recovery_of_an_old_directory_without_its_log_is_repeated(self):
        n1 = self.unpack(5)
        log, volume = os.path.join(n1.data_dir, "log"), os.path.join(self.directory, "volume")
        os.rename(log, volume)
        report = self.save("n1.json", self.recover("inspect", n1.data_dir).stdout)
        plan = self.save("plan.json", self.recover("plan", "--allow-data-loss", report).stdout)
        os.symlink(volume, log)
        self.assertIn("has changed since it was inspected", self.refusal("apply", plan, n1.data_dir))

        os.remove(os.path.join(log, "CURRENT"))
        damaged = os.listdir(log)
        aside = os.path.join(volume, "damaged-" + json.loads(node.read_text(plan))["new_cluster_id"][:8])
        for obstacle in (aside + ".tmp/log.mark.tmp", os.path.join(n1.data_dir, "PEERS.tmp")):
            os.makedirs(obstacle)
            self.assertIn("cannot write", self.refusal("apply", plan, n1.data_dir))
            os.rmdir(obstacle)
        self.recover("apply", plan, n1.data_dir)
        self.assertCountEqual(os.listdir(aside), damaged + ["log.mark"])
        # This node was killed, so its later writes were only in the log.
        n1.start()
        values = [n1.kv.Get(kv_pb2.GetRequest(key=b"key:%d" % i), timeout=node.DEADLINE).value for i in range(200)]
        self.assertEqual(values, [b"%d" % i for i in range(200)])

    def test_a_start_with_an_emptied_log_and_no_mark_keeps_the_state(self):
        n1 = self.start_node("--shards=2")
        put(n1, b"kept")
        n1.stop()
        delete_wal(n1)
        os.remove(os.path.join(n1.data_dir, "log.mark"))
        self.assert_start_fails(n1, "troupe-node recover")
        self.recover("--yes", "--allow-data-loss", n1.data_dir)
        self.assertTrue(has(n1.start(), b"kept"))

    def test_the_stores_of_another_node_are_refused(self):
        n1, n2 = self.start_node("--shards=2"), self.start_node("--shards=2", name="n2")
        n1.stop()
        n2.stop()
        for store in ("log", "state"):
            path = os.path.join(n1.data_dir, store)
            shutil.rmtree(path)
            os.symlink(os.path.join(n2.data_dir, store), path)
            self.assertIn(store + " belongs to another node", self.refusal("--allow-data-loss", n1.data_dir))
            os.remove(path)

    def test_reports_and_plans_may_be_saved_on_windows(self):
        n1 = self.start_node("--shards=2")
        n1.kv.Set(kv_pb2.SetRequest(key=b"kept", value=b"v"), timeout=node.DEADLINE)
        n1.stop()
        report = self.recover("inspect", n1.data_dir).stdout
        self.assertIn("if it is UTF-16", self.refusal("plan", self.save("wide.json", report, encoding="utf-16")))
        notepad = {"encoding": "utf-8-sig", "newline": "\r\n"}
        plan = self.recover("plan", self.save("n1.json", report, **notepad)).stdout
        self.recover("apply", self.save("plan.json", plan, **notepad), n1.data_dir)
        self.assertEqual(self.keys_of(n1.start()), [b"kept"])

    def test_bad_arguments_and_files_get_clear_errors(self):
        n1 = self.start_node("--shards=2")
        n1.stop()
        self.assertIn("recover inspect DIR", self.recover("--help").stdout)
        for arguments in ([], ["--force", n1.data_dir], ["inspect"], ["apply", "plan"], ["plan", "--yes", "report"]):
            self.assertIn("see: troupe-node recover --help", self.refusal(*arguments, code=2))
        self.assertIn("name the --data-dir of a node", self.refusal(self.directory))
        self.assertIn("is given twice", self.refusal(n1.data_dir, n1.data_dir + "/"))

        plan = self.plan_for(n1)
        text = node.read_text(plan)
        edited = json.loads(text)
        edited["shards"].pop()
        self.assertIn("is not a recovery report", self.refusal("plan", plan))
        for path, error in ((self.save("empty", ""), "it is empty"),
                            (self.save("cut", text[:100]), "is not a recovery plan"),
                            (self.save("deep", "[" * 100_000), "is not a recovery plan"),
                            (self.save("escape", '{"\\u001b[2J": 1}'), "is not a recovery plan"),
                            (self.save("edited", json.dumps(edited)), "was edited"),
                            (os.path.join(self.directory, "n1.json"), "is not a recovery plan"),
                            (os.path.join(self.directory, "missing"), "No such file"),
                            (self.directory, "not a regular file")):
            refusal = self.refusal("apply", path, n1.data_dir)
            self.assertIn(error, refusal)
            self.assertNotIn("\x1b", refusal)


if __name__ == "__main__":
    claims.main()
