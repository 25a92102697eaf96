package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	troupe "troupe.invalid/troupe.git/clients/go"
)

const (
	batchMessages  = 100
	batchProducers = 8
	fetchMessages  = 1000
	// A payload's number has the producer in its lowest byte, and above that counts the producer's messages.
	producerBits = 8
)

// durableLog is one topic with three replicas and one consumer.
type durableLog interface {
	// append returns when all messages are acknowledged.
	append(ctx context.Context, messages [][]byte) error
	// consume fetches up to limit messages, and moves the consumer's cursor past them.
	consume(ctx context.Context, limit int) ([][]byte, error)
	// length is the number of messages that were ever appended.
	length(ctx context.Context) (uint64, error)
}

type troupeLog struct{ topic troupe.DurableTopic }

func (l troupeLog) append(ctx context.Context, messages [][]byte) error {
	records := make([]troupe.Record, len(messages))
	for i, data := range messages {
		records[i].Data = data
	}
	_, err := l.topic.Append(ctx, records...)
	return err
}

func (l troupeLog) consume(ctx context.Context, limit int) (messages [][]byte, err error) {
	fetched, err := l.topic.Fetch(ctx, troupe.FetchOptions{Consumer: "bench", MaxMessages: uint32(limit)})
	if err != nil {
		return nil, err
	}
	for _, record := range fetched.Records {
		messages = append(messages, record.Data)
	}
	return messages, l.topic.Commit(ctx, "bench", fetched.Next)
}

func (l troupeLog) length(ctx context.Context) (uint64, error) {
	info, err := l.topic.Describe(ctx)
	return info.Last, err
}

type jetStreamLog struct {
	client   jetstream.JetStream
	stream   jetstream.Stream
	consumer jetstream.Consumer
}

func openJetStream(ctx context.Context, cluster *natsCluster) (l jetStreamLog, err error) {
	connection, err := cluster.connect(0)
	if err != nil {
		return l, err
	}
	if l.client, err = jetstream.New(connection); err != nil {
		return l, err
	}
	err = await(ctx, "JetStream has a stream and a consumer", cluster.servers, func() (err error) {
		// Until the servers have elected a leader, they leave requests unanswered.
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		l.stream, err = l.client.CreateStream(ctx, jetstream.StreamConfig{
			Name: "bench", Storage: jetstream.FileStorage, Replicas: clusterSize})
		if err == nil {
			l.consumer, err = l.stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{
				Durable: "bench", AckPolicy: jetstream.AckAllPolicy, MaxAckPending: -1})
		}
		return err
	})
	return l, err
}

