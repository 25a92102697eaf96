package workflow_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

func awaitApproval(flow *workflow.Flow, _ string) (string, error) { return approve.Wait(flow) }

// place compensates for every error after the payment.
func place(flow *workflow.Flow, payment string) (string, error) {
	if _, err := echo.Call(flow, payment); err != nil {
		return "", err
	}
	address, approved, err := approve.WaitWithin(flow, 2*day)
	if err == nil && !approved {
		err = troupe.Errorf(codes.FailedPrecondition, "no approval")
	}
	if err == nil {
		err = flow.Sleep(day)
	}
	if err == nil {
		address, err = echo.Call(flow, address)
	}
	if err != nil {
		_, refundErr := echo.Call(flow, "refund")
		return "", errors.Join(fmt.Errorf("refunded: %w", err), refundErr)
	}
	return address, nil
}

func TestEachStepRunsOnceAndDaysPassAtOnce(t *testing.T) {
	f := started(t, place)
	f.equal(f.status().Waiting, []workflow.Entry{{Kind: workflow.KindSignal, Name: "approve", Until: f.Now().Add(2 * day)}})
	f.signal("home")
	f.Advance(day - time.Millisecond)
	f.expectEchoes("input")
	f.Advance(time.Millisecond)
	f.expectResult("home")
	f.expectEchoes("input", "home")
}

func TestTimeoutAndFailedStepAreCompensated(t *testing.T) {
	f := started(t, place)
	f.Advance(2 * day)
	f.expectFailure(codes.FailedPrecondition, "no approval")
	f.equal(f.status().Log[1].TimedOut, true)
	f.expectEchoes("input", "refund")

	f = started(t, place)
	f.signal("refuse")
	f.Advance(day)
	f.expectFailure(codes.NotFound, "refused")
	f.expectEchoes("input", "refund")
	err := f.status().Err
	f.equal([]bool{errors.Is(err, troupe.ErrApplication), errors.Is(err, troupe.ErrNotFound)}, []bool{true, false})
}

func TestEarlySignalsAreKeptInOrder(t *testing.T) {
	f := newFixture(t, func(flow *workflow.Flow, _ string) (all string, _ error) {
		for {
			value, received, err := approve.WaitWithin(flow, 0)
			if all += value; !received {
				return all, err
			}
		}
	})
	f.signal("a")
	f.signal("b")
	f.equal(f.status().Phase, workflow.Pending)
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.expectResult("ab")
}

func TestSignalThatDoesNotFitIsAnErrorOfItsWait(t *testing.T) {
	f := started(t, awaitApproval)
	f.equal(f.run.Signal(t.Context(), "approve", 7), nil)
	f.expectFailure(codes.InvalidArgument, `the signal "approve" does not fit`)
}

func TestStartComparesInputsAsValues(t *testing.T) {
	f := newFixture(t, awaitApproval)
	raw := workflow.New[json.RawMessage, troupe.None]("raw")
	f.Host(raw.Define(func(*workflow.Flow, json.RawMessage) (troupe.None, error) { return troupe.None{}, nil }))
	start := func(input string) error { return raw.Run(f.Client(), "1").Start(t.Context(), json.RawMessage(input)) }
	f.equal(start(`{"a": 1, "b": [9007199254740993, "é"]}`), nil)
	f.equal(start(`{"b": [9007199254740993, "\u00e9"], "a": 1.0}`), nil)
	f.expectError(start(`{"a": 1, "b": [9007199254740992, "é"]}`), codes.AlreadyExists, "another input")

	f.expectError(workflow.New[int, string]("order").Run(f.Client(), "1").Start(t.Context(), 7), codes.InvalidArgument, "fit")
	f.expectFailure(codes.InvalidArgument, "fit")
	f.equal(f.run.Start(t.Context(), "fits"), nil)
	f.equal(f.status().Phase, workflow.Running)
}

func TestSignalWithoutAValueIsTrue(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		value, err := workflow.NewSignal[bool]("go").Wait(flow)
		return fmt.Sprint(value), err
	})
	f.expectError(f.run.Signal(t.Context(), "go", (*bool)(nil)), codes.InvalidArgument, "null")
	f.equal(workflow.NewSignal[troupe.None]("go").Send(t.Context(), f.run, troupe.None{}), nil)
	f.expectResult("true")
}

func TestSenderLearnsWhatWasDropped(t *testing.T) {
	f := newFixture(t, awaitApproval)
	expect := func(want bool) func(bool, error) {
		return func(taken bool, err error) { t.Helper(); f.equal([]any{taken, err}, []any{want, nil}) }
	}
	expect(false)(f.run.TryCancel(t.Context()))
	expect(true)(approve.TrySend(t.Context(), f.run, "early"))
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.expectResult("early")
	expect(false)(approve.TrySend(t.Context(), f.run, "late"))
	expect(false)(f.run.TryCancel(t.Context(), workflow.Withdraw))
	f.equal(f.run.Signal(t.Context(), "approve", "late"), nil)
}

func TestSignalsAreInTimeHoweverLateAWorkerIs(t *testing.T) {
	auction := func(flow *workflow.Flow, _ string) (bids string, _ error) {
		for end := flow.Time().Add(time.Hour); ; {
			bid, received, err := approve.WaitWithin(flow, end.Sub(flow.Time()))
			if bids += bid; !received {
				return bids, err
			}
		}
	}
	f := newFixture(t, auction)
	f.equal(f.worker.Drain(t.Context()), nil)
	f.equal(f.run.Start(t.Context(), ""), nil)
	for _, bid := range []string{"a", "b", "c", "late"} {
		f.signal(bid)
		f.Advance(25 * time.Minute)
	}
	f.Host(order.Define(auction))
	f.expectResult("abc")
}

