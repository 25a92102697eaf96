"""The access check of real nodes, as a stock gRPC client sees it."""

import json
import os
import queue
import signal

import claims
import grpc
import node
import tls_cluster
from google.protobuf import descriptor_pb2
from standard.reflection.v1alpha import reflection_pb2, reflection_pb2_grpc
from troupe.actor.v1 import actor_pb2, actor_pb2_grpc
from troupe.auth.v1 import auth_pb2, auth_pb2_grpc
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2, kv_pb2_grpc

CALCULATOR = os.path.join(node.RUNFILES, "apps/examples/calculator")
Code = grpc.StatusCode
Call = kv_pb2.SessionRequest.Call
Write = kv_pb2.BatchWriteRequest.Write
Txn = kv_pb2.TxnRequest
SECRET = b"a value that only the administrator may see"
INTERNAL = {"/troupe.internal.v1.PeerService/Identify", "/troupe.internal.v1.BootstrapService/Poll",
            *("/troupe.internal.v1.LinkService/" + lane for lane in ("Control", "Raft", "Actors", "Bulk", "Beats"))}


def methods_of(channel):
    """The paths of all methods that the node's reflection lists."""
    def ask(**request):
        stub = reflection_pb2_grpc.ServerReflectionStub(channel)
        return next(stub.ServerReflectionInfo(iter([reflection_pb2.ServerReflectionRequest(**request)])))

    paths = set()
    for listed in ask(list_services="").list_services_response.service:
        for serialized in ask(file_containing_symbol=listed.name).file_descriptor_response.file_descriptor_proto:
            file = descriptor_pb2.FileDescriptorProto.FromString(serialized)
            paths |= {f"/{listed.name}/{method.name}" for service in file.service for method in service.method
                      if f"{file.package}.{service.name}" == listed.name}
    return paths


def outcome_of_empty_request(channel, path):
    call = channel.stream_stream(path)(iter([b""]), timeout=node.DEADLINE)
    try:
        next(call, None)
        return Code.OK
    except grpc.RpcError as error:
        return error.code()
    finally:
        call.cancel()


class Stream:
    """A bidirectional stream that stays open between requests."""

    def __init__(self, test, method):
        self.requests = queue.Queue()
        self.call = method(iter(self.requests.get, None), timeout=node.DEADLINE)
        test.addCleanup(self.requests.put, None)

    def exchange(self, request, field, count):
        """Sends the request, and returns the first `count` results by their IDs."""
        self.requests.put(request)
        results = {}
        while len(results) < count:
            results.update((result.id, result) for result in getattr(next(self.call), field))
        return results


def next_of(method):
    """Makes a method with a stream of responses return the first one."""
    return lambda request, **options: next(method(request, **options))


def step(kind, key, **fields):
    """An operation of a transaction, such as step("Get", b"a")."""
    return Txn.Operation(**{kind.lower(): getattr(Txn, kind)(key=key, **fields)})


def error_code(answer):
    return peer_pb2.StatusDetails.FromString(answer.error).code


