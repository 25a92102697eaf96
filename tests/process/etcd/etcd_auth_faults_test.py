"""etcd's Auth service across nodes, without a quorum, and at the limits that take long to reach."""

import claims
import etcd_api
import etcd_users
import node
from etcd_users import DENIED, OK, assert_concurrent_additions, outcome

NO_LEADER = ("UNAVAILABLE", "etcdserver: no leader")


class NoQuorumTest(node.NodeTest):
    """The member list needs no quorum, so only the check of the caller can refuse it."""

    def setUp(self):
        super().setUp()
        self.n1, self.n2, self.n3 = self.start_cluster(3, [etcd_api.LISTEN, "--shards=1"])
        self.await_copies(self.n1)
        self.anonymous = etcd_api.connect(self, self.n1)
        self.anonymous.Put(key=b"a")

    def test_a_running_node_serves_an_open_port_but_a_restarted_one_serves_nobody(self):
        self.n2.kill()
        self.n3.kill()
        etcd_api.bystander(self).await_expiry(ttl=6)  # outlasts the greatest age of a policy
        self.assertEqual(outcome(self.anonymous.MemberList), OK)

        # It cannot know whether authentication was enabled while it was down.
        self.n1.kill()
        self.n1.start(etcd_api.LISTEN, listen=self.n1.address)
        restarted = etcd_api.connect(self, self.n1)
        self.assertEqual(outcome(restarted.MemberList), NO_LEADER)
        self.assertEqual(outcome(restarted.Range, key=b"a", serializable=True), NO_LEADER)
        self.n2.start(etcd_api.LISTEN, listen=self.n2.address)
        node.wait_until("the port is open again", lambda: outcome(restarted.Range, key=b"a") == OK)

    def test_with_authentication_a_running_or_restarted_node_serves_nobody(self):
        etcd_users.enable_auth(self.anonymous)
        token = etcd_users.token_of(self.anonymous, "root")

        def assert_serves_nobody(client):
            self.assertEqual(outcome(client.with_token(token).MemberList), NO_LEADER)
            self.assertEqual(outcome(client.with_token(token).Range, key=b"a", serializable=True), NO_LEADER)
            self.assertIn(outcome(client.MemberList), (NO_LEADER, etcd_users.NO_USER))
            self.assertEqual(outcome(etcd_users.token_of, client=client, name="root"), NO_LEADER)

        self.n2.kill()
        self.n3.kill()
        node.wait_until("the policy is too old", lambda: outcome(self.anonymous.with_token(token).MemberList) != OK)
        assert_serves_nobody(self.anonymous)
        node.wait_until(
            "status says why", lambda: "etcd's port refuses all" in etcd_users.troupe(self.n1, "status", check=False)
        )

        self.n1.kill()
        self.n1.start(etcd_api.LISTEN, listen=self.n1.address)
        restarted = etcd_api.connect(self, self.n1)
        assert_serves_nobody(restarted)
        self.n2.start(etcd_api.LISTEN, listen=self.n2.address)
        node.wait_until("the token works again", lambda: outcome(restarted.with_token(token).Range, key=b"a") == OK)
        self.assertEqual(outcome(restarted.Range, key=b"a"), etcd_users.NO_USER)


class SeveralNodesTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        nodes = self.start_cluster(3, [etcd_api.LISTEN, "--shards=1"])
        self.await_copies(nodes[0])
        self.clients = [etcd_api.connect(self, each) for each in nodes]
        self.root = etcd_users.enable_auth(self.clients[0])

    def test_every_node_checks_a_leases_keys_and_cancels_the_watches_of_a_lost_range(self):
        etcd_users.add_tenant(self.root, "pg1", READWRITE=b"/pg1/")
        own, foreign = (self.root.LeaseGrant(TTL=600).ID for _ in range(2))
        self.root.Put(key=b"/pg2/a", lease=foreign)
        tenants = [etcd_users.log_in(client, "pg1") for client in self.clients]
        for pg1 in tenants:
            pg1.Put(key=b"/pg1/a", lease=own)
            renewals = pg1.LeaseKeepAlive()
            renewals.send(ID=foreign)
            self.assertEqual(outcome(renewals.__next__), DENIED)
            self.assertEqual(outcome(pg1.Put, key=b"/pg1/a", lease=foreign), DENIED)
            self.assertEqual(outcome(pg1.LeaseTimeToLive, ID=foreign, keys=True), DENIED)
            self.assertEqual(outcome(pg1.LeaseRevoke, ID=foreign), DENIED)
        self.assertEqual(self.root.LeaseTimeToLive(ID=foreign, keys=True).keys, [b"/pg2/a"])

        watches = [pg1.watch(key=b"/pg1/a") for pg1 in tenants]
        self.root.UserRevokeRole(name="pg1", role="pg1")
        for pg1, watch in zip(tenants, watches, strict=True):
            self.assertEqual(etcd_users.refusal_of_watch(watch), DENIED)
            self.assertEqual(outcome(pg1.Range, key=b"/pg1/a"), DENIED)

    def test_concurrent_additions_through_all_nodes_succeed_or_are_refused_without_effect(self):
        roots = [etcd_users.log_in(client, "root") for client in self.clients]
        assert_concurrent_additions(self, roots, hashedPassword=etcd_users.CHEAP_HASH)


class ManyUsersTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.root = etcd_users.enable_auth(etcd_api.connect(self, self.n1))

    def test_concurrent_additions_with_passwords_succeed_or_are_refused_without_effect(self):
        assert_concurrent_additions(self, [self.root], password="pw")

    def test_etcds_users_and_roles_leave_room_for_native_ones(self):
        for i in range(899):  # root is the 900th entry
            self.root.RoleAdd(name=f"role{i}")
        full = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")
        self.assertEqual(outcome(self.root.RoleAdd, name="more"), full)
        self.assertEqual(outcome(self.root.UserAdd, name="more"), full)
        etcd_users.troupe(self.n1, "auth", "user", "add", "operator", "--role=admin")
        self.root.RoleDelete(role="role0")
        self.assertEqual(len(self.root.RoleList().roles), 898)


if __name__ == "__main__":
    claims.main()
