package main

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

const (
	// The publisher looks at the subscribers after this many messages.
	stride = 256
	// What a subscriber has not received after this long without progress is lost.
	defaultLossTimeout = 10 * time.Second
)

// bus is a pub/sub system with a publisher on the first node.
type bus interface {
	// subscribe opens a connection to the node, and calls the functions from one goroutine each.
	subscribe(ctx context.Context, node int, pattern string, onMessage func([]byte), onGap func()) error
	// publish queues a copy of the data.
	publish(ctx context.Context, topic string, data []byte) error
	// flush returns when the node has accepted what was published.
	flush(ctx context.Context) error
}

// receiver checks what one subscriber gets.
type receiver struct {
	probed atomic.Bool
	// The number after the highest that has arrived.
	next atomic.Uint64
	// Messages that were skipped; that were damaged, repeated or out of order; and notices of loss.
	skipped, wrong, gaps atomic.Uint64
	progress             chan<- struct{}
	// Keeps receivers on different cache lines.
	_ [64]byte
}

func (r *receiver) receive(data []byte) {
	if len(data) == 0 {
		r.probed.Store(true)
		return
	}
	number, intact := numberOf(data)
	next := r.next.Load()
	if !intact || number < next {
		r.wrong.Add(1)
		return
	}
	if number > next {
		r.skipped.Add(number - next)
	}
	r.next.Store(number + 1)
	if (number+1)%stride == 0 {
		select {
		case r.progress <- struct{}{}:
		default:
		}
	}
}

// fanout publishes numbered messages, and stays at most a window ahead of its slowest subscriber. Neither system slows
// a publisher down reliably, so without a window the run would measure how fast they drop messages.
type fanout struct {
	bus         bus
	topic       string
	window      uint64
	lossTimeout time.Duration
	receivers   []*receiver
	progress    chan struct{}
	published   uint64
}

// newFanout spreads the subscribers over all nodes but the publisher's, and returns when messages reach them all.
func newFanout(ctx context.Context, b bus, pattern, topic string, subscribers int, window uint64) (*fanout, error) {
	f := &fanout{bus: b, topic: topic, window: window, lossTimeout: defaultLossTimeout, progress: make(chan struct{}, 1)}
	for i := range subscribers {
		r := &receiver{progress: f.progress}
		f.receivers = append(f.receivers, r)
		if err := b.subscribe(ctx, 1+i%(clusterSize-1), pattern, r.receive, func() { r.gaps.Add(1) }); err != nil {
			return nil, err
		}
	}
	return f, await(ctx, "all subscribers get messages", nil, func() error {
		for i, r := range f.receivers {
			if !r.probed.Load() {
				if err := b.publish(ctx, topic, nil); err != nil {
					return err
				}
				return fmt.Errorf("subscriber %d has none", i)
			}
		}
		return nil
	})
}

// run counts deliveries, and its time ends with the last one.
func (f *fanout) run(ctx context.Context, duration time.Duration) (sample, error) {
	before, begin := f.published, time.Now()
	err := f.publishWhile(ctx, func() bool { return time.Since(begin) < duration })
	return sample{operations: int(f.published-before) * len(f.receivers), elapsed: time.Since(begin)}, err
}

// publishWhile fails unless every subscriber gets every message, once and in order.
func (f *fanout) publishWhile(ctx context.Context, more func() bool) error {
	var buffer []byte
	for inTime := true; inTime; inTime = more() && f.awaitBacklog(ctx, f.window-stride) {
		for range stride {
			buffer = payload(buffer, f.published)
			if err := f.bus.publish(ctx, f.topic, buffer); err != nil {
				return err
			}
			f.published++
		}
	}
	if err := f.bus.flush(ctx); err != nil {
		return err
	}
	f.awaitBacklog(ctx, 0)
	var lost, wrong, gaps uint64
	for _, r := range f.receivers {
		lost += r.skipped.Load() + f.published - r.next.Load()
		wrong += r.wrong.Load()
		gaps += r.gaps.Load()
	}
	if lost+wrong+gaps > 0 {
		return fmt.Errorf("of %d deliveries, %d are lost and %d damaged, repeated or out of order; %d gap notices",
			f.published*uint64(len(f.receivers)), lost, wrong, gaps)
	}
	return ctx.Err()
}

// awaitBacklog reports whether all subscribers came within limit of the publisher.
func (f *fanout) awaitBacklog(ctx context.Context, limit uint64) bool {
	for {
		slowest := uint64(math.MaxUint64)
		for _, r := range f.receivers {
			slowest = min(slowest, r.next.Load())
		}
		if f.published-slowest <= limit {
			return true
		}
		select {
		case <-f.progress:
		case <-time.After(f.lossTimeout):
			return false
		case <-ctx.Done():
			return false
		}
	}
}
