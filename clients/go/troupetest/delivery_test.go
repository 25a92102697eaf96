package troupetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
)

func TestAnUndoneTurnHasAnUnknownOutcomeAndLeavesItsKeyUnused(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{"invalid": effect(func(turn *turn) { turn.Send("none:b", "add", 1) })})
		key := troupe.WithIdempotencyKey("k")
		_, err := f.ask("account:a", "run", "invalid", key)
		if !errors.Is(err, troupe.ErrUnknownOutcome) || !strings.Contains(err.Error(), "the handler may have run") {
			f.Fatal(err)
		}
		f.expect(1, "account:a", "add", 1, key)
	})
}

func TestAMalformedEffectHasAKnownOutcomeAndLeavesItsKeyUnused(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{"invalid": effect(func(turn *turn) { turn.Send("cache:b", "add", 1) })})
		key := troupe.WithIdempotencyKey("k")
		_, err := f.ask("account:a", "run", "invalid", key)
		const text = "the handler may have run, but this attempt committed nothing; the message was delivered"
		if !errors.Is(err, troupe.ErrInvalidArgument) || !strings.Contains(err.Error(), text) {
			f.Fatal(err)
		}
		f.equal(errors.Is(err, troupe.ErrUnknownOutcome), false)
		f.expect(1, "account:a", "add", 1, key)
	})
}

func TestAnAskThatLosesItsOnlyWorkerHasAnUnknownOutcome(t *testing.T) {
	f := fixture{t, troupetest.InProcess(t)}
	started, failed := make(chan none, 1), make(chan error, 1)
	worker := f.Host(newType("account", scripts{"hang": func(ctx context.Context, _ *turn) error {
		started <- none{}
		<-t.Context().Done()
		return ctx.Err()
	}}))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	go func() { failed <- f.Client().Ask(ctx, "account:a", "run", "hang", nil) }()
	receive(t, started)
	worker.Close()
	if err := receive(t, failed); !errors.Is(err, troupe.ErrUnknownOutcome) {
		t.Fatal(err)
	}
}

func TestDueRemindersRunEarliestFirstAndBeforeALaterMessage(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{
			"begin": effect(func(turn *turn) {
				accounts.run.Send(turn, "a", "note")
				accounts.run.RemindAt(turn, "second", turn.Now.Add(-time.Minute), "note")
				accounts.run.RemindAt(turn, "first", turn.Now.Add(-time.Hour), "note")
			}),
			"note": effect(func(turn *turn) { turn.State.Notes = append(turn.State.Notes, turn.Reminder) }),
		})
		f.expect(0, "account:a", "run", "begin")
		f.advanceUntil(func() bool { return len(f.state("a").Notes) == 3 })
		f.equal(f.state("a").Notes, []string{"first", "second", ""})
	})
}

func TestMessageIDsDoNotRecurInAnotherKit(t *testing.T) {
	ids := map[string]bool{}
	for range 2 {
		f := fixture{t, troupetest.InProcess(t)}
		f.hostBoth(scripts{"note": effect(func(turn *turn) { turn.State.Notes = append(turn.State.Notes, turn.MessageID) })})
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "a", "note"), nil)
		f.expect(0, "account:a", "run", "note")
		for _, id := range f.state("a").Notes {
			ids[id] = true
		}
	}
	if len(ids) != 4 {
		t.Fatal(ids)
	}
}
