package workflow

// This file runs a workflow's function in a goroutine of its own, and ends that goroutine to suspend the function.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"

	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

// function is a workflow's function on encoded values.
type function func(flow *Flow, input json.RawMessage) (json.RawMessage, error)

// ending says how a replay has ended: suspended, with an error, or else with a result.
type ending struct {
	suspended bool
	err       error
	result    json.RawMessage
	// The function has returned the result or the error itself.
	returned bool
}

func mismatch(format string, args ...any) ending {
	return ending{err: &failures.UnusableState{Reason: fmt.Sprintf(format, args...) +
		"; a workflow must be deterministic, and use Flow.Changed for new code"}}
}

// replay runs the function over the state's log, which it extends.
func replay(ctx context.Context, run function, id string, s *state, nowMs int64) (*Flow, ending) {
	f := &Flow{id, &flowProgress{nowMs: nowMs, state: s, timeMs: s.beganMs(), abandoned: make(chan struct{})}}
	input, exited := s.Input, make(chan struct{})
	go func() {
		defer close(exited)
		defer func() {
			if value := recover(); value != nil {
				f.end(ending{err: &panicError{fmt.Sprint(value), string(debug.Stack())}})
			} else {
				f.end(ending{err: errors.New("the function has called runtime.Goexit")})
			}
		}()
		f.owner = goroutineID()
		result, err := run(f, input)
		f.end(ending{result: result, err: err, returned: true})
	}()
	select {
	case <-exited:
	case <-f.abandoned:
	case <-ctx.Done():
	}
	return f, f.end(ending{err: fmt.Errorf(
		"the turn has ended before the function, which may wait only for steps, signals and Flow.Sleep: %w", ctx.Err())})
}

// end gives the first ending. So a panic of a deferred function cannot undo a suspension.
func (f *Flow) end(e ending) ending {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.ending == nil {
		f.ending = &e
	}
	return *f.ending
}

// exit ends the replay and the calling goroutine. Like the next two, it needs the mutex, with a deferred unlock.
func (f *Flow) exit(e ending) {
	f.exitIfEnded()
	f.ending = &e
	runtime.Goexit()
}

// exitIfEnded stops a deferred function, which would otherwise go on with a result that does not exist.
func (f *Flow) exitIfEnded() {
	if f.ending != nil {
		runtime.Goexit()
	}
}

// exitIfStray refuses another goroutine than the function's, since the order of their entries would vary. The check is
// slow, so finished entries do without it.
func (f *Flow) exitIfStray() {
	if goroutineID() != f.owner {
		close(f.abandoned) // The function may wait for this goroutine forever.
		f.exit(ending{err: errors.New("the Flow is used by another goroutine; use Step.Start to run steps concurrently")})
	}
}

// goroutineID reads the start of a stack trace, such as "goroutine 7 [running]:".
func goroutineID() string {
	var trace [64]byte
	id, _, _ := strings.Cut(string(trace[:runtime.Stack(trace[:], false)]), "[")
	return id
}

// panicError has its stack trace only in the worker's log.
type panicError struct{ value, stack string }

func (e *panicError) Error() string { return "the function has panicked: " + e.value }

func (e *panicError) LogValue() slog.Value { return slog.StringValue(e.Error() + "\n" + e.stack) }
