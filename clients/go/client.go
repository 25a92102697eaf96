// Package troupe is the Go client for Troupe: keys, watches, transactions, locks, actors, topics and pools.
//
// Calls fail over between endpoints, and writes are retried under a request ID, so that they take effect once. If that
// cannot be confirmed in time, the error matches [ErrUnknownOutcome].
package troupe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// Config describes a cluster. Only Endpoints is required.
type Config struct {
	// Endpoints are the host:port addresses of nodes. The client stays with one until it fails.
	Endpoints []string
	// EndpointsOnly keeps the client from connecting to other addresses that the nodes advertise. Without it, such an
	// address is used once the node there has shown that it belongs to the endpoints' cluster.
	EndpointsOnly bool
	// TLS is nil for plaintext. See LoadTLS.
	TLS *tls.Config
	// Token is a bearer token. It needs TLS.
	Token string
	// Timeout applies to calls whose context has no deadline. The default is 5 s.
	Timeout time.Duration
	// Name identifies this client's workers in listings and logs.
	Name string
	// Logger is told why streams reconnect. The default discards that.
	Logger *slog.Logger
}

// LoadTLS reads PEM files. An empty caFile means the system's roots; certFile and keyFile are optional.
func LoadTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := os.ReadFile(caFile)
		if err != nil {
			return nil, fmt.Errorf("troupe: cannot read the CA: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("troupe: %q has no PEM certificate", caFile)
		}
	}
	if certFile != "" || keyFile != "" {
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			return nil, fmt.Errorf("troupe: cannot read the client certificate: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// Client is safe for concurrent use. Share one, because it batches concurrent calls.
type Client struct {
	nodes     []*node
	preferred atomic.Int32
	router    router
	timeout   time.Duration
	name      string
	logger    *slog.Logger
	ids       idSource
	kvSlots   chan struct{}
	publisher publisher

	lifetime context.Context
	end      context.CancelFunc
}

// New makes a client, which connects when it is first used.
func New(config Config) (*Client, error) {
	switch {
	case len(config.Endpoints) == 0:
		return nil, Errorf(codes.InvalidArgument, "Config.Endpoints is empty; give the host:port of at least one node")
	case config.Token != "" && config.TLS == nil:
		return nil, Errorf(codes.InvalidArgument, "a token is never sent in plaintext; set Config.TLS")
	case config.Timeout < 0:
		return nil, Errorf(codes.InvalidArgument, "Config.Timeout is negative; use 0 for the default")
	}
	c := &Client{
		timeout: cmp.Or(config.Timeout, 5*time.Second),
		name:    config.Name,
		logger:  cmp.Or(config.Logger, slog.New(slog.DiscardHandler)),
		kvSlots: make(chan struct{}, maxUnacked),
	}
	c.publisher.client = c
	c.lifetime, c.end = context.WithCancel(context.Background())
	for _, endpoint := range config.Endpoints {
		n, err := c.newNode(endpoint, config, time.Second)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.nodes = append(c.nodes, n)
	}
	c.router.endpoints = c.nodes
	if !config.EndpointsOnly {
		c.router.discover = func(address string) (*node, error) { return c.newNode(address, config, maxReachPause) }
	}
	return c, nil
}

// Close ends all calls, streams and workers. Leases are left to expire.
func (c *Client) Close() error {
	if c.lifetime.Err() != nil {
		return nil
	}
	c.end()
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
