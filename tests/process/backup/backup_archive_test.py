"""`backup -` and `restore -` pass a backup through a pipe, and only a whole archive is restored."""

import gzip
import io
import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import tarfile

import claims
import node
from actor_backups import ask
from fencing_test import Relay

from troupe.kv.v1 import kv_pb2


def with_member(archive, name, content=b"", **fields):
    """The archive with one more member at its beginning."""
    member = tarfile.TarInfo(name)
    member.size = len(content)
    for field, value in fields.items():
        setattr(member, field, value)
    return member.tobuf() + content + bytes(-len(content) % 512) + archive


class BackupArchiveTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.tmpdir = pathlib.Path(self.directory, "tmp")
        self.tmpdir.mkdir()
        self.source = self.start_node("--shards=8")
        # Each shard has more than a pipe holds, and one has more than the CLI keeps in memory.
        for i in range(64):
            self.put(b"key%d" % i, os.urandom(20_000))
        for i in range(3):
            self.put(b"{large}%d" % i, os.urandom(1_000_000))

    def put(self, key, value):
        self.source.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)

    def environment(self, at):
        path = os.path.dirname(node.CLI) + os.pathsep + os.environ["PATH"]
        return node.clean_environment(TROUPE_ENDPOINT=at.address, TMPDIR=str(self.tmpdir), PATH=path)

    def start(self, at, *arguments, wrapper=(), **options):
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        command = [*wrapper, node.CLI, *arguments]
        cli = self.enterContext(subprocess.Popen(command, env=self.environment(at), **streams | options))
        self.addCleanup(cli.kill)
        return cli

    def troupe(self, at, *arguments, code=0, archive=None, **options):
        """Returns standard output and standard error."""
        cli = self.start(at, *arguments, **options)
        out, err = cli.communicate(archive, timeout=3 * node.DEADLINE)
        self.assertEqual(cli.returncode, code, err)
        self.assertEqual(os.listdir(self.tmpdir), [])
        return out, err.decode()

    def assert_is_refused(self, at, archive, says):
        for command in (["restore"], ["backup", "verify"]):
            self.assertIn(says, self.troupe(at, *command, "-", archive=archive, code=6)[1])

    def test_an_endless_stream_is_refused_before_it_fills_the_temporary_directory(self) -> None:
        # The limit on a file's size makes a regression fail quickly, instead of filling the disk.
        limited = ["prlimit", "--fsize=1000000"]
        for command, code, says in (
            (["backup", "verify", "-"], 6, "other data follows"),
            (["import", "--format=etcd", "-"], 2, "lacks the header"),
            (["import", "--format=etcd", "/dev/zero"], 2, "lacks the header"),
        ):
            with self.subTest(command), open("/dev/zero", "rb") as zeros:
                self.assertIn(says, self.troupe(self.source, *command, code=code, stdin=zeros, wrapper=limited)[1])

    def test_a_backup_goes_through_gzip_into_another_cluster(self):
        self.troupe(self.source, "auth", "user", "add", "alice")
        ask(self.source, "counter:a", "Add", n=5)
        target = self.start_node("--shards=3", name="target")
        pipe = f"troupe -o json backup - | gzip -1 | gunzip | troupe --endpoint={target.address} restore -"
        done = subprocess.run(["bash", "-o", "pipefail", "-c", pipe], env=self.environment(self.source),
                              capture_output=True, text=True, timeout=3 * node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done)
        summary = json.loads(done.stderr)
        self.assertEqual((summary["keys"], summary["actors"], summary["point_in_time"]), (67, 1, True))
        self.assertIn("restored 67 keys", done.stdout)
        self.assertEqual(self.troupe(target, "export"), self.troupe(self.source, "export"))
        self.assertIn(b"alice", self.troupe(target, "auth", "user", "list")[0])
        self.assertEqual(ask(target, "counter:a", "Get"), 5)
        self.assertIn("has keys already", self.troupe(target, "restore", "-", code=5)[1])

    def test_an_unpacked_archive_is_a_backup_directory_and_can_be_packed_again(self):
        archive, summary = self.troupe(self.source, "backup", "-")
        self.assertRegex(summary, "^OK  backed up 67 keys, .*; one point in time\n$")
        directory = pathlib.Path(self.directory, "unpacked")
        directory.mkdir()
        subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)
        files = {path: path.stat() for path in directory.glob("*.keys")}
        self.assertEqual({stat.st_mode & 0o777 for stat in files.values()}, {0o600})
        self.assertIn(b"intact: 67 keys", self.troupe(self.source, "backup", "verify", directory)[0])
        names = os.listdir(directory)
        (directory / "lost+found").mkdir()
        for members in (names, ["."], [*names, "lost+found"], ["--format=posix", "-C", "..", "unpacked"]):
            packed = subprocess.check_output(["tar", "-c", "-C", directory, *members])
            self.assertIn(b"intact: 67 keys", self.troupe(self.source, "backup", "verify", "-", archive=packed)[0])
        target = self.start_node("--shards=1", name="target")
        self.assert_is_refused(target, with_member(packed, "other/LOCK"), "unpack the archive")

    def test_a_truncated_or_altered_archive_is_refused_before_anything_is_written(self):
        self.troupe(self.source, "auth", "user", "add", "alice")
        archive = self.troupe(self.source, "backup", "-")[0]
        with tarfile.open(fileobj=io.BytesIO(archive)) as members:
            first, second, *_, manifest = members.getmembers()

        def altered(at):
            return archive[:at] + bytes([archive[at] ^ 1]) + archive[at + 1:]

        target = self.start_node("--shards=2", name="target")
        for damaged, says in (
            (b"", "is empty"),
            (gzip.compress(archive[:10_000]), "decode it first"),
            (archive[:first.offset_data + 1], "truncated"),
            (archive[:manifest.offset], "no MANIFEST"),
            (archive[:-1], "truncated"),
            (archive[second.offset:], first.name + " is missing"),
            (altered(first.offset_data), first.name + " fails its checksum"),
            (altered(second.offset), "damaged"),
            (altered(manifest.offset_data + 20), "MANIFEST is damaged"),
            (archive + archive, "other data follows"),
            (archive[:second.offset] + archive, "occurs twice"),
            (with_member(archive, "../" + first.name, b"x"), "not a plain file of a backup"),
            (with_member(archive, "notes.txt", b"x"), "not a plain file of a backup"),
            (with_member(archive, "LOCK", type=tarfile.SYMTYPE, linkname="MANIFEST"), "not a plain file of a backup"),
            (with_member(archive, "LOCK", type=tarfile.LNKTYPE, linkname="MANIFEST"), "not a plain file of a backup"),
            (with_member(archive, "MANIFEST", size=5 << 20), "too large"),
            (with_member(archive, "system-0123456789abcdef.rows", size=2 << 30), "too large"),
            (with_member(archive, first.name, size=2 << 30), "truncated"),
        ):
            with self.subTest(says):
                self.assert_is_refused(target, damaged, says)
        self.assertEqual(self.troupe(target, "count")[0], b"0\n")
        self.assertNotIn(b"alice", self.troupe(target, "auth", "user", "list")[0])

    def test_a_backup_that_fails_or_is_killed_leaves_an_archive_that_is_refused(self):
        for ending, code in ((lambda cli: cli.kill(), -signal.SIGKILL), (lambda _: self.source.kill(), 3)):
            cli = self.start(self.source, "backup", "-", "--timeout=2s", bufsize=0)
            archive = cli.stdout.read(1)
            ending(cli)
            archive += cli.communicate(timeout=node.DEADLINE)[0]
            self.assertEqual(cli.returncode, code)
            refusal = self.troupe(self.source, "backup", "verify", "-", archive=archive, code=6)[1]
            self.assertIn("truncated", refusal)

    def test_a_restore_that_is_ended_by_a_signal_leaves_no_temporary_file(self):
        archive = self.troupe(self.source, "backup", "-")[0]
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGKILL):
            cli = self.start(self.source, "restore", "--again", "-")
            cli.stdin.write(archive[:1_000_000])
            cli.stdin.flush()
            cli.send_signal(number)
            self.assertNotEqual(cli.wait(node.DEADLINE), 0)
            self.assertEqual(os.listdir(self.tmpdir), [])

    def test_the_snapshot_is_renewed_while_the_pipe_stalls_beyond_the_timeout(self):
        calls = []
        cli = self.start(Relay(self, self.source, calls.append), "backup", "-", "--timeout=3s")
        # The cluster has no system rows, so these calls are renewals.
        node.wait_until("the unread shards are renewed", lambda: calls.count("ReadSystemRows") >= 4)
        archive, err = cli.communicate(timeout=node.DEADLINE)
        self.assertEqual((cli.returncode, calls.count("OpenSnapshot")), (0, 1), err)
        self.troupe(self.source, "backup", "verify", "-", archive=archive)

    def test_terminals_closed_pipes_and_full_disks_get_clear_errors(self):
        for terminal in pty.openpty():
            self.addCleanup(os.close, terminal)
        self.assertIn("is a terminal", self.troupe(self.source, "backup", "-", stdout=terminal, code=2)[1])
        self.assertIn("is a terminal", self.troupe(self.source, "restore", "-", stdin=terminal, code=2)[1])
        self.assertIn("cannot be read here", self.troupe(self.source, archive=b"restore -\n", code=2)[1])

        cli = self.start(self.source, "backup", "-")
        cli.stdout.close()
        self.assertEqual(cli.wait(node.DEADLINE), 5)
        self.assertIn(b"has closed the pipe", cli.stderr.read())
        with open("/dev/full", "wb") as full:
            self.assertIn("No space left", self.troupe(self.source, "backup", "-", stdout=full, code=5)[1])

        small_files = ["env", "--ignore-signal=XFSZ", "prlimit", "--fsize=100000"]
        archive = self.troupe(self.source, "backup", "-")[0]
        for command, code in ((["backup"], 5), (["restore", "--again"], 2)):
            said = self.troupe(self.source, *command, "-", archive=archive, wrapper=small_files, code=code)[1]
            self.assertRegex(said, f"cannot write a temporary file in {re.escape(str(self.tmpdir))}: .*set TMPDIR")


if __name__ == "__main__":
    claims.main()
