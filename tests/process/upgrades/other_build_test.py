"""This build and one with other libraries read each other's data. Run it with ./run long debian13 --only=data."""

import collections
import json
import os
import pathlib
import subprocess

import claims
import node

from troupe.kv.v1 import kv_pb2

Build = collections.namedtuple("Build", ["node", "cli"])
THIS = Build(node.NODE, node.CLI)
OTHER = Build(os.path.join(os.environ["OTHER_BUILD"], "troupe-node"), os.path.join(os.environ["OTHER_BUILD"], "troupe"))

# Half of it compresses.
LARGE_VALUE = os.urandom(1 << 19) + bytes(1 << 19)
# More than the logs keep, so that new replicas need snapshots.
LARGE_KEYS = 150
SMALL_KEYS = 2000


class OtherBuildTest(node.NodeTest):
    def start(self, member, build, *flags):
        return member.start("--shards=4", *flags, program=build.node, listen=member.address or node.lasting_address())

    def troupe(self, build, member, *arguments, stdin=b""):
        done = subprocess.run([build.cli, "--endpoint=" + member.address, "--timeout=60s", *arguments], input=stdin,
                              capture_output=True, env=node.clean_environment(), timeout=4 * node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def write_round(self, build, member, number):
        """Writes keys, a TTL, a deletion, an actor's state and a topic's message. Rounds count from 1."""
        lines = "".join(json.dumps({"key": f"small/{number}/{i}", "value": f"é {i}"}) + "\n" for i in range(SMALL_KEYS))
        self.troupe(build, member, "import", "-", stdin=lines.encode())
        self.troupe(build, member, "set", f"ttl/{number}", "v", "--ttl=1h")
        self.troupe(build, member, "del", f"small/{number}/0")
        self.troupe(build, member, "ask", "counter:a", "Add", '{"n":1}')
        if number == 1:
            self.troupe(build, member, "topic", "create", "rounds")
        self.troupe(build, member, "topic", "append", "rounds", f"round {number}")

    def assert_keys(self, build, member, rounds):
        exported = map(json.loads, self.troupe(build, member, "export", "small/").splitlines())
        self.assertEqual({line["key"]: line["value"] for line in exported},
                         {f"small/{number}/{i}": f"é {i}" for number in range(1, rounds + 1)
                          for i in range(1, SMALL_KEYS)})
        for number in range(1, rounds + 1):
            # A lookup also depends on the key's hash and on the tables' filters.
            found = member.kv.Get(kv_pb2.GetRequest(key=b"ttl/%d" % number), timeout=node.DEADLINE)
            self.assertGreater(found.ttl_ms, 1_800_000)

    def assert_rounds(self, build, member, rounds):
        self.assert_keys(build, member, rounds)
        reply = self.troupe(build, member, "ask", "counter:a", "Add", '{"n":0}')
        self.assertEqual(json.loads(reply), {"value": str(rounds)})
        messages = self.troupe(build, member, "topic", "read", "rounds").decode()
        self.assertEqual([line[line.index("round "):] for line in messages.splitlines()],
                         [f"round {number}" for number in range(1, rounds + 1)])

    def write_large(self, member, count):
        for i in range(count):
            member.kv.Set(kv_pb2.SetRequest(key=b"large/%d" % i, value=LARGE_VALUE), timeout=node.DEADLINE)

    def assert_large(self, member, count):
        for i in range(count):
            found = member.kv.Get(kv_pb2.GetRequest(key=b"large/%d" % i), timeout=node.DEADLINE)
            self.assertTrue(found.value == LARGE_VALUE, i)

    def check_directory(self, first, second):
        """A single node, so that no other replica can replace what it cannot read."""
        member = self.start(self.node(), first)
        turns = [(first, second, member.stop), (second, first, member.kill), (first, second, member.kill),
                 (second, first, member.stop)]
        for number, (writer, reader, end) in enumerate(turns, start=1):
            # More than a memtable, with the round's rows in the write-ahead log behind it.
            self.write_large(member, 40)
            self.write_round(writer, member, number)
            end()
            for store in ("log", "state"):
                self.assertTrue(any(pathlib.Path(member.data_dir, store).glob("*.sst")), f"no table in {store}")
            self.start(member, reader)
            self.assert_rounds(reader, member, number)
            self.assert_large(member, 40)
            self.troupe(reader, member, "verify", "--full")
        self.assertNotRegex(member.log(), "(?i)damaged|corrupt")

    def test_the_other_build_opens_a_directory_of_this_one(self):
        self.check_directory(THIS, OTHER)

    def test_this_build_opens_a_directory_of_the_other_one(self):
        self.check_directory(OTHER, THIS)

    def check_mixed_cluster(self, sender, receiver):
        seed = self.start(self.node(), sender)
        self.write_round(sender, seed, 1)
        self.write_large(seed, LARGE_KEYS)
        others = [self.start(self.node(name), receiver, "--join=" + seed.address) for name in ("n2", "n3")]
        self.troupe(sender, seed, "status", "--wait=balanced")
        self.await_copies(seed)
        self.assertRegex(seed.http("/metrics")[2].decode(),
                         r'troupe_lane_bytes_total{direction="out",lane="bulk"} \d{8}')
        self.write_round(receiver, others[0], 2)
        self.troupe(receiver, seed, "verify", "--full")

        # Now the sender's build opens the tables that the receiver's made from the snapshots.
        for member in (seed, *others):
            member.kill()
        for member in others:
            member.start("--shards=4", program=sender.node, listen=member.address, await_ready=False)
        self.start(seed, receiver)
        self.troupe(sender, seed, "status", "--wait=healthy")
        self.assert_rounds(sender, seed, 2)
        self.assert_large(seed, LARGE_KEYS)
        self.troupe(sender, seed, "verify", "--full")
        for member in (seed, *others):
            self.assertNotRegex(member.log(), "(?i)damaged|corrupt|sent (junk|malformed)")

    def test_the_other_build_joins_with_snapshots_of_this_one(self):
        self.check_mixed_cluster(THIS, OTHER)

    def test_this_build_joins_with_snapshots_of_the_other_one(self):
        self.check_mixed_cluster(OTHER, THIS)

    def check_backups(self, writer, reader):
        source = self.start(self.node("source"), writer)
        self.write_round(writer, source, 1)
        directory = os.path.join(self.directory, "backup")
        self.troupe(writer, source, "backup", directory)
        for name, path, stdin in (("n1", directory, b""), ("n2", "-", self.troupe(writer, source, "backup", "-"))):
            target = self.start(self.node(name), reader)
            self.troupe(reader, target, "restore", path, stdin=stdin)
            self.assert_rounds(reader, target, 1)
        target = self.start(self.node("n3"), reader)
        self.troupe(reader, target, "import", "-", stdin=self.troupe(writer, source, "export"))
        self.assert_keys(reader, target, 1)

    def test_the_other_build_restores_backups_and_exports_of_this_one(self):
        self.check_backups(THIS, OTHER)

    def test_this_build_restores_backups_and_exports_of_the_other_one(self):
        self.check_backups(OTHER, THIS)


if __name__ == "__main__":
    claims.main()
