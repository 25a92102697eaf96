"""The CLI with TLS: the certificates that it writes, each refusal, and a user who may not monitor."""

import json
import os
import socket
import ssl
import subprocess

import claims
import node
import tls_cluster

USAGE, NO_CONNECTION, UNAVAILABLE, REFUSED = 2, 3, 4, 5
CALCULATOR = os.path.join(node.RUNFILES, "apps/examples/calculator")


def openssl(*arguments):
    return subprocess.run(["openssl", *arguments], capture_output=True, text=True, timeout=node.DEADLINE, check=False)


class CertsTest(tls_cluster.TlsTest):
    def verifies(self, name, *checks):
        return openssl("verify", "-x509_strict", "-CAfile", self.cert_file("ca.crt"), *checks,
                       self.cert_file(name + ".crt")).returncode == 0

    def test_openssl_accepts_each_certificate_for_its_purpose_and_hosts_only(self):
        done = self.run_cli("certs", self.certs, "n4", "--host={name}.example.com", "--host", "*.pods.example.com",
                            "-o", "json", TROUPE_TLS_CA="/not/there/yet")
        entries = [json.loads(line) for line in done.stdout.splitlines()]
        self.assertEqual([(entry["name"], entry["kind"], entry["action"]) for entry in entries],
                         [("ca", "ca", "kept"), ("n4", "node", "created"), ("admin", "user", "kept")])
        self.assertEqual(entries[1]["key"], self.cert_file("n4.key"))
        for host in ("n4", "n4.example.com", "a.pods.example.com", "localhost"):
            self.assertTrue(self.verifies("n4", "-purpose", "sslserver", "-verify_hostname", host), host)
        self.assertTrue(self.verifies("n4", "-purpose", "sslclient", "-verify_ip", "::1"))
        self.assertFalse(self.verifies("n4", "-verify_hostname", "n1.example.com"))
        self.assertTrue(self.verifies("alice", "-purpose", "sslclient"))
        self.assertFalse(self.verifies("alice", "-purpose", "sslserver"))
        self.assertIn("not a valid node name", self.run_cli("certs", self.certs, "../x", code=USAGE).stderr)

    def test_python_completes_a_strict_handshake_with_a_node(self):
        host, port = self.start_tls_node().address.rsplit(":", 1)
        context = ssl.create_default_context(cafile=self.cert_file("ca.crt"))
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.set_alpn_protocols(["h2"])
        with context.wrap_socket(socket.create_connection((host, port), node.DEADLINE), server_hostname=host) as tls:
            self.assertEqual(tls.getpeercert()["subject"], ((("commonName", "n1"),),))


