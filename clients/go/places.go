package troupe

import (
	"context"
	"slices"
	"sync"
	"time"
)

const placesCheckInterval = 250 * time.Millisecond

// places limits how many invocations run at once. It admits one more whenever a check finds all of them waiting in
// asks: they may wait for an actor whose turn is queued here, where the node cannot lend it a place.
type places struct {
	limit int

	mutex     sync.Mutex
	occupants map[*invocationRun]bool
	queue     []queuedRun
	checking  bool
}

type queuedRun struct {
	run      *invocationRun
	admitted chan struct{}
}

func newPlaces(limit int) *places { return &places{limit: limit, occupants: map[*invocationRun]bool{}} }

// acquire waits until run has a place, or ctx ends. In both cases release must follow.
func (p *places) acquire(ctx context.Context, run *invocationRun) {
	p.mutex.Lock()
	if len(p.occupants) < p.limit {
		p.occupants[run] = true
		p.mutex.Unlock()
		return
	}
	admitted := make(chan struct{})
	p.queue = append(p.queue, queuedRun{run, admitted})
	p.checkLater()
	p.mutex.Unlock()
	select {
	case <-admitted:
	case <-ctx.Done():
	}
}

func (p *places) release(run *invocationRun) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if !p.occupants[run] {
		p.queue = slices.DeleteFunc(p.queue, func(queued queuedRun) bool { return queued.run == run })
		return
	}
	delete(p.occupants, run)
	p.admitNext()
}

// The methods below need the mutex.

func (p *places) admitNext() {
	if len(p.queue) == 0 || (len(p.occupants) >= p.limit && !p.allAsk()) {
		return
	}
	p.occupants[p.queue[0].run] = true
	close(p.queue[0].admitted)
	p.queue[0] = queuedRun{}
	p.queue = p.queue[1:]
}

func (p *places) allAsk() bool {
	for run := range p.occupants {
		if run.asks.Load() == 0 {
			return false
		}
	}
	return true
}

func (p *places) checkLater() {
	if len(p.queue) == 0 || p.checking {
		return
	}
	p.checking = true
	time.AfterFunc(placesCheckInterval, func() {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		p.checking = false
		p.admitNext()
		p.checkLater()
	})
}
