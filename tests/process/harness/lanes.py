"""Traffic between nodes, and the connections that carry it."""

import re

import node

from troupe.kv.v1 import kv_pb2


def connections(member, lane="actors"):
    """The node's open connections on a lane, as in {"grpc": 2, "tcp": 0}."""
    page = member.http("/metrics")[2].decode()
    series = re.findall(rf'^troupe_lane_connections{{lane="{lane}",protocol="(\w+)"}} (\d+)$', page, re.MULTILINE)
    return {protocol: int(count) for protocol, count in series}


def write_through_each(members, value):
    """Writes keys of many shards through each node, so that each forwards to the others, and reads them elsewhere."""
    for writer, reader in zip(members, members[1:] + members[:1], strict=True):
        for i in range(30):
            key = f"{writer.name}/{i}".encode()
            writer.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)
            found = reader.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE)
            assert found.value == value, (key, found)


def await_connections(members, expected):
    """Makes traffic until the nodes named in `expected` have these connections on the actors lane."""
    def reached():
        write_through_each(members, b"traffic")
        return all(connections(member) == expected[member.name] for member in members if member.name in expected)

    node.wait_until(f"the actors lane has the connections {expected}", reached)
