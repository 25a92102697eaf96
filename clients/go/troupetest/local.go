package troupetest

import (
	"net"
	"testing"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/memnode"
)

// Local runs actors in the test's process, by a node's rules and limits. It has no keys, locks, topics or pools.
//
// Its clock starts at the present and moves only in Advance, so handlers must take the time from Turn.Now. Deadlines and
// TurnTimeout pass in real time.
type Local struct {
	connection
	node *memnode.Node
}

var _ Cluster = (*Local)(nil)

// InProcess makes a Local, and hosts these types on it.
func InProcess(t testing.TB, types ...troupe.Hostable) *Local {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	logger := newLogger(t)
	l := &Local{node: memnode.New(time.UnixMilli(time.Now().UnixMilli()), logger)}
	server := l.node.NewServer()
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	if l.connection = connect(t, listener.Addr().String(), logger, l.Settle); len(types) > 0 {
		l.Host(types...)
	}
	return l
}

// Now implements Cluster.
func (l *Local) Now() time.Time { return l.node.Now() }

// Settle implements Cluster.
func (l *Local) Settle() {
	l.t.Helper()
	check(l.t, l.trySettle())
}

func (l *Local) trySettle() error {
	if err := l.node.Settle(patience); err != nil {
		return err
	}
	return l.unhandled(l.node.Waits())
}

// Advance implements Cluster without waiting. It stops the clock at each time when something is due, so no tick is
// missed.
func (l *Local) Advance(by time.Duration) {
	l.t.Helper()
	checkForwards(l.t, by)
	check(l.t, l.node.Advance(by, l.trySettle))
}

func checkForwards(t testing.TB, by time.Duration) {
	t.Helper()
	if by < 0 {
		t.Fatalf("troupetest: Advance(%v) would set the clock back", by)
	}
}

// Kind says how a handler has sent a message.
type Kind string

// The kinds of a Message, after the methods of Turn.
const (
	Send    Kind = "Send"
	Request Kind = "Request"
	Tell    Kind = "Tell"
)

// Message is what a successful turn has sent.
type Message struct {
	Kind     Kind
	From, To string
	// Arg is JSON, or empty.
	Method, Arg string
}

// Sent settles, and lists the messages of all turns so far. Those of one turn have its tells last.
func (l *Local) Sent() (messages []Message) {
	l.t.Helper()
	l.Settle()
	for _, sent := range l.node.Sent() {
		m := Message{Send, sent.From, sent.Send.Actor, sent.Send.Method, sent.Send.Json}
		if sent.IsTell {
			m.Kind = Tell
		} else if sent.Send.ReplyMethod != "" {
			m.Kind = Request
		}
		messages = append(messages, m)
	}
	return messages
}