class RefusalTest(tls_cluster.TlsTest):
    def assert_refusal(self, to, flags, code, *says, **environment):
        """Keys, the status and actors take three paths through the client. None may wait for the timeout."""
        for command in (["set", "k", "v"], ["status"], ["ask", "a", "M"]):
            with self.subTest(says=says[0], command=command[0]):
                error = self.run_cli("--endpoint=" + to.address, "--timeout=1h", *flags, *command, code=code,
                                     **environment).stderr
                self.assertRegex(error, r"\Aerror: .*\n(  .*\n)?\Z")
                self.assertNotIn("whether it was written", error)
                for text in says:
                    self.assertIn(text, error)

    def test_each_refusal_names_its_cause_and_remedy(self):
        n1 = self.start_tls_node()
        ca, _, key = self.tls_flags("admin")
        other = os.path.join(self.directory, "other")
        self.run_cli("certs", other, "n1")
        request, expired = self.cert_file("expired.csr"), self.cert_file("expired.crt")
        openssl("req", "-new", "-key", self.cert_file("admin.key"), "-subj", "/CN=admin", "-out", request)
        signed = openssl("x509", "-req", "-in", request, "-CA", self.cert_file("ca.crt"), "-CAkey",
                         self.cert_file("ca.key"), "-days", "0", "-out", expired)
        self.assertEqual(signed.returncode, 0, signed.stderr)

        self.assert_refusal(n1, [], REFUSED, "TLS", "give --tls-ca=FILE")
        self.assert_refusal(n1, [ca], REFUSED, "give --tls-cert=FILE")
        self.assert_refusal(n1, [ca], REFUSED, "auth token create", TROUPE_TOKEN=f"troupe_{'0' * 16}_{'1' * 64}")
        self.assert_refusal(n1, self.tls_flags("alice"), REFUSED, "alice", "auth user add")
        self.assert_refusal(n1, [f"--tls-ca={other}/ca.crt"], NO_CONNECTION, "from another CA", "--tls-ca")
        self.assert_refusal(n1, [ca, f"--tls-cert={other}/admin.crt", f"--tls-key={other}/admin.key"], NO_CONNECTION,
                            "rejected the client certificate, because it does not trust its CA")
        self.assert_refusal(n1, [ca, "--tls-cert=" + expired, key], NO_CONNECTION, "has expired", "renew it")

    def test_a_certificate_for_another_host_is_refused(self):
        n1 = self.start_node(*self.tls_flags("n1"), listen="127.0.0.2:0")
        self.assert_refusal(n1, self.tls_flags("admin"), NO_CONNECTION,
                            "not valid for 127.0.0.2, but for n1, localhost", "--host=127.0.0.2")

    def test_a_node_without_tls_is_named_as_such(self):
        self.assert_refusal(self.start_node(), self.tls_flags("admin"), NO_CONNECTION, "does not speak TLS")

    def test_an_empty_flag_overrides_the_variable_of_the_ca(self) -> None:
        self.run_cli("--endpoint=" + self.start_node().address, "--tls-ca=", "set", "k", "v",
                     TROUPE_TLS_CA=self.cert_file("ca.crt"))

    def test_a_stalled_handshake_ends_at_the_timeout(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            done = self.run_cli(f"--endpoint=127.0.0.1:{silent.getsockname()[1]}", "--timeout=200ms",
                                *self.tls_flags("admin"), "get", "k", code=NO_CONNECTION)
        self.assertIn("no answer in", done.stderr)


class LimitedUserTest(tls_cluster.TlsTest):
    def test_key_and_actor_commands_need_no_monitor_permission(self):
        n1 = self.start_tls_node(program=CALCULATOR)
        token_file = os.path.join(self.directory, "token")
        with open(token_file, "w") as file:
            print(self.add_user(n1, "bob", "--read=app/", "--write=app/", "--call=calculator"), file=file)
        records = os.path.join(self.directory, "records")
        with open(records, "w") as file:
            print(json.dumps({"key": "app/i", "value": "imported"}), file=file)

        def bob(commands, code=0):
            return self.run_cli("-c", commands, code=code, TROUPE_ENDPOINT=n1.address, TROUPE_TOKEN_FILE=token_file,
                                TROUPE_TLS_CA=self.cert_file("ca.crt"))

        node.wait_until("the calculator runs", lambda: "calculator" in self.admin(n1, "actors"))
        done = bob(f"set app/a 1; cas app/a 1 2; incr app/n --ttl=1h; ttl app/n; mset app/b 1 app/c 2; del app/c;"
                   f"import {records}; list app/; scan app/; count app/; export app/; get app/i;"
                   "tell calculator Add '{\"n\":2}'; ask calculator Add '{\"n\":3}'")
        self.assertEqual(done.stdout.splitlines()[-1], '{"value":5}')
        self.assertIn("imported", done.stdout.splitlines())
        for command in ("get other", "set other 1", "mset other 1", "list", "scan", "status", "ask bank M"):
            error = bob(command, code=REFUSED).stderr
            self.assertIn("troupe auth whoami", error, command)
            self.assertNotIn("unknown", error, command)

    def test_the_command_of_a_lock_gets_the_credentials_in_any_directory(self) -> None:
        n1 = self.start_tls_node()
        files = {"ca": "ca.crt", "cert": "admin.crt", "key": "admin.key"}
        flags = [f"--tls-{flag}={os.path.relpath(self.cert_file(name))}" for flag, name in files.items()]
        done = self.run_cli("--endpoint=" + n1.address, *flags, "lock", "l", "--", "env", "--chdir", self.certs,
                            os.path.abspath(node.CLI), "auth", "whoami")
        self.assertIn("admin", done.stdout)

    def test_coordination_commands_work_with_a_token(self):
        n1 = self.start_tls_node("--shards=4")
        environment = {"TROUPE_ENDPOINT": n1.address, "TROUPE_TLS_CA": self.cert_file("ca.crt"),
                       "TROUPE_TOKEN": self.add_user(n1, "bob", "--read=app/", "--write=app/")}

        def bob(*words, code=0):
            return self.run_cli(*words, code=code, **environment).stdout

        lease = bob("lease", "grant", "1h").strip()
        bob("set", "app/leased", "1", "--lease=" + lease)
        bob("lease", "keepalive", lease, "--once")
        event = json.loads(bob("watch", "app/", "--initial", "--limit=1", "-o", "json"))
        self.assertEqual((event["key"], event["lease"]), ("app/leased", lease))
        bob("lease", "revoke", lease)
        bob("txn", "--then", "set app/{t}a 1", "--then", "set app/{t}b 2")
        self.assertEqual(bob("count", "app/"), "2\n")
        # The commands inherit the credentials.
        self.assertEqual(bob("lock", "app/{t}job", "--", node.CLI, "get", "app/{t}a"), "1\n")
        self.assertEqual(bob("elect", "app/{t}leader", "bob", "--", node.CLI, "get", "app/{t}b"), "2\n")
        bob("del", "--prefix", "app/")
        self.assertEqual(bob("count", "app/"), "0\n")
        for words in (["watch", "other"], ["txn", "--then", "set other 1"], ["del", "--prefix", "other"],
                      ["lock", "other", "--", "true"], ["elect", "other", "bob", "--", "true"]):
            bob(*words, code=REFUSED)

    def test_calls_pass_over_a_node_that_knows_no_users(self):
        n1 = self.start_tls_node(program=CALCULATOR)
        token = self.add_user(n1, "bob", "--read=*", "--write=*", "--call=*")
        no_seed = self.enterContext(socket.socket())
        no_seed.bind(("127.0.0.1", 0))
        address = node.lasting_address()
        waiting = self.start_node(*self.tls_flags("n2"), f"--join=127.0.0.1:{no_seed.getsockname()[1]}", name="n2",
                                  listen=address, await_ready=False)
        node.wait_until("n2 listens", waiting.output)
        node.wait_until("the calculator runs", lambda: "calculator" in self.admin(n1, "actors"))
        environment = {"TROUPE_TOKEN": token, "TROUPE_TLS_CA": self.cert_file("ca.crt")}
        done = self.run_cli(f"--endpoint={address},{n1.address}", "-c", "incr n; count; ask calculator GetValue",
                            **environment)
        self.assertEqual(done.stdout.splitlines(), ["1", "1", '{"value":0}'])
        error = self.run_cli("--endpoint=" + address, "--timeout=3s", "incr", "n", code=UNAVAILABLE,
                             **environment).stderr
        self.assertRegex(error, r"\Aerror: this node has not loaded the users and roles yet.*\n\Z")


if __name__ == "__main__":
    claims.main()
