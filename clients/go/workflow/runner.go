package workflow

// This file has the methods of a run's actor. Each records what has arrived, and then replays the function.

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

// The methods of a run. The last two also name their reminders.
const (
	startMethod    = "start"
	signalMethod   = "signal"
	cancelMethod   = "cancel"
	stepDoneMethod = "step_done"
	wakeMethod     = "wake"
	expireMethod   = "expire"
)

const (
	maxIDBytes = 256
	// A full state still takes an outcome of this size, since the error in its place would be no smaller.
	smallOutcomeBytes = 128
)

type (
	turn = troupe.Turn[state]
	// The run's start, its epoch and the entry's index.
	stepContext = [3]int64
	stepOutcome = troupe.Outcome[stepContext, json.RawMessage]
)

// startArg refuses an input that does not fit while it is decoded, so that the node tries other workers.
type startArg[Input any] struct {
	Input json.RawMessage `json:"input"`
}

func (a *startArg[Input]) UnmarshalJSON(text []byte) error {
	var fields struct{ Input json.RawMessage }
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	a.Input = fields.Input
	_, err := decode[Input]("input", a.Input)
	return err
}

// runner handles the runs of one workflow.
type runner struct {
	name     string
	keep     time.Duration
	function function
}

func newRunType[Input any](r *runner) troupe.Hostable {
	t := &troupe.ActorType[state]{
		Name: r.name, Durable: true, Initial: newState,
		// A step's outcome must not become a dead letter while a bug waits to be corrected.
		Retry: troupe.RetryPolicy{MaxAttempts: math.MaxInt32},
	}
	handle(t, startMethod, func(ctx context.Context, t *turn, arg startArg[Input]) error {
		return r.start(ctx, t, orNull(arg.Input))
	})
	handle(t, signalMethod, r.signal)
	handle(t, cancelMethod, r.cancel)
	handle(t, stepDoneMethod, r.stepDone, troupe.Internal)
	handle(t, wakeMethod, r.wake, troupe.Internal)
	handle(t, expireMethod, r.expire, troupe.Internal)
	return t
}

func handle[Arg any](t *troupe.ActorType[state], method string, handler func(context.Context, *turn, Arg) error,
	options ...troupe.MethodOption) {
	troupe.Handle(t, method, func(ctx context.Context, t *turn, arg Arg) (troupe.None, error) {
		if err := t.State.checkFormat(); err != nil {
			return troupe.None{}, &failures.UnusableState{Reason: err.Error()}
		}
		return troupe.None{}, handler(ctx, t, arg)
	}, options...)
}

// refusal keeps a queued message from being retried without a limit.
func refusal(code codes.Code, format string, args ...any) error {
	return troupe.DoNotRetry(troupe.Errorf(code, format, args...))
}

func (r *runner) start(ctx context.Context, t *turn, input json.RawMessage) error {
	s := t.State
	if s.Phase != Pending {
		first := s.Input
		if s.Epoch > 0 {
			first = s.FirstInput
		}
		if !equalJSON(first, input) {
			return refusal(codes.AlreadyExists, "%s was started with another input; use another ID", t.Actor)
		}
		return nil
	}
	if err := checkStorable("input", input); err != nil {
		return refusal(codes.InvalidArgument, "%v", err)
	}
	s.Phase, s.Input, s.StartedMs = Running, input, t.Now.UnixMilli()
	if !s.fits(maxFilledBytes) {
		return refusal(codes.OutOfRange, "%s", overfills("the input", len(input)).Message)
	}
	if len(s.Signals) > 0 {
		t.CancelReminder(expireMethod)
	}
	started := *s
	started.Signals = slices.Clone(s.Signals)
	if err := r.resume(ctx, t); err != nil {
		// Nobody retries a failed ask. So the run is stored without what the function has done, and "wake" tries again.
		*s = started
		s.TurnError = shorten(err.Error(), maxMessageBytes)
		remind(t, wakeMethod, t.Now)
	}
	return nil
}

func (r *runner) signal(ctx context.Context, t *turn, arrived signal) error {
	s := t.State
	if s.Phase.Finished() {
		return nil
	}
	if arrived.Value = orNull(arrived.Value); arrived.Name == "" {
		return refusal(codes.InvalidArgument, `a signal needs a name, as in {"name": "approve", "value": true}`)
	}
	if err := checkStorable("value", arrived.Value); err != nil {
		return refusal(codes.InvalidArgument, "the signal %q: %v", arrived.Name, err)
	}
	s.Signals = append(s.Signals, arrived)
	// Without this exception, a full run could never get past its wait.
	isNeeded := len(arrived.Value) <= smallOutcomeBytes && s.waitsForSignal(arrived.Name)
	if !isNeeded && !s.fits(maxFilledBytes) {
		return refusal(codes.OutOfRange, "%s", overfills(fmt.Sprintf("the signal %q", arrived.Name), len(arrived.Value)).Message)
	}
	if s.Phase == Running {
		return r.resume(ctx, t)
	}
	if len(s.Signals) == 1 {
		remind(t, expireMethod, t.Now.Add(r.keep))
	}
	return nil
}

