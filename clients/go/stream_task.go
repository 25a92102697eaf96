package troupe

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

// task is the goroutine behind a stream or a worker.
type task struct {
	client   *Client
	serve    func(*link) error
	ctx      context.Context
	cancel   context.CancelCauseFunc
	draining context.Context
	drain    context.CancelFunc
	done     chan struct{}
	err      error

	// The links that were replaced, and are draining.
	retired sync.WaitGroup
}

func (t *task) stop() {
	t.cancel(ErrClosed)
	<-t.done
}

// linkFollower returns the result of an established link, or of the last one by which it has replaced that.
type linkFollower func(*task, *link) error

func awaitEnd(_ *task, l *link) error { return <-l.ended }

// keepConnected runs serve on one node after another, until it is drained or fails for good, or ctx ends. It returns
// when the first link is established, which may take as long as a call.
func (c *Client) keepConnected(ctx context.Context, follow linkFollower, serve func(*link) error) (*task, error) {
	t := &task{client: c, done: make(chan struct{})}
	t.ctx, t.cancel = c.child(ctx)
	t.draining, t.drain = context.WithCancel(context.Background())
	t.serve = func(l *link) error {
		// The cluster gives the work of a lost link to others, so there is nothing left to drain.
		if t.draining.Err() == nil {
			if err := serve(l); t.draining.Err() == nil {
				return err
			}
		}
		return nil
	}
	opening, stopOpening := context.WithTimeout(t.ctx, c.timeout)
	defer stopOpening()
	var first *link
	err := c.retry(opening, readOnly, func(attempt context.Context, n *node) (err error) {
		first, err = t.connect(attempt, n)
		return err
	})
	if err != nil {
		t.cancel(err)
		return nil, err
	}
	go func() {
		defer close(t.done)
		defer t.cancel(ErrClosed)
		t.err = t.reconnect(first, follow)
		t.retired.Wait()
	}()
	return t, nil
}

// reconnect follows l, and then a link to the next node each time that one ends.
func (t *task) reconnect(l *link, follow linkFollower) error {
	c := t.client
	var pauses retryBackoff
	index := int32(slices.Index(c.nodes, l.node))
	for err, wasConnected := follow(t, l), true; err != nil; {
		if c.lifetime.Err() != nil {
			return ErrClosed
		}
		if t.ctx.Err() != nil {
			return context.Cause(t.ctx)
		}
		failure := classify(err)
		if !failure.transient && failure.Code != codes.ResourceExhausted && failure.Code != codes.Internal {
			return failure
		}
		if endpoint := c.nodes[index].endpoint; wasConnected && errors.Is(err, io.EOF) {
			c.logger.Info("troupe: a node has drained a stream", "endpoint", endpoint)
		} else if wasConnected {
			c.logger.Warn("troupe: a stream has lost its node", "endpoint", endpoint, "error", failure)
		}
		index = c.moveOn(&c.preferred, index)
		sleep(t.ctx, pauses.next(failure.retryAfter))
		err = c.attemptAt(t.ctx, c.nodes[index], func(attempt context.Context, n *node) (err error) {
			l, err = t.connect(attempt, n)
			return err
		})
		if wasConnected = err == nil; wasConnected {
			if len(l.ended) == 0 {
				c.logger.Info("troupe: a stream has reconnected", "endpoint", c.nodes[index].endpoint)
			}
			since := time.Now()
			if err = follow(t, l); time.Since(since) > time.Second {
				pauses = retryBackoff{}
			}
		}
	}
	return nil
}

// connect starts a link, and waits until it is established or attempt ends. From then on, it lasts as long as the task.
// If the node ends it with OK, its result matches io.EOF.
func (t *task) connect(attempt context.Context, n *node) (*link, error) {
	established := make(chan struct{})
	l := &link{
		node: n, established: sync.OnceFunc(func() { close(established) }),
		credentials: n.credentials.current.Load(), ended: make(chan error, 1),
	}
	l.ctx, l.cancel = context.WithCancelCause(t.ctx)
	l.draining, l.drain = context.WithCancel(t.draining)
	go l.expectHeartbeats()
	go func() {
		defer l.drain()
		err := t.serve(l)
		if cause := (*Error)(nil); err != nil && errors.As(context.Cause(l.ctx), &cause) {
			err = cause
		} else if err == io.EOF {
			drained := notSent(n.endpoint, errors.New("the node ended the stream"))
			drained.cause, err = err, drained
		} else if err != nil {
			err = n.credentials.reconsider(classify(err), l.credentials)
		}
		l.cancel(nil)
		l.ended <- err
	}()
	var err error
	select {
	case <-established:
		return l, nil
	case <-attempt.Done():
		l.cancel(n.silenceError())
		err = <-l.ended
	case err = <-l.ended:
	}
	select {
	case <-established:
	default:
		if err != nil {
			return nil, err
		}
	}
	// The link is over already, which the caller learns like any later end.
	l.ended <- err
	return l, nil
}
