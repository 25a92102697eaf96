package workflow

// This file has the side of the worker: it starts a run's function in a goroutine of its own, hands it the outcomes that
// arrive, and collects its commands. docs/internals/workflows.md has the rules.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// function is a workflow's function on encoded values.
type function func(*Flow, *actorv1.RunHistory_Beginning) (result string, _ error)

// replayer implements runs.Execution, whose methods a Flow must not have.
type replayer struct {
	*execution
	id       string
	function function
	// The number that it has got so far.
	outcomes int
}

func newReplayer(id string, f function) *replayer {
	return &replayer{execution: newExecution(), id: id, function: f}
}

func (r *replayer) Replay(ctx context.Context, history *actorv1.RunHistory) (*actorv1.InvocationResult_Turn, error) {
	if r.resume(history) {
		select {
		case <-r.paused:
		case <-ctx.Done():
			r.stop(fmt.Errorf(
				"the turn has ended before the function, which may wait only for what its Flow has started: %w", ctx.Err()))
		}
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.err != nil {
		return nil, r.err
	}
	return r.commands.take(), nil
}

func (r *replayer) Close() { r.stop(errors.New("the instance has been dropped")) }

func (r *replayer) stop(err error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.end(err)
}

// resume records the history, and reports whether the function runs now.
func (r *replayer) resume(history *actorv1.RunHistory) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if err := r.record(history); err != nil {
		r.end(err)
	}
	switch beginning := history.GetBeginning(); {
	case r.ended:
		return false
	case beginning != nil:
		r.timeMs = beginning.TimeMs
		r.replaying, r.replayedOutcomes = beginning.ReplayedOutcomes != nil, int(beginning.GetReplayedOutcomes())
		// This literal's one call is the rootFrame.
		go func() { r.run(beginning) }()
		return true
	case r.condition():
		r.condition = nil
		r.resumed.Signal()
		return true
	}
	return false
}

func (r *replayer) record(history *actorv1.RunHistory) error {
	for _, logged := range history.GetEntries() {
		r.entries = append(r.entries, &entry{
			index: len(r.entries), kind: logged.Kind, name: logged.Name, logged: logged, detached: logged.Converted,
		})
	}
	for _, outcome := range history.GetOutcomes() {
		if int(outcome.Entry) >= len(r.entries) {
			return fmt.Errorf("the node has sent an outcome of entry %d, which does not exist", outcome.Entry)
		}
		e := r.entries[outcome.Entry]
		e.outcome, e.order = outcome, r.outcomes
		r.outcomes++
	}
	return nil
}

func (r *replayer) run(beginning *actorv1.RunHistory_Beginning) {
	defer func() {
		if value := recover(); value != nil {
			r.stop(&panicError{fmt.Sprint(value), string(debug.Stack())})
		} else {
			r.stop(errGoexit)
		}
	}()
	r.root = rootFrame()
	r.finish(r.function(&Flow{r.id, r.execution}, beginning))
}

var errGoexit = errors.New("the function has called runtime.Goexit")

// panicError has its stack trace only in the worker's log.
type panicError struct{ value, stack string }

func (e *panicError) Error() string { return "the function has panicked: " + e.value }

func (e *panicError) LogValue() slog.Value { return slog.StringValue(e.Error() + "\n" + e.stack) }
