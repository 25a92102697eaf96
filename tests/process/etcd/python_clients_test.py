"""Patroni with Debian's PostgreSQL, and the libraries aetcd and etcd3gw, against three nodes."""

import contextlib
import glob
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile

import claims
import etcd_api
import node
import ports
from etcd_api import assert_error
from etcd_logins import ANONYMOUS, DENIED, log_in, logs_in
from etcd_programs import debian_tool
from etcd_snapshots import IMPORT, SnapshotsTest

# A virtual environment with requirements.txt.
VENV = os.environ["ETCD_PYTHON_CLIENTS"]
POSTGRES = os.path.dirname(max(glob.glob("/usr/lib/postgresql/*/bin/postgres")))
TTL = 20  # the least that Patroni allows
PATIENCE = 180
LEADER_KEY = b"/service/shop/leader"
LOGIN = {"username": "shop", "password": "shop-pw"}
# As Pigsty does.
ADD_TENANT = [
    "user add root:root-pw",
    "user grant-role root root",
    "role add shop",
    "role grant-permission shop --prefix readwrite /service/shop/",
    "user add shop:shop-pw",
    "user grant-role shop shop",
    "auth enable",
]

# PostgreSQL does not run as root.
NOBODY = pwd.getpwnam("nobody")
UNPRIVILEGED = {"user": NOBODY.pw_uid, "group": NOBODY.pw_gid, "extra_groups": []} if os.getuid() == 0 else {}


