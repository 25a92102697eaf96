"""Certificate authorities made with the openssl command, so that tests do not depend on `troupe certs`."""

import os
import subprocess
import tempfile
import time

# The command that writes a key, by its type and format.
KEYS = {
    "p256": "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256",
    "p384 sec1": "ecparam -name secp384r1 -genkey",
    "secp256k1": "ecparam -name secp256k1 -genkey",
    "p256 explicit": "ecparam -name prime256v1 -param_enc explicit -genkey",
    "rsa": "genrsa 2048",
    "rsa 1024": "genrsa 1024",
    "rsa pkcs1": "genrsa -traditional 2048",
}
NODE = "extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=IP:127.0.0.1"
CLIENT = "extendedKeyUsage=clientAuth"
AUTHORITY = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign"
CONFIG = """
[ca]
default_ca = test
[test]
database = index
new_certs_dir = .
rand_serial = yes
default_md = default
policy = names
[names]
commonName = supplied
"""
DAY = 86400


class Certificate:
    """A key and a certificate, whose file also has its intermediates. Without an `issuer` it is a root CA."""

    def __init__(self, directory, name, issuer=None, extensions=AUTHORITY, key="p256", seconds=400 * DAY):
        self.directory = tempfile.mkdtemp(dir=directory)
        self.path, self.key_path = os.path.join(self.directory, "crt"), os.path.join(self.directory, "key")
        self.is_root = issuer is None
        self._write("key", self._openssl(*KEYS[key].split()))
        self._write("request", self._openssl("req", "-new", "-key", "key", "-subj", "/CN=" + name))
        for file, text in (("config", CONFIG), ("extensions", extensions), ("index", "")):
            self._write(file, text)
        signer = ["-selfsign"] if self.is_root else ["-cert", issuer.path]
        signer += ["-keyfile", (issuer or self).key_path]
        self.expires = int(time.time()) + seconds
        begin, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(at)) for at in (time.time() - 3600, self.expires))
        self.pem = self._openssl("ca", "-batch", "-notext", "-config", "config", "-in", "request", "-extfile",
                                 "extensions", "-startdate", begin, "-enddate", end, *signer)
        if issuer is not None and not issuer.is_root:
            self.pem += issuer.pem
        self._write("crt", self.pem)

    def issue(self, name, extensions=NODE, **options):
        return Certificate(self.directory, name, self, extensions, **options)

    def revocation_list(self, *revoked: "Certificate", seconds: int = DAY) -> str:
        """A list by this CA, as PEM, whose next update is due in `seconds`."""
        self._write("index", "")
        signer = ["ca", "-config", "config", "-cert", self.path, "-keyfile", self.key_path]
        for certificate in revoked:
            self._openssl(*signer, "-revoke", certificate.path)
        last, due = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + offset)) for offset in (-DAY, seconds))
        return str(self._openssl(*signer, "-gencrl", "-crl_lastupdate", last, "-crl_nextupdate", due))

    def _openssl(self, *arguments):
        done = subprocess.run(["openssl", *arguments], cwd=self.directory, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def _write(self, file, text):
        with open(os.path.join(self.directory, file), "w") as output:
            output.write(text)
