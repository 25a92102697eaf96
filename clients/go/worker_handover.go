package troupe

import (
	"context"
	"errors"
	"io"
	"time"
)

const (
	// With this many links draining, a worker stays on its current one.
	maxRetiredLinks  = 4
	maxHandoverPause = 8 * time.Second
)

// handover moves a worker to new credentials. A link keeps those with which it was opened, and the node ends it when
// they expire, which would cancel its handlers.
type handover struct{ retired chan struct{} }

func newHandover() handover { return handover{make(chan struct{}, maxRetiredLinks)} }

// follow is a linkFollower. It drains a link only when its successor is established.
func (h handover) follow(t *task, l *link) error {
	c := t.client
	var refused *credentialSet
	var retryAt time.Time
	var pause time.Duration
	for poll := time.Tick(credentialPoll / 4); ; {
		select {
		case err := <-l.ended:
			return err
		case <-poll:
		}
		latest := c.credentials.current.Load()
		if latest.generation == l.credentials.generation || t.draining.Err() != nil ||
			len(h.retired) == cap(h.retired) || (latest == refused && time.Now().Before(retryAt)) {
			continue
		}
		attempt, cancel := context.WithTimeout(t.ctx, c.timeout)
		successor, err := t.connect(attempt, l.node)
		if cancel(); err == nil {
			h.retire(t, l)
			l = successor
		} else if t.ctx.Err() == nil {
			if latest != refused {
				c.logger.Warn("troupe: a worker keeps its old credentials for now",
					"endpoint", l.node.endpoint, "error", err)
				refused, pause = latest, credentialPoll/4
			}
			pause = min(2*pause, maxHandoverPause)
			retryAt = time.Now().Add(pause)
		}
	}
}

func (h handover) retire(t *task, l *link) {
	h.retired <- struct{}{}
	l.drain()
	t.retired.Go(func() {
		if err := <-l.ended; err != nil && !errors.Is(err, io.EOF) && t.ctx.Err() == nil {
			t.client.logger.Warn("troupe: a stream with old credentials has ended before it was drained",
				"endpoint", l.node.endpoint, "error", err)
		}
		<-h.retired
	})
}
