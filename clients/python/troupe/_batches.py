"""Reads and writes of many keys, each by itself."""

import dataclasses
from collections.abc import Iterable

from . import _clock
from ._connection import Connection, Rpc, time_left
from ._encoding import BadValueError, Data, Duration, to_bytes, to_millis
from ._key_calls import KeyCalls, KeyRpc
from ._proto import kv_pb2
from ._retry import UNANSWERED, Failure, Retry, refused_id
from .errors import (
    Code,
    FailedPreconditionError,
    InvalidArgumentError,
    OutOfRangeError,
    TroupeError,
    UnknownOutcomeError,
    error_for,
)

# It stays unary. In a session, a node runs only a few of these at once, and makes single gets wait behind them.
BATCH_GET = Rpc("/troupe.kv.v1.KvService/BatchGet", kv_pb2.BatchGetResponse)
_BATCH_WRITE = KeyRpc("/troupe.kv.v1.KvService/BatchWrite", kv_pb2.BatchWriteResponse, Retry.WRITE, kind="batch_write")
_DELETE_RANGE = Rpc("/troupe.kv.v1.KvService/DeleteRange", kv_pb2.DeleteRangeResponse, Retry.WRITE)

_MAX_KEY_BYTES = 4096
_MAX_VALUE_BYTES = 1 << 20


@dataclasses.dataclass(frozen=True)
class Put:
    """In `batch_write`: as `set`."""

    key: Data
    value: Data
    _: dataclasses.KW_ONLY
    ttl: Duration | None = None
    if_exists: bool | None = None
    if_version: int | None = None
    if_value: Data | None = None


@dataclasses.dataclass(frozen=True)
class Delete:
    """In `batch_write`: as `delete`."""

    key: Data
    _: dataclasses.KW_ONLY
    if_exists: bool | None = None
    if_version: int | None = None
    if_value: Data | None = None


def to_condition(exists: bool | None, version: int | None, value: Data | None) -> kv_pb2.Condition | None:
    given = sum(each is not None for each in (exists, version, value))
    if given > 1:
        raise InvalidArgumentError("a write takes one of if_exists, if_version and if_value; use txn() for more")
    if exists is not None:
        return kv_pb2.Condition(exists=exists)
    if value is not None:
        return kv_pb2.Condition(value=to_bytes(value, "if_value"))
    return None if version is None else kv_pb2.Condition(version=version)


def batch_key(key: Data, field: str) -> bytes:
    """A node would refuse the whole batch without saying which key is invalid."""
    encoded = to_bytes(key, field)
    if not 1 <= len(encoded) <= _MAX_KEY_BYTES:
        raise InvalidArgumentError(f"{field} has {len(encoded)} bytes; a key has 1 to {_MAX_KEY_BYTES}")
    return encoded


async def get_each(
    connection: Connection, keys: list[bytes], timeout: Duration | None
) -> list[kv_pb2.KeyResult | TroupeError]:
    deadline = _clock.now() + connection.budget(timeout)
    if not keys:
        return []
    response = await connection.call(BATCH_GET, kv_pb2.BatchGetRequest(keys=keys), timeout)
    results: list[kv_pb2.KeyResult | TroupeError] = list(response.results)
    # A response has room for 2 MiB, and so for at least one value.
    missing = [i for i, each in enumerate(response.results) if each.value_left_out]
    try:
        while missing:
            request = kv_pb2.BatchGetRequest(keys=[keys[i] for i in missing])
            more = (await connection.call(BATCH_GET, request, time_left(deadline))).results
            if all(each.value_left_out for each in more):
                raise OutOfRangeError("the value does not fit into a batch; use get()")
            for i, each in zip(missing, more, strict=True):
                results[i] = each
            missing = [i for i, each in zip(missing, more, strict=True) if each.value_left_out]
    except TroupeError as error:
        for i in missing:
            results[i] = error
    return results


def _write(write: Put | Delete, field: str) -> kv_pb2.BatchWriteRequest.Write:
    if not isinstance(write, Put | Delete):
        raise BadValueError(f"{field} must be a troupe.Put or troupe.Delete, not {type(write).__name__}")
    try:
        condition = to_condition(write.if_exists, write.if_version, write.if_value)
    except InvalidArgumentError as error:
        raise BadValueError(f"{field}: {error}") from None
    wire = kv_pb2.BatchWriteRequest.Write(key=batch_key(write.key, f"{field}.key"), condition=condition)
    if isinstance(write, Put):
        wire.value, wire.ttl_ms = to_bytes(write.value, f"{field}.value"), to_millis(write.ttl, f"{field}.ttl")
        if (size := len(wire.value)) > _MAX_VALUE_BYTES:
            raise InvalidArgumentError(f"{field}.value has {size} bytes; at most {_MAX_VALUE_BYTES} are allowed")
    return wire


async def write_each(
    calls: KeyCalls, writes: Iterable[Put | Delete], timeout: Duration | None
) -> list[int | TroupeError]:
    """While a shard has not answered, the whole request is retried. Its ID keeps the others from applying it twice.

    If a shard refuses that ID, the request gets a new one, and keeps only the writes that have no result.
    """
    request = kv_pb2.BatchWriteRequest(
        writes=[_write(each, f"writes[{i}]") for i, each in enumerate(writes)], not_atomic=True
    )
    if not request.writes:
        return []
    results: dict[int, int | TroupeError] = {}
    count = len(request.writes)
    # For each write of the request, its place among `writes`.
    places = list(range(count))

    def drop_settled() -> None:
        for position in reversed(range(len(places))):
            if places[position] in results:
                del places[position], request.writes[position]

    def collect(response: kv_pb2.BatchWriteResponse) -> Failure | None:
        failures = []
        for i, outcome in zip(places, response.outcomes, strict=False):
            if i in results:
                continue
            error = error_for(outcome.code, outcome.message)
            if not outcome.code:
                results[i] = outcome.version
            elif error.code in (Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED):
                failures.append(Failure(error, transient=True))
            elif error.code == Code.ALREADY_EXISTS:
                failures.append(refused_id())
            elif error.code in UNANSWERED:
                failures.append(Failure(error, transient=True, in_doubt=True))
            else:
                results[i] = error
                if isinstance(error, FailedPreconditionError) and outcome.HasField("state"):
                    error.version = outcome.state.version
        return max(failures, key=lambda each: (each.in_doubt, each.id_in_use), default=None)

    try:
        await calls.write(_BATCH_WRITE, request.writes[0].key, request, timeout, collect, drop_settled)
    except TroupeError as error:
        if not results:
            raise
        return [results.get(i, error) for i in range(count)]
    return [results[i] for i in range(count)]


async def delete_range(connection: Connection, prefix: bytes, all_keys: bool, timeout: Duration | None) -> int:
    if not prefix and not all_keys:
        raise InvalidArgumentError("an empty prefix would delete all keys; pass all_keys=True if you mean that")
    budget = connection.budget(timeout)
    deadline, deleted = _clock.now() + budget, 0
    request = kv_pb2.DeleteRangeRequest(prefix=prefix, all_keys=all_keys)
    # The first call only fixes the starting point.
    rpc = dataclasses.replace(_DELETE_RANGE, retry=Retry.READ)
    while True:
        try:
            response = await connection.call(rpc, request, time_left(deadline))
        except TroupeError as error:
            if not deleted:
                raise
            raise UnknownOutcomeError(
                f"at least {deleted} keys are deleted; call again for the rest: {error}"
            ) from None
        deleted += response.deleted
        if not response.next_token:
            return deleted
        rpc, request.token = _DELETE_RANGE, response.next_token
