"""Each case provokes a problem, runs the commands of its remedy as `troupe status` prints them, and sees it end.

tests/remedy_coverage_test.py checks that no remedy with a command lacks a case.
"""

import contextlib
import ctypes
import ctypes.util
import hashlib
import os
import pathlib
import shutil
import socket
import tarfile
import threading
import time
import types
import urllib.request

import claims
import etcd_api
import etcd_users
import grpc
import node
import openssl_ca
import python_worker
import remedies
import tls_cluster
from troupe.internal.v1.actor_rows_pb2 import ActorHead
from troupe.internal.v1.auth_rows_pb2 import TokenRow, UserRow
from troupe.keyspace.v1 import keyspace_pb2, keyspace_pb2_grpc
from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, kv_pb2
from websocket_client import KV, WebSocket

AUTH_ROW, ACTOR_ROW, DUE_ROW = 1, 2, 3

BOOK = """
@worker.actor("{name}", state=[], schema_version={version})
class Book:
    def add(self, ctx):
        ctx.state.append({entry})

    def misspell(self, ctx):
        ctx.send("bok:a", "add")
"""

ORDER_WORKFLOW = """
@worker.workflow("order")
async def place(flow, _):
    await flow.signal("go")
    return await flow.call("shop.ship")
"""

SHOP_STEPS = """
@worker.steps("shop")
def ship(ctx):
    return "shipped"
"""


def rows(kind, values):
    return [{"kind": kind, "key": key.encode(), "value": value, "version": 1} for key, value in values.items()]


def alter_value(stopped, old, new):
    """Changes a value in a node's state store behind the back of its log."""
    library, error, size = ctypes.CDLL(ctypes.util.find_library("rocksdb")), ctypes.c_char_p(), ctypes.c_size_t()

    def call(name, *arguments):
        function = library["rocksdb_" + name]
        function.restype = ctypes.c_void_p
        result = function(*arguments)
        assert not error.value, error.value
        return ctypes.c_void_p(result)

    db = call("open", call("options_create"), f"{stopped.data_dir}/state".encode(), ctypes.byref(error))
    row = call("create_iterator", db, call("readoptions_create"))
    call("iter_seek", row, b"c", ctypes.c_size_t(1))
    while old not in (value := ctypes.string_at(call("iter_value", row, ctypes.byref(size)), size.value)):
        call("iter_next", row)
    key = call("iter_key", row, ctypes.byref(size))
    value = value.replace(old, new)
    call("put", db, call("writeoptions_create"), key, size, value, ctypes.c_size_t(len(value)), ctypes.byref(error))
    call("iter_destroy", row)
    call("close", db)


class LateBackupTest(remedies.RemedyTest):
    def test_a_continuous_backup_that_has_stopped(self):
        [n1] = self.create_cluster(1, shards=1)
        request = backup_pb2.TrackBackupRequest(repository=1, interval_ms=1000)
        backup_pb2_grpc.BackupServiceStub(n1.channel).TrackBackup(request, timeout=node.DEADLINE)
        with self.remedy("if it was ended on purpose"):
            self.assertGreater(n1.metric("troupe_backup_age_seconds"), 63)
            self.follow()


