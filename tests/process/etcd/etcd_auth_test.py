"""etcd's Auth service on one node without TLS: passwords, streams, limits, JSON, and Troupe's own tools."""

import base64
import json
import os
import pathlib
import tarfile

import claims
import etcd_api
import etcd_users
import https_client
import node
from etcd_users import DENIED, INVALID_TOKEN, LOGIN_FAILED, NO_USER, OK, outcome, password_of, troupe
from websocket_client import b64

INVALID = ("INVALID_ARGUMENT", "etcdserver: invalid auth management")
TOO_LARGE = ("INVALID_ARGUMENT", "etcdserver: request is too large")


class AuthCase(node.NodeTest):
    """Has a node with authentication enabled, and the tenant pg1."""

    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.anonymous = etcd_api.connect(self, self.n1)
        self.root = etcd_users.enable_auth(self.anonymous)
        self.pg1 = etcd_users.add_tenant(self.root, "pg1", READWRITE=b"/pg1/")


class PasswordTest(AuthCase):
    def test_a_new_password_or_a_new_user_of_the_same_name_revokes_the_token(self):
        watch = self.pg1.watch(key=b"/pg1/a")
        self.root.UserChangePassword(name="pg1", password="new")
        self.assertEqual(outcome(self.pg1.Put, key=b"/pg1/a"), INVALID_TOKEN)
        self.assertEqual(outcome(watch.__next__), etcd_users.LOGIN_REVOKED)
        self.assertEqual(outcome(self.anonymous.Authenticate, name="pg1", password=password_of("pg1")), LOGIN_FAILED)
        renewed = self.anonymous.with_token(self.anonymous.Authenticate(name="pg1", password="new").token)
        renewed.Put(key=b"/pg1/a")

        self.root.UserDelete(name="pg1")
        self.root.UserAdd(name="pg1", password="new")
        self.assertEqual(outcome(renewed.Status), INVALID_TOKEN)

    def test_setting_the_same_password_changes_nothing(self) -> None:
        self.root.UserAdd(name="hashed", hashedPassword=etcd_users.CHEAP_HASH)
        hashed = self.anonymous.with_token(
            self.anonymous.Authenticate(name="hashed", password=etcd_users.CHEAP_PASSWORD).token
        )
        watch = self.pg1.watch(key=b"/pg1/a")
        self.root.UserChangePassword(name="pg1", password=password_of("pg1"))
        self.root.UserChangePassword(name="hashed", hashedPassword=etcd_users.CHEAP_HASH)
        self.root.UserChangePassword(name="hashed", password=etcd_users.CHEAP_PASSWORD)
        self.assertEqual((outcome(self.pg1.Put, key=b"/pg1/a"), outcome(hashed.Status)), (OK, OK))
        self.assertEqual(next(watch).events[0].kv.key, b"/pg1/a")

    def test_the_cli_revokes_a_token_and_the_password_gives_a_new_one(self) -> None:
        tokens = [etcd_users.token_of(self.anonymous, "pg1")]
        for _ in range(2):
            watch = self.anonymous.with_token(tokens[-1]).watch(key=b"/pg1/a")
            listed = json.loads(troupe(self.n1, "-o", "json", "auth", "token", "list", "pg1"))
            self.assertIsNone(listed["create_time"])
            troupe(self.n1, "auth", "token", "revoke", listed["id"])
            self.assertEqual(outcome(watch.__next__), etcd_users.LOGIN_REVOKED)
            tokens.append(etcd_users.token_of(self.anonymous, "pg1"))
        self.root.UserChangePassword(name="pg1", password=password_of("pg1"))
        self.assertEqual(outcome(self.anonymous.with_token(tokens[-1]).Put, key=b"/pg1/a"), OK)
        # The new ID is no secret, so it must not make an old secret valid.
        current_id = tokens[-1].rpartition("_")[0]
        for old in tokens[:-1]:
            for token in (old, current_id + "_" + old.rpartition("_")[2]):
                self.assertEqual(outcome(self.anonymous.with_token(token).Status), INVALID_TOKEN)

    def test_passwords_are_hashed_at_the_nodes_own_priority(self) -> None:
        def ticks_at_low_priority() -> int:
            # Counted after the thread's name, the fields are: its time in user mode at 11, and its niceness at 16.
            stats = pathlib.Path(f"/proc/{self.n1.pid}/task").glob("*/stat")
            threads = [path.read_text().rpartition(")")[2].split() for path in stats]
            return sum(int(fields[11]) for fields in threads if int(fields[16]) > os.nice(0))

        self.root.UserAdd(name="costly", hashedPassword=etcd_users.COSTLY_HASH)
        before = ticks_at_low_priority()
        self.assertEqual(outcome(self.anonymous.Authenticate, name="costly", password="wrong"), LOGIN_FAILED)
        self.assertLess(ticks_at_low_priority() - before, os.sysconf("SC_CLK_TCK") / 5)

    def test_only_the_users_own_password_logs_in(self):
        self.root.UserAdd(name="hashed", hashedPassword=etcd_users.CHEAP_HASH)
        self.assertTrue(self.anonymous.Authenticate(name="hashed", password=etcd_users.CHEAP_PASSWORD).token)
        for name, password in [
            ("hashed", ""),
            ("hashed", etcd_users.CHEAP_HASH),
            ("hashed", etcd_users.CHEAP_PASSWORD + "\0more"),
            ("hashed", password_of("pg1")),
            ("root", etcd_users.token_of(self.anonymous, "pg1")),
            ("nobody", password_of("pg1")),
            ("admin", ""),
        ]:
            self.assertEqual(outcome(self.anonymous.Authenticate, name=name, password=password), LOGIN_FAILED, name)

    def test_a_login_writes_nothing(self):
        def first_and_second_login_write_nothing():
            for password_hash in (etcd_users.COSTLY_HASH, etcd_users.CHEAP_HASH):  # the node forgets earlier logins
                self.root.UserChangePassword(name="pg1", hashedPassword=password_hash)
            before = self.n1.metric("troupe_log_entries_total")
            for _ in range(2):
                self.anonymous.Authenticate(name="pg1", password=etcd_users.CHEAP_PASSWORD)
            return self.n1.metric("troupe_log_entries_total") == before

        # The node's own writes may spoil an attempt.
        node.wait_until("logins add no log entry", first_and_second_login_write_nothing)

    def test_a_known_client_logs_in_and_works_during_a_flood_of_wrong_passwords(self):
        self.root.UserAdd(name="target", hashedPassword=etcd_users.COSTLY_HASH)
        flooder = etcd_api.connect(self, self.n1)
        flood = [flooder.Authenticate(name="target", password=f"guess {i}", future=True) for i in range(600)]

        def answers():
            return {outcome(call.result) for call in flood if call.done()}

        node.wait_until("the queue of logins is full", lambda: etcd_users.TOO_MANY_REQUESTS in answers())
        returning = etcd_users.log_in(etcd_api.connect(self, self.n1), "pg1")
        returning.Put(key=b"/pg1/a", value=b"1")
        self.assertEqual(self.pg1.Range(key=b"/pg1/a").kvs[0].value, b"1")
        self.assertFalse(all(call.done() for call in flood), "the login waited for the whole queue")
        self.assertLessEqual(answers(), {LOGIN_FAILED, etcd_users.TOO_MANY_REQUESTS})

    def test_no_file_has_a_password_its_hash_or_its_token(self):
        self.root.UserAdd(name="hashed-user", hashedPassword=etcd_users.CHEAP_HASH)
        token = self.anonymous.Authenticate(name="hashed-user", password=etcd_users.CHEAP_PASSWORD).token
        troupe(self.n1, "backup", os.path.join(self.directory, "backup"))
        self.n1.kill()  # leaves the Raft log as it is, which is not compressed
        stored = b"".join(path.read_bytes() for path in pathlib.Path(self.directory).rglob("*") if path.is_file())
        self.assertTrue(b"{auth}user/hashed-user" in stored, "the search cannot see the rows")
        digest = base64.b64decode(etcd_users.CHEAP_HASH)[-31:].decode()  # follows the cost and the salt
        for secret in (password_of("pg1"), etcd_users.CHEAP_PASSWORD, etcd_users.CHEAP_HASH, digest, token[-20:]):
            self.assertFalse(secret.encode() in stored, secret)

    def test_the_audit_log_has_changes_and_failures_but_no_secret(self):
        self.root.UserAdd(name="hashed", hashedPassword=etcd_users.CHEAP_HASH)
        self.root.UserChangePassword(name="hashed", password="a-changed-secret")
        outcome(self.root.UserAdd, name="pg1", password="a-refused-secret")
        outcome(self.pg1.UserAdd, name="x", password="a-denied-secret")
        outcome(self.anonymous.Authenticate, name="a-secret-as-the-name", password="pg1")
        outcome(self.anonymous.Authenticate, name="pg1", password="a-wrong-secret")
        outcome(self.pg1.Put, key=b"/pg2/a")
        for pattern in [
            "audit action: .*Auth/AuthEnable.*outcome=OK",
            'audit action: user="root".*Auth/RoleGrantPermission.*/pg1/.*outcome=OK',
            'audit action: user="root".*Auth/UserChangePassword.*hashed.*outcome=OK',
            'audit action: user="root".*Auth/UserAdd.*pg1.*outcome=FAILED_PRECONDITION',
            'audit denial: user="pg1".*Auth/UserAdd',
            "audit denial: .*Auth/Authenticate.*no user of this name",
            'audit denial: user="pg1".*Auth/Authenticate.*the password is wrong',
            'audit denial: user="pg1".*KV/Put.*/pg2/a',
        ]:
            self.n1.await_log(pattern)
        tokens = [etcd_users.token_of(self.anonymous, name) for name in ("root", "pg1")]
        for secret in ("secret", etcd_users.CHEAP_HASH, "$2a$", "$2b$", *(token[-20:] for token in tokens)):
            self.assertNotIn(secret, self.n1.log() + self.n1.output())


