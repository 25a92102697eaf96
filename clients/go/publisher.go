package troupe

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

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
	publications []*Publication
	bytes        int
	// The latest of the publications' deadlines.
	deadline time.Time
	// Closed when the batch is taken, which makes room for another.
	taken chan struct{}
}

// Publication is a message that PublishAsync has queued.
type Publication struct {
	message  *messagingv1.TopicMessage
	deadline time.Time
	done     chan struct{}
	err      error
}

// Wait returns the result of publishing. If ctx or the deadline of PublishAsync ends first, the outcome is unknown.
func (p *Publication) Wait(ctx context.Context) error {
	select {
	case <-p.done:
		return p.err
	default:
	}
	// The batch may last longer, for a message with a later deadline.
	ctx, cancel := context.WithDeadline(ctx, p.deadline)
	defer cancel()
	select {
	case <-p.done:
	case <-ctx.Done():
	}
	// The batch often has the same deadline, and its error tells whether anything was sent.
	if ctx.Err() == context.DeadlineExceeded && !time.Now().Before(p.deadline) {
		select {
		case <-p.done:
		case <-time.After(deadlineGrace):
		}
	}
	select {
	case <-p.done:
		return p.err
	default:
		failure := interrupted(ctx)
		failure.OutcomeUnknown = true
		return failure
	}
}

func (p *Publication) finish(err error) {
	p.message, p.err = nil, err
	close(p.done)
}

// enqueue waits while the next batch is full.
func (p *publisher) enqueue(ctx context.Context, message *messagingv1.TopicMessage) *Publication {
	publication := &Publication{message: message, deadline: p.client.deadline(ctx), done: make(chan struct{})}
	size := proto.Size(message) + 4
	if len(message.Data) > maxDataBytes || size > maxPublishBytes {
		publication.finish(Errorf(codes.InvalidArgument, "the message has %d bytes, and the limit for its data is %d",
			size, maxDataBytes))
		return publication
	}
	message.Data = bytes.Clone(message.Data)
	for ctx.Err() == nil {
		room := p.tryAdd(publication, size)
		if room == nil {
			return publication
		}
		select {
		case <-room:
		case <-ctx.Done():
		case <-time.After(time.Until(publication.deadline)):
			publication.finish(Errorf(codes.ResourceExhausted, "the publish queue stayed full; publish more slowly"))
			return publication
		}
	}
	publication.finish(interrupted(ctx))
	return publication
}

// tryAdd returns nil, or a channel on which to wait for room.
func (p *publisher) tryAdd(publication *Publication, size int) <-chan struct{} {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.next == nil {
		p.next = &publishBatch{taken: make(chan struct{})}
	}
	batch := p.next
	if len(batch.publications) == maxPublishMessages || batch.bytes+size > maxPublishBytes {
		return batch.taken
	}
	batch.publications = append(batch.publications, publication)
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
		p.send(ctx, batch.publications)
		cancel()
	}
}

func (p *publisher) send(ctx context.Context, publications []*Publication) {
	request := &messagingv1.PublishRequest{}
	for _, publication := range publications {
		request.Messages = append(request.Messages, publication.message)
	}
	err := p.client.retryVia(ctx, &p.route, atMostOnce, func(ctx context.Context, n *node) error {
		_, err := messagingv1.NewPubSubServiceClient(n.conn).Publish(ctx, request)
		return err
	})
	// One invalid message makes the node reject them all. Halving finds it, and keeps the order of the others.
	if half := len(publications) / 2; half > 0 && (errors.Is(err, ErrInvalidArgument) || errors.Is(err, ErrOutOfRange)) {
		p.send(ctx, publications[:half])
		p.send(ctx, publications[half:])
		return
	}
	for _, publication := range publications {
		publication.finish(err)
	}
}
