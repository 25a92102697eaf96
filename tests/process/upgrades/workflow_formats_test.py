"""Stored workflows, feeds, rate-limited jobs and etcd users survive. formats/make_workflows.py has recorded them."""

import json
import pathlib
import tarfile

import claims
import etcd_api
import etcd_users
import node
import python_worker
import scale_cluster
import stored_data
from backlogs import Backlog

# `charge` gives another result than in the recording, so a run's result shows whether its log was kept.
WORKFLOW = """
import datetime

shop = worker.steps("shop")

@shop
def charge(ctx, item: str) -> str:
    return "charged again"

@worker.workflow("order")
async def place(flow, item: str):
    payment = await flow.call(charge, item)
    approval = await flow.signal("approve", timeout=datetime.timedelta(days=36_500))
    return [payment, approval, await flow.signal("address")]
"""
ACTORS = """
@worker.actor("mailer", state=[])
class Mailer:
    def mail(self, ctx, number: int):
        ctx.state.append(number)

    def limited(self, ctx):
        ctx.throttle("mail-api", per_second=0.01)
        ctx.state.append("limited")
"""


class Format15Test(scale_cluster.ScaleTest):
    ARCHIVE = "workflows-15.tgz"
    BACKUP_FORMAT = 7

    def setUp(self):
        super().setUp()
        self.fixture = pathlib.Path(self.directory, "fixture")
        with tarfile.open(pathlib.Path(node.RUNFILES, "tests/process/formats", self.ARCHIVE)) as files:
            files.extractall(self.fixture)

    def test_its_directory_is_opened(self):
        self.assert_has_everything(stored_data.open_directory(self.node(data_dir="fixture/n1"), etcd_api.LISTEN))

    def test_its_directory_keeps_all_through_an_upgrade(self):
        n1 = stored_data.open_directory(self.node(data_dir="fixture/n1"), etcd_api.LISTEN, finalized=True)
        self.assert_has_everything(n1)

    def test_its_backup_is_restored(self):
        self.assertIn(f'"format":{self.BACKUP_FORMAT},', (self.fixture / "backup/MANIFEST").read_text())
        n1 = self.start_node(etcd_api.LISTEN, "--shards=4")
        self.troupe("restore", str(self.fixture / "backup"))
        self.assert_has_everything(n1)

    def assert_has_everything(self, at):
        backlog = Backlog(self, at)
        self.assertEqual(backlog.describe("mailer:waiting").inbox.size, 1, "the job that waits for its rate limit")
        python_worker.start(self, at, ACTORS)
        self.assert_continues_feed(backlog)
        self.assertEqual(self.describe_run("finished")["result"], ["recorded payment for tea", "yes", "home"])
        self.assert_has_etcd_users(at)
        # Today's SDKs host workflows only in a cluster whose upgrade is finalized.
        if stored_data.cluster_version(at) < node.NEWEST_VERSION:
            stored_data.finalize(at)
        python_worker.start(self, at, WORKFLOW)
        self.assert_continues_runs()

    def describe_run(self, run_id):
        return json.loads(self.troupe("-o", "json", "workflow", "describe", "order", run_id))

    def assert_continues_runs(self):
        self.assertEqual(self.describe_run("finished")["result"], ["recorded payment for tea", "yes", "home"])
        self.troupe("workflow", "signal", "order", "open", "approve", '"late"')
        node.wait_until("the open run has finished", lambda: self.describe_run("open")["status"] != "running")
        self.assertEqual(self.describe_run("open")["result"], ["recorded payment for jam", "late", "early"])

    def assert_continues_feed(self, backlog):
        self.troupe("topic", "append", "orders", "5", "--subject=ada")
        node.wait_until("the feed has delivered the new message", lambda: 5 in backlog.state("mailer:ada"))
        self.assertEqual(backlog.state("mailer:ada"), [1, 2, 3, 4, 5])
        self.assertEqual(backlog.describe("mailer:ada").dead_letters, 1, "the message that is not JSON")

    def assert_has_etcd_users(self, at):
        anonymous = etcd_api.connect(self, at)
        no_user = etcd_users.NO_USER
        node.wait_until("a login is needed", lambda: etcd_users.outcome(anonymous.Range, key=b"a") == no_user)
        pg1 = etcd_users.log_in(anonymous, "pg1")
        self.assertEqual(etcd_users.outcome(pg1.Put, key=b"/pg1/a"), etcd_users.OK)
        self.assertEqual(etcd_users.outcome(pg1.Put, key=b"/pg2/a"), etcd_users.DENIED)
        self.assertEqual(list(etcd_users.log_in(anonymous, "root").UserList().users), ["pg1", "root"])


class Format16Test(Format15Test):
    ARCHIVE = "workflows-16.tgz"


class StoredRunsTest(Format15Test):
    """In the other fixtures, a run is the JSON state of an actor."""

    ARCHIVE = "workflows-16-runs.tgz"
    BACKUP_FORMAT = 8


class Release07Test(Format15Test):
    ARCHIVE = "workflows-release-0.7.tgz"


if __name__ == "__main__":
    claims.main()
