"""Moves data from etcd 3.4 (Debian's) and 3.7 to Troupe, and back. Start it with: ./run gate --only=etcd"""

import contextlib
import json
import pathlib
import re
import time

import claims
import etcd_api
import grpc
import node
import pexpect
import tls_cluster
from cli_jobs import REFUSED
from etcd_api import assert_error
from etcd_logins import ANONYMOUS, DENIED, WRONG_PASSWORD, log_in
from etcd_programs import debian_tool, tool
from etcd_snapshots import IMPORT, SnapshotsTest, contents, fill, put_many, revision
from terminal import Terminal

MIB = 1 << 20
IMPORTED = "note: imported 2 users and 2 roles of etcd\n"
ENABLED = "note: authentication is now enabled on etcd's port\n"


class MigrationTest(SnapshotsTest, tls_cluster.TlsTest):
    find = staticmethod(tool)

    def etcd(self, *restore):
        """The address and a client of a new etcd."""
        address = self.start_etcd(*restore, find=self.find)
        channel = self.enterContext(grpc.insecure_channel(address, [("grpc.max_receive_message_length", -1)]))
        grpc.channel_ready_future(channel).result(4 * node.DEADLINE)
        return address, etcd_api.Client(channel)

    def etcdctl(self, address, *words):
        return self.run_program(self.find("etcdctl"), "--endpoints=" + address, "--command-timeout=120s", *words)

    def save(self, address, *flags):
        self.etcdctl(address, "snapshot", "save", self.file, *flags)


