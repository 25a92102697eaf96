// Package runs joins the package workflow to the package troupe, which alone sees a client's connections and a worker's
// invocations. Applications see neither side of it.
package runs

import (
	"context"
	"iter"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// The package troupe sets these. It imports this package, so its own types appear here as any.
var (
	// ClientOf takes a *troupe.Client.
	ClientOf func(client any) Client
	// HostableOf gives a troupe.Hostable.
	HostableOf func(Workflow) any
	// ErrorOf gives a *troupe.Error that matches troupe.ErrApplication, and the cause unless that is nil.
	ErrorOf func(stored *actorv1.Run_Error, cause error) error
)

// Client has the calls for runs.
type Client interface {
	Get(ctx context.Context, actor string) (*actorv1.GetRunResponse, error)
	// Await returns the run once it has finished. It outlasts outages, and waits until the context ends.
	Await(ctx context.Context, actor string) (*actorv1.GetRunResponse, error)
	List(ctx context.Context, workflow string, statuses []actorv1.Run_Status) iter.Seq2[*actorv1.Run, error]
	// Tell takes a []troupe.CallOption, or nil. It reports false if the run has dropped the message.
	Tell(ctx context.Context, actor, method string, arg, options any) (bool, error)
}

// Workflow is what a worker needs to host one.
type Workflow struct {
	Name string
	Keep time.Duration
	// Prepare makes the execution of a run's function, which starts in its first Replay.
	Prepare func(id string) Execution
}

// Execution is a run's function, which stays suspended between its replays.
type Execution interface {
	// Replay gives the function a history, or the next part of it, and returns the function's commands.
	Replay(context.Context, *actorv1.RunHistory) (*actorv1.InvocationResult_Turn, error)
	// Close ends the function, without waiting for that.
	Close()
}

// HasFinished reports whether a run of this status has a result or an error.
func HasFinished(status actorv1.Run_Status) bool {
	return status == actorv1.Run_COMPLETED || status == actorv1.Run_FAILED || status == actorv1.Run_CANCELLED
}
