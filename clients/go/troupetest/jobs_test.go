package troupetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

func TestAttempts(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		attempts := make(chan int, 9)
		f.hostBoth(scripts{"flaky": func(_ context.Context, turn *turn) error {
			attempts <- turn.Attempt
			switch runs.Add(1) {
			case 1:
				return troupe.RetryLater(time.Millisecond, nil)
			case 2, 3:
				return troupe.Errorf(codes.Unavailable, "down")
			}
			return nil
		}})
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "a", "flaky"), nil)
		f.advanceUntil(func() bool { return len(f.DeadLetters("account:a")) == 1 })
		f.Replay("account:a")
		f.expect(0, "account:a", "run", "flaky")
		for _, want := range []int{1, 1, 2, 1, 1} {
			f.equal(receive(f.T, attempts), want)
		}
	})
}

func TestActorDeletesItself(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{
			"remind": effect(func(turn *turn) { accounts.credit.RemindEvery(turn, "interest", time.Hour, 1) }),
			"delete": effect((*turn).DeleteActor),
			"close": effect(func(turn *turn) {
				turn.DeleteActor()
				turn.State.Balance++
				accounts.credit.Send(turn, "b", turn.State.Balance)
				accounts.credit.RemindEvery(turn, "late", time.Hour, 1)
			}),
		})
		f.expect(5, "account:a", "add", 5)
		f.expect(5, "account:a", "run", "remind")
		f.equal(accounts.add.Tell(f.Context(), f.Client(), "a", -9), nil)
		f.advanceUntil(func() bool { return len(f.DeadLetters("account:a")) == 1 })
		f.expect(6, "account:a", "run", "close")
		f.equal(f.State("account:a", &account{}), false)
		f.equal([]int{len(f.Reminders("account:a")), len(f.DeadLetters("account:a")), f.state("b").Balance}, []int{0, 0, 6})
		f.expect(1, "account:a", "add", 1)
		f.expectError(codes.FailedPrecondition, "APPLICATION", "cache:a", "run", "delete")
	})
}

func TestRequestTimeouts(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var ready atomic.Bool
		timed := troupe.NewMethod[account, outcome, none]("account", "timed")
		request := func(timeout time.Duration) func(context.Context, *turn) error {
			return effect(func(turn *turn) { troupe.RequestWithin(turn, timeout, accounts.run, "b", "work", timed, "c") })
		}
		actorType := newType("account", scripts{
			"short": request(100 * time.Millisecond), "long": request(time.Hour),
			"zero": request(0), "endless": request(366 * 24 * time.Hour),
			"many": effect(func(turn *turn) {
				for range 201 {
					troupe.RequestWithin(turn, time.Hour, accounts.add, "b", 1, timed, "")
				}
			}),
			"work": func(_ context.Context, turn *turn) error {
				if turn.State.Balance++; !ready.Load() {
					return troupe.RetryLater(300*time.Millisecond, nil)
				}
				return nil
			},
		})
		timed.Handle(actorType, func(_ context.Context, turn *turn, o outcome) (none, error) {
			if o.TimedOut() != (o.Err != nil) || o.TimedOut() != errors.Is(o.Err, troupe.ErrUnknownOutcome) {
				f.Error(o)
			}
			turn.State.Balance += o.Reply
			turn.State.Notes = append(turn.State.Notes, o.Context+" "+turn.Sender+" "+codeOf(o.Err).String())
			return none{}, nil
		})
		f.Host(actorType)
		f.expectError(codes.InvalidArgument, "APPLICATION", "account:a", "run", "zero")
		f.expectError(codes.InvalidArgument, "APPLICATION", "account:a", "run", "endless")
		f.expectError(codes.OutOfRange, "TOO_LARGE", "account:a", "run", "many")
		f.expect(0, "account:a", "run", "short")
		f.advanceUntil(func() bool { return len(f.state("a").Notes) > 0 })
		ready.Store(true)
		// Replies keep their order, so the late one has been dropped when this one arrives.
		f.expect(0, "account:a", "run", "long")
		f.advanceUntil(func() bool { return len(f.state("a").Notes) > 1 })
		f.equal(f.state("a"), account{2, []string{"c account:b DeadlineExceeded", "c account:b OK"}})
		f.equal(len(f.Reminders("account:a")), 0)
	})
}

