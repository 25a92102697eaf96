package main

import (
	"context"
	"fmt"
	"time"
)

// measureTracing compares a cluster that traces every request with one that traces none.
func measureTracing(ctx context.Context, b *bench) error {
	gets, sets := comparison{name: "tracing_get"}, comparison{name: "tracing_set"}
	for _, setting := range []struct {
		name  string
		ratio int
	}{{"on", 1}, {"off", 0}} {
		cluster, err := b.startTroupe(ctx, setting.name, fmt.Sprint("--trace-sample-ratio=", setting.ratio))
		if err != nil {
			return err
		}
		load, err := newKeyLoad(cluster, 10_000)
		if err != nil {
			return err
		}
		if err := load.fill(ctx); err != nil {
			return err
		}
		spans := &spanCheck{cluster: cluster, traced: setting.ratio > 0}
		gets.sides = append(gets.sides, spans.side(setting.name, load.gets))
		sets.sides = append(sets.sides, spans.side(setting.name, load.sets))
	}
	if err := b.compare(ctx, gets); err != nil {
		return err
	}
	return b.compare(ctx, sets)
}

// spanCheck fails a run unless the nodes recorded a span for every call, or with tracing off for none.
type spanCheck struct {
	cluster *troupeCluster
	traced  bool
}

func (c *spanCheck) recorded(ctx context.Context) (sum int, err error) {
	for node := range c.cluster.nodes {
		spans, err := c.cluster.metric(ctx, node, "troupe_spans_recorded_total")
		if err != nil {
			return 0, err
		}
		sum += int(spans)
	}
	return sum, nil
}

func (c *spanCheck) side(name string, run func(context.Context, time.Duration) (sample, error)) side {
	var before int
	var last sample
	return side{name: name, servers: c.cluster.nodes,
		prepare: func(ctx context.Context) (err error) {
			before, err = c.recorded(ctx)
			return err
		},
		run: func(ctx context.Context, duration time.Duration) (_ sample, err error) {
			last, err = run(ctx, duration)
			return last, err
		},
		check: func(ctx context.Context) error {
			after, err := c.recorded(ctx)
			if spans := after - before; err == nil && ((c.traced && spans < last.operations) || (!c.traced && spans > 0)) {
				err = fmt.Errorf("%d calls left %d spans", last.operations, spans)
			}
			return err
		}}
}
