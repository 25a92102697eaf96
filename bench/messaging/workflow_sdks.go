package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

const (
	chainSteps      = 2000
	quickChainSteps = 200
)

// chain calls one step as often as its input says, and returns that number.
var chain = workflow.New[int, int]("chain")

// goWorkflows are those of handlers/troupe.ts.
func goWorkflows() []troupe.Hostable {
	shop := workflow.NewSteps("shop")
	step := func(name string, compute func(int) int) workflow.Step[int, int] {
		s := workflow.NewStep[int, int]("shop", name)
		s.Handle(shop, func(_ context.Context, _ *workflow.StepTurn, value int) (int, error) { return compute(value), nil })
		return s
	}
	reserve := step("reserve", func(value int) int { return value + 1 })
	charge := step("charge", func(value int) int { return value * 2 })
	ship := step("ship", func(value int) int { return value + 3 })
	runOrder := func(flow *workflow.Flow, value int) (_ int, err error) {
		for _, s := range []workflow.Step[int, int]{reserve, charge, ship} {
			if value, err = s.Call(flow, value); err != nil {
				break
			}
		}
		return value, err
	}
	runChain := func(flow *workflow.Flow, steps int) (count int, err error) {
		for count < steps && err == nil {
			count, err = reserve.Call(flow, count)
		}
		return count, err
	}
	return []troupe.Hostable{shop, order.Define(runOrder), chain.Define(runChain)}
}

// measureWorkflowSDKs gives each SDK a node of its own, because all of them declare the same workflows.
func measureWorkflowSDKs(ctx context.Context, b *bench) error {
	c := comparison{name: "workflow_sdks", warmUp: workflowWarmUp, namedRatios: true}
	var clients []*troupe.Client
	for _, sdk := range []struct{ name, suffix string }{{"go", ""}, {"typescript", ""}, {"python", "_workflows"}} {
		var program string
		if sdk.name != "go" {
			peer, found := b.peer(sdk.name)
			if !found {
				fmt.Fprintf(os.Stderr, "workflow_sdks.%s is left out: it needs the SDK, which --install-peers builds\n", sdk.name)
				continue
			}
			program = peer + sdk.suffix
		}
		s, client, err := b.startWorkflowSide(ctx, sdk.name, program, 1)
		if err != nil {
			return err
		}
		load, err := newWorkflowLoad(ctx, s, runsOf(order, client, callTimeout))
		if err != nil {
			return err
		}
		c.sides, clients = append(c.sides, load.side(callers)), append(clients, client)
	}
	if err := b.compare(ctx, c); err != nil {
		return err
	}
	for i, s := range c.sides {
		if err := measureChains(ctx, b, s, runsOf(chain, clients[i], 2*patience)); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// measureChains reports the CPU time of a long run over that of a short one. Both samples have equally many steps, so
// that the coarse clock of a process measures them equally well.
func measureChains(ctx context.Context, b *bench, s side, start runFunc) error {
	long := chainSteps
	if b.quick {
		long = quickChainSteps
	}
	var results [2]*result
	last := 0
	for range b.runs {
		for i, steps := range []int{long, long / 10} {
			s.run = func(ctx context.Context, _ time.Duration) (sample, error) {
				begin := time.Now()
				for range long / steps {
					last++
					count, err := start(ctx, strconv.Itoa(last), steps)
					if err != nil {
						return sample{}, err
					}
					if count != steps {
						return sample{}, fmt.Errorf("a run of %d steps has counted %d", steps, count)
					}
				}
				return sample{operations: long / steps, elapsed: time.Since(begin)}, nil
			}
			m, err := measure(ctx, s, b.duration, s.servers)
			if err != nil {
				return err
			}
			name := fmt.Sprintf("workflow_sdks.%s.cpu_ms_of_%d_steps", s.name, steps)
			results[i] = b.report.add(name, "ms", (m.serverCPU+m.clientCPU)*1e3/float64(m.operations))
		}
	}
	b.report.addRatio("workflow_sdks."+s.name+".long_run_ratio", results[0], results[1])
	return nil
}
