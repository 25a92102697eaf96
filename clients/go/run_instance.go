package troupe

// This file lets a worker host a workflow like an actor type. The package workflow runs the function.

import (
	"context"
	"errors"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

func init() {
	runs.HostableOf = func(w runs.Workflow) any { return &workflowType{w} }
}

type workflowType struct{ runs.Workflow }

func (t *workflowType) declaration() (*actorv1.HostRequest_Type, error) {
	return &actorv1.HostRequest_Type{Name: t.Name, Durable: true, WorkflowKeepMs: millis(t.Keep)}, nil
}

func (t *workflowType) newInstance() instance { return &runInstance{workflow: t} }

// runInstance keeps a run's function suspended for as long as the node keeps the instance.
type runInstance struct {
	workflow  *workflowType
	execution runs.Execution
}

func (*runInstance) load(*actorv1.Invocation) error { return nil }

func (i *runInstance) runTurn(ctx context.Context, invocation *actorv1.Invocation,
	_ *actorv1.Invocation_Turn) (*turnResult, error) {
	if invocation.History.GetBeginning() != nil {
		i.close()
		i.execution = i.workflow.Prepare(idOf(invocation.Actor))
	}
	if i.execution == nil {
		// After a failed turn, the node sends the whole history.
		return nil, errors.New("a new instance has got a history without its beginning")
	}
	return i.execution.Replay(ctx, invocation.History)
}

func (i *runInstance) close() {
	if i.execution != nil {
		i.execution.Close()
	}
}

func (*runInstance) passivation(string) func(context.Context) error { return nil }
