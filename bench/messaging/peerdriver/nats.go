package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// As in Troupe's consumer loops.
const recordsPerCommit = 100

type natsClient struct {
	connection    *nats.Conn
	streams       jetstream.JetStream
	out           *output
	subscriptions map[int]*nats.Subscription
}

func connectNATS(endpoints []string, out *output) func(int) caller {
	connection, err := nats.Connect(strings.Join(endpoints, ","), nats.RetryOnFailedConnect(true))
	check(err)
	streams, err := jetstream.New(connection)
	check(err)
	client := &natsClient{connection, streams, out, map[int]*nats.Subscription{}}
	return func(int) caller { return client.call }
}

func (n *natsClient) call(ctx context.Context, c command) (_ object, err error) {
	switch c.Op {
	case "subscribe":
		n.subscriptions[c.ID], err = n.connection.Subscribe(c.Pattern, func(m *nats.Msg) {
			n.out.emit(c.ID, object{"data": m.Data})
		})
		if err != nil {
			return nil, err
		}
		return nil, n.connection.FlushWithContext(ctx)
	case "close":
		return nil, n.subscriptions[c.Stream].Unsubscribe()
	case "publish":
		for _, data := range c.Data {
			if err := n.connection.Publish(c.Topic, data); err != nil {
				return nil, err
			}
		}
		return nil, n.connection.FlushWithContext(ctx)
	case "topic_create":
		return nil, n.createStream(ctx, c.Topic)
	case "topic_delete":
		return nil, n.streams.DeleteStream(ctx, c.Topic)
	case "append":
		return n.append(ctx, c)
	case "commit":
		_, err := n.streams.CreateConsumer(ctx, c.Topic,
			jetstream.ConsumerConfig{Durable: c.Consumer, AckPolicy: jetstream.AckAllPolicy})
		return nil, err
	case "take":
		return n.take(ctx, c)
	}
	return nil, fmt.Errorf("unknown operation %q", c.Op)
}

// createStream retries, because JetStream takes a while to start after its servers.
func (n *natsClient) createStream(ctx context.Context, name string) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		_, err := n.streams.CreateStream(attempt, jetstream.StreamConfig{Name: name, Subjects: []string{name}, Replicas: 3})
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (n *natsClient) append(ctx context.Context, c command) (object, error) {
	last := len(c.Messages) - 1
	for _, message := range c.Messages[:last] {
		if _, err := n.streams.PublishAsync(c.Topic, message.Data); err != nil {
			return nil, err
		}
	}
	ack, err := n.streams.Publish(ctx, c.Topic, c.Messages[last].Data)
	if err != nil {
		return nil, err
	}
	return object{"sequence": fmt.Sprint(ack.Sequence - uint64(last))}, nil
}

func (n *natsClient) take(ctx context.Context, c command) (object, error) {
	consumer, err := n.streams.Consumer(ctx, c.Topic, c.Consumer)
	if err != nil {
		return nil, err
	}
	messages, err := consumer.Messages()
	if err != nil {
		return nil, err
	}
	defer messages.Stop()
	var sequences []string
	for len(sequences) < c.Count {
		message, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return nil, err
		}
		metadata, err := message.Metadata()
		if err != nil {
			return nil, err
		}
		sequences = append(sequences, fmt.Sprint(metadata.Sequence.Stream))
		if len(sequences) == c.Count {
			err = message.DoubleAck(ctx)
		} else if len(sequences)%recordsPerCommit == 0 {
			err = message.Ack()
		}
		if err != nil {
			return nil, err
		}
	}
	return object{"sequences": sequences}, nil
}
