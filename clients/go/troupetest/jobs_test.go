package troupetest_test

import (
	"context"
	"errors"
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
