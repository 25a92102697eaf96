"""What a worker knows of an actor type, which may be a class or a group of steps."""

import dataclasses
import inspect
import json
from collections.abc import Callable
from typing import Any

from ._encoding import BadValueError, normalize
from ._proto import host_pb2
from ._shapes import ANY, Shape, read_back


class UnreadableStateError(Exception):
    """A workflow's function does not fit its run's history. The node then tries the other workers."""


@dataclasses.dataclass(frozen=True, kw_only=True)
class Method:
    read_only: bool
    takes_argument: bool
    needs_argument: bool
    is_async: bool
    takes_outcome: bool
    # Converts the parsed argument, and gets its name for errors.
    decode: Callable[[Any, str], Any]


@dataclasses.dataclass(frozen=True, kw_only=True)
class ActorType:
    declaration: host_pb2.HostRequest.Type
    factory: Callable[[], Any]
    methods: dict[str, Method]
    initial_state: str
    migrate: Callable[[Any, int], Any] | None = None
    state_shape: Shape = ANY
    # The names of the hooks, or empty.
    on_activate: str = ""
    on_passivate: str = ""
    # For a group of steps: the object that all its actors share, so that they need no activation.
    steps: object = None

    def decode_state(self, text: str) -> Any:
        return self.state_shape.decode(json.loads(text), "state")

    def normalize_state(self, text: str) -> str:
        """Returns a stored state as `encode_state` would, so that a comparison of texts detects a change."""
        return normalize(text) if self.state_shape is ANY else self.state_shape.encode(self.decode_state(text), "state")

    def encode_state(self, state: object, unchanged: str) -> str:
        try:
            text = self.state_shape.encode(state, "state")
        except BadValueError:
            # A stored state that fails the check can still be read.
            if self.state_shape is ANY and state == json.loads(unchanged):
                return unchanged
            raise
        if self.state_shape is ANY or text == unchanged:
            return text
        # Reading a set may reorder it, which is no change.
        if len(text) == len(unchanged) and text == self.normalize_state(unchanged):
            return unchanged
        return read_back(self.state_shape, state, text, "state")


def accepts(function: Callable[..., Any], arguments: int) -> bool:
    try:
        inspect.signature(function).bind(*[None] * arguments)
    except TypeError:
        return False
    return True
