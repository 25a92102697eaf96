package troupe

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const (
	firstReachPause = time.Second
	maxReachPause   = 10 * time.Second
	reachTimeout    = 5 * time.Second
)

// reachability says whether calls may go straight to a node. An advertised address may lead nowhere from here, so a
// probe in the background must succeed first, and again after each failure. No call waits for that.
type reachability struct {
	confirmed atomic.Bool

	mutex     sync.Mutex
	probing   bool
	nextProbe time.Time
	pause     time.Duration
}

// check starts a probe if one is due.
func (r *reachability) check(n *node) bool {
	if r.confirmed.Load() {
		return true
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if !r.probing && !time.Now().Before(r.nextProbe) {
		r.probing = true
		go r.probe(n)
	}
	return false
}

func (r *reachability) probe(n *node) {
	ctx, cancel := context.WithTimeout(n.lifetime, reachTimeout)
	defer cancel()
	_, err := kvv1.NewKvServiceClient(n.conn).GetLimits(ctx, &kvv1.GetLimitsRequest{})
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.pause = min(max(2*r.pause, firstReachPause), maxReachPause)
	r.probing, r.nextProbe = false, time.Now().Add(r.pause)
	if err == nil {
		r.pause = 0
		r.confirmed.Store(true)
	}
}

func (r *reachability) revoke() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.confirmed.Swap(false) {
		r.nextProbe = time.Now().Add(firstReachPause)
	}
}
