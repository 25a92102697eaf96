"""TLS files and tokens, which are read again when they change."""

import dataclasses
import logging
import math
import os
import re
import ssl
from pathlib import Path
from typing import Any, Self

from . import _clock
from ._channel import Metadata, Pem
from .errors import InvalidArgumentError

FileName = str | os.PathLike[str]

_CHECK_INTERVAL = 1.0
_MAX_FILE_BYTES = 4 << 20

log = logging.getLogger("troupe")


@dataclasses.dataclass(frozen=True)
class Tls:
    """Paths of PEM files. Without `ca`, gRPC's default roots apply; `cert` and `key` identify the client."""

    ca: FileName | None = None
    cert: FileName | None = None
    key: FileName | None = None


# As a client's `tls`, this makes it ignore $TROUPE_TLS_CA. It is for the test kit's own node.
PLAINTEXT = Tls()


def _read(path: Path | None) -> bytes | None:
    if path is None:
        return None
    with path.open("rb") as file:
        return file.read(_MAX_FILE_BYTES)


def _bearer(token: str) -> Metadata:
    token = token.removeprefix("\ufeff").strip()
    if not re.fullmatch(r"[!-~]{1,4096}", token):
        raise InvalidArgumentError("the token is empty or malformed; get one with: troupe auth token create USER")
    return (("authorization", f"Bearer {token}"),)


class Credentials:
    """`pem` is None without TLS. `version` grows whenever `pem` or `metadata` changes."""

    def __init__(self, tls: Tls | None, token: str | None, token_file: FileName | None) -> None:
        if tls is None and (token or token_file):
            raise InvalidArgumentError("a token is only sent over TLS; pass tls=Tls(...) too")
        if token and token_file:
            raise InvalidArgumentError("pass either `token` or `token_file`")
        files = tls or Tls()
        if (files.cert is None) != (files.key is None):
            raise InvalidArgumentError("a client certificate needs both `cert` and `key`")
        # The program may change its directory.
        self._ca, self._key, self._cert, self._token_file = (
            None if each is None else Path(each).absolute()
            for each in (files.ca, files.key, files.cert, token_file or None)
        )
        self.pem = Pem(_read(self._ca), _read(self._key), _read(self._cert)) if tls else None
        self.metadata = _bearer(token) if token else ()
        if self._token_file:
            try:
                self.metadata = self._read_token()
            except OSError as error:
                # The path is left out, because it may be a token that was given by mistake.
                raise InvalidArgumentError(f"cannot read the token file: {error.strerror}") from None
        self.version = 0
        self._checked = _clock.now()
        self._complaints: dict[str, str] = {}

    def __getstate__(self) -> dict[str, Any]:
        # A pickle may go to another machine, whose monotonic clock differs.
        return {**vars(self), "_checked": -math.inf}

    @classmethod
    def from_environment(cls, tls: Tls | None, token: str | None, token_file: FileName | None) -> Self:
        """Takes what the arguments leave open from the CLI's variables."""
        ca, cert, key, file, text = (
            os.environ.get(f"TROUPE_{name}") or None
            for name in ("TLS_CA", "TLS_CERT", "TLS_KEY", "TOKEN_FILE", "TOKEN")
        )
        # A token would replace the identity of the caller's certificate.
        if token is None and token_file is None and not (tls and tls.cert) and (file or text):
            token, token_file = (None, file) if file else (text, None)
            tls = tls or Tls(ca, cert, key)
        if tls is None and (ca or cert or key):
            tls = Tls(ca, cert, key)
        return cls(tls, token, token_file)

    @classmethod
    def for_given_endpoints(cls, tls: Tls | None, token: str | None, token_file: FileName | None) -> Self:
        """Takes only the CA from the CLI's variables, whose certificate and token may be for another cluster."""
        if tls is None and (ca := os.environ.get("TROUPE_TLS_CA")):
            tls = Tls(ca)
        return cls(None if tls is PLAINTEXT else tls, token, token_file)

    @property
    def hint(self) -> str:
        """Ends the error of a failed connection, since the program's code may not show why it uses TLS."""
        return "; if the nodes have no TLS, unset TROUPE_TLS_CA" if self.pem and os.environ.get("TROUPE_TLS_CA") else ""

    @property
    def identity(self) -> object:
        """Changes with the certificate or token, but not with the CA."""
        return self.pem and self.pem.cert, self.metadata

    def refresh(self, *, now: bool = False) -> None:
        """Adopts the files that have changed and are valid. Unless `now`, it looks at most once a second."""
        if self.pem is None or (not now and _clock.now() < self._checked + _CHECK_INTERVAL):
            return
        self._checked = _clock.now()
        before = self.pem, self.metadata
        for name, paths, reload in (
            ("CA", [self._ca], self._reload_ca),
            ("certificate and key", [self._cert, self._key], self._reload_pair),
            ("token", [self._token_file], self._reload_token),
        ):
            try:
                # A pipe can be read only once.
                if all(each and each.is_file() for each in paths):
                    reload(self.pem)
                self._complaints.pop(name, None)
            except (OSError, InvalidArgumentError) as error:
                if self._complaints.get(name) != str(error):
                    log.warning("keeping the old %s, because the new files cannot be used: %s", name, error)
                self._complaints[name] = str(error)
        self.version += before != (self.pem, self.metadata)

    # `ssl` checks files by their paths, so these two read them again to be sure of what it has seen.
    def _reload_ca(self, pem: Pem) -> None:
        if (ca := _read(self._ca)) != pem.ca:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(self._ca)
            if ca == _read(self._ca):
                self.pem = pem._replace(ca=ca)

    def _reload_pair(self, pem: Pem) -> None:
        if (new := Pem(pem.ca, _read(self._key), _read(self._cert))) != pem:
            # Without a password, OpenSSL would ask for one on the terminal.
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(str(self._cert), self._key, password="")
            if new == (pem.ca, _read(self._key), _read(self._cert)):
                self.pem = new

    def _reload_token(self, _: Pem) -> None:
        self.metadata = self._read_token()

    def _read_token(self) -> Metadata:
        return _bearer((_read(self._token_file) or b"").decode(errors="replace"))
