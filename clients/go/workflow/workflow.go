// Package workflow runs functions that outlast their worker: they call steps, sleep for days and wait for signals.
//
// The cluster keeps a log of each run's calls and waits, with their outcomes. A function that waits is a parked
// goroutine, which the worker may end at any time. The function is then replayed from the top, and what the log has as
// finished returns at once. So the function must make the same calls in each replay. Effects, randomness and the order of
// a map belong in steps, and the time comes from [Flow.Time].
//
// The worker ends a parked function with [runtime.Goexit], which recover does not stop. It runs the deferred functions,
// and each of them ends at its first call or wait, without an effect. Compensate where an error is returned, not in a
// deferred function.
package workflow

import (
	"cmp"
	"fmt"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

const defaultKeep = 30 * 24 * time.Hour

// Workflow names a workflow with the types of its input and result, which travel as JSON. The worker and the clients
// share the value. Use troupe.None for an input or a result that it lacks.
type Workflow[Input, Result any] struct{ name string }

// New names a workflow. The name is that of an actor type.
func New[Input, Result any](name string) Workflow[Input, Result] {
	return Workflow[Input, Result]{name}
}

// Name gives the name for untyped calls, such as DurableTopic.FeedWorkflow.
func (w Workflow[Input, Result]) Name() string { return w.name }

// Options modifies DefineWith.
type Options struct {
	// Keep is how long a finished run stays, and how long signals wait for a run to start. The default is 30 days.
	Keep time.Duration
}

// Define gives the workflow its function, and returns the type to pass to Client.Host.
//
// An error from troupe.Errorf or from a step ends the run as failed, and ErrCancelled as cancelled, wrapped or not. Any
// other error is taken for a bug, like a panic: the run tries again until a worker with corrected code takes over.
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
	untyped := func(flow *Flow, beginning *actorv1.RunHistory_Beginning) (string, error) {
		input, err := decode[Input]("input", beginning.InputJson)
		if err != nil {
			flow.abort(unfitInput(beginning, fmt.Sprintf("the run's input does not fit a %T: %v", input, err)))
		}
		result, err := function(flow, input)
		if err != nil {
			return "", err
		}
		return encode("result", result)
	}
	return runs.HostableOf(runs.Workflow{
		Name: w.name, Keep: cmp.Or(options.Keep, defaultKeep),
		Prepare: func(id string) runs.Execution { return newReplayer(id, untyped) },
	}).(troupe.Hostable)
}

// unfitInput blames the sender of a new input, and otherwise the code, since another worker has accepted the input.
func unfitInput(beginning *actorv1.RunHistory_Beginning, reason string) error {
	if beginning.IsNew {
		return &failures.Undecodable{Reason: reason}
	}
	return &failures.Mismatch{Reason: reason}
}

// Restart makes the return values with which the function starts over, with this input and an empty log:
//
//	return Billing.Restart(month + 1)
//
// Unread signals stay. A loop without an end needs it, because a log has at most 2,000 entries.
func (w Workflow[Input, Result]) Restart(input Input) (none Result, _ error) {
	text, err := encode("input", input)
	if err != nil {
		return none, err
	}
	return none, &restart{text}
}

type restart struct{ input string }

func (*restart) Error() string { return "the workflow restarts" }

// Call runs this workflow as a child of the flow's run, and waits for its result. The child's error is a *troupe.Error
// that matches troupe.ErrApplication. Cancelling the parent cancels the child, and the call ends when the child has.
func (w Workflow[Input, Result]) Call(flow *Flow, input Input) (Result, error) {
	return wait(w.Start(flow, input))
}

// Start is Call without the wait, like Step.Start. The child's ID follows from its position in the parent's log.
func (w Workflow[Input, Result]) Start(flow *Flow, input Input) (*Handle[Result], error) {
	return w.StartWithID(flow, "", input)
}

// StartWithID is Start for a child that others need to find, for example to signal it. The handle fails with
// codes.AlreadyExists if a run with this ID has another input, or another parent that waits for it.
func (w Workflow[Input, Result]) StartWithID(flow *Flow, id string, input Input) (*Handle[Result], error) {
	return start[Result](flow, call{
		kind: actorv1.Run_Entry_CHILD, name: w.name, childID: id,
		encodeArgument: func() (string, error) { return encode("input", input) },
	})
}

// Starter is a *troupe.Turn with any state.
type Starter interface {
	StartWorkflow(workflow, id string, input any)
}

// StartFrom is Turn.StartWorkflow: a durable actor starts a run exactly once, together with the turn's other effects.
func (w Workflow[Input, Result]) StartFrom(turn Starter, id string, input Input) {
	turn.StartWorkflow(w.name, id, input)
}
