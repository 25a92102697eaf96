package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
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
	response, err := runs.ReaderOf(r.Actor()).Await(ctx)
	if err != nil {
		return none, err
	}
	if err := errorOfRun(response.Run); err != nil {
		return none, err
	}
	return decodeStored[Result](r.actor, "result", response.Run.ResultJson)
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
	// ValuesWithheld means that the client lacks the permission "inspect". So Input and the entries' results are zero,
	// and the entries' errors and LastError lack their details.
	ValuesWithheld bool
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
	response, err := runs.ReaderOf(r.Actor()).Get(ctx)
	if err != nil {
		return none, err
	}
	run := response.GetRun()
	status := Status[Input, Result]{
		Phase: Phase(strings.ToLower(run.GetStatus().String())), Restarts: int(run.GetEpoch()),
		Started: timeOf(run.GetStartedMs()), Ended: timeOf(run.GetEndedMs()), Err: errorOfRun(run),
		LastError: cmp.Or(response.FunctionError, response.DeadLetterError), ValuesWithheld: response.ValuesWithheld,
	}
	for _, wire := range run.GetEntries() {
		e := entryOf(wire)
		if status.Log = append(status.Log, e); status.Phase == Running && e.Done.IsZero() {
			status.Waiting = append(status.Waiting, e)
		}
	}
	if status.Input, err = decodeStored[Input](r.actor, "input", run.GetInputJson()); err != nil {
		return none, err
	}
	if status.Result, err = decodeStored[Result](r.actor, "result", run.GetResultJson()); err != nil {
		return none, err
	}
	return status, nil
}

func entryOf(wire *actorv1.Run_Entry) Entry {
	e := Entry{
		Kind: Kind(strings.ToLower(wire.Kind.String())), Name: wire.Name, Until: timeOf(wire.UntilMs),
		Done: timeOf(wire.DoneMs), Err: errorOf(wire.Error), TimedOut: wire.TimedOut,
	}
	if wire.ResultJson != "" {
		e.Result = json.RawMessage(wire.ResultJson)
	}
	return e
}

func errorOfRun(run *actorv1.Run) error {
	if run.GetStatus() == actorv1.Run_CANCELLED {
		return ErrCancelled
	}
	return errorOf(run.GetError())
}

func errorOf(wire *actorv1.Run_Error) error {
	if wire == nil {
		return nil
	}
	return (&failure{Code: code.Code(wire.Code).String(), Message: wire.Message}).err()
}

func decodeStored[T any](actor, name, text string) (T, error) {
	value, err := decode[T](name, json.RawMessage(text))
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
