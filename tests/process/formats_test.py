"""A directory of each format that users may have opens under this program, with all that it held. make_format.sh has made
them. So do the backups and exports of each release, which formats/make_backup.sh has made."""

import glob
import json
import os
import subprocess
import tarfile

import claims
import node

from troupe.kv.v1 import kv_pb2

FORMATS = os.path.join(node.RUNFILES, "tests/process/formats")


def entry_of(line):
    """A listed key. Its TTL runs while the test does, so it is rounded to hours."""
    entry = json.loads(line)
    if entry.get("ttl_ms"):
        entry["ttl_ms"] = round(entry["ttl_ms"] / 3_600_000)
    return entry


class FormatsTest(node.NodeTest):
    def test_every_format_since_the_fourth_is_opened(self):
        archives = sorted(glob.glob(os.path.join(FORMATS, "*.tar.gz")))
        self.assertIn("4.tar.gz", [os.path.basename(path) for path in archives])
        for archive in archives:
            with self.subTest(archive=os.path.basename(archive)):
                n1 = self.node()
                n1.data_dir = os.path.join(self.directory, os.path.basename(archive), "n1")
                with tarfile.open(archive) as files:
                    files.extractall(os.path.dirname(n1.data_dir))
                n1.start()
                listed = subprocess.run([node.CLI, "-o", "json", "list", "--limit=0", "--endpoint=" + n1.address],
                                        stdout=subprocess.PIPE, timeout=node.DEADLINE, check=True).stdout
                with open(archive.replace(".tar.gz", ".json")) as expected:
                    self.assertEqual([entry_of(line) for line in listed.splitlines()],
                                     [entry_of(line) for line in expected])
                n1.stop()

    def test_a_backup_of_release_0_2_is_restored_with_versions_and_ttls(self):
        self.assert_loads("restore", "backup", ignored={"revision", "ttl_ms"})

    def test_an_export_of_release_0_2_is_imported(self):
        self.assert_loads("import", "export.jsonl", ignored={"version", "revision", "ttl_ms"})

    def assert_loads(self, command, name, ignored):
        """Loads the file into a new node, which must then list what release 0.2 listed."""
        def troupe(*arguments):
            done = subprocess.run([node.CLI, "--endpoint=" + n1.address, *arguments], capture_output=True,
                                  env=node.clean_environment(), timeout=node.DEADLINE, check=False)
            self.assertEqual((done.returncode, done.stderr), (0, b""))
            return done.stdout

        def entries(lines):
            return [{field: value for field, value in json.loads(line).items() if field not in ignored}
                    for line in lines]

        with tarfile.open(os.path.join(FORMATS, "backup-0.2.tgz")) as files:
            files.extractall(self.directory)
            expected = entries(files.extractfile("list.jsonl"))
        self.assertEqual(len(expected), 33)
        n1 = self.start_node()
        troupe(command, os.path.join(self.directory, name))
        self.assertEqual(entries(troupe("-o", "json", "list", "--limit=0").splitlines()), expected)
        ttl_ms = n1.kv.Get(kv_pb2.GetRequest(key=b"expiring"), timeout=node.DEADLINE).ttl_ms
        self.assertEqual(round(ttl_ms / 3_600_000), 240_000)


if __name__ == "__main__":
    claims.main()
