package main

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// About half of what Troupe queues for a subscriber, and far less than NATS does.
const pubSubWindow = 8192

type troupeBus struct {
	cluster   *troupeCluster
	publisher *troupe.Client
	last      *troupe.Publication
}

func (b *bench) startTroupeBus(ctx context.Context) (*troupeBus, error) {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return nil, err
	}
	publisher, err := cluster.connect(cluster.endpoints[0])
	return &troupeBus{cluster: cluster, publisher: publisher}, err
}

func (b *troupeBus) open(ctx context.Context, node int, pattern string) (*troupe.Stream[troupe.Delivery], error) {
	client, err := b.cluster.connect(b.cluster.endpoints[node])
	if err != nil {
		return nil, err
	}
	return client.Subscribe(ctx, pattern, troupe.SubscribeOptions{})
}

func (b *troupeBus) subscribe(ctx context.Context, node int, pattern string, onMessage func([]byte), onGap func()) error {
	stream, err := b.open(ctx, node, pattern)
	if err != nil {
		return err
	}
	go func() {
		for delivery, err := range stream.All(ctx) {
			if err != nil || delivery.Gap {
				onGap()
			} else {
				onMessage(delivery.Data)
			}
		}
	}()
	return nil
}

// A failure of an earlier message than the last shows as a loss.
func (b *troupeBus) publish(ctx context.Context, topic string, data []byte) error {
	b.last = b.publisher.PublishAsync(ctx, troupe.Message{Topic: topic, Data: data})
	return nil
}

func (b *troupeBus) flush(ctx context.Context) error { return b.last.Wait(ctx) }

type natsBus struct {
	cluster   *natsCluster
	publisher *nats.Conn
}

func (b *natsBus) subscribe(_ context.Context, node int, pattern string, onMessage func([]byte), onGap func()) error {
	connection, err := b.cluster.connect(node, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) { onGap() }))
	if err == nil {
		_, err = connection.Subscribe(pattern, func(message *nats.Msg) { onMessage(message.Data) })
	}
	return err
}

func (b *natsBus) publish(_ context.Context, topic string, data []byte) error {
	return b.publisher.Publish(topic, data)
}

func (b *natsBus) flush(context.Context) error { return b.publisher.FlushTimeout(callTimeout) }

func measurePubSub(ctx context.Context, b *bench, subscribers int) error {
	c := comparison{name: fmt.Sprint("pubsub_", subscribers)}
	add := func(name string, servers []*process, system bus) error {
		f, err := newFanout(ctx, system, "bench.messages", "bench.messages", subscribers, pubSubWindow)
		if err == nil {
			c.sides = append(c.sides, side{name: name, servers: servers, run: f.run})
		}
		return err
	}
	ours, err := b.startTroupeBus(ctx)
	if err != nil {
		return err
	}
	if err := add("troupe", ours.cluster.nodes, ours); err != nil {
		return err
	}
	if program, found := b.peer("nats"); found {
		cluster, err := b.startNATS(ctx, program, coreNATS)
		if err != nil {
			return err
		}
		publisher, err := cluster.connect(0)
		if err != nil {
			return err
		}
		if err := add("nats", cluster.servers, &natsBus{cluster, publisher}); err != nil {
			return err
		}
	}
	return b.compare(ctx, c)
}
