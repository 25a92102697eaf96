package troupe

import (
	"context"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

func init() {
	runs.ReaderOf = func(actor any) runs.Reader { return runReader(actor.(ActorRef)) }
}

// runReader reads a workflow's run for the package workflow.
type runReader ActorRef

func (r runReader) Get(ctx context.Context) (*actorv1.GetRunResponse, error) { return r.read(ctx, 0) }

func (r runReader) Await(ctx context.Context) (*actorv1.GetRunResponse, error) {
	return longPoll(ctx, r.client, r.read, func(response *actorv1.GetRunResponse) bool {
		return runs.HasFinished(response.Run)
	})
}

func (r runReader) read(ctx context.Context, wait time.Duration) (*actorv1.GetRunResponse, error) {
	return unary(ctx, r.client, readOnly, newVirtualStub, virtualStub.GetRun,
		&actorv1.GetRunRequest{Actor: r.name, WaitMs: millis32(wait)})
}