class StreamTest(AuthCase):
    def test_a_refused_watch_is_cancelled_in_order_and_its_stream_goes_on(self):
        stream = self.pg1.Watch()
        keys = [b"/pg1/a", b"/pg2/a", b"/pg1/b", b"/pg2/b"]
        for key in keys:
            stream.send(create_request={"key": key})
        responses = [next(stream) for _ in keys]
        refused = (True, -1, etcd_users.WATCH_DENIED)
        self.assertEqual(
            [(each.canceled, each.watch_id, each.cancel_reason) for each in responses],
            [(False, 0, ""), refused, (False, 1, ""), refused],
        )
        for key in (b"/pg2/a", b"/pg2/b", b"/pg1/b"):
            self.root.Put(key=key)
        self.assertEqual([event.kv.key for event in next(stream).events], [b"/pg1/b"])

    def test_an_open_stream_can_use_a_new_grant(self):
        self.root.Put(key=b"/shared/leased", lease=self.root.LeaseGrant(ID=7, TTL=600).ID)
        watches, renewals = self.pg1.watch(key=b"/pg1/a"), self.pg1.LeaseKeepAlive()
        renewals.send(ID=1)
        next(renewals)
        etcd_users.grant(self.root, "pg1", READWRITE=b"/shared/")
        watches.send(create_request={"key": b"/shared/a"})
        self.assertFalse(next(watches).canceled)
        self.root.Put(key=b"/shared/a")
        self.assertEqual(next(watches).events[0].kv.key, b"/shared/a")
        renewals.send(ID=7)
        self.assertEqual(next(renewals).TTL, 600)

    def test_watches_and_waiting_calls_end_when_their_user_loses_their_range(self):
        pg2 = etcd_users.add_tenant(self.root, "pg2", READ=b"/pg1/")
        self.root.Campaign(name=b"/pg1/e")
        watch, observer = self.pg1.watch(key=b"/pg1/a"), self.pg1.Observe(name=b"/pg1/e")
        waiter, unaffected = self.pg1.Campaign(name=b"/pg1/e", future=True), pg2.watch(key=b"/pg1/a")
        next(observer)
        self.root.await_count(2)
        self.root.RoleRevokePermission(role="pg1", **etcd_users.prefix(b"/pg1/"))
        self.assertEqual(etcd_users.refusal_of_watch(watch), DENIED)
        for call in (observer.__next__, waiter.result):
            self.assertEqual(outcome(call), DENIED)
        self.root.await_count(1)
        self.root.Put(key=b"/pg1/a")
        self.assertEqual(next(unaffected).events[0].kv.key, b"/pg1/a")

    def test_the_loss_of_a_range_cancels_only_its_watches_and_the_stream_goes_on(self) -> None:
        etcd_users.grant(self.root, "pg1", READWRITE=b"/old/")
        stream, renewals = self.pg1.watch(key=b"/pg1/a"), self.pg1.LeaseKeepAlive()
        stream.send(create_request={"key": b"/old/a", "watch_id": 7})
        self.assertFalse(next(stream).canceled)
        own, lost = (self.pg1.LeaseGrant(TTL=600).ID for _ in range(2))
        self.pg1.Put(key=b"/old/leased", lease=lost)

        self.root.RoleRevokePermission(role="pg1", **etcd_users.prefix(b"/old/"))
        cancelled = next(stream)
        self.assertEqual(
            (cancelled.watch_id, cancelled.created, cancelled.canceled, cancelled.cancel_reason),
            (7, False, True, etcd_users.WATCH_DENIED),
        )
        for key in (b"/old/a", b"/pg1/a"):
            self.root.Put(key=key)
        self.assertEqual([event.kv.key for event in next(stream).events], [b"/pg1/a"])
        renewals.send(ID=own)
        self.assertEqual(next(renewals).TTL, 600)
        renewals.send(ID=lost)
        self.assertEqual(outcome(renewals.__next__), DENIED)

    def test_a_watch_that_is_catching_up_gets_whole_responses_and_then_only_its_cancellation(self) -> None:
        etcd_users.grant(self.root, "pg1", READ=b"/old/")
        first = self.root.Put(key=b"/old/a").header.revision
        for _ in range(30):
            self.root.Put(key=b"/old/a", value=bytes(1 << 20))
        stream, witness = self.pg1.watch(key=b"/old/a", start_revision=first), self.pg1.watch(key=b"/old/b")
        self.root.RoleRevokePermission(role="pg1", **etcd_users.prefix(b"/old/"))
        self.assertEqual(etcd_users.refusal_of_watch(witness), DENIED)
        forbidden = self.root.Put(key=b"/old/a").header.revision

        revisions = []
        while not (response := next(stream)).canceled:
            revisions += [event.kv.mod_revision for event in response.events]
        self.assertEqual(revisions, list(range(first, forbidden))[: len(revisions)])
        self.assertEqual(response.cancel_reason, etcd_users.WATCH_DENIED)
        stream.send(create_request={"key": b"/pg1/a"})
        self.assertTrue(next(stream).created)

    def test_a_lock_and_an_observer_outlast_the_loss_of_another_range(self) -> None:
        etcd_users.grant(self.root, "pg1", READWRITE=b"/old/")
        leader = self.root.Campaign(name=b"/pg1/e").leader
        waiter, observer = self.pg1.Lock(name=b"/pg1/e", future=True), self.pg1.Observe(name=b"/pg1/e")
        witness = self.pg1.watch(key=b"/old/a")
        next(observer)
        self.root.await_count(2)
        self.root.RoleRevokePermission(role="pg1", **etcd_users.prefix(b"/old/"))
        self.assertEqual(etcd_users.refusal_of_watch(witness), DENIED)
        self.root.Resign(leader=leader)
        self.assertEqual(next(observer).kv.key, waiter.result().key)

    def test_enabling_authentication_tells_anonymous_streams_to_open_again(self) -> None:
        self.root.AuthDisable()
        self.anonymous.Lock(name=b"job")
        waiter, renewals = self.anonymous.Lock(name=b"job", future=True), self.anonymous.LeaseKeepAlive()
        watches = [each.watch(key=b"a") for each in (self.anonymous, self.anonymous.with_token("of the old etcd"))]
        renewals.send(ID=1)
        next(renewals)
        self.anonymous.await_count(2)
        self.anonymous.AuthEnable()
        for call in (waiter.result, renewals.__next__, *(watch.__next__ for watch in watches)):
            self.assertEqual(outcome(call), etcd_users.LOGIN_NEEDED)

    def test_no_watch_gets_an_event_that_was_written_after_authentication_was_enabled(self) -> None:
        for _ in range(3):
            self.root.AuthDisable()
            watch = self.anonymous.watch(key=b"a")
            self.anonymous.AuthEnable()
            self.root.Put(key=b"a", value=b"secret")
            self.assertEqual(outcome(watch.__next__), etcd_users.LOGIN_NEEDED)

    def test_no_watch_or_observer_gets_what_was_written_after_the_loss_of_its_range(self) -> None:
        leader = self.root.Campaign(name=b"/old/e").leader
        for _ in range(3):
            etcd_users.grant(self.root, "pg1", READ=b"/old/")
            watch, observer = self.pg1.watch(key=b"/old/a"), self.pg1.Observe(name=b"/old/e")
            next(observer)
            self.root.RoleRevokePermission(role="pg1", **etcd_users.prefix(b"/old/"))
            self.root.Put(key=b"/old/a", value=b"secret")
            self.root.Proclaim(leader=leader, value=b"secret")
            self.assertEqual(etcd_users.refusal_of_watch(watch), DENIED)
            self.assertEqual(outcome(observer.__next__), DENIED)

    def test_without_a_valid_login_each_watch_is_created_and_cancelled(self) -> None:
        self.root.UserChangePassword(name="pg1", password="new")
        for client, expected in [(self.pg1, INVALID_TOKEN), (self.anonymous, NO_USER)]:
            stream = client.Watch()
            for _ in range(2):
                stream.send(create_request={"key": b"/pg1/a"})
                response = next(stream)
                self.assertEqual((response.created, response.canceled, response.watch_id), (True, True, -1))
                self.assertEqual(etcd_users.WATCH_REFUSALS[response.cancel_reason], expected)
        self.root.AuthDisable()
        stream.send(create_request={"key": b"/pg1/a"})
        self.assertEqual(outcome(stream.__next__)[0], "UNAVAILABLE")

    def test_streams_without_a_login_are_few_and_small(self) -> None:
        large = self.anonymous.Watch()
        large.send(create_request={"key": bytes(4 << 10)})
        self.assertIn("at most 2048 bytes", outcome(large.__next__)[1])

        oldest, watch = self.anonymous.Watch(), self.pg1.watch(key=b"/pg1/a")
        oldest.send(create_request={"key": b"a"})
        self.assertEqual(etcd_users.refusal_of_watch(oldest), NO_USER)
        # Unlike a Stream, these need no thread each.
        open_stream = self.anonymous.channel.unary_stream("/etcdserverpb.Watch/Watch")
        request = etcd_api.pb.WatchRequest(create_request={"key": b"a"}).SerializeToString()
        for stream in [open_stream(request, timeout=node.DEADLINE) for _ in range(1024)]:
            self.addCleanup(stream.cancel)
        self.assertEqual(outcome(oldest.__next__)[0], "UNAVAILABLE")
        self.pg1.Put(key=b"/pg1/a")
        self.assertEqual(next(watch).events[0].kv.key, b"/pg1/a")


