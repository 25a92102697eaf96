"""Three nodes that reach each other through relays, so that one can be cut off without privileges."""

import contextlib
import functools
import glob
import os

import node
from balancer import Balancer
from sdk_profile import SDK


def has_port(pid: int, port: int) -> bool:
    """Whether a TCP socket of the process has this local port."""
    descriptors = set()
    for path in glob.glob(f"/proc/{pid}/fd/*"):
        with contextlib.suppress(OSError):  # it was closed meanwhile
            descriptors.add(os.readlink(path))
    rows = (line.split() for table in glob.glob("/proc/net/tcp*") for line in node.read_text(table).splitlines())
    return any(row[1].endswith(f":{port:04X}") and f"socket:[{row[9]}]" in descriptors for row in rows)


class RelayedCluster:
    def __init__(self, owner: node.NodeTest) -> None:
        addresses = [node.lasting_address() for _ in range(3)]
        self._relays = [owner.enterContext(Balancer([address])) for address in addresses]
        self.nodes = [
            owner.start_node("--join=" + self._relays[0].address if index else "--shards=6", *SDK.node_flags(),
                             "--advertise=" + self._relays[index].address, name=f"n{index + 1}", listen=address)
            for index, address in enumerate(addresses)
        ]
        owner.await_copies(self.nodes[0])

    def cut_off(self, index: int) -> None:
        for relay in self._relays:
            relay.loses = functools.cache(functools.partial(has_port, self.nodes[index].pid))
        self._relays[index].loses = lambda _: True
