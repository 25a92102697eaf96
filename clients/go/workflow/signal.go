package workflow

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// Signal names a message to a run, with the type of its value. A run keeps signals in order until it waits for them.
type Signal[Value any] struct{ name string }

// NewSignal names a signal. Use troupe.None for one without a value.
func NewSignal[Value any](name string) Signal[Value] { return Signal[Value]{name} }

// Recipient is a Run with any input and result.
type Recipient interface {
	Signal(ctx context.Context, name string, value any, options ...troupe.CallOption) error
}

// Send is Run.Signal with a typed value.
func (s Signal[Value]) Send(ctx context.Context, run Recipient, value Value, options ...troupe.CallOption) error {
	if isNone[Value]() {
		return run.Signal(ctx, s.name, nil, options...)
	}
	return run.Signal(ctx, s.name, value, options...)
}

// Wait takes the oldest unread signal of this name, and waits for one if need be. It fails as Flow.Sleep does, or with
// codes.InvalidArgument if the signal's value does not fit.
func (s Signal[Value]) Wait(flow *Flow) (Value, error) {
	value, _, err := s.wait(flow, nil)
	return value, err
}

// WaitWithin is Wait with a timeout, after which received is false.
func (s Signal[Value]) WaitWithin(flow *Flow, timeout time.Duration) (value Value, received bool, err error) {
	return s.wait(flow, &timeout)
}

func (s Signal[Value]) wait(flow *Flow, timeout *time.Duration) (none Value, received bool, _ error) {
	finished, err := flow.wait(KindSignal, s.name, timeout)
	if err != nil || finished.TimedOut {
		return none, false, err
	}
	value, err := decode[Value]("value", finished.Result)
	if err != nil {
		// This is the sender's mistake, which no other code would correct, so the run must be able to go on.
		return none, false, troupe.Errorf(codes.InvalidArgument, "the signal %q does not fit a %T: %v", s.name, value, err)
	}
	return value, true, nil
}
