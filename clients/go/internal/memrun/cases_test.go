package memrun

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// step is one line of a case. The file describes its fields.
type step struct {
	At       int64
	Message  string
	Argument json.RawMessage
	Outcome  *struct {
		Entry uint32
		Reply json.RawMessage
		Error string
	}
	Commands []json.RawMessage
	Seen     *uint32
	More     bool

	observed
	Status *string
	Replay *bool
	Due    *int64
	Unread *int
}

// observed is what is checked after every step.
type observed struct {
	Answer                string
	Finished              []string
	Requests, Withdrawals []uint32
}

func TestSharedCases(t *testing.T) {
	text, err := os.ReadFile("../../../conformance/workflow_cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		About []string
		Cases map[string][]step
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&file); err != nil || len(file.Cases) == 0 {
		t.Fatal("cannot read the cases:", err)
	}
	for name, steps := range file.Cases {
		t.Run(name, func(t *testing.T) {
			run := New("order:1", 60_000)
			for _, s := range steps {
				s.check(t, run, s.apply(t, run))
			}
		})
	}
}

func (s step) apply(t *testing.T, run *Run) (got observed) {
	known := map[*outcome]bool{}
	for _, o := range run.outcomes {
		known[o] = true
	}
	switch {
	case s.Message != "":
		if taken, err := run.Receive(s.Message, string(s.Argument), s.At); err != nil {
			got.Answer = code.Code(status.Code(err)).String()
		} else if !taken {
			got.Answer = "dropped"
		}
	case s.Outcome != nil:
		var failure *actorv1.Run_Error
		if s.Outcome.Error != "" {
			failure = &actorv1.Run_Error{Code: code.Code_value[s.Outcome.Error]}
		}
		run.Answer(Call{run.epoch, s.Outcome.Entry}, string(s.Outcome.Reply), failure, s.At)
	case s.Commands != nil:
		seen := uint32(len(run.outcomes))
		if s.Seen != nil {
			seen = *s.Seen
		}
		run.Apply(s.replayResult(t), seen, s.At)
	default:
		run.Advance(s.At)
	}
	for _, o := range run.outcomes {
		if !known[o] {
			got.Finished = append(got.Finished, fmt.Sprintf("%d at %d: %s", o.Entry, o.TimeMs, describe(o)))
		}
	}
	effects := run.TakeEffects()
	for _, request := range effects.Requests {
		got.Requests = append(got.Requests, request.Entry)
	}
	for _, withdrawal := range effects.Withdrawals {
		got.Withdrawals = append(got.Withdrawals, withdrawal.Entry)
	}
	return got
}

func (s step) replayResult(t *testing.T) *actorv1.InvocationResult_Turn {
	result := &actorv1.InvocationResult_Turn{MoreCommands: s.More}
	for _, text := range s.Commands {
		command := new(actorv1.RunCommand)
		if err := protojson.Unmarshal(text, command); err != nil {
			t.Fatal(err)
		}
		result.Commands = append(result.Commands, command)
	}
	return result
}

func describe(o *outcome) string {
	switch {
	case o.Cancellation != 0:
		return fmt.Sprint("cancellation ", o.Cancellation)
	case o.Error != nil:
		return code.Code(o.Error.Code).String()
	case o.TimedOut:
		return "timed out"
	case o.Json == "":
		return "slept"
	}
	return o.Json
}

func (s step) check(t *testing.T, run *Run, got observed) {
	if !reflect.DeepEqual(got, s.observed) {
		t.Fatalf("at %d: got %+v, want %+v", s.At, got, s.observed)
	}
	status := "DELETED"
	if run.Exists() {
		status = run.status.String()
	}
	checkIfPresent(t, s.At, "status", status, s.Status)
	checkIfPresent(t, s.At, "replay", run.NeedsReplay(), s.Replay)
	checkIfPresent(t, s.At, "due", run.DueMs(), s.Due)
	checkIfPresent(t, s.At, "unread", len(run.unread), s.Unread)
}

func checkIfPresent[T comparable](t *testing.T, at int64, name string, got T, want *T) {
	if want != nil && got != *want {
		t.Fatalf("at %d: %s is %v, want %v", at, name, got, *want)
	}
}