class LostNodeTest(remedies.RemedyTest):
    def test_a_dead_storage_node(self):
        self.create_cluster(3, shards=2)[2].kill()
        with self.remedy("add a node and run: troupe decommission"):
            self.add_node()
            self.follow()
        self.await_health()
        self.assert_serves()

    def test_a_dead_storage_node_that_the_others_can_replace(self):
        self.create_cluster(4, shards=4)[3].kill()
        with self.remedy("if it is lost for good, run"):
            self.follow()
        self.await_health()

    def test_a_dead_application_node(self):
        self.create_cluster(1, shards=1)
        self.add_node("--storage=off").kill()
        with self.remedy("it holds no replicas"):
            self.follow()
        self.await_health()

    def test_a_dead_application_node_that_the_storage_nodes_no_longer_know(self):
        [n1] = self.create_cluster(1, shards=1)
        witness = self.add_node("--storage=off")
        self.add_node("--storage=off").kill()
        with self.remedy("it holds no replicas", via=witness):
            n1.stop()
            self.restart(n1)
            self.follow(via=witness)
        self.await_health()

    def test_a_node_that_is_missing_since_a_restart(self):
        n1, n2, n3 = self.create_cluster(3, shards=2)
        for each in (n3, n2, n1):
            each.kill()
        self.restart(n1)
        self.restart(n2)
        with self.remedy("add a node and run: troupe decommission"):
            self.add_node()
            self.follow()
        self.await_health()

    def test_under_replicated_shards(self):
        self.create_cluster(4, shards=4)[3].kill()
        with self.remedy("or at once with"):
            self.follow()
        self.await_health()

    def test_replicas_that_catch_up(self):
        self.common_flags += ["--snapshot-rate=1MiB", "--memory=256MiB"]
        self.create_cluster(2, shards=1)
        for _ in range(3):  # the log is truncated, so that new replicas need a snapshot
            self.write({b"%d" % i: os.urandom(1 << 19) for i in range(8)})
        self.add_node()
        with self.remedy("wait for the replicas to catch up"):
            self.assertIn("n3", self.follow())
        self.await_health()

    def test_too_many_dead_nodes_for_automatic_replacement(self):
        lost = self.create_cluster(6, shards=3, zones="abaccc")[3:]
        for each in lost:
            each.kill()
        node.wait_until("all are dead", lambda: list(self.nodes[0].members().values()).count("DEAD") == 3)
        with self.remedy("remove each lost one"):
            command = self.take_command(NODE="{}")
            for each in lost:
                self.execute([word.format(each.name) for word in command])
        self.await_health()
        self.assert_serves()

    def test_a_lost_quorum(self):
        n1, n2, n3 = self.create_cluster(3, shards=2)
        n2.kill()
        n3.kill()
        with self.remedy("if the quorum is lost for good"):
            status = self.execute(["troupe", "status"], codes=(6,))
            self.assertIn("start n2, n3 again", status)
            self.assertNotIn("decommission", status)
            n1.stop()
            command = self.take_command(DIR=n1.data_dir)
            self.assertIn("--yes", self.execute(command))
            self.execute([*command, "--yes"])
            self.restart(n1)
        self.await_health()


class OtherClusterTest(remedies.RemedyTest):
    def bootstrap_in_place_of_a_member(self, name):
        member, lost = self.add_node("--shards=1"), self.add_node()
        lost.kill()
        return member, self.node(name, "other").start("--shards=1", listen=lost.address)

    def establish_in_place_of_a_member(self, name):
        member, stranger = self.bootstrap_in_place_of_a_member(name)
        with self.remedy("troupe-node --keep-cluster=", via=stranger, alternatives=2):
            stranger.stop()
            stranger.start(*self.take_command(1)[1:], listen=stranger.address)
        self.troupe("set", "k", "v", via=stranger)
        return member, stranger

    def give_up_the_standbys(self, member):
        with self.remedy("go on with one copy", via=member):
            self.follow(via=member)

    def test_a_quarantined_node_rejoins(self):
        member, stranger = self.bootstrap_in_place_of_a_member("n2")
        with self.remedy("restart it as `troupe-node --join=", via=stranger, alternatives=2):
            stranger.stop()
            _, join, data_dir = self.take_command(DIRECTORY=self.named("n2").data_dir)
            stranger.data_dir = data_dir.removeprefix("--data-dir=")
            stranger.start(join, listen=stranger.address)
        self.await_health()
        self.assertEqual(member.members(), {"n1": "ALIVE", "n2": "ALIVE"})

    def test_the_old_cluster_forgets_the_node(self):
        member, _ = self.bootstrap_in_place_of_a_member("n2")
        with self.remedy("if not: troupe forget"):
            self.follow()
        self.give_up_the_standbys(member)
        self.troupe("status", via=member)

    def test_a_node_with_another_name_says_which_to_forget(self):
        member, stranger = self.establish_in_place_of_a_member("n7")
        with self.remedy("run in that cluster", via=stranger, alternatives=1):
            self.troupe("get", "k", via=stranger)
            self.follow(via=member)
        self.give_up_the_standbys(member)
        self.await_health()

    def test_the_node_joins_its_old_cluster(self):
        member, stranger = self.establish_in_place_of_a_member("n2")
        with self.remedy("troupe-node --name=", via=stranger, alternatives=1):
            stranger.stop()
            command = self.take_command(1, EMPTY_DIRECTORY=os.path.join(self.directory, "empty"))
            flags = dict(word.split("=") for word in command[1:])
            stranger.name, stranger.data_dir = flags.pop("--name"), flags.pop("--data-dir")
            listen = flags.pop("--listen")
            stranger.start(*map("=".join, flags.items()), listen=listen)
        self.await_health()
        self.assertEqual(member.members(), {"n1": "ALIVE", "n2": "ALIVE"})


