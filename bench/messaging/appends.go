package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// measureAppends times single appends by handlers/producer.py and producer.ts. Each side has a topic of its name.
func measureAppends(ctx context.Context, b *bench) error {
	var cluster *troupeCluster
	// The JavaScript compiler needs some thousands of calls.
	c := comparison{name: "appends", warmUp: 3 * time.Second}
	for _, sdk := range []struct{ peer, call string }{
		{"typescript", "typescript"}, {"python", "python"}, {"python", "python_blocking"},
	} {
		program, found := b.peer(sdk.peer)
		if !found {
			fmt.Fprintf(os.Stderr, "appends.%s is left out: it needs the SDK, which --install-peers builds\n", sdk.call)
			continue
		}
		if cluster == nil {
			var err error
			if cluster, err = b.startTroupe(ctx, "troupe"); err != nil {
				return err
			}
		}
		s, err := producerSide(ctx, cluster, program+"_producer", sdk.call)
		if err != nil {
			return err
		}
		c.sides = append(c.sides, s)
	}
	return b.compare(ctx, c)
}

// producerSide checks after each run that the topic has grown by the acknowledged appends.
func producerSide(ctx context.Context, cluster *troupeCluster, program, call string) (side, error) {
	client, err := cluster.connect(cluster.endpoints...)
	if err != nil {
		return side{}, err
	}
	topic := client.DurableTopic(call)
	if _, err := topic.Create(ctx, 0); err != nil {
		return side{}, err
	}
	producer, err := cluster.bench.start(call, program, cluster.endpoints[0])
	if err != nil {
		return side{}, err
	}
	s := driverSide(call, producer, cluster.nodes, call, callers)
	run, acknowledged := s.run, 0
	s.run = func(ctx context.Context, duration time.Duration) (sample, error) {
		result, err := run(ctx, duration)
		acknowledged += result.operations
		return result, err
	}
	s.check = func(ctx context.Context) error {
		info, err := topic.Describe(ctx)
		if err == nil && info.Last != uint64(acknowledged) {
			err = fmt.Errorf("the topic has %d messages after %d appends", info.Last, acknowledged)
		}
		return err
	}
	return s, nil
}
