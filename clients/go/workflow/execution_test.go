package workflow

// These tests play the node, for the rules that the test kit cannot show: it keeps no instance, and has no retry.

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

type (
	history = actorv1.RunHistory
	logged  = actorv1.RunHistory_Entry
	outcome = actorv1.RunHistory_Outcome
)

var pay = NewStep[string, string]("shop", "pay")

func loggedPay(person string) *logged {
	return &logged{Kind: actorv1.Run_Entry_CALL, Name: pay.Name(), ArgumentHash: hashArgument(`"`+person+`"`, "")}
}

func failed(entry uint32) *outcome {
	return &outcome{Entry: entry, Error: &actorv1.Run_Error{Code: int32(codes.NotFound)}}
}

func begin(t testing.TB, f func(*Flow) error, h *history) (*replayer, *actorv1.InvocationResult_Turn, error) {
	r := newReplayer("1", func(flow *Flow, _ *actorv1.RunHistory_Beginning) (string, error) { return "null", f(flow) })
	t.Cleanup(r.Close)
	h.Beginning = &actorv1.RunHistory_Beginning{TimeMs: 1000}
	turn, err := r.Replay(t.Context(), h)
	return r, turn, err
}

func expectEqual(t testing.TB, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestFunctionRunsOnceWhileItsInstanceLives(t *testing.T) {
	calls := 0
	r, turn, err := begin(t, func(flow *Flow) (err error) {
		for ; err == nil && calls < 2000; calls++ {
			_, err = pay.Call(flow, "")
		}
		return err
	}, &history{})
	for entry := range uint32(2000) {
		expectEqual(t, []any{err, len(turn.Commands), turn.Commands[0].GetMake().Entry}, []any{nil, 1, entry})
		turn, err = r.Replay(t.Context(), &history{Outcomes: []*outcome{{Entry: entry, Json: `""`}}})
	}
	expectEqual(t, []any{err, turn.Commands[0].GetReturnJson(), calls}, []any{nil, "null", 2000})
}

func TestCloseEndsAParkedFunctionWhateverItDefers(t *testing.T) {
	ended, continued := make(chan struct{}), false
	r, _, _ := begin(t, func(flow *Flow) error {
		defer close(ended)
		defer func() { panic("deferred") }()
		defer func() { _, _ = pay.Call(flow, "deferred"); continued = true }()
		_, err := pay.Call(flow, "")
		continued = true
		return err
	}, &history{})
	r.Close()
	<-ended
	expectEqual(t, []any{continued, len(r.commands.queued)}, []any{false, 0})
}

func TestOnlyArgumentsThatHaveSwappedPlacesAreAMismatch(t *testing.T) {
	for _, c := range []struct {
		log, calls string
		swapped    bool
	}{
		{"ab", "abc", false}, {"ab", "xy", false}, {"ab", "aba", false}, {"ab", "bb", false}, {"aa", "ax", false},
		{"ab", "ba", true}, {"ab", "xa", true}, {"ab", "bx", true}, {"ab", "xya", true},
	} {
		h := &history{}
		for _, person := range c.log {
			h.Entries = append(h.Entries, loggedPay(string(person)))
		}
		_, _, err := begin(t, func(flow *Flow) error {
			for _, person := range c.calls {
				_, _ = pay.Start(flow, string(person))
			}
			return nil
		}, h)
		var mismatch *failures.Mismatch
		if errors.As(err, &mismatch) != c.swapped || (err != nil && !c.swapped) {
			t.Errorf("the log %s and the calls %s give %v", c.log, c.calls, err)
		}
	}
}

func TestHashIgnoresOnlyTheOrderOfKeys(t *testing.T) {
	hash := hashArgument(`{"a":1,"b":[{"c":2,"d":3}]}`, "")
	expectEqual(t, hashArgument(`{"b":[{"d":3,"c":2}],"a":1}`, ""), hash)
	expectEqual(t, hashArgument(`{"a":1,"b":[{"c":3,"d":2}]}`, "") == hash, false)
	expectEqual(t, hashArgument("9007199254740993", "") == hashArgument("9007199254740992", ""), false)
	expectEqual(t, hashArgument("1", "a") == hashArgument("1", "b"), false)
	expectEqual(t, hash, uint64(4182520231430922580)) // The message IDs of stored runs depend on it.
}

func TestFanOutIsSplitIntoTurnsAndPausedMeanwhile(t *testing.T) {
	for _, c := range []struct {
		count, size int
		want        string
	}{{601, 1, "[300 300 2]"}, {5, 200_000, "[2 2 2]"}} {
		started := 0
		r, turn, err := begin(t, func(flow *Flow) error {
			for ; started < c.count; started++ {
				handle, _ := pay.Start(flow, strings.Repeat("x", c.size))
				handle.Detach()
			}
			return nil
		}, &history{})
		expectEqual(t, started, len(turn.Commands))
		sizes := []int{len(turn.Commands)}
		for err == nil && turn.MoreCommands {
			turn, err = r.Replay(t.Context(), &history{})
			sizes = append(sizes, len(turn.Commands))
		}
		expectEqual(t, []any{fmt.Sprint(sizes), err}, []any{c.want, nil})
	}
}

func TestUnsentCallIsSentAgain(t *testing.T) {
	unsent := loggedPay("b")
	unsent.Unsent = true
	_, turn, err := begin(t, func(flow *Flow) error {
		for _, person := range []string{"a", "b", "c"} {
			_, _ = pay.Start(flow, person)
		}
		return nil
	}, &history{Entries: []*logged{loggedPay("a"), unsent, loggedPay("c")}})
	resent := turn.Commands[0].GetMake()
	expectEqual(t, []any{err, len(turn.Commands), resent.Entry, resent.ArgumentJson, resent.ArgumentHash},
		[]any{nil, 1, uint32(1), `"b"`, unsent.ArgumentHash})
}

func TestFailureNamesTheCallsThatARetryCanRepeat(t *testing.T) {
	startPay := func(flow *Flow) *Handle[string] { handle, _ := pay.Start(flow, "a"); return handle }
	callPay := func(flow *Flow) error { _, err := pay.Call(flow, "a"); return err }
	// Each function makes three calls, which all fail.
	for name, c := range map[string]struct {
		function func(*Flow) error
		want     string
	}{
		"all": {func(f *Flow) error { return f.All(startPay(f), startPay(f), startPay(f)) }, "[0 1 2] false"},
		"forgotten and detached": {func(f *Flow) error {
			startPay(f)
			startPay(f).Detach()
			return fmt.Errorf("wrapped: %w", callPay(f))
		}, "[0 2] false"},
		"tolerated all":   {func(f *Flow) error { _ = f.All(startPay(f), startPay(f)); return callPay(f) }, "[2] false"},
		"tolerated first": {func(f *Flow) error { _, _ = f.First(startPay(f), startPay(f)); return callPay(f) }, "[2] false"},
		"compensated": {func(f *Flow) error {
			err := callPay(f)
			_, _ = callPay(f), callPay(f)
			return err
		}, "[0] true"},
		"failed compensation": {func(f *Flow) error { return errors.Join(callPay(f), callPay(f), callPay(f)) }, "[2] false"},
		"own error": {func(f *Flow) error {
			_, _, _ = callPay(f), callPay(f), callPay(f)
			return troupe.Errorf(codes.Aborted, "own")
		}, "[] false"},
	} {
		_, turn, err := begin(t, c.function, &history{
			Entries: []*logged{loggedPay("a"), loggedPay("a"), loggedPay("a")}, Outcomes: []*outcome{failed(0), failed(1), failed(2)},
		})
		fail := turn.GetCommands()[0].GetFail()
		expectEqual(t, []any{name, err, fmt.Sprint(fail.Unhandled, fail.MadeLaterEntries)}, []any{name, nil, c.want})
	}
}

func TestRunOfRelease07GetsItsCancellationWhereItHadIt(t *testing.T) {
	old := func(raisedAtCall bool) *logged {
		return &logged{Kind: actorv1.Run_Entry_CALL, Name: pay.Name(), Converted: true, RaisedAtCall: raisedAtCall}
	}
	cancelled := &outcome{Entry: 1, Error: &actorv1.Run_Error{Code: int32(codes.Canceled)}, Cancellation: 1, Converted: true}
	_, turn, err := begin(t, func(flow *Flow) (err error) {
		for i := 0; i < 5 && err == nil; i++ {
			_, err = pay.Start(flow, "a")
		}
		flow.SetProgress(json.RawMessage(fmt.Sprint(err == ErrCancelled)))
		return nil // The first call is still open, and counts as detached.
	}, &history{Entries: []*logged{old(false), old(true)}, Outcomes: []*outcome{cancelled}})
	expectEqual(t, []any{err, turn.Commands[0].GetProgressJson(), turn.Commands[1].GetReturnJson()}, []any{nil, "true", "null"})
}
