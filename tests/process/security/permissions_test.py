"""A permission grants what its name says, and no more."""

import concurrent.futures
import json
import os
import tarfile
from collections.abc import Callable
from typing import Any, TypeVar

import claims
import grpc
import node
from https_client import HttpsCase
from stock_client import OpenStream, Services, hosting, subscribing, working
from troupe.actor.v1 import actor_pb2, host_pb2, virtual_pb2
from troupe.auth.v1 import auth_pb2, auth_pb2_grpc
from troupe.cluster.v1 import placement_pb2, placement_pb2_grpc
from troupe.messaging.v1 import pubsub_pb2, worker_pools_pb2

Code = grpc.StatusCode
Result = host_pb2.InvocationResult
T = TypeVar("T")
SECRET = "hunter2"
USAGE, REFUSED = 2, 5
PERMISSIONS = ("read", "write", "call", "inspect", "publish", "subscribe", "pool", "host", "manage")
RUN = actor_pb2.Call(actor="login:a", message="run")
FAILED_PRECONDITION, INTERNAL = Code.FAILED_PRECONDITION.value[0], Code.INTERNAL.value[0]


class PermissionsCase(HttpsCase):
    def services(self, token: str) -> Services:
        return Services(self.connect(self.n1, token=token))

    def cli(self, token: str, *arguments: str, code: int = 0) -> str:
        flags = ["--endpoint=" + self.n1.address, "--tls-ca=" + self.cert_file("ca.crt")]
        done = self.run_cli(*flags, *arguments, code=code, TROUPE_TOKEN=token)
        return done.stdout + done.stderr


class GrantTest(PermissionsCase):
    def test_a_name_covers_what_is_below_it_and_a_star_covers_its_neighbours(self) -> None:
        self.start()
        grants = ["--call=counter:42", "--read=app", "--write=app", "--publish=news"]
        exact, prefix = self.user("exact", *grants), self.user("prefix", *(grant + "*" for grant in grants))
        for command in ("ask counter:42 Get", "ask counter:42/a Get", "set app 1", "set app/a 1", "list app/",
                        "publish news x", "publish news.eu x"):
            self.cli(exact, *command.split())
        for command in ("ask counter:420 Get", "ask counter:42-a Get", "set apple 1", "get apple", "list app",
                        "publish newsletter x"):
            self.cli(exact, *command.split(), code=REFUSED)
            self.cli(prefix, *command.split())

    def test_an_empty_grant_is_refused(self) -> None:
        self.start()
        service = auth_pb2_grpc.AuthServiceStub(self.n1.channel)
        for name in PERMISSIONS:
            flags = ["--endpoint=" + self.n1.address, *self.tls_flags("admin")]
            refused = self.run_cli(*flags, "auth", "role", "add", "app", f"--{name}=", code=USAGE)
            self.assertIn(f"--{name}='*'", refused.stderr)
            grant = {name: [b"" if name in ("read", "write") else ""]}
            request = auth_pb2.UpdateRoleRequest(name="app", create=True, grant=grant)
            self.assert_refused(Code.INVALID_ARGUMENT, service.UpdateRole, request, says=f"--{name}='*'")
        self.assertNotIn("app", self.admin(self.n1, "auth", "role", "list"))


