"""Short-lived client certificates, in files that are replaced as a certificate manager would replace them."""

import os
import types
from pathlib import Path

import openssl_ca
import tls_cluster


def replace_file(path: str, text: str) -> None:
    Path(path + ".new").write_text(text)
    os.rename(path + ".new", path)


class RenewalTest(tls_cluster.TlsTest):
    def install_certificate(self, name: str, user: str, seconds: int) -> dict[str, str]:
        """Writes NAME.crt, and NAME.key with a new key. Returns the arguments of `connect` for them."""
        ca = types.SimpleNamespace(path=self.cert_file("ca.crt"), key_path=self.cert_file("ca.key"), is_root=True)
        issued = openssl_ca.Certificate(self.directory, user, ca, openssl_ca.CLIENT, seconds=seconds)
        files = {"cert": self.cert_file(name + ".crt"), "key": self.cert_file(name + ".key")}
        replace_file(files["cert"], issued.pem)
        replace_file(files["key"], Path(issued.key_path).read_text())
        return files