// The messages of a batch are pipelined.
func (l jetStreamLog) append(ctx context.Context, messages [][]byte) (err error) {
	pending := make([]jetstream.PubAckFuture, len(messages))
	for i, data := range messages {
		if pending[i], err = l.client.PublishMsgAsync(&nats.Msg{Subject: "bench", Data: data}); err != nil {
			return err
		}
	}
	for _, future := range pending {
		select {
		case <-future.Ok():
		case err := <-future.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (l jetStreamLog) consume(ctx context.Context, limit int) (messages [][]byte, err error) {
	batch, err := l.consumer.Fetch(limit, jetstream.FetchMaxWait(callTimeout))
	if err != nil {
		return nil, err
	}
	var last jetstream.Msg
	for last = range batch.Messages() {
		messages = append(messages, last.Data())
	}
	if last == nil || batch.Error() != nil {
		return nil, batch.Error()
	}
	return messages, last.DoubleAck(ctx)
}

func (l jetStreamLog) length(ctx context.Context) (uint64, error) {
	info, err := l.stream.Info(ctx)
	if err != nil {
		return 0, err
	}
	return info.State.LastSeq, nil
}

// logLoad checks that the consumer gets each producer's messages once and in order.
type logLoad struct {
	log                durableLog
	appended, consumed [callers]uint64
}

func (l *logLoad) produce(ctx context.Context, producers, batch int, duration time.Duration) (sample, error) {
	s, err := closedLoop(ctx, producers, duration, func(ctx context.Context, producer int) error {
		messages := make([][]byte, batch)
		for i := range messages {
			messages[i] = payload(make([]byte, 0, payloadBytes), l.appended[producer]<<producerBits|uint64(producer))
			l.appended[producer]++
		}
		return l.log.append(ctx, messages)
	})
	s.operations *= batch
	return s, err
}

// consumeAll reads what has been appended since the last call.
func (l *logLoad) consumeAll(ctx context.Context) (sample, error) {
	var total uint64
	waiting := 0
	for producer, count := range l.appended {
		total += count
		waiting += int(count - l.consumed[producer])
	}
	s, begin := sample{operations: waiting}, time.Now()
	for waiting > 0 {
		messages, err := l.log.consume(ctx, min(waiting, fetchMessages))
		if err != nil {
			return s, err
		} else if len(messages) == 0 {
			return s, fmt.Errorf("%d acknowledged messages are missing", waiting)
		}
		for _, data := range messages {
			number, intact := numberOf(data)
			producer := number % (1 << producerBits)
			if !intact || producer >= callers || number>>producerBits != l.consumed[producer] {
				return s, errors.New("a message is damaged, missing, repeated or out of order")
			}
			l.consumed[producer]++
		}
		waiting -= len(messages)
	}
	s.elapsed = time.Since(begin)
	length, err := l.log.length(ctx)
	if err == nil && length != total {
		err = fmt.Errorf("the topic has %d messages instead of %d", length, total)
	}
	return s, err
}

func measureTopic(ctx context.Context, b *bench) error {
	single, batches, reads := comparison{name: "topic"}, comparison{name: "topic_batch"}, comparison{name: "topic_read"}
	add := func(name string, servers []*process, log durableLog) {
		load := &logLoad{log: log}
		appends := func(producers, batch int) side {
			return side{name: name, servers: servers,
				run: func(ctx context.Context, duration time.Duration) (sample, error) {
					return load.produce(ctx, producers, batch, duration)
				},
				check: func(ctx context.Context) error {
					_, err := load.consumeAll(ctx)
					return err
				}}
		}
		single.sides = append(single.sides, appends(callers, 1))
		batches.sides = append(batches.sides, appends(batchProducers, batchMessages))
		reads.sides = append(reads.sides, side{name: name, servers: servers,
			prepare: func(ctx context.Context) error {
				_, err := load.produce(ctx, batchProducers, batchMessages, b.duration/2)
				return err
			},
			run: func(ctx context.Context, _ time.Duration) (sample, error) { return load.consumeAll(ctx) }})
	}

	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return err
	}
	client, err := cluster.connect(cluster.endpoints...)
	if err != nil {
		return err
	}
	topic := client.DurableTopic("bench")
	// As in JetStream's default, nothing is deleted.
	if _, err := topic.Create(ctx, 1<<40); err != nil {
		return err
	}
	add("troupe", cluster.nodes, troupeLog{topic})
	if program, found := b.peer("nats"); found {
		for _, kind := range []natsKind{defaultJetStream, syncedJetStream} {
			peer, err := b.startNATS(ctx, program, kind)
			if err != nil {
				return err
			}
			log, err := openJetStream(ctx, peer)
			if err != nil {
				return err
			}
			add(kind.name, peer.servers, log)
		}
		// Syncing concerns only the appends.
		reads.sides = reads.sides[:2]
		b.report.note("topic: Troupe acknowledges after fdatasync on two of three nodes; jetstream does not wait for a sync,\n" +
			"and jetstream_sync has sync_interval: always")
	}
	for _, c := range []comparison{single, batches, reads} {
		if err := b.compare(ctx, c); err != nil {
			return err
		}
	}
	return nil
}
