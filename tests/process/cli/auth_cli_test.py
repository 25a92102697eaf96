"""`troupe auth` with a real node. access_test.py covers what the permissions allow."""

import json
import pathlib
import subprocess

import claims
import node
import tls_cluster

USAGE, REFUSED = 2, 5


class AuthCliTest(tls_cluster.TlsTest):
    def auth(self, to, *words, code=0):
        return self.run_cli("--endpoint=" + to.address, "auth", *words, code=code)

    def test_a_lock_that_is_lost_with_its_token_says_so(self):
        n1 = self.start_node()
        self.auth(n1, "user", "add", "bob", "--role=admin")
        token = self.auth(n1, "token", "create", "bob").stdout.strip()
        n1.kill()
        n1.start(*self.tls_flags("n1"))
        holder = subprocess.Popen(
            [node.CLI, "--endpoint=" + n1.address, "--tls-ca=" + self.cert_file("ca.crt"), "lock", "job", "--ttl=4s"],
            env=node.clean_environment(TROUPE_TOKEN=token), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(holder.kill)
        self.assertIn("job", holder.stdout.readline())
        self.admin(n1, "auth", "token", "revoke", token)
        errors = holder.communicate(timeout=node.DEADLINE)[1]
        self.assertRegex(errors, "was not renewed in time.*token")

    def test_users_prepared_without_tls_work_after_a_restart_with_it_and_no_file_has_the_secret(self):
        n1 = self.start_node()
        added = self.auth(n1, "role", "add", "app", "--read=app/", "--read=b/", "--write=app/")
        self.assertEqual(added.stdout, "OK  role app, permissions: --read=app/ --read=b/ --write=app/\n")
        self.assertIn("roles are not enforced yet", added.stderr)
        self.auth(n1, "user", "add", "bob", "--role=app")
        printed = self.auth(n1, "token", "create", "bob", "--ttl=30d").stdout
        self.assertRegex(printed, r"\Atroupe_[0-9a-f]{16}_[0-9a-f]{64}\n\Z")
        token = printed.strip()
        _, token_id, secret = token.split("_")
        self.assertIn("16 hexadecimal", self.auth(n1, "token", "revoke", secret, code=USAGE).stderr)
        self.assertIn("not a token", self.auth(n1, "user", "remove", token, code=USAGE).stderr)
        n1.kill()

        n1.start(*self.tls_flags("n1"))
        endpoint = "--endpoint=" + n1.address
        as_bob = [endpoint, "--tls-ca=" + self.cert_file("ca.crt"), "auth", "whoami", "-o", "json"]
        self.assertRegex(self.admin(n1, "auth", "token", "list"), rf"\A{token_id}\tbob\t\S+Z\t\S+Z\n\Z")
        # A change returns once the node has loaded the users.
        granted = self.run_cli(endpoint, *self.tls_flags("admin"), "auth", "user", "grant", "bob", "--role=monitor")
        self.assertEqual((granted.stdout, granted.stderr), ("OK  user bob, roles: app,monitor\n", ""))
        self.assertEqual(json.loads(self.run_cli(*as_bob, TROUPE_TOKEN=token).stdout), {
            "user": "bob", "authenticated_by": "token", "tls_mode": "required",
            "permissions": {"read": ["app/", "b/"], "write": ["app/"], "call": [], "publish": [], "subscribe": [],
                            "inspect": [], "pool": [], "host": [], "manage": [], "monitor": True, "admin": False}})
        self.assertEqual(self.admin(n1, "auth", "token", "revoke", token), f"OK  revoked token {token_id}\n")
        self.assertIn("revoked", self.run_cli(*as_bob, code=REFUSED, TROUPE_TOKEN=token).stderr)
        n1.stop()

        self.assertNotIn(secret, n1.log() + n1.output())
        stored = b"".join(path.read_bytes() for path in pathlib.Path(n1.data_dir).rglob("*") if path.is_file())
        self.assertTrue(token_id.encode() in stored, "the search would not find a secret either")
        self.assertFalse(secret.encode() in stored or bytes.fromhex(secret) in stored)

    def test_prefixes_are_escaped_and_mistakes_are_explained(self):
        n1 = self.start_node()
        added = self.auth(n1, "role", "add", "odd", "--read=\x1b[2J\t", b"--write=\xff", "--call=a*b")
        self.assertIn("only a final * is a wildcard", added.stderr)
        self.assertEqual(self.auth(n1, "role", "list").stdout,
                         'admin\t--admin\nmonitor\t--monitor\nodd\t--read="\\x1b[2J\\t" --write="\\xff" --call=a*b\n')
        listed = json.loads(self.auth(n1, "role", "list", "-o", "json").stdout.splitlines()[-1])
        self.assertEqual(listed["permissions"], {"read": ["\x1b[2J\t"], "write": [], "write_base64": ["/w=="],
                                                 "call": ["a*b"], "inspect": [], "publish": [], "subscribe": [],
                                                 "pool": [], "host": [], "manage": [], "monitor": False,
                                                 "admin": False})
        self.auth(n1, "user", "add", "bob", "--role=odd,monitor")
        self.assertEqual(self.auth(n1, "user", "list").stdout, "admin\tadmin\t0\nbob\tmonitor,odd\t0\n")

        for command, code, says in [
            ("users", USAGE, "one of whoami, role, user, token"),
            ("token add bob", USAGE, "one of list, create, revoke"),
            ("user add", USAGE, "user add: NAME is missing"),
            ("user add eve --admin", USAGE, "--admin: not a flag of auth user add"),
            ("user grant bob", USAGE, "needs --role"),
            ("token create bob --ttl=soon", USAGE, "is not a duration"),
            ("token list eve", REFUSED, "no such user"),
            ("user add bob", REFUSED, "already exists"),
            ("role remove odd", REFUSED, "troupe auth user revoke bob --role=odd"),
        ]:
            with self.subTest(command):
                done = self.auth(n1, *command.split(), code=code)
                self.assertEqual(done.stdout, "")
                self.assertIn(says, done.stderr)

        self.auth(n1, "user", "revoke", "bob", "--role=odd")
        self.auth(n1, "role", "remove", "odd")
        self.auth(n1, "user", "remove", "bob")
        self.assertEqual(self.auth(n1, "user", "list").stdout, "admin\tadmin\t0\n")


if __name__ == "__main__":
    claims.main()
