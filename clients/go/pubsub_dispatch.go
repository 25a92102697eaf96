package troupe

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
)

// Once this much waits behind the handlers of busy topics, an ordered subscription stops reading.
const (
	maxWaitingDeliveries = 1024
	maxWaitingBytes      = 16 << 20
)

// SubscribeFuncOptions modifies SubscribeFunc.
type SubscribeFuncOptions struct {
	// Group and Client are as in SubscribeOptions.
	Group, Client string
	// Concurrency is the number of handlers that run at once. The default is 1, and the limit 16,384.
	Concurrency int
	// Ordered handles the messages of each topic one at a time, in the order of their arrival. A gap notice is then
	// handled alone, after all that came before it.
	Ordered bool
}

// DeliveryHandler handles a message or a gap notice. Its result takes the place of Ack and Reject, which do nothing
// here. Its context has the message's trace, and ends when the worker is closed.
type DeliveryHandler func(context.Context, Delivery) error

// SubscribeFunc is Subscribe with a handler. Draining the worker unsubscribes, and handles all that has arrived.
func (c *Client) SubscribeFunc(ctx context.Context, pattern string, options SubscribeFuncOptions,
	handler DeliveryHandler) (*Worker, error) {
	options.Concurrency = cmp.Or(options.Concurrency, 1)
	if err := checkConcurrency(options.Concurrency); err != nil {
		return nil, err
	}
	ctx, cancel := c.child(ctx)
	stream, err := c.Subscribe(ctx, pattern, SubscribeOptions{Group: options.Group, Client: options.Client})
	if err != nil {
		cancel(err)
		return nil, err
	}
	d := &dispatcher{
		ctx: ctx, options: options, handler: handler, logger: c.logger,
		finished: make(chan struct{}, 1), busy: map[string][]Delivery{},
	}
	// It outlasts the stream's own task by the handlers that are left.
	t := &task{cancel: cancel, drain: stream.Drain, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		defer cancel(ErrClosed)
		d.run(stream)
		<-stream.task.done
		t.err = cmp.Or(context.Cause(ctx), stream.task.err)
	}()
	return &Worker{t}, nil
}

// dispatcher runs a subscription's handlers. It reads only while one is free, so a backlog stays at the node.
type dispatcher struct {
	ctx     context.Context
	options SubscribeFuncOptions
	handler DeliveryHandler
	logger  *slog.Logger
	// Wakes await after a handler has returned.
	finished chan struct{}

	mutex   sync.Mutex
	running int
	// With Ordered: the topics that have a running handler, and what waits behind it.
	busy                  map[string][]Delivery
	waiting, waitingBytes int
}

// run returns when the stream has ended and all of it is handled, or when the context ends.
func (d *dispatcher) run(stream *Stream[Delivery]) {
	for d.await(d.hasRoom) {
		delivery, err := stream.Next(d.ctx)
		if err != nil {
			break
		}
		if !delivery.Gap || !d.options.Ordered {
			d.admit(delivery)
		} else if d.await(d.isIdle) {
			d.admit(delivery)
			d.await(d.isIdle)
		}
	}
	d.await(d.isIdle)
}

func (d *dispatcher) isIdle() bool { return d.running == 0 }

func (d *dispatcher) hasRoom() bool {
	return d.running < d.options.Concurrency && d.waiting < maxWaitingDeliveries && d.waitingBytes < maxWaitingBytes
}

// await checks the condition under the lock. It returns false if the context ends first.
func (d *dispatcher) await(condition func() bool) bool {
	for d.ctx.Err() == nil {
		d.mutex.Lock()
		holds := condition()
		d.mutex.Unlock()
		if holds {
			return true
		}
		select {
		case <-d.finished:
		case <-d.ctx.Done():
		}
	}
	return false
}

func (d *dispatcher) admit(delivery Delivery) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if queue, busy := d.busy[delivery.Topic]; busy {
		d.busy[delivery.Topic] = append(queue, delivery)
		d.waiting++
		d.waitingBytes += len(delivery.Data)
		return
	}
	if d.options.Ordered {
		d.busy[delivery.Topic] = nil
	}
	d.running++
	go d.handle(delivery)
}

func (d *dispatcher) handle(delivery Delivery) {
	defer d.finish(delivery.Topic)
	// Its acknowledgement could not be sent, so the publisher repeats it.
	if delivery.token != 0 && delivery.subscriber.stream.link.ctx.Err() != nil {
		return
	}
	given := delivery
	given.token = 0
	protect(d.ctx, d.logger, codeSite{name: cmp.Or(delivery.Topic, "a gap notice")}, func() error {
		return d.handler(WithTraceparent(d.ctx, delivery.Traceparent), given)
	}, func(f *handlerFailure) {
		if f == nil {
			delivery.Ack()
		} else {
			delivery.settle(cmp.Or(f.message, "rejected"))
		}
	})
}

// finish passes a handler's place on to the topic's next message, or frees it.
func (d *dispatcher) finish(topic string) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if queue := d.busy[topic]; len(queue) > 0 && d.ctx.Err() == nil {
		next := queue[0]
		queue[0], d.busy[topic] = Delivery{}, queue[1:]
		d.waiting--
		d.waitingBytes -= len(next.Data)
		go d.handle(next)
	} else {
		delete(d.busy, topic)
		d.running--
	}
	select {
	case d.finished <- struct{}{}:
	default:
	}
}
