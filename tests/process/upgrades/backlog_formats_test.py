"""The work that durable actors have queued in each format completes. formats/make_backlog.py has recorded it."""

import collections
import json
import os
import pathlib
import tarfile
import time

import claims
import node
import plain_backup
import scale_cluster
import stored_data
from backlogs import Backlog
from troupe.kv.v1 import backup_pb2

SHOP, LEDGER, PAYER = "shop:main", "ledger:main", "payer:東京"
ALARM, WAITER = "alarm:main", "waiter:main"
ACTOR_ROW = 2


class FixtureTest(scale_cluster.ScaleTest):
    FORMAT: str
    BACKUP_FORMAT: int
    FROM_BACKUP = False
    FINALIZED = False

    def setUp(self):
        super().setUp()
        fixture = pathlib.Path(self.directory, "fixture")
        with tarfile.open(os.path.join(node.RUNFILES, f"tests/process/formats/backlog-{self.FORMAT}.tgz")) as files:
            files.extractall(fixture)
        self.ids = {file.name: file.read_bytes().decode() for file in (fixture / "declined").iterdir()}
        if self.FROM_BACKUP:
            self.assertIn(f'"format":{self.BACKUP_FORMAT},', (fixture / "backup/MANIFEST").read_text())
            self.start_node("--shards=4")
            self.troupe("restore", str(fixture / "backup"))
        else:
            stored_data.open_directory(self.node(data_dir="fixture/n1"), finalized=self.FINALIZED)
        self.backlog = Backlog(self, self.nodes[0])

    def assert_keeps_ids(self):
        """The invoices a and b are dead letters, and c and d are queued."""
        self.troupe("actor", "replay", PAYER)
        self.backlog.start_worker("payer")
        self.assertEqual(self.backlog.final_state(PAYER), [[invoice, self.ids[invoice]] for invoice in "cdab"])

    def assert_books(self, items, ticks):
        # An outbox pauses for up to 30 s after failed deliveries.
        node.wait_until("all outcomes arrive", lambda: self.backlog.state(SHOP)["booked"] >= items, 3 * node.DEADLINE)
        self.assertEqual(self.backlog.final_state(LEDGER), {"booked": items, "ticks": ticks})
        self.assertEqual(self.backlog.final_state(SHOP), {"ordered": items, "booked": items, "wrong": 0})


class BacklogOfRelease04Test(FixtureTest):
    FORMAT = "release-0.4"
    BACKUP_FORMAT = 4

    def test_deadlocked_actors_recover_and_each_outcome_arrives_once(self):
        for actor in (SHOP, LEDGER):
            self.assertGreaterEqual(self.backlog.describe(actor).inbox.size, 1024)
        self.backlog.start_worker("shop", "ledger")
        self.assert_books(6000, ticks=[])

    def test_messages_keep_their_ids_and_only_new_ones_get_ascii(self):
        self.assertTrue(all(each.startswith(PAYER + "#") for each in self.ids.values()), self.ids)
        self.assert_keeps_ids()
        self.troupe("tell", PAYER, "pay", '"e"')
        self.assertRegex(dict(self.backlog.final_state(PAYER))["e"], r"^[!-~]{1,100}$")

    def test_jobs_whose_starts_were_counted_at_restarts_run_in_parallel(self):
        self.backlog.start_worker("job")
        self.backlog.assert_run_in_parallel([f"job:{number}" for number in range(24)])


class BacklogOfFormat12Test(FixtureTest):
    FORMAT = "12"
    BACKUP_FORMAT = 5

    def test_an_overflowing_inbox_drains_in_order_without_its_cancelled_tick(self):
        self.assertEqual(self.backlog.describe(LEDGER).inbox.size, 1603)
        self.backlog.start_worker("shop", "ledger")
        self.assert_books(1600, ticks=[["kept", 1500]])

    def test_messages_keep_their_stored_ids(self):
        self.assertTrue(all(each.isascii() for each in self.ids.values()), self.ids)
        self.assert_keeps_ids()

    def test_a_suspect_keeps_its_count_of_crashes(self):
        # It has crashed four workers. The first made it a suspect, and a suspect gets five starts.
        for _ in range(2):
            self.assertEqual(self.backlog.start_worker("crasher").wait(node.DEADLINE), 1)
        survivor = self.backlog.start_worker("crasher")
        node.wait_until("it is a dead letter", lambda: self.backlog.describe("crasher:a").dead_letters == 1)
        self.assertIsNone(survivor.poll())


class TimersOfFormat12Test(FixtureTest):
    FORMAT = "12"
    BACKUP_FORMAT = 5

    def actor_rows(self, backup):
        """The keys and values by their first letter. The manifest must have counted them."""
        actors = json.loads((backup / "MANIFEST").read_text().splitlines()[0])["actors"]
        found = collections.defaultdict(dict)
        for file in actors["files"]:
            rows = backup_pb2.RestoreSystemRowsRequest.FromString((backup / file["file"]).read_bytes()).rows
            self.assertEqual(len(rows), int(file["keys"]))
            for row in rows:
                if row.kind == ACTOR_ROW:
                    found[chr(row.key[0])][row.key] = row.value
        self.assertEqual((int(actors["count"]), int(actors["queued_messages"])), (len(found["h"]), len(found["q"])))
        return found

    def test_tick_rows_and_timeouts_are_backed_up_and_take_effect_once(self):
        expired = [deadline < time.time() for deadline in self.backlog.state(WAITER)["deadlines"]]
        node.wait_until("the timeouts are queued", lambda: self.backlog.describe(WAITER).inbox.size == sum(expired))
        recorded = self.actor_rows(pathlib.Path(self.directory, "fixture/backup"))
        self.assertGreater(len(recorded["r"]), 100)
        self.assertEqual(len(recorded["w"]), 2)
        plain_backup.write(self.nodes[0], os.path.join(self.directory, "again"))
        again = self.actor_rows(pathlib.Path(self.directory, "again"))
        self.assertEqual(again["r"], recorded["r"])
        self.assertEqual(list(again["w"].items()), list(recorded["w"].items())[sum(expired):])

        self.backlog.start_worker("alarm", "waiter", "child")
        self.assertEqual(self.backlog.final_state(ALARM), {"set": 3200, "rung": 3199})
        self.assertEqual(self.backlog.final_state("child:awaited"), 2)
        outcomes = [[number, "timeout" if late else number + 1] for number, late in enumerate(expired)]
        self.assertEqual(self.backlog.final_state(WAITER)["outcomes"], outcomes)


class FinalizedBacklogOfRelease04Test(BacklogOfRelease04Test):
    FINALIZED = True


class FinalizedBacklogOfFormat12Test(BacklogOfFormat12Test):
    FINALIZED = True


class FinalizedTimersOfFormat12Test(TimersOfFormat12Test):
    FINALIZED = True


class RestoredBacklogOfRelease04Test(BacklogOfRelease04Test):
    FROM_BACKUP = True


class RestoredBacklogOfFormat12Test(BacklogOfFormat12Test):
    FROM_BACKUP = True


class RestoredTimersOfFormat12Test(TimersOfFormat12Test):
    FROM_BACKUP = True


if __name__ == "__main__":
    claims.main()