class HeaderTest(AuthCase):
    def test_the_token_outranks_an_authorization_header_in_either_order(self) -> None:
        pg1, root = (etcd_users.token_of(self.anonymous, name) for name in ("pg1", "root"))
        for other in [("authorization", "Bearer of another service"), ("authorization", root), ("token", root)]:
            orders = [[("token", pg1), other]] + ([[other, ("token", pg1)]] if other[0] != "token" else [])
            for metadata in orders:
                outcomes = [outcome(self.anonymous.Put, key=key, metadata=metadata) for key in (b"/pg1/a", b"/pg2/a")]
                self.assertEqual(outcomes, [OK, DENIED], metadata)

    def test_the_gateway_reads_grpc_metadata_headers_in_the_same_order(self) -> None:
        pg1, root = (etcd_users.token_of(self.anonymous, name) for name in ("pg1", "root"))
        for headers in [
            {"Grpc-Metadata-Token": pg1},
            {"Grpc-Metadata-Authorization": pg1},
            {"Grpc-Metadata-Token": pg1, "Authorization": root},
        ]:
            requests = [("/v3/kv/put", "POST", json.dumps({"key": b64(key)})) for key in (b"/pg1/a", b"/pg2/a")]
            codes = [https_client.plain(self.n1.etcd_address, *request, **headers)[0] for request in requests]
            self.assertEqual(codes, [200, 403], headers)


