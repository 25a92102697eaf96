"""What the TLS tests share: nodes with certificates from openssl, and clients that speak to their ports."""

import os
import socket
import ssl

import node
import openssl_ca
from tls_cluster import read_bytes

import grpc


def connect(member):
    host, port = member.address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=node.DEADLINE)


def credentials(cas, certificate):
    return grpc.ssl_channel_credentials("".join(ca.pem for ca in cas).encode(), read_bytes(certificate.key_path),
                                        certificate.pem.encode())


class OpenSslTest(node.NodeTest):
    """Has a CA and an administrator's certificate."""

    def setUp(self):
        super().setUp()
        self.ca = self.new_ca("ca")
        self.admin = self.ca.issue("admin", openssl_ca.CLIENT)

    def new_ca(self, name, **options):
        return openssl_ca.Certificate(self.directory, name, **options)

    def install(self, name, certificate=None, cas=None):
        """Writes or replaces the TLS files of a node, and returns its flags."""
        certificate = certificate or self.ca.issue(name)
        files = {"cert": certificate.pem, "key": node.read_text(certificate.key_path),
                 "ca": "".join(ca.pem for ca in cas or [self.ca])}
        for flag, text in files.items():
            with open(self.file(name, flag), "w") as file:
                file.write(text)
        return [f"--tls-{flag}={self.file(name, flag)}" for flag in files]

    def file(self, name, flag):
        return os.path.join(self.directory, f"{name}-{flag}.pem")

    def start(self, member, *flags, **options):
        """Starts a node at an address that it keeps. If it has TLS, its stubs present the admin certificate."""
        address = member.address or node.lasting_address()
        member.start(*flags, listen=address, **options)
        member.address = address
        if any(flag.startswith("--tls-") for flag in flags):
            self.use_tls(member, [self.ca], self.admin)
        return member

    def use_tls(self, member, cas, certificate):
        member.disconnect()
        member.channel = grpc.secure_channel(member.address, credentials(cas, certificate),
                                             [("grpc.use_local_subchannel_pool", 1)])

    def start_single(self, *flags):
        return self.start(self.node("n1"), *self.install("n1"), *flags)

    def client_context(self, certificate=None):
        context = ssl.create_default_context(cafile=self.ca.path)
        if certificate is not None:
            context.load_cert_chain(certificate.path, certificate.key_path)
        return context

    def handshake(self, member, context, **options):
        return self.enterContext(context.wrap_socket(connect(member), server_hostname="127.0.0.1", **options))

    def await_log(self, member, text):
        node.wait_until(f"{member.name} logs: {text}", lambda: text in member.log())
