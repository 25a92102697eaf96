// Package runs lets the package workflow call GetRun through a client, whose connections only the package troupe sees.
package runs

import (
	"context"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// Reader reads one run.
type Reader interface {
	Get(context.Context) (*actorv1.GetRunResponse, error)
	// Await returns the run once it has finished. It outlasts outages, and waits until the context ends.
	Await(context.Context) (*actorv1.GetRunResponse, error)
}

// ReaderOf takes a troupe.ActorRef. The package troupe sets it.
var ReaderOf func(actor any) Reader

// HasFinished reports whether the run has a result or an error.
func HasFinished(run *actorv1.Run) bool {
	status := run.GetStatus()
	return status == actorv1.Run_COMPLETED || status == actorv1.Run_FAILED || status == actorv1.Run_CANCELLED
}
