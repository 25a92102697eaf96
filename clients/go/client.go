// Package troupe is the Go client for Troupe: keys, watches, transactions, locks, actors, topics and pools.
// The package workflow adds workflows.
//
// Calls fail over between endpoints, and writes are retried under a request ID, so that they take effect once. If that
// cannot be confirmed in time, the error matches [ErrUnknownOutcome].
package troupe

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Client is safe for concurrent use. Share one, because it batches concurrent calls. A copy of the struct is the same
// client.
type Client struct{ *clientState }

type clientState struct {
	nodes     []*node
	preferred atomic.Int32
	spare     spareNode
	router    router
	cluster   *clusterBinding
	timeout   time.Duration
	name      string
	logger    *slog.Logger
	ids       idSource
	kvSlots   chan struct{}
	publisher publisher
	appender  appender

	credentials credentialSource

	lifetime context.Context
	end      context.CancelCauseFunc
}

// New makes a client, which connects when it is first used.
func New(config Config) (*Client, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	c := &Client{&clientState{
		timeout: config.Timeout,
		name:    config.Name,
		logger:  config.Logger,
		cluster: newClusterBinding(config.Endpoints, config.Logger),
		kvSlots: make(chan struct{}, maxUnacked),
	}}
	c.publisher.client = c
	c.appender.topics = map[string]*topicAppends{}
	c.lifetime, c.end = context.WithCancelCause(context.Background())
	if err := c.credentials.start(c.lifetime, config); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	// Shuffling also spreads the clients of a failed node over the others.
	if endpoints := config.Endpoints; !config.OrderedEndpoints {
		rand.Shuffle(len(endpoints), func(i, j int) { endpoints[i], endpoints[j] = endpoints[j], endpoints[i] })
	}
	for _, endpoint := range config.Endpoints {
		n, err := c.newNode(endpoint, time.Second)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.nodes = append(c.nodes, n)
	}
	c.router.endpoints = c.nodes
	if !config.EndpointsOnly {
		c.router.discover = func(address string) (*node, error) { return c.newNode(address, maxReachPause) }
	}
	return c, nil
}

// Close ends all calls, streams and workers. Leases are left to expire.
func (c *Client) Close() error {
	if c.lifetime.Err() != nil {
		return nil
	}
	c.end(ErrClosed)
	c.router.close()
	var errs []error
	for _, n := range c.nodes {
		errs = append(errs, n.conn.Close())
	}
	return errors.Join(errs...)
}

// deadline is that of ctx, or else the default.
func (c *Client) deadline(ctx context.Context) time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		return deadline
	}
	return time.Now().Add(c.timeout)
}

// child returns a context that also ends when the client is closed.
func (c *Client) child(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(c.lifetime, func() { cancel(ErrClosed) })
	return ctx, func(cause error) {
		stop()
		cancel(cause)
	}
}
