package troupe

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

const (
	spareInterval = 250 * time.Millisecond
	spareLifetime = 3 * time.Second
)

// spareNode is a short-lived connection to the only endpoint, which a balancer may lead to another node.
type spareNode struct {
	mutex  sync.Mutex
	node   *node
	opened time.Time
}

// get gives the callers within an interval the same connection.
func (s *spareNode) get(c *Client) (*node, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if time.Since(s.opened) >= spareInterval {
		n, err := c.newNode(c.nodes[0].endpoint, time.Second)
		if err != nil {
			return nil, err
		}
		s.node, s.opened = n, time.Now()
		go func() {
			sleep(c.lifetime, spareLifetime)
			n.conn.Close()
		}()
	}
	return s.node, nil
}

// hedged also tries confirmAt on spare connections while confirm is overdue. A balancer may lead a reconnect to the same
// frozen node, and that handshake would outlast the TTL.
func (c *Client) hedged(ttl time.Duration, confirm confirmation, confirmAt func(context.Context, *node) bool) confirmation {
	if len(c.nodes) > 1 {
		return confirm
	}
	return func(ctx context.Context) (time.Time, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var confirmed atomic.Pointer[time.Time]
		hedge := func(sent time.Time) {
			if n, err := c.spare.get(c); err == nil && confirmAt(ctx, n) {
				confirmed.Store(&sent)
				cancel()
			}
		}
		go func() {
			for sleep(ctx, ttl/6); ctx.Err() == nil; sleep(ctx, max(ttl/20, spareInterval)) {
				go hedge(time.Now())
			}
		}()
		sent, err := confirm(ctx)
		if hedgeSent := confirmed.Load(); hedgeSent != nil && !errors.Is(err, ErrNotFound) {
			return *hedgeSent, nil
		}
		return sent, err
	}
}
