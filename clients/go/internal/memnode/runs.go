package memnode

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

// storedRun is the state that docs/internals/workflows.md specifies.
type storedRun struct {
	Workflow      int
	Status        string
	Input, Result json.RawMessage
	StartedMs     int64 `json:"started_ms"`
	EndedMs       int64 `json:"ended_ms"`
	Epoch         uint64
	Error         *storedError
	TurnError     string `json:"turn_error"`
	Log           []struct {
		Kind, Name string
		UntilMs    int64 `json:"until_ms"`
		DoneMs     int64 `json:"done_ms"`
		TimedOut   bool  `json:"timed_out"`
		Result     json.RawMessage
		Error      *storedError
	}
}

type storedError struct{ Code, Message string }

// GetRun fills the fields that the SDK reads.
func (s inspectService) GetRun(ctx context.Context, request *actorv1.GetRunRequest) (*actorv1.GetRunResponse, error) {
	actor, err := s.node.awaitStatus(ctx, request.Actor, request.WaitMs, func(actor *actorv1.ActorStatus) bool {
		response, err := reportRun(actor)
		return err != nil || runs.HasFinished(response.Run)
	})
	if err != nil {
		return nil, err
	}
	return reportRun(actor)
}

func reportRun(actor *actorv1.ActorStatus) (*actorv1.GetRunResponse, error) {
	// A run has no state until its first message has been handled.
	stored := storedRun{Status: "pending"}
	switch {
	case actor.State == nil && actor.Idle:
		return nil, status.Errorf(codes.NotFound,
			"there is no run %s: it has not been started, or has been deleted", actor.Actor)
	case actor.State != nil && (json.Unmarshal([]byte(actor.State.Json), &stored) != nil || stored.Workflow != 1):
		return nil, status.Errorf(codes.FailedPrecondition, "%s is an actor, but not the run of a workflow", actor.Actor)
	}
	response := &actorv1.GetRunResponse{Run: stored.wire(actor.Actor), FunctionError: stored.TurnError}
	if actor.Queued > 0 {
		response.FunctionError = cmp.Or(actor.LastError, stored.TurnError)
	} else if response.FunctionError == "" {
		// Without queued messages, the last error is that of a dead letter.
		response.DeadLetterError = actor.LastError
	}
	return response, nil
}

func (s *storedRun) wire(actor string) *actorv1.Run {
	run := &actorv1.Run{
		Actor: actor, Status: actorv1.Run_Status(actorv1.Run_Status_value[strings.ToUpper(s.Status)]),
		StartedMs: s.StartedMs, EndedMs: s.EndedMs, Epoch: s.Epoch,
		InputJson: string(s.Input), ResultJson: string(s.Result), Error: s.Error.wire(),
	}
	for _, e := range s.Log {
		run.Entries = append(run.Entries, &actorv1.Run_Entry{
			Kind: actorv1.Run_Entry_Kind(actorv1.Run_Entry_Kind_value[strings.ToUpper(e.Kind)]), Name: e.Name,
			UntilMs: e.UntilMs, DoneMs: e.DoneMs, TimedOut: e.TimedOut, ResultJson: string(e.Result), Error: e.Error.wire(),
		})
	}
	return run
}

func (e *storedError) wire() *actorv1.Run_Error {
	if e == nil {
		return nil
	}
	return &actorv1.Run_Error{Code: cmp.Or(code.Code_value[e.Code], int32(codes.Unknown)), Message: e.Message}
}
