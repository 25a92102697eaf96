"""A root password on three nodes without TLS, as Bitnami's chart sets it."""

import json

import claims
import etcd_api
import etcd_users
import https_client
import node
from etcd_users import NO_USER, OK, outcome


class RootPasswordTest(node.NodeTest):
    def test_every_node_needs_the_password_until_authentication_is_disabled(self):
        nodes = self.start_cluster(3, [etcd_api.LISTEN, "--shards=1"])
        self.await_copies(nodes[0])
        clients = [etcd_api.connect(self, each) for each in nodes]
        etcd_users.enable_auth(clients[0])
        token = etcd_users.token_of(clients[1], "root")

        def assert_needs_token(member, client):
            self.assertEqual(outcome(client.Range, key=b"a"), NO_USER)
            self.assertEqual(outcome(client.with_token(token).Range, key=b"a"), OK)
            request = (member.etcd_address, "/v3/kv/range", "POST", json.dumps({"key": "YQ=="}))
            self.assertEqual(https_client.plain(*request)[0], 400)
            self.assertEqual(https_client.plain(*request, Authorization=token)[0], 200)

        for member, client in zip(nodes, clients, strict=True):
            assert_needs_token(member, client)

        for member in nodes:
            member.kill()
        for member in nodes:
            member.start(etcd_api.LISTEN, listen=member.address)
        clients = [etcd_api.connect(self, each) for each in nodes]
        for member, client in zip(nodes, clients, strict=True):

            def serves_root(client=client):
                self.assertNotEqual(outcome(client.Range, key=b"a"), OK)
                return outcome(client.with_token(token).Range, key=b"a") == OK

            node.wait_until(f"{member.name} serves again", serves_root)
            assert_needs_token(member, client)

        etcd_users.log_in(clients[2], "root").AuthDisable()
        self.assertEqual([outcome(client.Put, key=b"a") for client in clients], [OK] * 3)


if __name__ == "__main__":
    claims.main()
