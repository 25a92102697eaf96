"""Results that arrive in pages. The blocking client changes threads once for each page, and not for each item."""

import asyncio
import functools
import itertools
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator
from typing import Any, Generic, ParamSpec, TypeVar

from . import _clock
from ._connection import Connection, Rpc, time_left
from ._encoding import Duration
from ._fork import Owner
from ._tracing import trace, traceparent
from .errors import TroupeError

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")

# A page may build its items as they are read, in any thread. No item is None.
Pages = AsyncGenerator[Iterable[T], None]


class Items(AsyncGenerator[T, None]):
    """Yields the items of some pages. Closing or dropping it closes those.

    As with a generator's body, `start` runs only when the first item is wanted, so it raises its errors there.
    """

    def __init__(self, start: Callable[[], Pages[T]]) -> None:
        self._start = start
        self._page: Iterator[T] = iter(())

    @functools.cached_property
    def pages(self) -> Pages[T]:
        return self._start()

    async def __anext__(self) -> T:
        while (item := next(self._page, None)) is None:
            self._page = iter(await anext(self.pages))
        return item

    async def asend(self, value: None) -> T:
        return await anext(self)

    async def athrow(self, *exception: Any) -> T:
        self._page = iter(())
        await self.pages.athrow(*exception)
        # Pages never suppress an exception, so these had ended already.
        raise StopAsyncIteration


def itemized(pages: Callable[P, Pages[T]]) -> Callable[P, Items[T]]:
    """Makes a function that gives pages give their items."""
    return lambda *args, **kwargs: Items(functools.partial(pages, *args, **kwargs))


class _Prefetch(Generic[R]):
    """A call that runs while the reader is busy with the previous page."""

    def __init__(self, connection: Connection, rpc: Rpc[R], request: Any, budget: float) -> None:
        self._call = functools.partial(connection.call, rpc, request)
        self._budget = budget
        self._owner = Owner()
        self._response: R | None = None
        self._error: TroupeError | None = None
        self._task = connection.spawn(self._fetch(traceparent()))

    async def _fetch(self, parent: str) -> None:
        try:
            with trace(parent):
                self._response = await self._call(self._budget)
        except TroupeError as error:
            self._error = error

    async def let_start(self) -> None:
        """Gives a turn to this call's task, and then to gRPC's. The reader might not yield before its page ends."""
        await asyncio.sleep(0)
        await asyncio.sleep(0)

    async def result(self) -> R:
        """The call may have failed long ago, so it is repeated if the reader has not waited for most of its time."""
        deadline = _clock.now() + self._budget
        # The task stays with the parent of a fork.
        if self._owner.here:
            await asyncio.wait([self._task])
        if self._response is not None:
            return self._response
        if self._error and deadline - _clock.now() < self._budget / 2:
            raise self._error
        return await self._call(time_left(deadline))

    def cancel(self) -> None:
        if self._owner.here:
            self._task.cancel()


async def fetch_pages(
    connection: Connection, rpc: Rpc[R], request: Any, timeout: Duration | None, items: Callable[[R], Iterable[T]]
) -> Pages[T]:
    """Follows `next_page_token`, and yields the `items` of each response. `timeout` applies to each page.

    Many readers want only the first page. One who asks for the second gets each further page fetched ahead.
    """
    ahead: _Prefetch[R] | None = None
    try:
        for number in itertools.count(1):
            response: Any = await (ahead.result() if ahead else connection.call(rpc, request, timeout))
            request.page_token = response.next_page_token
            if request.page_token and number > 1:
                ahead = _Prefetch(connection, rpc, request, connection.budget(timeout))
                await ahead.let_start()
            yield items(response)
            if not request.page_token:
                return
    finally:
        if ahead:
            ahead.cancel()
