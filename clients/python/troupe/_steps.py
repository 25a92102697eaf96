"""The steps of workflows. A group of steps is a durable actor type, and each call of a step has an actor of its own."""

import functools
import inspect
import types
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Generic, Protocol, TypeVar, overload

from ._actor_types import ActorType, Method, accepts
from ._annotations import input_shape, result_shape
from ._context import Context
from ._encoding import BadValueError
from ._messages import to_message
from ._proto import host_pb2
from ._shapes import ANY, Shape
from .errors import Code, DoNotRetryError

R = TypeVar("R")

# A turn's reply and messages may have 768 KiB together. The node's own error would not name the step.
_MAX_RESULT_BYTES = 764 << 10


class Step(Generic[R]):
    """A function that `flow.call` can start. Calling it directly runs it as the plain function."""

    def __init__(self, group: str, name: str, function: Callable[..., Any], result: Shape, compensation: bool) -> None:
        # "GROUP.STEP", as in a run's history.
        self.name = f"{group}.{name}"
        self.__doc__ = function.__doc__
        self._function = function
        self._result = result
        self._compensation = compensation

    def __call__(self, *arguments: Any, **keywords: Any) -> Any:
        return self._function(*arguments, **keywords)

    def _handler(self) -> Callable[..., Any]:
        """It is async if the function is, because only plain handlers get a thread."""

        def plain(ctx: Context, *argument: Any) -> Awaitable[None] | None:
            result = self._function(ctx, *argument)
            if inspect.isawaitable(result):
                return awaited(ctx, result)
            self._finish(ctx, result)
            return None

        async def asynchronous(ctx: Context, *argument: Any) -> None:
            self._finish(ctx, await self._function(ctx, *argument))

        async def awaited(ctx: Context, result: Awaitable[Any]) -> None:
            self._finish(ctx, await result)

        return asynchronous if inspect.iscoroutinefunction(self._function) else plain

    def _finish(self, ctx: Context, result: Any) -> None:
        what = f'the result of the step "{self.name}"'
        try:
            reply_json = to_message(result, what)
        except BadValueError as error:
            # The step has done its work, so the run must not compensate. This error is retried like any other bug.
            raise TypeError(str(error)) from None
        if (size := len(reply_json.encode())) > _MAX_RESULT_BYTES:
            text = f"{what} has {size:,} bytes, and the limit is {_MAX_RESULT_BYTES:,}; store large data in keys"
            raise DoNotRetryError(text, code=Code.OUT_OF_RANGE)
        ctx._effects.reply_json = reply_json
        # The actor gets no further message, so it must keep neither a state nor memory on its node.
        ctx.state = None
        ctx.passivate()


class _StepDecorator(Protocol):
    @overload
    def __call__(self, function: Callable[..., Coroutine[Any, Any, R]], /) -> Step[R]: ...
    @overload
    def __call__(self, function: Callable[..., R], /) -> Step[R]: ...


class Steps:
    """A group of steps, which `Worker.steps` returns. Use it as a decorator."""

    def __init__(self, declaration: host_pb2.HostRequest.Type, typed: bool) -> None:
        self._typed = typed
        self._handlers = types.SimpleNamespace()
        self._type = ActorType(
            declaration=declaration, factory=object, methods={}, initial_state="null", steps=self._handlers
        )

    @overload
    def __call__(
        self, function: Callable[..., Coroutine[Any, Any, R]], *, name: str = "", compensation: bool = False
    ) -> Step[R]: ...
    @overload
    def __call__(self, function: Callable[..., R], *, name: str = "", compensation: bool = False) -> Step[R]: ...
    @overload
    def __call__(self, *, name: str = "", compensation: bool = False) -> _StepDecorator: ...
    def __call__(
        self, function: Callable[..., Any] | None = None, *, name: str = "", compensation: bool = False
    ) -> Any:
        """Adds a plain or `async` function, which takes a Context and at most one argument. It runs at least once.

        `name` is by default the function's. Open runs have it in their histories, so keep it if you rename the
        function. A `compensation` undoes earlier work, so no cancellation stops it.
        """
        if function is None:
            return functools.partial(self, name=name, compensation=compensation)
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
        result = result_shape(function, where) if self._typed else ANY
        step: Step[Any] = Step(group, name, function, result, compensation)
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
