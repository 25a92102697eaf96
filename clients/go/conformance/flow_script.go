package main

// This file interprets the script that is the input of the hosted workflow.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

type flowScript struct {
	Do, Undo, Finally []instruction
	Recover           bool
}

type instruction struct {
	Op, Name, Step, ID, Tag string
	As, Handle              string
	Of                      []string
	Version                 *int
	Arg                     object
	Pad, Times, Size        int
	Ms                      int64
	TimeoutMs               *int64 `json:"timeout_ms"`
	WithinMs                int64  `json:"within_ms"`
	Then, Do                []instruction
	Input, Value            json.RawMessage
}

// scriptHandle is a handle of any type.
type scriptHandle struct {
	workflow.Awaitable
	wait   func() (any, error)
	detach func()
	// A sleep has none.
	hasOutput bool
}

func wrap[Result any](handle *workflow.Handle[Result], err error) (scriptHandle, error) {
	if err != nil {
		return scriptHandle{}, err
	}
	wait := func() (any, error) {
		result, err := handle.Wait()
		if errors.Is(err, workflow.ErrTimedOut) {
			return nil, nil
		}
		return result, err
	}
	_, isSleep := any(handle).(*workflow.Handle[troupe.None])
	return scriptHandle{handle, wait, handle.Detach, !isSleep}, nil
}

type interpreter struct {
	driver *driver
	// The command that hosts the workflow.
	host    command
	flow    *workflow.Flow
	handles map[string]scriptHandle
	outputs []any
}

func newInterpreter(d *driver, host command, flow *workflow.Flow) *interpreter {
	return &interpreter{driver: d, host: host, flow: flow, handles: map[string]scriptHandle{}, outputs: []any{}}
}

func (i *interpreter) runScript(s flowScript) (result json.RawMessage, err error) {
	defer func() {
		if finalErr := i.runAll(s.Finally); finalErr != nil {
			err = finalErr
		}
	}()
	if err := i.runAll(s.Do); err != nil {
		if !i.catch(err) {
			return nil, err
		}
		if undoErr := i.runAll(s.Undo); undoErr != nil {
			return nil, undoErr
		}
		if !s.Recover {
			return nil, err
		}
	}
	return json.Marshal(i.outputs)
}

// catch outputs the error if it has the SDK's type.
func (i *interpreter) catch(err error) bool {
	coded := (*troupe.Error)(nil)
	if errors.As(err, &coded) {
		i.outputs = append(i.outputs, describeFailure(err))
	}
	return coded != nil
}

func (i *interpreter) output(value any, err error) error {
	if err == nil {
		i.outputs = append(i.outputs, value)
	}
	return err
}

func (i *interpreter) runAll(instructions []instruction) error {
	for _, next := range instructions {
		if next.Version != nil && *next.Version != i.host.codeVersion() {
			continue
		}
		if err := i.run(next); err != nil {
			return err
		}
	}
	return nil
}

func (i *interpreter) run(in instruction) error {
	switch in.Op {
	case "call", "child", "signal", "sleep":
		handle, err := i.start(in)
		if i.handles[in.As] = handle; err != nil || in.As != "" {
			return err
		}
		return i.await(handle)
	case "get":
		return i.await(i.handles[in.Handle])
	case "first":
		return i.output(i.first(in.Of))
	case "all":
		return i.output(i.all(in.Of))
	case "detach":
		i.handles[in.Handle].detach()
	case "fan":
		return i.output(i.fanOut(in))
	case "spawn":
		_, err := i.start(in)
		return err
	case "collect":
		return i.output(i.collect(in))
	case "try":
		if err := i.runAll(in.Do); !i.catch(err) {
			return err
		}
	case "time":
		return i.output(i.flow.Time().UnixMilli(), nil)
	case "changed":
		changed := i.flow.Changed(in.Name)
		if i.outputs = append(i.outputs, changed); changed {
			return i.runAll(in.Then)
		}
	case "progress":
		i.flow.SetProgress(in.Value)
	case "log":
		i.driver.emit(i.host, object{"step": "logged", "tag": in.Tag, "replaying": i.flow.Replaying()})
	case "restart":
		_, err := scriptedWorkflow(i.host.Type).Restart(in.Input)
		return err
	case "text":
		return i.output(strings.Repeat("x", in.Size), nil)
	case "fail":
		return errRefused
	case "throw":
		panic("bug")
	default:
		return fmt.Errorf("unknown instruction %q", in.Op)
	}
	return nil
}

func (i *interpreter) start(in instruction) (scriptHandle, error) {
	switch signal := workflow.NewSignal[json.RawMessage](in.Name); {
	case in.Op == "child":
		return wrap(scriptedWorkflow(i.host.Type).StartWithID(i.flow, in.ID, in.Input))
	case in.Op == "sleep":
		return wrap(i.flow.After(millis(in.Ms)), nil)
	case in.Op == "signal" && in.TimeoutMs != nil:
		return wrap(signal.ExpectWithin(i.flow, millis(*in.TimeoutMs)), nil)
	case in.Op == "signal":
		return wrap(signal.Expect(i.flow), nil)
	}
	arg := object{}
	if maps.Copy(arg, in.Arg); in.Pad > 0 {
		arg["padding"] = strings.Repeat("x", in.Pad)
	}
	return wrap(scriptedStep[object](i.host, cmp.Or(in.Step, "act")).Start(i.flow, arg))
}

func (i *interpreter) await(handle scriptHandle) error {
	value, err := handle.wait()
	if !handle.hasOutput {
		return err
	}
	return i.output(value, err)
}

func (i *interpreter) labelled(labels []string) (handles []scriptHandle, awaitables []workflow.Awaitable) {
	for _, label := range labels {
		handles, awaitables = append(handles, i.handles[label]), append(awaitables, i.handles[label].Awaitable)
	}
	return handles, awaitables
}

func (i *interpreter) first(labels []string) (string, error) {
	_, awaitables := i.labelled(labels)
	winner, err := i.flow.First(awaitables...)
	if err != nil {
		return "", err
	}
	return labels[slices.Index(awaitables, winner)], nil
}

func (i *interpreter) all(labels []string) ([]any, error) {
	handles, awaitables := i.labelled(labels)
	if err := i.flow.All(awaitables...); err != nil {
		return nil, err
	}
	return waitInOrder(handles)
}

func (i *interpreter) fanOut(in instruction) (_ []any, err error) {
	handles := make([]scriptHandle, in.Times)
	for n := range handles {
		if handles[n], err = i.start(in); err != nil {
			return nil, err
		}
	}
	return waitInOrder(handles)
}

func waitInOrder(handles []scriptHandle) (_ []any, err error) {
	results := make([]any, len(handles))
	for n, handle := range handles {
		if results[n], err = handle.wait(); err != nil {
			return nil, err
		}
	}
	return results, nil
}

func (i *interpreter) collect(in instruction) ([]json.RawMessage, error) {
	values, deadline := []json.RawMessage{}, i.flow.Time().Add(millis(in.WithinMs))
	for {
		value, received, err := workflow.NewSignal[json.RawMessage](in.Name).WaitWithin(i.flow, deadline.Sub(i.flow.Time()))
		if !received {
			return values, err
		}
		values = append(values, value)
	}
}
