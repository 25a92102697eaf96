"""The certificates of single client ports: --etcd-tls-cert, --etcd-tls-ca and --http-tls-cert."""

import http.client
import json
import pathlib
import socket
import ssl

import claims
import etcd_api
import etcd_users
import grpc
import https_client
import node
import openssl_ca
import tls_peers
from etcd_users import DENIED, OK, outcome

SERVER_ONLY = "extendedKeyUsage=serverAuth\nsubjectAltName=IP:127.0.0.1"
OTHER_PORTS_OPEN = "only etcd's port is protected: anyone who reaches --listen or --http can read and change the same"
PLAINTEXT_PASSWORDS = "etcd's port accepts passwords and tokens in plaintext"
ETCD_AUTHENTICATES_NOBODY = "--etcd-tls-cert authenticates nobody"
HTTP_AUTHENTICATES_NOBODY = "--http-tls-cert authenticates nobody"
EXPOSURES = (OTHER_PORTS_OPEN, PLAINTEXT_PASSWORDS, ETCD_AUTHENTICATES_NOBODY, HTTP_AUTHENTICATES_NOBODY)


class PortCase(tls_peers.OpenSslTest):
    """Besides the nodes' CA, it has `issuer` for the ports' certificates and `old_ca` for etcd's clients."""

    def setUp(self):
        super().setUp()
        self.issuer, self.old_ca = self.new_ca("issuer"), self.new_ca("old")
        self.n1 = self.node("n1")
        self.cli_flags = []

    def install_port(self, port, certificate=None, ca=None):
        """Writes or replaces the files of the port "etcd" or "http", and returns their flags."""
        certificate = certificate or self.issuer.issue("db.test", SERVER_ONLY)
        files = {"cert": certificate.pem, "key": node.read_text(certificate.key_path), **({"ca": ca.pem} if ca else {})}
        for flag, text in files.items():
            pathlib.Path(self.file(port, flag)).write_text(text)
        return [f"--{port}-tls-{flag}={self.file(port, flag)}" for flag in files]

    def start_n1(self, *flags, node_tls=False):
        if node_tls:
            flags += tuple(self.install("n1"))
            self.cli_flags = self.install("cli", self.admin)
        self.start(self.n1, etcd_api.LISTEN, "--shards=1", *flags)

    def troupe(self, *arguments, **options):
        return etcd_users.troupe(self.n1, *self.cli_flags, *arguments, **options)

    def status(self):
        return self.troupe("status", check=False)

    def await_status(self, text, present=True):
        node.wait_until(f"status has {text!r}: {present}", lambda: (text in self.status()) == present)

    def etcd(self, certificate=None):
        """A client of etcd's port that trusts only `issuer`."""
        if certificate is None:
            credentials = grpc.ssl_channel_credentials(self.issuer.pem.encode())
        else:
            credentials = tls_peers.credentials([self.issuer], certificate)
        options = [("grpc.use_local_subchannel_pool", 1)]
        return etcd_api.Client(self.enterContext(grpc.secure_channel(self.n1.etcd_address, credentials, options)))

    def context(self, ca, certificate=None):
        context = ssl.create_default_context(cafile=ca.path)
        if certificate is not None:
            context.load_cert_chain(certificate.path, certificate.key_path)
        return context

    def https(self, address, context, *request, **headers):
        connection = http.client.HTTPSConnection(address, timeout=node.DEADLINE, context=context)
        return https_client.exchange(connection, *request, **headers)

    def tls_socket(self, address, context):
        connection = socket.create_connection(address.split(":"), node.DEADLINE)
        return context.wrap_socket(connection, server_hostname="127.0.0.1")

    def presented_name(self, address, ca):
        """The common name in the port's certificate, which must be from `ca`."""
        with self.tls_socket(address, self.context(ca)) as connection:
            return connection.getpeercert()["subject"][0][0][1]

    def assert_untrusted(self, address, context):
        with self.assertRaisesRegex(ssl.SSLError, "UNKNOWN_CA"), self.tls_socket(address, context) as connection:
            connection.recv(1)


