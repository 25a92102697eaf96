package workflow

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// Run is a client's handle of one run, which any language may have started or may host.
type Run[Input, Result any] struct {
	client *troupe.Client
	actor  string
}

// Run names a run, without calling the cluster.
func (w Workflow[Input, Result]) Run(client *troupe.Client, id string) Run[Input, Result] {
	return Run[Input, Result]{client, w.name + ":" + id}
}

// Actor is the run's actor, such as "order:17". Deleting it stops the run without compensation.
func (r Run[Input, Result]) Actor() troupe.ActorRef { return r.client.Actor(r.actor) }

// Start returns once the run is stored, and needs a worker. A repeat with an equal input does nothing, so call it again
// after an unknown outcome. With another input, it fails with codes.AlreadyExists.
func (r Run[Input, Result]) Start(ctx context.Context, input Input) error {
	text, err := encodeForState("input", input)
	if err != nil {
		return troupe.Errorf(codes.InvalidArgument, "%v", err)
	}
	return r.client.Ask(ctx, r.actor, startMethod, startArg[Input]{text}, nil)
}

// Signal returns once the signal is stored. The run keeps it until the function waits for it, also before the start. A
// finished run drops it, and one that is full makes it a dead letter. Signal.Send is the typed form.
func (r Run[Input, Result]) Signal(ctx context.Context, name string, value any, options ...troupe.CallOption) error {
	if name == "" || !utf8.ValidString(name) {
		return troupe.Errorf(codes.InvalidArgument, "the signal's name is %q; use a name of UTF-8", name)
	}
	text, err := encodeForState("value", value)
	if err != nil {
		return troupe.Errorf(codes.InvalidArgument, "%v", err)
	}
	return r.client.Tell(ctx, r.actor, signalMethod, signal{name, text}, options...)
}

// Cancel makes the function's current wait or its next call return ErrCancelled. A step in flight ends first, and if
// it fails, its error takes the place of ErrCancelled. Cancel does nothing to a run that is finished, has not started,
// or was cancelled before.
func (r Run[Input, Result]) Cancel(ctx context.Context) error {
	return r.client.Tell(ctx, r.actor, cancelMethod, nil)
}

// Result waits until the run has finished, or ctx ends. It outlasts outages, and needs no worker.
//
// The error of a failed run has its code, and matches troupe.ErrApplication. That of a cancelled run is ErrCancelled.
// troupe.ErrNotFound means that the run was never started or signalled, or has been deleted.
func (r Run[Input, Result]) Result(ctx context.Context) (none Result, _ error) {
	var s *state
	var readErr error
	_, err := r.Actor().WaitUntil(ctx, func(actor troupe.ActorStatus) bool {
		s, readErr = r.stateOf(actor)
		return readErr != nil || s.Phase.Finished()
	})
	switch {
	case err != nil:
		return none, err
	case readErr != nil:
		return none, readErr
	case s.Phase != Completed:
		return none, s.err()
	}
	return decodeStored[Result](r.actor, "result", s.Result)
}

// Status describes a run.
type Status[Input, Result any] struct {
	Phase Phase
	// Input is that of the last restart, if there was one.
	Input Input
	// Started and Ended are zero until then.
	Started, Ended time.Time
	Restarts       int
	// Log has the calls, waits, sleeps and change markers since the last restart, and Waiting those of them that a running
	// run has not finished.
	Log, Waiting []Entry
	// Result and Err are what Run.Result gives once the run has finished.
	Result Result
	Err    error
	// LastError says why the run cannot go on, such as a bug in the function. Otherwise it is the error of the newest
	// signal that was refused, or empty.
	LastError string
}

// Entry is one call, wait, sleep or change marker of a run.
type Entry struct {
	Kind Kind
	// Name is "GROUP.STEP", the signal's name or the marker's name. A sleep has none.
	Name string
	// Until is when a sleep ends or a wait times out, and Done when the entry has finished. Either may be zero.
	Until, Done time.Time
	// Result is a step's result or a signal's value.
	Result   json.RawMessage
	Err      error
	TimedOut bool
}

// Status needs no worker. It fails with troupe.ErrNotFound as Result does.
func (r Run[Input, Result]) Status(ctx context.Context) (none Status[Input, Result], _ error) {
	actor, err := r.Actor().Status(ctx)
	if err != nil {
		return none, err
	}
	s, err := r.stateOf(actor)
	if err != nil {
		return none, err
	}
	status := Status[Input, Result]{
		Phase: s.Phase, Started: timeOf(s.StartedMs), Ended: timeOf(s.EndedMs), Restarts: int(s.Epoch), Err: s.err(),
		LastError: actor.LastError,
	}
	if status.LastError == "" {
		status.LastError = s.TurnError
	}
	for _, e := range s.Log {
		described := Entry{e.Kind, e.Name, timeOf(e.UntilMs), timeOf(e.DoneMs), e.Result, e.Error.err(), e.TimedOut}
		if status.Log = append(status.Log, described); s.Phase == Running && !e.done() {
			status.Waiting = append(status.Waiting, described)
		}
	}
	if status.Input, err = decodeStored[Input](r.actor, "input", s.Input); err != nil {
		return none, err
	}
	if status.Result, err = decodeStored[Result](r.actor, "result", s.Result); err != nil {
		return none, err
	}
	return status, nil
}

func (r Run[Input, Result]) stateOf(actor troupe.ActorStatus) (*state, error) {
	var s state
	err := actor.Decode(&s)
	switch isStored := actor.State != nil || err != nil; {
	case !isStored && (!actor.Exists || actor.Idle):
		return nil, troupe.Errorf(codes.NotFound, "there is no run %s", r.actor)
	case !isStored: // Its first message has not been handled yet.
		s = newState()
	case err == nil:
		err = s.checkFormat()
	}
	if err != nil {
		return nil, troupe.Errorf(codes.FailedPrecondition, "%s is not a workflow's run: %v", r.actor, err)
	}
	return &s, nil
}

func (s *state) err() error {
	if s.Phase == Cancelled {
		return ErrCancelled
	}
	return s.Error.err()
}

func decodeStored[T any](actor, name string, text json.RawMessage) (T, error) {
	value, err := decode[T](name, text)
	if err != nil {
		return value, fmt.Errorf("troupe: the %s of %s does not fit a %T: %w", name, actor, value, err)
	}
	return value, nil
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
