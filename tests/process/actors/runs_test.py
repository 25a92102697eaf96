"""GetRun, ListRuns, the permissions of workflows and their metric, with runs that a Python worker executes."""

import json
from typing import Any

import claims
import grpc
import node
import order_workflow
import python_worker
from https_client import HttpsCase, plain, samples
from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc

Code = grpc.StatusCode
Run = virtual_pb2.Run
SECRET = "hunter2"
REDACTED = "reading this error needs the permission --inspect"

SOURCE = (
    order_workflow.SOURCE
    + """
@worker.workflow("fan")
async def fan(flow, count):
    for handle in [flow.call(charge, {"outage": "down"}) for _ in range(count)]:
        await handle

@worker.workflow("buggy")
async def buggy(flow, order):
    if order["bug"] == "after a step":
        await flow.call(charge, {})
    raise KeyError(order["secret"])

vault = worker.steps("vault", retry=troupe.RetryPolicy(max_attempts=1))

@vault
def unlock(ctx, order):
    if order["caught"]:
        raise troupe.FailedPreconditionError("closed") from OSError(order["secret"])
    raise OSError(order["secret"])

@worker.workflow("heist")
async def heist(flow, order):
    flow.set_progress("at the vault")
    await flow.call(unlock, order)

@worker.workflow("trip")
async def trip(flow, child):
    return await flow.start(place, {}, id=child)

@worker.actor("store", state=0)
class Store:
    def put(self, ctx, state):
        ctx.state = state
"""
)

LARGE_VALUES = """
import threading

depot = worker.steps("depot")
everyone = threading.Barrier(30)

@depot
def gather(ctx, load):
    everyone.wait()

@worker.workflow("convoy")
async def convoy(flow, size):
    await flow.all([flow.call(gather, "x" * size) for _ in range(everyone.parties)])

@worker.workflow("report")
async def report(flow, size):
    return "x" * size

@worker.workflow("reader")
async def reader(flow, size):
    await flow.all([flow.start(report, size, id="1") for _ in range(40)])
"""

# To the node, a workflow of release 0.7 is such an actor.
UNMARKED = """
@worker.actor("late", state=0)
class Late:
    def start(self, ctx, argument):
        ctx.state = argument["input"]
"""
MARKED = """
@worker.workflow("late", keep=3600)
async def late(flow, seconds):
    await flow.sleep(seconds)
    return "new"
"""
PARENT_OF_LATE = """
@worker.workflow("early")
async def early(flow):
    await flow.start("late", 86_400, id="1")
"""


class RunsCase(node.NodeTest):
    n1: node.Node
    service: Any

    def ask(self, actor: str, message: str, argument: Any) -> None:
        self.n1.actors.Ask(actor_pb2.Call(actor=actor, message=message, json=json.dumps(argument)), node.DEADLINE)

    def signal(self, actor: str, name: str, value: Any) -> None:
        call = actor_pb2.Call(actor=actor, message="signal", json=json.dumps({"name": name, "value": value}))
        self.n1.actors.Tell(call, node.DEADLINE)

    def get(self, actor: str, service: Any = None, **fields: Any) -> Any:
        return (service or self.service).GetRun(virtual_pb2.GetRunRequest(actor=actor, **fields), node.DEADLINE)

    def await_end(self, actor: str) -> None:
        node.wait_until(f"{actor} has ended", lambda: self.get(actor, wait_ms=1000).run.ended_ms)


