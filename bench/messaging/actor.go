package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// Each caller has its own counters, so it knows what each reply must be.
const countersPerCaller = 4

// addFunc adds to a durable counter, and returns its new value.
type addFunc func(ctx context.Context, counter, amount int, idempotencyKey string) (int, error)

type counterLoad struct {
	add    addFunc
	counts [callers * countersPerCaller]int
}

func (l *counterLoad) call(ctx context.Context, counter, amount int) error {
	count, err := l.add(ctx, counter, amount, strconv.FormatUint(rand.Uint64(), 16))
	if l.counts[counter] += amount; err == nil && count != l.counts[counter] {
		err = fmt.Errorf("counter %d is %d instead of %d", counter, count, l.counts[counter])
	}
	return err
}

func (l *counterLoad) run(ctx context.Context, duration time.Duration) (sample, error) {
	return closedLoop(ctx, callers, duration, func(ctx context.Context, caller int) error {
		return l.call(ctx, caller*countersPerCaller+rand.IntN(countersPerCaller), 1)
	})
}

func (l *counterLoad) checkAll(ctx context.Context) error {
	return forEach(ctx, len(l.counts), func(ctx context.Context, counter int) error { return l.call(ctx, counter, 0) })
}

func (b *bench) startHandler(ctx context.Context, name, program string, arguments ...string) (*process, error) {
	handler, err := b.start(name, program, arguments...)
	if err == nil {
		_, err = handler.awaitReady(ctx)
	}
	return handler, err
}

func troupeCounters(ctx context.Context, b *bench, program string) (side, addFunc, error) {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return side{}, nil, err
	}
	handler, err := b.startHandler(ctx, "troupe_handler", program, cluster.endpoints...)
	if err != nil {
		return side{}, nil, err
	}
	client, err := cluster.connect(cluster.endpoints...)
	add := func(ctx context.Context, counter, amount int, key string) (count int, err error) {
		err = client.Ask(ctx, "tally:"+strconv.Itoa(counter), "add", amount, &count, troupe.WithIdempotencyKey(key))
		return count, err
	}
	return side{name: "troupe", servers: cluster.nodes, clients: []*process{handler}}, add, err
}

func restateCounters(ctx context.Context, b *bench, program string) (side, addFunc, error) {
	cluster, s, err := b.startRestateSide(ctx, program, clusterSize)
	add := func(ctx context.Context, counter, amount int, key string) (int, error) {
		url := fmt.Sprintf("http://%s/tally/%d/add", cluster.ingresses[counter%clusterSize], counter)
		reply, err := fetch(ctx, url, strconv.Itoa(amount), "Idempotency-Key", key)
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(string(reply))
	}
	b.report.note("actor: both commit after a sync on two of three nodes, and both store an idempotency key for each call")
	return s, add, err
}

func measureActor(ctx context.Context, b *bench) error {
	// The JavaScript compiler needs some thousands of calls.
	c := comparison{name: "actor", warmUp: 10 * time.Second}
	var loads []*counterLoad
	for _, system := range []struct {
		peer  string
		start func(context.Context, *bench, string) (side, addFunc, error)
	}{{"typescript", troupeCounters}, {"restate", restateCounters}} {
		program, found := b.peer(system.peer)
		if !found {
			break
		}
		s, add, err := system.start(ctx, b, program)
		if err != nil {
			return err
		}
		load := &counterLoad{add: add}
		if err := await(ctx, "all counters answer", s.servers, func() error { return load.checkAll(ctx) }); err != nil {
			return err
		}
		s.run = load.run
		c.sides, loads = append(c.sides, s), append(loads, load)
	}
	if len(loads) == 0 {
		fmt.Fprintln(os.Stderr, "actor is left out: it needs the TypeScript handler, which --install-peers builds")
		return nil
	}
	if err := b.compare(ctx, c); err != nil {
		return err
	}
	return inParallel(ctx, len(loads), func(ctx context.Context, i int) error { return loads[i].checkAll(ctx) })
}