class LimitTest(AuthCase):
    def test_names_ranges_and_passwords_beyond_the_limits_change_nothing(self):
        root = self.root
        before = etcd_users.accounts(root)
        too_long = ("UNKNOWN", "bcrypt: password length exceeds 72 bytes")
        too_costly = b64(base64.b64decode(etcd_users.COSTLY_HASH).replace(b"$14$", b"$31$"))
        for call, fields, expected in [
            (root.UserAdd, {"name": ""}, NO_USER),
            (root.UserAdd, {"name": "x" * 65}, INVALID),
            (root.UserAdd, {"name": "line\nbreak"}, INVALID),
            (root.UserAdd, {"name": "x" * 100_000}, TOO_LARGE),
            (root.UserAdd, {"name": "admin"}, ("FAILED_PRECONDITION", "etcdserver: user name already exists")),
            (root.UserAdd, {"name": "x", "password": "p" * 73}, too_long),
            (root.UserAdd, {"name": "x", "password": "a\0b"}, INVALID),
            (root.UserAdd, {"name": "x", "hashedPassword": "not base64!"}, INVALID),
            (root.UserAdd, {"name": "x", "hashedPassword": b64(b"not bcrypt")}, INVALID),
            (root.UserAdd, {"name": "x", "hashedPassword": too_costly}, INVALID),
            (root.UserChangePassword, {"name": "pg1", "password": "p" * 73}, too_long),
            (root.UserDelete, {"name": "root"}, INVALID),
            (root.UserRevokeRole, {"name": "root", "role": "root"}, INVALID),
            (root.RoleAdd, {"name": ""}, ("INVALID_ARGUMENT", "etcdserver: role name is empty")),
            (root.RoleAdd, {"name": "x" * 65}, INVALID),
            (root.RoleGrantPermission, {"name": "pg1"}, ("INVALID_ARGUMENT", "etcdserver: permission not given")),
            (root.RoleGrantPermission, {"name": "pg1", "perm": {"key": b""}}, INVALID),
            (root.RoleGrantPermission, {"name": "pg1", "perm": {"key": b"b", "range_end": b"a"}}, INVALID),
            (root.RoleGrantPermission, {"name": "pg1", "perm": {"key": b"a", "permType": 7}}, INVALID),
            (root.RoleGrantPermission, {"name": "pg1", "perm": {"key": b"k" * (16 << 10)}}, TOO_LARGE),
        ]:
            self.assertEqual(outcome(call, **fields), expected, str(fields)[:100])
        self.assertEqual(etcd_users.accounts(root), before)
        self.assertEqual(outcome(self.pg1.Put, key=b"/pg1/a"), OK)

        root.UserAdd(name="x" * 64, password="p" * 72)
        self.assertTrue(self.anonymous.Authenticate(name="x" * 64, password="p" * 72).token)

    def test_the_limit_on_ranges_counts_all_roles_of_a_user(self):
        self.root.RoleAdd(name="large")
        self.root.RoleGrantPermission(name="large", perm={"key": b"k" * (16 << 10)})
        self.assertEqual(outcome(self.root.UserGrantRole, user="pg1", role="large"), TOO_LARGE)
        self.assertEqual(self.root.UserGet(name="pg1").roles, ["pg1"])

    def test_concurrent_additions_succeed_or_are_refused_without_effect(self):
        etcd_users.assert_concurrent_additions(self, [self.root], hashedPassword=etcd_users.CHEAP_HASH)


