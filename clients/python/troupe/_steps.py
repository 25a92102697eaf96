"""The steps of workflows. A group of steps is a durable actor type, and each call of a step has an actor of its own."""

import inspect
import types
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Generic, TypeVar, overload

from ._actor_types import ActorType, Method, accepts
from ._annotations import input_shape, result_shape
from ._context import Context
from ._messages import to_message
from ._proto import host_pb2
from ._shapes import ANY, Shape
from .errors import Code, DoNotRetryError

R = TypeVar("R")

# A turn's reply and messages may have 768 KiB together. The node's own error would not name the step.
_MAX_RESULT_BYTES = 764 << 10


class Step(Generic[R]):
    """A function that `flow.call` can start. Calling it directly runs it as the plain function."""

    def __init__(self, group: str, name: str, function: Callable[..., Any], result: Shape) -> None:
        # "GROUP.STEP", as in a run's log.
        self.name = f"{group}.{name}"
        self.__doc__ = function.__doc__
        self._function = function
        self._result = result

    def __call__(self, *arguments: Any, **keywords: Any) -> Any:
        return self._function(*arguments, **keywords)

    def _handler(self) -> Callable[..., Any]:
        """It is async if the function is, because only plain handlers get a thread."""

        def plain(ctx: Context, *argument: Any) -> Any:
            result = self._function(ctx, *argument)
            return awaited(ctx, result) if inspect.isawaitable(result) else self._finish(ctx, result)

        async def asynchronous(ctx: Context, *argument: Any) -> Any:
            return await awaited(ctx, self._function(ctx, *argument))

        async def awaited(ctx: Context, result: Awaitable[Any]) -> Any:
            return self._finish(ctx, await result)

        return asynchronous if inspect.iscoroutinefunction(self._function) else plain

    def _finish(self, ctx: Context, result: Any) -> Any:
        what = f'the result of the step "{self.name}"'
        if (size := len(to_message(result, what).encode())) > _MAX_RESULT_BYTES:
            text = f"{what} has {size:,} bytes, and the limit is {_MAX_RESULT_BYTES:,}; store large data in keys"
            raise DoNotRetryError(text, code=Code.OUT_OF_RANGE)
        # The actor gets no further message, so it must keep neither a state nor memory on its node.
        ctx.state = None
        ctx.passivate()
        return result


class Steps:
    """A group of steps, which `Worker.steps` returns. Use it as a decorator."""

    def __init__(self, declaration: host_pb2.HostRequest.Type, typed: bool) -> None:
        self._typed = typed
        self._handlers = types.SimpleNamespace()
        self._type = ActorType(declaration=declaration, factory=self._activate, methods={}, initial_state="null")

    @overload
    def __call__(self, function: Callable[..., Coroutine[Any, Any, R]], *, name: str = "") -> Step[R]: ...
    @overload
    def __call__(self, function: Callable[..., R], *, name: str = "") -> Step[R]: ...
    def __call__(self, function: Callable[..., Any], *, name: str = "") -> Step[Any]:
        """Adds a plain or `async` function, which takes a Context and at most one argument. It runs at least once.

        `name` is by default the function's. Open runs have it in their logs, so keep it if you rename the function.
        """
        group, name = self._type.declaration.name, name or function.__name__
        where = f'the step "{group}.{name}"'
        if "." in name:
            raise ValueError(f"the name of a step cannot contain a dot, as {name!r} does")
        if name in self._type.methods:
            raise ValueError(f"{where} is declared twice")
        takes_argument, needs_argument = accepts(function, 2), not accepts(function, 1)
        if needs_argument and not takes_argument:
            raise TypeError(f"{where} must take (ctx) or (ctx, argument)")
        argument = input_shape(function, where) if self._typed and takes_argument else ANY
        step: Step[Any] = Step(group, name, function, result_shape(function, where) if self._typed else ANY)
        self._type.methods[name] = Method(
            read_only=False,
            takes_argument=takes_argument,
            needs_argument=needs_argument,
            is_async=inspect.iscoroutinefunction(function),
            takes_outcome=False,
            decode=argument.decode_message,
        )
        self._type.declaration.methods.add(name=name, internal=True)
        setattr(self._handlers, name, step._handler())
        return step

    async def _activate(self) -> object:
        """All actors of the group share one object. This is async so that it needs no thread."""
        return self._handlers
