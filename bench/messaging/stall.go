package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	troupe "troupe.invalid/troupe.git/clients/go"
)

const (
	// The node ends a stream that has read nothing for 30 s, and all must last until the end.
	maxStalled = 8
	// Small, so that messages in transit take little of the node's memory.
	stallWindow  = 1024
	stallStep    = 100 * stride
	stallDropped = 100_000
	stallNode    = 1
)

// stalled is a subscription that nobody reads, with the numbers of the messages that were published to it.
type stalled struct {
	stream     *troupe.Stream[troupe.Delivery]
	first, end uint64
}

// measureStall adds one stalled subscriber in each run. Each has its own topic, so that they share no messages. One
// more subscriber on the same node reads all topics, and must lose nothing.
func measureStall(ctx context.Context, b *bench) error {
	system, err := b.startTroupeBus(ctx)
	if err != nil {
		return err
	}
	f, err := newFanout(ctx, system, "stall.*", "stall.warm_up", 1, stallWindow)
	if err != nil {
		return err
	}
	if err := f.publishWhile(ctx, func() bool { return f.published < stallDropped }); err != nil {
		return err
	}
	pid := system.cluster.nodes[stallNode].pid
	var all []stalled
	for run := range min(b.runs, maxStalled) {
		before, err := residentMiB(pid)
		if err != nil {
			return err
		}
		f.topic = fmt.Sprint("stall.", run)
		s := stalled{first: f.published}
		if s.stream, err = system.open(ctx, stallNode, f.topic); err != nil {
			return err
		}
		peak, err := overflow(ctx, system.cluster, f)
		if err != nil {
			return err
		}
		s.end = f.published
		all = append(all, s)
		fmt.Fprintf(os.Stderr, "%sstall.rss_mib  run %d: %s MiB\n", prefix, run+1, grouped(peak-before))
		b.report.add("stall.rss_mib", "MiB", peak-before)
	}
	queued, err := system.cluster.metric(ctx, stallNode, "troupe_pubsub_queued_bytes")
	if err != nil {
		return err
	}
	b.report.add("stall.queued_mib", "MiB", queued/(1<<20)/float64(len(all)))
	return inParallel(ctx, len(all), func(ctx context.Context, i int) error { return all[i].resume(ctx) })
}

// overflow publishes until the node has dropped many more messages, and returns its highest memory meanwhile.
func overflow(ctx context.Context, cluster *troupeCluster, f *fanout) (peak float64, err error) {
	const series = `troupe_pubsub_dropped_total{reason="slow_subscriber"}`
	before, err := cluster.metric(ctx, stallNode, series)
	if err != nil {
		return 0, err
	}
	for limit := f.published + 20*stallDropped; f.published < limit; {
		end := f.published + stallStep
		if err := f.publishWhile(ctx, func() bool { return f.published < end }); err != nil {
			return 0, err
		}
		resident, err := residentMiB(cluster.nodes[stallNode].pid)
		if err != nil {
			return 0, err
		}
		peak = max(peak, resident)
		if dropped, err := cluster.metric(ctx, stallNode, series); err != nil || dropped-before >= stallDropped {
			return peak, err
		}
	}
	return 0, errors.New("the node does not drop the messages of a stalled subscriber")
}

// resume checks that each message is delivered, or counted by a gap notice in its place.
func (s stalled) resume(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	next := s.first
	for next < s.end {
		delivery, err := s.stream.Next(ctx)
		number, intact := numberOf(delivery.Data)
		switch {
		case err != nil:
			return fmt.Errorf("a stalled subscriber got neither message %d nor a gap notice: %w", next, err)
		case delivery.Gap && delivery.Dropped == 0:
			return errors.New("a stalled subscriber was disconnected before the end; use fewer --runs")
		case delivery.Gap:
			next += delivery.Dropped
		case !intact || number != next:
			return fmt.Errorf("a stalled subscriber got message %d instead of %d", number, next)
		default:
			next++
		}
	}
	if next != s.end {
		return fmt.Errorf("the gap notices count %d messages too many", next-s.end)
	}
	return nil
}
