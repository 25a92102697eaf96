package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

var errRefused = troupe.Errorf(codes.FailedPrecondition, "refused")

func (d *driver) openStream(client *troupe.Client, c command) error {
	ctx := context.Background()
	switch c.Op {
	case "watch":
		stream, err := client.Watch(ctx, c.key(),
			troupe.WatchOptions{Prefix: decode[bool](c.Prefix), InitialState: decode[bool](c.Initial), Cursor: c.Cursor})
		return relay(d, c, stream, err, func(changes troupe.Changes) {
			for _, e := range changes.Events {
				d.emit(c, object{
					"type": e.Type.String(), "key": []byte(e.Key), "value": bytesOf(e.Value), "version": fmt.Sprint(e.Version),
				})
			}
		})
	case "subscribe":
		return d.subscribe(ctx, client, c)
	case "state_watch":
		stream, err := client.StatePool(c.Pool).Watch(ctx, c.Path)
		return relay(d, c, stream, err, func(value troupe.StateValue) { d.emit(c, describeState(value)) })
	case "consume":
		follow(d, c, func(ctx context.Context) iter.Seq2[troupe.Fetched, error] {
			return client.DurableTopic(c.Topic).Consume(ctx, c.Consumer, troupe.ConsumeOptions{})
		}, func(batch troupe.Fetched) {
			for _, record := range batch.Records {
				d.emit(c, object{"sequence": fmt.Sprint(record.Sequence), "data": bytesOf(record.Data)})
			}
		})
		return nil
	case "observe":
		follow(d, c, func(ctx context.Context) iter.Seq2[troupe.Holder, error] {
			return client.Observe(ctx, c.Name)
		}, func(holder troupe.Holder) {
			if holder.Free() {
				d.emit(c, object{"free": true})
			} else {
				d.emit(c, object{"token": fmt.Sprint(holder.Token), "value": bytesOf(holder.Value)})
			}
		})
		return nil
	case "flow_host":
		worker, err := d.hostWorkflow(ctx, client, c)
		return d.supervise(c, worker, err)
	case "host":
		var hosted troupe.Hostable = counterType[counter](d, client, c)
		if c.Extended {
			hosted = labelledType(d, client, c)
		}
		worker, err := client.HostWith(ctx, troupe.HostOptions{Concurrency: c.Concurrency}, hosted)
		return d.supervise(c, worker, err)
	}
	worker, err := client.Work(ctx, c.Pool, troupe.WorkOptions{Size: c.Size}, d.taskHandler(c))
	return d.supervise(c, worker, err)
}

// subscribe reads the stream itself unless it needs SubscribeFunc, so that the scenarios cover both.
func (d *driver) subscribe(ctx context.Context, client *troupe.Client, c command) error {
	handler := d.deliveryHandler(client, c)
	if c.Concurrency != 0 || c.Ordered {
		worker, err := client.SubscribeFunc(ctx, c.Pattern, troupe.SubscribeFuncOptions{
			Group: c.Group, Client: c.Client, Concurrency: c.Concurrency, Ordered: c.Ordered,
		}, handler)
		return d.supervise(c, worker, err)
	}
	stream, err := client.Subscribe(ctx, c.Pattern, troupe.SubscribeOptions{Group: c.Group, Client: c.Client})
	return relay(d, c, stream, err, func(m troupe.Delivery) {
		if err := handler(ctx, m); err != nil {
			m.Reject(err)
		} else {
			m.Ack()
		}
	})
}

func (d *driver) deliveryHandler(client *troupe.Client, c command) troupe.DeliveryHandler {
	var handled atomic.Int64
	return func(ctx context.Context, m troupe.Delivery) error {
		if m.Gap {
			d.emit(c, object{"gap": true})
			return nil
		}
		d.emit(c, object{"topic": m.Topic, "data": bytesOf(m.Data), "id": m.ID})
		if c.Hold != "" {
			if err := awaitDeletion(ctx, client, c.Hold+string(m.Data)); err != nil {
				return err
			}
			defer d.emit(c, object{"done": true, "topic": m.Topic, "data": bytesOf(m.Data)})
		}
		time.Sleep(millis(c.Ms))
		if handled.Add(1) <= int64(c.Reject) {
			return errRefused
		}
		return nil
	}
}

func relay[T any](d *driver, c command, events *troupe.Stream[T], err error, handle func(T)) error {
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	d.handles.Store(c.ID, stream{
		cursor: events.Cursor,
		close: func(context.Context) error {
			events.Close()
			return nil
		},
		drain: func(ctx context.Context) error {
			events.Drain()
			select {
			case <-ended:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		},
	})
	go func() {
		defer close(ended)
		for event, err := range events.All(context.Background()) {
			if err == nil {
				handle(event)
			}
			d.reportEnd(c, err)
		}
	}()
	return nil
}

// follow makes a stream of an iterator.
func follow[T any](d *driver, c command, open func(context.Context) iter.Seq2[T, error], handle func(T)) {
	ctx, cancel := context.WithCancel(context.Background())
	d.handles.Store(c.ID, stream{close: func(context.Context) error {
		cancel()
		return nil
	}})
	go func() {
		for event, err := range open(ctx) {
			if err == nil {
				handle(event)
			} else if ctx.Err() == nil {
				d.reportEnd(c, err)
			}
		}
	}()
}

func (d *driver) supervise(c command, worker *troupe.Worker, err error) error {
	if err != nil {
		return err
	}
	d.handles.Store(c.ID, stream{close: worker.Drain, drain: worker.Drain})
	go func() { d.reportEnd(c, worker.Wait()) }()
	return nil
}

func (d *driver) reportEnd(c command, err error) {
	if err != nil && !errors.Is(err, troupe.ErrClosed) {
		d.emit(c, object{"error": describe(err)})
	}
}

func (d *driver) taskHandler(c command) troupe.TaskHandler {
	return func(_ context.Context, task troupe.Task) ([]byte, error) {
		d.emit(c, object{"data": bytesOf(task.Data), "attempt": task.Attempt})
		if c.Stall {
			select {}
		}
		switch string(task.Data) {
		case "fail":
			return nil, errRefused
		case "throw":
			panic("thrown")
		case "exit":
			time.Sleep(200 * time.Millisecond)
			os.Exit(1)
		}
		time.Sleep(millis(c.Ms))
		slices.Reverse(task.Data)
		return task.Data, nil
	}
}
