"""Which node leads the shard of a key. Any node serves any key, so a wrong route only costs time."""

import bisect
import functools
from typing import NamedTuple

import xxhash

from ._connection import Connection
from ._proto import kv_pb2
from ._session_keeper import SessionKeeper
from ._tunnel import host_and_port

_MAX_NODES = 256


def slot_of(key: bytes) -> int:
    """Hashes a key, or the {tag} in it, as the nodes do."""
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return xxhash.xxh3_64_intdigest(tag if tag and closed else key) >> 48


class _Route(NamedTuple):
    # None if no leader is known, or it may not be dialled.
    leader: SessionKeeper | None = None
    term: int = 0


class Routes:
    """Merges the views that the nodes report in their sessions."""

    def __init__(self, connection: Connection, endpoints_only: bool) -> None:
        self._connection = connection
        self._endpoints_only = endpoints_only
        # By advertised address.
        self._nodes: dict[str, SessionKeeper] = {}
        # By the last slot of each shard, and those slots in ascending order.
        self._shards: dict[int, _Route] = {}
        self._last_slots: list[int] = []

    def leader_of(self, key: bytes) -> SessionKeeper | None:
        if not self._nodes:
            return None
        index = bisect.bisect_left(self._last_slots, slot_of(key))
        return self._shards[self._last_slots[index]].leader if index < len(self._last_slots) else None

    def update(self, sender: SessionKeeper, routes: kv_pb2.Routes) -> None:
        # A node that was dropped may belong to a cluster that the endpoints have left.
        dropped = sender.expected is not None and self._nodes.get(sender.address) is not sender
        if dropped or not routes.nodes:
            return
        self._replace_nodes(routes)
        leaders = {place: self._nodes.get(address) for place, address in enumerate(routes.nodes, start=1)}
        shards = {}
        for shard in routes.shards:
            route = self._shards.get(shard.last_slot, _Route())
            if route.leader and self._nodes.get(route.leader.address) is not route.leader:
                route = _Route()
            if shard.leader in leaders and (shard.term >= route.term or not _term_counts(route, sender)):
                route = _Route(leaders[shard.leader], shard.term)
            shards[shard.last_slot] = route
        self._shards, self._last_slots = shards, sorted(shards)

    def close(self) -> None:
        """Ends the sessions with all nodes, and forgets the nodes, which refer back to this object."""
        for node in self._nodes.values():
            node.close()
        self._nodes, self._shards, self._last_slots = {}, {}, []

    def _replace_nodes(self, routes: kv_pb2.Routes) -> None:
        named = zip(routes.nodes[:_MAX_NODES], routes.identities, strict=False)
        nodes = {address: node for address, identity in named if (node := self._node_at(address, identity))}
        for address, previous in self._nodes.items():
            if nodes.get(address) is not previous:
                previous.retire()
        self._nodes = nodes

    def _node_at(self, address: str, identity: kv_pb2.Routes.Identity) -> SessionKeeper | None:
        """None if the address must not be dialled."""
        known = self._nodes.get(address)
        if address in self._connection.endpoints:
            return known or self._new_node(address)
        if self._endpoints_only or not host_and_port(address):
            return None
        if known is None or known.expected is None or known.expected.node_id != identity.node_id:
            known = self._new_node(address)
        known.expected = identity
        return known

    def _new_node(self, address: str) -> SessionKeeper:
        return SessionKeeper(self._connection, address, functools.partial(self._connection.dial, address), self.update)


def _term_counts(route: _Route, sender: SessionKeeper) -> bool:
    """A restored cluster has lower terms, so a term counts only while its leader answers and does not deny it."""
    return route.leader is not None and route.leader.is_open and route.leader.address != sender.address
