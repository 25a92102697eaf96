package troupe

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

const (
	maxPublishMessages = 4096
	maxPublishBytes    = 2 << 20
)

// publisher keeps one Publish in flight, and collects the next one meanwhile. It has its own route, because the order
// of messages holds only on one node.
type publisher struct {
	client *Client
	route  atomic.Int32

	mutex   sync.Mutex
	next    *publishBatch
	running bool
}

type publishBatch struct {
	*encodedMessages
	// What counts against maxPublishBytes.
	bytes int
	// The latest of the publications' deadlines.
	deadline time.Time
	// Closed when the batch is taken, which makes room for another.
	taken chan struct{}
	// The number of messages, from the first on, whose result is known. done is closed when that is all.
	settled atomic.Int32
	done    chan struct{}
	// By the index of the message. It is nil if the batch has succeeded whole.
	failures []error
}

// encodedMessages is a PublishRequest. Message i is request[bounds[i]:bounds[i+1]].
type encodedMessages struct {
	request []byte
	bounds  []int
}

var spareEncodedMessages = sync.Pool{New: func() any { return new(encodedMessages) }}

func newPublishBatch() *publishBatch {
	messages := spareEncodedMessages.Get().(*encodedMessages)
	messages.request, messages.bounds = messages.request[:0], append(messages.bounds[:0], 0)
	return &publishBatch{encodedMessages: messages, taken: make(chan struct{}), done: make(chan struct{})}
}

func (m *encodedMessages) count() int { return len(m.bounds) - 1 }

// Publication is a message that PublishAsync has queued.
type Publication struct {
	batch    *publishBatch
	index    int
	deadline time.Time
}

func failedPublication(err error) *Publication {
	batch := &publishBatch{done: make(chan struct{}), failures: []error{err}}
	batch.settled.Store(1)
	close(batch.done)
	return &Publication{batch: batch}
}

func (p *Publication) settled() bool { return p.index < int(p.batch.settled.Load()) }

func (p *Publication) result() error {
	if p.batch.failures == nil {
		return nil
	}
	return p.batch.failures[p.index]
}

// Wait returns the result of publishing. If ctx or the deadline of PublishAsync ends first, the outcome is unknown.
func (p *Publication) Wait(ctx context.Context) error {
	if p.settled() {
		return p.result()
	}
	// The batch may last longer, for a message with a later deadline.
	ctx, cancel := context.WithDeadline(ctx, p.deadline)
	defer cancel()
	select {
	case <-p.batch.done:
	case <-ctx.Done():
	}
	// The batch often has the same deadline, and its error tells whether anything was sent.
	if ctx.Err() == context.DeadlineExceeded && !time.Now().Before(p.deadline) {
		select {
		case <-p.batch.done:
		case <-time.After(deadlineGrace):
		}
	}
	if p.settled() {
		return p.result()
	}
	failure := interrupted(ctx)
	failure.OutcomeUnknown = true
	return failure
}

// enqueue waits while the next batch is full.
func (p *publisher) enqueue(ctx context.Context, message *outgoingMessage) *Publication {
	size := message.size() + 4
	if len(message.Data) > maxDataBytes {
		return failedPublication(Errorf(codes.InvalidArgument, "the message's data has %d bytes, and the limit is %d",
			len(message.Data), maxDataBytes))
	}
	if size > maxPublishBytes {
		return failedPublication(Errorf(codes.InvalidArgument, "the message has %d bytes, and the limit is %d",
			size, maxPublishBytes))
	}
	if !message.validUTF8() {
		return failedPublication(Errorf(codes.InvalidArgument, "the message's Topic, To and ID must be UTF-8"))
	}
	publication := &Publication{deadline: p.client.deadline(ctx)}
	for ctx.Err() == nil {
		room := p.tryAdd(publication, message, size)
		if room == nil {
			return publication
		}
		select {
		case <-room:
		case <-ctx.Done():
		case <-time.After(time.Until(publication.deadline)):
			return failedPublication(Errorf(codes.ResourceExhausted, "the publish queue stayed full; publish more slowly"))
		}
	}
	return failedPublication(interrupted(ctx))
}

// tryAdd returns nil, or a channel on which to wait for room.
func (p *publisher) tryAdd(publication *Publication, message *outgoingMessage, size int) <-chan struct{} {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.next == nil {
		p.next = newPublishBatch()
	}
	batch := p.next
	if batch.count() == maxPublishMessages || batch.bytes+size > maxPublishBytes {
		return batch.taken
	}
	publication.batch, publication.index = batch, batch.count()
	batch.request = message.appendTo(batch.request)
	batch.bounds = append(batch.bounds, len(batch.request))
	batch.bytes += size
	if publication.deadline.After(batch.deadline) {
		batch.deadline = publication.deadline
	}
	if !p.running {
		p.running = true
		go p.run()
	}
	return nil
}

func (p *publisher) run() {
	for {
		p.mutex.Lock()
		batch := p.next
		p.next, p.running = nil, batch != nil
		p.mutex.Unlock()
		if batch == nil {
			return
		}
		close(batch.taken)
		ctx, cancel := context.WithDeadline(p.client.lifetime, batch.deadline)
		p.send(ctx, batch, 0, batch.count())
		cancel()
		spareEncodedMessages.Put(batch.encodedMessages)
		batch.encodedMessages = nil
		close(batch.done)
	}
}

// send publishes the messages from begin up to end, and records their failures.
func (p *publisher) send(ctx context.Context, batch *publishBatch, begin, end int) {
	request := publishRequestOf(batch.request[batch.bounds[begin]:batch.bounds[end]])
	err := p.client.retryVia(ctx, &p.route, atMostOnce, func(ctx context.Context, n *node) error {
		_, err := messagingv1.NewPubSubServiceClient(n.conn).Publish(ctx, request)
		return err
	})
	if err != nil && batch.failures == nil {
		batch.failures = make([]error, batch.count())
	}
	// One invalid message makes the node reject them all. Halving finds it, and keeps the order of the others.
	if half := (begin + end) / 2; half > begin && (errors.Is(err, ErrInvalidArgument) || errors.Is(err, ErrOutOfRange)) {
		p.send(ctx, batch, begin, half)
		p.send(ctx, batch, half, end)
		return
	}
	for i := begin; i < end && err != nil; i++ {
		batch.failures[i] = err
	}
	batch.settled.Store(int32(end))
}
