package troupe

import (
	"context"
	"iter"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

func init() {
	runs.ClientOf = func(client any) runs.Client { return runClient{client.(*Client)} }
	runs.ErrorOf = func(stored *actorv1.Run_Error, cause error) error {
		return &Error{
			Code: codes.Code(stored.GetCode()), Message: stored.GetMessage(), Type: stored.GetType(),
			MayHaveRun: stored.GetMayHaveRun(), cause: cause, fromHandler: true,
		}
	}
}

// runClient makes the calls of the package workflow.
type runClient struct{ client *Client }

func (r runClient) Get(ctx context.Context, actor string) (*actorv1.GetRunResponse, error) {
	return r.read(ctx, actor, 0)
}

func (r runClient) Await(ctx context.Context, actor string) (*actorv1.GetRunResponse, error) {
	read := func(ctx context.Context, wait time.Duration) (*actorv1.GetRunResponse, error) {
		return r.read(ctx, actor, wait)
	}
	return longPoll(ctx, r.client, read, func(response *actorv1.GetRunResponse) bool {
		return runs.HasFinished(response.GetRun().GetStatus())
	})
}

func (r runClient) read(ctx context.Context, actor string, wait time.Duration) (*actorv1.GetRunResponse, error) {
	return unary(ctx, r.client, readOnly, newVirtualStub, virtualStub.GetRun,
		&actorv1.GetRunRequest{Actor: actor, WaitMs: millis32(wait)})
}

func (r runClient) List(ctx context.Context, workflow string,
	statuses []actorv1.Run_Status) iter.Seq2[*actorv1.Run, error] {
	return paged(ctx, func(token string) ([]*actorv1.Run, string, error) {
		page, err := unary(ctx, r.client, readOnly, newVirtualStub, virtualStub.ListRuns,
			&actorv1.ListRunsRequest{Type: workflow, Statuses: statuses, PageToken: token})
		for _, problem := range page.GetUnreadable() {
			r.client.logger.Warn("troupe: a run is missing from the list", "error", problem)
		}
		return page.GetRuns(), page.GetNextPageToken(), err
	})
}

func (r runClient) Tell(ctx context.Context, actor, method string, arg, options any) (bool, error) {
	callOptions, _ := options.([]CallOption)
	accepted, err := r.client.tell(ctx, actor, method, arg, callOptions)
	return err == nil && !accepted.GetDropped(), err
}