class StoreTest(remedies.RemedyTest):
    def test_a_stalled_shard(self):
        n1 = self.start_node("--shards=1", slow_disk=True)
        n1.hold_syncs()
        write = n1.kv.Set.future(kv_pb2.SetRequest(key=b"a"), timeout=node.DEADLINE)
        with self.remedy("check the disks and logs of these shards"):
            self.assertIn("n1", self.follow())
            n1.release_syncs()
        write.result()

    def test_replicas_that_all_differ(self):
        old = self.create_cluster(3, shards=1)
        self.write({b"a": b"original"})
        backup = os.path.join(self.directory, "backup")
        self.troupe("backup", backup)
        self.troupe("verify")
        for each in old[1:]:
            each.stop()
            alter_value(each, b"original", b"wrong " + each.name.encode())
            self.restart(each)
        with self.remedy("no majority of the replicas agrees"):
            self.assertIn("differ", self.follow(codes=(6,)))
            for each in old:
                each.kill()
            self.start_node("--shards=1", name="new")
            self.troupe("restore", backup)
        self.assert_serves()

    def test_an_old_cluster_without_the_quorum_to_raise_its_version(self):
        with tarfile.open("tests/process/formats/large-cluster-8.tgz") as files:
            files.extractall(self.directory)
        n1 = self.add_node(await_ready=False)
        n1.await_log("waiting to raise the version")
        os.chown(os.path.join(n1.data_dir, "NODE"), os.geteuid(), -1)
        with self.remedy("start the other nodes with this release"):
            n1.stop()
            recover = self.take_command(DATA_DIR=n1.data_dir)
            self.assertIn("--yes", self.execute(recover))
            self.execute([*recover, "--yes"])
            self.restart(n1)
        self.assertEqual(self.troupe("get", "churn/00000"), "old\n")

    def test_an_unfinished_upgrade(self):
        with tarfile.open("tests/process/formats/messaging-11.tgz") as files:
            files.extractall(self.directory)
        self.add_node()
        self.add_node()
        n3 = self.add_node()
        self.await_balance()
        n3.kill()
        with self.remedy("in progress; see"):
            self.assertIn("n3", self.follow())
            self.restart(n3)
        with self.remedy("ready to finalize"):
            self.follow()
        self.assertEqual(self.status().cluster_version, node.NEWEST_VERSION)