class ClientCaTest(PortCase):
    """Like Kubespray's, the clients' certificates have the usage serverAuth too."""

    def assert_certificate_required(self, token):
        refused = grpc.StatusCode.UNAUTHENTICATED
        for client, reason in [(self.etcd(), "client certificate"), (etcd_api.connect(self, self.n1), "requires TLS")]:
            self.assert_refused(refused, client.Range, key=b"a", says=reason)
            self.assert_refused(refused, client.with_token(token).Range, key=b"a", says=reason)
            self.assert_refused(refused, client.Authenticate, name="root", password="any", says=reason)
        request = ("/v3/kv/range", "POST", json.dumps({"key": "YQ=="}))
        address = self.n1.etcd_address
        self.assertEqual(self.https(address, self.context(self.issuer), *request, Authorization=token)[0], 401)
        self.assertIn(https_client.plain(address, *request, Authorization=token)[0], (400, 401))
        for ca in (self.ca, self.issuer):
            self.assert_untrusted(address, self.context(self.issuer, ca.issue("root", openssl_ca.CLIENT)))

    def assert_names_only_users_without_native_roles(self, root):
        etcd_users.add_tenant(root, "blue", READWRITE=b"/blue/")
        self.troupe("auth", "user", "add", "watcher", "--role=monitor", "--keyspace=default")
        blue = self.etcd(self.old_ca.issue("blue"))
        self.assertEqual([outcome(blue.Put, key=key) for key in (b"/blue/a", b"/red/a")], [OK, DENIED])
        for name in ("admin", "watcher", "n1", "stranger"):
            self.assertEqual(outcome(self.etcd(self.old_ca.issue(name)).Range, key=b"/blue/a"), DENIED, name)

    def assert_cannot_join(self, cause):
        n2 = self.node("n2")
        flags = self.install("n2", self.old_ca.issue("n2"), [self.old_ca, self.ca])
        self.start(n2, *flags, "--join=" + self.n1.address, await_ready=False)
        self.await_log(n2, cause)
        self.assertEqual(self.n1.members(), {"n1": "ALIVE"})

    def test_with_the_nodes_tls_the_ca_opens_only_etcds_port(self):
        self.start_n1(*self.install_port("etcd", ca=self.old_ca), "--etcd-client-cert-auth", node_tls=True)
        self.troupe("auth", "user", "add", "operator", "--role=admin")
        token = self.troupe("auth", "token", "create", "operator").strip()
        operator = self.etcd(self.old_ca.issue("host")).with_token(token)
        self.assert_names_only_users_without_native_roles(operator)
        self.assert_certificate_required(token)

        for name in ("admin", "n1"):
            context = self.context(self.ca, self.old_ca.issue(name))
            for address in (self.n1.address, self.n1.http_address):
                self.assert_untrusted(address, context)
        self.assert_cannot_join("does not trust the CA of this")

    def test_without_the_nodes_tls_any_certificate_of_the_ca_suffices_until_authentication_is_enabled(self):
        self.start_n1(*self.install_port("etcd", ca=self.old_ca), "--etcd-client-cert-auth")
        host = self.etcd(self.old_ca.issue("host"))
        host.Put(key=b"a")
        self.assertEqual(host.MemberList().members[0].clientURLs, ["https://" + self.n1.etcd_address])
        self.assert_certificate_required("any token")

        etcd_users.enable_auth(host)
        self.assert_names_only_users_without_native_roles(self.etcd(self.old_ca.issue("root")))
        self.assert_certificate_required(etcd_users.token_of(host, "root"))
        self.assert_cannot_join("it does not use TLS")

    def test_a_certificate_is_no_login_over_json(self) -> None:
        self.start_n1(*self.install_port("etcd", ca=self.old_ca), "--etcd-client-cert-auth")
        certificate = self.old_ca.issue("root")
        address, context = self.n1.etcd_address, self.context(self.issuer, certificate)
        put = ("/v3/kv/put", "POST", json.dumps({"key": "YQ=="}))
        self.assertEqual(self.https(address, context, *put)[0], 200)
        root = self.etcd(certificate)
        etcd_users.enable_auth(root)
        root.Put(key=b"a")
        code, _, body = self.https(address, context, *put)
        self.assertEqual(code, 400)
        self.assertIn(b"no login over JSON", body)
        token = etcd_users.token_of(root, "root")
        self.assertEqual(self.https(address, context, *put, Authorization=token)[0], 200)

    def test_by_default_a_certificates_name_is_no_login(self) -> None:
        self.start_n1(*self.install_port("etcd", ca=self.old_ca))
        certificate = self.old_ca.issue("root")
        named_root, stranger = self.etcd(certificate), self.etcd(self.old_ca.issue("stranger"))
        etcd_users.enable_auth(named_root)
        for client in (named_root, stranger):
            self.assertEqual([outcome(client.Put, key=b"a"), outcome(client.UserList)], [etcd_users.NO_USER] * 2)
            etcd_users.log_in(client, "root").Put(key=b"a")
        context = self.context(self.issuer, certificate)
        self.assertEqual(self.https(self.n1.etcd_address, context, "/v3/auth/user/list", "POST", "{}")[0], 400)
        self.n1.await_log("audit denial: .*--etcd-client-cert-auth")

    def test_an_ignored_name_does_not_lead_from_its_keyspace_to_the_default_one(self) -> None:
        flags = self.install_port("etcd", ca=self.old_ca)
        self.start_n1(*flags)
        self.troupe("keyspace", "create", "blue")
        self.troupe("auth", "user", "add", "app", "--keyspace=blue")
        app, host = self.old_ca.issue("app"), self.old_ca.issue("host")
        refused = grpc.StatusCode.UNAUTHENTICATED
        self.assert_refused(refused, self.etcd(app).Put, key=b"a", says="--etcd-client-cert-auth")
        self.n1.stop()
        self.start_n1(*flags, "--etcd-client-cert-auth")
        node.wait_until("the port serves", lambda: outcome(self.etcd(app).Put, key=b"a") == OK)
        self.assertEqual(self.etcd(host).items(), {})


