"""Protects three nodes with etcdctl 3.7, as etcd's installers do. Start it with: ./run gate --only=etcd"""

import http.client
import json
import subprocess

import claims
import etcd_api
import node
import openssl_ca
import tls_cluster
from etcd_programs import ProgramsTest, tool

ANONYMOUS = "etcdserver: user name is empty"
DENIED = "etcdserver: permission denied"
WRONG_PASSWORD = "etcdserver: authentication failed, invalid user ID or password"


class Etcdctl:
    """Runs etcdctl with one caller's flags. A command is a string of words, and goes to the first node by default."""

    def __init__(self, test, *flags):
        self._test, self._flags = test, flags

    def words(self, command, at=None):
        address = (at or self._test.nodes[0]).etcd_address
        timeouts = ["--dial-timeout=30s", "--command-timeout=30s"]
        return [tool("etcdctl"), "--endpoints=" + address, *timeouts, *self._flags, *command.split()]

    def run(self, command, at=None, stdin=""):
        return self._test.run_program(*self.words(command, at), stdin=stdin)

    def attempt(self, command, at=None, stdin=""):
        words = self.words(command, at)
        return subprocess.run(words, input=stdin, capture_output=True, text=True, timeout=4 * node.DEADLINE)

    def assert_fails(self, error, command, at=None, stdin=""):
        done = self.attempt(command, at, stdin)
        self._test.assertNotEqual(done.returncode, 0, f"{command}: {done.stdout}")
        self._test.assertIn(error, done.stderr, command)

    def await_everywhere(self, command, error=None):
        """Waits until the command succeeds on every node, or fails with `error`. A change takes up to 5 s."""

        def has_outcome(at):
            done = self.attempt(command, at)
            return done.returncode != 0 and error in done.stderr if error else done.returncode == 0

        for each in self._test.nodes:
            node.wait_until(f"{each.name} answers `{command}` with {error or 'OK'}", lambda at=each: has_outcome(at))


