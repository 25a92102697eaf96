package troupe

import (
	"cmp"
	"context"
	"io"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

const (
	heartbeatInterval = 2 * time.Second
	silenceLimit      = 10 * time.Second
	streamBuffer      = 64
)

// link is one connection of a stream that reconnects.
type link struct {
	ctx    context.Context
	node   *node
	cancel context.CancelCauseFunc
	// established is called once the node has accepted the stream.
	established func()
	// draining ends when the stream should finish its work and end.
	draining context.Context
	drain    context.CancelFunc
	// The link was opened with these credentials, or with newer ones.
	credentials *credentialSet
	// ended gets the link's result.
	ended chan error

	// For expectHeartbeats: the stream's connection, the number of its messages, and whether it waits for another.
	socket    atomic.Pointer[countedSocket]
	received  atomic.Uint64
	receiving atomic.Bool
}

// receive fails if the stream is silent for too long.
func receive[T any](l *link, recv func() (T, error)) (T, error) {
	l.socket.CompareAndSwap(nil, l.node.liveness.socket.Load())
	l.receiving.Store(true)
	defer l.receiving.Store(false)
	defer l.received.Add(1)
	return recv()
}

// duplex is a bidirectional stream. Any goroutine may send; failures to do so show in recv.
type duplex[Request, Response any] struct {
	link   *link
	stream grpc.BidiStreamingClient[Request, Response]

	mutex  sync.Mutex
	closed bool
}

// openDuplex sends the first request, and then heartbeats for as long as the link lasts.
func openDuplex[Request, Response any](l *link,
	open func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[Request, Response], error),
	first *Request) (*duplex[Request, Response], error) {
	stream, err := open(l.ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(first); err != nil && err != io.EOF {
		return nil, encodingError(err)
	}
	d := &duplex[Request, Response]{link: l, stream: stream}
	go func() {
		for sleep(l.ctx, heartbeatInterval); l.ctx.Err() == nil; sleep(l.ctx, heartbeatInterval) {
			d.send(new(Request))
		}
	}()
	return d, nil
}

func (d *duplex[Request, Response]) send(request *Request) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	// gRPC would abort the stream, and with it what is still to be received.
	if !d.closed {
		_ = d.stream.Send(request)
	}
}

func (d *duplex[Request, Response]) closeSend() {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.closed = true
	_ = d.stream.CloseSend()
}

func (d *duplex[Request, Response]) recv() (*Response, error) { return receive(d.link, d.stream.Recv) }

// Stream delivers the events of a watch or a subscription. It reconnects by itself, and lasts until it is closed, the
// context that opened it ends, or it fails for good. It is safe for concurrent use.
type Stream[T any] struct {
	task   *task
	events chan T
	// Only a subscription has something to drain. This may then give a last event.
	afterDrain func() (T, bool)
	// Only a watch of keys has a position.
	position *watchPosition
}

// openStream gives serve a function that waits for room in the buffer, and fails if the stream ends first.
func openStream[T any](ctx context.Context, c *Client, serve func(l *link, emit func(T) error) error) (*Stream[T], error) {
	events := make(chan T, streamBuffer)
	t, err := c.keepConnected(ctx, awaitEnd, func(l *link) error {
		return serve(l, func(event T) error {
			// Trying first is several times cheaper than a select that may wait.
			select {
			case events <- event:
				return nil
			default:
			}
			select {
			case events <- event:
				return nil
			case <-l.ctx.Done():
				return status.FromContextError(l.ctx.Err()).Err()
			}
		})
	})
	if err != nil {
		return nil, err
	}
	return &Stream[T]{task: t, events: events}, nil
}

// Next waits for an event. If ctx ends first, the stream stays usable.
func (s *Stream[T]) Next(ctx context.Context) (T, error) {
	event, err := s.take(ctx)
	if err == nil && s.position != nil {
		s.position.taken()
	}
	return event, err
}

func (s *Stream[T]) take(ctx context.Context) (event T, err error) {
	if err := ctx.Err(); err != nil {
		return event, err
	}
	select {
	case event = <-s.events:
		return event, nil
	default:
	}
	select {
	case event = <-s.events:
	case <-ctx.Done():
		err = ctx.Err()
	case <-s.task.done:
		select {
		case event = <-s.events:
		default:
			return s.end()
		}
	}
	return event, err
}

func (s *Stream[T]) end() (none T, err error) {
	if s.task.err == nil && s.afterDrain != nil {
		if event, ok := s.afterDrain(); ok {
			return event, nil
		}
	}
	return none, cmp.Or(s.task.err, ErrClosed)
}

// All yields events, and at last the error that Next returned.
func (s *Stream[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for {
			if event, err := s.Next(ctx); !yield(event, err) || err != nil {
				return
			}
		}
	}
}

// Cursor resumes a watch of keys after all that Next has returned. It also advances while the watch is quiet, so save
// it regularly, between calls of Next. For other streams it is empty.
func (s *Stream[T]) Cursor() string {
	if s.position == nil {
		return ""
	}
	return s.position.cursor()
}

// Drain unsubscribes, without waiting. Next returns all that the node has sent, and then ErrClosed. While deliveries
// wait for Ack or Reject, it stays subscribed, for up to Config.Timeout. For a watch, it is the same as Close.
func (s *Stream[T]) Drain() {
	if s.afterDrain != nil {
		s.task.drain()
	} else {
		s.Close()
	}
}

// Close ends the stream. Next returns the events that were buffered, and then ErrClosed.
func (s *Stream[T]) Close() { s.task.stop() }