class RevocationTest(PortCase):
    def append(self, name: str, text: str) -> None:
        with open(self.file(name, "ca"), "a") as file:
            file.write(text)

    def assert_revoked(self, address: str, context: ssl.SSLContext) -> None:
        with self.assertRaisesRegex(ssl.SSLError, "REVOKED"), self.tls_socket(address, context) as connection:
            connection.recv(1)

    def test_a_list_in_etcds_ca_file_refuses_only_what_it_names_even_when_it_is_overdue(self) -> None:
        branch, other_ca = self.old_ca.issue("branch", openssl_ca.AUTHORITY), self.new_ca("other")
        leaked = self.old_ca.issue("host")
        flags = self.install_port("etcd", ca=self.old_ca)
        self.append("etcd", self.old_ca.revocation_list(leaked, branch, seconds=-60) + other_ca.pem)
        self.start_n1(*flags)
        for certificate in (leaked, branch.issue("host")):
            self.assert_revoked(self.n1.etcd_address, self.context(self.issuer, certificate))
        self.await_log(self.n1, "its certificate is revoked by a list in this node's --etcd-tls-ca")
        for ca in (self.old_ca, other_ca):
            self.etcd(ca.issue("host")).Put(key=b"a")

    def test_a_list_in_the_nodes_ca_file_is_reloaded_on_every_port(self) -> None:
        self.start_n1(*self.install_port("etcd"), *self.install_port("http"), node_tls=True)
        leaked = self.ca.issue("admin", openssl_ca.CLIENT)
        connected = self.etcd(leaked)
        connected.Put(key=b"a")
        self.append("n1", self.ca.revocation_list(leaked))
        node.wait_until("all ports have reloaded", lambda: self.n1.log().count("reloaded the TLS files") == 3)
        self.assert_revoked(self.n1.address, self.context(self.ca, leaked))
        for address in (self.n1.etcd_address, self.n1.http_address):
            self.assert_revoked(address, self.context(self.issuer, leaked))
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, connected.Put, key=b"b")
        self.assertEqual(self.etcd(self.admin).Range(key=b"b").count, 0)

    def test_a_watch_that_is_open_gets_no_event_after_its_certificate_is_revoked(self) -> None:
        self.start_n1(node_tls=True)
        leaked = self.ca.issue("admin", openssl_ca.CLIENT)
        # Unlike a gRPC client, this one sends nothing more, so the node must notice when it sends.
        connection = http.client.HTTPSConnection(self.n1.etcd_address, timeout=node.DEADLINE,
                                                 context=self.context(self.ca, leaked))
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": "YQ=="}}))
        events = connection.getresponse()
        self.assertIn(b"created", events.readline())
        self.append("n1", self.ca.revocation_list(leaked))
        self.await_log(self.n1, "reloaded the TLS files")
        put = ("/v3/kv/put", "POST", json.dumps({"key": "YQ=="}))
        self.assertEqual(self.https(self.n1.etcd_address, self.context(self.ca, self.admin), *put)[0], 200)
        self.assertEqual(events.readline(), b"")

    def test_a_damaged_list_is_reported_and_the_previous_one_stays_in_force(self) -> None:
        leaked = self.old_ca.issue("host")
        flags = self.install_port("etcd", ca=self.old_ca)
        self.append("etcd", self.old_ca.revocation_list(leaked))
        self.start_n1(*flags)
        self.append("etcd", "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n")
        self.await_status("has a damaged revocation list")
        self.assert_revoked(self.n1.etcd_address, self.context(self.issuer, leaked))


