"""Debian's HAProxy, nginx and Caddy with the files of deploy/proxies, in front of three nodes with TLS.

One case has no proxy: lego renews a node's own HTTP certificate. The test runs in a network that has only loopback,
so neither Caddy nor lego can reach a public CA.
"""

import contextlib
import glob
import http.client
import json
import os
import pathlib
import socket
import socketserver
import ssl
import struct
import subprocess
import sys
import threading
from typing import Any

import claims
import node
import routed_network
import tls_cluster
from cli_jobs import Background
from websocket_client import KV, WebSocket, b64

sys.path.append(os.path.abspath("clients/conformance"))

from sdk_driver import Driver  # noqa: E402
from sdk_profile import PYTHON  # noqa: E402

# From tools/unpack_packages.sh.
ROOT = os.environ["PROXIES"]
HOSTS = {"db1": "127.0.0.11", "db2": "127.0.0.12", "db3": "127.0.0.13"}
BALANCER = "127.0.0.1:7101"
SITE = "troupe.example.com"
LARGEST_VALUE = os.urandom(1 << 20)
# It balances calls, and answers pings itself. Only subscriptions go to the first node.
GRPC_PASS = """
pid DATA/nginx.pid;
user root root;
events {}
http {
    access_log off;
    client_body_temp_path DATA; proxy_temp_path DATA; fastcgi_temp_path DATA; uwsgi_temp_path DATA; scgi_temp_path DATA;
    upstream subscriptions { server db1:7101; server db2:7101 backup; }
    server {
        listen 127.0.0.1:7101 http2;
        grpc_connect_timeout 3s;
        grpc_read_timeout 1h;
        grpc_ssl_certificate CERTS/admin.crt;
        grpc_ssl_certificate_key CERTS/admin.key;
        location / { grpc_pass grpcs://db2:7101; }
        location /troupe.messaging.v1.PubSubService/Subscribe { grpc_pass grpcs://subscriptions; }
    }
}
"""