class Database:
    """One Patroni with its PostgreSQL. `home` has the Python packages in lib/."""

    def __init__(self, home, name, endpoint, login):
        self.home, self.name = home, name
        self.port = ports.reserve_port()
        self.log = home / f"{name}.log"
        self.process = None
        api, address = node.lasting_address(), f"127.0.0.1:{self.port}"
        self.config = {
            "scope": "shop",
            "name": name,
            "etcd3": {"host": endpoint, **login},  # it finds the others in the member list
            "restapi": {"listen": api, "connect_address": api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": {"ttl": TTL, "loop_wait": 1, "retry_timeout": 9}, "initdb": ["no-sync"]},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "bin_dir": POSTGRES,
                "data_dir": str(home / name),
                "pgpass": str(home / f"{name}.pgpass"),
                "use_pg_rewind": True,
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "parameters": {"unix_socket_directories": "", "fsync": "off", "shared_buffers": "16MB"},
            },
        }

    def start(self):
        environment = {"PATH": os.defpath, "HOME": self.home, "PYTHONPATH": self.home / "lib",
                       "PATRONI_CONFIGURATION": json.dumps(self.config)}
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([sys.executable, "-m", "patroni"], env=environment, cwd=self.home,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                                            **UNPRIVILEGED)

    def crash(self):
        """Neither gives up the leader key nor writes a checkpoint."""
        if self.process is None:
            return
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.process = None
        subprocess.run([f"{POSTGRES}/pg_ctl", "stop", "--mode=immediate", "--pgdata", self.name], cwd=self.home,
                       capture_output=True, timeout=PATIENCE, check=False, **UNPRIVILEGED)

    def sql(self, statement):
        """The output, or the error."""
        command = [f"{POSTGRES}/psql", "-XAtc", statement, f"postgresql://postgres@127.0.0.1:{self.port}/postgres"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
        return (done.stdout + done.stderr).strip()

    def await_result(self, statement, result):
        node.wait_until(f"{self.name} answers {statement} with {result}", lambda: self.sql(statement) == result,
                        PATIENCE)

    def renewals(self):
        return self.log.read_text().count("the leader with the lock")


class PythonClientsTest(SnapshotsTest):
    def setUp(self):
        super().setUp()
        self.databases = []
        self.start_cluster(flags=[etcd_api.LISTEN, "--shards=3"])
        self.await_copies(self.nodes[0])
        for each in self.nodes:
            client = etcd_api.connect(self, each)
            node.wait_until("all nodes are listed", lambda client=client: len(client.MemberList().members) == 3)

    def circumstances(self):
        return super().circumstances() + "".join(
            f"log of {each.name}, its end:\n{each.log.read_text()[-4000:]}" for each in self.databases)

    def make_home(self):
        """An unprivileged user can reach neither root's cache nor Bazel's directories."""
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/tmp")))
        shutil.copytree(glob.glob(f"{VENV}/lib/*/site-packages")[0], home / "lib")
        if UNPRIVILEGED:
            subprocess.run(["chown", "-R", NOBODY.pw_name, home], check=True)
        return home

    def start_database(self, home, name, endpoint, **login):
        database = Database(home, name, endpoint, login)
        self.addCleanup(database.crash)
        database.start()
        self.databases.append(database)
        return database

    def keyspace_leader(self):
        client = etcd_api.connect(self, self.nodes[0])
        leader = client.Status().leader
        name = next(member.name for member in client.MemberList().members if member.ID == leader)
        return next(each for each in self.nodes if each.name == name)

    def add_order(self, primary, standby, count):
        self.assertEqual(primary.sql("INSERT INTO orders DEFAULT VALUES"), "INSERT 0 1")
        standby.await_result("SELECT count(*), pg_is_in_recovery() FROM orders", f"{count}|t")

    def test_patroni_fails_over_when_postgresql_dies_but_not_when_a_node_does(self):
        home, victim = self.make_home(), self.keyspace_leader()
        client = etcd_api.connect(self, next(each for each in self.nodes if each is not victim))
        leaders = client.watch(key=LEADER_KEY, timeout=4 * PATIENCE)
        first = self.start_database(home, "first", victim.etcd_address)
        node.wait_until("the first database leads", first.renewals, PATIENCE)
        second = self.start_database(home, "second", victim.etcd_address)
        self.assertEqual(first.sql("CREATE TABLE orders ()"), "CREATE TABLE")
        self.add_order(first, second, 1)

        first.crash()
        second.await_result("SELECT count(*), pg_is_in_recovery() FROM orders", "1|f")
        first.start()
        self.add_order(second, first, 2)

        victim.kill()
        enough = second.renewals() + TTL + 5
        node.wait_until("the primary outlasts its TTL", lambda: second.renewals() > enough, PATIENCE)
        self.assertNotIn("demot", second.log.read_text().lower())
        self.add_order(second, first, 3)

        second.crash()
        first.await_result("SELECT count(*), pg_is_in_recovery() FROM orders", "3|f")
        self.assertEqual(first.sql("INSERT INTO orders DEFAULT VALUES"), "INSERT 0 1")

        last_revision = client.Range(key=LEADER_KEY).kvs[0].mod_revision
        changes = []
        while not changes or changes[-1].mod_revision < last_revision:
            changes += [event.kv for event in next(leaders).events]
        self.assertEqual([kv.value for kv in changes], [b"first", b"", b"second", b"", b"first"])

    def etcdctl(self, address, command):
        self.run_program(debian_tool("etcdctl"), "--endpoints=" + address, "--dial-timeout=30s",
                         "--command-timeout=30s", *command.split())

    def tenant_client(self):
        """Checks that every node keeps the user within its prefix."""
        for each in self.nodes:
            client = etcd_api.connect(self, each)
            node.wait_until("the user logs in", lambda client=client: logs_in(client, *LOGIN.values()))
            assert_error(self, *ANONYMOUS, client.Range, key=LEADER_KEY)
            tenant = log_in(client, *LOGIN.values())
            assert_error(self, *DENIED, tenant.Range, key=b"/service/", range_end=b"/service0")
        return tenant

    def test_patroni_fails_over_with_a_user_that_has_only_its_prefix(self):
        home, endpoint = self.make_home(), self.nodes[0].etcd_address
        for command in ADD_TENANT:
            self.etcdctl(endpoint, command)
        tenant = self.tenant_client()
        first = self.start_database(home, "first", endpoint, **LOGIN)
        node.wait_until("the first database leads", first.renewals, PATIENCE)
        second = self.start_database(home, "second", endpoint, **LOGIN)
        self.assertEqual(first.sql("CREATE TABLE orders ()"), "CREATE TABLE")
        self.add_order(first, second, 1)

        first.crash()
        second.await_result("SELECT count(*), pg_is_in_recovery() FROM orders", "1|f")
        self.assertEqual(tenant.Range(key=LEADER_KEY).kvs[0].value, b"second")
        for each in self.databases:
            self.assertNotRegex(each.log.read_text(), "(?i)permission ?denied|watchprefix failed")

    def test_patroni_keeps_its_password_and_its_cluster_after_an_import(self):
        home, etcd = self.make_home(), self.start_etcd(find=debian_tool)
        for command in ADD_TENANT:
            self.etcdctl(etcd, command)
        first = self.start_database(home, "first", etcd, **LOGIN)
        node.wait_until("the first database leads", first.renewals, PATIENCE)
        self.assertEqual(first.sql("CREATE TABLE orders ()"), "CREATE TABLE")
        system_id = first.sql("SELECT system_identifier FROM pg_control_system()")
        first.crash()

        self.etcdctl(etcd, f"--user=root:root-pw snapshot save {self.file}")
        self.troupe(self.nodes[0], *IMPORT, self.file)
        tenant = self.tenant_client()
        self.assertEqual(tenant.Range(key=b"/service/shop/initialize").kvs[0].value.decode(), system_id)

        before = first.renewals()
        first.config["etcd3"]["host"] = self.nodes[0].etcd_address
        first.start()
        node.wait_until("the first database leads again", lambda: first.renewals() > before, PATIENCE)
        first.await_result("SELECT pg_is_in_recovery()", "f")
        second = self.start_database(home, "second", self.nodes[1].etcd_address, **LOGIN)
        self.add_order(first, second, 1)
        self.assertEqual(tenant.Range(key=LEADER_KEY).kvs[0].value, b"first")

    def run_check(self, name):
        script = os.path.join(os.path.dirname(__file__), name)
        subprocess.run([f"{VENV}/bin/python", "-I", script, self.nodes[1].etcd_address.split(":")[1]], env={},
                       timeout=PATIENCE, check=True)

    def test_aetcd_uses_keys_watches_leases_and_locks(self):
        self.run_check("aetcd_check.py")

    def test_etcd3gw_watches_values_of_any_size(self):
        self.run_check("etcd3gw_check.py")


if __name__ == "__main__":
    claims.main()