class UsageTest(PortCase):
    # As in Kubernetes' page "Generate Certificates Manually".
    NO_SIGNATURE = "keyUsage=keyEncipherment,dataEncipherment\nextendedKeyUsage=serverAuth,clientAuth"

    def assert_unfit(self, address: str, context: ssl.SSLContext, cause: str) -> None:
        with self.assertRaises(ssl.SSLError), self.tls_socket(address, context) as connection:
            connection.recv(1)
        self.await_log(self.n1, "failed: " + cause)

    def test_etcds_ca_checks_only_the_extended_key_usage(self) -> None:
        self.start_n1(*self.install_port("etcd", ca=self.old_ca))
        address, put = self.n1.etcd_address, ("/v3/kv/put", "POST", json.dumps({"key": "YQ=="}))
        for extensions in (self.NO_SIGNATURE, "extendedKeyUsage=anyExtendedKeyUsage", "basicConstraints=CA:FALSE"):
            context = self.context(self.issuer, self.old_ca.issue("host", extensions, key="rsa"))
            self.assertEqual(self.https(address, context, *put)[0], 200, extensions)

        for_servers = self.old_ca.issue("servers", openssl_ca.AUTHORITY + "\nextendedKeyUsage=serverAuth")
        no_authority = self.old_ca.issue("host", "basicConstraints=CA:FALSE")
        for certificate, cause in (
                (self.old_ca.issue("host", SERVER_ONLY), "its certificate lacks the extended key usage clientAuth"),
                (for_servers.issue("host"), "an issuer of its certificate lacks the extended key usage clientAuth"),
                (no_authority.issue("root"), "its certificate is invalid: invalid CA certificate")):
            self.assert_unfit(address, self.context(self.issuer, certificate), cause)

    def test_a_short_key_is_named_as_the_cause(self) -> None:
        self.start_n1(*self.install_port("etcd", ca=self.old_ca))
        weak = self.old_ca.issue("host", key="rsa 1024")
        context = self.context(self.issuer)
        context.set_ciphers("DEFAULT:@SECLEVEL=1")
        context.load_cert_chain(weak.path, weak.key_path)
        self.assert_unfit(self.n1.etcd_address, context, "its certificate or an issuer has a key that is too short")

    def test_the_nodes_ca_names_the_key_usage_that_is_missing(self) -> None:
        self.start(self.n1, *self.install("n1", self.ca.issue("n1", self.NO_SIGNATURE, key="rsa")), await_ready=False)
        self.assertEqual(self.n1.wait(), 1)
        self.assertIn(self.file("n1", "cert") + " lacks the key usage digitalSignature", self.n1.log())
        self.start_n1(node_tls=True)
        context = self.context(self.ca, self.ca.issue("admin", self.NO_SIGNATURE, key="rsa"))
        self.assert_unfit(self.n1.address, context, "its certificate lacks the key usage digitalSignature")


