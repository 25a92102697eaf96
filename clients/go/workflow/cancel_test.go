package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

func TestCancellationEndsAWaitOnce(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		cancelled := flow.Sleep(day)
		if _, err := approve.Wait(flow); err != nil || cancelled != workflow.ErrCancelled {
			return "", troupe.Errorf(codes.Internal, "got %v and %v", cancelled, err)
		}
		return "", fmt.Errorf("wrapped: %w", cancelled)
	})
	f.cancel()
	f.equal([]any{f.status().Phase, f.status().CancelRequested}, []any{workflow.Running, true})
	f.signal("")
	f.expectCancelled()
}

func TestRunThatHasIgnoredACancellationCanBeCancelledAgain(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, input string) (string, error) {
		err := flow.Sleep(day)
		if input == "input" {
			return order.Restart("again")
		}
		return "", err
	})
	f.cancel()
	f.equal([]any{f.status().Phase, f.status().Restarts}, []any{workflow.Running, 1})
	f.cancel()
	f.expectCancelled()
}

func TestCancellationLetsAStepInFlightEnd(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		first, err := echo.Call(flow, "down")
		if err != nil {
			return "", err
		}
		if _, err := echo.Call(flow, "never"); !errors.Is(err, workflow.ErrCancelled) {
			return "not cancelled", nil
		}
		return echo.Call(flow, "undo "+first)
	})
	f.cancel()
	f.equal(len(f.status().Log), 1)
	f.repair()
	f.expectResult("undo down")
	f.expectEchoes("down", "undo down")
}

func TestCancellationOutlastsAnErrorAndItsCompensation(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		if _, err := echo.Call(flow, "down"); err != nil {
			_, _ = echo.Call(flow, "refund")
			_, _ = echo.Call(flow, "notify")
		}
		if err := flow.Sleep(30 * day); err != nil {
			return "", err
		}
		return order.Restart("next month")
	})
	f.cancel()
	f.Advance(2 * time.Hour)
	f.expectCancelled()
	f.expectEchoes("refund", "notify")
}

func TestFanOutMayCatchItsCancellationAtTheFirstHandle(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		_, _ = echo.Call(flow, "down")
		first, _ := startEcho(flow, "never"), startEcho(flow, "never")
		_, err := first.Wait()
		return fmt.Sprint(err == workflow.ErrCancelled), nil
	})
	f.cancel()
	f.repair()
	f.expectResult("true")
	f.expectEchoes("down")
}

func TestWaitEndsTheCompensation(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		_, _ = echo.Call(flow, "refuse")
		_, _ = echo.Call(flow, "after the error")
		_ = flow.Sleep(0)
		_, _ = echo.Call(flow, "after the sleep")
		return undo.Call(flow, "declared")
	})
	var compensates []bool
	for _, e := range f.status().Log {
		compensates = append(compensates, e.Compensates)
	}
	f.equal(compensates, []bool{false, true, false, false, true})
}

func TestWithdrawalEndsRetriesExceptThoseOfACompensation(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		refund, _ := undo.Start(flow, "down")
		_, err := echo.Call(flow, "down")
		var withdrawn *troupe.Error
		errors.As(err, &withdrawn)
		refunded, refundErr := refund.Wait()
		return fmt.Sprint(errors.Is(err, workflow.ErrCancelled), withdrawn.MayHaveRun, " "+refunded), refundErr
	})
	f.cancel(workflow.Withdraw)
	f.equal([]bool{f.status().Log[0].Withdrawn, f.status().Log[1].Withdrawn}, []bool{false, true})
	f.repair()
	f.expectResult("true true down")
	f.expectEchoes("down")
}

func TestWithdrawnFanOutLearnsWhichStepsHaveRun(t *testing.T) {
	mail, mails := workflow.NewStep[int, int]("mail", "send"), workflow.NewSteps("mail")
	mail.Handle(mails, func(ctx context.Context, turn *workflow.StepTurn, n int) (int, error) {
		return n, turn.Throttle(ctx, "mail", 1)
	})
	f := newFixture(t, func(flow *workflow.Flow, _ string) (string, error) {
		handles := make([]*workflow.Handle[int], 10)
		for i := range handles {
			handles[i], _ = mail.Start(flow, i)
		}
		_, err := workflow.Results(flow, handles)
		mayHaveRun := 0
		for _, handle := range handles {
			var failure *troupe.Error
			if _, err := handle.Wait(); !errors.As(err, &failure) || failure.MayHaveRun {
				mayHaveRun++
			}
		}
		return fmt.Sprint(errors.Is(err, workflow.ErrCancelled), mayHaveRun), nil
	})
	f.Host(mails)
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.Advance(2500 * time.Millisecond)
	f.cancel(workflow.Withdraw)
	f.expectResult("true 3")

	// The limiter does not keep a new run waiting behind the seven bookings that nobody uses.
	f.Advance(6 * time.Second)
	f.run = order.Run(f.Client(), "2")
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.equal(len(f.status().Waiting), 9)
}
