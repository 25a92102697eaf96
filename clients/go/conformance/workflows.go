package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

// action is the argument of the step.
type action struct {
	Tag, Hold, Outage    string
	Throttle             []rateLimit
	Fail, Decline, Spoil bool
	Size                 *int
}

type rateLimit struct {
	Name      string
	PerSecond float64 `json:"per_second"`
}

// throttle uses hostRate in place of each limit's rate, unless it is 0.
func throttle[S any](ctx context.Context, turn *troupe.Turn[S], limits []rateLimit, hostRate float64) error {
	for _, limit := range limits {
		if err := turn.Throttle(ctx, limit.Name, cmp.Or(hostRate, limit.PerSecond)); err != nil {
			return err
		}
	}
	return nil
}

func startedEvent[S any](turn *troupe.Turn[S], tag string) object {
	return object{
		"step": "started", "tag": tag, "id": turn.MessageID, "actor": turn.Actor, "attempt": turn.Attempt,
		"at_ms": time.Now().UnixMilli(),
	}
}

// The input stays encoded, so that a status gives it as it was sent.
func scriptedWorkflow(name string) workflow.Workflow[json.RawMessage, json.RawMessage] {
	return workflow.New[json.RawMessage, json.RawMessage](name)
}

// CardDeclined is an error class of the application.
type CardDeclined struct{}

func (CardDeclined) Error() string { return "declined" }

func scriptedStep[Arg any](c command, name string) workflow.Step[Arg, any] {
	if name == "undo" {
		return workflow.NewStep[Arg, any](c.Type+"-steps", name, workflow.Compensation)
	}
	return workflow.NewStep[Arg, any](c.Type+"-steps", name)
}

func (d *driver) hostWorkflow(ctx context.Context, client *troupe.Client, c command) (*troupe.Worker, error) {
	steps := workflow.NewSteps(c.Type + "-steps")
	steps.Retry = c.retryPolicy()
	act := func(ctx context.Context, turn *workflow.StepTurn, a action) (any, error) {
		if err := throttle(ctx, turn, a.Throttle, 0); err != nil {
			return nil, err
		}
		d.emit(c, startedEvent(turn, a.Tag))
		return a.run(ctx, client, c.codeVersion())
	}
	scriptedStep[action](c, "act").Handle(steps, act)
	scriptedStep[action](c, "undo").Handle(steps, act)
	if c.codeVersion() == 1 {
		handleTyped[string](d, c, steps)
	} else {
		handleTyped[float64](d, c, steps)
		scriptedStep[action](c, "added").Handle(steps, act)
	}
	hosted := scriptedWorkflow(c.Type).DefineWith(workflow.Options{Keep: millis(c.KeepMs)},
		func(flow *workflow.Flow, script json.RawMessage) (json.RawMessage, error) {
			return newInterpreter(d, c, flow).runScript(decode[flowScript](script))
		})
	return client.HostWith(ctx, troupe.HostOptions{Concurrency: c.Concurrency}, steps, hosted)
}

func handleTyped[To any](d *driver, c command, steps *workflow.Steps) {
	scriptedStep[struct{ To To }](c, "typed").Handle(steps,
		func(_ context.Context, turn *workflow.StepTurn, _ struct{ To To }) (any, error) {
			d.emit(c, startedEvent(turn, "typed"))
			return "typed", nil
		})
}

func (a action) run(ctx context.Context, client *troupe.Client, version int) (any, error) {
	if a.Hold != "" {
		if err := awaitDeletion(ctx, client, a.Hold); err != nil {
			return nil, err
		}
	}
	if err := (script{Outage: a.Outage}).checkOutage(ctx, client); err != nil {
		return nil, err
	}
	switch {
	case a.Fail:
		return nil, troupe.DoNotRetry(errRefused)
	case a.Decline:
		return nil, CardDeclined{}
	case a.Spoil && version == 1:
		return math.NaN(), nil
	case a.Size != nil:
		return strings.Repeat("x", *a.Size), nil
	}
	return a.Tag, nil
}

func describeFailure(err error) object {
	described, coded := describe(err), new(troupe.Error)
	errors.As(err, &coded)
	return object{
		"code": described["code"], "message": described["message"], "type": coded.Type, "may_have_run": coded.MayHaveRun,
	}
}

func callWorkflow(ctx context.Context, client *troupe.Client, c command) (object, error) {
	run := scriptedWorkflow(c.Type).Run(client, c.Run)
	switch c.Op {
	case "flow_start":
		return nil, run.Start(ctx, c.Input)
	case "flow_signal":
		accepted, err := run.TrySignal(ctx, c.Name, optional(c.Value.json))
		return object{"accepted": accepted}, err
	case "flow_cancel":
		var options []workflow.CancelOption
		if c.Withdraw {
			options = append(options, workflow.Withdraw)
		}
		accepted, err := run.TryCancel(ctx, options...)
		return object{"accepted": accepted}, err
	case "flow_retry":
		if c.FromEntry != nil {
			return nil, run.RetryFrom(ctx, *c.FromEntry)
		}
		return nil, run.Retry(ctx)
	case "flow_list":
		return listRuns(ctx, client, c)
	case "flow_result":
		result, err := run.Result(ctx)
		return object{"result": result}, err
	case "flow_status":
		status, err := run.Status(ctx)
		reply := object{
			"status": status.Phase, "input": status.Input, "result": status.Result, "values_withheld": status.ValuesWithheld,
			"progress": status.Progress, "log": describeEntries(status.Log), "waiting": describeEntries(status.Waiting),
		}
		if status.Err != nil {
			reply["failure"] = describeFailure(status.Err)
		}
		return reply, err
	}
	return nil, troupe.Errorf(codes.Unimplemented, "unknown operation %q", c.Op)
}

func listRuns(ctx context.Context, client *troupe.Client, c command) (object, error) {
	var phases []workflow.Phase
	if c.Status != "" {
		phases = append(phases, workflow.Phase(c.Status))
	}
	runs := []object{}
	for run, err := range scriptedWorkflow(c.Type).ListRuns(ctx, client, phases...) {
		if err != nil {
			return nil, err
		}
		described := object{"run": run.ID, "status": run.Phase}
		if run.Err != nil {
			described["failure"] = describeFailure(run.Err)
		}
		runs = append(runs, described)
	}
	return object{"runs": runs}, nil
}

func describeEntries(entries []workflow.Entry) []object {
	described := []object{}
	for _, e := range entries {
		described = append(described, object{"kind": e.Kind, "name": e.Name})
	}
	return described
}