class ServerCertificateTest(PortCase):
    def test_with_the_nodes_tls_the_ports_keep_their_logins_and_do_not_trust_their_issuer(self):
        self.start_n1(*self.install_port("http"), *self.install_port("etcd"), node_tls=True)
        self.troupe("auth", "user", "add", "operator", "--role=admin")
        token = self.troupe("auth", "token", "create", "operator").strip()

        def whoami(certificate=None, **headers):
            context = self.context(self.issuer, certificate)
            return self.https(self.n1.http_address, context, "/api/v1/whoami", **headers)[0]

        self.assertEqual([whoami(), whoami(self.admin), whoami(Authorization="Bearer " + token)], [401, 200, 200])
        self.assertEqual(outcome(self.etcd().Status), etcd_users.NO_USER)
        self.assertEqual(outcome(self.etcd(self.admin).Status), OK)
        impostor = self.issuer.issue("admin")
        for address in (self.n1.http_address, self.n1.etcd_address):
            self.assert_untrusted(address, self.context(self.issuer, impostor))
        self.assert_untrusted(self.n1.address, self.context(self.ca, impostor))
        self.assertEqual(self.presented_name(self.n1.address, self.ca), "n1")
        self.assertEqual([text for text in EXPOSURES if text in self.n1.output() + self.status()], [])

    def test_without_the_nodes_tls_the_ports_encrypt_and_say_that_they_authenticate_nobody(self):
        intermediate = self.issuer.issue("intermediate", openssl_ca.AUTHORITY)
        self.start_n1(
            *self.install_port("http", intermediate.issue("db.test", SERVER_ONLY)), *self.install_port("etcd")
        )
        self.assertIn(f"https://{self.n1.http_address}/", self.n1.output())
        self.assertEqual(self.https(self.n1.http_address, self.context(self.issuer), "/api/v1/shards")[0], 200)
        self.etcd().Put(key=b"a")
        plaintext = etcd_api.connect(self, self.n1)
        self.assert_refused(grpc.StatusCode.UNAUTHENTICATED, plaintext.Range, key=b"a", says="requires TLS")
        for text in (HTTP_AUTHENTICATES_NOBODY, ETCD_AUTHENTICATES_NOBODY):
            self.assertIn(text, self.n1.output())
            self.assertIn(text, self.status())


