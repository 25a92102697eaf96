package workflow_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/workflow"
)

func TestFullStateLeavesSpaceToCompensate(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		for {
			if _, err := fill.Call(flow, 200_000); err != nil {
				_, undoErr := echo.Call(flow, "undo")
				return "", errors.Join(err, undoErr)
			}
		}
	})
	f.expectFailure(codes.OutOfRange, `the result of the step "shop.fill"`)
	log := f.status().Log
	f.equal([]any{len(log), string(log[4].Result)}, []any{5, `"undo"`})
}

func TestFullRunRefusesASignalUnlessItIsSmallAndAwaited(t *testing.T) {
	f := started(t, awaitApproval)
	for size := 300_000; size > 0; {
		if err := f.run.Signal(t.Context(), "large", strings.Repeat("x", size)); err != nil {
			f.expectError(err, codes.OutOfRange, `the signal "large"`)
			size /= 2
		}
	}
	f.signal("small")
	f.expectResult("small")
}

func TestOverlongValuesAreNamed(t *testing.T) {
	long := strings.Repeat("x", 800_000)
	for text, function := range map[string]function{
		`the argument of the step "shop.echo"`: func(flow *workflow.Flow, _ string) (string, error) {
			return echo.Call(flow, long)
		},
		`the result of the step "shop.fill"`: func(flow *workflow.Flow, _ string) (string, error) {
			return fill.Call(flow, len(long))
		},
		"the function's result":    func(*workflow.Flow, string) (string, error) { return long, nil },
		"the input of the restart": func(*workflow.Flow, string) (string, error) { return order.Restart(long) },
	} {
		t.Run(text, func(t *testing.T) { started(t, function).expectFailure(codes.OutOfRange, text) })
	}
	f := newFixture(t, awaitApproval)
	f.expectError(f.run.Start(t.Context(), long), codes.OutOfRange, "the input")
}

func TestFullLogIsAnErrorAfterWhichARestartContinues(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, input string) (string, error) {
		if input != "input" {
			return input, nil
		}
		for range 2000 {
			flow.After(day)
		}
		isChanged := flow.Changed("full")
		_, err := echo.Call(flow, "never")
		return order.Restart(fmt.Sprint(isChanged, err))
	})
	f.expectResult(`true troupe: OutOfRange: call "shop.echo" would exceed the limit of 2000 entries in the log; ` +
		"use Restart in a long loop")
	f.expectEchoes()
}

func TestFullLogLeaves100EntriesToCompensate(t *testing.T) {
	f := started(t, func(flow *workflow.Flow, _ string) (string, error) {
		for range 1990 {
			flow.After(day) // Unlike a Sleep, it needs no replay.
		}
		fillLog := func() (count int) {
			for flow.Sleep(0) == nil {
				count++
			}
			return count
		}
		count, isChanged := fillLog(), flow.Changed("a")
		_, err := echo.Call(flow, "refund")
		return fmt.Sprint(1990+count, isChanged, fillLog(), flow.Changed("b"), fillLog()), err
	})
	f.expectResult("2000 true 98 true 0")
	f.expectEchoes("refund")
	f.equal(len(f.status().Log), 2100)
}

func TestFanOutBeyondOneTurn(t *testing.T) {
	for _, c := range []struct {
		name        string
		count, size int
		waits       bool
	}{{"messages", 401, 1, true}, {"bytes", 8, 200_000, true}, {"not awaited", 8, 200_000, false}} {
		t.Run(c.name, func(t *testing.T) {
			arg := strings.Repeat("x", c.size)
			f := started(t, func(flow *workflow.Flow, _ string) (_ string, err error) {
				handles := make([]*workflow.Handle[string], c.count)
				for i := range handles {
					if handles[i], err = echo.Start(flow, arg); err != nil {
						return "", err
					}
				}
				for i := 0; c.waits && i < c.count && err == nil; i++ {
					_, err = handles[i].Wait()
				}
				return "done", err
			})
			f.expectResult("done")
			f.equal(len(f.Sent()), c.count)
		})
	}
}
