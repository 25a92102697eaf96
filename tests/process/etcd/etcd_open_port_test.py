"""Who may use etcd's port while it needs no login, and which keyspace they get.

The test runs in a network namespace, so no port is open on the real network."""

import json
import subprocess
import unittest

import claims
import etcd_api
import etcd_users
import grpc
import https_client
import node
import routed_network
import tls_cluster
from etcd_users import DENIED, INVALID_TOKEN, LOGIN_FAILED, NO_USER, OK, outcome, troupe

# Callers at this address of the namespace are not on loopback.
PUBLIC = "10.0.1.1"
EVERYWHERE = "--etcd-listen=0.0.0.0:0"
ONLY_LOOPBACK = "etcd's port serves only callers on loopback"


class StrangersTest(tls_cluster.TlsTest):
    def setUp(self) -> None:
        claims.require_tmpfs()
        super().setUp()
        routed_network.Network(self).add_host(1)

    def start_exposed(self, *flags: str, name: str = "n1") -> node.Node:
        """A node with a port beyond loopback creates no cluster by itself."""
        member = self.node(name)
        init = [node.NODE, "init", "--name=" + name, "--data-dir=" + member.data_dir]
        subprocess.run(init, check=True, capture_output=True, env=node.clean_environment(), timeout=node.DEADLINE)
        return member.start("--shards=1", *flags)

    def address(self, member: node.Node, host: str) -> str:
        return f"{host}:{member.etcd_address.rpartition(':')[2]}"

    def client(self, member: node.Node, host: str) -> etcd_api.Client:
        return etcd_api.Client(self.enterContext(grpc.insecure_channel(self.address(member, host))))

    def assert_only_loopback(self, result: tuple[str, str]) -> None:
        self.assertEqual(result[0], "UNAUTHENTICATED")
        for text in (ONLY_LOOPBACK, "etcdctl auth enable", "--tls-mode=off"):
            self.assertIn(text, result[1])

    def test_until_authentication_is_enabled_only_loopback_is_served(self) -> None:
        n1 = self.start_exposed(EVERYWHERE)
        local, remote = self.client(n1, "127.0.0.1"), self.client(n1, PUBLIC)
        for name in etcd_api.METHODS.keys() - {"Authenticate", "AuthStatus"}:
            for client in (remote, remote.with_token("a token of the old etcd")):
                with self.subTest(name):
                    self.assert_only_loopback(outcome(lambda method: next(method()), method=getattr(client, name)))
        put = ("/v3/kv/put", "POST", json.dumps({"key": "YQ=="}))
        self.assertEqual(https_client.plain(self.address(n1, PUBLIC), *put)[0], 401)
        self.assertEqual(local.items(), {})
        self.assertIn(ONLY_LOOPBACK, " ".join(troupe(n1, "status").split()))
        node.wait_until("probes pass", lambda: https_client.plain(self.address(n1, PUBLIC), "/health")[0] == 200)

        etcd_users.enable_auth(local)
        self.assertEqual(outcome(remote.Put, key=b"a"), NO_USER)
        self.assertEqual(outcome(etcd_users.log_in(remote, "root").Put, key=b"a"), OK)

    def test_disabling_authentication_gives_a_remote_user_no_more_rights_and_keeps_its_watch(self) -> None:
        n1 = self.start_exposed(EVERYWHERE)
        root, remote = etcd_users.enable_auth(self.client(n1, "127.0.0.1")), self.client(n1, PUBLIC)
        etcd_users.add_tenant(root, "app", READWRITE=b"/app/")
        app = etcd_users.log_in(remote, "app")
        watch = app.watch(key=b"/app/k")
        root.AuthDisable()
        self.assert_only_loopback(outcome(remote.Put, key=b"/app/k"))
        self.assertEqual([outcome(app.Put, key=key) for key in (b"/other/k", b"/app/k")], [DENIED, OK])
        self.assertEqual(next(watch).events[0].kv.key, b"/app/k")

    def test_a_port_for_both_families_recognizes_loopback_in_each(self) -> None:
        n1 = self.start_exposed("--etcd-listen=[::]:0")
        for host in ("127.0.0.1", "[::1]"):
            self.assertEqual(outcome(self.client(n1, host).Put, key=b"a"), OK, host)
        self.assert_only_loopback(outcome(self.client(n1, PUBLIC).Put, key=b"a"))

    def test_the_operator_can_admit_anybody_by_naming_a_tls_mode(self) -> None:
        for member in (
            self.start_exposed(EVERYWHERE, *self.tls_flags("n1"), "--tls-mode=transitional"),
            self.start_exposed(EVERYWHERE, "--tls-mode=off", name="plain"),
        ):
            self.assertEqual(outcome(self.client(member, PUBLIC).Put, key=b"a"), OK)


class KeyspaceOfTokenTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.anonymous = etcd_api.connect(self, self.n1)
        troupe(self.n1, "keyspace", "create", "blue")

    def token_of_new_user(self, name: str, *flags: str) -> str:
        troupe(self.n1, "auth", "user", "add", name, *flags)
        return str(troupe(self.n1, "auth", "token", "create", name)).strip()

    def test_a_token_selects_its_users_keyspace_as_a_header_and_as_a_password(self) -> None:
        token = self.token_of_new_user("app", "--keyspace=blue")
        self.anonymous.with_token(token).Put(key=b"a", value=b"blue")
        self.assertEqual(self.anonymous.items(), {})
        logged_in = self.anonymous.with_token(self.anonymous.Authenticate(name="app", password=token).token)
        self.assertEqual(logged_in.items(), {b"a": b"blue"})

    def test_wrong_credentials_of_another_keyspace_do_not_lead_to_the_default_one(self) -> None:
        token = self.token_of_new_user("app", "--keyspace=blue")
        for name, password in [("app", token[:-1]), ("app", token[:-8] + 8 * "0"), ("mistyped", token)]:
            self.assertEqual(outcome(self.anonymous.Authenticate, name=name, password=password), LOGIN_FAILED, name)
        self.assertEqual(outcome(self.anonymous.with_token(self.token_of_new_user("homeless")).Put, key=b"a"), DENIED)
        troupe(self.n1, "auth", "token", "revoke", token)
        self.assertEqual(outcome(self.anonymous.with_token(token).Put, key=b"a"), INVALID_TOKEN)
        self.assertEqual(self.anonymous.items(), {})

    def test_an_administrators_token_creates_the_first_root_in_its_own_keyspace(self) -> None:
        token = self.token_of_new_user("blue-admin", "--role=admin", "--keyspace=blue")
        etcd_users.add_root(self.anonymous.with_token(token), "blue-root")
        self.assertEqual(self.anonymous.UserList().users, [])
        self.assertEqual(etcd_users.log_in(self.anonymous, "blue-root").UserList().users, ["blue-root"])


if __name__ == "__main__":
    try:
        claims.require_tmpfs()
        routed_network.become_router()
        routed_network.ip("link set lo up")
    except unittest.SkipTest:
        pass  # the cases that need the namespace then report the missing privilege
    claims.main()
