package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

// Phase says how far a run has got.
type Phase string

// A run is Pending while it has only signals that came before its start.
const (
	Pending   Phase = "pending"
	Running   Phase = "running"
	Completed Phase = "completed"
	Failed    Phase = "failed"
	Cancelled Phase = "cancelled"
)

// Finished reports whether the run has a result or an error.
func (p Phase) Finished() bool { return p == Completed || p == Failed || p == Cancelled }

// Kind says what has made an entry of the log.
type Kind string

// The kinds of an Entry.
const (
	KindCall    Kind = "call"
	KindChild   Kind = "child"
	KindSignal  Kind = "signal"
	KindSleep   Kind = "sleep"
	KindChanged Kind = "changed"
)

func kindOf(wire actorv1.Run_Entry_Kind) Kind { return Kind(strings.ToLower(wire.String())) }

func phaseOf(wire actorv1.Run_Status) Phase { return Phase(strings.ToLower(wire.String())) }

// Status describes a run.
type Status[Input, Result any] struct {
	Phase Phase
	// Input is that of the last restart, if there was one.
	Input Input
	// Started and Ended are zero until then.
	Started, Ended time.Time
	Restarts       int
	// Log has the calls, children, waits, sleeps and change markers since the last restart, and Waiting those of them that
	// a running run has not finished.
	Log, Waiting []Entry
	// Progress is the last value of Flow.SetProgress, or nil.
	Progress json.RawMessage
	// Parent is the run that has started this one as its child, such as "trip:7", or empty.
	Parent string
	// CancelRequested means that a cancellation has arrived. The function may still be running, or may have ignored it.
	CancelRequested bool
	// Result and Err are what Run.Result gives once the run has finished.
	Result Result
	Err    error
	// LastError says why the run cannot go on, such as a bug in the function. Otherwise it is the error of the newest
	// message from an actor or a feed that the run has refused, or empty.
	LastError string
	// ValuesWithheld means that the client lacks the permission "inspect". So Input and the entries' results are zero,
	// and the entries' errors and LastError lack their details.
	ValuesWithheld bool
}

// Entry is one call, child, wait, sleep or change marker of a run.
type Entry struct {
	Kind Kind
	// Name is "GROUP.STEP", or the name of the child's workflow, the signal or the marker. A sleep has none.
	Name string
	// Until is when a sleep ends or a wait times out, and Done when the entry has finished. Either may be zero.
	Until, Done time.Time
	// Result is that of a step or a child, or a signal's value.
	Result   json.RawMessage
	Err      error
	TimedOut bool
	// Child is the run of a child, such as "leg:7".
	Child string
	// No cancellation ends a step or a child that Compensates. One has been passed on to those that are Withdrawn.
	Compensates, Withdrawn bool
}

// Status fails with troupe.ErrNotFound as Result does.
func (r Run[Input, Result]) Status(ctx context.Context) (none Status[Input, Result], _ error) {
	response, err := runs.ClientOf(r.client).Get(ctx, r.actor)
	if err != nil {
		return none, err
	}
	run := response.GetRun()
	status := Status[Input, Result]{
		Phase: phaseOf(run.GetStatus()), Restarts: int(run.GetEpoch()), Progress: rawOf(run.GetProgressJson()),
		Started: timeOf(run.GetStartedMs()), Ended: timeOf(run.GetEndedMs()), Err: errorOfRun(run),
		Parent: run.GetParent(), CancelRequested: run.GetCancelRequested(),
		LastError: cmp.Or(response.FunctionError, response.DeadLetterError), ValuesWithheld: response.ValuesWithheld,
	}
	for _, wire := range run.GetEntries() {
		e := entryOf(wire)
		if status.Log = append(status.Log, e); status.Phase == Running && e.Done.IsZero() {
			status.Waiting = append(status.Waiting, e)
		}
	}
	// An input that does not fit may be the very reason why the run has failed.
	if status.Input, err = decodeStored[Input](r.actor, "input", run.GetInputJson()); err != nil && status.Phase != Failed {
		return none, err
	}
	if status.Result, err = decodeStored[Result](r.actor, "result", run.GetResultJson()); err != nil {
		return none, err
	}
	return status, nil
}

// Summary is a run in a list. Apart from ID and LastError, its fields are those of Status.
type Summary struct {
	// ID is the argument for Workflow.Run.
	ID              string
	Phase           Phase
	Started, Ended  time.Time
	Restarts        int
	Progress        json.RawMessage
	Parent          string
	CancelRequested bool
	Err             error
	// LastError says why a running run's function, or else its oldest open step, has failed or cannot run.
	LastError string
}

// ListRuns yields the runs that are in one of these phases, or else all, in no particular order. An error ends the
// sequence.
func (w Workflow[Input, Result]) ListRuns(ctx context.Context, client *troupe.Client,
	phases ...Phase) iter.Seq2[Summary, error] {
	return func(yield func(Summary, error) bool) {
		var statuses []actorv1.Run_Status
		for _, phase := range phases {
			status := actorv1.Run_Status_value[strings.ToUpper(string(phase))]
			if status == 0 {
				yield(Summary{}, troupe.Errorf(codes.InvalidArgument, "%q is no phase of a run", phase))
				return
			}
			statuses = append(statuses, actorv1.Run_Status(status))
		}
		for run, err := range runs.ClientOf(client).List(ctx, w.name, statuses) {
			if err != nil {
				yield(Summary{}, err)
			} else if !yield(summaryOf(run), nil) {
				return
			}
		}
	}
}

func summaryOf(run *actorv1.Run) Summary {
	_, id, _ := strings.Cut(run.Actor, ":")
	return Summary{
		ID: id, Phase: phaseOf(run.Status), Started: timeOf(run.StartedMs), Ended: timeOf(run.EndedMs),
		Restarts: int(run.Epoch), Progress: rawOf(run.ProgressJson), Parent: run.Parent,
		CancelRequested: run.CancelRequested, Err: errorOfRun(run), LastError: run.StuckError,
	}
}

func entryOf(wire *actorv1.Run_Entry) Entry {
	return Entry{
		Kind: kindOf(wire.Kind), Name: wire.Name, Until: timeOf(wire.UntilMs), Done: timeOf(wire.DoneMs),
		Result: rawOf(wire.ResultJson), Err: errorOf(wire.Error), TimedOut: wire.TimedOut,
		Child: wire.Child, Compensates: wire.Compensates, Withdrawn: wire.Withdrawn,
	}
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
	return runs.ErrorOf(wire, nil)
}

func decodeStored[T any](actor, name, text string) (T, error) {
	value, err := decode[T](name, text)
	if err != nil {
		return value, fmt.Errorf("troupe: the %s of %s does not fit a %T: %w", name, actor, value, err)
	}
	return value, nil
}

func rawOf(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	return json.RawMessage(text)
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