class AccessTest(tls_cluster.TlsTest):
    def test_every_rpc_is_denied_unless_a_rule_allows_it(self):
        n1 = self.start_tls_node("--shards=2")
        paths = methods_of(n1.channel) | INTERNAL
        for method in ("ReadShard", "RestoreActorRows", "TrackActorRestore"):
            self.assertIn("/troupe.kv.v1.BackupService/" + method, paths)

        def served(channel, denial):
            return {path.rsplit("/", 1)[1] for path in paths if outcome_of_empty_request(channel, path) not in denial}

        anonymous = [Code.UNAUTHENTICATED, Code.PERMISSION_DENIED]
        with grpc.insecure_channel(n1.address) as plaintext:
            self.assertEqual(served(plaintext, anonymous), {"Check", "Watch"})
            self.assert_refused(Code.UNAUTHENTICATED, kv_pb2_grpc.KvServiceStub(plaintext).Get,
                                kv_pb2.GetRequest(key=b"a"), says="requires TLS")
        self.assertEqual(served(self.connect(n1), anonymous), {"Check", "Watch"})
        # All but the first five pass because their empty requests name no key, lock, actor, topic or pool.
        harmless = {"Check", "Watch", "ServerReflectionInfo", "GetLimits", "WhoAmI",
                    "BatchGet", "BatchWrite", "Session", "Connect", "Txn", "Acquire", "Release", "Observe",
                    "Publish", "Subscribe", "Work", "Host"}
        idle = self.connect(n1, token=self.add_user(n1, "idle"))
        self.assertEqual(served(idle, [Code.PERMISSION_DENIED]), harmless)
        # "Watch" above is that of the health service.
        for channel, code in ((self.connect(n1), Code.UNAUTHENTICATED), (idle, Code.PERMISSION_DENIED)):
            self.assertEqual(outcome_of_empty_request(channel, "/troupe.kv.v1.WatchService/Watch"), code)
        watcher = self.connect(n1, token=self.add_user(n1, "watcher", "--monitor"))
        self.assertEqual(served(watcher, [Code.PERMISSION_DENIED]) - harmless,
                         {"GetStatus", "ListMembers", "GetShardMap", "DescribeNodes", "ListEvents", "GetPlacement",
                          "GetUpgrade", "ListActors", "ListTypes", "ListSubscriptions", "ListTopics", "DescribeTopic",
                          "ListWorkerPools", "ListStatePools", "ListKeyspaces", "GetTrace", "Identify"})

    def test_a_role_confines_every_kind_of_key_call(self):
        n1 = self.start_tls_node("--shards=1")
        self.add_user(n1, "alice", "--read=app/", "--write=app/", "--write=inbox/", "--read=shared/")
        for key in (b"other", b"inbox/1"):
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=SECRET))
        channel = self.connect(n1, "alice")
        kv = kv_pb2_grpc.KvServiceStub(channel)
        who = auth_pb2_grpc.AuthServiceStub(channel).WhoAmI(auth_pb2.WhoAmIRequest())
        self.assertEqual((who.user, who.authenticated_by), ("alice", "certificate"))
        kv.Set(kv_pb2.SetRequest(key=b"app/1", value=b"1"))
        kv.Set(kv_pb2.SetRequest(key=b"inbox/2", value=b"2"))
        self.assertEqual([entry.key for entry in kv.List(kv_pb2.ListRequest(prefix=b"app/")).entries], [b"app/1"])

        allowed = Txn(compare=[Txn.Compare(key=b"shared/{t}", version=0)],
                      success=[step("Put", b"inbox/{t}"), step("Delete", b"inbox/{t}", prefix=True)])
        self.assertEqual(kv.Txn(allowed).results[1].deleted, 1)
        kv.DeleteRange(kv_pb2.DeleteRangeRequest(prefix=b"app/none"))
        kv.DeleteRange(kv_pb2.DeleteRangeRequest(prefix=b"shared/", dry_run=True))

        absent = kv_pb2.Condition(exists=False)
        denied = [
            ("get", kv.Get, kv_pb2.GetRequest(key=b"other")),
            ("get", kv.Get, kv_pb2.GetRequest(key=b"inbox/1")),
            ("set", kv.Set, kv_pb2.SetRequest(key=b"shared/1")),
            ("set", kv.Set, kv_pb2.SetRequest(key=b"inbox/1", condition=absent)),
            ("set", kv.Set, kv_pb2.SetRequest(key=b"inbox/1", return_previous=True)),
            ("delete", kv.Delete, kv_pb2.DeleteRequest(key=b"other")),
            ("delete", kv.Delete, kv_pb2.DeleteRequest(key=b"inbox/1", condition=absent)),
            ("increment", kv.Increment, kv_pb2.IncrementRequest(key=b"inbox/1", by=1)),
            ("set_ttl", kv.SetTtl, kv_pb2.SetTtlRequest(key=b"other", ttl_ms=1)),
            ("batch_get", kv.BatchGet, kv_pb2.BatchGetRequest(keys=[b"app/1", b"other"])),
            ("batch_write", kv.BatchWrite,
             kv_pb2.BatchWriteRequest(writes=[Write(key=b"app/1"), Write(key=b"other")], not_atomic=True)),
            ("batch_write", kv.BatchWrite, kv_pb2.BatchWriteRequest(writes=[Write(key=b"inbox/1", condition=absent)])),
            ("txn", kv.Txn, Txn(compare=[Txn.Compare(key=b"inbox/1", version=0)])),
            ("txn", kv.Txn, Txn(success=[step("Get", b"inbox/1")])),
            ("txn", kv.Txn, Txn(success=[step("Increment", b"inbox/1")])),
            ("txn", kv.Txn, Txn(success=[step("Increment", b"shared/1")])),
            ("txn", kv.Txn, Txn(success=[step("Put", b"app/{t}")], failure=[step("Put", b"shared/{t}")])),
            ("txn", kv.Txn, Txn(success=[step("Delete", b"other")])),
            ("txn", kv.Txn, Txn(success=[step("Delete", b"shared/{t}", prefix=True)])),
            (None, kv.DeleteRange, kv_pb2.DeleteRangeRequest(prefix=b"app")),
            (None, kv.DeleteRange, kv_pb2.DeleteRangeRequest(prefix=b"shared/")),
            (None, kv.DeleteRange, kv_pb2.DeleteRangeRequest(prefix=b"inbox/")),
            (None, kv.DeleteRange, kv_pb2.DeleteRangeRequest(prefix=b"inbox/", dry_run=True)),
            (None, kv.List, kv_pb2.ListRequest(prefix=b"app")),
            (None, lambda request, **options: list(kv.Scan(request, **options)), kv_pb2.ScanRequest()),
        ]
        for _, method, request in denied:
            with self.subTest(request=request):
                error = self.assert_refused(Code.PERMISSION_DENIED, method, request, says="user alice may not")
                self.assertNotIn(SECRET.decode(), repr(error.trailing_metadata()))

        calls = [Call(id=i, **{field: request}) for i, (field, _, request) in enumerate(denied, 1) if field]
        calls.insert(3, Call(id=100, get=kv_pb2.GetRequest(key=b"app/1")))
        answers = Stream(self, kv.Session).exchange(kv_pb2.SessionRequest(calls=calls), "answers", len(calls))
        self.assertEqual(answers.pop(100).get.value, b"1")
        self.assertEqual({error_code(answer) for answer in answers.values()}, {Code.PERMISSION_DENIED.value[0]})
        self.assertEqual({entry.key: (entry.value, entry.ttl_ms) for entry in n1.kv.List(kv_pb2.ListRequest()).entries},
                         {b"app/1": (b"1", 0), b"inbox/1": (SECRET, 0), b"inbox/2": (b"2", 0), b"other": (SECRET, 0)})

    def test_a_repeated_request_id_is_deduplicated_but_reveals_no_other_outcome(self):
        n1 = self.start_tls_node("--shards=1")
        kv = kv_pb2_grpc.KvServiceStub(
            self.connect(n1, token=self.add_user(n1, "bob", "--read=app/", "--write=app/", "--write=inbox/")))
        ids = [kv_pb2.RequestId(client=b"c" * 16, sequence=i, first_unacked=1) for i in (1, 2, 3)]
        n1.kv.Set(kv_pb2.SetRequest(key=b"inbox/1", value=SECRET))
        n1.kv.Set(kv_pb2.SetRequest(key=b"inbox/1", value=SECRET, return_previous=True, request_id=ids[0]))
        kv.SetTtl(kv_pb2.SetTtlRequest(key=b"inbox/1", request_id=ids[1]))
        for key, request_id in ((b"app/1", ids[0]), (b"app/2", ids[1])):
            written = kv.Set(kv_pb2.SetRequest(key=key, return_previous=True, request_id=request_id))
            self.assertFalse(written.previous.exists)
        increment = kv_pb2.IncrementRequest(key=b"app/n", by=1, request_id=ids[2])
        self.assertEqual([kv.Increment(increment).value for _ in range(2)], [1, 1])
        self.admin(n1, "auth", "user", "grant", "bob", "--role=admin")
        self.assertEqual(kv.Increment(increment).value, 1)

    def test_request_ids_of_transactions_leases_and_locks_are_scoped_to_their_user(self):
        n1 = self.start_tls_node("--shards=1")
        users = [self.connect(n1, token=self.add_user(n1, name, "--read=*", "--write=*")) for name in ("bob", "eve")]
        ids = [kv_pb2.RequestId(client=b"c" * 16, sequence=i, first_unacked=1) for i in (1, 2, 3)]
        count = Txn(success=[step("Increment", b"n", by=1)], request_id=ids[0])
        self.assertEqual([kv_pb2_grpc.KvServiceStub(user).Txn(count).results[0].value for user in users * 2],
                         [b"1", b"2", b"1", b"2"])
        grant = coordination_pb2.GrantLeaseRequest(ttl_ms=600_000, request_id=ids[1])
        leases = [coordination_pb2_grpc.LeaseServiceStub(user).Grant(grant).lease for user in users * 2]
        self.assertEqual((leases[2:], len(set(leases))), (leases[:2], 2))
        for ahead, (user, lease) in enumerate(zip(users, leases[:2], strict=True)):
            place = coordination_pb2_grpc.LockServiceStub(user).Acquire(
                coordination_pb2.AcquireLockRequest(name=b"l", lease=lease, request_id=ids[2]), timeout=node.DEADLINE)
            self.assertEqual((place.entry.lease, place.ahead), (lease, ahead))

    def test_a_lease_belongs_to_its_user(self):
        api = coordination_pb2
        n1 = self.start_tls_node("--shards=1")
        bob, eve, boss, reader = (
            coordination_pb2_grpc.LeaseServiceStub(self.connect(n1, token=self.add_user(n1, *user)))
            for user in (("bob", "--write=a"), ("eve", "--write=*"), ("boss", "--admin"), ("reader", "--read=*")))
        admin = coordination_pb2_grpc.LeaseServiceStub(n1.channel)
        grant = api.GrantLeaseRequest(ttl_ms=600_000, owner="eve")
        self.assert_refused(Code.PERMISSION_DENIED, reader.Grant, grant, says="permission to write")
        lease, *_ = (user.Grant(grant).lease for user in (bob, boss, admin))

        def owners(user):
            return sorted(info.owner for info in user.List(api.ListLeasesRequest(owner="bob")).leases)

        everybody = ["admin", "bob", "boss"]
        self.assertEqual([owners(user) for user in (bob, eve, boss, admin)], [["bob"], [], everybody, everybody])
        for owner in ("", "bob"):
            self.assert_refused(Code.NOT_FOUND, eve.KeepAlive, api.KeepLeaseAliveRequest(lease=lease, owner=owner))
            self.assert_refused(Code.NOT_FOUND, eve.Describe, api.DescribeLeaseRequest(lease=lease, owner=owner))
            self.assertFalse(eve.Revoke(api.RevokeLeaseRequest(lease=lease, owner=owner)).revoked)
        self.assertEqual(bob.KeepAlive(api.KeepLeaseAliveRequest(lease=lease, owner="eve")).ttl_ms, 600_000)
        self.assertTrue(admin.Revoke(api.RevokeLeaseRequest(lease=lease, owner="eve")).revoked)

    def test_a_page_token_names_no_lease_of_another_user(self):
        api = coordination_pb2
        n1 = self.start_tls_node("--shards=2")
        admin = coordination_pb2_grpc.LeaseServiceStub(n1.channel)
        bob, eve = (coordination_pb2_grpc.LeaseServiceStub(self.connect(n1, token=self.add_user(n1, name, "--write=*")))
                    for name in ("bob", "eve"))

        def grant(user, count: int) -> list[int]:
            calls = [user.Grant.future(api.GrantLeaseRequest(ttl_ms=600_000)) for _ in range(count)]
            return [call.result(node.DEADLINE).lease for call in calls]

        # Each shard has more than a scan's 1,000 rows.
        others = [lease for _ in range(25) for lease in grant(admin, 100)]
        own = grant(bob, 10)
        for user, expected in ((eve, []), (bob, own), (admin, others + own)):
            listed, request = [], api.ListLeasesRequest()
            while True:
                page = user.List(request, timeout=node.DEADLINE)
                listed += [info.lease for info in page.leases]
                if not page.next_page_token:
                    break
                self.assertIn(int(page.next_page_token.partition(".")[2]), {0, *listed})
                request.page_token = page.next_page_token
            self.assertEqual(sorted(listed), sorted(expected))

    def test_watches_and_locks_need_their_prefix_for_as_long_as_they_wait(self):
        api = coordination_pb2
        n1 = self.start_tls_node("--shards=1")
        token = self.add_user(n1, "bob", "--read=app/", "--write=app/", "--read={seen}", "--write={blind}")
        channel = self.connect(n1, token=token)
        watch = coordination_pb2_grpc.WatchServiceStub(channel).Watch
        locks = coordination_pb2_grpc.LockServiceStub(channel)
        lease = coordination_pb2_grpc.LeaseServiceStub(channel).Grant(api.GrantLeaseRequest(ttl_ms=600_000)).lease
        for request in (api.WatchRequest(key=b"app", prefix=True), api.WatchRequest(key=b"{blind}")):
            self.assert_refused(Code.PERMISSION_DENIED, next_of(watch), request, says="may not read")
        for name in (b"seen", b"blind", b"app/untagged"):
            self.assert_refused(Code.PERMISSION_DENIED, locks.Acquire, api.AcquireLockRequest(name=name, lease=lease))
            self.assert_refused(Code.PERMISSION_DENIED, locks.Release, api.ReleaseLockRequest(name=name, lease=lease))
        self.assert_refused(Code.PERMISSION_DENIED, locks.Observe, api.ObserveLockRequest(name=b"blind"))
        self.assertTrue(locks.Acquire(api.AcquireLockRequest(name=b"app/{l}", lease=lease)).acquired)
        self.assertFalse(locks.Observe(api.ObserveLockRequest(name=b"seen")).HasField("holder"))

        observer = locks.Observe.future(api.ObserveLockRequest(name=b"seen", wait_ms=30_000), timeout=node.DEADLINE)
        lost, kept = (watch(api.WatchRequest(key=key, prefix=True), timeout=node.DEADLINE)
                      for key in (b"{seen}", b"app/"))
        for stream in (lost, kept):
            next(stream)
        self.admin(n1, "auth", "role", "revoke", "bob", "--read={seen}")
        self.assertRaises(grpc.RpcError, list, lost)
        self.assertEqual([lost.code(), observer.code()], 2 * [Code.PERMISSION_DENIED])
        n1.kv.Set(kv_pb2.SetRequest(key=b"app/1"))
        self.assertEqual(next(event for message in kept for event in message.events).key, b"app/1")
        node.wait_until("the denial is audited", lambda: 'operation="/troupe.kv.v1.WatchService/Watch"' in n1.log())

    def test_a_role_confines_actor_calls(self):
        n1 = self.start_tls_node("--shards=1", program=CALCULATOR)
        actors = actor_pb2_grpc.ActorServiceStub(self.connect(n1, token=self.add_user(n1, "bob", "--call=calc*")))
        allowed, denied = (actor_pb2.Call(actor=name, message="GetValue") for name in ("calculator", "bank"))
        self.assertEqual(actors.Ask(allowed, timeout=node.DEADLINE).node, "n1")
        for method in (actors.Ask, actors.Tell):
            self.assert_refused(Code.PERMISSION_DENIED, method, denied, says='may not call the actor "bank"')
        frames = [actor_pb2.ClientFrame(id=1, tell=denied), actor_pb2.ClientFrame(id=2, ask=allowed),
                  actor_pb2.ClientFrame(id=3, ask=denied)]
        results = Stream(self, actors.Connect).exchange(actor_pb2.ClientFrames(frames=frames), "frames", 3)
        self.assertEqual(results[2].reply.node, "n1")
        for failure in (results[1].failure, results[3].failure):
            self.assertEqual((failure.error.reason, failure.error.delivery),
                             (actor_pb2.CallError.DENIED, actor_pb2.CallError.NOT_DELIVERED))

    def test_request_ids_and_idempotency_keys_of_actor_calls_are_scoped_to_their_user(self):
        n1 = self.start_tls_node("--shards=1")
        users = [actor_pb2_grpc.ActorServiceStub(self.connect(n1, token=self.add_user(n1, name, "--call=counter:")))
                 for name in ("bob", "eve")]

        def unary(user, call):
            return int(json.loads(user.Ask(call, timeout=node.DEADLINE).json)["value"])

        def framed(user, call):
            tell, ask = actor_pb2.ClientFrame(id=1, tell=call), actor_pb2.ClientFrame(id=2, ask=call)
            tell.tell.actor += "-told"
            results = Stream(self, user.Connect).exchange(actor_pb2.ClientFrames(frames=[tell, ask]), "frames", 2)
            return int(json.loads(results[2].reply.json)["value"])

        identities = {"request_id": actor_pb2.CallId(client=b"c" * 16, sequence=1, first_unacked=1),
                      "idempotency_key": "k" * 256}
        for field, identity in identities.items():
            call = actor_pb2.Call(actor="counter:" + field, message="Add", json='{"n":1}', **{field: identity})
            self.assertEqual([ask(user, call) for ask in (unary, framed, framed) for user in users], [1, 2] * 3, field)
            self.assertEqual(unary(n1.actors, actor_pb2.Call(actor=call.actor + "-told", message="Get")), 2, field)
        call.idempotency_key += "k"
        self.assert_refused(Code.INVALID_ARGUMENT, users[0].Ask, call, says="256")

    def test_revocation_ends_open_streams_on_another_node_and_is_audited(self):
        n1, n2, _ = self.start_tls_cluster("--shards=2")
        token = self.add_user(n1, "bob", "--read=*", "--call=*")
        token_id = token.split("_")[1]
        for i in range(24):  # more than the buffers between the node and the client hold
            n1.kv.Set(kv_pb2.SetRequest(key=b"%d" % i, value=bytes(1 << 20)))
        channel = self.connect(n2, token=token)
        kv = kv_pb2_grpc.KvServiceStub(channel)
        get = kv_pb2.GetRequest(key=b"0")
        node.wait_until("n2 knows the token", lambda: outcome_of_empty_request(
            channel, "/troupe.kv.v1.KvService/GetLimits") == Code.OK)
        session = Stream(self, kv.Session)
        session.exchange(kv_pb2.SessionRequest(calls=[Call(id=1, get=get)]), "answers", 1)
        connect = Stream(self, actor_pb2_grpc.ActorServiceStub(channel).Connect)
        connect.exchange(actor_pb2.ClientFrames(frames=[actor_pb2.ClientFrame(id=1)]), "frames", 1)
        scan = kv.Scan(kv_pb2.ScanRequest(), timeout=node.DEADLINE)
        next(scan)

        self.assert_refused(Code.INVALID_ARGUMENT, auth_pb2_grpc.AuthServiceStub(n1.channel).RevokeToken,
                            auth_pb2.RevokeTokenRequest(id=token))
        self.admin(n1, "auth", "token", "revoke", token_id)
        for stream in (session.call, connect.call, scan):
            with self.assertRaises(grpc.RpcError) as caught:
                list(stream)
            self.assertEqual(caught.exception.code(), Code.UNAUTHENTICATED)
        self.assert_refused(Code.UNAUTHENTICATED, kv.Get, get, says="revoked")
        node.wait_until("the action is audited", lambda: f'"id: \\"{token_id}\\"" outcome=OK' in n1.log())
        node.wait_until("the denial is audited", lambda: 'audit denial: from="127.0.0.1"' in n2.log())
        for each in self.nodes:
            self.assertNotIn(token.split("_")[2], each.log() + each.output())
        self.assertEqual(n2.stop(signal.SIGTERM)[0], 0)


if __name__ == "__main__":
    claims.main()