class ToolTest(AuthCase):
    def test_the_cli_lists_and_removes_users_and_roles(self):
        self.assertIn("pg1\tdefault/pg1\t1\tdefault", troupe(self.n1, "auth", "user", "list"))
        self.assertIn("default/pg1\treadwrite /pg1/ /pg10\n", troupe(self.n1, "auth", "role", "list"))

        def listed(kind):
            rows = map(json.loads, troupe(self.n1, "-o", "json", "auth", kind, "list").splitlines())
            return {row["name"]: row for row in rows}

        self.assertEqual(listed("user")["pg1"]["etcd"], {"roles": ["pg1"], "limited": True, "has_password": True})
        self.assertEqual(
            listed("role")["default/pg1"]["etcd_permissions"],
            [{"key_base64": b64(b"/pg1/"), "range_end_base64": b64(b"/pg10"), "read": True, "write": True}],
        )

        troupe(self.n1, "auth", "role", "remove", "default/pg1")
        self.assertEqual(outcome(self.pg1.Put, key=b"/pg1/a"), DENIED)
        self.assertEqual(etcd_users.accounts(self.root), ({"root": ["root"], "pg1": []}, {}))
        troupe(self.n1, "auth", "user", "remove", "pg1")
        self.assertEqual(outcome(self.pg1.Status), INVALID_TOKEN)
        self.assertEqual((set(listed("user")), set(listed("role"))), ({"admin", "root"}, {"admin", "monitor"}))

    def test_an_administrators_token_disables_authentication_when_no_root_is_left(self):
        troupe(self.n1, "auth", "user", "remove", "root")
        self.assertEqual(outcome(self.anonymous.Put, key=b"a"), NO_USER)
        troupe(self.n1, "auth", "user", "add", "rescuer", "--role=admin")
        self.anonymous.with_token(troupe(self.n1, "auth", "token", "create", "rescuer").strip()).AuthDisable()
        self.assertEqual(outcome(self.anonymous.Put, key=b"a"), OK)

    def test_a_backup_keeps_passwords_roles_and_the_enabled_state(self):
        self.pg1.Put(key=b"/pg1/a", value=b"1")
        backup = os.path.join(self.directory, "backup")
        troupe(self.n1, "backup", backup)
        restored = self.start_node(etcd_api.LISTEN, "--shards=1", name="restored")
        troupe(restored, "restore", backup)

        anonymous = etcd_api.connect(self, restored)
        self.assertEqual(outcome(anonymous.Range, key=b"/pg1/a"), NO_USER)
        pg1 = etcd_users.log_in(anonymous, "pg1")
        self.assertEqual(pg1.Range(key=b"/pg1/a").kvs[0].value, b"1")
        self.assertEqual(outcome(pg1.Range, key=b"/pg2/a"), DENIED)
        self.assertEqual(etcd_users.accounts(etcd_users.log_in(anonymous, "root")), etcd_users.accounts(self.root))


