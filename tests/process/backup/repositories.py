"""What the tests of repositories share."""

import contextlib
import json
import os
import pathlib
import subprocess

import actor_backups
import node

from troupe.kv.v1 import kv_pb2


def put(at, key, value=b"v", **fields):
    return at.kv.Set(kv_pb2.SetRequest(key=key, value=value, **fields), timeout=node.DEADLINE)


class RunningBackup:
    """`troupe backup --every=1s`, whose output goes to a file."""

    def __init__(self, test, at, repository, *flags):
        self._log = pathlib.Path(test.directory, f"backup-{id(self)}.log")
        command = [node.CLI, "--endpoint=" + at.address, "-o", "json", "backup", repository, "--every=1s", *flags]
        with self._log.open("w") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=node.clean_environment())
        test.addCleanup(self.kill)

    def output(self):
        return self._log.read_text()

    def points(self):
        return [json.loads(line) for line in self.output().split("\n")[:-1] if line.startswith("{")]

    def await_point(self):
        """Returns a point whose snapshot was taken after this call began."""
        wanted = len(self.points()) + 2
        node.wait_until("a point is stored", lambda: len(self.points()) >= wanted, 2 * node.DEADLINE)
        return self.points()[wanted - 1]

    def await_output(self, text):
        node.wait_until(f"the backup says {text}", lambda: text in self.output(), 2 * node.DEADLINE)

    def stop(self):
        self.process.terminate()
        return self.process.wait(node.DEADLINE)

    def kill(self):
        self.process.kill()
        self.process.wait()


class RepositoryCase(actor_backups.ActorBackupCase):
    def times(self, at, repository=None):
        listed = self.troupe(at, "backup", "list", repository or self.backup, "-o", "json")
        return [json.loads(line)["time"] for line in listed.splitlines()]

    def exported(self, at, repository=None, *flags):
        """The keys and values of a restore point."""
        lines = self.troupe(at, "export", f"--backup={repository or self.backup}", *flags).splitlines()
        return {line["key"]: line["value"] for line in (json.loads(line) for line in lines if line.startswith("{"))}

    @contextlib.contextmanager
    def variables(self, **values):
        """The CLI inherits them."""
        before = dict(os.environ)
        os.environ.update(values)
        try:
            yield
        finally:
            os.environ.clear()
            os.environ.update(before)
