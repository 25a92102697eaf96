package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"troupe.invalid/troupe.git/clients/go/workflow"
)

// runFunc starts a new run of the workflow in handlers/troupe.ts and restate.ts, and waits for its result.
type runFunc func(ctx context.Context, id string, input int) (int, error)

type workflowLoad struct {
	start runFunc
	last  atomic.Int64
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

func (l *workflowLoad) run(ctx context.Context, duration time.Duration) (sample, error) {
	return closedLoop(ctx, callers, duration, l.call)
}

func troupeWorkflow(ctx context.Context, b *bench, program string) (side, runFunc, error) {
	cluster, err := b.startTroupeNodes(ctx, "troupe", 1)
	if err != nil {
		return side{}, nil, err
	}
	handler, err := b.startHandler(ctx, "troupe_handler", program, cluster.endpoints...)
	if err != nil {
		return side{}, nil, err
	}
	client, err := cluster.connect(cluster.endpoints...)
	start := func(ctx context.Context, id string, input int) (int, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		run := workflow.New[int, int]("order").Run(client, id)
		if err := run.Start(ctx, input); err != nil {
			return 0, err
		}
		return run.Result(ctx)
	}
	return side{name: "troupe", servers: cluster.nodes, clients: []*process{handler}}, start, err
}

func restateWorkflow(ctx context.Context, b *bench, program string) (side, runFunc, error) {
	cluster, s, err := b.startRestateSide(ctx, program, 1)
	start := func(ctx context.Context, id string, input int) (int, error) {
		reply, err := fetch(ctx, fmt.Sprintf("http://%s/order/%s/run", cluster.ingresses[0], id), strconv.Itoa(input))
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(string(reply))
	}
	b.report.note("workflow: both have one server, which syncs each step's result before the next step starts")
	return s, start, err
}

func measureWorkflow(ctx context.Context, b *bench) error {
	// The JavaScript compiler needs some thousands of calls.
	c := comparison{name: "workflow", warmUp: 10 * time.Second}
	for _, system := range []struct {
		peer  string
		start func(context.Context, *bench, string) (side, runFunc, error)
	}{{"typescript", troupeWorkflow}, {"restate", restateWorkflow}} {
		program, found := b.peer(system.peer)
		if !found {
			break
		}
		s, start, err := system.start(ctx, b, program)
		if err != nil {
			return err
		}
		load := &workflowLoad{start: start}
		if err := await(ctx, "a first run ends", s.servers, func() error { return load.call(ctx, 0) }); err != nil {
			return err
		}
		s.run = load.run
		c.sides = append(c.sides, s)
	}
	if len(c.sides) == 0 {
		fmt.Fprintln(os.Stderr, "workflow is left out: it needs the TypeScript handler, which --install-peers builds")
		return nil
	}
	return b.compare(ctx, c)
}
