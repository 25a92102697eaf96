package troupe

import (
	"context"
	"errors"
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

// reachability says whether calls may go straight to a node. An advertised address may lead nowhere from here, or to
// another cluster, so a probe in the background must succeed first, and again after each failure. No call waits for it.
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
	if err == nil && n.expected.Load() != nil {
		_, err = n.openSession(ctx, cancel)
	}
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

// openSession starts a session, which cancel must end. At a discovered address it first checks who answers. A probe is
// not enough for that, since gRPC may have reconnected since then, whereas a stream stays on its connection.
func (n *node) openSession(ctx context.Context, cancel context.CancelFunc) (kvv1.KvService_SessionClient, error) {
	stream, err := kvv1.NewKvServiceClient(n.conn).Session(ctx)
	expected := n.expected.Load()
	if err != nil || expected == nil {
		return stream, err
	}
	defer time.AfterFunc(reachTimeout, cancel).Stop()
	_ = stream.Send(&kvv1.SessionRequest{Calls: []*kvCall{{}}}) // Recv reports the cause of a failure.
	response, err := stream.Recv()
	if err != nil {
		return nil, notSent(n.endpoint, err)
	}
	if !isExpectedNode(expected, response.GetRoutes().GetSender()) {
		return nil, notSent(n.endpoint, errors.New("not confirmed as a node of this cluster"))
	}
	n.router.update(n, response.Routes)
	return stream, nil
}

func isExpectedNode(expected, actual *kvv1.Routes_Identity) bool {
	return expected.NodeId != "" && expected.NodeId == actual.GetNodeId() &&
		(expected.ProcessId == "" || expected.ProcessId == actual.GetProcessId())
}