func TestInboxCapacity(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		actorType := newType("account", scripts{
			"wait": func(context.Context, *turn) error { return troupe.RetryLater(time.Hour, nil) },
		})
		for _, actorType.InboxCapacity = range []int{-1, 1025} {
			_, err := f.Client().Host(f.Context(), actorType)
			f.equal(codeOf(err), codes.InvalidArgument)
		}
		actorType.InboxCapacity = 2
		f.Host(actorType)
		for _, reason := range []string{"", "", "MAILBOX_FULL"} {
			f.equal(errorOf(accounts.run.Tell(f.Context(), f.Client(), "a", "wait")).Reason, reason)
		}
		f.expect(1, "account:a", "add", 1)
	})
}

func TestDeletionDropsEarlierOutcomes(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		request := func(turn *turn, context string) { turn.Request("account:b", "add", 1, "replied", context) }
		var answered atomic.Bool
		f.hostBoth(scripts{
			"request": effect(func(turn *turn) { request(turn, "c") }),
			"delete": func(_ context.Context, turn *turn) error {
				if !answered.Load() {
					return troupe.RetryLater(time.Millisecond, nil)
				}
				request(turn, "open")
				turn.DeleteActor()
				return nil
			},
		})
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "a", "delete"), nil)
		f.expect(0, "account:a", "run", "request")
		f.advanceUntil(func() bool { return f.state("b").Balance == 1 })
		answered.Store(true)
		f.advanceUntil(func() bool { return f.state("b").Balance == 2 })
		f.expect(0, "account:a", "run", "request")
		f.equal(f.state("a"), account{3, []string{"c account:b OK"}})
	})
}

func TestReplayedTicksOutlastTheirReminder(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		f.hostBoth(scripts{
			"set": effect(func(turn *turn) { turn.RemindAt("bill", turn.Now, "run", "bill") }),
			"bill": func(_ context.Context, turn *turn) error {
				switch runs.Add(1) {
				case 1, 2, 3:
					return troupe.DoNotRetry(errors.New("broken"))
				case 4:
					turn.RemindAt("bill", turn.Now.Add(time.Hour), "run", "bill")
				default:
					turn.DeleteActor()
				}
				return nil
			},
		})
		for i := range 3 {
			f.expect(0, "account:a", "run", "set")
			f.advanceUntil(func() bool { return len(f.DeadLetters("account:a")) > i })
		}
		f.equal(f.Replay("account:a"), 3)
		f.advanceUntil(func() bool { return runs.Load() == 6 })
	})
}

func TestInvalidResultHasFiveAttempts(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		invalid := scripts{
			"state":    effect(func(turn *turn) { runs.Add(1); turn.State.Notes = []string{"\xff"} }),
			"large":    effect(func(turn *turn) { runs.Add(1); turn.State.Notes = []string{strings.Repeat("x", 1<<20)} }),
			"send":     effect(func(turn *turn) { runs.Add(1); turn.Send("account:b", "add", func() {}) }),
			"reminder": effect(func(turn *turn) { runs.Add(1); turn.RemindAt("r", turn.Now, "missing", nil) }),
		}
		actorType := newType("account", invalid)
		actorType.Retry = troupe.RetryPolicy{MaxAttempts: 9, InitialBackoff: 10 * time.Millisecond, Multiplier: 1}
		f.Host(actorType)
		for name := range invalid {
			f.equal(accounts.run.Tell(f.Context(), f.Client(), name, name), nil)
			f.advanceUntil(func() bool { return len(f.DeadLetters("account:"+name)) == 1 })
			f.equal([]any{name, runs.Swap(0)}, []any{name, int32(5)})
		}
	})
}

func TestHungMessageRunsOnce(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		hung, release := context.WithCancel(f.Context())
		defer release()
		actorType := newType("account", scripts{"hang": effect(func(*turn) { runs.Add(1); <-hung.Done() })})
		actorType.TurnTimeout = 500 * time.Millisecond
		f.Host(actorType)
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "a", "hang"), nil)
		f.advanceUntil(func() bool { return len(f.DeadLetters("account:a")) == 1 })
		f.equal(runs.Load(), int32(1))
		time.AfterFunc(100*time.Millisecond, release)
		f.Replay("account:a")
		f.advanceUntil(func() bool { return runs.Load() == 2 })
	})
}

func TestKeyDoesNotKeepTheRefusalOfAnArgument(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(nil)
		key := troupe.WithIdempotencyKey("k")
		f.expectError(codes.InvalidArgument, "APPLICATION", "account:a", "add", "one", key)
		f.expect(1, "account:a", "add", 1, key)
	})
}
