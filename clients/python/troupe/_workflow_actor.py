"""The durable actor that is a workflow's run. Each turn records what has arrived, and then replays the function."""

import hashlib
import inspect
from collections.abc import Callable
from typing import Any

from ._actor_types import ActorType, Method, UnreadableStateError, accepts
from ._annotations import input_shape
from ._context import Context
from ._encoding import BadValueError, to_time
from ._flow import Flow, Replay, Restart, Returned
from ._handlers import describe
from ._proto import host_pb2
from ._shapes import ANY
from ._workflow_state import (
    FINISHED,
    FORMAT,
    LATEST_MS,
    MAX_DATA_BYTES,
    MAX_STATE_BYTES,
    RunState,
    copy_of,
    deliver_signal,
    finish_if_due,
    label_of,
    same_json,
    size_of,
    stored_error,
    to_stored,
    unfinished,
)
from .errors import Code, DoNotRetryError, InvalidArgumentError, OutOfRangeError, TroupeError, WorkflowCancelledError

# A node accepts 400 messages and 768 KiB from one turn.
_MAX_TURN_REQUESTS = 300
_MAX_TURN_BYTES = 512 << 10
# What a request takes besides its argument, at most: the target, the two methods and the context.
_REQUEST_OVERHEAD = 640
_MAX_ID_BYTES = 256
# A full state still takes a result or an awaited signal of this size, so that its run can compensate and finish.
_SMALL_VALUE_BYTES = 128
_SHORT_ERROR_CHARACTERS = 60
_UNLIMITED_ATTEMPTS = 2**32 - 1
# As a time at which to wake: as soon as possible.
_AT_ONCE = 0


