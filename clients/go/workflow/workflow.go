// Package workflow runs functions that outlast their worker: they call steps, sleep for days and wait for signals.
//
// A run is a durable actor, whose state has a log of the function's calls and waits. Whenever something arrives, the
// function is replayed from the top. What the log has as finished returns at once, and the first unfinished wait suspends
// the function. So the function must make the same calls in each replay. Effects, randomness and the order of a map
// belong in steps, and the time comes from [Flow.Time].
//
// A suspension ends the function's goroutine with [runtime.Goexit], which recover does not stop. It runs the deferred
// functions, and each of them ends at its first use of the Flow, without an effect. Compensate where an error is
// returned, not in a deferred function.
package workflow

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

const defaultKeep = 30 * 24 * time.Hour

// Workflow names a workflow with the types of its input and result, which travel as JSON. The worker and the clients
// share the value. Use troupe.None for an input or a result that it lacks.
type Workflow[Input, Result any] struct{ name string }

// New names a workflow. The name is that of an actor type.
func New[Input, Result any](name string) Workflow[Input, Result] {
	return Workflow[Input, Result]{name}
}

// Options modifies DefineWith.
type Options struct {
	// Keep is how long a finished run stays, and how long signals wait for a run to start. The default is 30 days.
	Keep time.Duration
}

// Define gives the workflow its function, and returns the actor type to pass to Client.Host.
//
// An error from troupe.Errorf or from a step ends the run as failed, and ErrCancelled as cancelled, wrapped or not. Any
// other error is taken for a bug, like a panic: the run keeps its messages and tries again, until a worker with
// corrected code takes over.
func (w Workflow[Input, Result]) Define(function func(flow *Flow, input Input) (Result, error)) troupe.Hostable {
	return w.DefineWith(Options{}, function)
}

// DefineWith is Define with options. It panics if Keep is negative.
func (w Workflow[Input, Result]) DefineWith(options Options,
	function func(flow *Flow, input Input) (Result, error)) troupe.Hostable {
	if options.Keep < 0 {
		panic(fmt.Sprintf("troupe: the workflow %q: Keep is %v; use a positive time, or 0 for the default",
			w.name, options.Keep))
	}
	untyped := func(flow *Flow, text json.RawMessage) (json.RawMessage, error) {
		input, err := decode[Input]("input", text)
		if err != nil {
			return nil, &failures.UnusableState{Reason: fmt.Sprintf("the run's input does not fit a %T: %v", input, err)}
		}
		result, err := function(flow, input)
		if err != nil {
			return nil, err
		}
		return encodeForState("result", result)
	}
	return newRunType[Input](&runner{name: w.name, keep: cmp.Or(options.Keep, defaultKeep), function: untyped})
}

// Restart makes the return values with which the function starts over, with this input and an empty log:
//
//	return Billing.Restart(month + 1)
//
// Unread signals stay, and the outcomes of steps in flight are dropped. A loop without an end needs it, because a log
// has at most 2,000 entries.
func (w Workflow[Input, Result]) Restart(input Input) (none Result, _ error) {
	text, err := encodeForState("input", input)
	if err != nil {
		return none, err
	}
	return none, &restart{text}
}

type restart struct{ input json.RawMessage }

func (*restart) Error() string { return "the workflow restarts" }
