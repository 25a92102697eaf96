"""Calls a system through HTTP, on one connection."""

import base64
import json
import socket
import time
from collections.abc import Callable, Sequence
from urllib.parse import urlencode

from .jobs import Json, Output, Script, Step, WrongResult
from .workloads import encode


class Connection:
    """A minimal HTTP/1.1 client. http.client takes about as long for a request as the servers do."""

    def __init__(self, address: str) -> None:
        self._address = address
        host, port = address.split(":")
        self._socket = socket.create_connection((host, int(port)))
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._reader = self._socket.makefile("rb")

    def close(self) -> None:
        self._reader.close()
        self._socket.close()

    def request(self, method: str, target: str, body: bytes = b"") -> bytes:
        head = f"{method} {target} HTTP/1.1\r\nHost: {self._address}\r\nContent-Length: {len(body)}\r\n\r\n"
        self._socket.sendall(head.encode() + body)
        status, length = self._reader.readline(), None
        while header := self._reader.readline().strip().lower():
            if header.startswith(b"content-length:"):
                length = int(header.partition(b":")[2])
        response = self._read_chunks() if length is None else self._reader.read(length)
        if not status.startswith(b"HTTP/1.1 200"):
            raise WrongResult(f"{method} {target} has got {status!r}: {response!r:.300}")
        return response

    def _read_chunks(self) -> bytes:
        chunks = []
        while size := int(self._reader.readline(), 16):
            chunks.append(self._reader.read(size))
            self._reader.readline()
        self._reader.readline()
        return b"".join(chunks)


def tally(entries: list[Json]) -> Json:
    size = sum(len(entry["value"].rstrip("=")) * 3 // 4 for entry in entries)
    return {"count": len(entries), "bytes": size, **entries[-1]}


def list_keys(connection: Connection, prefix: bytes) -> list[Json]:
    query: Json = {"prefix": prefix, "page_size": 1000}
    entries = []
    while True:
        page = json.loads(connection.request("GET", f"/api/v1/keys?{urlencode(query)}"))
        entries += page["entries"]
        query["page_token"] = page.get("next_page_token")
        if not query["page_token"]:
            return entries


# These two get a command with decoded bytes, and return a driver's reply, in which a value may be decoded too. So each
# side pays for base64 and JSON exactly where its API has them.


def call_troupe(connection: Connection, c: Json) -> Json:
    match c["op"]:
        case "get":
            return {"value": connection.request("GET", f"/v1/kv/{c['key'].decode()}")}
        case "set":
            connection.request("PUT", f"/v1/kv/{c['key'].decode()}", c["value"])
            return {}
        case "tally":
            return tally(list_keys(connection, c["prefix"]))
        case "ask":
            target = f"/v1/actors/{c['actor']}/{c['method']}"
            return {"reply": json.loads(connection.request("POST", target, json.dumps(c["arg"]).encode()))}
        case "state_get":
            query = urlencode({"pool": c["pool"], "path": c["path"]}, doseq=True)
            return {
                "value": json.loads(json.loads(connection.request("GET", f"/api/v1/messaging/state?{query}"))["json"])
            }
    raise ValueError(f"Troupe has no route for {c['op']}")


def call_etcd(connection: Connection, c: Json) -> Json:
    def post(method: str, **fields: bytes) -> Json:
        body = json.dumps({name: encode(data) for name, data in fields.items()}).encode()
        response: Json = json.loads(connection.request("POST", f"/v3/kv/{method}", body))
        return response

    match c["op"]:
        case "get":
            return {"value": base64.b64decode(post("range", key=c["key"])["kvs"][0]["value"])}
        case "set":
            post("put", key=c["key"], value=c["value"])
            return {}
        case "tally":
            return tally(post("range", key=c["prefix"], range_end=c["prefix"] + b"\xff")["kvs"])
    raise ValueError(f"etcd's gateway has no route for {c['op']}")


def decoded(step: Step) -> Json:
    names = step.command.keys() & {"key", "value", "prefix"}
    return step.command | {name: base64.b64decode(step.command[name]) for name in names}


class Http:
    def __init__(self, address: str, call: Callable[[Connection, Json], Json]) -> None:
        self._address, self._call = address, call

    def load(self, scripts: Sequence[Script]) -> None:
        (script,) = scripts
        self._commands = list(map(decoded, script))
        self._connection = Connection(self._address)

    def play(self) -> None:
        self._replies = {c["id"]: self._call(self._connection, c) for c in self._commands}

    def flush(self, output: Output) -> None:
        self._connection.close()
        for step_id, reply in self._replies.items():
            encoded = {name: encode(field) if isinstance(field, bytes) else field for name, field in reply.items()}
            output.add({"id": step_id, "ok": encoded})

    def cpu_seconds(self) -> float:
        return time.process_time()
