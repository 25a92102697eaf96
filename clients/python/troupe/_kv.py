"""Keys, transactions and watches."""

import contextlib
import dataclasses
import itertools
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from typing import Any, Literal

from ._batches import BATCH_GET, Delete, Put, batch_key, delete_range, get_each, to_condition, write_each
from ._connection import Connection, Rpc
from ._encoding import Data, Duration, to_bytes, to_int64, to_millis
from ._key_calls import KeyCalls, KeyRpc
from ._paging import Items, Pages, fetch_pages
from ._proto import coordination_pb2, kv_pb2
from ._retry import Retry
from ._scan import scan_responses
from ._streams import AsyncFeed, Stream, start
from .errors import InvalidArgumentError, NotFoundError, TroupeError
from .txn import Compare, Operation, OperationResult, TxnResult

_GET = KeyRpc("/troupe.kv.v1.KvService/Get", kv_pb2.GetResponse, kind="get")
_LIST = Rpc("/troupe.kv.v1.KvService/List", kv_pb2.ListResponse)
_SET = KeyRpc("/troupe.kv.v1.KvService/Set", kv_pb2.SetResponse, Retry.WRITE, kind="set")
_DELETE = KeyRpc("/troupe.kv.v1.KvService/Delete", kv_pb2.DeleteResponse, Retry.WRITE, kind="delete")
_INCREMENT = KeyRpc("/troupe.kv.v1.KvService/Increment", kv_pb2.IncrementResponse, Retry.WRITE, kind="increment")
_SET_TTL = KeyRpc("/troupe.kv.v1.KvService/SetTtl", kv_pb2.SetTtlResponse, Retry.WRITE, kind="set_ttl")
_TXN = KeyRpc("/troupe.kv.v1.KvService/Txn", kv_pb2.TxnResponse, Retry.WRITE, kind="txn")
_WATCH = Rpc("/troupe.kv.v1.WatchService/Watch", coordination_pb2.WatchResponse)

_EventType = Literal["put", "delete", "expire"]
_EVENT_TYPES: tuple[_EventType, ...] = ("put", "delete", "expire")


@dataclasses.dataclass(frozen=True)
class Entry:
    key: bytes
    value: bytes
    version: int
    # The seconds that the key has left, if it expires.
    ttl: float | None
    # 0 if the key has no lease, and always in the result of `get_many` and `batch_get`.
    lease: int

    def __init__(self, key: bytes, value: bytes, version: int, ttl: float | None, lease: int) -> None:
        # The generated constructor of a frozen class is much slower, and would dominate a long listing.
        fields = self.__dict__
        fields["key"] = key
        fields["value"] = value
        fields["version"] = version
        fields["ttl"] = ttl
        fields["lease"] = lease


@dataclasses.dataclass(frozen=True)
class Event:
    type: _EventType
    key: bytes
    value: bytes
    version: int
    # The key is part of the initial state.
    initial: bool


@dataclasses.dataclass(frozen=True)
class Changes:
    """A batch of a watch's events. Those of one transaction in one shard are never split."""

    events: list[Event]
    # Pass it to a new watch to continue after these events.
    cursor: str
    # False while the initial state is incomplete.
    synced: bool


class AsyncWatch(AsyncFeed[Changes]):
    """The changes of a key or prefix."""

    def __init__(self, cursor: str) -> None:
        super().__init__()
        # Resumes after all that `receive` has returned. It also advances while there are no changes.
        self.cursor = cursor
        self._latest = self._previous = cursor

    def _advance(self, cursor: str) -> None:
        self._latest = cursor
        if not self._items:
            self.cursor = cursor

    def _take(self) -> Changes:
        changes = super()._take()
        self._previous, self.cursor = self.cursor, changes.cursor if self._items else self._latest
        return changes

    def _put_back(self, item: Changes | None) -> None:
        super()._put_back(item)
        if item is not None:
            self.cursor = self._previous


def _entry(key: bytes, wire: Any) -> Entry:
    return Entry(key, wire.value, wire.version, wire.ttl_ms / 1000 or None, getattr(wire, "lease", 0))


def _entries(page: kv_pb2.ListResponse | kv_pb2.ScanResponse) -> Iterator[Entry]:
    for wire in page.entries:
        yield Entry(wire.key, wire.value, wire.version, wire.ttl_ms / 1000 or None, wire.lease)