class CasesOfEachVersion:
    def move_in(self, address):
        self.save(address)
        n1, troupe = self.start_single("n1")
        self.troupe(n1, *IMPORT, self.file)
        return n1, troupe

    def move_back(self, source):
        self.save(source.etcd_address)
        # This also runs bbolt's own check of the pages.
        status = json.loads(self.run_program(self.find("etcdutl"), "snapshot", "status", "-w", "json", self.file))
        _, back = self.etcd(self.file)
        self.assertEqual([status["revision"], revision(back)], [revision(etcd_api.connect(self, source))] * 2)
        return back

    def test_keys_revisions_and_leases_move_in_and_back(self):
        address, old = self.etcd()
        fill(old)
        n1, troupe = self.move_in(address)
        for client in (troupe, self.move_back(n1)):
            self.assert_contents(client, contents(old))
            renewals = client.LeaseKeepAlive()
            renewals.send(ID=7)
            self.assertEqual(next(renewals).TTL, 600)
            client.LeaseRevoke(ID=7)
            self.assertEqual(old.items().keys() - client.items().keys(), {b"lock/7"})

    def test_an_empty_store_moves_with_its_revision(self):
        address, old = self.etcd()
        old.Put(key=b"a")
        old.Compact(revision=old.DeleteRange(key=b"a").header.revision, physical=True)
        _, troupe = self.move_in(address)
        self.assertEqual((troupe.items(), revision(troupe)), ({}, 3 + 2**32))
        self.assertEqual(self.move_back(self.start_single("unused")[0]).items(), {})

    def test_watches_resume_in_etcd_or_learn_of_the_compaction(self):
        n1, troupe = self.start_single("n1")
        fill(troupe)
        back, last = self.move_back(n1), revision(troupe)
        self.assert_contents(back, contents(troupe))
        self.assertEqual(next(back.watch(key=b"last", start_revision=last - 1)).compact_revision, last)
        watch = back.watch(**etcd_api.ALL_KEYS, start_revision=last)
        self.assertEqual(
            [(each.type, each.kv.key) for each in next(watch).events], [(etcd_api.pb.Event.DELETE, b"last")]
        )
        back.Put(key=b"many/0000000")
        changed = next(watch).events[0].kv
        self.assertEqual((changed.create_revision, changed.mod_revision, changed.version), (2, last + 1, 3))

    def test_etcd_can_rewrite_a_tree_of_several_levels(self):
        n1, troupe = self.start_single("n1")
        # One leaf each, and one more than two full branches take.
        put_many(troupe, range(241), b"v" * 10_000)
        back = self.move_back(n1)
        for remaining in (240, 100, 0):
            back.DeleteRange(key=b"many/%07d" % remaining, range_end=b"\0")
            back.Compact(revision=revision(back), physical=True)
            self.assertEqual(len(back.items()), remaining)
        back.Defragment()

    def test_the_file_of_a_stopped_member_is_imported_with_a_warning(self):
        address, old = self.etcd()
        fill(old)
        expected = contents(old)
        old.channel.close()
        self.programs[-1].terminate()
        self.programs[-1].wait(node.DEADLINE)
        n1, troupe = self.start_single("n1")
        self.assertIn("no checksum", self.troupe(n1, *IMPORT, f"{self.directory}/etcd-{address}/member/snap/db"))
        self.assert_contents(troupe, expected)

    def protected_etcd(self):
        """Saves an etcd with authentication, where `app` may write /app/ and read /shared. Returns its address."""
        address, old = self.etcd()
        for key in (b"/app/a", b"/shared", b"secret"):
            old.Put(key=key, value=b"1")
        for command in (
            "user add root:root-pw",
            "role add root",
            "user grant-role root root",
            "user add app:app-pw",
            "role add tenant",
            "role grant-permission tenant --prefix readwrite /app/",
            "role grant-permission tenant read /shared",
            "user grant-role app tenant",
            "auth enable",
        ):
            self.etcdctl(address, *command.split())
        self.save(address, "--user=root:root-pw")
        return address

    def assert_imported_users(self, client):
        """`client` is anonymous."""
        assert_error(self, *ANONYMOUS, client.Range, key=b"/app/a")
        assert_error(self, *WRONG_PASSWORD, client.Authenticate, name="app", password="root-pw")
        root, app = log_in(client, "root", "root-pw"), log_in(client, "app", "app-pw")
        self.assertEqual(root.items(), {b"/app/a": b"1", b"/shared": b"1", b"secret": b"1"})
        self.assertEqual(root.UserGet(name="app").roles, ["tenant"])
        self.assertEqual(app.Put(key=b"/app/a", value=b"2", prev_kv=True).prev_kv.value, b"1")
        self.assertEqual(app.Range(key=b"/shared").kvs[0].value, b"1")
        assert_error(self, *DENIED, app.Put, key=b"/shared")
        assert_error(self, *DENIED, app.Range, key=b"secret")
        assert_error(self, *DENIED, app.UserGrantRole, user="app", role="root")

    def test_import_users(self):
        address = self.protected_etcd()
        nodes = self.start_cluster(flags=[etcd_api.LISTEN, "--shards=1"])
        self.await_copies(nodes[0])
        clients = [etcd_api.connect(self, each) for each in nodes]
        output = self.troupe(nodes[0], *IMPORT, self.file)
        # No node may serve the keys before it knows that they are protected.
        for client in reversed(clients):
            assert_error(self, *ANONYMOUS, client.Range, key=b"secret")
        self.assertIn(IMPORTED, output)
        self.assertIn(ENABLED, output)
        for client in clients:
            self.assert_imported_users(client)
            log_in(client, "app", "app-pw").Put(key=b"/app/a", value=b"1")
        for command in ("user list", "role list", "role get tenant"):
            words = ["--user=root:root-pw", *command.split()]
            self.assertEqual(self.etcdctl(nodes[1].etcd_address, *words), self.etcdctl(address, *words))

    def test_users_move_to_nodes_with_tls_unless_they_are_skipped(self):
        self.protected_etcd()
        n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        output = self.troupe(n1, *self.tls_flags("admin"), *IMPORT[:-1], "--keyspace=bare", "--skip-users", self.file)
        self.assertRegex(output, '2 users of etcd: "app", "root"\n.*2 roles of etcd: "root", "tenant"\nOK  3 keys')
        client = etcd_api.connect(self, n1, tls=True)
        assert_error(self, *WRONG_PASSWORD, client.Authenticate, name="app", password="app-pw")
        self.assertIn(IMPORTED, self.troupe(n1, *self.tls_flags("admin"), *IMPORT, self.file))
        self.assert_imported_users(client)

    def test_a_user_whose_name_is_taken_is_named_and_skipped(self):
        self.protected_etcd()
        n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        self.add_user(n1, "app", "--read=native/")
        output = self.troupe(n1, *self.tls_flags("admin"), *IMPORT, self.file)
        self.assertRegex(output, '(?m)^skipped user "?app')
        client = etcd_api.connect(self, n1, tls=True)
        self.assertEqual(len(log_in(client, "root", "root-pw").items()), 3)
        assert_error(self, *WRONG_PASSWORD, client.Authenticate, name="app", password="app-pw")

    def assert_refused_as_unprotected(self, to, *command):
        errors = self.troupe(to, *command, self.file, code=REFUSED)
        self.assertIn("nothing was imported", errors)
        self.assertIn("--allow-unprotected", errors)

    def test_protected_keys_need_access_control_or_a_flag(self):
        self.protected_etcd()
        plain, client = self.start_single("plain")
        self.assert_refused_as_unprotected(plain, *IMPORT[:-1], "--keyspace=other")
        self.assert_refused_as_unprotected(plain, *IMPORT, "--skip-users")
        self.assertIn("--allow-unprotected", self.troupe(plain, *IMPORT[:-1], self.file, code=REFUSED))
        self.assertEqual((client.items(), client.UserList().users, self.troupe(plain, "count")), ({}, [], "0\n"))
        self.assertNotIn("other", self.troupe(plain, "keyspace", "list"))

        output = self.troupe(plain, *IMPORT, "--allow-unprotected", self.file)
        self.assertIn(IMPORTED, output)
        self.assertNotIn(ENABLED, output)
        self.assertEqual((len(client.items()), client.AuthStatus().enabled), (3, False))

    def test_an_import_is_refused_if_no_root_would_remain(self):
        address = self.protected_etcd()
        plain, client = self.start_single("plain")
        # The users of an etcd without authentication take their names in another keyspace.
        protected = self.file.read_bytes()
        self.etcdctl(address, "--user=root:root-pw", "auth", "disable")
        self.save(address)
        self.assertIn(IMPORTED, self.troupe(plain, *IMPORT[:-1], "--keyspace=open", self.file))
        self.file.write_bytes(protected)
        self.assert_refused_as_unprotected(plain, *IMPORT)
        self.assertEqual((client.items(), client.RoleList().roles, client.AuthStatus().enabled), ({}, [], False))

    def test_users_of_an_etcd_without_authentication_wait_until_it_is_enabled(self):
        address = self.protected_etcd()
        self.etcdctl(address, "--user=root:root-pw", "auth", "disable")
        self.save(address)
        plain, client = self.start_single("plain")
        output = self.troupe(plain, *IMPORT, self.file)
        self.assertIn(IMPORTED, output)
        self.assertNotIn(ENABLED, output)
        self.assertEqual(len(client.items()), 3)
        client.AuthEnable()
        self.assert_imported_users(client)


