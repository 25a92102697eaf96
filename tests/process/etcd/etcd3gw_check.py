"""Watches through etcd3gw, at the port of 127.0.0.1 in its argument. It parses each HTTP chunk as one response."""

import sys

from etcd3gw.client import Etcd3Client

VALUES = [b"x" * size for size in (1, 30_000, 1, 1_000_000, 1)]


def check(client: Etcd3Client, prefix: str) -> None:
    key = prefix + "a"
    start = int(client.status()["header"]["revision"]) + 1
    live, cancel_live = client.watch(key, start_revision=start)
    for value in VALUES:
        client.put(key, value)
        assert next(live)["kv"]["value"] == value
    resumed, cancel_resumed = client.watch_prefix(prefix, start_revision=start)
    assert [next(resumed)["kv"]["value"] for _ in VALUES] == VALUES
    client.delete(key)
    assert next(live)["type"] == next(resumed)["type"] == "DELETE"
    cancel_live()
    cancel_resumed()


if __name__ == "__main__":
    check(Etcd3Client("127.0.0.1", int(sys.argv[1])), "discovered/")
    check(Etcd3Client("127.0.0.1", int(sys.argv[1]), api_path="/v3beta/"), "beta/")