class RunsTest(RunsCase):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node("--shards=4")
        self.service = virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel)
        self.worker = python_worker.start(self, self.n1, SOURCE)

    def delete(self, actor: str) -> None:
        self.service.DeleteActor(virtual_pb2.DeleteActorRequest(actor=actor), node.DEADLINE)

    def listed(self, workflow: str, **fields: Any) -> list[Any]:
        request, runs = virtual_pb2.ListRunsRequest(type=workflow, **fields), []
        while True:
            page = self.service.ListRuns(request, node.DEADLINE)
            runs += page.runs
            if not page.next_page_token:
                return runs
            request.page_token = page.next_page_token

    def test_a_wait_outlasts_commits_and_ends_with_the_run(self) -> None:
        self.ask("order:1", "start", {"input": {"cents": 2**63 + 1}})
        self.assertEqual(self.get("order:1", wait_ms=50).run.status, Run.RUNNING)
        waiting = self.service.GetRun.future(virtual_pb2.GetRunRequest(actor="order:1", wait_ms=20_000))
        self.signal("order:1", "tip", 5)
        node.wait_until("the signal is recorded", lambda: self.get("order:1").run.unread_signals)
        self.signal("order:1", "approve", "yes")
        run = waiting.result(node.DEADLINE).run
        self.assertEqual((run.status, json.loads(run.result_json)), (Run.COMPLETED, [{"cents": 2**63 + 1}, "yes"]))
        self.assertEqual([entry.name for entry in run.entries], ["shop.charge", "approve"])

    def test_a_wait_ends_when_the_run_is_deleted(self) -> None:
        self.ask("order:1", "start", {"input": {}})
        node.wait_until("the step has finished", lambda: len(self.get("order:1").run.entries) == 2)
        waiting = self.service.GetRun.future(virtual_pb2.GetRunRequest(actor="order:1", wait_ms=20_000))
        self.delete("order:1")
        self.assertEqual(waiting.code(), Code.NOT_FOUND)

    def test_a_run_that_has_only_signals_is_pending(self) -> None:
        self.worker.terminate()
        self.worker.wait()
        self.signal("order:1", "approve", "yes")
        node.wait_until("the worker is gone", lambda: self.get("order:1", attempts=True).no_worker)
        self.assertEqual(self.get("order:1").run.status, Run.PENDING)

    def test_the_attempts_of_the_first_open_steps_are_reported_on_request(self) -> None:
        self.ask("fan:1", "start", {"input": 25})
        self.assertFalse(self.get("fan:1").steps)
        node.wait_until("all are called", lambda: len(self.get("fan:1").run.entries) == 25)
        node.wait_until("all are retried", lambda: all(step.attempt for step in self.get("fan:1", attempts=True).steps))
        found = self.get("fan:1", attempts=True)
        self.assertEqual((len(found.run.entries), found.steps_error), (25, ""))
        self.assertEqual([(step.entry, step.no_worker) for step in found.steps], [(i, False) for i in range(20)])
        self.assertIn("down", found.steps[19].error)

    def test_a_bug_in_the_function_is_reported(self) -> None:
        self.ask("buggy:1", "start", {"input": {"bug": "at once", "secret": SECRET}})
        node.wait_until("the bug is reported", lambda: SECRET in self.get("buggy:1").function_error)
        self.ask("buggy:2", "start", {"input": {"bug": "after a step", "secret": SECRET}})
        node.wait_until("the function is retried", lambda: self.get("buggy:2").function_attempt > 1)
        self.assertIn(SECRET, self.get("buggy:2").function_error)
        self.assertEqual([SECRET in run.stuck_error for run in self.listed("buggy")], [True, True])

    def test_a_replay_that_meets_a_bug_cannot_be_skipped(self) -> None:
        def inbox_of(actor: str) -> Any:
            return self.service.DescribeActor(virtual_pb2.DescribeActorRequest(actor=actor), node.DEADLINE).inbox

        for actor, bug in ("buggy:1", "at once"), ("buggy:2", "after a step"):
            self.ask(actor, "start", {"input": {"bug": bug, "secret": SECRET}})
            node.wait_until("the function is retried", lambda actor=actor: inbox_of(actor).failures)
            skip = virtual_pb2.ReplayDeadLettersRequest(actor=actor, skip=inbox_of(actor).first_number)
            self.assert_refused(Code.FAILED_PRECONDITION, self.service.ReplayDeadLetters, skip, says="actor delete")

    def test_runs_are_listed_in_order_and_filtered_in_the_node(self) -> None:
        for i, answer in enumerate(["yes", "no", "later", "no", "yes"]):
            self.ask(f"order:{i}", "start", {"input": {}})
            self.signal(f"order:{i}", "approve", answer)
            if answer != "later":
                self.await_end(f"order:{i}")
        self.delete("order:4")
        runs = self.listed("order", page_size=2)
        self.assertEqual([run.actor for run in runs], [f"order:{i}" for i in range(4)])
        self.assertEqual([run.status for run in runs], [Run.COMPLETED, Run.FAILED, Run.RUNNING, Run.FAILED])
        self.assertEqual((runs[1].error.message, runs[0].result_json, len(runs[0].entries)), ("not approved", "", 0))
        self.assertEqual(self.listed("order", statuses=[Run.FAILED], page_size=1), [runs[1], runs[3]])

        route = "/api/v1/virtual/runs?type=order&statuses="
        page = json.loads(self.n1.http(route + "COMPLETED,RUNNING")[2])
        self.assertEqual([run["actor"] for run in page["runs"]], ["order:0", "order:2"])
        for name, code in ("", 200), ("DONE", 400), ("STATUS_UNSPECIFIED", 400):
            self.assertEqual(self.n1.http(route + name)[0], code, name)

    def test_a_dropped_message_is_reported_on_every_path(self) -> None:
        self.ask("order:open", "start", {"input": {"outage": "down"}})
        for actor, dropped in ("order:open", False), ("order:never-started", True):
            call = actor_pb2.Call(actor=actor, message="cancel")
            self.assertEqual(self.n1.actors.Tell(call, node.DEADLINE).dropped, dropped)
            frames = actor_pb2.ClientFrames(frames=[{"id": 1, "tell": call}])
            answer = next(self.n1.actors.Connect(iter([frames]), node.DEADLINE)).frames[0]
            self.assertEqual((answer.WhichOneof("kind"), answer.accepted.dropped), ("accepted", dropped))
            body = plain(self.n1.http_address, f"/v1/actors/{actor}/cancel?tell=true", "POST", b"")[2]
            self.assertEqual(json.loads(body)["dropped"], dropped)

    def test_ended_runs_are_counted_from_zero_and_only_for_workflows(self) -> None:
        def counts(kind: str) -> list[float | None]:
            page = samples(self.n1.http("/metrics")[2])
            series = 'troupe_workflow_ended_runs_total{{status="{}",type="{}"}}'
            return [page.get(series.format(status, kind)) for status in ("completed", "failed", "cancelled")]

        self.assertEqual(counts("order"), [0, 0, 0])
        for i, answer in enumerate(["yes", "no", "no", "later"]):
            self.ask(f"order:{i}", "start", {"input": {}})
            self.signal(f"order:{i}", "approve", answer)
        self.ask("order:3", "cancel", None)
        node.wait_until("the runs are counted", lambda: counts("order") == [1, 2, 1])
        self.assertEqual(counts("shop"), [None] * 3)

    def test_steps_with_large_arguments_do_not_fill_the_outbox_while_they_run(self) -> None:
        python_worker.start(self, self.n1, LARGE_VALUES)
        self.ask("convoy:1", "start", {"input": 500_000})
        self.await_end("convoy:1")
        self.assertEqual(self.get("convoy:1").run.status, Run.COMPLETED)

    def test_a_finished_child_answers_many_starts_with_a_large_result(self) -> None:
        python_worker.start(self, self.n1, LARGE_VALUES)
        self.ask("report:1", "start", {"input": 500_000})
        self.await_end("report:1")
        self.ask("reader:1", "start", {"input": 500_000})
        self.await_end("reader:1")
        codes = sorted(entry.error.code for entry in self.get("reader:1").run.entries)
        self.assertEqual(codes, [0] + 39 * [Code.OUT_OF_RANGE.value[0]], "only one result fits into the history")

    def stop_last_host(self, worker: Any, actor: str) -> None:
        worker.terminate()
        worker.wait()
        request = virtual_pb2.ListTypesRequest()
        node.wait_until(
            f"no worker hosts {actor}",
            lambda: not any(each.hosts for each in self.service.ListTypes(request).types if each.name == actor),
        )

    def test_a_stored_start_begins_a_new_run_in_place_of_one_that_had_expired(self) -> None:
        old = python_worker.start(self, self.n1, UNMARKED)
        expired = {"workflow": 1, "status": "completed", "input": 0, "started_ms": 1, "ended_ms": 2, "result": "old"}
        self.ask("late:1", "start", {"input": expired})
        self.stop_last_host(old, "late")
        self.n1.actors.Tell(actor_pb2.Call(actor="late:1", message="start", json='{"input":0}'), node.DEADLINE)
        python_worker.start(self, self.n1, MARKED)
        request = virtual_pb2.ListRunsRequest(type="late", statuses=[Run.COMPLETED])
        node.wait_until(
            "the new run has ended", lambda: [run for run in self.service.ListRuns(request).runs if run.started_ms > 1]
        )
        self.assertEqual(self.get("late:1").run.result_json, '"new"')

    def test_a_child_is_cancelled_although_its_type_became_a_workflow_only_afterwards(self) -> None:
        self.stop_last_host(python_worker.start(self, self.n1, UNMARKED), "late")
        python_worker.start(self, self.n1, PARENT_OF_LATE)
        self.ask("early:1", "start", {"input": None})
        node.wait_until("the child is started", lambda: self.get("early:1").run.entries)
        self.ask("early:1", "cancel", None)
        request = virtual_pb2.DescribeActorRequest(actor="early:1")
        node.wait_until("the withdrawal has arrived", lambda: not self.service.DescribeActor(request).outbox.size)
        python_worker.start(self, self.n1, MARKED)
        self.await_end("early:1")
        self.assertEqual(self.get("early:1").run.status, Run.CANCELLED)

    def test_what_is_no_run_has_an_error_of_its_own(self) -> None:
        self.ask("store:1", "put", {"workflow": 1, "status": 5})
        page = self.service.ListRuns(virtual_pb2.ListRunsRequest(type="store"), node.DEADLINE)
        self.assertEqual(list(page.unreadable), ['the state of store:1 has a malformed field "status"'])
        self.ask("store:2", "put", {"items": []})
        for code, method, fields in (
            (Code.NOT_FOUND, "GetRun", {"actor": "order:1", "wait_ms": 20_000}),
            (Code.NOT_FOUND, "GetRun", {"actor": "mistyped:1"}),
            (Code.DATA_LOSS, "GetRun", {"actor": "store:1"}),
            (Code.FAILED_PRECONDITION, "GetRun", {"actor": "store:2", "wait_ms": 20_000}),
            (Code.INVALID_ARGUMENT, "GetRun", {"actor": "order"}),
            (Code.INVALID_ARGUMENT, "GetRun", {"actor": "order:1", "wait_ms": 20_001}),
            (Code.FAILED_PRECONDITION, "ListRuns", {"type": "store"}),
            (Code.INVALID_ARGUMENT, "ListRuns", {}),
            (Code.INVALID_ARGUMENT, "ListRuns", {"type": "order", "statuses": [0]}),
            (Code.INVALID_ARGUMENT, "ListRuns", {"type": "order", "page_token": "YQ"}),
        ):
            with self.subTest(method=method, **fields):
                request = getattr(virtual_pb2, method + "Request")(**fields)
                self.assert_refused(code, getattr(self.service, method), request)


