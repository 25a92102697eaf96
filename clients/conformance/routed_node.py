"""A scripted node that has an identity and advertises leaders, as the node of a cluster does."""

from collections.abc import Iterator
from typing import Any

import grpc
from google.protobuf.message import Message
from scripted_node import ScriptedNode, Step

from troupe.kv.v1 import kv_pb2

LAST_SLOT = 65535
# The identity of every node that belongs to the client's cluster.
MEMBER = kv_pb2.Routes.Identity(node_id="member", process_id="original")


def led_by(address: str) -> kv_pb2.Routes:
    """The routes of a cluster with one shard."""
    return kv_pb2.Routes(nodes=[address], identities=[MEMBER], shards=[{"last_slot": LAST_SLOT, "leader": 1}])


class RoutedNode(ScriptedNode):
    """Answers each set with `version`, so that a scenario can tell which node has served it."""

    def __init__(self, version: int, routes: kv_pb2.Routes | None = None,
                 identity: kv_pb2.Routes.Identity | None = MEMBER) -> None:
        super().__init__([kv_pb2.SetResponse(version=version)])
        self.routes = kv_pb2.Routes(sender=identity)
        self.routes.MergeFrom(routes or kv_pb2.Routes())
        # The steps for the sets of these keys replace the usual answer.
        self.scripts: dict[bytes, list[Step]] = {}
        self.sessions = 0
        self.streamed_calls = 0
        self.identity_checks = 0

    def _steps(self, request: Message, timeout: float | None = None) -> list[Step]:
        usual = super()._steps(request, timeout)
        return self.scripts.get(request.key, usual) if isinstance(request, kv_pb2.SetRequest) else usual

    def _serve_session(self, requests: Iterator[Any], context: grpc.ServicerContext) -> Iterator[bytes]:
        self.sessions += 1
        return super()._serve_session(requests, context)

    def _steps_of_call(self, call: Any) -> list[Step]:
        if call.WhichOneof("request"):
            self.streamed_calls += 1
        else:
            self.identity_checks += 1
        return super()._steps_of_call(call)
