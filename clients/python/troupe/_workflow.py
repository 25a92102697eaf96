"""A declared workflow."""

import functools
import inspect
import json
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar

from ._actor_types import accepts
from ._annotations import input_shape, result_shape
from ._proto import host_pb2
from ._shapes import ANY, Shape

R = TypeVar("R")


class Workflow(Generic[R]):
    """A function that `flow.start` can start as a child run. Calling it directly runs it as part of the caller."""

    def __init__(self, name: str, function: Callable[..., Coroutine[Any, Any, R]], keep_ms: int, typed: bool) -> None:
        # One function may be declared under several names.
        function = function._function if isinstance(function, Workflow) else function
        functools.update_wrapper(self, function)
        self.name = name
        self._function: Callable[..., Coroutine[Any, Any, R]] = function
        self._typed, self._where = typed, f'the workflow "{name}"'
        self._takes_input, self._needs_input = accepts(function, 2), not accepts(function, 1)
        if not inspect.iscoroutinefunction(function) or (self._needs_input and not self._takes_input):
            raise TypeError(f"{self._where} must be an async function that takes (flow) or (flow, input)")
        self._input = input_shape(function, self._where) if typed and self._takes_input else ANY
        self._declaration = host_pb2.HostRequest.Type(
            name=name, durable=True, schema_version=1, workflow_keep_ms=keep_ms
        )

    def __call__(self, *arguments: Any, **keywords: Any) -> Coroutine[Any, Any, R]:
        return self._function(*arguments, **keywords)

    @functools.cached_property
    def _result(self) -> Shape:
        """Only a parent needs it, so other workflows may have any annotation."""
        return result_shape(self._function, self._where) if self._typed else ANY

    def _arguments(self, input_json: str) -> list[Any]:
        """Those after the Flow. Raises BadValueError if the input does not fit its annotation."""
        input = json.loads(input_json or "null")
        if not self._takes_input or (input is None and not self._needs_input):
            return []
        return [self._input.decode_message(input, "input")]
