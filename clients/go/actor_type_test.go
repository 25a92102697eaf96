package troupe

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

type tally struct{ N int64 }

// tallyType's methods add to the state before they do what their name says.
func tallyType(durable bool) *ActorType[tally] {
	t := &ActorType[tally]{Name: "tally", Durable: durable}
	add := func(method string, then func(*Turn[tally]) error, options ...MethodOption) {
		Handle(t, method, func(_ context.Context, turn *Turn[tally], n int64) (int64, error) {
			turn.State.N += n
			return turn.State.N, then(turn)
		}, options...)
	}
	add("add", func(*Turn[tally]) error { return nil })
	add("peek", func(*Turn[tally]) error { return nil }, ReadOnly)
	add("fail", func(*Turn[tally]) error { return Errorf(codes.Aborted, "no \xff") })
	add("panic", func(*Turn[tally]) error { panic("oops") })
	add("clear", func(turn *Turn[tally]) error { turn.DeleteState(); return nil })
	add("flood", func(turn *Turn[tally]) error { turn.Send("a:1", "m", strings.Repeat("x", 2<<20)); return nil })
	return t
}

// invoke takes turns of the form "METHOD JSON [MESSAGE_ID]".
func invoke(i instance, state string, turns ...string) *actorv1.InvocationResult {
	invocation := &actorv1.Invocation{Actor: "tally:1", StateJson: state, SchemaVersion: 1}
	for _, turn := range turns {
		words := append(strings.Fields(turn), "")
		invocation.Turns = append(invocation.Turns, &actorv1.Invocation_Turn{Method: words[0], Json: words[1], MessageId: words[2]})
	}
	result := &actorv1.InvocationResult{}
	// Like a node, this sends the turns again that a slow machine has left out.
	for turns := invocation.Turns; len(result.Turns) < len(turns); {
		invocation.Turns = turns[len(result.Turns):]
		run := &invocationRun{invocation: invocation, logger: slog.New(slog.DiscardHandler)}
		run.sendPartial = func(partial *actorv1.InvocationResult) { result.Turns = append(result.Turns, partial.Turns...) }
		run.run(context.Background(), i)
		proto.Merge(result, run.finalResult())
		for _, turn := range result.Turns {
			if turn.StateJson != "" || turn.DeletesState {
				invocation.StateJson = turn.StateJson
			}
		}
		if run.stateError != "" || time.Since(run.started) < resultBudgetTime {
			break
		}
	}
	return result
}

func TestFailedTurnsAreRolledBack(t *testing.T) {
	for turn, code := range map[string]codes.Code{
		"fail 5": codes.Aborted, "panic 5": codes.Internal, "flood 5": codes.OutOfRange, "peek 5": codes.FailedPrecondition,
		"add {": codes.InvalidArgument, "add 1}": codes.InvalidArgument, "other 5": codes.Unimplemented,
	} {
		got := invoke(tallyType(true).newInstance(), `{"N":9007199254740993}`, turn, "add 2").Turns
		if codes.Code(got[0].Code) != code || got[0].StateJson != "" || got[1].StateJson != `{"N":9007199254740995}` {
			t.Errorf("%s: %.200v", turn, got)
		}
	}
}

func TestInvocationStopsAfterAFailedInboxMessage(t *testing.T) {
	if got := invoke(tallyType(true).newInstance(), "", "fail 1 id", "add 1").Turns; len(got) != 1 || got[0].Error != "no ?" {
		t.Fatal(got)
	}
}

func TestDurableStateComesFromTheInvocation(t *testing.T) {
	i := tallyType(true).newInstance()
	invoke(i, "", "add 100")
	got := invoke(i, `{ "N": 1 }`, "peek 0", "clear 0", "add 3").Turns
	if got[0].ReplyJson != "1" || got[0].StateJson != "" || !got[1].DeletesState || got[2].ReplyJson != "3" {
		t.Fatal(got)
	}
}

func TestVirtualStateStaysInTheInstance(t *testing.T) {
	i := tallyType(false).newInstance()
	invoke(i, "", "add 100")
	got := invoke(i, "", "add 1", "clear 0").Turns
	if got[0].ReplyJson != "101" || got[0].StateJson != "" || codes.Code(got[1].Code) != codes.FailedPrecondition {
		t.Fatal(got)
	}
}

func TestOldStateIsMigratedOrSuspendsTheActor(t *testing.T) {
	actorType := tallyType(true)
	actorType.SchemaVersion = 2
	if got := invoke(actorType.newInstance(), "41", "add 1"); got.StateError == "" || len(got.Turns) > 0 {
		t.Error(got)
	}
	actorType.Migrate = func(_ uint32, old json.RawMessage) (state tally, err error) {
		err = json.Unmarshal(old, &state.N)
		return state, err
	}
	if got := invoke(actorType.newInstance(), "41", "add 1"); got.Turns[0].StateJson != `{"N":42}` {
		t.Error(got)
	}
}

func TestStateWithAnUnknownFieldIsLeftToAnotherWorker(t *testing.T) {
	const state = `{"N":1,"Label":"kept"}`
	actorType := tallyType(true)
	for _, actorType.SchemaVersion = range []uint32{1, 2} {
		got := invoke(actorType.newInstance(), state, "add 1")
		if !strings.Contains(got.StateError, `"Label"`) || !strings.Contains(got.StateError, "Migrate") || len(got.Turns) > 0 {
			t.Error(got)
		}
	}
	nested := &ActorType[map[string][]tally]{Name: "tally", Durable: true}
	if got := invoke(nested.newInstance(), `{"a":[`+state+`]}`, "add 1"); got.StateError == "" {
		t.Error(got)
	}
	actorType.Migrate = func(_ uint32, old json.RawMessage) (state tally, err error) {
		err = json.Unmarshal(old, &state)
		return state, err
	}
	if got := invoke(actorType.newInstance(), state, "add 1"); got.Turns[0].StateJson != `{"N":2}` {
		t.Error(got)
	}
}