class InspectTest(PermissionsCase):
    def setUp(self) -> None:
        super().setUp()
        self.start()
        self.root = Services(self.n1.channel)
        opening = hosting("login")
        opening.open.types[0].retry.max_attempts = 1
        self.worker = OpenStream(self, self.root.hosts.Host, opening)
        self.caller = self.user("caller", "--call=login:", "--pool=jobs", "--publish=news", "--monitor")

    def inspector(self) -> str:
        return self.user("inspector", "--call=login:", "--pool=jobs", "--publish=news",
                         "--inspect=login:", "--inspect=troupe.pool:jobs", "--inspect=troupe.topic:news")

    def during(self, call: Callable[[], T], **result: Any) -> T:
        """Makes the call, and answers the worker's next invocation with these fields of its result."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            outcome = pool.submit(call)
            self.invocation = self.worker.next("invocations")[0]
            self.worker.requests.put(host_pb2.HostRequest(results=[Result(id=self.invocation.id, **result)]))
            return outcome.result()

    def errors_of(self, token: str, **turn: Any) -> list[str]:
        """What the user learns of a failed turn through Ask, through Connect and over HTTP."""
        actors = self.services(token).actors
        frames = actor_pb2.ClientFrames(frames=[{"id": 1, "ask": RUN}])
        calls = (lambda: actors.Ask.future(RUN, timeout=node.DEADLINE).details(),
                 lambda: next(actors.Connect(iter([frames]), timeout=node.DEADLINE)).frames[0].failure.message,
                 lambda: json.loads(self.https("/v1/actors/login:a/run", "POST", "1", token=token)[2])["error"])
        return [self.during(call, turns=[turn]).removesuffix("; the message was delivered") for call in calls]

    def test_a_caller_gets_counts_but_no_state_message_or_stored_error(self) -> None:
        self.during(lambda: self.root.actors.Ask(RUN), turns=[{"state_json": json.dumps(SECRET)}])
        tell = actor_pb2.Call(actor="login:a", message="run", json=json.dumps(SECRET))
        self.during(lambda: self.root.actors.Tell(tell), turns=[{"code": INTERNAL, "error": SECRET}])
        idle = virtual_pb2.GetActorStatusRequest(actor="login:a", wait_ms=20_000)
        status = self.services(self.caller).virtual.GetActorStatus(idle)
        self.assertNotIn(SECRET, str(status))
        self.assertTrue(status.redacted and status.exists and status.idle)
        self.assertEqual(status.dead_letter_count, 1)
        self.assertIn("--inspect", status.last_error)
        inspector = self.inspector()
        for command, code in (("status", 0), ("describe", REFUSED), ("dead-letters", REFUSED)):
            shown = self.cli(self.caller, "actor", command, "login:a", code=code)
            self.assertNotIn(SECRET, shown)
            self.assertIn("--inspect", shown)
            self.assertIn(SECRET, self.cli(inspector, "actor", command, "login:a"))
        for token, sees in ((self.caller, False), (inspector, True)):
            body = self.https("/api/v1/virtual/status?actor=login:a", token=token)[2]
            self.assertEqual(SECRET.encode() in body, sees, body)

    def test_a_caller_does_not_learn_why_a_state_is_unreadable(self) -> None:
        self.during(lambda: self.root.actors.Ask(RUN), turns=[{"state_json": "1"}])
        caller = self.services(self.caller)
        error = self.during(lambda: caller.actors.Ask.future(RUN, timeout=node.DEADLINE).details(), state_error=SECRET)
        self.assertIn("suspended", error)
        self.assertNotIn(SECRET, error)
        listing = virtual_pb2.ListVirtualActorsRequest(type="login", sorted=True)
        node.wait_until("the error is stored", lambda: SECRET in str(self.root.virtual.ListVirtualActors(listing)))
        (summary,) = caller.virtual.ListVirtualActors(listing).summaries
        self.assertTrue(summary.suspended)
        self.assertNotIn(SECRET, summary.last_error)

    def test_a_caller_gets_only_the_text_that_the_handler_chose(self) -> None:
        grouped = {"code": FAILED_PRECONDITION, "error": f"[{SECRET}; closed]", "public_error": "closed"}
        self.assertEqual(self.errors_of(self.caller, **grouped), ["closed"] * 3)
        self.assertEqual(self.errors_of(self.inspector(), **grouped), [grouped["error"]] * 3)
        errors = self.errors_of(self.caller, code=FAILED_PRECONDITION, error=SECRET, public_error="")
        self.assertEqual(errors[-1], "internal error in message " + self.invocation.turns[0].message_id)

    def test_the_chosen_text_comes_through_another_node(self) -> None:
        n2 = self.start_tls_node("--join=" + self.n1.address, "--storage=off", name="n2")
        remote = Services(self.connect(n2, token=self.caller))
        status = virtual_pb2.GetActorStatusRequest(actor="login:a")
        node.wait_until("n2 serves", lambda: remote.virtual.GetActorStatus.future(status).code() == Code.OK)
        error = self.during(lambda: remote.actors.Ask.future(RUN, timeout=node.DEADLINE).details(),
                            turns=[{"code": FAILED_PRECONDITION, "error": SECRET, "public_error": "closed"}])
        self.assertEqual(error, "closed; the message was delivered")

    def test_a_retry_gets_no_more_than_the_first_attempt(self) -> None:
        keyed = actor_pb2.Call(actor="login:a", message="run", idempotency_key="k")
        actors = self.services(self.caller).actors

        def ask() -> str:
            return actors.Ask.future(keyed, timeout=node.DEADLINE).details()

        first = self.during(ask, turns=[{"code": FAILED_PRECONDITION, "error": SECRET, "public_error": "closed"}])
        self.assertEqual([first, ask()], ["closed; the message was delivered"] * 2)

    def test_the_causes_are_removed_also_if_a_worker_does_not_send_them_apart(self) -> None:
        self.assertEqual(self.errors_of(self.caller, code=FAILED_PRECONDITION, error="closed, caused by " + SECRET),
                         ["closed"] * 3)
        for error in self.errors_of(self.caller, code=INTERNAL, error=SECRET):
            self.assertRegex(error, r"^internal error in message \S+$")

    def test_a_trace_shows_no_error_to_a_monitor(self) -> None:
        trace_id = "1" * 32
        call = actor_pb2.Call(actor="login:a", message="run", traceparent=f"00-{trace_id}-{'2' * 16}-01")
        self.during(lambda: self.root.actors.Ask.future(call).code(), turns=[{"code": INTERNAL, "error": SECRET}])
        path = "/api/v1/trace?trace_id=" + trace_id
        node.wait_until("the span is recorded", lambda: SECRET.encode() in self.https(path, certificate="admin")[2])
        code, _, body = self.https(path, token=self.caller)
        self.assertEqual(code, 200)
        self.assertNotIn(SECRET.encode(), body)

    def test_the_errors_of_tasks_and_subscribers_need_it_too(self) -> None:
        worker = OpenStream(self, self.root.workers.Work, working("jobs"))
        subscriber = OpenStream(self, self.root.pubsub.Subscribe, subscribing("news"))
        of_types = self.user("of-types", "--pool=jobs", "--publish=news", "--inspect=jobs", "--inspect=news")
        for token, sees in ((self.caller, False), (of_types, False), (self.inspector(), True)):
            user = self.services(token)
            for fields, public in (({"public_error": "closed"}, "closed"), ({}, "internal error")):
                submit = user.workers.Submit.future(worker_pools_pb2.SubmitRequest(pool="jobs", tasks=[{}]))
                result = {"token": worker.next("tasks")[0].token, "code": INTERNAL, "error": SECRET, **fields}
                worker.requests.put(worker_pools_pb2.WorkRequest(results=[result]))
                self.assertEqual(submit.result(node.DEADLINE).results[0].error, SECRET if sees else public)
            request = pubsub_pb2.PublishAckedRequest(message={"topic": "news"}, max_attempts=1)
            publish = user.pubsub.PublishAcked.future(request, timeout=node.DEADLINE)
            ack = {"token": subscriber.next("messages")[0].ack_token, "error": SECRET}
            subscriber.requests.put(pubsub_pb2.SubscribeRequest(acks=[ack]))
            self.assertIn("a subscriber rejected it", publish.details())
            self.assertEqual(SECRET in publish.details(), sees)

    def test_the_grant_for_a_pool_or_a_topic_reads_no_state(self) -> None:
        self.during(lambda: self.root.actors.Ask(RUN), turns=[{"state_json": json.dumps(SECRET)}])
        token = self.user("of-pools", "--inspect=troupe.pool:login", "--inspect=troupe.topic:login")
        for actor in ("login:a", "troupe.topic:login"):
            self.cli(token, "actor", "describe", actor, code=REFUSED)

    def test_a_requester_can_separate_the_public_text_of_an_uncaught_error_with_any_code(self) -> None:
        request = {"actor": "login:b", "method": "run", "reply_method": "run"}
        self.during(lambda: self.root.actors.Ask(RUN), turns=[{"sends": [request]}])
        failure = {"code": FAILED_PRECONDITION, "error": SECRET, "public_error": "", "no_retry": True}
        self.during(lambda: None, turns=[failure])
        (outcome,) = self.worker.next("invocations")[0].turns
        public = "internal error in message " + self.invocation.turns[0].message_id
        self.assertEqual(json.loads(outcome.json)["error"]["message"], f"{public}, caused by {SECRET}")


class OldNode(placement_pb2_grpc.PlacementServiceServicer, auth_pb2_grpc.AuthServiceServicer):
    """Stands for a node of release 0.7, and records the changes of roles."""

    def __init__(self) -> None:
        self.upgrade = placement_pb2.Upgrade(cluster_version=15, newest_version=15)
        self.updates: list[Any] = []

    def GetUpgrade(self, request: Any, context: Any) -> Any:
        return self.upgrade

    def WhoAmI(self, request: Any, context: Any) -> Any:
        return auth_pb2.WhoAmIResponse()

    def UpdateRole(self, request: Any, context: Any) -> Any:
        self.updates.append(request)
        return auth_pb2.Role(name=request.name)


class UpgradeTest(PermissionsCase):
    def test_the_cli_sends_nothing_that_an_old_node_would_misread(self) -> None:
        old, server = OldNode(), grpc.server(concurrent.futures.ThreadPoolExecutor(2))
        placement_pb2_grpc.add_PlacementServiceServicer_to_server(old, server)
        auth_pb2_grpc.add_AuthServiceServicer_to_server(old, server)
        role = [f"--endpoint=127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}", "auth", "role"]
        server.start()
        self.addCleanup(server.stop, None)
        mixed = placement_pb2.Upgrade(cluster_version=15, newest_version=16, nodes=[{"supported_version": 15}])
        for upgrade in (old.upgrade, mixed):
            old.upgrade = upgrade
            for action, flag in (("add", "--call=account:42"), ("grant", "--read=app*"), ("grant", "--write=*"),
                                 ("grant", "--inspect=account:"), ("revoke", "--inspect=account:")):
                self.assertIn("would misread " + flag, self.run_cli(*role, action, "app", flag, code=REFUSED).stderr)
        self.assertEqual(old.updates, [])
        self.run_cli(*role, "add", "app", "--read=app/", "--call=account:")
        self.run_cli(*role, "revoke", "app", "--call=account:42")
        self.assertEqual(len(old.updates), 2)

    def test_call_includes_inspect_until_the_upgrade_is_finalized(self) -> None:
        with tarfile.open(os.path.join(node.RUNFILES, "tests/process/formats/release-0.7.tar.gz")) as files:
            files.extractall(os.path.join(self.directory, "stored"))
        self.n1 = self.node(data_dir=os.path.join(self.directory, "stored/n1")).start(*self.tls_flags("n1"))
        self.assertIn("--call=calculator*", self.admin(self.n1, "auth", "role", "list"))
        loses, keeps = (self.add_user(self.n1, name, "--call=counter:a*") for name in ("loses", "keeps"))
        # A node of release 0.7 would ignore this grant.
        flags = ["--endpoint=" + self.n1.address, *self.tls_flags("admin")]
        refused = self.run_cli(*flags, "auth", "role", "add", "new", "--call=counter:a", code=REFUSED)
        self.assertIn("without a final *", refused.stderr)

        self.assertIn("troupe auth role grant keeps --inspect=counter:a*\n", self.admin(self.n1, "upgrade"))
        self.admin(self.n1, "auth", "role", "grant", "keeps", "--inspect=counter:a*")
        listed = [line.split()[1] for line in self.admin(self.n1, "upgrade").splitlines() if "will lose" in line]
        self.assertEqual(listed, ["app", "loses"])

        def describes(token: str) -> grpc.StatusCode:
            request = virtual_pb2.DescribeActorRequest(actor="counter:ab")
            return self.services(token).virtual.DescribeActor.future(request, timeout=node.DEADLINE).code()

        self.assertEqual([describes(loses), describes(keeps)], [Code.OK, Code.OK])
        self.admin(self.n1, "upgrade", "finalize")
        node.wait_until("the role has lost the permission", lambda: describes(loses) == Code.PERMISSION_DENIED)
        self.assertEqual(describes(keeps), Code.OK)
        self.cli(loses, "ask", "counter:ab", "Get")
        self.assertNotIn("--inspect", self.admin(self.n1, "upgrade"))


if __name__ == "__main__":
    claims.main()