class SecurityTest(remedies.RemedyTest, tls_cluster.TlsTest):
    def test_plaintext_beyond_loopback(self):
        n1 = self.start_node("--shards=1", "--advertise=127.0.0.1:0", listen="0.0.0.0:0")
        n1.address = n1.address.replace("0.0.0.0", "127.0.0.1")
        with self.remedy("turn on TLS"):
            self.assertIn("--tls-cert", self.follow())
            n1.stop()
            n1.start(*self.tls_flags("n1"), "--advertise=127.0.0.1:0", listen="0.0.0.0:0")
            n1.address = n1.address.replace("0.0.0.0", "127.0.0.1")
            self.cli_flags = self.tls_flags("admin")

    def test_unreadable_roles_tokens_and_users(self):
        n1 = self.start_tls_node("--shards=1")
        self.cli_flags = self.tls_flags("admin")
        damaged = {"{auth}" + key: b"\xff" for key in ("revision", "role/r", "token/0123456789abcdef", "user/u")}
        request = backup_pb2.RestoreSystemRowsRequest(rows=rows(AUTH_ROW, damaged))
        backup_pb2_grpc.BackupServiceStub(n1.channel).RestoreSystemRows(request, timeout=node.DEADLINE)
        with self.remedy("troupe auth role remove"):
            self.follow()
        with self.remedy("troupe auth token revoke"):
            self.follow()
        with self.remedy("troupe auth user remove"):
            self.follow()
        self.assertEqual(list(self.status().warnings), [])


class AdvanceWarningTest(remedies.RemedyTest, tls_cluster.TlsTest):
    def serve(self):
        self.metrics = node.lasting_address()
        self.cli_flags = self.tls_flags("admin")
        return self.start_tls_node("--shards=1", "--metrics-listen=" + self.metrics)

    def age(self, name, extensions):
        ca = types.SimpleNamespace(path=self.cert_file("ca.crt"), key_path=self.cert_file("ca.key"), is_root=True)
        old = openssl_ca.Certificate(self.directory, name, ca, extensions, seconds=600)
        shutil.copy(old.path, self.cert_file(name + ".crt"))
        shutil.copy(old.key_path, self.cert_file(name + ".key"))

    def store_policy(self, to, messages):
        values = {"{auth}" + key: message.SerializeToString() for key, message in messages.items()}
        request = backup_pb2.RestoreSystemRowsRequest(rows=rows(AUTH_ROW, {**values, "{auth}revision": b"1"}))
        backup_pb2_grpc.BackupServiceStub(to.channel).RestoreSystemRows(request, timeout=node.DEADLINE)

    def warns_of(self, subject):
        with urllib.request.urlopen(f"http://{self.metrics}/metrics", timeout=node.DEADLINE) as page:
            return f'troupe_warning_active{{subject="{subject}"}} 1' in page.read().decode()

    def test_the_callers_certificate(self):
        self.age("admin", openssl_ca.CLIENT)
        self.serve()
        self.assertRegex(self.execute(["troupe", "status"]), r"certificates in use expire soon \(admin at .* from 127")
        with self.remedy("give the clients the new files"):
            self.assertTrue(self.warns_of("client certificates"))
            self.follow(DIR=self.certs, USER="admin")
        self.assertFalse(self.warns_of("client certificates"))

    def test_the_certificates_of_the_first_year(self):
        self.age("admin", openssl_ca.CLIENT)
        self.age("n1", openssl_ca.NODE)
        self.serve()
        with self.remedy("no restart is needed"):
            self.assertIn("admin\tuser\trenewed", self.follow(DIR=self.certs, NODE="n1"))
        self.assertNotIn("expire", self.execute(["troupe", "status"]))

    def test_a_token(self):
        n1, file = self.serve(), pathlib.Path(self.directory, "token")
        file.write_text("troupe_" + "0" * 16 + "_" + "1" * 64)
        row = TokenRow(user="bob", sha256=hashlib.sha256(file.read_bytes()).digest(), create_unix_ms=1,
                       expire_unix_ms=int(time.time() + 600) * 1000)
        self.store_policy(n1, {"user/bob": UserRow(roles=["admin"]), "token/" + "0" * 16: row})
        self.admin(n1, "auth", "user", "add", "alice")  # returns once the node has loaded the policy
        self.assertFalse(self.warns_of("tokens"))
        self.cli_flags = ["--tls-ca=" + self.cert_file("ca.crt"), f"--token-file={file}"]
        with self.remedy("give the clients the new token"):
            self.assertTrue(self.warns_of("tokens"))
            file.write_text(self.follow(USER="bob", DURATION="24h").splitlines()[0])

    def test_many_tokens(self):
        n1, row = self.serve(), TokenRow(user="bob", sha256=bytes(32))
        self.store_policy(n1, {"user/bob": UserRow(), **{f"token/{i:016x}": row for i in range(798)}})
        with self.remedy("remove unused tokens"):
            self.assertTrue(self.warns_of("access policy limit"))
            self.admin(n1, "auth", "token", "revoke", self.follow().split()[0])

    def test_many_connections(self):
        self.metrics = node.lasting_address()
        n1 = self.start_node("--shards=1", "--metrics-listen=" + self.metrics, descriptors=400)
        held = []
        for _ in range(40):
            websocket = WebSocket(self, n1.http_address)
            websocket.send({"hello": {}})
            websocket.ok(KV + "Set", {"key": "YQ=="})
            held.append(websocket.socket)
        for _ in range(330 - len(os.listdir(f"/proc/{n1.pid}/fd"))):
            held.append(self.enterContext(socket.create_connection(tuple(n1.address.rsplit(":", 1)))))
        subjects = ("WebSockets limit", "file descriptors limit")
        node.wait_until("both warnings begin", lambda: all(map(self.warns_of, subjects)))
        self.assertIn("the WebSockets are near their limit (40 of 50)", self.execute(["troupe", "status"]))
        for each in held:
            each.close()
        node.wait_until("both warnings end", lambda: not any(map(self.warns_of, subjects)))


