package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

func TestDeferredCallsWorkOnlyAtTheRealEnd(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (result string, _ error) {
		defer echo.Start(flow, "started")
		defer flow.Changed("marker")
		defer flow.Sleep(0)
		defer func() {
			for result += " and "; ; {
				if cleaned, err := echo.Call(flow, "called"); err == nil {
					result += cleaned
					return
				}
			}
		}()
		return approve.Wait(flow)
	})
	f.equal(len(f.status().Log), 1)
	f.expectEchoes()
	f.signal("approved")
	f.expectResult("approved and called")
	f.expectEchoes("called", "started")
}

func TestRecoverAndDeferredPanicsDoNotBreakASuspension(t *testing.T) {
	guarded := func(flow *workflow.Flow) (value string) {
		defer func() { _ = recover() }()
		defer func() { _ = value[0] }() // It panics in a suspension, where value is empty.
		value, _ = approve.Wait(flow)
		return value
	}
	f := started(t, func(flow *workflow.Flow, _ string) (result string, err error) {
		defer func() { _ = result[0] }()
		return echo.Call(flow, guarded(flow))
	})
	f.equal([]any{f.status().Phase, f.status().LastError}, []any{workflow.Running, ""})
	f.expectEchoes()
	f.signal("approved")
	f.expectResult("approved")
}

func TestBugsLoseNothing(t *testing.T) {
	client := troupetest.InProcess(t).Client()
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for text, bug := range map[string]func(*workflow.Flow) error{
		"panicked: bug":  func(*workflow.Flow) error { panic("bug") },
		"failed: bug":    func(*workflow.Flow) error { return errors.New("bug") },
		"failed: final":  func(*workflow.Flow) error { return troupe.DoNotRetry(errors.New("final")) },
		"runtime.Goexit": func(*workflow.Flow) error { runtime.Goexit(); return nil },
		`the call "shop.echo": argument is not valid UTF-8`: func(flow *workflow.Flow) error {
			_, err := echo.Call(flow, "\xff")
			return err
		},
		"the progress has 5002 bytes": func(flow *workflow.Flow) error {
			flow.SetProgress(strings.Repeat("x", 5000))
			return nil
		},
		"First without a handle": func(flow *workflow.Flow) error { _, err := flow.First(); return err },
		"1 to 128 bytes":         func(flow *workflow.Flow) error { flow.Changed(strings.Repeat("x", 129)); return nil },
		"another goroutine": func(flow *workflow.Flow) error {
			errs := make(chan error)
			go func() {
				defer close(errs)
				errs <- flow.Sleep(day)
			}()
			return <-errs
		},
		"context canceled": func(*workflow.Flow) error {
			_, err := client.Actor("order:1").Status(interrupted)
			return err
		},
	} {
		t.Run(text, func(t *testing.T) {
			f := started(t, func(flow *workflow.Flow, input string) (string, error) {
				if _, err := echo.Call(flow, input); err != nil {
					return "", err
				}
				return "", bug(flow)
			})
			f.Advance(3 * time.Minute) // The default policy would have given up.
			f.expectStuck(text)
			f.deploy(func(flow *workflow.Flow, input string) (string, error) { return echo.Call(flow, input) })
			f.Advance(time.Minute)
			f.expectResult("input")
			f.expectEchoes("input")
		})
	}
}

func TestBugInTheFirstTurnStoresTheRunWithoutItsCalls(t *testing.T) {
	f := newFixture(t, func(flow *workflow.Flow, _ string) (string, error) {
		value, _ := approve.Wait(flow)
		_, _ = echo.Start(flow, value)
		panic("bug")
	})
	f.signal("kept")
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.expectStuck("bug")
	f.deploy(awaitApproval)
	f.Advance(time.Minute)
	f.expectResult("kept")
	f.expectEchoes()
	f.equal(f.status().LastError, "")
}

func TestMismatchSuspendsTheRunUntilMatchingCodeReturns(t *testing.T) {
	original := func(flow *workflow.Flow, input string) (string, error) {
		if _, err := echo.Call(flow, input); err != nil {
			return "", err
		}
		return approve.Wait(flow)
	}
	for text, changed := range map[string]function{
		`entry 0 of the log is call "shop.echo", but the function makes signal "approve"`: awaitApproval,
		`makes call "shop.fill"`: func(flow *workflow.Flow, _ string) (string, error) { return fill.Call(flow, 1) },
		"ends before it":         func(*workflow.Flow, string) (string, error) { return "early", nil },
		`call "shop.echo", but its result does not fit`: func(flow *workflow.Flow, _ string) (string, error) {
			count, err := workflow.NewStep[string, int]("shop", "echo").Call(flow, "")
			return fmt.Sprint(count), err
		},
	} {
		t.Run(text, func(t *testing.T) {
			f := started(t, original)
			f.deploy(changed)
			f.signal("kept")
			f.expectStuck(text)
			f.Host(order.Define(original))
			f.expectResult("kept")
		})
	}
}

func TestLoopOverAMapRepeatsNoEffect(t *testing.T) {
	people := map[string]bool{}
	for i := range 40 {
		people[fmt.Sprint(i)] = true
	}
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		for person := range people {
			if _, err := echo.Call(flow, person); err != nil {
				return "", err
			}
		}
		return "", nil
	})
	f.expectStuck("swapped places")
	f.equal(len(slices.Compact(slices.Sorted(slices.Values(f.echoes)))), len(f.echoes))
}

func TestChangeAppliesOnlyToRunsThatHaveNotPassedIt(t *testing.T) {
	f := started(t, awaitApproval)
	f.deploy(func(flow *workflow.Flow, _ string) (string, error) {
		changed := flow.Changed("check")
		value, err := approve.Wait(flow)
		return fmt.Sprint(value, changed, flow.Changed("check"), flow.Changed("later")), err
	})
	f.signal("old ")
	f.expectResult("old false false true")
	f.run = order.Run(f.Client(), "2")
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.signal("new ")
	f.expectResult("new true true true")
}

func TestStepIsGivenUpByItsPolicyWhileTheRunTakesSignals(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		handle, err := echo.Start(flow, "down")
		if err != nil {
			return "", err
		}
		if _, err := approve.Wait(flow); err != nil {
			return "", err
		}
		return handle.Wait()
	})
	f.signal("")
	f.equal(f.status().Waiting, []workflow.Entry{{Kind: workflow.KindCall, Name: "shop.echo"}})
	f.Advance(time.Hour)
	f.expectFailure(codes.Unavailable, "down")
}

func TestCopyOfAFlowContinuesTheSameLog(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		own := *flow
		first, _ := echo.Call(&own, "first")
		second, err := echo.Call(flow, "second")
		return first + " and " + second, err
	})
	f.expectResult("first and second")
}