class JsonTest(node.NodeTest):
    def post(self, path, status=200, token=None, **body):
        headers = {"Authorization": token} if token else {}
        code, _, text = https_client.plain(self.n1.etcd_address, "/v3/" + path, "POST", json.dumps(body), **headers)
        self.assertEqual(code, status, text)
        return json.loads(text)

    def test_every_auth_method_has_a_route_that_needs_a_root(self):
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.assertEqual(self.post("auth/enable", 400)["message"], "etcdserver: root user does not exist")
        for name in ("root", "other"):
            self.post("auth/user/add", name=name, password="pw")
        self.assertEqual(self.post("auth/enable", 400)["message"], "etcdserver: root user does not have root role")
        self.post("auth/user/grant", user="root", role="root")
        self.post("auth/enable")
        self.assertTrue(self.post("auth/status")["enabled"])
        self.assertEqual(self.post("auth/authenticate", 400, name="root", password="no")["message"], LOGIN_FAILED[1])
        root, other = (self.post("auth/authenticate", name=name, password="pw")["token"] for name in ("root", "other"))

        def as_root(path, **body):
            self.assertEqual(self.post("auth/" + path, 400, **body)["message"], NO_USER[1])
            self.assertEqual(self.post("auth/" + path, 403, other, **body)["message"], DENIED[1])
            return self.post("auth/" + path, token=root, **body)

        keys = {"key": b64(b"/pg1/"), "range_end": b64(b"/pg10")}
        as_root("role/add", name="pg1")
        as_root("role/grant", name="pg1", perm={"permType": "READWRITE", **keys})
        as_root("user/add", name="pg1", hashedPassword=etcd_users.CHEAP_HASH)
        as_root("user/grant", user="pg1", role="pg1")
        as_root("user/changepw", name="pg1", password="new")
        self.assertEqual(as_root("role/get", role="pg1")["perm"], [{"permType": "READWRITE", **keys}])
        self.assertEqual(as_root("role/list")["roles"], ["pg1"])
        self.assertEqual(as_root("user/get", name="pg1")["roles"], ["pg1"])
        self.assertEqual(as_root("user/list")["users"], ["other", "pg1", "root"])
        pg1 = self.post("auth/authenticate", name="pg1", password="new")["token"]
        self.post("kv/put", token=pg1, key=b64(b"/pg1/a"))
        self.post("kv/put", 403, pg1, key=b64(b"/pg2/a"))

        as_root("role/revoke", role="pg1", **keys)
        self.assertNotIn("perm", as_root("role/get", role="pg1"))
        as_root("user/revoke", name="pg1", role="pg1")
        self.assertNotIn("roles", as_root("user/get", name="pg1"))
        as_root("role/delete", role="pg1")
        self.assertNotIn("roles", as_root("role/list"))
        as_root("user/delete", name="pg1")
        self.post("kv/put", 401, pg1, key=b64(b"/pg1/a"))
        as_root("enable")
        as_root("disable")
        self.post("kv/put", key=b64(b"/pg2/a"))


class UpgradeTest(node.NodeTest):
    def test_a_directory_from_before_etcd_users_takes_them_without_finalizing(self):
        with tarfile.open(os.path.join(node.RUNFILES, "tests/process/formats/14.tar.gz")) as files:
            files.extractall(self.directory)
        n1 = self.start_node(etcd_api.LISTEN)
        etcd = etcd_api.connect(self, n1)
        node.wait_until("the port serves", lambda: outcome(etcd.Put, key=b"a") == OK)
        etcd.RoleAdd(name="pg1")
        root = etcd_users.enable_auth(etcd)
        self.assertEqual(outcome(etcd.Put, key=b"a"), NO_USER)

        # Release 0.7 would not know the token that follows a revoked one.
        token = etcd_users.token_of(etcd, "root")
        troupe(n1, "auth", "token", "revoke", token, check=False)
        self.assertEqual(outcome(root.Put, key=b"a"), OK)
        troupe(n1, "upgrade", "finalize")
        troupe(n1, "auth", "token", "revoke", token)
        self.assertEqual(outcome(root.Put, key=b"a"), INVALID_TOKEN)


if __name__ == "__main__":
    claims.main()
