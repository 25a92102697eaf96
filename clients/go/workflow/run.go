package workflow

import (
	"context"
	"slices"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

// Run is a client's handle of one run, which any language may have started or may host. None of its calls needs a worker.
type Run[Input, Result any] struct {
	client *troupe.Client
	actor  string
}

// Run names a run, without calling the cluster.
func (w Workflow[Input, Result]) Run(client *troupe.Client, id string) Run[Input, Result] {
	return Run[Input, Result]{client, w.name + ":" + id}
}

// Actor is the run's actor, such as "order:17". Deleting it stops the run without compensation, and withdraws its steps.
func (r Run[Input, Result]) Actor() troupe.ActorRef { return r.client.Actor(r.actor) }

// Start returns once the run is stored. A repeat with an equal input does nothing, so call it again after an unknown
// outcome. With another input, it fails with codes.AlreadyExists.
func (r Run[Input, Result]) Start(ctx context.Context, input Input) error {
	text, err := encode("input", input)
	if err != nil {
		return troupe.Errorf(codes.InvalidArgument, "%v", err)
	}
	return r.client.Ask(ctx, r.actor, "start", jsonvalue.Encoded(`{"input":`+text+`}`), nil)
}

// Signal returns once the signal is stored. The run keeps it until the function waits for it, also before the start. A
// finished run drops it, and one that is full refuses it. Signal.Send is the typed form.
//
// The value nil arrives as true. Any other value that encodes as null is refused, because other languages would take it
// for a timeout.
func (r Run[Input, Result]) Signal(ctx context.Context, name string, value any, options ...troupe.CallOption) error {
	_, err := r.TrySignal(ctx, name, value, options...)
	return err
}

// TrySignal is Signal, and reports false if the run has dropped the signal because it has finished.
func (r Run[Input, Result]) TrySignal(ctx context.Context, name string, value any,
	options ...troupe.CallOption) (bool, error) {
	if name == "" || !utf8.ValidString(name) {
		return false, troupe.Errorf(codes.InvalidArgument, "the signal's name is %q; use a name of UTF-8", name)
	}
	if value == nil {
		value = true
	}
	return runs.ClientOf(r.client).Tell(ctx, r.actor, "signal", map[string]any{"name": name, "value": value}, options)
}

// CancelOption modifies Cancel and TryCancel.
type CancelOption int

// Withdraw also ends the steps that have been called, unless they compensate. An attempt that is running may finish, but
// no further one begins.
const Withdraw CancelOption = iota

// Cancel ends the run's waits and sleeps with ErrCancelled, and cancels its children. Steps that have been called go on.
// Until the function has got that error, it can start nothing but compensations. A run that has finished or has not
// started drops the cancellation.
func (r Run[Input, Result]) Cancel(ctx context.Context, options ...CancelOption) error {
	_, err := r.TryCancel(ctx, options...)
	return err
}

// TryCancel is Cancel, and reports false if the run has dropped the cancellation.
func (r Run[Input, Result]) TryCancel(ctx context.Context, options ...CancelOption) (bool, error) {
	var arg any
	if slices.Contains(options, Withdraw) {
		arg = map[string]bool{"withdraw": true}
	}
	return runs.ClientOf(r.client).Tell(ctx, r.actor, "cancel", arg, nil)
}

// Retry continues a failed run by calling the steps again that have made it fail, under their old message IDs. It fails
// with codes.FailedPrecondition if the function has gone on after their error, for example to compensate.
func (r Run[Input, Result]) Retry(ctx context.Context) error {
	return r.client.Tell(ctx, r.actor, "retry", nil)
}

// RetryFrom continues a failed run at an index of Status.Log. It drops that entry and all later ones, and gives their
// signals back. The steps that the function then calls have new message IDs.
func (r Run[Input, Result]) RetryFrom(ctx context.Context, entry int) error {
	return r.client.Tell(ctx, r.actor, "retry", map[string]int{"from_entry": entry})
}

// Result waits until the run has finished, or ctx ends. It outlasts outages.
//
// The error of a failed run has its code, and matches troupe.ErrApplication. That of a cancelled run is ErrCancelled.
// troupe.ErrNotFound means that the run was never started or signalled, or has been deleted.
func (r Run[Input, Result]) Result(ctx context.Context) (none Result, _ error) {
	response, err := runs.ClientOf(r.client).Await(ctx, r.actor)
	if err != nil {
		return none, err
	}
	if err := errorOfRun(response.Run); err != nil {
		return none, err
	}
	return decodeStored[Result](r.actor, "result", response.Run.ResultJson)
}
