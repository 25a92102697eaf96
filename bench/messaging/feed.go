package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
)

const (
	feedActors = 1000
	// A run has this many messages for each second of --seconds, so that both sides send equally many.
	feedMessagesPerSecond = 6000
	feedType, feedMethod  = "ledger", "add"
)

// ledger is an actor's state. Each message is another number, so a repeated one cannot make up for a lost one.
type ledger struct{ Count, Sum int }

func (l *ledger) add(number int) { l.Count, l.Sum = l.Count+1, l.Sum+number }

func ledgerID(number int) string { return strconv.Itoa(number % feedActors) }

// sendFunc sends the count numbers from first on, each to its ledger.
type sendFunc func(ctx context.Context, first, count int) error

// feedLoad is shared by both sides, as the actors are.
type feedLoad struct {
	client *troupe.Client
	topic  troupe.DurableTopic
	sent   int
	want   [feedActors]ledger

	mutex sync.Mutex
	// A set, because a handler may run again.
	unhandled map[int]bool
	handled   chan struct{}
}

func (l *feedLoad) handle(_ context.Context, turn *troupe.Turn[ledger], number int) (troupe.None, error) {
	turn.State.add(number)
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.unhandled[number] {
		if delete(l.unhandled, number); len(l.unhandled) == 0 {
			close(l.handled)
		}
	}
	return troupe.None{}, nil
}

func (l *feedLoad) appendAll(ctx context.Context, first, count int) error {
	return forEach(ctx, count/batchMessages, func(ctx context.Context, batch int) error {
		records := make([]troupe.Record, batchMessages)
		for i := range records {
			number := first + batch*batchMessages + i
			records[i] = troupe.Record{Subject: ledgerID(number), Data: []byte(strconv.Itoa(number))}
		}
		_, err := l.topic.Append(ctx, records...)
		return err
	})
}

func (l *feedLoad) tellAll(ctx context.Context, first, count int) error {
	return forEach(ctx, count, func(ctx context.Context, i int) error {
		return l.client.Tell(ctx, feedType+":"+ledgerID(first+i), feedMethod, first+i)
	})
}

// run times whole batches, from the first send until the handler has seen every number.
func (l *feedLoad) run(ctx context.Context, duration time.Duration, send sendFunc) (sample, error) {
	first, count := l.sent, int(duration.Seconds()*feedMessagesPerSecond)/batchMessages*batchMessages
	unhandled, handled := make(map[int]bool, count), make(chan struct{})
	for ; l.sent < first+count; l.sent++ {
		unhandled[l.sent] = true
		l.want[l.sent%feedActors].add(l.sent)
	}
	l.mutex.Lock()
	l.unhandled, l.handled = unhandled, handled
	l.mutex.Unlock()

	begin := time.Now()
	if err := send(ctx, first, count); err != nil {
		return sample{}, err
	}
	select {
	case <-handled:
		return sample{operations: count, elapsed: time.Since(begin)}, nil
	case <-ctx.Done():
		l.mutex.Lock()
		defer l.mutex.Unlock()
		return sample{}, fmt.Errorf("%d of %d messages were not handled: %w", len(unhandled), count, ctx.Err())
	}
}

// check compares each actor's committed state with all that it was ever sent.
func (l *feedLoad) check(ctx context.Context) error {
	return forEach(ctx, min(l.sent, feedActors), func(ctx context.Context, i int) error {
		actor := feedType + ":" + ledgerID(i)
		var status troupe.ActorStatus
		err := await(ctx, actor+" is idle", nil, func() (err error) {
			if status, err = l.client.Actor(actor).Status(ctx); err == nil && !status.Idle {
				err = fmt.Errorf("%d messages are queued", status.Queued)
			}
			return err
		})
		if err != nil {
			return err
		}
		var got ledger
		if err = status.Decode(&got); err == nil && got != l.want[i] {
			err = fmt.Errorf("%s has %+v instead of %+v", actor, got, l.want[i])
		}
		return err
	})
}

func measureFeed(ctx context.Context, b *bench) error {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return err
	}
	client, err := cluster.connect(cluster.endpoints...)
	if err != nil {
		return err
	}
	load := &feedLoad{client: client, topic: client.DurableTopic("bench")}
	ledgers := &troupe.ActorType[ledger]{Name: feedType, Durable: true}
	troupe.Handle(ledgers, feedMethod, load.handle)
	if err := cluster.host(ctx, ledgers); err != nil {
		return err
	}
	if _, err := load.topic.Create(ctx, 1<<40); err != nil {
		return err
	}
	if _, err := load.topic.Feed(ctx, "bench", feedType, feedMethod); err != nil {
		return err
	}
	through := func(name string, send sendFunc) side {
		return side{name: name, servers: cluster.nodes, check: load.check,
			run: func(ctx context.Context, duration time.Duration) (sample, error) {
				return load.run(ctx, duration, send)
			}}
	}
	return b.compare(ctx, comparison{name: "feed",
		sides: []side{through("records", load.appendAll), through("tells", load.tellAll)}})
}
