"""A node that requires TLS, and HTTP clients for it that we did not write."""

import http.client
import socket
import ssl
import subprocess

import node
import tls_cluster


def exchange(connection, path, method="GET", body=None, **headers):
    """The status, headers and body of one response. An underscore in a header's name is a dash."""
    try:
        connection.request(method, path, body, {name.replace("_", "-"): text for name, text in headers.items()})
        response = connection.getresponse()
        return response.status, response.headers, response.read()
    finally:
        connection.close()


def plain(address, *request, **headers):
    return exchange(http.client.HTTPConnection(address, timeout=node.DEADLINE), *request, **headers)


def samples(page):
    """Maps each series of a metrics page, with its labels, to its value."""
    pairs = (line.rsplit(" ", 1) for line in page.decode().splitlines() if not line.startswith("#"))
    return {series: float(value) for series, value in pairs}


class HttpsCase(tls_cluster.TlsTest):
    def start(self, *flags):
        self.metrics_address = node.lasting_address()
        self.n1 = self.start_tls_node("--shards=4", "--metrics-listen=" + self.metrics_address, *flags)
        self.port = int(self.n1.http_address.rsplit(":", 1)[1])
        self.address = f"127.0.0.1:{self.port}"
        self.url = "https://" + self.address

    def context(self, certificate=None):
        context = ssl.create_default_context(cafile=self.cert_file("ca.crt"))
        if certificate:
            context.load_cert_chain(self.cert_file(certificate + ".crt"), self.cert_file(certificate + ".key"))
        return context

    def connection(self, certificate=None):
        connection = http.client.HTTPSConnection(self.address, timeout=node.DEADLINE, context=self.context(certificate))
        self.addCleanup(connection.close)
        return connection

    def https(self, *request, token=None, certificate=None, **headers):
        if token is not None:
            headers["Authorization"] = "Bearer " + token
        return exchange(self.connection(certificate), *request, **headers)

    def tcp(self):
        connection = socket.create_connection(("127.0.0.1", self.port), timeout=node.DEADLINE)
        self.addCleanup(connection.close)
        return connection

    def user(self, name, *grants):
        """Returns the token of a new user, once the node accepts it."""
        token = self.add_user(self.n1, name, *grants)
        node.wait_until("the token is in force", lambda: self.https("/api/v1/whoami", token=token)[0] == 200)
        return token

    def metrics(self):
        return samples(plain(self.metrics_address, "/metrics")[2])

    def curl(self, *arguments):
        command = ["curl", "--silent", "--show-error", "--noproxy", "*", "--cacert", self.cert_file("ca.crt")]
        return subprocess.run([*command, *arguments], capture_output=True, timeout=node.DEADLINE, check=False)
