"""etcd's users on nodes that require TLS: tenants with a prefix each, and the bounds of a root."""

import claims
import etcd_api
import etcd_users
import grpc
import https_client
import node
from etcd_users import DENIED, NO_USER, OK, ROLE_NOT_FOUND, USER_NOT_FOUND, outcome, prefix


class EtcdTenantsTest(https_client.HttpsCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        self.address = self.n1.http_address
        self.anonymous = etcd_api.connect(self, self.n1, tls=True)
        self.administrator = etcd_api.connect(self, self.n1, "admin")
        etcd_users.add_root(self.administrator)
        self.root = etcd_users.log_in(self.anonymous, "root")

    def test_a_tenant_has_its_prefix_and_can_grant_itself_nothing(self):
        self.root.AuthEnable()
        pg1 = etcd_users.add_tenant(self.root, "pg1", READWRITE=b"/pg1/")
        self.root.Put(key=b"/pg2/leader")
        lease = pg1.LeaseGrant(TTL=600).ID
        pg1.Put(key=b"/pg1/leader", lease=lease)
        self.assertEqual(pg1.LeaseTimeToLive(ID=lease, keys=True).keys, [b"/pg1/leader"])
        self.assertEqual([member.name for member in pg1.MemberList().members], ["n1"])
        for call, fields in [
            (pg1.Range, {"key": b"/pg2/leader"}),
            (pg1.UserGrantRole, {"user": "pg1", "role": "root"}),
            (pg1.RoleGrantPermission, {"name": "pg1", "perm": prefix(b"/pg2/")}),
            (pg1.UserChangePassword, {"name": "root", "password": "mine"}),
        ]:
            self.assertEqual(outcome(call, **fields), DENIED)
        self.assertEqual(self.root.DeleteRange(**prefix(b"/pg1/")).deleted, 1)

        self.assertEqual(outcome(self.root.AuthDisable), etcd_users.CANNOT_DISABLE)
        self.assertEqual(outcome(self.anonymous.Range, key=b"/pg2/leader"), NO_USER)

    def test_a_certificate_names_a_tenant_until_its_role_is_deleted(self):
        alice = etcd_api.connect(self, self.n1, "alice")
        self.assertEqual(outcome(self.root.UserGet, name="alice"), USER_NOT_FOUND)
        self.assertEqual(outcome(self.root.RoleGet, role="alice"), ROLE_NOT_FOUND)
        self.root.UserAdd(name="alice", options={"no_password": True})
        self.root.RoleAdd(name="alice")
        etcd_users.grant(self.root, "alice", READWRITE=b"/alice/")
        self.root.UserGrantRole(user="alice", role="alice")

        self.assertEqual([outcome(alice.Put, key=key) for key in (b"/alice/a", b"/bob/a")], [OK, DENIED])
        self.assert_refused(grpc.StatusCode.UNKNOWN, self.anonymous.Authenticate, name="alice", says="no password user")
        native = node.kv_pb2_grpc.KvServiceStub(self.connect(self.n1, "alice"))
        self.assert_refused(grpc.StatusCode.PERMISSION_DENIED, native.Set, node.kv_pb2.SetRequest(key=b"/alice/a"))
        self.root.RoleDelete(role="alice")
        self.assertEqual(outcome(alice.Range, key=b"/alice/a"), DENIED)

    def test_a_root_cannot_see_or_change_a_user_with_native_roles_or_of_another_keyspace(self):
        self.admin(self.n1, "keyspace", "create", "blue")
        self.admin(self.n1, "auth", "user", "add", "operator", "--role=admin", "--keyspace=default")
        self.admin(self.n1, "auth", "user", "add", "neighbour", "--keyspace=blue")
        self.admin(self.n1, "auth", "user", "add", "homeless")
        before = self.admin(self.n1, "-o", "json", "auth", "user", "list")
        self.assertEqual(etcd_users.accounts(self.root), ({"root": ["root"]}, {}))
        for name in ("admin", "operator", "neighbour", "homeless"):
            for call, fields in [
                (self.root.UserGet, {"name": name}),
                (self.root.UserChangePassword, {"name": name, "hashedPassword": etcd_users.CHEAP_HASH}),
                (self.root.UserGrantRole, {"user": name, "role": "root"}),
                (self.root.UserRevokeRole, {"name": name, "role": "admin"}),
                (self.root.UserDelete, {"name": name}),
            ]:
                self.assertEqual(outcome(call, **fields), USER_NOT_FOUND, fields)
            self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, self.root.UserAdd, name=name, says="exists")
        self.assertEqual(outcome(self.root.UserGrantRole, user="root", role="admin"), ROLE_NOT_FOUND)
        self.assertEqual(self.admin(self.n1, "-o", "json", "auth", "user", "list"), before)

    def test_each_keyspace_has_its_own_roles_and_roots(self):
        self.admin(self.n1, "keyspace", "create", "blue")
        self.admin(self.n1, "auth", "user", "add", "alice", "--role=admin", "--keyspace=blue")
        etcd_users.add_root(etcd_api.connect(self, self.n1, "alice"), "blue-root")
        blue_root = etcd_users.log_in(self.anonymous, "blue-root")
        pg1 = etcd_users.add_tenant(self.root, "pg1", READWRITE=b"/pg1/")
        pg1.Put(key=b"/pg1/a")

        self.assertEqual(etcd_users.accounts(blue_root), ({"blue-root": ["root"]}, {}))
        self.assertEqual(blue_root.items(), {})
        blue_root.RoleAdd(name="pg1")
        etcd_users.grant(blue_root, "pg1", READWRITE=b"/pg2/")
        self.assertEqual(outcome(pg1.Put, key=b"/pg2/a"), DENIED)
        blue_root.RoleDelete(role="pg1")
        self.assertEqual(outcome(pg1.Put, key=b"/pg1/a"), OK)
        self.assertEqual(outcome(blue_root.AuthDisable), DENIED)

    def test_the_token_of_a_password_is_refused_on_the_native_ports(self):
        token = etcd_users.token_of(self.anonymous, "root")
        native = node.kv_pb2_grpc.KvServiceStub(self.connect(self.n1, token=token))
        request = node.kv_pb2.GetRequest(key=b"a")
        self.assert_refused(grpc.StatusCode.UNAUTHENTICATED, native.Get, request, says="only on etcd's port")
        for path in ("whoami", "keyspace/keys?keyspace=default"):
            self.assertEqual(self.https("/api/v1/" + path, token=token)[0], 401)

    def test_a_limited_user_cannot_browse_its_keyspace_over_http(self):
        etcd_users.add_tenant(self.root, "pg1", READWRITE=b"/pg1/")
        self.root.Put(key=b"other")
        self.admin(self.n1, "auth", "user", "add", "alice", "--keyspace=default:read")
        token = self.admin(self.n1, "auth", "token", "create", "pg1").strip()
        self.assertEqual(self.https("/api/v1/whoami", token=token)[0], 200)
        for path in ("/api/v1/keyspace/keys?keyspace=default", "/api/v1/keyspace/key?keyspace=default&key=other"):
            self.assertEqual(self.https(path, token=token)[0], 403)
            self.assertEqual(self.https(path, certificate="alice")[0], 200)
        self.assertEqual(outcome(self.anonymous.with_token(token).Range, key=b"other"), DENIED)


if __name__ == "__main__":
    claims.main()
