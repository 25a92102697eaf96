"""A restore leaves no data less protected than it was in the cluster that was backed up."""

import os

import claims
import etcd_api
import etcd_users
import node
import tls_cluster

REFUSED = 5


class RestoreProtectionTest(tls_cluster.TlsTest):
    def setUp(self) -> None:
        super().setUp()
        self.backup = os.path.join(self.directory, "backup")

    def serve(self, name: str) -> node.Node:
        return self.start_node(etcd_api.LISTEN, "--shards=2", name=name)

    def restore(self, at: node.Node, *flags: str, code: int = 0) -> str:
        return self.run_cli("--endpoint=" + at.address, "restore", self.backup, *flags, code=code).stderr

    def back_up_keyspace_with_login(self) -> None:
        source = self.serve("source")
        client = etcd_api.connect(self, source)
        client.Put(key=b"secret", value=b"1")
        etcd_users.enable_auth(client)
        etcd_users.troupe(source, "backup", self.backup)

    def test_a_keyspace_that_needed_a_login_is_not_restored_into_an_open_cluster(self) -> None:
        self.back_up_keyspace_with_login()
        for number, flag in enumerate(("--keyspace=default", "--skip-users")):
            target = self.serve(f"target{number}")
            anonymous = etcd_api.connect(self, target)
            self.assertRegex(self.restore(target, flag, code=REFUSED), "auth enable.*--allow-unprotected")
            self.assertEqual(anonymous.items(), {})
            self.restore(target, flag, "--allow-unprotected")
            self.assertEqual(anonymous.items(), {b"secret": b"1"})

    def test_such_a_keyspace_is_restored_into_a_cluster_that_needs_a_login(self) -> None:
        self.back_up_keyspace_with_login()
        target = self.serve("target")
        anonymous = etcd_api.connect(self, target)
        etcd_users.enable_auth(anonymous)
        self.restore(target, "--keyspace=default")
        self.assertEqual(etcd_users.log_in(anonymous, "root").items(), {b"secret": b"1"})
        self.admin(self.start_tls_node(), "restore", self.backup, "--skip-users")
        self.restore(self.serve("native"), "--skip-users", "--skip-keyspaces")

    def test_the_data_of_a_cluster_that_required_tls_needs_tls_again(self) -> None:
        source = self.start_tls_node("--shards=1")
        self.admin(source, "set", "secret", "1")
        self.admin(source, "keyspace", "create", "blue")
        self.admin(source, "backup", self.backup)
        target = self.serve("open")
        for flags in ((), ("--mix",), ("--keyspace=blue",)):
            self.assertRegex(self.restore(target, *flags, code=REFUSED), "require TLS.*--allow-unprotected")
        self.run_cli("--endpoint=" + target.address, "get", "secret", code=1)
        self.restore(target, "--allow-unprotected")
        self.admin(self.start_tls_node("--shards=1", name="n2"), "restore", self.backup)


if __name__ == "__main__":
    claims.main()