class Workflow:
    """A declared workflow. All its runs share this object, whose async methods are those of the actor."""

    def __init__(self, name: str, function: Callable[..., Any], keep_ms: int, typed: bool) -> None:
        where = f'the workflow "{name}"'
        self._takes_input, self._needs_input = accepts(function, 2), not accepts(function, 1)
        if not inspect.iscoroutinefunction(function) or (self._needs_input and not self._takes_input):
            raise TypeError(f"{where} must be an async function that takes (flow) or (flow, input)")
        self._name, self._function, self._keep_ms = name, function, keep_ms
        self._input = input_shape(function, where) if typed and self._takes_input else ANY

    def actor_type(self) -> ActorType:
        async def activate() -> Workflow:
            return self

        # A dead letter would lose a step's outcome, so a failed turn is retried until the code is fixed.
        retry = host_pb2.RetryPolicy(max_attempts=_UNLIMITED_ATTEMPTS)
        declaration = host_pb2.HostRequest.Type(name=self._name, durable=True, schema_version=1, retry=retry)
        methods = {}
        for name in ("start", "signal", "cancel", "step_done", "wake", "expire"):
            declaration.methods.add(name=name, internal=name in ("step_done", "wake", "expire"))
            methods[name] = Method(
                read_only=False,
                takes_argument=name in ("start", "signal", "step_done"),
                needs_argument=name == "step_done",
                is_async=True,
                takes_outcome=name == "step_done",
                decode=self._decode_start if name == "start" else ANY.decode,
            )
        return ActorType(declaration=declaration, factory=activate, methods=methods, initial_state="{}")

    async def start(self, ctx: Context[RunState], input: Any = ...) -> None:
        run = _Turn(ctx)
        state = run.state
        if input is ...:
            input = self._decode_start({}, "the argument of 'start'")
        if state.get("status", "pending") != "pending":
            if not same_json(input, state.get("first_input", state.get("input"))):
                raise DoNotRetryError(f"{ctx.actor} was started with another input", code=Code.ALREADY_EXISTS)
            return
        if state:
            ctx.cancel_reminder("expire")
        state.update({"workflow": FORMAT, "status": "running", "input": input, "started_ms": run.now_ms, "epoch": 0})
        state["log"], state["signals"] = [], state.get("signals", [])
        if problem := _overflow(state, "the input"):
            raise DoNotRetryError(problem, code=Code.OUT_OF_RANGE)
        signals = list(state["signals"])
        started = state.copy()
        try:
            self._advance(run)
        except Exception as error:
            # A failed ask would store nothing. So the run is stored, and its function is retried as in any other turn.
            ctx._effects.Clear()
            ctx.cancel_reminder("expire")
            text = describe(error, f"the workflow {ctx.actor!r}", expected=False)[1]
            ctx.state = {**started, "log": [], "signals": signals, "turn_error": text}
            run.wake_at(_AT_ONCE)

    async def signal(self, ctx: Context[RunState], signal: Any = None) -> None:
        run = _Turn(ctx)
        state = run.state
        if not isinstance(signal, dict) or not isinstance(name := signal.get("name"), str) or not name:
            raise DoNotRetryError('a signal must be {"name": NAME, "value": VALUE}', code=Code.INVALID_ARGUMENT)
        if state.get("status") in FINISHED:
            return
        if not state:
            state.update({"workflow": FORMAT, "status": "pending", "log": [], "signals": []})
            _remind(ctx, "expire", run.now_ms + self._keep_ms)
        what = f'the signal "{name:.130}"'
        try:
            value = to_stored(signal.get("value"), what)
        except BadValueError as error:
            raise DoNotRetryError(str(error), code=error.code) from None
        state["signals"].append({"name": name, "value": value})
        wait = next((each for each in unfinished(state) if each["kind"] == "signal" and each["name"] == name), None)
        if not (wait and size_of(value) <= _SMALL_VALUE_BYTES) and (problem := _overflow(state, what)):
            raise DoNotRetryError(problem, code=Code.OUT_OF_RANGE)
        if wait:
            deliver_signal(state, wait, run.now_ms)
        if state["status"] == "running":
            self._advance(run)

    async def cancel(self, ctx: Context[RunState]) -> None:
        run = _Turn(ctx)
        if run.state.get("status") == "running" and "cancel" not in run.state:
            run.state["cancel"] = {}
            self._advance(run)

    async def step_done(self, ctx: Context[RunState], outcome: dict[str, Any]) -> None:
        run = _Turn(ctx)
        state = run.state
        started_ms, epoch, index = outcome["context"]
        # The step may have been in flight when the function ended or restarted.
        if state.get("status") != "running" or (started_ms, epoch) != (state["started_ms"], state["epoch"]):
            return
        entry = state["log"][index]
        entry["done_ms"] = run.now_ms
        what = f"the result of {label_of(entry)}"
        if "error" in outcome:
            entry["error"] = outcome["error"]
            # An error is always recorded, so the errors of many steps must not use up the remaining space.
            if size_of(state) > MAX_DATA_BYTES:
                entry["error"]["message"] = entry["error"]["message"][:_SHORT_ERROR_CHARACTERS]
        else:
            try:
                entry["result"] = to_stored(outcome.get("reply"), what)
                problem = "" if size_of(entry["result"]) <= _SMALL_VALUE_BYTES else _overflow(state, what)
            except BadValueError as error:
                problem = str(error)
            if problem:
                entry.pop("result", None)
                entry["error"] = stored_error(Code.OUT_OF_RANGE, problem)
        self._advance(run)

    async def wake(self, ctx: Context[RunState]) -> None:
        run = _Turn(ctx)
        if run.state.get("status") == "running":
            # The reminder has fired, so it must be set again even for the same time.
            run.wake_ms = None
            for entry in run.state["log"]:
                finish_if_due(entry, run.now_ms)
            self._advance(run)

    async def expire(self, ctx: Context[RunState]) -> None:
        run = _Turn(ctx)
        status = run.state.get("status")
        # The tick may be that of early signals, whose run has started since.
        if status in FINISHED and (due_ms := run.state["ended_ms"] + self._keep_ms) > run.now_ms:
            _remind(ctx, "expire", due_ms)
        elif status != "running":
            ctx.delete_actor()

    def _decode_start(self, argument: Any, field: str) -> Any:
        if not isinstance(argument, dict) or argument.keys() - {"input"}:
            raise InvalidArgumentError(f'{field} must be {{"input": INPUT}}')
        stored = to_stored(argument.get("input"), "input")
        self._arguments(stored)
        return stored

    def _arguments(self, input: Any) -> list[Any]:
        if not self._takes_input or (input is None and not self._needs_input):
            return []
        return [self._input.decode_message(copy_of(input), "input")]

    def _advance(self, run: "_Turn") -> None:
        state = run.state
        state.pop("turn_error", None)
        try:
            arguments = self._arguments(state["input"])
        except BadValueError as error:
            raise UnreadableStateError(str(error)) from None
        replay = Replay(state, run.now_ms)
        ending = replay.run(lambda: self._function(Flow(replay, run.ctx.id), *arguments))
        run.send_requests(replay.arguments)
        # Every call starts its step. So the function's end counts only in the turn that sends the last request.
        if ending is None or any(each.get("unsent") for each in state["log"]):
            run.wake_at(_next_wake(state))
        elif isinstance(ending, Restart):
            if refusal := run.restart(ending.input, replay):
                run.finish(refusal, self._keep_ms)
        else:
            run.finish(ending, self._keep_ms)
        # Beyond its limit, the node would make a dead letter of this turn's message, whereas this error is retried.
        if problem := _overflow(state, label_of(state["log"][-1]) if state["log"] else "the input", MAX_STATE_BYTES):
            raise OutOfRangeError(problem)