class DnsHandler(socketserver.BaseRequestHandler):
    """Knows only the IPv4 address of db1, which is the server's attribute of that name."""

    def handle(self) -> None:
        query, port = self.request
        question = query[12:query.index(0, 12) + 5]
        flags, answer = 0x8183, b""  # no such name
        if self.server.db1 and question == b"\3db1\7example\3com\0\0\1\0\1":
            flags, answer = 0x8180, struct.pack("!3HIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(self.server.db1)
        header = query[:2] + struct.pack("!5H", flags, 1, bool(answer), 0, 0)
        port.sendto(header + question + answer, self.client_address)


class ProxyTest(tls_cluster.TlsTest):
    def setUp(self) -> None:
        super().setUp()
        hosts = {"localhost": "127.0.0.1", SITE: "127.0.0.1", **HOSTS}
        self.replace_file("/etc/hosts", "".join(f"{address} {name}\n" for name, address in hosts.items()))
        self.replace_file("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        self.log = self.enterContext(open(os.path.join(self.directory, "programs.log"), "ab"))
        self.run_cli("certs", self.certs, *HOSTS, *(f"--host={each}" for each in (SITE, *HOSTS.values())))
        for name in HOSTS:
            self.start_tls_node(*self.flags_of(name), name=name, listen=f"{HOSTS[name]}:7101")
        self.await_copies(self.nodes[0])

    def circumstances(self) -> str:
        return super().circumstances() + "\n".join(node.read_text(self.log.name).splitlines()[-node.LOG_LINES:])

    def flags_of(self, name: str) -> list[str]:
        return ["--shards=6" if name == "db1" else f"--join={HOSTS['db1']}:7101", f"--http={HOSTS[name]}:7301",
                f"--metrics-listen={HOSTS[name]}:7401"]

    def write(self, name: str, text: str) -> str:
        path = pathlib.Path(self.directory, name)
        path.write_text(text)
        return str(path)

    def replace_file(self, path: str, text: str) -> None:
        """Only the test's mount namespace sees it."""
        subprocess.run(["mount", "--bind", self.write(os.path.basename(path), text), path], check=True)
        self.addCleanup(subprocess.run, ["umount", path], check=True)

    def shipped(self, name: str, changes: dict[str, str]) -> str:
        text = node.read_text("deploy/proxies/" + name)
        for old, new in changes.items():
            self.assertIn(old, text)
            text = text.replace(old, new)
        return self.write(name, text)

    def start_program(self, port: int, program: str, *flags: str, **environment: str) -> None:
        libraries = ":".join(glob.glob(ROOT + "/usr/lib/*-linux-*"))
        process = subprocess.Popen([ROOT + program, *flags], stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log,
                                   env={"HOME": self.directory, "LD_LIBRARY_PATH": libraries, **environment})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def listens() -> bool:
            self.assertIsNone(process.poll(), program)
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        node.wait_until(f"{program} listens", listens)

    def start_client(self) -> Driver:
        client = Driver(PYTHON.command, self.log)
        self.addCleanup(client.kill)
        client.call("connect", endpoints=[f"{SITE}:7101"], endpoints_only=True, ca=self.cert_file("ca.crt"),
                    cert=self.cert_file("admin.crt"), key=self.cert_file("admin.key"))
        return client

    def assert_balances(self) -> None:
        # A DNS server that never answers must not delay a name in /etc/hosts.
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", 53))
        client = self.start_client()
        client.call("set", key=b"large", value=LARGEST_VALUE, timeout_ms=4000)
        self.assertEqual(client.call("get", key=b"large").bytes("value"), LARGEST_VALUE)
        watch = client.send("watch", key=b"count", prefix=False, initial=False)
        watch.result()
        client.call("lock", name="job", ttl_ms=10_000)
        for count, each in enumerate(self.nodes, start=1):
            each.stop()
            self.run_cli("--endpoint=" + BALANCER, "--endpoints-only", *self.tls_flags("admin"), "incr", "count")
            self.assertEqual(int(watch.event().bytes("value")), count)
            each.start(*self.tls_flags(each.name), *self.flags_of(each.name), listen=each.address)
            self.admin(each, "status", "--wait=healthy", "--timeout=25s")
        self.assertTrue(client.call("held", name="job", wait=False)["held"])

    def start_haproxy(self, domain: str = "") -> None:
        # This namespace has no other user.
        changes = {"0.0.0.0:7101": BALANCER, "user haproxy": "", "group haproxy": "",
                   "chroot /var/lib/haproxy": "chroot " + self.directory, ".example.com": domain}
        self.start_program(7101, "/usr/sbin/haproxy", "-f", self.shipped("haproxy.cfg", changes))

    def test_haproxy_starts_without_the_names_and_follows_a_changed_address(self) -> None:
        dns = self.enterContext(socketserver.UDPServer(("127.0.0.1", 53), DnsHandler))
        dns.db1 = None
        threading.Thread(target=dns.serve_forever).start()
        self.addCleanup(dns.shutdown)
        self.start_haproxy(".example.com")
        status = [node.CLI, "--endpoint=" + BALANCER, "--endpoints-only", *self.tls_flags("admin"), "status"]

        def reaches_the_address() -> bool:
            return dns.db1 in subprocess.run(status, capture_output=True, text=True, timeout=node.DEADLINE).stdout

        for address in (HOSTS["db1"], HOSTS["db2"]):
            dns.db1 = address
            node.wait_until(f"HAProxy connects to {address}", reaches_the_address)

    def test_haproxy_hides_a_rolling_restart(self) -> None:
        self.start_haproxy()
        self.assert_balances()

    def test_locks_survive_a_frozen_node_behind_haproxy(self) -> None:
        self.start_haproxy()
        clients = {name: self.start_client() for name in HOSTS}  # one for each node
        for name, client in clients.items():
            client.call("lock", name=name, ttl_ms=10_000)
        self.nodes[0].pause()
        waits = [client.send("held", name=name, wait=True, timeout_ms=12_000) for name, client in clients.items()]
        self.assertEqual([each.result()["held"] for each in waits], [True] * len(HOSTS))

    def start_nginx(self) -> None:
        config = self.shipped("nginx.conf", {"0.0.0.0:7101": BALANCER, "/run": self.directory, "/usr": ROOT + "/usr"})
        self.run_nginx(config)

    def run_nginx(self, config: str) -> None:
        # A worker process would change to a user that this namespace lacks.
        self.start_program(7101, "/usr/sbin/nginx", "-c", config, "-e", "stderr",
                           "-g", "daemon off; master_process off; error_log stderr;")

    def test_nginx_hides_a_rolling_restart(self) -> None:
        self.start_nginx()
        self.assert_balances()

    def test_locks_of_the_cli_survive_a_frozen_node_behind_nginx(self) -> None:
        self.start_nginx()
        cli = [node.CLI, "--endpoint=" + BALANCER, "--endpoints-only", *self.tls_flags("admin")]
        holders = []
        for name in "abcdef":
            words = [*cli, "lock", name, "--", "sh", "-c", "echo held; sleep 15"]
            holders.append(Background(words, pathlib.Path(self.directory, name)).await_lines(1))
            self.addCleanup(holders[-1].stop)
        self.nodes[0].pause()
        for holder in holders:
            self.assertEqual(holder.wait(), 0, holder.errors())

    def test_streams_leave_a_frozen_node_behind_grpc_pass(self) -> None:
        self.run_nginx(self.write("nginx.conf", GRPC_PASS.replace("DATA", self.directory).replace("CERTS", self.certs)))
        idle, busy = (Driver(PYTHON.command, self.log) for _ in range(2))
        subscriptions = []
        for client in (idle, busy):
            self.addCleanup(client.kill)
            client.call("connect", endpoints=[BALANCER], endpoints_only=True)
            subscriptions.append(client.send("subscribe", pattern="news", reject=0))
            subscriptions[-1].result()
        busy.call("set", key=b"k", value=bytes(4000))
        self.nodes[0].pause()

        def busy_client_has_moved() -> bool:
            busy.call("get", key=b"k")
            return any(event["gap"] for event in subscriptions[1].events_so_far())

        node.wait_until("the busy client subscribes again", busy_client_has_moved)
        self.assertTrue(subscriptions[0].event()["gap"])

    def start_acme_server(self) -> ssl.SSLContext:
        """Returns a context that trusts only the certificates which it issues."""
        config = {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "httpPort": 80,
                  "tlsPort": 443, "certificate": self.cert_file("n1.crt"), "privateKey": self.cert_file("n1.key")}
        self.start_program(15000, "/usr/bin/pebble", "-config", self.write("acme.json", json.dumps({"pebble": config})),
                           PEBBLE_VA_NOSLEEP="1", PEBBLE_WFE_NONCEREJECT="0")
        _, root = https("127.0.0.1:15000", ssl.create_default_context(cafile=self.cert_file("ca.crt")), "/roots/0")
        return ssl.create_default_context(cadata=root.decode())

    def test_caddy_gets_a_certificate_and_serves_http_and_websockets(self) -> None:
        public, ca = self.start_acme_server(), self.cert_file("ca.crt")
        site = self.shipped("Caddyfile", {"/etc/caddy/troupe-ca.crt": ca})
        config = self.write("test.caddyfile", f"""{{
            admin off
            cert_issuer acme {{
                dir https://127.0.0.1:14000/dir
                trusted_roots {ca}
            }}
        }}
        import {site}""")
        self.start_program(443, "/usr/bin/caddy", "run", "--adapter=caddyfile", "--config=" + config)

        def has_certificate() -> bool:
            with contextlib.suppress(ssl.SSLError):
                return https(SITE, public, "/readyz")[0] == 200
            return False

        node.wait_until("Caddy has a certificate", has_certificate)
        token = self.add_user(self.nodes[0], "bob", "--read=app/", "--write=app/")
        page = {"Authorization": "Bearer " + token, "Origin": "https://" + SITE}
        foreign = {**page, "Origin": "https://other.example.com"}
        self.assertEqual(https(SITE, public, "/v1/kv/app/a")[0], 401)
        self.assertEqual(https(SITE, public, "/v1/kv/app/a", "PUT", body=b"", headers=foreign)[0], 403)
        self.assertEqual(https(SITE, public, "/v1/kv/app/a", "PUT", body=LARGEST_VALUE, headers=page)[0], 200)
        once = {**page, "Troupe-Request-Id": "a"}
        repeats = [https(SITE, public, "/v1/kv/app/b", "PUT", body=b"", headers=once)[0] for _ in range(12)]
        self.assertEqual(repeats, [200] + [502] * 11)
        self.nodes[0].stop()
        for _ in range(6):
            self.assertEqual(https(SITE, public, "/v1/kv/app/a", headers=page), (200, LARGEST_VALUE))
            websocket = WebSocket(self, SITE + ":443", tls=public, origin=page["Origin"], Host=SITE)
            websocket.send({"hello": {"token": token}})
            self.assertEqual(websocket.ok(KV + "Get", {"key": b64(b"app/a")})["value"], b64(LARGEST_VALUE))

    def lego(self, *command: str) -> None:
        done = subprocess.run([ROOT + "/usr/bin/lego", "--server=https://127.0.0.1:14000/dir", "--accept-tos",
                               "--email=admin@example.com", f"--path={self.directory}/lego", "--domains=" + SITE,
                               "--http", "--http.port=127.0.0.1:80", *command],
                              env={"LEGO_CA_CERTIFICATES": self.cert_file("ca.crt")}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=2 * node.DEADLINE)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_running_node_serves_the_http_certificate_that_lego_renews(self) -> None:
        public, private = self.start_acme_server(), ssl.create_default_context(cafile=self.cert_file("ca.crt"))
        private.set_alpn_protocols(["h2"])
        self.lego("run")
        files, db1 = f"{self.directory}/lego/certificates/{SITE}", self.nodes[0]
        db1.stop()
        db1.start(*self.tls_flags("db1"), "--http=127.0.0.1:443", f"--http-tls-cert={files}.crt",
                  f"--http-tls-key={files}.key", listen=db1.address)
        self.admin(db1, "status", "--wait=healthy", "--timeout=25s")
        bob = {"Authorization": "Bearer " + self.add_user(db1, "bob", "--read=app/", "--write=app/")}
        issued = first_certificate(files + ".crt")
        self.assertEqual(served_certificate(SITE, 443, public), issued)
        self.assertEqual(https(SITE, public, "/v1/kv/app/a", "PUT", body=b"1", headers=bob)[0], 200)
        websocket = WebSocket(self, SITE + ":443", tls=public, origin="https://" + SITE, Host=SITE)
        websocket.send({"hello": {"token": bob["Authorization"].removeprefix("Bearer ")}})

        self.lego("renew", "--days=9999", "--no-random-sleep")
        renewed = first_certificate(files + ".crt")
        self.assertNotEqual(renewed, issued)
        node.wait_until("the node serves the new certificate", lambda: served_certificate(SITE, 443, public) == renewed)
        self.assertEqual(https(SITE, public, "/v1/kv/app/a", headers=bob), (200, b"1"))
        self.assertEqual(https(SITE, public, "/v1/kv/app/a")[0], 401)
        self.assertEqual(websocket.ok(KV + "Get", {"key": b64(b"app/a")})["value"], b64(b"1"))
        self.assertEqual(served_certificate(HOSTS["db1"], 7101, private), first_certificate(self.cert_file("db1.crt")))


def first_certificate(path: str) -> bytes:
    """In DER, from a chain in PEM."""
    first, footer, _ = node.read_text(path).partition(ssl.PEM_FOOTER)
    return ssl.PEM_cert_to_DER_cert(first + footer)


def served_certificate(host: str, port: int, context: ssl.SSLContext) -> bytes | None:
    """In DER. The handshake fails unless the context trusts it."""
    with context.wrap_socket(socket.create_connection((host, port), node.DEADLINE), server_hostname=host) as connection:
        return connection.getpeercert(binary_form=True)


def https(host: str, context: ssl.SSLContext, path: str, method: str = "GET", **request: Any) -> tuple[int, bytes]:
    with contextlib.closing(http.client.HTTPSConnection(host, context=context, timeout=node.DEADLINE)) as connection:
        connection.request(method, path, **request)
        response = connection.getresponse()
        return response.status, response.read()


if __name__ == "__main__":
    routed_network.become_router("--mount")
    routed_network.ip("link set lo up")
    claims.main()
