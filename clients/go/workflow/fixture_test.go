package workflow_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

const day = 24 * time.Hour

type function = func(flow *workflow.Flow, input string) (string, error)

var (
	order   = workflow.New[string, string]("order")
	approve = workflow.NewSignal[string]("approve")
	// echo returns its argument. It fails for "refuse", and for "down" until the fixture is repaired.
	echo = workflow.NewStep[string, string]("shop", "echo")
	// undo is echo as a compensation.
	undo = workflow.NewStep[string, string]("shop", "undo", workflow.Compensation)
	// fill returns so many bytes.
	fill = workflow.NewStep[int, string]("shop", "fill")
)

// fixture has the run "order:1", and the steps in a worker of their own.
type fixture struct {
	*testing.T
	*troupetest.Local
	run    workflow.Run[string, string]
	worker *troupe.Worker

	mutex    sync.Mutex
	echoes   []string
	repaired bool
}

func newFixture(t *testing.T, f function) *fixture {
	fix := &fixture{T: t, Local: troupetest.InProcess(t)}
	steps := workflow.NewSteps("shop")
	steps.Retry = troupe.RetryPolicy{MaxDuration: time.Hour}
	echo.Handle(steps, fix.echo)
	undo.Handle(steps, fix.echo)
	fill.Handle(steps, func(_ context.Context, _ *workflow.StepTurn, size int) (string, error) {
		return strings.Repeat("x", size), nil
	})
	fix.Host(steps)
	fix.deploy(f)
	fix.run = order.Run(fix.Client(), "1")
	return fix
}

func started(t *testing.T, f function) *fixture {
	t.Helper()
	fix := newFixture(t, f)
	fix.equal(fix.run.Start(t.Context(), "input"), nil)
	fix.Settle()
	return fix
}

// startEcho is for a log that has space.
func startEcho(flow *workflow.Flow, text string) *workflow.Handle[string] {
	handle, err := echo.Start(flow, text)
	if err != nil {
		panic(err)
	}
	return handle
}

func (f *fixture) echo(_ context.Context, _ *workflow.StepTurn, text string) (string, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	switch {
	case text == "refuse":
		return "", troupe.Errorf(codes.NotFound, "refused")
	case text == "down" && !f.repaired:
		return "", troupe.Errorf(codes.Unavailable, "down")
	}
	f.echoes = append(f.echoes, text)
	return text[:min(len(text), 10)], nil
}

// repair also waits for the next retry.
func (f *fixture) repair() {
	f.mutex.Lock()
	f.repaired = true
	f.mutex.Unlock()
	f.Advance(time.Minute)
}

// deploy replaces the workflow's worker.
func (f *fixture) deploy(next function) {
	f.Helper()
	if f.worker != nil {
		f.equal(f.worker.Drain(f.Context()), nil)
	}
	f.worker = f.Host(order.Define(next))
}

func (f *fixture) signal(value string) {
	f.Helper()
	f.equal(approve.Send(f.Context(), f.run, value), nil)
	f.Settle()
}

func (f *fixture) cancel(options ...workflow.CancelOption) {
	f.Helper()
	f.equal(f.run.Cancel(f.Context(), options...), nil)
	f.Settle()
}

func (f *fixture) status() workflow.Status[string, string] {
	f.Helper()
	f.Settle()
	status, err := f.run.Status(f.Context())
	f.equal(err, nil)
	return status
}

func (f *fixture) equal(got, want any) {
	f.Helper()
	if !reflect.DeepEqual(got, want) {
		f.Fatalf("got %+v, want %+v", got, want)
	}
}

func (f *fixture) expectEchoes(want ...string) {
	f.Helper()
	f.Settle()
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.equal(f.echoes, want)
}

func (f *fixture) expectResult(want string) {
	f.Helper()
	status := f.status()
	f.equal([]any{status.Phase, status.Result, status.Err}, []any{workflow.Completed, want, nil})
	result, err := f.run.Result(f.Context())
	f.equal([]any{result, err}, []any{want, nil})
}

func (f *fixture) expectError(err error, code codes.Code, text string) {
	f.Helper()
	if e := (*troupe.Error)(nil); !errors.As(err, &e) || e.Code != code || !strings.Contains(e.Message, text) {
		f.Fatalf("got %v, want %v with %q", err, code, text)
	}
}

func (f *fixture) expectCancelled() {
	f.Helper()
	f.equal(f.status().Phase, workflow.Cancelled)
	_, err := f.run.Result(f.Context())
	f.equal(err, workflow.ErrCancelled)
}

func (f *fixture) expectFailure(code codes.Code, text string) {
	f.Helper()
	f.equal(f.status().Phase, workflow.Failed)
	_, err := f.run.Result(f.Context())
	f.expectError(err, code, text)
}

// expectStuck checks that the run says why it cannot go on, and has lost no message.
func (f *fixture) expectStuck(text string) {
	f.Helper()
	if status := f.status(); status.Phase != workflow.Running || !strings.Contains(status.LastError, text) {
		f.Fatalf("the run is %s with %q; want it running with %q", status.Phase, status.LastError, text)
	}
	f.equal(len(f.DeadLetters("order:1")), 0)
}