func (r *runner) cancel(ctx context.Context, t *turn, _ troupe.None) error {
	if t.State.Phase != Running || t.State.Cancel != nil {
		return nil
	}
	t.State.Cancel = &cancellation{}
	return r.resume(ctx, t)
}

func (r *runner) stepDone(ctx context.Context, t *turn, outcome stepOutcome) error {
	s, index := t.State, outcome.Context[2]
	isCurrent := s.Phase == Running && outcome.Context == stepContext{s.StartedMs, s.Epoch, index}
	if !isCurrent || index < 0 || index >= int64(len(s.Log)) || s.Log[index].done() {
		return nil
	}
	e := &s.Log[index]
	if e.DoneMs, e.Error = t.Now.UnixMilli(), failureOf(outcome.Err); e.Error != nil {
		if !s.fits(maxFilledBytes) {
			e.Error.Message = shorten(e.Error.Message, smallOutcomeBytes)
		}
		return r.resume(ctx, t)
	}
	e.Result = orNull(outcome.Reply)
	if err := checkStorable("result", e.Result); err != nil {
		e.Result, e.Error = nil, failuref(codes.Internal, "the step %q: %v", e.Name, err)
	} else if size := len(e.Result); size > smallOutcomeBytes && !s.fits(maxFilledBytes) {
		e.Result, e.Error = nil, overfills(fmt.Sprintf("the result of the step %q", e.Name), size)
	}
	return r.resume(ctx, t)
}

func (r *runner) wake(ctx context.Context, t *turn, _ troupe.None) error {
	s, nowMs := t.State, t.Now.UnixMilli()
	if s.Phase != Running {
		return nil
	}
	for i := range s.Log {
		if e := &s.Log[i]; e.UntilMs != 0 && e.UntilMs <= nowMs && !e.done() {
			e.expire(nowMs)
		}
	}
	// The reminder is used up, also if it has come early, as after a move to a node whose clock is behind.
	return r.resumeFrom(ctx, t, 0)
}

func (r *runner) expire(_ context.Context, t *turn, _ troupe.None) error {
	if t.State.Phase != Running {
		t.DeleteActor()
	}
	return nil
}

func remind(t *turn, method string, at time.Time) { t.RemindAt(method, at, method, nil) }

// resume replays the function, and adds to the turn what follows from that. It adds nothing if it fails.
func (r *runner) resume(ctx context.Context, t *turn) error {
	const unknown = -1
	if t.State.TurnError != "" || t.State.hasUnsent() {
		return r.resumeFrom(ctx, t, unknown)
	}
	return r.resumeFrom(ctx, t, t.State.wakeMs())
}

// resumeFrom also takes the time for which the reminder "wake" is set, or 0.
func (r *runner) resumeFrom(ctx context.Context, t *turn, setWakeMs int64) error {
	s, nowMs := t.State, t.Now.UnixMilli()
	flow, end := replay(ctx, r.function, t.ID, s, nowMs)
	// The requests of this turn belong to the epoch before a restart.
	epoch := s.Epoch
	s.TurnError = ""
	if err := conclude(flow, end); err != nil {
		return err
	}
	for _, call := range flow.requests {
		context := stepContext{s.StartedMs, epoch, int64(call.index)}
		t.Request(stepActor(call.group, t.Actor, context), call.step, call.arg, stepDoneMethod, context)
	}
	wakeMs := s.wakeMs()
	switch {
	case s.Phase.Finished():
		wakeMs = 0
		remind(t, expireMethod, t.Now.Add(r.keep))
	case flow.deferredSend || s.Epoch != epoch:
		wakeMs = nowMs
	}
	if wakeMs != setWakeMs && wakeMs == 0 {
		t.CancelReminder(wakeMethod)
	} else if wakeMs != setWakeMs {
		remind(t, wakeMethod, time.UnixMilli(wakeMs))
	}
	return nil
}

func stepActor(group, run string, context stepContext) string {
	suffix := fmt.Sprintf("/%d.%d.%d", context[0], context[1], context[2])
	if len(run)+len(suffix) > maxIDBytes {
		run = fmt.Sprintf("%.16x", sha256.Sum256([]byte(run)))
	}
	return group + ":" + run + suffix
}
