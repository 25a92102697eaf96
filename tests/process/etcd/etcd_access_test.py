"""etcd's API with TLS: who reaches which keyspace, and what is audited."""

import subprocess

import claims
import etcd_api
import etcd_users
import grpc
import node
import tls_cluster
from etcd_api import assert_error

DENIED = ("PERMISSION_DENIED", "permission denied")


class EtcdAccessTest(tls_cluster.TlsTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        self.anonymous = etcd_api.connect(self, self.n1, tls=True)

    def token_of_new_user(self, name, *flags):
        self.admin(self.n1, "auth", "user", "add", name, *flags)
        return self.admin(self.n1, "auth", "token", "create", name).strip()

    def test_every_method_needs_a_user_with_a_keyspace(self):
        # The audit log limits the rate of denials, so the caller that it must name comes first.
        callers = [
            (etcd_api.connect(self, self.n1, token=self.token_of_new_user("bob")), DENIED),
            (self.anonymous, ("INVALID_ARGUMENT", "user name is empty")),
            (etcd_api.connect(self, self.n1, token="wrong"), ("UNAUTHENTICATED", "invalid auth token")),
            (etcd_api.connect(self, self.n1, "alice"), DENIED),
        ]
        for client, error in callers:
            for name in etcd_api.METHODS.keys() - {"Authenticate"}:
                call = getattr(client, name)
                with self.subTest(name):
                    if name == "Watch" and error != DENIED:
                        stream = call()
                        stream.send(create_request={"key": b"a"})
                        self.assertEqual(etcd_users.refusal_of_watch(stream), (error[0], "etcdserver: " + error[1]))
                    else:
                        assert_error(self, *error, lambda call=call: next(call()))
        self.n1.await_log('audit denial: user="bob".*/etcdserverpb.*has no keyspace')
        plaintext = etcd_api.connect(self, self.n1)
        for call in (plaintext.Status, plaintext.Authenticate):
            self.assert_refused(grpc.StatusCode.UNAUTHENTICATED, call, says="requires TLS")
        node.wait_until("anybody's health check passes", self.anonymous.healthy)

    def test_the_user_selects_the_keyspace(self):
        self.admin(self.n1, "keyspace", "create", "blue")
        self.admin(self.n1, "auth", "user", "add", "alice", "--keyspace=blue")
        reader = etcd_api.connect(self, self.n1, token=self.token_of_new_user("bob", "--keyspace=blue:read"))
        admin, alice = (etcd_api.connect(self, self.n1, name) for name in ("admin", "alice"))
        watch = reader.watch(**etcd_api.ALL_KEYS)
        admin.Put(key=b"a", value=b"default")
        alice.Put(key=b"b", value=b"blue")
        self.assertEqual(next(watch).events[0].kv.key, b"b")
        self.assertEqual((admin.items(), reader.items()), ({b"a": b"default"}, {b"b": b"blue"}))
        self.assertEqual(reader.MemberList().members[0].clientURLs, ["https://" + self.n1.etcd_address])

        self.assertTrue(reader.Txn(success=[{"request_range": {"key": b"b"}}]).succeeded)
        assert_error(
            self, *DENIED, reader.Txn, failure=[{"request_txn": {"success": [{"request_put": {"key": b"b"}}]}}]
        )
        for call in (
            reader.Put,
            reader.DeleteRange,
            reader.Compact,
            reader.LeaseGrant,
            reader.LeaseRevoke,
            reader.Lock,
            reader.Unlock,
            reader.Campaign,
            reader.Proclaim,
            reader.Resign,
            lambda: next(reader.LeaseKeepAlive()),
        ):
            assert_error(self, *DENIED, call)
        self.n1.await_log('audit denial: user="bob".*KV/Txn.*may not write to the keyspace blue')
        alice.Compact(revision=2)
        self.n1.await_log('audit action: user="alice".*KV/Compact" request="keyspace: blue revision: 2" outcome=OK')

    def test_a_token_is_the_password_of_its_user(self):
        token = self.token_of_new_user("bob", "--keyspace=default")
        login = self.anonymous.Authenticate(name="bob", password=token, metadata=[("token", "an expired one")])
        self.assertEqual(login.token, token)
        for metadata in [("token", token), ("authorization", token), ("authorization", "Bearer " + token)]:
            self.anonymous.Range(key=b"a", metadata=[metadata])
        for name, password in [("bob", "wrong"), ("bob", ""), ("admin", token)]:
            assert_error(
                self,
                "INVALID_ARGUMENT",
                "authentication failed, invalid user ID or password",
                self.anonymous.Authenticate,
                name=name,
                password=password,
            )
        self.n1.await_log("audit denial: .*Auth/Authenticate.*another user")
        self.assertNotIn(token, self.n1.log())

    def test_streams_end_when_their_user_is_deleted_or_gets_another_keyspace(self):
        bob = etcd_api.connect(self, self.n1, token=self.token_of_new_user("bob", "--keyspace=default"))
        carol = etcd_api.connect(self, self.n1, token=self.token_of_new_user("carol", "--role=admin"))
        watch, renewals, moved = bob.watch(key=b"a"), bob.LeaseKeepAlive(), carol.watch(key=b"a")
        renewals.send(ID=1)
        next(renewals)
        self.admin(self.n1, "auth", "user", "remove", "bob")
        self.admin(self.n1, "auth", "user", "grant", "carol", "--keyspace=blue")
        for stream in (watch, renewals):
            assert_error(self, "UNAUTHENTICATED", "invalid auth token", stream.__next__)
        assert_error(self, *DENIED, lambda: next(moved))

    def test_a_deleted_user_leaves_the_queue_and_stops_observing(self):
        admin = etcd_api.connect(self, self.n1, "admin")
        bob = etcd_api.connect(self, self.n1, token=self.token_of_new_user("bob", "--keyspace=default"))
        admin.Campaign(name=b"e")
        waiter, observer = bob.Campaign(name=b"e", future=True), bob.Observe(name=b"e")
        next(observer)
        admin.await_count(2)
        self.admin(self.n1, "auth", "user", "remove", "bob")
        for call in (waiter.result, observer.__next__):
            assert_error(self, "UNAUTHENTICATED", "invalid auth token", call)
        admin.await_count(1)

    def test_any_common_name_can_be_a_user(self):
        for name in ("system:etcd-client", "Etcd Client", "*.db.test"):
            issue = "openssl req -x509 -newkey rsa:2048 -noenc -CA ca.crt -CAkey ca.key -keyout x.key -out x.crt"
            subprocess.run([*issue.split(), "-subj", "/CN=" + name], cwd=self.certs, check=True, capture_output=True)
            client = etcd_api.connect(self, self.n1, "x")
            assert_error(self, *DENIED, client.Put, key=b"a")
            token = self.token_of_new_user(name, "--keyspace=default")
            client.Put(key=b"a")
            self.assertTrue(client.AuthStatus().enabled)
            self.anonymous.Authenticate(name=name, password=token)
            self.admin(self.n1, "auth", "user", "remove", name)

    def test_a_grant_says_that_prefixes_do_not_limit_a_keyspace(self):
        for command, noted in [
            ("role add app --read=app/", False),
            ("role add jobs --call=job:", False),
            ("user add a --role=app --keyspace=default", True),
            ("user add b --role=app", False),
            ("user grant b --keyspace=default", True),
            ("user add c --role=jobs --keyspace=default", False),
            ("user grant c --role=app", True),
            ("role grant jobs --write=jobs/", True),
        ]:
            done = self.run_cli("--endpoint=" + self.n1.address, *self.tls_flags("admin"), "auth", *command.split())
            self.assertEqual("do not limit" in done.stderr, noted, command)


class EtcdTransitionalTest(tls_cluster.TlsTest):
    def test_credentials_in_plaintext_do_not_lead_to_the_default_keyspace(self):
        plaintext = etcd_api.connect(
            self, self.start_tls_node(etcd_api.LISTEN, "--shards=1", "--tls-mode=transitional")
        )
        refused = grpc.StatusCode.UNAUTHENTICATED
        self.assert_refused(refused, plaintext.Authenticate, name="bob", password="secret", says="requires TLS")
        self.assert_refused(refused, plaintext.Put, key=b"a", metadata=[("token", "secret")], says="requires TLS")
        self.assertEqual(plaintext.items(), {})

    def test_a_password_keeps_working_in_plaintext_and_over_tls(self):
        n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1", "--tls-mode=transitional")
        plaintext = etcd_api.connect(self, n1)
        etcd_users.enable_auth(plaintext)
        for client in (plaintext, etcd_api.connect(self, n1, tls=True)):
            assert_error(self, "INVALID_ARGUMENT", "user name is empty", client.Put, key=b"a")
            etcd_users.log_in(client, "root").Put(key=b"a")


if __name__ == "__main__":
    claims.main()
