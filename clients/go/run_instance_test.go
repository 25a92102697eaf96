package troupe

import (
	"context"
	"testing"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

// fakeExecution reports its run's ID when it is closed. It refuses a history with entries.
type fakeExecution struct {
	id     string
	closed chan string
}

func (e fakeExecution) Replay(_ context.Context, history *actorv1.RunHistory) (*turnResult, error) {
	if len(history.Entries) > 0 {
		return nil, &failures.Mismatch{Reason: "other code"}
	}
	return &turnResult{}, nil
}

func (e fakeExecution) Close() { e.closed <- e.id }

func TestFunctionOfARunEndsWithItsInstance(t *testing.T) {
	c, streams := fakeHost(t)
	closed := make(chan string, 9)
	prepare := func(id string) runs.Execution { return fakeExecution{id, closed} }
	must(c.Host(t.Context(), &workflowType{runs.Workflow{Name: "a", Keep: time.Hour, Prepare: prepare}}))
	h := next(t, streams)
	replay := func(instance uint64, actor string, history *actorv1.RunHistory) *actorv1.InvocationResult {
		h.stream.SendMsg(&actorv1.HostResponse{Invocations: []*actorv1.Invocation{
			{Instance: instance, Actor: actor, History: history, Turns: []*actorv1.Invocation_Turn{turnOf("replay")}},
		}})
		return h.wholeResult(t)
	}
	expectClosed := func(want string) {
		t.Helper()
		if got := next(t, closed); got != want || len(closed) > 0 {
			t.Fatalf("%q and %d more have ended, want %q", got, len(closed), want)
		}
	}
	whole := &actorv1.RunHistory{Beginning: &actorv1.RunHistory_Beginning{}}
	replay(1, "a:dropped", whole)
	replay(2, "a:kept", whole)
	if got := replay(2, "a:kept", &actorv1.RunHistory{}); got.Turns[0].Code != 0 {
		t.Fatal(got)
	}
	if got := replay(3, "a:unknown", &actorv1.RunHistory{}); got.Turns[0].Code == 0 {
		t.Fatal(got)
	}
	h.stream.SendMsg(&actorv1.HostResponse{Passivated: []uint64{1}})
	expectClosed("dropped")

	whole.Entries = []*actorv1.RunHistory_Entry{{}}
	if got := replay(2, "a:kept", whole); got.StateError != "other code" || len(got.Turns) > 0 {
		t.Fatal(got)
	}
	expectClosed("kept")
	h.end <- nil
	expectClosed("kept")
}