func TestActorStartsARun(t *testing.T) {
	f := newFixture(t, func(flow *workflow.Flow, input string) (string, error) { return echo.Call(flow, input) })
	desk := &troupe.ActorType[troupe.None]{Name: "desk", Durable: true}
	troupe.Handle(desk, "place", func(_ context.Context, turn *troupe.Turn[troupe.None], input string) (troupe.None, error) {
		order.StartFrom(turn, "1", input)
		return troupe.None{}, nil
	})
	f.Host(desk)
	for _, input := range []string{"tea", "tea", "jam"} {
		f.equal(f.Client().Tell(t.Context(), "desk:1", "place", input), nil)
	}
	f.expectResult("tea")
	f.expectEchoes("tea")
	f.equal([]any{len(f.DeadLetters("order:1")), strings.Contains(f.status().LastError, "another input")}, []any{1, true})
}

func TestProgressAndReplaying(t *testing.T) {
	var logged []string
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		for _, stage := range []string{"first", "second"} {
			if flow.SetProgress(stage); !flow.Replaying() {
				logged = append(logged, stage)
			}
			if _, err := approve.Wait(flow); err != nil {
				return "", err
			}
		}
		return "done", nil
	})
	f.equal(string(f.status().Progress), `"first"`)
	f.signal("")
	f.signal("")
	f.expectResult("done")
	f.equal([]any{logged, string(f.status().Progress)}, []any{[]string{"first", "second"}, `"second"`})
}

func TestTimeComesFromTheLog(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		began := flow.Time()
		err := flow.Sleep(day)
		slept := flow.Time()
		_, signalErr := approve.Wait(flow)
		return fmt.Sprint(slept.Sub(began), flow.Time().Sub(began)), errors.Join(err, signalErr)
	})
	f.Advance(3 * day)
	f.signal("")
	f.expectResult("24h0m0s 72h0m0s")
}

func TestRestartKeepsSignalsAndDropsOutcomes(t *testing.T) {
	f := newFixture(t, func(flow *workflow.Flow, input string) (string, error) {
		if input == "input" {
			handle, err := echo.Start(flow, "refuse")
			if err != nil {
				return "", err
			}
			handle.Detach()
			return order.Restart("down")
		}
		if _, err := echo.Call(flow, input); err != nil {
			return "", err
		}
		return approve.Wait(flow)
	})
	f.signal("kept")
	f.equal(f.run.Start(t.Context(), "input"), nil)
	f.Settle()
	f.repair()
	f.expectResult("kept")
	status := f.status()
	f.equal([]any{status.Input, status.Restarts, len(status.Log)}, []any{"down", 1, 2})
	f.equal(f.run.Start(t.Context(), "input"), nil)
	f.expectError(f.run.Start(t.Context(), "down"), codes.AlreadyExists, "")
}

func TestFinishedAndUnstartedRunsExpire(t *testing.T) {
	f := newFixture(t, awaitApproval)
	f.equal(approve.Send(t.Context(), order.Run(f.Client(), "unstarted"), ""), nil)
	f.equal(f.run.Signal(t.Context(), "other", nil), nil)
	f.Settle()
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.Advance(30 * day)
	f.equal(f.State("order:unstarted", new(any)), false)
	f.signal("late")
	f.Advance(30*day - time.Millisecond)
	f.expectResult("late")
	f.Advance(time.Millisecond)
	_, err := f.run.Status(t.Context())
	f.equal(errors.Is(err, troupe.ErrNotFound), true)
}

func TestResultWaitsUntilTheEndOrItsDeadline(t *testing.T) {
	f := started(t, awaitApproval)
	results := make(chan string, 1)
	go func() {
		result, err := f.run.Result(t.Context())
		results <- fmt.Sprint(result, err)
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := f.run.Result(ctx)
	f.equal(errors.Is(err, context.DeadlineExceeded), true)
	f.signal("done")
	f.equal(<-results, "done<nil>")
}

func TestStepsOfALongIDAreNamedByItsHash(t *testing.T) {
	f := newFixture(t, func(flow *workflow.Flow, input string) (string, error) { return echo.Call(flow, input) })
	f.run = order.Run(f.Client(), strings.Repeat("x", 256))
	f.equal(f.run.Start(t.Context(), "a"), nil)
	f.expectResult("a")
	f.equal(f.Sent()[0].To, fmt.Sprintf("shop:a8601813ea1cac824c356d1a0ac02bc5/%d.0.0", f.Now().UnixMilli()))
}

func TestAnotherActorIsNoRun(t *testing.T) {
	other := &troupe.ActorType[int]{Name: "order", Durable: true}
	troupe.Handle(other, "add", func(_ context.Context, turn *troupe.Turn[int], _ troupe.None) (troupe.None, error) {
		*turn.State++
		return troupe.None{}, nil
	})
	f := &fixture{T: t, Local: troupetest.InProcess(t, other)}
	f.equal(f.Client().Ask(t.Context(), "order:1", "add", nil, nil), nil)
	_, err := order.Run(f.Client(), "1").Result(t.Context())
	f.expectError(err, codes.FailedPrecondition, "not the run of a workflow")
}

func TestOnlyTheChosenTextOfAWrappedErrorPrecedesItsCause(t *testing.T) {
	coded, private := troupe.Errorf(codes.NotFound, "gone"), errors.New("hunter2")
	for _, err := range []error{errors.Join(private, coded), fmt.Errorf("%w: %w", coded, private)} {
		f := started(t, func(*workflow.Flow, string) (string, error) { return "", err })
		var stored *troupe.Error
		f.equal(errors.As(f.status().Err, &stored), true)
		f.equal(stored.Message, "gone, caused by "+err.Error())
	}
}
