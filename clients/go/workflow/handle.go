package workflow

// This file gives the function the outcomes of its entries.

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

// Handle is a step, a child run, a wait for a signal or a sleep that has been started.
type Handle[Result any] struct {
	execution *execution
	entry     *entry
}

// Awaitable is a *Handle with any result.
type Awaitable interface {
	parts() (*execution, *entry)
}

func (h *Handle[Result]) parts() (*execution, *entry) { return h.execution, h.entry }

func start[Result any](flow *Flow, c call) (*Handle[Result], error) {
	e, err := flow.makeCall(c)
	if err != nil {
		return nil, err
	}
	return &Handle[Result]{flow.execution, e}, nil
}

func wait[Result any](handle *Handle[Result], err error) (none Result, _ error) {
	if err != nil {
		return none, err
	}
	return handle.Wait()
}

// Wait gives the outcome, as Step.Call, Workflow.Call, Signal.Wait and Flow.Sleep do. It may be called again.
func (h *Handle[Result]) Wait() (none Result, _ error) {
	x, e := h.parts()
	if err := x.awaitAll(e); err != nil {
		return none, err
	}
	if e.outcome.TimedOut {
		return none, ErrTimedOut
	}
	result, err := decode[Result]("value", e.outcome.Json)
	if err == nil {
		return result, nil
	}
	if e.isCall() {
		// The step has succeeded, so the function must not compensate as if it had failed.
		x.abort(mismatch(e, "its result does not fit a %T: %v", result, err))
	}
	// This is the sender's mistake, which no other code would correct, so the run must be able to go on.
	x.mutex.Lock()
	defer x.mutex.Unlock()
	x.followsError = true
	return none, troupe.Errorf(codes.InvalidArgument, "the signal %q does not fit a %T: %v", e.name, result, err)
}

// Detach gives up the outcome of a step or a child, which goes on by itself. Otherwise a function that returns a result
// or restarts first waits for each one that it has forgotten, and fails with its error.
func (h *Handle[Result]) Detach() {
	h.execution.mutex.Lock()
	defer h.execution.mutex.Unlock()
	h.entry.detached = true
}

// First waits until one of the handles has finished, and returns the one that was the earliest. Its Wait then returns at
// once, also with a step's error. First itself fails as Flow.Sleep does.
//
//	paid, expired := Paid.Expect(flow), flow.After(time.Hour)
//	winner, err := flow.First(paid, expired)
//
// The others go on, and may be passed to First again. But a new wait for a signal takes the place of one that has lost,
// so that a loop misses no signal.
func (f *Flow) First(handles ...Awaitable) (Awaitable, error) {
	entries := f.entriesOf(handles)
	winner, err := f.awaitFirst(entries)
	if err != nil {
		return nil, err
	}
	return handles[slices.Index(entries, winner)], nil
}

// All waits until every handle has finished, and then returns the error of the first one in the list that has failed.
// So no step is still running when the function compensates, and each handle's Wait returns at once.
func (f *Flow) All(handles ...Awaitable) error { return f.awaitAll(f.entriesOf(handles)...) }

// Results is Flow.All for handles of one type, and gives their results in the same order.
func Results[Result any](flow *Flow, handles []*Handle[Result]) (_ []Result, err error) {
	all := make([]Awaitable, len(handles))
	for i, handle := range handles {
		all[i] = handle
	}
	if err := flow.All(all...); err != nil {
		return nil, err
	}
	results := make([]Result, len(handles))
	for i, handle := range handles {
		if results[i], err = handle.Wait(); err != nil {
			return nil, err
		}
	}
	return results, nil
}

func (x *execution) entriesOf(handles []Awaitable) []*entry {
	entries := make([]*entry, len(handles))
	for i, handle := range handles {
		var owner *execution
		if owner, entries[i] = handle.parts(); owner != x {
			x.abort(errors.New("the function waits for a handle of another run or replay; keep handles in local variables"))
		}
	}
	return entries
}

func (x *execution) awaitAll(entries ...*entry) error {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	x.exitUnlessAwaitable(entries)
	var failed *entry
	for _, e := range entries {
		if e.refusal == nil {
			x.await(e)
		}
		if failed == nil && (e.refusal != nil || e.outcome.Error != nil) {
			failed = e
		}
	}
	if failed != nil {
		return x.raise(failed)
	}
	return nil
}

func (x *execution) awaitFirst(entries []*entry) (*entry, error) {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	if x.exitUnlessAwaitable(entries); len(entries) == 0 {
		x.exit(errors.New("the function calls First without a handle, so it would wait for ever"))
	}
	if i := slices.IndexFunc(entries, func(e *entry) bool { return e.refusal != nil }); i >= 0 {
		return nil, x.raise(entries[i])
	}
	x.suspendUntil(func() bool { return earliest(entries) != nil })
	winner := earliest(entries)
	x.await(winner)
	for _, e := range entries {
		if e != winner && !e.lost {
			if e.lost = true; e.kind == actorv1.Run_Entry_SIGNAL {
				x.lostWaits[e.name] = append(x.lostWaits[e.name], e)
			}
		}
	}
	// A function that only compares the winner would take a cancelled wait for its signal.
	if winner.outcome.Cancellation != 0 {
		return nil, x.raise(winner)
	}
	return winner, nil
}

// earliest is the same in every replay, because later outcomes only follow the ones that there are.
func earliest(entries []*entry) (first *entry) {
	for _, e := range entries {
		if e.outcome != nil && (first == nil || e.order < first.order) {
			first = e
		}
	}
	return first
}

// The methods below need the mutex.

func (x *execution) exitUnlessAwaitable(entries []*entry) {
	x.exitIfEnded()
	for _, e := range entries {
		if e.replaced {
			x.exit(fmt.Errorf("the function waits for a handle of the %v that has lost a First, and that a later wait for "+
				"that signal has replaced; use either the old handle or the new one", e))
		}
	}
}

func (x *execution) await(e *entry) {
	if e.outcome == nil {
		x.suspendUntil(func() bool { return e.outcome != nil })
	}
	if !e.awaited {
		e.awaited, e.awaitedAt = true, x.made
	}
	x.timeMs = max(x.timeMs, e.outcome.TimeMs)
	x.replaying = x.replaying && e.order < x.replayedOutcomes
}

// raise gives the function the error of an entry that has failed.
func (x *execution) raise(e *entry) error {
	x.followsError = true
	if e.refusal != nil {
		return e.refusal
	}
	x.commands.reportRaised(e.outcome.Cancellation)
	if e.err == nil {
		e.err = errorOfOutcome(e.outcome)
	}
	return e.err
}

func errorOfOutcome(outcome *actorv1.RunHistory_Outcome) error {
	switch {
	case outcome.Cancellation == 0:
		return runs.ErrorOf(outcome.Error, nil)
	case outcome.Error.MayHaveRun:
		return runs.ErrorOf(outcome.Error, ErrCancelled)
	}
	return ErrCancelled
}
