"""The entries of a run as one execution of its function knows them, and their comparison with the history."""

import dataclasses
import json

import xxhash

from ._actor_types import UnreadableStateError
from ._proto import host_pb2 as pb
from ._proto.virtual_pb2 import Run
from ._shapes import ANY, Shape
from .errors import TroupeError, WorkflowCancelledError, error_for

Kind = Run.Entry.Kind
REQUESTS = (Run.Entry.CALL, Run.Entry.CHILD)

_NOUNS = {
    Run.Entry.CALL: "step",
    Run.Entry.CHILD: "child workflow",
    Run.Entry.SIGNAL: "signal",
    Run.Entry.CHANGED: "change marker",
}
_SORTING_ENCODER = json.JSONEncoder(separators=(",", ":"), sort_keys=True, check_circular=False)


@dataclasses.dataclass(eq=False, slots=True)
class Entry:
    """A call, child, wait, sleep or change marker."""

    position: int
    kind: Kind
    name: str
    # What the history says of it, unless this execution has added it.
    logged: pb.RunHistory.Entry | None = None
    # The type that the function expects of its result.
    shape: Shape = ANY
    outcome: pb.RunHistory.Outcome | None = None
    # The position of `outcome` among all outcomes.
    rank: int = 0
    # The number of entries that the function had made when it got the outcome; None until then.
    got_after: int | None = None
    # The run may end without its outcome, because it is detached or has been passed to `first`.
    optional: bool = False
    # It is a wait that has lost a `first`, and a later wait has taken its place.
    replaced: bool = False

    @property
    def label(self) -> str:
        return label_of(self.kind, self.name)

    @property
    def failed(self) -> bool:
        return self.outcome is not None and self.outcome.HasField("error")

    @property
    def cancellation(self) -> int:
        """The number of the cancellation that has ended it, or 0."""
        return self.outcome.cancellation if self.outcome else 0


def label_of(kind: Kind, name: str) -> str:
    """Names an entry in errors."""
    return "a sleep" if kind == Run.Entry.SLEEP else f'the {_NOUNS.get(kind, "entry")} "{name}"'


def error_from(wire: Run.Error, *, is_cancellation: bool = False) -> TroupeError:
    if is_cancellation:
        error: TroupeError = WorkflowCancelledError(wire.message or "the run was cancelled", reason="APPLICATION")
    else:
        error = error_for(wire.code, wire.message, "APPLICATION")
    error.type, error.may_have_run = wire.type, wire.may_have_run
    return error


def hash_of(argument_json: str, child_id: str) -> int:
    """It is the same in every process, whatever the order of an object's keys."""
    if "{" in argument_json:
        argument_json = _SORTING_ENCODER.encode(json.loads(argument_json))
    return xxhash.xxh64_intdigest(f"{argument_json}\n{child_id}".encode()) or 1


def mismatch(entry: Entry, instead: str) -> UnreadableStateError:
    # A node shows only the start of this text, so the entry comes first.
    return UnreadableStateError(
        f"the history has {entry.label} as entry {entry.position}, but the function {instead}: "
        "the workflow is nondeterministic, or its code has changed without flow.changed"
    )


class SwapCheck:
    """Tells calls that have swapped places, as in a loop over a set, from an argument that was changed on purpose."""

    def __init__(self) -> None:
        # Both are by name and hash: the logged calls that now have another argument, and the changed or new calls.
        self._displaced: dict[tuple[str, int], Entry] = {}
        self._unchecked: dict[tuple[str, int], Entry] = {}

    def add(self, entry: Entry, argument_hash: int) -> None:
        if entry.logged and entry.logged.argument_hash:
            if entry.logged.argument_hash == argument_hash:
                return
            self._displaced[entry.name, entry.logged.argument_hash] = entry
        if self._displaced:
            self._unchecked[entry.name, argument_hash] = entry

    def check(self) -> None:
        """Call it once the function has made all logged entries."""
        unchecked, self._unchecked = self._unchecked, {}
        for key, moved in unchecked.items():
            if displaced := self._displaced.get(key):
                instead = f"passes that call's argument in entry {moved.position}, so its calls have another order"
                raise mismatch(displaced, f"{instead} (does it loop over a set?)")
