package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

// The JavaScript compiler needs some thousands of calls.
const workflowWarmUp = 10 * time.Second

// order is the workflow of three steps in handlers/troupe.ts and restate.ts.
var order = workflow.New[int, int]("order")

// runFunc starts a new run of a workflow, and waits for its result.
type runFunc func(ctx context.Context, id string, input int) (int, error)

func runsOf(w workflow.Workflow[int, int], client *troupe.Client, timeout time.Duration) runFunc {
	return func(ctx context.Context, id string, input int) (int, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		run := w.Run(client, id)
		if err := run.Start(ctx, input); err != nil {
			return 0, err
		}
		return run.Result(ctx)
	}
}

// workflowLoad makes runs of order.
type workflowLoad struct {
	system side
	start  runFunc
	last   atomic.Int64
}

func newWorkflowLoad(ctx context.Context, system side, start runFunc) (*workflowLoad, error) {
	l := &workflowLoad{system: system, start: start}
	return l, await(ctx, "a first run ends", system.servers, func() error { return l.call(ctx, 0) })
}

func (l *workflowLoad) call(ctx context.Context, _ int) error {
	input := int(l.last.Add(1))
	result, err := l.start(ctx, strconv.Itoa(input), input)
	// Each of the three steps transforms the previous result, so a missing or reordered one shows.
	if want := (input+1)*2 + 3; err == nil && result != want {
		err = fmt.Errorf("run %d gave %d instead of %d", input, result, want)
	}
	return err
}

func (l *workflowLoad) side(callers int) side {
	s := l.system
	s.run = func(ctx context.Context, duration time.Duration) (sample, error) {
		return closedLoop(ctx, callers, duration, l.call)
	}
	return s
}

// startWorkflowSide starts a cluster, and program as its worker. Without a program, the worker runs in this process.
func (b *bench) startWorkflowSide(ctx context.Context, name, program string, nodes int) (side, *troupe.Client, error) {
	cluster, err := b.startTroupeNodes(ctx, name, nodes)
	if err != nil {
		return side{}, nil, err
	}
	s := side{name: name, servers: cluster.nodes}
	if program == "" {
		err = cluster.host(ctx, goWorkflows()...)
	} else {
		s.clients = make([]*process, 1)
		s.clients[0], err = b.startHandler(ctx, name+"_handler", program, cluster.endpoints...)
	}
	if err != nil {
		return side{}, nil, err
	}
	client, err := cluster.connect(cluster.endpoints...)
	return s, client, err
}

func troupeWorkflow(ctx context.Context, b *bench, program string, servers int) (*workflowLoad, error) {
	s, client, err := b.startWorkflowSide(ctx, "troupe", program, servers)
	if err != nil {
		return nil, err
	}
	return newWorkflowLoad(ctx, s, runsOf(order, client, callTimeout))
}

func restateWorkflow(ctx context.Context, b *bench, program string, servers int) (*workflowLoad, error) {
	cluster, s, err := b.startRestateSide(ctx, program, servers)
	if err != nil {
		return nil, err
	}
	return newWorkflowLoad(ctx, s, func(ctx context.Context, id string, input int) (int, error) {
		url := fmt.Sprintf("http://%s/order/%s/run", cluster.ingresses[input%servers], id)
		reply, err := fetch(ctx, url, strconv.Itoa(input))
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(string(reply))
	})
}

// measureWorkflow gives each system so many servers. With one server, it also compares them with one caller.
func measureWorkflow(ctx context.Context, b *bench, name string, servers int) error {
	many := comparison{name: name, warmUp: workflowWarmUp}
	one := comparison{name: name + "_one_caller"}
	for _, system := range []struct {
		peer  string
		start func(context.Context, *bench, string, int) (*workflowLoad, error)
	}{{"typescript", troupeWorkflow}, {"restate", restateWorkflow}} {
		program, found := b.peer(system.peer)
		if !found {
			break
		}
		load, err := system.start(ctx, b, program, servers)
		if err != nil {
			return err
		}
		many.sides, one.sides = append(many.sides, load.side(callers)), append(one.sides, load.side(1))
	}
	if len(many.sides) == 0 {
		fmt.Fprintln(os.Stderr, name, "is left out: it needs the TypeScript handler, which --install-peers builds")
		return nil
	}
	if len(many.sides) > 1 {
		b.report.note("%s: both sync each step's result on %d of %d servers before the next step starts",
			name, servers/2+1, servers)
	}
	if err := b.compare(ctx, many); err != nil || servers > 1 {
		return err
	}
	return b.compare(ctx, one)
}
