package troupetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
)

func TestClockStopsAtEachTick(t *testing.T) {
	ticks := make(chan time.Time, 100)
	f := fixture{t, troupetest.InProcess(t)}
	f.hostBoth(scripts{
		"set":  effect(func(turn *turn) { accounts.run.RemindCron(turn, "r", "@daily", "Asia/Tokyo", "tick") }),
		"tick": effect(func(turn *turn) { ticks <- turn.Now }),
	})
	start := f.Now()
	f.expect(0, "account:a", "run", "set")
	f.Advance(30 * 24 * time.Hour)
	f.equal([]any{len(ticks), f.Now().Sub(start)}, []any{30, 30 * 24 * time.Hour})
	for range 30 {
		f.equal((<-ticks).UTC().Format(time.TimeOnly), "15:00:00")
	}
}

func TestKitIgnoresTheCaOfARealCluster(t *testing.T) {
	t.Setenv("TROUPE_TLS_CA", "/no/such/file")
	f := fixture{t, troupetest.InProcess(t, newType("account", nil))}
	f.expect(0, "account:a", "get", nil)
}

func TestOnlyAnUnchangedCronScheduleKeepsItsWaitingTick(t *testing.T) {
	for zone, ticks := range map[string]int{"": 1, "UTC": 1, "Asia/Tokyo": 0} {
		f := fixture{t, troupetest.InProcess(t)}
		f.hostBoth(scripts{
			"set":   effect(func(turn *turn) { accounts.run.RemindCron(turn, "r", "@hourly", "", "tick") }),
			"again": effect(func(turn *turn) { accounts.run.RemindCron(turn, "r", "@hourly", zone, "tick") }),
			"tick": func(_ context.Context, turn *turn) error {
				if turn.State.Balance++; turn.Now.UTC().Minute() == 0 {
					return troupe.RetryLater(time.Minute, nil)
				}
				return nil
			},
		})
		f.expect(0, "account:a", "run", "set")
		f.Advance(f.Reminders("account:a")[0].Due.Sub(f.Now()))
		f.expect(0, "account:a", "run", "again")
		f.Advance(time.Minute)
		f.equal(f.state("a").Balance, ticks)
	}
}

func TestDefaultPolicyTriesFiveTimes(t *testing.T) {
	attempts := make(chan time.Time, 100)
	failing := newType("account", scripts{"fail": func(_ context.Context, turn *turn) error {
		attempts <- turn.Now
		return troupe.Errorf(codes.Unavailable, "down")
	}})
	failing.Retry = troupe.RetryPolicy{}
	f := fixture{t, troupetest.InProcess(t, failing)}
	start := f.Now()
	f.equal(accounts.run.Tell(t.Context(), f.Client(), "a", "fail"), nil)
	f.equal(accounts.add.Tell(t.Context(), f.Client(), "a", 1), nil)
	f.Advance(8499 * time.Millisecond)
	f.expect(0, "account:a", "get", nil)
	f.Advance(time.Millisecond)
	f.equal([]int{len(attempts), len(f.DeadLetters("account:a")), f.state("a").Balance}, []int{5, 1, 1})
	for _, ms := range []int64{0, 100, 500, 2100, 8500} {
		f.equal((<-attempts).Sub(start).Milliseconds(), ms)
	}
}

func TestUndecodableArgumentHasTheDefaultPolicy(t *testing.T) {
	patient := newType("account", nil)
	patient.Retry = troupe.RetryPolicy{MaxDuration: time.Hour}
	f := fixture{t, troupetest.InProcess(t, patient)}
	for _, arg := range []any{"one", 1} {
		f.equal(f.Client().Tell(t.Context(), "account:a", "add", arg), nil)
	}
	f.Advance(8500 * time.Millisecond)
	f.equal([]int{len(f.DeadLetters("account:a")), f.state("a").Balance}, []int{1, 1})
}

func TestTicksAreMergedWhileTheInboxWaits(t *testing.T) {
	missed := make(chan uint64, 100)
	f := fixture{t, troupetest.InProcess(t)}
	end := f.Now().Add(270 * time.Second)
	f.hostBoth(scripts{
		"set": effect(func(turn *turn) { accounts.run.RemindEvery(turn, "r", time.Minute, "tick") }),
		"tick": func(_ context.Context, turn *turn) error {
			if turn.Now.Before(end) {
				return troupe.RetryLater(end.Sub(turn.Now), nil)
			}
			missed <- turn.MissedTicks
			return nil
		},
	})
	f.expect(0, "account:a", "run", "set")
	f.Advance(5 * time.Minute)
	f.equal(len(missed), 2)
	f.equal([]uint64{<-missed, <-missed}, []uint64{0, 3})
}

func TestSentListsOnlySuccessfulTurns(t *testing.T) {
	local := troupetest.InProcess(t)
	f := fixture{t, local}
	send := func(turn *turn) {
		accounts.add.Send(turn, "b", 1)
		troupe.Request(turn, accounts.get, "b", none{}, accounts.replied, "get")
		caches.add.TellFrom(turn, "c", 2)
	}
	f.hostBoth(scripts{
		"send": effect(send),
		"fail": func(_ context.Context, turn *turn) error { send(turn); return errors.New("no") },
	})
	f.expectError(codes.Unknown, "APPLICATION", "account:a", "run", "fail")
	f.expect(0, "account:a", "run", "send")
	f.equal(local.Sent(), []troupetest.Message{
		{Kind: troupetest.Send, From: "account:a", To: "account:b", Method: "add", Arg: "1"},
		{Kind: troupetest.Request, From: "account:a", To: "account:b", Method: "get"},
		{Kind: troupetest.Tell, From: "account:a", To: "cache:c", Method: "add", Arg: "2"},
	})
}

func TestKeysNeedANode(t *testing.T) {
	_, err := troupetest.InProcess(t).Client().Get(t.Context(), "k")
	if codeOf(err) != codes.Unimplemented || !strings.Contains(err.Error(), "StartNode") {
		t.Fatal(err)
	}
}

func TestTooManyDeadLettersBlockTheInbox(t *testing.T) {
	failing := newType("account", scripts{"send": effect(func(turn *turn) {
		for range 205 {
			accounts.add.Send(turn, "b", -1)
		}
	})})
	failing.Retry = troupe.RetryPolicy{MaxAttempts: 1}
	f := fixture{t, troupetest.InProcess(t, failing)}
	for range 5 {
		f.expect(0, "account:a", "run", "send")
		f.Settle()
	}
	f.equal(accounts.add.Tell(t.Context(), f.Client(), "b", 1), nil)
	f.equal([]int{len(f.DeadLetters("account:b")), f.state("b").Balance}, []int{1024, 0})
}
