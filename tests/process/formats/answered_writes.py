#!/usr/bin/python3
"""Sends writes with a request ID and a nonce, and prints each with its answer, so that a test can retry them.

make_format.sh runs it with an endpoint and a name for the keys. A shard keeps an answer for two minutes of its own
clock, which stands still while the node is stopped.
"""

import json
import os
import secrets
import sys
from typing import Any

import grpc
from troupe._proto import actor_pb2, coordination_pb2, kv_pb2


def requests(name: str) -> dict[str, Any]:
    """Each would get another answer if it were applied again. The transaction spans shards."""
    increments = [{"increment": {"key": f"answered:{name}:{i}".encode(), "by": 1}} for i in range(6)]
    return {
        "kv.v1.KvService/Increment": kv_pb2.IncrementRequest(key=f"answered:{name}".encode(), by=1),
        "kv.v1.KvService/Txn": kv_pb2.TxnRequest(success=increments),
        "kv.v1.LeaseService/Grant": coordination_pb2.GrantLeaseRequest(ttl_ms=720 * 3_600_000),
        "actor.v1.ActorService/Ask": actor_pb2.Call(actor=f"counter:answered-{name}", message="Add", json='{"n":1}'),
    }


def main(endpoint: str, name: str) -> None:
    with grpc.insecure_channel(endpoint) as channel:
        for method, request in requests(name).items():
            request_id = request.request_id
            request_id.client, request_id.nonce = os.urandom(16), secrets.randbits(64)
            request_id.sequence = request_id.first_unacked = 1
            sent = request.SerializeToString()
            answer = channel.unary_unary("/troupe." + method)(sent, timeout=30)
            print(json.dumps({"method": method, "request": sent.hex(), "answer": answer.hex()}))


if __name__ == "__main__":
    main(*sys.argv[1:])
