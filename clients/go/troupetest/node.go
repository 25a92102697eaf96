package troupetest

import (
	"maps"
	"testing"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const settlePoll = 20 * time.Millisecond

// Node is a troupe-node process with one shard and a temporary directory. Both go away when the test ends, even if its
// process is killed.
type Node struct {
	connection
	// Endpoint is its host:port, for further clients and programs.
	Endpoint string
}

var _ Cluster = (*Node)(nil)

// StartNode starts the program that TROUPE_NODE names, or else troupe-node from the PATH, and hosts these types on it.
// It fails the test if there is no such program.
func StartNode(t testing.TB, types ...troupe.Hostable) *Node {
	t.Helper()
	process, err := startProcess()
	check(t, err)
	t.Cleanup(func() {
		if log := process.logTail(); t.Failed() && log != "" {
			t.Log("troupetest: the end of the node's log:\n" + log)
		}
		process.stop()
	})
	n := &Node{Endpoint: process.endpoint}
	if n.connection = connect(t, n.Endpoint, newLogger(t), n.Settle); len(types) > 0 {
		n.Host(types...)
	}
	return n
}

// Now implements Cluster.
func (n *Node) Now() time.Time { return time.Now() }

// Advance implements Cluster by sleeping. The node may be a little late with what is due.
func (n *Node) Advance(by time.Duration) {
	n.t.Helper()
	checkForwards(n.t, by)
	time.Sleep(by)
	n.Settle()
}

// Settle implements Cluster by reading what durable actors have stored. So it does not wait for a Turn.Tell that is
// still on its way, or for actors that are not durable.
func (n *Node) Settle() {
	n.t.Helper()
	// A message can pass from an actor that is read later to one that was read earlier, so two passes must agree.
	var previous map[string]uint64
	for deadline := time.Now().Add(patience); ; time.Sleep(settlePoll) {
		versions, waits, busy := map[string]uint64{}, map[string]string{}, []string{}
		for _, actor := range n.storedActors() {
			described := n.describe(actor)
			if inbox := described.Inbox; inbox.GetSize() > 0 && inbox.Failures == 0 {
				waits[actor] = inbox.LastError
			}
			if versions[actor] = described.Version; hasWork(described) {
				busy = append(busy, actor)
			}
		}
		if len(busy) == 0 && previous != nil && maps.Equal(versions, previous) {
			check(n.t, n.unhandled(waits))
			return
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("troupetest: actors are still busy after %v: %q", patience, busy)
		}
		previous = versions
	}
}

func (n *Node) storedActors() (actors []string) {
	n.t.Helper()
	for request := (&actorv1.ListVirtualActorsRequest{PageSize: 1000}); ; {
		page := inspect(&n.connection, n.inspector.ListVirtualActors, request)
		actors = append(actors, page.Actors...)
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return actors
		}
	}
}

func hasWork(actor *actorv1.DescribeActorResponse) bool {
	moving := func(queue *actorv1.QueueInfo) bool { return queue.GetSize() > 0 && queue.LastError == "" }
	for _, reminder := range actor.Reminders {
		if reminder.DueMs <= time.Now().UnixMilli() {
			return true
		}
	}
	return moving(actor.Outbox) || (moving(actor.Inbox) && actor.Host != "")
}
