"""A backup of a cluster under load comes back in a cluster of another size, with values, versions and ends; and one altered
byte in any of its files is found."""

import ctypes
import json
import os
import pathlib
import random
import subprocess
import threading

import claims
import node
import plain_backup

from troupe.kv.v1 import kv_pb2

KEYS = 600


def with_checksum(line):
    """A manifest that consists of this line of JSON."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.argtypes, xxh3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64
    return b"%s\n%016x\n" % (line, xxh3(line, len(line)))


class BackupTest(node.NodeTest):
    def troupe(self, at, *arguments, code=0):
        done = subprocess.run([node.CLI, "--endpoint=" + at.address, *arguments], stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, timeout=3 * node.DEADLINE, env=node.clean_environment())
        self.assertEqual(done.returncode, code, done)
        return (done.stdout + done.stderr).decode()

    def contents(self, at):
        """The keys with their values and versions, whatever the cluster's shards are."""
        listed = map(json.loads, self.troupe(at, "-o", "json", "list", "--limit=0").splitlines())
        return [{name: entry[name] for name in entry.keys() - {"revision", "shard", "ttl_ms"}} for entry in listed]

    def back_up_one_key(self, plain=False):
        n1 = self.start_node()
        backup = pathlib.Path(self.directory, "backup")
        self.troupe(n1, "set", "a", "1")
        plain_backup.write(n1, backup) if plain else self.troupe(n1, "backup", backup)
        self.troupe(n1, "del", "a")
        return n1, backup

    def users(self, at):
        return [self.troupe(at, "-o", "json", "auth", what, "list") for what in ("user", "role", "token")]

    def back_up_users(self):
        """A node with a key, a role, a user and a token, and its backup."""
        source, backup = self.back_up_one_key()
        for command in ("set a 1", "auth role add app --read=app/", "auth user add alice --role=app",
                        "auth token create alice"):
            self.troupe(source, *command.split())
        self.troupe(source, "backup", backup)
        self.assertIn("with users and roles", self.troupe(source, "backup", "verify", backup))
        return source, backup

    def test_users_are_restored_into_a_cluster_with_other_shards(self):
        source, backup = self.back_up_users()
        self.troupe(source, "auth", "user", "add", "bob")
        self.troupe(source, "backup", backup)
        rows = max(backup.glob("*.data"))
        self.assertEqual(rows.stat().st_mode & 0o077, 0)
        target = self.node("other").start("--shards=4")

        intact = rows.read_bytes()
        rows.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
        for command in (["restore"], ["backup", "verify"]):
            self.assertIn(rows.name + " is damaged", self.troupe(target, *command, backup, code=6))
        rows.write_bytes(intact)

        for mix in ([], ["--mix"]):
            self.troupe(target, "restore", *mix, backup)
            self.assertEqual(self.users(target), self.users(source))
        self.assertIn("bob", self.users(target)[0])
        self.assertEqual(self.troupe(target, "export"), '{"key":"a","value":"1"}\n')
        self.assertEqual(self.troupe(target, "count"), "1\n")

    def test_a_restore_never_merges_or_replaces_users(self):
        source, backup = self.back_up_users()
        self.troupe(source, "del", "a")
        self.troupe(source, "auth", "user", "remove", "alice")
        users = self.users(source)
        for mix in ([], ["--mix"]):
            self.assertIn("--skip-users", self.troupe(source, "restore", *mix, backup, code=5))
        self.assertEqual(self.troupe(source, "count"), "0\n")
        self.troupe(source, "restore", "--skip-users", backup)
        self.assertEqual(self.troupe(source, "get", "a"), "1\n")
        self.assertEqual(self.users(source), users)

    def test_a_manifest_saved_on_windows_is_restored(self):
        n1, backup = self.back_up_one_key(plain=True)
        manifest = backup / "MANIFEST"
        manifest.write_bytes(b"\xef\xbb\xbf" + manifest.read_bytes().replace(b"\n", b" \r\n") + b"\t\r\n")
        self.troupe(n1, "restore", backup)
        self.assertEqual(self.troupe(n1, "get", "a"), "1\n")

    def test_files_beyond_their_limits_are_refused(self):
        n1, backup = self.back_up_one_key(plain=True)
        manifest = backup / "MANIFEST"
        line = manifest.read_bytes().splitlines()[0]
        os.truncate(next(backup.glob("*.keys")), 1 << 20)
        self.assertIn("too large", self.troupe(n1, "restore", backup, code=6))
        for content, cause in ((b" " * (4 << 20) + line, "the limit is 4,194,304"),
                               (b'{"x":%s%s}' % (b"[" * 500_000, b"]" * 500_000), "the limit is 32 levels"),
                               (line.replace(b'"file":"', b'"file":"../backup/'), "invalid file name")):
            manifest.write_bytes(with_checksum(content))
            for command in (["restore"], ["backup", "verify"], ["backup"]):
                self.assertIn(cause, self.troupe(n1, *command, backup, code=6))
        manifest.write_bytes(b"")
        self.assertIn("it is empty", self.troupe(n1, "restore", backup, code=6))
        manifest.unlink()
        os.mkfifo(manifest)
        self.assertIn("not a regular file", self.troupe(n1, "restore", backup, code=2))
        self.assertEqual(self.troupe(n1, "count"), "0\n")

    def test_the_root_of_a_new_volume_takes_a_backup(self):
        os.makedirs(os.path.join(self.directory, "backup", "lost+found"))
        n1, backup = self.back_up_one_key()
        self.assertIn("intact: 1 key", self.troupe(n1, "backup", "verify", backup))
        self.assertTrue((backup / "lost+found").is_dir())

    def test_a_backup_under_load_is_restored_into_a_cluster_of_another_size(self):
        nodes = self.start_cluster(flags=["--shards=64"])
        self.await_copies(nodes[0])
        kv = nodes[0].kv
        stop = threading.Event()

        def write():
            while not stop.is_set():
                key = b"key%d" % random.randrange(KEYS)
                kv.Set(kv_pb2.SetRequest(key=key, value=os.urandom(random.randrange(3000))), timeout=node.DEADLINE)

        # The writers may not reach a given key before they are stopped.
        kv.Set(kv_pb2.SetRequest(key=b"key1", value=b"1"), timeout=node.DEADLINE)
        writers = [threading.Thread(target=write) for _ in range(8)]
        for writer in writers:
            writer.start()
        kv.Set(kv_pb2.SetRequest(key=b"ends", value=b"1", ttl_ms=3_600_000), timeout=node.DEADLINE)
        first, second = os.path.join(self.directory, "first"), os.path.join(self.directory, "second")
        self.troupe(nodes[0], "backup", first)
        self.troupe(nodes[0], "backup", "verify", first)
        stop.set()
        for writer in writers:
            writer.join()
        self.assertIn(" changed row", self.troupe(nodes[0], "backup", first))
        contents = self.contents(nodes[0])
        self.assert_what_is_missing_is_named(nodes)
        nodes[0].stop()

        lone = self.start_node(name="lone")
        self.troupe(lone, "restore", first)
        self.assertIn("the cluster has keys already", self.troupe(lone, "restore", first, code=5))
        self.troupe(lone, "restore", first, "--mix")
        self.troupe(lone, "backup", second)
        self.assertEqual(self.contents(lone), contents)
        # In milliseconds, because the text rounds up to a second and less than that may have passed.
        self.assertIn(json.loads(self.troupe(lone, "ttl", "ends", "-o", "json"))["ttl_ms"], range(3_540_000, 3_600_000))
        # A new version is above all that were restored.
        old = lone.kv.Get(kv_pb2.GetRequest(key=b"key1"), timeout=node.DEADLINE).version
        new = lone.kv.Set(kv_pb2.SetRequest(key=b"key1", value=b""), timeout=node.DEADLINE)
        self.assertGreater(new.version, old)
        self.troupe(lone, "verify", "--full")
        self.assert_what_is_others_is_kept(lone, first)
        self.assert_damage_is_found(lone, second, set(os.listdir(second)) - {"LOCK"})
        plain = os.path.join(self.directory, "plain")
        buckets = plain_backup.write(lone, plain)["buckets"]
        self.assert_damage_is_found(lone, plain, [each["file"] for each in random.sample(buckets, 5)] + ["MANIFEST"])

    def assert_what_is_missing_is_named(self, nodes):
        nodes[2].kill()
        node.wait_until("n3 is missed", lambda: nodes[0].members()["n3"] != "ALIVE")
        told = self.troupe(nodes[0], "verify", code=6).splitlines()
        self.assertEqual(len(told), 1, told)
        self.assertIn("n3: 64 replicas were not compared", told[0])
        nodes[1].kill()
        for command in (["verify"], ["backup", os.path.join(self.directory, "never")]):
            # The node explains 50 ms before the deadline, which a busy machine can miss.
            node.wait_until("%s says that a shard has no leader" % command[0],
                            lambda: "has no leader" in self.troupe(nodes[0], *command, "--timeout=2s", code=4))

    def assert_what_is_others_is_kept(self, lone, backup):
        before = set(os.listdir(backup))
        self.assertIn("the backup of another cluster", self.troupe(lone, "backup", backup, code=2))
        self.assertEqual(set(os.listdir(backup)), before)
        mine = os.path.join(self.directory, "mine")
        os.mkdir(mine)
        with open(os.path.join(mine, "secret.keys"), "w"):
            pass
        self.assertIn("something else, such as secret.keys", self.troupe(lone, "backup", mine, code=2))
        self.assertEqual(os.listdir(mine), ["secret.keys"])
        self.assertIn("backup verify REPO", self.troupe(lone, "backup", "verify", code=2))

    def assert_damage_is_found(self, lone, directory, names):
        for name in names:
            path = os.path.join(directory, name)
            with open(path, "r+b") as file:
                content = file.read()
                at = random.randrange(len(content))
                file.seek(at)
                file.write(bytes([content[at] ^ 1 << random.randrange(8)]))
            self.assertIn(name, self.troupe(lone, "backup", "verify", directory, code=6))
            self.assertIn(name, self.troupe(lone, "restore", directory, "--again", code=6))
            with open(path, "wb") as file:
                file.write(content)
        self.assertIn("holds no finished backup", self.troupe(lone, "restore", self.directory, code=2))


if __name__ == "__main__":
    claims.main()
