"""What the CLI makes of actors in states that take long to reach. The tests store their rows as a restore does."""

import os
import tarfile
import time

import claims
import cli_jobs
import node
import plain_backup
from troupe.internal.v1.actor_rows_pb2 import ActorHead, QueuedMessage
from troupe.kv.v1 import backup_pb2, backup_pb2_grpc

ACTOR_ROW, DUE_ROW = 2, 3
ADD = {"message": "Add", "json": '{"n": 1}'}


def row(key, message):
    return {"kind": ACTOR_ROW, "key": key.encode(), "value": message.SerializeToString(), "version": 1}


def head_rows(actor, due_ms, **fields):
    due = {"kind": DUE_ROW, "key": f"{due_ms:016x}{{{actor}}}".encode(), "version": 1}
    return [row(f"h{{{actor}}}", ActorHead(due_ms=due_ms, **fields)), due]


class RowsTest(cli_jobs.CliJobsTest):
    def store(self, rows):
        stub = backup_pb2_grpc.BackupServiceStub(self.n1.channel)
        for first in range(0, len(rows), 1000):
            request = backup_pb2.RestoreActorRowsRequest(rows=rows[first : first + 1000])
            stub.RestoreActorRows(request, timeout=node.DEADLINE)

    def describe(self, actor):
        return self.objects("actor", "describe", actor)[0]


class RetryTest(RowsTest):
    def test_a_message_that_has_been_retried_for_long_is_in_status_and_the_metrics(self):
        now_ms = int(time.time() * 1000)
        retry_ms = now_ms + 1_800_000
        # Release 0.6 has stored this inbox, so it lacks retrying_since_ms.
        inbox = {"last": 1, "size": 1, "failures": 1, "retry_ms": retry_ms, "failing_since_ms": now_ms - 300_000}
        message = row(f"q{{counter:a}}i{1:016x}", QueuedMessage(sequence=1, call=ADD))
        self.store([message, *head_rows("counter:a", retry_ms, inbox=inbox)])
        self.cli("ask", "counter:a", "Get")
        [warning] = node.wait_until("status warns", lambda: self.objects("status", "--wait=healthy")[0]["warnings"])
        self.assertIn("counter has 1 message that has been retried for over 5 minutes", warning["summary"])
        self.assertIn(b'troupe_virtual_retrying_messages{type="counter"} 1\n', self.n1.http("/metrics")[2])
        self.cli("actor", "skip", "counter:a")
        self.assertIn(b'troupe_virtual_retrying_messages{type="counter"} 0\n', self.n1.http("/metrics")[2])


class ReminderTest(RowsTest):
    def remind(self, actor, zone, due_ms, **fields):
        reminder = {"name": "r", "call": ADD, "cron": "0 0 29 2 *", "zone": zone, "due_ms": due_ms, **fields}
        self.store(head_rows(actor, due_ms, reminders=[reminder]))

    def warnings(self):
        return self.objects("status", "--wait=healthy")[0]["warnings"]

    def test_a_missing_time_zone_is_reported(self):
        cause = 'no time zone "US/Nowhere"'
        self.cli("ask", "counter:healthy", "Add", ADD["json"])
        self.remind("counter:a", "US/Nowhere", 1000)
        [warning] = node.wait_until("status warns", self.warnings)
        self.assertEqual(warning["summary"], "the actor type counter has 1 reminder that cannot be scheduled: " + cause)
        self.assertIn("tzdata-legacy", warning["remedy"])
        self.assertIn(b'troupe_virtual_unschedulable_reminders{type="counter"} 1\n', self.n1.http("/metrics")[2])
        self.assertEqual(int(self.objects("actor", "list")[0]["unschedulable_reminders"]), 1)
        node.wait_until("it is committed", lambda: self.describe("counter:a")["reminders"][0]["error"] == cause)
        self.assertIn("cannot be scheduled: " + cause, self.cli("actor", "describe", "counter:a"))
        [listed] = self.objects("actor", "list", "counter", "--attention")
        self.assertEqual((listed["actor"], listed["unschedulable_reminders"]), ("counter:a", 1))
        self.assertIn(cause, listed["last_error"])
        self.cli("actor", "delete", "counter:a")
        self.assertEqual(self.warnings(), [])

    def test_the_report_ends_once_the_zone_is_back(self):
        postponement = {"error": "no time zone", "since_ms": 1000, "until_ms": 61_000}
        self.remind("counter:a", "Europe/Berlin", 61_000, postponement=postponement)
        # Release 0.4 has rescheduled this one, and kept the field that it does not know.
        self.remind("counter:b", "Europe/Berlin", int(time.time() + 3600) * 1000, postponement=postponement)
        node.wait_until("it fires", lambda: self.describe("counter:a").get("state"))
        for actor in ("counter:a", "counter:b"):
            self.assertEqual(self.describe(actor)["reminders"][0]["error"], "")
        self.assertEqual(self.warnings(), [])


class BackupFormatTest(RowsTest):
    """No worker hosts the type `idle`, so its messages stay queued."""

    MESSAGES = 3000

    def restart_in(self, directory):
        self.n1.stop()
        self.n1.data_dir = str(self.path / directory)
        self.environment["TROUPE_ENDPOINT"] = self.n1.start().address

    def backup_format(self, name):
        self.cli("backup", name)
        return plain_backup.write(self.n1, self.path / (name + "-archive"))["format"]

    def store_inbox(self, count, **head):
        numbers = range(1, count + 1)
        self.store([row(f"q{{idle:a}}i{n:016x}", QueuedMessage(sequence=n, call=ADD)) for n in numbers])
        self.store(head_rows("idle:a", 2, inbox={"last": count, "size": count}, **head))

    def test_the_format_follows_the_cluster_version_and_a_lower_version_refuses_it(self):
        excess = self.MESSAGES - 1024
        self.store_inbox(self.MESSAGES, overflow={"messages": excess, "bytes": 20 * excess})
        self.assertEqual(self.backup_format("backup"), 8)
        with tarfile.open(os.path.join(node.RUNFILES, "tests/process/formats/messaging-release-0.7.tgz")) as files:
            files.extractall(self.path / "older")
        self.restart_in("older/n1")
        self.cli("restore", "backup", code=cli_jobs.REFUSED, says="troupe upgrade finalize")
        self.assertEqual(self.backup_format("unfinalized"), 7, "the CLI of release 0.7 reads up to this format")
        self.restart_in("new")
        self.cli("restore", "backup")
        self.assertEqual(self.describe("idle:a")["inbox"]["size"], self.MESSAGES)
        [listed] = self.objects("actor", "list", "idle", "--attention")
        self.assertEqual(listed["backlog"], self.MESSAGES)



if __name__ == "__main__":
    claims.main()
