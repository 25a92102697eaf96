package workflow

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// ErrTimedOut is what the handle of Signal.ExpectWithin gives in place of a signal.
var ErrTimedOut = troupe.Errorf(codes.DeadlineExceeded, "no signal has arrived in time")

// Signal names a message to a run, with the type of its value. A run keeps signals in order until it waits for them.
type Signal[Value any] struct{ name string }

// NewSignal names a signal. Use troupe.None for one without a value.
func NewSignal[Value any](name string) Signal[Value] { return Signal[Value]{name} }

// Recipient is a Run with any input and result.
type Recipient interface {
	Signal(ctx context.Context, name string, value any, options ...troupe.CallOption) error
	TrySignal(ctx context.Context, name string, value any, options ...troupe.CallOption) (bool, error)
}

// Send is Run.Signal with a typed value.
func (s Signal[Value]) Send(ctx context.Context, run Recipient, value Value, options ...troupe.CallOption) error {
	return run.Signal(ctx, s.name, s.untyped(value), options...)
}

// TrySend is Run.TrySignal with a typed value.
func (s Signal[Value]) TrySend(ctx context.Context, run Recipient, value Value,
	options ...troupe.CallOption) (bool, error) {
	return run.TrySignal(ctx, s.name, s.untyped(value), options...)
}

func (Signal[Value]) untyped(value Value) any {
	if isNone[Value]() {
		return nil
	}
	return value
}

// Wait takes the oldest unread signal of this name, and waits for one if need be. It fails as Flow.Sleep does, or with
// codes.InvalidArgument if the signal's value does not fit.
func (s Signal[Value]) Wait(flow *Flow) (Value, error) { return s.Expect(flow).Wait() }

// WaitWithin is Wait with a timeout, after which received is false. The timeout counts from Flow.Time. A signal that the
// cluster has accepted by then is in time, however late a worker gets to it.
func (s Signal[Value]) WaitWithin(flow *Flow, timeout time.Duration) (value Value, received bool, err error) {
	if value, err = s.ExpectWithin(flow, timeout).Wait(); err == ErrTimedOut {
		return value, false, nil
	}
	return value, err == nil, err
}

// Expect starts a Wait without waiting for it, for Flow.First or Flow.All.
func (s Signal[Value]) Expect(flow *Flow) *Handle[Value] {
	return &Handle[Value]{flow.execution, flow.makeWait(actorv1.Run_Entry_SIGNAL, s.name, nil)}
}

// ExpectWithin is Expect with a timeout, after which the handle's Wait returns ErrTimedOut.
func (s Signal[Value]) ExpectWithin(flow *Flow, timeout time.Duration) *Handle[Value] {
	return &Handle[Value]{flow.execution, flow.makeWait(actorv1.Run_Entry_SIGNAL, s.name, &timeout)}
}
