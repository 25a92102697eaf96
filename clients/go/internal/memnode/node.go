// Package memnode is a node in memory, for the test kit. It serves workers, calls to their actors and inspection over
// gRPC, so the SDK runs as it does against a cluster. Its clock moves only in Advance.
//
// It follows durable/actors, and the scenarios of troupetest run against both. node.go has the clock, calls.go and
// workers.go take requests, turns.go runs them, and effects.go checks and applies their results. runs.go adds workflows.
package memnode

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// Node is safe for concurrent use.
type Node struct {
	logger *slog.Logger
	mutex  sync.Mutex
	now    time.Time
	// The latest declaration of each type. It stays when the type's workers leave.
	types   map[string]*actorv1.HostRequest_Type
	workers []*worker
	actors  map[string]*actor
	// The actors that may have something to run.
	ready []*actor
	// The asks of handlers that have no answer yet.
	nested   map[*message]struct{}
	sent     []Sent
	limiters map[string]*limiter
	// Numbers messages, invocations and instances.
	lastID uint64
	// Keeps message IDs from recurring, because a service that deduplicates by them may outlive the kit.
	token uint64

	running int
	// It is closed when no turn runs any more, and nil from then on.
	idle chan struct{}
	// The next update closes it. It is nil unless a call waits for that.
	changed chan struct{}
}

// Sent is a message of a successful turn.
type Sent struct {
	From   string
	Send   *actorv1.InvocationResult_Send
	IsTell bool
}

// New makes a node whose clock shows this time.
func New(now time.Time, logger *slog.Logger) *Node {
	return &Node{
		now: now, logger: logger, token: rand.Uint64(),
		types: map[string]*actorv1.HostRequest_Type{}, actors: map[string]*actor{}, nested: map[*message]struct{}{},
		limiters: map[string]*limiter{},
	}
}

// NewServer makes a server with the node's services.
func (n *Node) NewServer() *grpc.Server {
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		return status.Error(codes.Unimplemented, "troupetest.InProcess has only actors; use troupetest.StartNode")
	}))
	actorv1.RegisterActorServiceServer(server, callService{node: n})
	actorv1.RegisterHostServiceServer(server, hostService{node: n})
	actorv1.RegisterVirtualActorServiceServer(server, inspectService{node: n})
	return server
}

// update makes a change under the lock, and then starts the turns that it has made possible.
func (n *Node) update(change func()) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	change()
	for len(n.ready) > 0 {
		a := n.ready[0]
		n.ready = n.ready[1:]
		n.schedule(a)
	}
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
	if n.running > 0 && n.idle == nil {
		n.idle = make(chan struct{})
	} else if n.running == 0 && n.idle != nil {
		close(n.idle)
		n.idle = nil
	}
}

func (n *Node) wake(a *actor) { n.ready = append(n.ready, a) }

func (n *Node) nextID() uint64 {
	n.lastID++
	return n.lastID
}

// sortedActors keeps runs from depending on the order of a map.
func (n *Node) sortedActors() (actors []*actor) {
	for _, name := range slices.Sorted(maps.Keys(n.actors)) {
		actors = append(actors, n.actors[name])
	}
	return actors
}

// Now reads the clock.
func (n *Node) Now() (now time.Time) {
	n.update(func() { now = n.now })
	return now
}

// Sent lists all messages so far.
func (n *Node) Sent() (sent []Sent) {
	n.update(func() { sent = slices.Clone(n.sent) })
	return sent
}

// Waits gives the error of each inbox that waits for a method or an actor type.
func (n *Node) Waits() map[string]string {
	waits := map[string]string{}
	n.update(func() {
		for name, a := range n.actors {
			if a.front.lacks != "" {
				waits[name] = a.front.lacks
			}
		}
	})
	return waits
}

// Settle waits until no turn runs. Then none can, until a call arrives or the clock moves.
func (n *Node) Settle(timeout time.Duration) error {
	var idle chan struct{}
	if n.update(func() { idle = n.idle }); idle == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
	}
	var busy []string
	n.update(func() {
		for _, a := range n.sortedActors() {
			if a.turn != nil {
				busy = append(busy, a.name+" "+a.turn.message.method)
			}
		}
	})
	return fmt.Errorf("handlers are still running after %v: %q", timeout, busy)
}

// Advance moves the clock from one due time to the next, and calls settle at each.
func (n *Node) Advance(by time.Duration, settle func() error) error {
	end := n.Now().Add(by)
	for arrived := false; ; {
		if err := settle(); err != nil || arrived {
			return err
		}
		n.update(func() {
			next := end
			n.ready = n.sortedActors()
			for _, a := range n.ready {
				for _, due := range a.dueTimes() {
					if due.After(n.now) && due.Before(next) {
						next = due
					}
				}
			}
			if arrived = next.Equal(end); next.After(n.now) {
				n.now = next
			}
		})
	}
}
