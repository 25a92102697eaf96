package troupetest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

var (
	outer   = workflow.New[int, int]("outer")
	inner   = workflow.New[int, int]("inner")
	double  = workflow.NewStep[int, int]("math", "double")
	proceed = workflow.NewSignal[troupe.None]("proceed")
)

func (f fixture) hostWorkflows() {
	steps := workflow.NewSteps("math")
	double.Handle(steps, func(_ context.Context, _ *workflow.StepTurn, n int) (int, error) {
		time.Sleep(50 * time.Millisecond)
		return 2 * n, nil
	})
	f.Host(steps, inner.Define(double.Call), outer.Define(func(flow *workflow.Flow, n int) (int, error) {
		n, childErr := inner.Call(flow, n)
		flow.SetProgress(n)
		_, signalErr := proceed.Wait(flow)
		if err := errors.Join(childErr, signalErr, flow.Sleep(200*time.Millisecond)); err != nil {
			return 0, err
		}
		return double.Call(flow, n)
	}))
}

func (f fixture) runStatus(id string) workflow.Status[int, int] {
	f.Helper()
	status, err := outer.Run(f.Client(), id).Status(f.Context())
	f.equal(err, nil)
	return status
}

func TestSettleAndAdvanceWaitForTheWorkOfARun(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostWorkflows()
		run := outer.Run(f.Client(), "1")
		f.equal(run.Start(f.Context(), 1), nil)
		f.Settle()
		f.equal(string(f.runStatus("1").Progress), "2")
		f.equal(proceed.Send(f.Context(), run, troupe.None{}), nil)
		f.advanceUntil(func() bool { return f.runStatus("1").Phase.Finished() })
		f.equal(f.runStatus("1").Result, 4)
		taken, err := proceed.TrySend(f.Context(), run, troupe.None{})
		f.equal([]any{taken, err}, []any{false, nil})
	})
}

func TestInputThatDoesNotFitFailsItsRunUntilAnotherStart(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostWorkflows()
		// A node answers a start without the error if the first replay is late.
		_ = workflow.New[string, int]("outer").Run(f.Client(), "1").Start(f.Context(), "text")
		f.Settle()
		f.equal(codeOf(f.runStatus("1").Err), codes.InvalidArgument)
		f.equal(outer.Run(f.Client(), "1").Start(f.Context(), 1), nil)
		f.equal(f.runStatus("1").Phase, workflow.Running)
	})
}
