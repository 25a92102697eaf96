package troupe

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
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
}

// receive fails if the node sends nothing for too long, not even a heartbeat.
func receive[T any](l *link, recv func() (T, error)) (T, error) {
	defer time.AfterFunc(silenceLimit, func() { l.cancel(l.node.silenceError()) }).Stop()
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

// task is the goroutine behind a stream or a worker.
type task struct {
	cancel context.CancelCauseFunc
	drain  context.CancelFunc
	done   chan struct{}
	err    error
}

func (t *task) stop() {
	t.cancel(ErrClosed)
	<-t.done
}

// keepConnected runs serve on one node after another, until it is drained or fails for good, or ctx ends. It returns
// when the first link is established, which may take as long as a call.
func (c *Client) keepConnected(ctx context.Context, serveLink func(*link) error) (*task, error) {
	ctx, cancel := c.child(ctx)
	t := &task{cancel: cancel, done: make(chan struct{})}
	var draining context.Context
	draining, t.drain = context.WithCancel(context.Background())
	serve := func(l *link) error {
		// The cluster gives the work of a lost link to others, so there is nothing left to drain.
		if l.draining = draining; draining.Err() == nil {
			if err := serveLink(l); draining.Err() == nil {
				return err
			}
		}
		return nil
	}
	opening, stopOpening := context.WithTimeout(ctx, c.timeout)
	defer stopOpening()
	var ended <-chan error
	index := 0
	err := c.retry(opening, readOnly, func(attempt context.Context, n *node) (err error) {
		index = slices.Index(c.nodes, n)
		ended, err = connect(ctx, attempt, n, serve)
		return err
	})
	if err != nil {
		cancel(err)
		return nil, err
	}
	go func() {
		defer close(t.done)
		defer cancel(ErrClosed)
		t.err = c.reconnect(ctx, int32(index), <-ended, serve)
	}()
	return t, nil
}

// reconnect takes over when the link to the node at index has ended with err.
func (c *Client) reconnect(ctx context.Context, index int32, err error, serve func(*link) error) error {
	var pauses retryBackoff
	for wasConnected := true; err != nil; {
		if c.lifetime.Err() != nil {
			return ErrClosed
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		failure := classify(err)
		if !failure.transient && failure.Code != codes.ResourceExhausted && failure.Code != codes.Internal {
			return failure
		}
		if wasConnected {
			c.logger.Warn("troupe: a stream has lost its node", "endpoint", c.nodes[index].endpoint, "error", failure)
		}
		index = c.moveOn(&c.preferred, index)
		sleep(ctx, pauses.next(failure.retryAfter))
		var ended <-chan error
		err = c.attemptAt(ctx, c.nodes[index], func(attempt context.Context, n *node) (err error) {
			ended, err = connect(ctx, attempt, n, serve)
			return err
		})
		if wasConnected = err == nil; wasConnected {
			if len(ended) == 0 {
				c.logger.Info("troupe: a stream has reconnected", "endpoint", c.nodes[index].endpoint)
			}
			since := time.Now()
			if err = <-ended; time.Since(since) > time.Second {
				pauses = retryBackoff{}
			}
		}
	}
	return nil
}

// connect starts serve, and waits until it is established or attempt ends. From then on, the link lasts as long as ctx.
func connect(ctx, attempt context.Context, n *node, serve func(*link) error) (<-chan error, error) {
	established, ended := make(chan struct{}), make(chan error, 1)
	l := &link{node: n, established: sync.OnceFunc(func() { close(established) })}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	go func() {
		used := n.credentials.current.Load()
		err := serve(l)
		if cause := (*Error)(nil); err != nil && errors.As(context.Cause(l.ctx), &cause) {
			err = cause
		} else if err == io.EOF {
			err = notSent(n.endpoint, errors.New("the node ended the stream"))
		} else if err != nil {
			err = n.credentials.reconsider(classify(err), used)
		}
		l.cancel(nil)
		ended <- err
	}()
	var err error
	select {
	case <-established:
		return ended, nil
	case <-attempt.Done():
		l.cancel(n.silenceError())
		err = <-ended
	case err = <-ended:
	}
	select {
	case <-established:
	default:
		if err != nil {
			return nil, err
		}
	}
	// The link is over already, which the caller learns like any later end.
	ended <- err
	return ended, nil
}

// Stream delivers the events of a watch or a subscription. It reconnects by itself, and lasts until it is closed, the
// context that opened it ends, or it fails for good. It is safe for concurrent use.
type Stream[T any] struct {
	task   *task
	events chan T
	// Only a subscription has something to drain.
	drains bool
	// Only a watch of keys has a position.
	position *watchPosition
}

// openStream gives serve a function that waits for room in the buffer, and fails if the stream ends first.
func openStream[T any](ctx context.Context, c *Client, serve func(l *link, emit func(T) error) error) (*Stream[T], error) {
	events := make(chan T, streamBuffer)
	t, err := c.keepConnected(ctx, func(l *link) error {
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
			err = cmp.Or(s.task.err, ErrClosed)
		}
	}
	return event, err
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
	if s.drains {
		s.task.drain()
	} else {
		s.Close()
	}
}

// Close ends the stream. Next returns the events that were buffered, and then ErrClosed.
func (s *Stream[T]) Close() { s.task.stop() }