class _Turn:
    """The state and the effects of one turn of a run."""

    def __init__(self, ctx: Context[RunState]) -> None:
        if not isinstance(ctx.state, dict) or (ctx.state and ctx.state.get("workflow") != FORMAT):
            raise UnreadableStateError(f"the state is not that of a workflow's run in format {FORMAT}")
        self.ctx, self.state = ctx, ctx.state
        self.now_ms = round(ctx.time.timestamp() * 1000)
        # When the reminder `wake` is due, if it is set.
        self.wake_ms = _next_wake(self.state) if self.state.get("status") == "running" else None

    def wake_at(self, due_ms: int | None) -> None:
        """Setting the reminder again would drop its waiting tick, and a later signal could then beat its timeout."""
        if due_ms == self.wake_ms:
            return
        if due_ms is None:
            self.ctx.cancel_reminder("wake")
        else:
            _remind(self.ctx, "wake", max(due_ms, self.now_ms))

    def send_requests(self, arguments: dict[int, Any]) -> None:
        """Sends those that fit into this turn, and at least one."""
        size = 0
        for count, (index, argument) in enumerate(arguments.items()):
            size += _REQUEST_OVERHEAD + (0 if argument is ... else size_of(argument))
            if count == _MAX_TURN_REQUESTS or (count and size > _MAX_TURN_BYTES):
                return
            entry = self.state["log"][index]
            group, _, step = entry["name"].rpartition(".")
            context = [self.state["started_ms"], self.state["epoch"], index]
            actor = f"{group}:{_step_id(self.ctx.actor, context)}"
            self.ctx.request(actor, step, argument, reply_to="step_done", context=context)
            del entry["unsent"]

    def restart(self, input: Any, replay: Replay) -> OutOfRangeError | None:
        """Returns the error, and changes nothing, if the input does not fit."""
        restarted = self.state.copy()
        restarted.setdefault("first_input", restarted["input"])
        restarted.update({"input": input, "epoch": restarted["epoch"] + 1, "epoch_ms": self.now_ms})
        restarted["log"], restarted["signals"] = [], replay.unread_signals()
        if problem := _overflow(restarted, "the input of flow.restart"):
            return OutOfRangeError(problem)
        self.state.update(restarted)
        # The next epoch gets a turn of its own, so that a function which restarts at once cannot block the worker.
        self.wake_at(_AT_ONCE)
        return None

    def finish(self, ending: Returned | TroupeError, keep_ms: int) -> None:
        state = self.state
        state["ended_ms"] = self.now_ms
        if isinstance(ending, Returned):
            state["status"], state["result"] = "completed", to_stored(ending.value, "the workflow's result")
            # No entry follows, so the result may use the space that was kept for a compensation.
            if problem := _overflow(state, "the workflow's result", MAX_STATE_BYTES):
                del state["result"]
                ending = OutOfRangeError(problem)
        if isinstance(ending, TroupeError):
            state["status"] = "cancelled" if isinstance(ending, WorkflowCancelledError) else "failed"
            state["error"] = stored_error(*describe(ending, f"the workflow {self.ctx.actor!r}"))
        self.wake_at(None)
        _remind(self.ctx, "expire", self.now_ms + keep_ms)


def _next_wake(state: RunState) -> int | None:
    entries = unfinished(state)
    if any(each.get("unsent") for each in entries):
        return _AT_ONCE
    return min((each["until_ms"] for each in entries if "until_ms" in each), default=None)


def _remind(ctx: Context[RunState], method: str, due_ms: int) -> None:
    ctx.remind(method, method, at=to_time(min(due_ms, LATEST_MS)))


def _overflow(state: RunState, cause: str, limit: int = MAX_DATA_BYTES) -> str:
    """The error's text if the state has more data than it may, and otherwise an empty string."""
    if (size := size_of(state)) <= limit:
        return ""
    return f"{cause} would make the run's state {size:,} bytes, and the limit is {limit:,}; store large data in keys"


def _step_id(run: str, context: list[int]) -> str:
    suffix = "/" + ".".join(map(str, context))
    if len((run + suffix).encode()) > _MAX_ID_BYTES:
        run = hashlib.sha256(run.encode()).hexdigest()[:32]
    return run + suffix