class FilesTest(PortCase):
    def test_changed_files_are_reloaded_and_bad_ones_keep_the_previous_certificate(self):
        self.start_n1(*self.install_port("http"), *self.install_port("etcd", ca=self.old_ca))
        addresses = {"http": self.n1.http_address, "etcd": self.n1.etcd_address}
        old_client = self.old_ca.issue("host")
        watch = self.etcd(old_client).watch(key=b"a")

        def presented_names():
            return {self.presented_name(address, self.issuer) for address in addresses.values()}

        for port in addresses:
            pathlib.Path(self.file(port, "cert")).write_text("no certificate\n")
        for port in addresses:
            self.await_status(f"the files for --{port}-tls-cert cannot be reloaded")
        self.assertEqual(presented_names(), {"db.test"})

        renewed, new_ca = self.issuer.issue("renewed.test", SERVER_ONLY), self.new_ca("new")
        self.install_port("http", renewed)
        self.install_port("etcd", renewed, new_ca)
        node.wait_until("both ports present the new certificate", lambda: presented_names() == {"renewed.test"})
        self.await_status("cannot be reloaded", present=False)
        new_client = new_ca.issue("host")
        node.wait_until("the new CA is trusted", lambda: outcome(self.etcd(new_client).Put, key=b"a") == OK)
        self.assertEqual(next(watch).events[0].kv.key, b"a")
        self.assert_untrusted(self.n1.etcd_address, self.context(self.issuer, old_client))

    def test_status_warns_of_certificates_that_expire_soon_until_they_are_renewed(self):
        expiring = self.issuer.issue("db.test", SERVER_ONLY, seconds=600)
        expiring_ca = self.new_ca("expiring", seconds=600)
        self.start_n1(*self.install_port("http", expiring), *self.install_port("etcd", expiring, expiring_ca))
        for flag in ("--http-tls-cert", "--etcd-tls-cert", "--etcd-tls-ca"):
            self.await_status(f"certificate in {flag} expires at")
            self.await_log(self.n1, f"certificate in {flag} expires at")
        self.install_port("http")
        self.install_port("etcd", ca=self.old_ca)
        self.await_status("expires at", present=False)

    def assert_does_not_start(self, flags, code, error):
        logged = len(self.n1.log()) if self.n1.process else 0
        self.n1.start(*flags, await_ready=False)
        self.assertEqual(self.n1.wait(), code, error)
        self.assertIn(error, self.n1.log()[logged:])

    def test_a_node_does_not_start_with_a_bad_file(self):
        good, other = (self.issuer.issue("db.test", SERVER_ONLY) for _ in range(2))
        expired = self.issuer.issue("db.test", SERVER_ONLY, seconds=-60)
        of_client = self.issuer.issue("db.test", openssl_ca.CLIENT)
        missing = self.file("missing", "cert")
        for port in ("http", "etcd"):
            for certificate, key, error in [
                (missing, good.key_path, f"-cert {missing} cannot be read"),
                (good.key_path, good.key_path, f"-cert {good.key_path} has"),
                (good.path, other.key_path, f"-key {other.key_path} "),
                (expired.path, expired.key_path, f"-cert {expired.path} expired at"),
                (of_client.path, of_client.key_path, f"-cert {of_client.path} is not a server's certificate"),
            ]:
                flags = [etcd_api.LISTEN, f"--{port}-tls-cert={certificate}", f"--{port}-tls-key={key}"]
                self.assert_does_not_start(flags, 1, f"--{port}-tls{error}")
        # An empty file must not turn into a port that needs no certificate.
        flags = [etcd_api.LISTEN, *self.install_port("etcd", good, self.old_ca)]
        pathlib.Path(self.file("etcd", "ca")).write_text("")
        self.assert_does_not_start(flags, 1, f"--etcd-tls-ca {self.file('etcd', 'ca')} ")

    def test_a_node_names_the_flag_that_is_missing(self):
        etcd_cert, etcd_key, etcd_ca = self.install_port("etcd", ca=self.old_ca)
        http_cert, http_key = self.install_port("http")
        for flags, missing in [
            ([etcd_api.LISTEN, etcd_cert], "--etcd-tls-key"),
            ([etcd_api.LISTEN, etcd_key], "--etcd-tls-cert"),
            ([etcd_api.LISTEN, etcd_ca], "--etcd-tls-cert"),
            ([etcd_cert, etcd_key], "--etcd-listen"),
            ([http_cert], "--http-tls-key"),
            ([http_key], "--http-tls-cert"),
        ]:
            self.assert_does_not_start(flags, 2, "also needs " + missing)


class ExposureTest(PortCase):
    def exposures(self, text):
        return {exposure for exposure in EXPOSURES if exposure in text}

    def test_a_password_without_tls_comes_with_warnings_about_what_stays_open(self):
        self.start_n1()
        self.assertEqual(self.exposures(self.n1.output() + self.status()), set())
        etcd_users.enable_auth(etcd_api.connect(self, self.n1))
        expected = {OTHER_PORTS_OPEN, PLAINTEXT_PASSWORDS}
        node.wait_until("status warns", lambda: self.exposures(self.status()) == expected)
        self.assertEqual(self.n1.http("/api/v1/keyspace/keys?keyspace=default")[0], 200, "the warning is true")

        self.n1.stop()
        logged = len(self.n1.log())
        self.start_n1()
        self.assertEqual(self.exposures(self.n1.output()), expected)
        node.wait_until("the start-up log warns", lambda: self.exposures(self.n1.log()[logged:]) == expected)

        anonymous = etcd_api.connect(self, self.n1)
        etcd_users.log_in(anonymous, "root").AuthDisable()
        node.wait_until("the warnings end", lambda: not self.exposures(self.status()))

    def test_a_client_ca_without_the_nodes_tls_comes_with_a_warning_about_the_other_ports(self):
        self.start_n1(*self.install_port("etcd", ca=self.old_ca))
        self.assertEqual(self.exposures(self.n1.output()), {OTHER_PORTS_OPEN})
        self.assertEqual(self.exposures(self.status()), {OTHER_PORTS_OPEN})


if __name__ == "__main__":
    claims.main()
