"""Made single.tar.gz and cluster.tar.gz with the troupe-node of release 0.1 (commit 3cba685). Each holds data
directories and expected.json, which has what that release answered. Run it in the runfiles of upgrade_test:

    tests/process/run_python.sh tests/process/version_0_1_0/make_fixtures.py OLD_TROUPE_NODE OUTPUT_DIR
"""

import json
import pathlib
import subprocess
import sys
import tempfile

import node

from troupe.kv.v1 import kv_pb2

UNUSUAL = {b"empty": b"", b"\0": b"\0", b"\xff\xff\n": bytes(range(256)), "Grüße".encode(): "Ünïcode".encode(),
           b"k" * 4096: b"longest key", b"largest value": b"v" * (1 << 20), b"{tag}a": b"1", b"{tag}b": b"2"}


def make(archive: pathlib.Path, size: int, directory: str) -> None:
    nodes = [node.Node(directory, f"n{i + 1}") for i in range(size)]
    first = nodes[0]
    live: dict[str, tuple[str, int]] = {}
    deleted: dict[str, int] = {}

    def write(key: bytes, value: bytes) -> None:
        live[key.hex()] = (value.hex(), nodes[-1].kv.Set(kv_pb2.SetRequest(key=key, value=value)).version)

    try:
        first.start()
        for member in nodes[1:]:
            member.start("--join=" + first.address)
        for key, value in {**{b"key:%d" % i: b"%d" % i for i in range(300)}, **UNUSUAL}.items():
            write(key, value)
        if size == 1:
            # A restart moves these writes into a table file. Later ones stay in the write-ahead log.
            first.stop()
            first.start()
        for i in range(0, 300, 10):
            write(b"key:%d" % i, b"again")
        for key in (b"key:%d" % i for i in range(1, 300, 3)):
            deleted[key.hex()] = first.kv.Delete(kv_pb2.DeleteRequest(key=key)).revision
            del live[key.hex()]
        # The cluster is stopped, and the single node is killed.
        if size > 1:
            for each in nodes:
                each.stop()
    finally:
        for each in nodes:
            each.kill()
    expected = {"live": live, "deleted": deleted, "addresses": {each.name: each.address for each in nodes}}
    pathlib.Path(directory, "expected.json").write_text(json.dumps(expected))
    subprocess.run(["tar", "-C", directory, "-czf", archive, "--exclude=LOG*", "expected.json",
                    *(each.name for each in nodes)], check=True)


if __name__ == "__main__":
    node.NODE = sys.argv[1]
    for name, count in (("single", 1), ("cluster", 3)):
        with tempfile.TemporaryDirectory() as work:
            make(pathlib.Path(sys.argv[2], name + ".tar.gz"), count, work)