def post(to, path, body, **headers):
    """The status and the reply of the JSON gateway."""
    connection = http.client.HTTPConnection(to.etcd_address, timeout=node.DEADLINE)
    try:
        connection.request("POST", "/v3/" + path, json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, json.load(response)
    finally:
        connection.close()


class AuthTest(ProgramsTest, tls_cluster.TlsTest):
    def add_tenant(self, root, name, password_flag):
        root.run(f"role add {name}")
        root.run(f"role grant-permission {name} --prefix=true readwrite /{name}/")
        root.run(f"user add {name} {password_flag}")
        root.run(f"user grant-role {name} {name}")

    def assert_confined(self, root, tenant, name):
        """The tenant uses its prefix, leases and the member list, and nothing else."""
        foreign_lease = root.run("lease grant 600").split()[1]
        root.run("put /other/a secret --lease=" + foreign_lease)
        tenant.await_everywhere(f"put /{name}/a 1")
        for at in self.nodes:
            self.assertEqual(tenant.run(f"get --prefix /{name}/", at), f"/{name}/a\n1\n")
            self.assertEqual(len(tenant.run("member list", at).splitlines()), len(self.nodes))
            lease = tenant.run("lease grant 600", at).split()[1]
            tenant.run(f"put /{name}/leased 1 --lease={lease}", at)
            self.assertIn("TTL(600)", tenant.run("lease keep-alive --once " + lease, at))
            self.assertIn(f"attached keys([/{name}/leased])", tenant.run("lease timetolive --keys " + lease, at))
            tenant.run("lease revoke " + lease, at)
            for command in (
                "get /other/a",
                f"get --prefix /{name}",
                f"get --from-key /{name}/",
                "put /other/a 1",
                "del --prefix /",
                "lock /other/job",
                "watch /other/a",
                f"put /{name}/b 1 --lease={foreign_lease}",
                "lease revoke " + foreign_lease,
                "lease timetolive --keys " + foreign_lease,
                "compaction 2",
                f"snapshot save {self.directory}/snapshot",
                f"user grant-role {name} root",
                f"role grant-permission {name} --prefix=true readwrite /other/",
                "user add friend --no-password",
                "auth disable",
            ):
                tenant.assert_fails(DENIED, command, at)
            tenant.assert_fails(DENIED, "txn", at, stdin=f'value("/other/a") = "secret"\n\nput /{name}/b 1\n\n\n')
        self.assertEqual(tenant.run(f"lock /{name}/job echo held"), "held\n")
        self.assertIn(f"Roles: {name}\n", tenant.run(f"user get {name}"))
        self.assertIn(f"(prefix /{name}/)", tenant.run(f"role get {name}"))
        self.assertCountEqual(root.run("get --prefix /").split(), [f"/{name}/a", "1", "/other/a", "secret"])


class PasswordTest(AuthTest):
    def test_root_password(self):
        self.start_troupe()
        anybody, root = Etcdctl(self), Etcdctl(self, "--user=root:PW")
        anybody.run("put greeting hello")
        anybody.run("user add root --new-user-password=PW")
        anybody.run("user grant-role root root")
        self.assertEqual(anybody.run("auth enable"), "Authentication Enabled\n")
        anybody.assert_fails(ANONYMOUS, "get greeting")
        anybody.await_everywhere("get greeting", ANONYMOUS)
        token = etcd_api.connect(self, self.nodes[0]).Authenticate(name="root", password="PW").token

        def assert_protected():
            for at in self.nodes:
                for command in ("get greeting", "put greeting bye", "auth disable", "user add other --no-password"):
                    anybody.assert_fails(ANONYMOUS, command, at)
                Etcdctl(self, "--user=root:wrong").assert_fails(WRONG_PASSWORD, "get greeting", at)
                self.assertEqual(root.run("get greeting", at), "greeting\nhello\n")
                found = etcd_api.connect(self, at).Range(key=b"greeting", metadata=[("token", token)])
                self.assertEqual(found.kvs[0].value, b"hello")
                get = {"key": "Z3JlZXRpbmc="}
                self.assertEqual(post(at, "kv/range", get)[1]["message"], ANONYMOUS)
                self.assertEqual(post(at, "kv/range", get, Authorization=token)[1]["kvs"][0]["value"], "aGVsbG8=")

        assert_protected()
        for each in self.nodes:
            each.kill()
        for each in self.nodes:
            each.start(etcd_api.LISTEN, listen=each.address)
        # This is the first request of each node, so it also shows that none starts with an open port.
        for each in self.nodes:
            self.assertNotEqual(anybody.attempt("get greeting", each).returncode, 0)
        root.await_everywhere("get greeting")
        assert_protected()

        self.assertEqual(root.run("auth disable"), "Authentication Disabled\n")
        anybody.await_everywhere("put greeting bye")
        self.assertEqual(root.run("get greeting"), "greeting\nbye\n")

    def test_prefix_roles(self):
        self.start_tls_cluster(etcd_api.LISTEN, "--shards=3")
        trust = "--cacert=" + self.cert_file("ca.crt")
        admin = Etcdctl(self, trust, "--cert=" + self.cert_file("admin.crt"), "--key=" + self.cert_file("admin.key"))
        for command in ("user add root --new-user-password=PW", "user grant-role root root", "auth enable"):
            admin.run(command)
        root, pg1 = Etcdctl(self, trust, "--user=root:PW"), Etcdctl(self, trust, "--user=pg1:secret")
        self.add_tenant(root, "pg1", "--new-user-password=secret")
        self.assert_confined(root, pg1, "pg1")

        # A watch outlasts the same password, which installers set at each run, and the revocation of its token.
        watch = self.spawn(*pg1.words("watch /pg1/w --rev=1"))
        root.run("put /pg1/w before")
        watch.await_output("before")
        root.run("user passwd pg1 --interactive=false", stdin="secret\n")
        token_id = self.admin(self.nodes[0], "auth", "token", "list", "pg1").split()[0]
        self.admin(self.nodes[0], "auth", "token", "revoke", token_id)
        self.nodes[0].await_log("audit denial: .*Watch/Watch")
        root.run("put /pg1/w after")
        watch.await_output("after")
        root.run("del /pg1/w")

        # This is how the installers remove a tenant.
        self.assertEqual(root.run("del --prefix /pg1/"), "1\n")
        root.run("user delete pg1")
        root.run("role delete pg1")
        pg1.await_everywhere("get /pg1/a", WRONG_PASSWORD)
        self.assertEqual((root.run("role list"), "pg1" in root.run("user list")), ("", False))


class CertificateTest(AuthTest):
    """etcd's port keeps the CA of the old etcd."""

    def setUp(self):
        super().setUp()
        self.old_ca = openssl_ca.Certificate(self.directory, "etcd-ca")
        server = self.old_ca.issue("etcd")
        self.flags = [
            etcd_api.LISTEN,
            "--shards=3",
            "--etcd-tls-cert=" + server.path,
            "--etcd-tls-key=" + server.key_path,
            "--etcd-tls-ca=" + self.old_ca.path,
            "--etcd-client-cert-auth",
        ]

    def user(self, name):
        issued = self.old_ca.issue(name, openssl_ca.CLIENT)
        return Etcdctl(self, "--cacert=" + self.old_ca.path, "--cert=" + issued.path, "--key=" + issued.key_path)

    def test_tenant_certificates(self):
        self.start_cluster(flags=self.flags)
        self.await_copies(self.nodes[0])
        root, blue, stranger = self.user("root"), self.user("blue"), self.user("stranger")
        # In Kamaji's order.
        for command in ("user add --no-password root", "role add root", "user grant-role root root", "auth enable"):
            root.run(command)
        stranger.await_everywhere("get a", DENIED)
        root.assert_fails("etcdserver: user name not found", "user get blue")
        root.assert_fails("etcdserver: role name not found", "role get blue")
        self.add_tenant(root, "blue", "--no-password")
        self.assert_confined(root, blue, "blue")
        stranger.assert_fails(DENIED, "get /blue/a")

        root.run("role delete blue")
        blue.await_everywhere("get /blue/a", DENIED)
        self.assertEqual(root.run("get /blue/a"), "/blue/a\n1\n")


if __name__ == "__main__":
    claims.main()
