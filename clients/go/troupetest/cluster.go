// Package troupetest runs actors in tests, at two levels behind one interface.
//
// [InProcess] needs no node, and has a clock that the test advances. [StartNode] starts a real node, which also has keys,
// locks, topics and pools. With both, calls and handlers go through the SDK's usual client and worker.
package troupetest

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/tap"
)

const (
	// For whatever the kit waits for, in real time.
	patience     = 30 * time.Second
	drainTimeout = 5 * time.Second
)

// Cluster is a *Local or a *Node. It lasts until the test ends. Its methods fail the test on an error, so call them from
// the test's goroutine. Those that inspect an actor, such as "order:1", call Settle first.
type Cluster interface {
	// Client is connected to the cluster. Its log goes to the test's.
	Client() *troupe.Client
	// Host starts a further worker. Drain an earlier one to test a deployment.
	Host(types ...troupe.Hostable) *troupe.Worker
	// Now is the time that handlers get as Turn.Now.
	Now() time.Time
	// Settle waits until all messages are handled, except those that wait for a retry or a worker. It fails the test if
	// one waits for a method or an actor type that no worker has.
	Settle()
	// AllowUnhandled lets such messages wait, as in the test of a deployment that adds the method.
	AllowUnhandled()
	// Advance lets time pass, so that reminders fire, messages are retried and idle actors are passivated. It then
	// settles.
	Advance(time.Duration)
	// State decodes a durable actor's stored state into target, and reports whether there is one.
	State(actor string, target any) bool
	// Reminders lists an actor's reminders by name.
	Reminders(actor string) []Reminder
	// DeadLetters lists an actor's dead letters, oldest first.
	DeadLetters(actor string) []DeadLetter
	// Replay moves an actor's dead letters back to its inbox, settles, and returns their number.
	Replay(actor string) int
}

// Reminder is a reminder that is set. With neither Every nor Cron, it fires once.
type Reminder struct {
	Name, Method string
	Due          time.Time
	Every        time.Duration
	Cron, Zone   string
}

// DeadLetter is a queued message that was given up.
type DeadLetter struct {
	// Arg is JSON, or empty.
	Method, Arg string
	// Sender and Reminder are empty for a client's message.
	Sender, Reminder string
	// Error is the message of the last failure.
	Error string
}

// connection has what both levels share.
type connection struct {
	t         testing.TB
	client    *troupe.Client
	inspector actorv1.VirtualActorServiceClient
	settle    func()
	sends     *sendLog

	allowsUnhandled bool
}

func newLogger(t testing.TB) *slog.Logger {
	log := &testLog{output: t.Output()}
	t.Cleanup(log.close)
	return slog.New(slog.NewTextHandler(log, nil))
}

func connect(t testing.TB, endpoint string, logger *slog.Logger, settle func()) connection {
	t.Helper()
	client, err := troupe.New(troupe.Config{
		Endpoints: []string{endpoint}, EndpointsOnly: true, TLS: tap.Plaintext, Logger: logger,
	})
	check(t, err)
	t.Cleanup(func() { client.Close() })
	conn, err := grpc.NewClient("passthrough:///"+endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return connection{
		t: t, client: client, inspector: actorv1.NewVirtualActorServiceClient(conn), settle: settle,
		sends: &sendLog{sends: map[sendKey]struct{}{}},
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal("troupetest:", err)
	}
}

// inspect makes a call of the inspection service.
func inspect[Request, Response any](c *connection,
	call func(context.Context, Request, ...grpc.CallOption) (Response, error), request Request) Response {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	response, err := call(ctx, request)
	check(c.t, err)
	return response
}

// Client implements Cluster.
func (c *connection) Client() *troupe.Client { return c.client }

// Host implements Cluster.
func (c *connection) Host(types ...troupe.Hostable) *troupe.Worker {
	c.t.Helper()
	worker, err := c.client.Host(tap.With(context.Background(), c.sends.add), types...)
	check(c.t, err)
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		_ = worker.Drain(ctx) // The test may have closed it, or left a handler blocked.
	})
	return worker
}

func (c *connection) describe(actor string) *actorv1.DescribeActorResponse {
	c.t.Helper()
	return inspect(c, c.inspector.DescribeActor, &actorv1.DescribeActorRequest{Actor: actor})
}

// State implements Cluster.
func (c *connection) State(actor string, target any) bool {
	c.t.Helper()
	c.settle()
	described := c.describe(actor)
	if !described.Durable {
		c.t.Fatalf("troupetest: %s is not durable, so it has no stored state; ask it", actor)
	}
	if described.State == nil {
		return false
	}
	decoder := json.NewDecoder(strings.NewReader(cmp.Or(described.State.Json, string(described.State.Protobuf))))
	decoder.UseNumber()
	check(c.t, decoder.Decode(target))
	return true
}

// Reminders implements Cluster.
func (c *connection) Reminders(actor string) (reminders []Reminder) {
	c.t.Helper()
	c.settle()
	for _, r := range c.describe(actor).Reminders {
		reminders = append(reminders, Reminder{
			r.Name, r.Message, time.UnixMilli(r.DueMs), time.Duration(r.IntervalMs) * time.Millisecond, r.Cron, r.Zone,
		})
	}
	slices.SortFunc(reminders, func(a, b Reminder) int { return cmp.Compare(a.Name, b.Name) })
	return reminders
}

// DeadLetters implements Cluster.
func (c *connection) DeadLetters(actor string) (letters []DeadLetter) {
	c.t.Helper()
	c.settle()
	for request := (&actorv1.ListDeadLettersRequest{Actor: actor}); ; {
		page := inspect(c, c.inspector.ListDeadLetters, request)
		for _, l := range page.DeadLetters {
			letters = append(letters, DeadLetter{l.Message.GetType(), l.Message.GetJson(), l.Sender, l.Reminder, l.Error})
		}
		if request.From = page.Next; request.From == 0 {
			return letters
		}
	}
}

// Replay implements Cluster.
func (c *connection) Replay(actor string) int {
	c.t.Helper()
	c.settle()
	replayed := inspect(c, c.inspector.ReplayDeadLetters, &actorv1.ReplayDeadLettersRequest{Actor: actor, All: true})
	c.settle()
	return int(replayed.Count)
}

// testLog drops what a handler logs after its test has ended, which would panic.
type testLog struct {
	mutex  sync.Mutex
	output io.Writer
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.output.Write(line)
}

func (l *testLog) close() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.output = io.Discard
}