def _key_range(from_key: Data, to_key: Data, reverse: bool) -> kv_pb2.KeyRange | None:
    """None if it would change nothing."""
    wire = kv_pb2.KeyRange(from_key=to_bytes(from_key, "from_key"), to_key=to_bytes(to_key, "to_key"), reverse=reverse)
    return wire if wire.ByteSize() else None


def _keys(keys: Iterable[Data]) -> list[bytes]:
    if isinstance(keys, str | bytes):
        raise InvalidArgumentError("keys must be a list of keys; use get() for one")
    return [batch_key(key, f"keys[{i}]") for i, key in enumerate(keys)]


def _first_key(request: kv_pb2.TxnRequest) -> bytes:
    """A transaction goes to the leader of this key's shard."""
    operations = itertools.chain(request.success, request.failure)
    steps = (getattr(each, kind) for each in operations if (kind := each.WhichOneof("kind")))
    return next((each.key for each in itertools.chain(request.compare, steps)), b"")


class KeyValue:
    """The calls of AsyncClient that concern keys. Keys and values are bytes; a str is encoded as UTF-8."""

    def __init__(self, connection: Connection, endpoints_only: bool) -> None:
        self._connection = connection
        self._key_calls = KeyCalls(connection, endpoints_only)

    async def get(self, key: Data, *, timeout: Duration | None = None) -> Entry | None:
        """A linearizable read. Returns None if the key does not exist."""
        request = kv_pb2.GetRequest(key=to_bytes(key, "key"))
        try:
            return _entry(request.key, await self._key_calls.call(_GET, request.key, request, timeout))
        except NotFoundError as error:
            # The frames refer to the error and to the client, which would stay until the next garbage collection.
            error.__traceback__ = None
            return None

    async def get_many(self, keys: Iterable[Data], *, timeout: Duration | None = None) -> list[Entry | None]:
        """Reads up to 1,000 keys at one point in time. Returns an entry or None for each, in their order."""
        request = kv_pb2.BatchGetRequest(keys=_keys(keys), atomic=True)
        if not request.keys:
            return []
        response = await self._connection.call(BATCH_GET, request, timeout)
        results = zip(request.keys, response.results, strict=True)
        return [_entry(key, result) if result.exists else None for key, result in results]

    async def batch_get(
        self, keys: Iterable[Data], *, timeout: Duration | None = None
    ) -> list[Entry | TroupeError | None]:
        """Reads up to 1,000 keys of any size, each by itself. Returns an entry, None or an error for each."""
        wanted = _keys(keys)
        return [
            result if isinstance(result, TroupeError) else _entry(key, result) if result.exists else None
            for key, result in zip(wanted, await get_each(self._connection, wanted, timeout), strict=True)
        ]

    async def batch_write(
        self, writes: Iterable[Put | Delete], *, timeout: Duration | None = None
    ) -> list[int | TroupeError]:
        """Applies up to 1,000 writes with up to 2 MiB, each by itself. Raises only if the whole batch has failed.

        Returns for each the key's new version, 0 after a Delete, or an error.
        """
        return await write_each(self._key_calls, writes, timeout)

    async def set(
        self,
        key: Data,
        value: Data,
        *,
        ttl: Duration | None = None,
        lease: int = 0,
        if_exists: bool | None = None,
        if_version: int | None = None,
        if_value: Data | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Returns the key's new version. Raises FailedPreconditionError if the condition does not hold."""
        key, value = to_bytes(key, "key"), to_bytes(value, "value")
        request = kv_pb2.SetRequest(
            key=key,
            value=value,
            ttl_ms=to_millis(ttl),
            lease=lease,
            condition=to_condition(if_exists, if_version, if_value),
        )
        return (await self._key_calls.write(_SET, key, request, timeout, value_size=len(value))).version

    async def delete(
        self,
        key: Data,
        *,
        if_exists: bool | None = None,
        if_version: int | None = None,
        if_value: Data | None = None,
        timeout: Duration | None = None,
    ) -> bool:
        """Returns whether the key existed."""
        request = kv_pb2.DeleteRequest(
            key=to_bytes(key, "key"), condition=to_condition(if_exists, if_version, if_value)
        )
        return (await self._key_calls.write(_DELETE, request.key, request, timeout)).deleted

    async def delete_prefix(self, prefix: Data, *, all_keys: bool = False, timeout: Duration | None = None) -> int:
        """Deletes the keys that begin with `prefix`, and returns their number. An empty prefix needs `all_keys`.

        It is not atomic, and spares keys that are written meanwhile. `timeout` applies to the whole deletion.
        """
        return await delete_range(self._connection, to_bytes(prefix, "prefix"), all_keys, timeout)

    async def increment(
        self, key: Data, by: int = 1, *, ttl: Duration | None = None, timeout: Duration | None = None
    ) -> int:
        """Adds to a decimal value, and returns the sum. `ttl` applies only if the key is new."""
        request = kv_pb2.IncrementRequest(key=to_bytes(key, "key"), by=to_int64(by, "by"), ttl_ms=to_millis(ttl))
        return (await self._key_calls.write(_INCREMENT, request.key, request, timeout)).value

    async def set_ttl(self, key: Data, ttl: Duration | None, *, timeout: Duration | None = None) -> int:
        """Returns the key's new version. With None, the key no longer expires."""
        request = kv_pb2.SetTtlRequest(key=to_bytes(key, "key"), ttl_ms=to_millis(ttl))
        return (await self._key_calls.write(_SET_TTL, request.key, request, timeout)).version

    def list(
        self,
        prefix: Data = b"",
        *,
        from_key: Data = b"",
        to_key: Data = b"",
        reverse: bool = False,
        keys_only: bool = False,
        page_size: int = 1000,
        timeout: Duration | None = None,
    ) -> AsyncIterator[Entry]:
        """Yields the keys in byte order. It is not a snapshot, and `timeout` applies to each page.

        `from_key` is the lowest key, and all keys are below `to_key`, also with `reverse`. An empty one is no bound.
        """

        def start() -> Pages[Entry]:
            request = kv_pb2.ListRequest(
                prefix=to_bytes(prefix, "prefix"),
                range=_key_range(from_key, to_key, reverse),
                keys_only=keys_only,
                page_size=page_size,
            )
            return fetch_pages(self._connection, _LIST, request, timeout, _entries)

        return Items(start)

    def scan(
        self,
        prefix: Data = b"",
        *,
        from_key: Data = b"",
        to_key: Data = b"",
        reverse: bool = False,
        keys_only: bool = False,
        snapshot: bool = False,
        timeout: Duration | None = None,
    ) -> AsyncIterator[Entry]:
        """Like `list`, but streams the keys. With `snapshot`, all are of one point in time.

        After a failure it resumes behind the last key, except that a snapshot scan which has yielded entries raises
        AbortedError. `timeout` applies to each wait for further entries.
        """

        async def pages() -> Pages[Entry]:
            request = kv_pb2.ScanRequest(
                prefix=to_bytes(prefix, "prefix"),
                range=_key_range(from_key, to_key, reverse),
                keys_only=keys_only,
                snapshot=snapshot,
            )
            async with contextlib.aclosing(scan_responses(self._connection, request, timeout)) as responses:
                async for response in responses:
                    yield _entries(response)

        return Items(pages)

    async def txn(
        self,
        compare: Sequence[Compare] = (),
        success: Sequence[Operation] = (),
        failure: Sequence[Operation] = (),
        *,
        timeout: Duration | None = None,
    ) -> TxnResult:
        """Atomically runs `success` if all comparisons hold, and otherwise `failure`. It takes any keys."""
        request = kv_pb2.TxnRequest(compare=compare, success=success, failure=failure)
        response = await self._key_calls.write(_TXN, _first_key(request), request, timeout)
        results = [OperationResult(each.exists, each.value, each.version, each.deleted) for each in response.results]
        return TxnResult(response.succeeded, results)

    async def watch(
        self,
        key: Data,
        *,
        prefix: bool = False,
        initial_state: bool = False,
        keys_only: bool = False,
        cursor: str = "",
        timeout: Duration | None = None,
    ) -> AsyncWatch:
        """Returns once the watch sees all later writes. No event is missed or repeated when it reconnects."""
        request = coordination_pb2.WatchRequest(
            key=to_bytes(key, "key"), prefix=prefix, initial_state=initial_state, keys_only=keys_only, cursor=cursor
        )
        feed = AsyncWatch(cursor)
        synced = not initial_state

        async def consume(stream: Stream[coordination_pb2.WatchResponse]) -> None:
            nonlocal synced
            async for response in stream:
                events = [Event(_EVENT_TYPES[e.type], e.key, e.value, e.version, e.initial) for e in response.events]
                if events or response.synced != synced:
                    await feed._put(Changes(events, response.cursor, response.synced))
                request.cursor, synced = response.cursor, response.synced
                feed._advance(response.cursor)

        return feed._fed_by(await start(self._connection, _WATCH, request, consume, timeout))
