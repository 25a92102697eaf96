"""Restore points go through rclone to a real S3 server, which checks signatures. $SEAWEEDFS is its program."""

import json
import os
import pathlib
import socket
import subprocess

import claims
import node
from repositories import RepositoryCase, RunningBackup, put

REPOSITORY = "rclone:store:acme/troupe"


def free_ports(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


class S3BackupTest(RepositoryCase):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.directory, "s3")
        self.root.mkdir()
        user = {"name": "backup", "credentials": [{"accessKey": "id", "secretKey": "secret"}], "actions": ["Admin"]}
        (self.root / "users.json").write_text(json.dumps({"identities": [user]}))
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        self.ports = dict(zip(names, free_ports(len(names)), strict=True))
        remote = {
            "TYPE": "s3",
            "PROVIDER": "SeaweedFS",
            "ENDPOINT": f"http://127.0.0.1:{self.ports['s3.port']}",
            "ACCESS_KEY_ID": "id",
            "SECRET_ACCESS_KEY": "secret",
        }
        self.enterContext(self.variables(**{"RCLONE_CONFIG_STORE_" + name: value for name, value in remote.items()}))
        self.start_server()

    def start_server(self):
        command = [os.environ["SEAWEEDFS"], "server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=."]
        command += ["-s3.config=users.json", "-master.volumeSizeLimitMB=64", "-master.telemetry=false"]
        command += [f"-{name}={port}" for name, port in self.ports.items()]
        with (self.root / "log").open("a") as log:
            self.server = self.enterContext(subprocess.Popen(command, cwd=self.root, stdout=log, stderr=log))
        self.addCleanup(self.server.kill)
        probe = ["rclone", "touch", "--retries=1", "--low-level-retries=1", "store:acme/probe"]
        node.wait_until("it serves", lambda: subprocess.run(probe, capture_output=True).returncode == 0, 90)

    def test_a_lost_cluster_is_restored_from_points_that_outlasted_an_outage_of_the_server(self):
        source = self.start_node()
        values = {b"large%d" % i: os.urandom(1_000_000) for i in range(30)}
        for key, value in values.items():
            put(source, key, value)
        with self.variables(RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY="wrong"):
            self.assertIn("SignatureDoesNotMatch", self.troupe(source, "backup", REPOSITORY, code=2))
        backup = RunningBackup(self, source, REPOSITORY)
        backup.await_point()

        self.server.terminate()
        self.server.wait()
        backup.await_output("connection refused")
        put(source, b"written", b"during the outage")
        self.start_server()
        backup.await_point()
        self.assertEqual({point["copied_shards"] for point in backup.points()[1:]}, {0})
        self.assertEqual(backup.stop(), 0)
        exported = self.troupe(source, "export")
        source.kill()

        target = self.start_node(name="target")
        self.assertIn("intact: 31 keys", self.troupe(target, "backup", "verify", REPOSITORY))
        self.troupe(target, "restore", REPOSITORY)
        self.assertTrue(self.troupe(target, "export") == exported)

    def test_points_expire_and_a_missing_object_is_named(self):
        n1 = self.start_node()
        put(n1, b"key")
        backup = RunningBackup(self, n1, REPOSITORY, "--keep=1s")
        node.wait_until("there are enough points", lambda: len(backup.points()) > 11, 2 * node.DEADLINE)
        backup.stop()
        self.troupe(n1, "backup", REPOSITORY, "--keep=1s")
        self.assertEqual(len(self.times(n1, REPOSITORY)), 7)
        names = subprocess.check_output(["rclone", "lsf", "store:acme/troupe"], text=True).split()
        self.assertLess(sum(name.endswith(".point") for name in names), 11)

        lost = max(name for name in names if name.endswith(".data"))
        subprocess.run(["rclone", "deletefile", "store:acme/troupe/" + lost], check=True)
        self.assertIn(lost + " is missing", self.troupe(n1, "backup", "verify", REPOSITORY, code=6))


if __name__ == "__main__":
    claims.main()
