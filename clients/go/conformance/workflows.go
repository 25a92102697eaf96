package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

// flowScript is the input of the hosted workflow.
type flowScript struct {
	Do, Undo, Finally []instruction
	Recover           bool
}

type instruction struct {
	Op, Name         string
	Version          *int
	Arg              object
	Pad, Times, Size int
	Ms               int64
	TimeoutMs        *int64 `json:"timeout_ms"`
	Then             []instruction
	Input            json.RawMessage
}

// action is the argument of the step.
type action struct {
	Tag, Hold, Outage string
	Throttle          []rateLimit
	Fail              bool
	Size              *int
}

type rateLimit struct {
	Name      string
	PerSecond float64 `json:"per_second"`
}

func throttle[S any](ctx context.Context, turn *troupe.Turn[S], limits []rateLimit) error {
	for _, limit := range limits {
		if err := turn.Throttle(ctx, limit.Name, limit.PerSecond); err != nil {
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

func (d *driver) hostWorkflow(ctx context.Context, client *troupe.Client, c command) (*troupe.Worker, error) {
	steps := workflow.NewSteps(c.Type + "-steps")
	steps.Retry = c.retryPolicy()
	workflow.NewStep[action, string](steps.Name, "act").Handle(steps,
		func(ctx context.Context, turn *workflow.StepTurn, a action) (string, error) {
			if err := throttle(ctx, turn, a.Throttle); err != nil {
				return "", err
			}
			d.emit(c, startedEvent(turn, a.Tag))
			return a.run(ctx, client)
		})
	scripted := scriptedWorkflow(c.Type)
	hosted := scripted.DefineWith(workflow.Options{Keep: millis(c.KeepMs)},
		func(flow *workflow.Flow, input json.RawMessage) (json.RawMessage, error) {
			i := interpreter{
				workflow: scripted, act: workflow.NewStep[object, string](steps.Name, "act"), flow: flow,
				version: c.codeVersion(), outputs: []any{},
			}
			return i.runScript(decode[flowScript](input))
		})
	return client.Host(ctx, steps, hosted)
}

func (a action) run(ctx context.Context, client *troupe.Client) (string, error) {
	if a.Hold != "" {
		if err := awaitDeletion(ctx, client, a.Hold); err != nil {
			return "", err
		}
	}
	if err := (script{Outage: a.Outage}).checkOutage(ctx, client); err != nil {
		return "", err
	}
	switch {
	case a.Fail:
		return "", troupe.DoNotRetry(errRefused)
	case a.Size != nil:
		return strings.Repeat("x", *a.Size), nil
	}
	return a.Tag, nil
}

// interpreter runs a script in one replay.
type interpreter struct {
	workflow workflow.Workflow[json.RawMessage, json.RawMessage]
	act      workflow.Step[object, string]
	flow     *workflow.Flow
	version  int
	outputs  []any
}

func (i *interpreter) runScript(s flowScript) (result json.RawMessage, err error) {
	defer func() {
		if finalErr := i.runAll(s.Finally); finalErr != nil {
			err = finalErr
		}
	}()
	if err := i.runAll(s.Do); err != nil {
		if coded := (*troupe.Error)(nil); !errors.As(err, &coded) {
			return nil, err
		}
		i.output(describeFailure(err))
		if undoErr := i.runAll(s.Undo); undoErr != nil {
			return nil, undoErr
		}
		if !s.Recover {
			return nil, err
		}
	}
	return json.Marshal(i.outputs)
}

func (i *interpreter) output(value any) { i.outputs = append(i.outputs, value) }

func (i *interpreter) runAll(instructions []instruction) error {
	for _, next := range instructions {
		if next.Version != nil && *next.Version != i.version {
			continue
		}
		if err := i.run(next); err != nil {
			return err
		}
	}
	return nil
}

func (i *interpreter) run(in instruction) (err error) {
	var output any
	switch in.Op {
	case "call":
		output, err = i.act.Call(i.flow, in.argument())
	case "fan":
		output, err = i.fanOut(in)
	case "spawn":
		_, err = i.act.Start(i.flow, in.argument())
		return err
	case "signal":
		if signal := workflow.NewSignal[json.RawMessage](in.Name); in.TimeoutMs == nil {
			output, err = signal.Wait(i.flow)
		} else {
			output, _, err = signal.WaitWithin(i.flow, millis(*in.TimeoutMs))
		}
	case "sleep":
		return i.flow.Sleep(millis(in.Ms))
	case "time":
		output = i.flow.Time().UnixMilli()
	case "changed":
		changed := i.flow.Changed(in.Name)
		if i.output(changed); changed {
			return i.runAll(in.Then)
		}
		return nil
	case "restart":
		_, err = i.workflow.Restart(in.Input)
	case "text":
		output = strings.Repeat("x", in.Size)
	case "fail":
		err = errRefused
	case "throw":
		panic("bug")
	default:
		err = fmt.Errorf("unknown instruction %q", in.Op)
	}
	if err == nil {
		i.output(output)
	}
	return err
}

func (in instruction) argument() object {
	arg := object{}
	if maps.Copy(arg, in.Arg); in.Pad > 0 {
		arg["padding"] = strings.Repeat("x", in.Pad)
	}
	return arg
}

func (i *interpreter) fanOut(in instruction) (_ []string, err error) {
	arg, handles := in.argument(), make([]*workflow.Handle[string], in.Times)
	for n := range handles {
		if handles[n], err = i.act.Start(i.flow, arg); err != nil {
			return nil, err
		}
	}
	results := make([]string, in.Times)
	for n, handle := range handles {
		if results[n], err = handle.Wait(); err != nil {
			return nil, err
		}
	}
	return results, nil
}

func describeFailure(err error) object {
	described := describe(err)
	return object{"code": described["code"], "message": described["message"]}
}

func callWorkflow(ctx context.Context, client *troupe.Client, c command) (object, error) {
	run := scriptedWorkflow(c.Type).Run(client, c.Run)
	switch c.Op {
	case "flow_start":
		return nil, run.Start(ctx, c.Input)
	case "flow_signal":
		return nil, run.Signal(ctx, c.Name, c.Value)
	case "flow_cancel":
		return nil, run.Cancel(ctx)
	case "flow_result":
		result, err := run.Result(ctx)
		return object{"result": result}, err
	case "flow_status":
		status, err := run.Status(ctx)
		reply := object{
			"status": status.Phase, "input": status.Input, "result": status.Result, "values_withheld": status.ValuesWithheld,
			"log": describeEntries(status.Log), "waiting": describeEntries(status.Waiting),
		}
		if status.Err != nil {
			reply["failure"] = describeFailure(status.Err)
		}
		return reply, err
	}
	return nil, troupe.Errorf(codes.Unimplemented, "unknown operation %q", c.Op)
}

func describeEntries(entries []workflow.Entry) []object {
	described := []object{}
	for _, e := range entries {
		described = append(described, object{"kind": e.Kind, "name": e.Name})
	}
	return described
}
