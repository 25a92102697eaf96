package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
			troupe.WatchOptions{Prefix: decode[bool](c.Prefix), InitialState: decode[bool](c.Initial)})
		return relay(d, c, stream, err, func(changes troupe.Changes) {
			for _, e := range changes.Events {
				d.emit(c, object{
					"type": e.Type.String(), "key": []byte(e.Key), "value": bytesOf(e.Value), "version": fmt.Sprint(e.Version),
				})
			}
		})
	case "subscribe":
		stream, err := client.Subscribe(ctx, c.Pattern, troupe.SubscribeOptions{Group: c.Group, Client: c.Client})
		rejections := c.Reject
		return relay(d, c, stream, err, func(m troupe.Delivery) {
			if m.Gap {
				d.emit(c, object{"gap": true})
				return
			}
			d.emit(c, object{"topic": m.Topic, "data": bytesOf(m.Data), "id": m.ID})
			if rejections--; rejections >= 0 {
				m.Reject(errRefused)
			} else {
				m.Ack()
			}
		})
	case "state_watch":
		stream, err := client.StatePool(c.Pool).Watch(ctx, c.Path)
		return relay(d, c, stream, err, func(value troupe.StateValue) { d.emit(c, describeState(value)) })
	case "host":
		worker, err := client.Host(ctx, d.counterType(c))
		return d.supervise(c, worker, err)
	}
	worker, err := client.Work(ctx, c.Pool, troupe.WorkOptions{Size: c.Size}, d.taskHandler(c))
	return d.supervise(c, worker, err)
}

func relay[T any](d *driver, c command, stream *troupe.Stream[T], err error, handle func(T)) error {
	if err != nil {
		return err
	}
	d.closers.Store(c.ID, func(context.Context) error {
		stream.Close()
		return nil
	})
	go func() {
		for event, err := range stream.All(context.Background()) {
			if err == nil {
				handle(event)
			}
			d.reportEnd(c, err)
		}
	}()
	return nil
}

func (d *driver) supervise(c command, worker *troupe.Worker, err error) error {
	if err != nil {
		return err
	}
	d.closers.Store(c.ID, worker.Drain)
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
		if string(task.Data) == "fail" {
			return nil, errRefused
		}
		slices.Reverse(task.Data)
		return task.Data, nil
	}
}

type counter struct {
	Count int64 `json:"count"`
}

func (d *driver) counterType(c command) *troupe.ActorType[counter] {
	type turn = troupe.Turn[counter]
	type order struct {
		To    string
		Ms, N int64
	}
	t := &troupe.ActorType[counter]{Name: c.Type, Durable: c.Durable, SchemaVersion: c.SchemaVersion}
	troupe.Handle(t, "add", func(_ context.Context, t *turn, n int64) (int64, error) {
		if c.Stall {
			d.emit(c, object{"stalled": true})
			select {}
		}
		t.State.Count += n
		return t.State.Count, nil
	})
	troupe.Handle(t, "get", func(_ context.Context, t *turn, _ troupe.None) (int64, error) {
		return t.State.Count, nil
	}, troupe.ReadOnly)
	troupe.Handle(t, "fail", func(_ context.Context, t *turn, n int64) (troupe.None, error) {
		t.State.Count += n
		return troupe.None{}, errRefused
	})
	troupe.Handle(t, "forward", func(_ context.Context, t *turn, o order) (troupe.None, error) {
		t.Send(o.To, "add", o.N)
		return troupe.None{}, nil
	})
	troupe.Handle(t, "remind", func(_ context.Context, t *turn, o order) (troupe.None, error) {
		t.RemindAt("r", t.Now.Add(time.Duration(o.Ms)*time.Millisecond), "tick", o.N)
		return troupe.None{}, nil
	})
	troupe.Handle(t, "tick", func(_ context.Context, t *turn, n int64) (troupe.None, error) {
		t.State.Count += n
		return troupe.None{}, nil
	}, troupe.Internal)
	troupe.Handle(t, "clear", func(_ context.Context, t *turn, _ troupe.None) (troupe.None, error) {
		t.DeleteState()
		return troupe.None{}, nil
	})
	return t
}
