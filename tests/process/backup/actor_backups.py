"""What the tests of backups with durable actors share."""

import json
import os
import pathlib
import subprocess

import fencing_test
import node

from troupe.actor.v1 import actor_pb2
from troupe.kv.v1 import backup_pb2_grpc

BANK = os.path.join(node.RUNFILES, "apps/examples/bank")


def ask(at, actor, message, key="", **fields):
    """The number in the reply of a counter or an account."""
    call = actor_pb2.Call(actor=actor, message=message, json=json.dumps(fields), idempotency_key=key)
    (number,) = json.loads(at.actors.Ask(call, timeout=node.DEADLINE).json).values()
    return int(number)


def balance(at, name):
    return ask(at, "account:" + name, "GetBalance")


def backup_service(at):
    return backup_pb2_grpc.BackupServiceStub(at.channel)


class ActorBackupCase(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.backup = pathlib.Path(self.directory, "backup")

    def troupe(self, at, *arguments, code=0):
        done = subprocess.run(
            [node.CLI, "--endpoint=" + at.address, *arguments],
            capture_output=True,
            text=True,
            timeout=3 * node.DEADLINE,
            env=node.clean_environment(),
            check=False,
        )
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def summary(self, at, *arguments):
        return json.loads(self.troupe(at, "-o", "json", *arguments).splitlines()[0])

    def kill_after(self, method, count, at, *arguments):
        """Runs the CLI, and kills it when the node has handled that many calls of the method."""
        self.assertGreater(count, 0, method)
        calls = []

        def after(name):
            calls.append(name)
            if calls.count(method) == count:
                cli.kill()
                cli.wait()

        command = [node.CLI, "--endpoint=" + fencing_test.Relay(self, at, after).address, *arguments]
        cli = subprocess.Popen(command, env=node.clean_environment())
        self.addCleanup(cli.kill)
        self.assertEqual(cli.wait(node.DEADLINE), -9)