class ActorTest(remedies.RemedyTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.add_node("--shards=1")

    def host(self, names=("book",), version=1, entry="1"):
        program = "".join(BOOK.format(name=name, version=version, entry=entry) for name in names)
        return python_worker.start(self, self.n1, program)

    def end(self, worker):
        worker.kill()
        worker.wait()

    def await_state(self, state):
        node.wait_until(state, lambda: f"State\t{state}\n" in self.troupe("actor", "describe", "book:a"))

    def test_backlogs_without_a_worker(self):
        names = ["book", *(f"book{i}" for i in range(5))]
        self.end(self.host(names))
        for name in names:
            self.troupe("tell", name + ":a", "add")
        with self.remedy("` to see them"):
            self.assertIn("book4", self.follow())
            self.host(names[1:])
        with self.remedy("shows the backlog"):
            self.assertIn("book\t", self.follow())
            self.host()
        self.await_state("[1]")

    def test_many_types(self):
        for first in (0, 205):
            self.n1.stop()
            self.restart(self.n1)
            for start in range(first, first + 205, 41):
                self.end(self.host([f"book{i}" for i in range(start, start + 41)]))
            self.assertIn("the actor types of workers are near their limit (205 of 256)", self.troupe("status"))
        with self.remedy("for the types that are no longer used"):
            self.follow(TYPE="book0")
            for i in range(1, 30):
                self.troupe("actor", "forget", f"book{i}")

    def test_a_suspended_actor(self):
        newer = self.host(version=2)
        self.troupe("ask", "book:a", "add")
        self.end(newer)
        older = self.host()
        self.troupe("tell", "book:a", "add")
        with self.remedy("deploy a program that can"):
            self.assertRegex(self.follow(), "book:a.*version")
            self.end(older)
            self.host(version=2)
        self.await_state("[1,1]")

    def test_a_blocked_inbox(self):
        self.host()
        self.troupe("-c", "tell book:a misspell; tell book:a add")
        with self.remedy("troupe actor skip"):
            self.assertRegex(self.follow(), "book:a.*bok")
            self.follow(ID="a")
        self.await_state("[1]")

    def test_a_run_whose_step_has_never_had_a_worker(self):
        python_worker.start(self, self.n1, ORDER_WORKFLOW)
        self.troupe("-c", "workflow start order a; workflow signal order a go true")
        with self.remedy("start the missing worker"):
            self.assertIn("order:a", self.follow())
            self.assertIn("shop", self.follow(ID="a"))
            python_worker.start(self, self.n1, SHOP_STEPS)
        self.assertIn("shipped", self.troupe("workflow", "describe", "order", "a", "--wait"))

    def test_a_step_that_its_groups_worker_lacks(self):
        python_worker.start(self, self.n1, ORDER_WORKFLOW + SHOP_STEPS.replace("ship(", "pack("))
        self.troupe("-c", "workflow start order a; workflow signal order a go")
        with self.remedy("deploy a worker that has the step"):
            self.assertRegex(self.follow(), "shop:order:a.*ship")
            python_worker.start(self, self.n1, SHOP_STEPS)
        self.assertIn("shipped", self.troupe("workflow", "describe", "order", "a", "--wait"))

    def test_a_dead_letter(self):
        faulty = self.host(entry="1 / 0")
        self.troupe("tell", "book:a", "add")
        with self.remedy("troupe actor dead-letters", "troupe actor replay"):
            self.assertIn("division by zero", self.follow())
            self.end(faulty)
            self.host()
            self.follow()
        self.await_state("[1]")

    def test_a_reminder_in_an_unknown_time_zone(self):
        call = {"message": "add", "json": "null"}
        reminder = {"name": "r", "call": call, "cron": "0 0 * * *", "zone": "US/Nowhere", "due_ms": 1000}
        head = ActorHead(due_ms=1000, reminders=[reminder]).SerializeToString()
        stored = rows(ACTOR_ROW, {"h{book:a}": head}) + rows(DUE_ROW, {f"{1000:016x}{{book:a}}": b""})
        self.host(entry='ctx.remind("r", "add", after=3600)')
        request = backup_pb2.RestoreActorRowsRequest(rows=stored)
        backup_pb2_grpc.BackupServiceStub(self.n1.channel).RestoreActorRows(request, timeout=node.DEADLINE)
        with self.remedy("to see the actors"):
            self.assertIn("book:a", self.follow())
            self.troupe("ask", "book:a", "add")


class TopicTest(remedies.RemedyTest):
    def create_topic(self, consumers, messages):
        self.add_node("--shards=1")
        self.troupe("topic", "create", "log", "--max-messages=10")
        self.troupe("-c", ";".join(f"topic read log --consumer=c{i}" for i in range(consumers)))
        self.troupe("topic", "append", "log", *["x"] * messages)

    def test_a_consumer_near_a_retention_limit(self):
        self.create_topic(consumers=1, messages=8)
        with self.remedy("start or speed up the consumer", alternatives=1):
            self.follow(TOPIC="log", LIMIT="100")

    def test_consumers_that_have_lost_messages(self):
        self.create_topic(consumers=6, messages=11)
        with self.remedy("to see the lags"):
            self.assertIn("log", self.follow())
            self.assertIn("1 message that c5 had not read", self.follow(TOPIC="log"))
            self.troupe("-c", ";".join(f"topic read log --consumer=c{i}" for i in range(2, 6)))
        with self.remedy("troupe topic seek", "if it is unused, run"):
            self.follow(TOPIC="log", CONSUMER="c0", POSITION="end")
            self.follow(TOPIC="log", CONSUMER="c1")

    def test_paused_feeds(self):
        self.create_topic(consumers=1, messages=1)
        self.troupe("-c", ";".join(f"topic feed log f{i} --to=book --method=add" for i in range(6)))
        with self.remedy("to see why"):
            self.assertIn("log", self.follow())
            self.assertIn("declared the actor type book", self.follow(TOPIC="log"))
            self.troupe("-c", ";".join(f"topic delete-consumer log f{i}" for i in range(1, 6)))
        with self.remedy("to end the feed, run"):
            self.follow(TOPIC="log", CONSUMER="f0")

    def test_many_consumers(self):
        self.create_topic(consumers=800, messages=1)
        with self.remedy("delete the unused ones with"):
            self.follow(TOPIC="log", CONSUMER="c0")
            # The warning ends below 75% of the limit.
            self.troupe("-c", ";".join(f"topic delete-consumer log c{i}" for i in range(1, 60)))


class KeyspaceTest(remedies.RemedyTest):
    def test_a_keyspace_near_its_quota(self):
        client = etcd_api.connect(self, self.add_node("--shards=1", etcd_api.LISTEN))
        self.troupe("keyspace", "create", "default", "--quota=100kB")
        client.Put(key=b"a", value=bytes(85_000))
        with self.remedy("troupe keyspace set "):
            self.follow()

    def test_only_etcds_port_is_protected(self):
        root = etcd_users.enable_auth(etcd_api.connect(self, self.add_node("--shards=1", etcd_api.LISTEN)))
        with self.remedy("keep those ports behind a firewall"):
            self.assertIn("--tls-ca", self.follow())
            # That help is the remedy's only command. The warning also ends when no port claims to be protected.
            root.AuthDisable()

    def test_a_keyspace_that_an_import_has_left_closed(self):
        stub = keyspace_pb2_grpc.KeyspaceServiceStub(self.add_node("--shards=1").channel)
        stub.CreateKeyspace(keyspace_pb2.CreateKeyspaceRequest(name="a", creation_id=1, loading=True), node.DEADLINE)
        with self.remedy("or give it up"):
            self.follow()


class PlacementWarningTest(remedies.RemedyTest):
    def test_a_forgotten_drain(self):
        self.create_cluster(3, shards=1)
        self.troupe("drain", "n2")
        with self.remedy("after its maintenance"):
            self.follow()

    def test_a_decommission_whose_only_destination_has_died(self):
        self.create_cluster(3, shards=2)
        self.troupe("rebalance", "pause")
        n4 = self.add_node()
        self.await_placement("n4 is admitted", lambda now: "n4" in [each.name for each in now.nodes if each.alive])
        n4.pause()
        self.troupe("decommission", "n3", "--no-wait", via=self.nodes[0])
        with self.remedy("--cancel"):
            self.follow()


class PacingTest(remedies.RemedyTest):
    def test_writes_that_wait_for_a_slow_replica(self):
        self.common_flags += ["--snapshot-rate=1MiB", "--memory=256MiB"]
        nodes = self.create_cluster(2, shards=1)
        self.write({b"%d" % i: os.urandom(1 << 19) for i in range(120)})  # a snapshot transfer of a minute
        stop = threading.Event()

        def write_large_values():
            request = kv_pb2.SetRequest(key=b"large", value=os.urandom(1 << 19))
            while not stop.wait(0.05):
                with contextlib.suppress(grpc.RpcError):  # a write that is held back may run out of time
                    nodes[0].kv.Set(request, timeout=5)

        writer = threading.Thread(target=write_large_values)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        self.add_node()
        with self.remedy("troupe rebalance --pacing=off"):
            metrics = b"".join(each.http("/metrics")[2] for each in nodes)
            self.assertIn(b'troupe_raft_paced_follower{member="n3"} 1', metrics)
            self.follow()
        self.assertIn("Pacing\toff", self.troupe("rebalance", via=nodes[0]))
        self.assertFalse(self.placement(nodes[0]).balanced, "the warning ended only because n3 caught up")


class WaitingSplitTest(remedies.RemedyTest):
    def test_a_paused_split(self):
        self.create_cluster(1, shards=1)
        self.troupe("rebalance", "pause")
        self.troupe("rebalance", "--shards=2")
        with self.remedy("troupe rebalance resume"):
            self.follow()
        self.assertEqual(self.await_balance().shards, 2)


if __name__ == "__main__":
    claims.main()