class RunAccessTest(RunsCase, HttpsCase):
    def setUp(self) -> None:
        super().setUp()
        self.start()
        self.service = virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel)
        self.ca = self.cert_file("ca.crt")
        hosted = [f"--host={name}:" for name in ("order", "fan", "buggy", "heist", "trip", "store", "shop", "vault")]
        token = self.user("worker", *hosted, "--call=shop:", "--call=vault:", "--call=order:acme/")
        python_worker.start(self, self.n1, SOURCE, TROUPE_TLS_CA=self.ca, TROUPE_TOKEN=token)

    def service_of(self, token: str) -> Any:
        return virtual_pb2_grpc.VirtualActorServiceStub(self.connect(self.n1, token=token))

    def test_a_caller_gets_the_result_and_only_an_inspector_the_other_values(self) -> None:
        token = self.user("caller", "--call=order:")
        caller, inspector = self.service_of(token), self.service_of(self.user("inspector", "--inspect=order:"))
        self.ask("order:1", "start", {"input": {"item": "tea"}})
        self.signal("order:1", "unread", SECRET)
        self.signal("order:1", "approve", "yes")
        self.await_end("order:1")

        whole = self.get("order:1", inspector)
        self.assertEqual(whole, self.get("order:1"))
        self.assertEqual((whole.values_withheld, whole.run.unread_signals[0].value_json), (False, f'"{SECRET}"'))
        whole.values_withheld = True
        whole.run.input_json = whole.run.unread_signals[0].value_json = ""
        for entry in whole.run.entries:
            entry.result_json = ""
        self.assertEqual(self.get("order:1", caller), whole)

        code, _, page = self.https("/api/v1/virtual/run?actor=order:1", token=token)
        self.assertEqual(code, 200)
        self.assertEqual(json.loads(page)["run"]["unread_signals"], [{"name": "unread", "value_json": ""}])
        words = ("--endpoint=" + self.n1.address, "-o", "json", "workflow", "describe", "order", "1", "--wait")
        described = json.loads(self.run_cli(*words, TROUPE_TLS_CA=self.ca, TROUPE_TOKEN=token).stdout)
        self.assertEqual((described["result"], "input" in described), ([{"item": "tea"}, "yes"], False))

    def test_only_an_inspector_gets_the_details_of_errors(self) -> None:
        caller = self.service_of(self.user("caller", "--call=order:", "--call=buggy:", "--call=heist:"))
        self.ask("order:1", "start", {"input": {"outage": SECRET}})
        self.ask("buggy:1", "start", {"input": {"bug": "at once", "secret": SECRET}})
        for caught in False, True:
            self.ask(f"heist:{caught}", "start", {"input": {"caught": caught, "secret": SECRET}})
            self.await_end(f"heist:{caught}")
        node.wait_until("the step has failed", lambda: SECRET in str(self.get("order:1", attempts=True).steps))
        node.wait_until("the function has failed", lambda: self.get("buggy:1").function_error)

        for actor in "order:1", "buggy:1", "heist:False", "heist:True":
            self.assertNotIn(SECRET, str(self.get(actor, caller, attempts=True)))
        self.assertEqual(self.get("order:1", caller, attempts=True).steps[0].error, REDACTED)
        self.assertEqual(self.get("buggy:1", caller).function_error, REDACTED)
        page = caller.ListRuns(virtual_pb2.ListRunsRequest(type="heist"), node.DEADLINE)
        self.assertEqual([run.error.message for run in page.runs], ["internal error", "closed"])
        for workflow in "order", "buggy":
            page = caller.ListRuns(virtual_pb2.ListRunsRequest(type=workflow), node.DEADLINE)
            self.assertEqual([run.stuck_error for run in page.runs], [REDACTED])
        run = self.get("heist:False", caller).run
        self.assertEqual(run.progress_json, '"at the vault"')
        self.assertEqual(run.entries[0].error, Run.Error(code=run.error.code, type="OSError", may_have_run=True))

    def test_a_run_waits_until_its_worker_may_call_its_steps_and_children(self) -> None:
        self.admin(self.n1, "auth", "role", "revoke", "worker", "--call=shop:")
        for child in "acme/1", "other/1":
            self.ask("trip:" + child, "start", {"input": child})
        node.wait_until("the child is started", lambda: self.get("trip:acme/1").run.entries)
        self.ask("order:1", "start", {"input": {}})
        for actor, target in ("trip:other/1", "order:other/1"), ("order:1", "shop:"):
            node.wait_until(f"{actor} is denied", lambda actor=actor: self.get(actor).function_error)
            found = self.get(actor)
            self.assertIn(target, found.function_error)
            self.assertEqual((found.run.status, len(found.run.entries)), (Run.RUNNING, 0))
        self.admin(self.n1, "auth", "role", "grant", "worker", "--call=shop:")
        self.signal("order:1", "approve", "yes")
        self.await_end("order:1")

    def test_a_role_confines_which_runs_are_read(self) -> None:
        self.ask("order:acme/1", "start", {"input": {}})
        get, listing = virtual_pb2.GetRunRequest(actor="order:acme/1"), virtual_pb2.ListRunsRequest(type="order")
        for i, (grant, gets, lists) in enumerate([
            ("--call=order:", True, True),
            ("--inspect=order:", True, True),
            ("--call=order:acme/", True, False),
            ("--inspect=order:acme/", True, False),
            ("--call=order:other/", False, False),
            ("--inspect=shop:", False, False),
            ("--monitor", False, False),
        ]):
            service = self.service_of(self.user(f"user{i}", grant))
            for call, request, allowed in (service.GetRun, get, gets), (service.ListRuns, listing, lists):
                code = call.future(request, node.DEADLINE).code()
                self.assertEqual(code, Code.OK if allowed else Code.PERMISSION_DENIED, (grant, request))


if __name__ == "__main__":
    claims.main()
