package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

func approveOrExpire(flow *workflow.Flow, _ string) (string, error) {
	approved, expired := approve.Expect(flow), flow.After(time.Hour)
	winner, err := flow.First(approved, expired)
	if err != nil {
		return "", err
	}
	// The loser finishes meanwhile, and must not win the next replay.
	if err := flow.Sleep(day); err != nil || winner == expired {
		return "expired", err
	}
	return approved.Wait()
}

func TestFirstGivesTheEarliestHandle(t *testing.T) {
	for want, delay := range map[string]time.Duration{"approved": time.Minute, "expired": 2 * time.Hour} {
		f := started(t, approveOrExpire)
		f.Advance(delay)
		f.signal("approved")
		f.Advance(day)
		f.expectResult(want)
	}
}

func TestFirstDoesNotPassACancelledWaitOffAsASignal(t *testing.T) {
	f := started(t, approveOrExpire)
	f.cancel()
	f.expectCancelled()
}

func TestLoopOverFirstLosesNoSignal(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (events string, _ error) {
		for len(events) < 4 {
			signal, tick := approve.Expect(flow), flow.After(time.Hour)
			event := "."
			if winner, _ := flow.First(signal, tick); winner == signal {
				event, _ = signal.Wait()
			}
			events += event
		}
		return events, nil
	})
	f.Advance(2 * time.Hour)
	f.signal("a")
	f.signal("b")
	f.expectResult("..ab")
}

func TestWaitingForAReplacedHandleIsABug(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		lost := approve.Expect(flow)
		_, _ = flow.First(lost, flow.After(0))
		approve.Expect(flow)
		return lost.Wait()
	})
	f.expectStuck("has replaced")
}

func TestRestartGivesBackOnlyTheSignalsThatTheFunctionHasNotGot(t *testing.T) {
	f := newFixture(t, func(flow *workflow.Flow, input string) (string, error) {
		if input == "again" {
			return approve.Wait(flow)
		}
		_, _ = flow.First(approve.Expect(flow), approve.Expect(flow))
		return order.Restart("again")
	})
	f.signal("won")
	f.signal("lost")
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.expectResult("lost")
}

func TestHandleOfATimedOutWaitGivesNoValue(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) { return approve.ExpectWithin(flow, day).Wait() })
	f.Advance(day)
	f.expectFailure(codes.DeadlineExceeded, "no signal")
}

func TestAllWaitsForEveryHandleBeforeItFails(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		err := flow.All(startEcho(flow, "refuse"), startEcho(flow, "down"))
		_, _ = echo.Call(flow, "undo")
		return "", err
	})
	f.expectEchoes()
	f.repair()
	f.expectFailure(codes.NotFound, "refused")
	f.expectEchoes("down", "undo")
}

func TestForgottenStepIsAwaitedUnlessItIsDetachedOrHasLost(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		startEcho(flow, "refuse")
		return "done", nil
	})
	f.expectFailure(codes.NotFound, "refused")

	f = started(t, func(flow *workflow.Flow, _ string) (string, error) {
		startEcho(flow, "refuse").Detach()
		_, err := flow.First(startEcho(flow, "down"), flow.After(0))
		return "done", err
	})
	f.expectResult("done")
	f.repair()
	f.expectEchoes("down")
}

type cardDeclined struct{}

func (*cardDeclined) Error() string { return "declined" }

func TestFunctionAndClientGetTheTypeOfAStepsError(t *testing.T) {
	charge, bank := workflow.NewStep[troupe.None, string]("bank", "charge"), workflow.NewSteps("bank")
	charge.Handle(bank, func(context.Context, *workflow.StepTurn, troupe.None) (string, error) {
		return "", troupe.DoNotRetry(fmt.Errorf("charging: %w", &cardDeclined{}))
	})
	f := newFixture(t, func(flow *workflow.Flow, _ string) (string, error) {
		_, err := charge.Call(flow, troupe.None{})
		flow.SetProgress(troupe.ErrorType(err))
		return "", fmt.Errorf("wrapped: %w", err)
	})
	f.Host(bank)
	f.equal(f.run.Start(t.Context(), ""), nil)
	status := f.status()
	f.equal([]string{string(status.Progress), troupe.ErrorType(status.Err)}, []string{`"cardDeclined"`, "cardDeclined"})
}

func TestErrorTypeSkipsWrappers(t *testing.T) {
	named := &troupe.Error{Code: codes.Aborted, Type: "Named"}
	for want, errs := range map[string][]error{
		"":             {nil, errors.New("plain"), troupe.Errorf(codes.Aborted, "coded"), troupe.RetryLater(day, nil)},
		"Named":        {named, errors.Join(errors.New("plain"), named, &cardDeclined{})},
		"cardDeclined": {&cardDeclined{}, troupe.RetryLater(day, &cardDeclined{})},
	} {
		for _, err := range errs {
			if got := troupe.ErrorType(err); got != want {
				t.Errorf("%v has the type %q, want %q", err, got, want)
			}
		}
	}
}

func TestStepWaitsForCorrectedCode(t *testing.T) {
	ship := workflow.NewStep[string, float64]("post", "ship")
	succeed := func(context.Context, *workflow.StepTurn, string) (float64, error) { return 1, nil }
	for name, addFaulty := range map[string]func(*workflow.Steps){
		"missing step": func(steps *workflow.Steps) {
			workflow.NewStep[string, float64]("post", "other").Handle(steps, succeed)
		},
		"undecodable argument": func(steps *workflow.Steps) {
			workflow.NewStep[int, int]("post", "ship").Handle(steps,
				func(context.Context, *workflow.StepTurn, int) (int, error) { return 0, nil })
		},
		"unencodable result": func(steps *workflow.Steps) {
			ship.Handle(steps, func(context.Context, *workflow.StepTurn, string) (float64, error) { return math.NaN(), nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, func(flow *workflow.Flow, input string) (string, error) {
				count, err := ship.Call(flow, input)
				return fmt.Sprint(count), err
			})
			f.AllowUnhandled()
			faulty, corrected := workflow.NewSteps("post"), workflow.NewSteps("post")
			faulty.Retry.MaxDuration = time.Hour
			addFaulty(faulty)
			ship.Handle(corrected, succeed)
			worker := f.Host(faulty)
			f.equal(f.run.Start(t.Context(), "tea"), nil)
			f.Advance(10 * time.Minute)
			f.equal(worker.Drain(t.Context()), nil)
			f.Host(corrected)
			f.Advance(time.Minute)
			f.expectResult("1")
		})
	}
}
