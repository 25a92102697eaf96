package troupetest_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/troupetest"
)

func limited(limiter string, perSecond float64) func(context.Context, *turn) error {
	return func(ctx context.Context, turn *turn) error {
		if err := turn.Throttle(ctx, limiter, perSecond); err != nil {
			return fmt.Errorf("wrapped: %w", err)
		}
		turn.State.Balance++
		return nil
	}
}

func TestThrottledMessagesWaitAndAsksFail(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{"rare": limited("api", 0.001), "other": limited("other", 0.001)})
		f.expect(1, "account:a", "run", "rare")
		f.expectError(codes.ResourceExhausted, "APPLICATION", "account:a", "run", "rare")
		f.expect(2, "account:a", "run", "other")
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "b", "rare"), nil)
		f.Settle()
		status, err := f.Client().Actor("account:b").Status(f.Context())
		f.equal([]any{status.Queued, status.Attempt, status.LastError, err},
			[]any{1, 1, `waiting for the rate limit "api"`, nil})
	})
}

func TestHandlerThatDropsTheErrorOfThrottleStillWaits(t *testing.T) {
	f := fixture{t, troupetest.InProcess(t)}
	f.Host(newType("account", scripts{"drop": func(ctx context.Context, turn *turn) error {
		if turn.Throttle(ctx, "api", 1) == nil {
			turn.State.Balance++
		}
		return nil
	}}))
	for range 3 {
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "a", "drop"), nil)
	}
	f.Advance(2 * time.Second)
	f.equal(f.state("a").Balance, 3)
}

func TestThrottleRefusesBadArgumentsAndASecondLimit(t *testing.T) {
	f := fixture{t, troupetest.InProcess(t)}
	cases := scripts{
		"perSecond is 0": limited("a", 0), "perSecond is NaN": limited("a", math.NaN()),
		"perSecond is +Inf": limited("a", math.Inf(1)), `name is ""`: limited("", 1), `name is "\xff"`: limited("\xff", 1),
		"only once": func(ctx context.Context, turn *turn) error {
			if err := turn.Throttle(ctx, "first", 1); err != nil {
				return err
			}
			return turn.Throttle(ctx, "second", 1)
		},
	}
	f.hostBoth(cases)
	for text := range cases {
		if _, err := f.ask("account:a", "run", text); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

func TestThrottleInVirtualTimeHasNoBurstAfterAnOutage(t *testing.T) {
	const jobs = 20
	f := fixture{t, troupetest.InProcess(t)}
	actorType := newType("account", scripts{"send": limited("api", 1)})
	done := func() (count int) {
		for job := range jobs {
			count += f.state(fmt.Sprint(job)).Balance
		}
		return count
	}
	worker := f.Host(actorType)
	for job := range jobs {
		f.equal(accounts.run.Tell(f.Context(), f.Client(), fmt.Sprint(job), "send"), nil)
	}
	f.Advance(4 * time.Second)
	f.equal(done(), 5)
	f.equal(worker.Drain(f.Context()), nil)
	f.Advance(time.Minute)
	f.Host(actorType)
	f.equal(done(), 6)
	f.Advance(13 * time.Second)
	f.equal(done(), jobs-1)
	f.Advance(time.Second)
	f.equal(done(), jobs)
}
