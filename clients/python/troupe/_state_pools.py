"""State pools."""

import dataclasses
import json
from collections.abc import AsyncIterator, Iterable, Mapping
from typing import Any

from ._connection import Connection, Rpc
from ._encoding import INTEGERS_OF_64_BITS, Duration, to_json, to_text
from ._paging import Items, Pages, fetch_pages
from ._proto import state_pools_pb2 as pb
from ._retry import Retry
from ._streams import AsyncFeed, Stream, start

_SERVICE = "/troupe.messaging.v1.StatePoolService/"
_CREATE = Rpc(_SERVICE + "CreateStatePool", pb.CreateStatePoolResponse, Retry.WRITE)
_SET_QUOTA = Rpc(_SERVICE + "SetStatePoolQuota", pb.SetStatePoolQuotaResponse, Retry.WRITE)
_DELETE = Rpc(_SERVICE + "DeleteStatePool", pb.DeleteStatePoolResponse, Retry.WRITE)
_GET = Rpc(_SERVICE + "GetState", pb.StateValue)
_KEYS = Rpc(_SERVICE + "ListStateKeys", pb.ListStateKeysResponse)
_UPDATE = Rpc(_SERVICE + "UpdateState", pb.UpdateStateResponse, Retry.WRITE)
_WATCH = Rpc(_SERVICE + "WatchState", pb.StateValue)

# Keys joined by dots, or a tuple if a key contains a dot. An empty path is the whole document.
Path = str | tuple[str, ...]


@dataclasses.dataclass(frozen=True)
class Add:
    """In an update: adds to a number. A missing one counts as 0."""

    amount: int | float


@dataclasses.dataclass(frozen=True)
class Remove:
    """In an update: removes the value."""


@dataclasses.dataclass(frozen=True)
class State:
    # None if there is no value at the path; `exists` tells that from a JSON null.
    value: Any
    exists: bool
    version: int


@dataclasses.dataclass(frozen=True)
class Update:
    version: int
    # For each change: the sum after an Add, and otherwise None.
    sums: list[int | float | None]


def _keys(path: Path) -> list[str]:
    if isinstance(path, tuple | list):
        return [to_text(key, f"path[{index}]") for index, key in enumerate(path)]
    return path.split(".") if to_text(path, "a path") else []


def _state(wire: pb.StateValue) -> State:
    return State(json.loads(wire.json) if wire.json else None, bool(wire.json), wire.version)


def _operation(path: Path, change: Any) -> pb.UpdateStateRequest.Operation:
    operation = pb.UpdateStateRequest.Operation(path=_keys(path))
    field = ".".join(operation.path) or "the document"
    if isinstance(change, Add):
        operation.add_json = to_json(change.amount, field, INTEGERS_OF_64_BITS)
    elif isinstance(change, Remove):
        operation.remove = True
    else:
        operation.set_json = to_json(change, field, INTEGERS_OF_64_BITS)
    return operation


class AsyncStatePool:
    """A named, durable JSON document."""

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection = connection
        self._name = name

    async def create(
        self, initial: dict[str, Any] | None = None, *, quota_bytes: int = 0, timeout: Duration | None = None
    ) -> bool:
        """Returns False, and changes nothing, if the pool exists. The quota is 512 KiB by default, and up to 64 MiB."""
        document = "" if initial is None else to_json(initial, "initial", INTEGERS_OF_64_BITS)
        request = pb.CreateStatePoolRequest(pool=self._name, initial_json=document, quota_bytes=quota_bytes)
        return (await self._connection.write(_CREATE, request, timeout)).created

    async def set_quota(self, quota_bytes: int, *, timeout: Duration | None = None) -> int:
        """Returns the new quota, for which 0 means 512 KiB. Raises OutOfRangeError if the document is larger."""
        request = pb.SetStatePoolQuotaRequest(pool=self._name, quota_bytes=quota_bytes)
        return (await self._connection.write(_SET_QUOTA, request, timeout)).quota_bytes

    async def delete(self, *, timeout: Duration | None = None) -> bool:
        """Deletes the pool with its document, and returns whether it existed."""
        return (await self._connection.write(_DELETE, pb.DeleteStatePoolRequest(pool=self._name), timeout)).deleted

    async def get(self, path: Path = "", *, timeout: Duration | None = None) -> State:
        """Raises OutOfRangeError if the value exceeds 2 MiB."""
        return _state(await self._connection.call(_GET, pb.GetStateRequest(pool=self._name, path=_keys(path)), timeout))

    def keys(self, path: Path = "", *, timeout: Duration | None = None) -> AsyncIterator[str]:
        """Yields the keys of the object at `path`, whatever its size. A missing path has none.

        It is not a snapshot, but a key that exists throughout comes once. `timeout` applies to each page.
        """

        def start() -> Pages[str]:
            request = pb.ListStateKeysRequest(pool=self._name, path=_keys(path))
            return fetch_pages(self._connection, _KEYS, request, timeout, lambda page: page.keys)

        return Items(start)

    async def update(
        self,
        changes: Mapping[str, Any] | Iterable[tuple[Path, Any]],
        *,
        if_version: int = 0,
        timeout: Duration | None = None,
    ) -> Update:
        """Applies all changes in order, or none. Each is a path with a JSON value, Add(n) or Remove()."""
        pairs = changes.items() if isinstance(changes, Mapping) else changes
        operations = [_operation(path, change) for path, change in pairs]
        request = pb.UpdateStateRequest(pool=self._name, operations=operations, if_version=if_version)
        response = await self._connection.write(_UPDATE, request, timeout)
        return Update(response.version, [json.loads(each) if each else None for each in response.sums_json])

    async def watch(self, path: Path = "", *, timeout: Duration | None = None) -> AsyncFeed[State]:
        """Gives the value now and after changes; a slow reader skips some.

        It ends with NotFoundError after a deletion, and with OutOfRangeError once the value exceeds 2 MiB.
        """
        feed: AsyncFeed[State] = AsyncFeed()
        last = pb.StateValue()

        async def consume(stream: Stream[pb.StateValue]) -> None:
            nonlocal last
            async for value in stream:
                # A heartbeat has no version, and a new stream repeats the current value.
                if value.version and (not last.version or value.json != last.json):
                    await feed._put(_state(value))
                    last = value

        request = pb.GetStateRequest(pool=self._name, path=_keys(path))
        return feed._fed_by(await start(self._connection, _WATCH, request, consume, timeout))
