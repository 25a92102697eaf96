"""The comparisons and operations of `Client.txn`."""

import dataclasses
from typing import Literal, TypeAlias

from ._encoding import Data, Duration, to_bytes, to_int64, to_millis
from ._proto import kv_pb2

Compare: TypeAlias = kv_pb2.TxnRequest.Compare
Operation: TypeAlias = kv_pb2.TxnRequest.Operation
Relation = Literal["==", "!=", "<", ">"]

_RELATIONS = {"==": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER"}


@dataclasses.dataclass(frozen=True)
class OperationResult:
    # For a get: whether the key exists.
    exists: bool
    # For a get, the value; for an increment, the sum as decimal text.
    value: bytes
    version: int
    # The number of keys that a delete removed.
    deleted: int


@dataclasses.dataclass(frozen=True)
class TxnResult:
    succeeded: bool
    results: list[OperationResult]


def version(key: Data, relation: Relation, operand: int) -> Compare:
    """A missing key has version 0."""
    return Compare(key=to_bytes(key, "key"), relation=_RELATIONS[relation], version=operand)


def value(key: Data, relation: Relation, operand: Data) -> Compare:
    """Compares bytes, so b"10" is less than b"9". No relation holds for a missing key."""
    return Compare(key=to_bytes(key, "key"), relation=_RELATIONS[relation], value=to_bytes(operand, "operand"))


def number(key: Data, relation: Relation, operand: int) -> Compare:
    """Compares integers. A missing key counts as 0, and a value that is not an integer fails the transaction."""
    return Compare(key=to_bytes(key, "key"), relation=_RELATIONS[relation], number=to_int64(operand, "operand"))


def get(key: Data) -> Operation:
    """An operation that reads a key."""
    return Operation(get={"key": to_bytes(key, "key")})


def put(key: Data, value: Data, *, ttl: Duration | None = None, lease: int = 0) -> Operation:
    """An operation that writes a key, optionally with either a TTL or a lease."""
    return Operation(
        put={"key": to_bytes(key, "key"), "value": to_bytes(value, "value"), "ttl_ms": to_millis(ttl), "lease": lease}
    )


def delete(key: Data, *, prefix: bool = False) -> Operation:
    """A prefix must contain a whole {tag}, which all keys of the transaction then need."""
    return Operation(delete={"key": to_bytes(key, "key"), "prefix": prefix})


def increment(key: Data, by: int = 1) -> Operation:
    """An operation that adds `by` to a key's integer. A missing key counts as 0."""
    return Operation(increment={"key": to_bytes(key, "key"), "by": to_int64(by, "by")})