class OldEtcdTest(CasesOfEachVersion, MigrationTest):
    find = staticmethod(debian_tool)


class NewEtcdTest(CasesOfEachVersion, MigrationTest):
    def test_a_bumped_revision_moves_both_ways(self):
        source, client = self.start_single("source")
        fill(client)
        self.save(source.etcd_address)
        address, _ = self.etcd(self.file, "--bump-revision=1000", "--mark-compacted")
        _, troupe = self.move_in(address)
        self.assert_contents(troupe, contents(client))
        self.assertEqual(revision(troupe), revision(client) + 1000 + 2**32)


class ScaleTest(MigrationTest):
    def import_with_progress(self, to):
        """Returns the CLI's peak memory, as of its last report."""
        arguments = ["--endpoint=" + to.address, *IMPORT, str(self.file)]
        cli = self.enterContext(Terminal(node.CLI, arguments, env=node.clean_environment(TERM="xterm"), timeout=120))
        peaks = []
        while cli.expect([r"imported [\d,]+ keys", pexpect.EOF]) == 0:
            with contextlib.suppress(OSError):
                peaks += re.findall(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{cli.pid}/status").read_text())
        self.assertEqual(cli.wait(), 0, cli.before)
        return int(peaks[-1]) << 10

    def test_a_million_keys_move_in_bounded_memory(self):
        address, old = self.etcd()
        for numbers in (range(100_000), range(100_000, 1_000_000)):
            put_many(old, numbers, b"v" * 32, at_once=128)
            self.save(address)
            target, _ = self.start_single(f"n{numbers.stop}", "--memory=256MiB")
            began = time.monotonic()
            cli_bytes = self.import_with_progress(target)
            imported = time.monotonic()
            self.save(target.etcd_address)
            print(f"{numbers.stop} keys: import {imported - began:.1f} s, save {time.monotonic() - imported:.1f} s")
            print(f"peak memory: CLI {cli_bytes // MIB} MiB, node {target.peak_memory() // MIB} MiB")
            self.assertLess(cli_bytes, 128 * MIB)
            self.assertLess(target.peak_memory(), 256 * MIB)
        _, back = self.etcd(self.file)
        self.assertEqual(back.Range(**etcd_api.ALL_KEYS, count_only=True).count, 1_000_000)


if __name__ == "__main__":
    claims.main()
