"""The open workflow runs of a release's SDKs are kept, and reach their results with today's SDKs.

formats/make_workflow_runs.py has recorded them, and describes their manifest. Without SDK_ROOT, only Python's runs are
continued.
"""

import json
import pathlib
import tarfile
from typing import Any

import claims
import node
import scale_cluster
import stored_data
from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc
from workflow_hosts import DRIVERS, HOLD, LANGUAGES, connected, describe, hosting, run_of, send, stored_state


def ending_of(status: dict[str, Any]) -> dict[str, Any]:
    """Leaves out the errors' messages, which may change."""
    if status["failure"]:
        return {"status": status["status"], "code": status["failure"]["code"]}
    outputs = status["result"]
    result = [{"code": each["code"]} if isinstance(each, dict) and "code" in each else each for each in outputs]
    return {"status": status["status"], "result": result}


class Release07Test(scale_cluster.ScaleTest):
    ARCHIVE = "workflow-runs-release-0.7.tgz"
    maxDiff = None

    def setUp(self) -> None:
        super().setUp()
        self.fixture = pathlib.Path(self.directory, "fixture")
        with tarfile.open(pathlib.Path(node.RUNFILES, "tests/process/formats", self.ARCHIVE)) as files:
            files.extractall(self.fixture)
        self.runs = json.loads((self.fixture / "runs.json").read_text())

    def test_a_new_worker_is_refused_and_changes_nothing_until_the_upgrade_is_finalized(self) -> None:
        n1 = stored_data.open_directory(self.node(data_dir="fixture/n1"))
        for language in DRIVERS:
            with connected(language, n1) as driver:
                error = driver.send("flow_host", type=language, version=2).error()
            self.assertEqual(error["code"], "FAILED_PRECONDITION", error)
            self.assertIn("finalize", error["message"])
        self.assert_runs_are_whole(n1)
        stored_data.finalize(n1)
        self.assert_finishes_runs(n1)

    def test_the_runs_in_its_directory_finish_after_an_upgrade(self) -> None:
        self.assert_finishes_runs(stored_data.open_directory(self.node(data_dir="fixture/n1"), finalized=True))

    def test_the_runs_in_its_backup_finish(self) -> None:
        n1 = self.start_node("--shards=4")
        self.troupe("restore", str(self.fixture / "backup"))
        self.assert_finishes_runs(n1)

    def assert_finishes_runs(self, at: node.Node) -> None:
        self.assert_runs_are_whole(at)
        self.troupe("del", HOLD)
        for language in DRIVERS:
            with self.subTest(language):
                self.assert_finishes_runs_of(language, at)

    def assert_runs_are_whole(self, at: node.Node) -> None:
        self.assertEqual({run["language"] for run in self.runs.values()}, set(LANGUAGES))
        for actor, run in self.runs.items():
            self.assertEqual(stored_state(at, actor), run["state"], actor)
            found = describe(at, actor)
            self.assertEqual((found.dead_letters, found.suspended), (0, ""), actor)
            # An overdue timer adds its message.
            self.assertGreaterEqual(found.inbox.size, run["queued"], actor)
            for step in run["attempts"]:
                self.assertEqual(describe(at, step).inbox.size, 1, step)
            if run["state"]:
                self.assert_is_converted(at, actor, run)

    def assert_is_converted(self, at: node.Node, actor: str, recorded: dict[str, Any]) -> None:
        service = virtual_pb2_grpc.VirtualActorServiceStub(at.channel)
        found = service.GetRun(virtual_pb2.GetRunRequest(actor=actor, attempts=True), timeout=node.DEADLINE)
        run, state = found.run, recorded["state"]
        self.assertEqual(run.Status.Name(run.status).lower(), state["status"], actor)
        self.assertEqual(json.loads(run.input_json or "null"), state.get("input"), actor)
        self.assertEqual(run.cancel_requested, "cancel" in state, actor)
        self.assertEqual(
            [(each.Kind.Name(each.kind).lower(), each.name, each.done_ms, each.unsent) for each in run.entries],
            [(each["kind"], each.get("name", ""), each.get("done_ms", 0), "unsent" in each) for each in state["log"]],
            actor,
        )
        if run.status == run.RUNNING and len(found.steps) < 20:
            self.assertLessEqual(set(recorded["attempts"]), {step.actor for step in found.steps}, actor)
        self.assertEqual(stored_state(at, actor), state, "reading a run does not change it")

    def assert_finishes_runs_of(self, language: str, at: node.Node) -> None:
        runs = {actor: run for actor, run in self.runs.items() if run["language"] == language}
        with hosting(language, at, version=2) as stream, connected(language, at) as client:
            for actor, run in runs.items():
                for command in run["then"]:
                    send(client, actor, command)
            for actor, run in runs.items():
                workflow, run_id = actor.split(":")
                client.send("flow_result", type=workflow, run=run_id).outcome()
                self.assertEqual(ending_of(client.call("flow_status", type=workflow, run=run_id)), run["ending"], actor)
                self.assertEqual(describe(at, actor).dead_letters, 0, actor)

            # A run may finish before a step that it has not awaited.
            started = {}
            while len(started) < sum(len(run["steps"]) for run in runs.values()):
                started |= {event["actor"]: event for event in [stream.event(), *stream.events_so_far()]}
        for actor, run in runs.items():
            tags = [event["tag"] for step, event in started.items() if run_of(step) == actor]
            self.assertCountEqual(tags, run["steps"], actor)
            self.assertEqual({step: started[step]["id"] for step in run["attempts"]}, run["attempts"], actor)


if __name__ == "__main__":
    claims.main()
