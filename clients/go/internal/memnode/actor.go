package memnode

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/memrun"
)

// tests/kit_limits_test.py compares these with a node's limits.
const (
	maxStateBytes        = 896 << 10
	maxTurnMessages      = 400
	maxTurnTells         = 100
	maxTurnBytes         = 768 << 10
	maxPayloadBytes      = 1 << 20
	maxQueuedBytes       = 512 << 10
	maxContextBytes      = 4 << 10
	maxQueueMessages     = 1024
	maxDeadLetters       = 1024
	deadLettersFullPause = 30 * time.Second
	maxReminders         = 64
	maxReminderBytes     = 32 << 10
	maxReminderName      = 100
	minReminderInterval  = 100 * time.Millisecond
	maxMethodName        = 128
	maxIDBytes           = 256
	maxKeyBytes          = 256
	maxCallDepth         = 16
	maxStalls            = 600
	stallPause           = time.Second
	maxWaitForHandler    = time.Hour
	keyRetention         = 24 * time.Hour
	maxTypes             = 64
	maxMethods           = 256
	defaultAttempts      = 5
	defaultIdleTimeout   = 2 * time.Minute
	defaultTurnTimeout   = 30 * time.Second
)

var (
	typeNameFormat = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,100}$`)
	controlChars   = regexp.MustCompile(`[[:cntrl:]]`)
	// Visible ASCII, without the double quote and the backslash.
	fitsMessageID = regexp.MustCompile(`^[!#-\[\]-~]{1,62}$`)
)

type actor struct {
	name, typeName string
	durable        bool

	state         string
	schemaVersion uint32
	version       uint64
	reminders     []*reminder
	receipts      map[string]receipt
	deadLetters   []deadLetter
	// The requests that it has sent, until they have an outcome.
	requests []*message
	// It is nil until an actor of a workflow gets a message.
	run *actorRun

	// A durable actor's queued messages, and how the first of them has fared.
	inbox []*message
	front attempts
	// Asks, and the tells of an actor that is not durable.
	calls []*message
	turn  *turn

	// Where it is active, under which number, and when it is passivated unless it gets a message.
	worker   *worker
	instance uint64
	idleAt   time.Time
	// Why workers could not decode the state.
	unreadable map[*worker]string
}

type attempts struct {
	failures, stalls int
	failingSince     time.Time
	// Since when no worker can run it.
	waitingSince time.Time
	retryAt      time.Time
	// The error of the last attempt, if that has lacked a method or an actor type.
	lacks string
	// Why it has failed or cannot run.
	lastError string
	// Its place among the messages that wait for a rate limit.
	booking []byte
}

type message struct {
	// Orders an actor's inbox and calls.
	sequence             uint64
	id                   string
	method, json, sender string
	reminder             string
	missedTicks          uint64
	traceparent          string
	isOutcome, isReplay  bool
	// The reminder with which it is removed. A replayed tick has none.
	tickOf string
	// The workers that could not decode the argument in this attempt.
	refusedBy []*worker
	// For a request. Without a timeout, the deadline is zero.
	target, replyMethod, context string
	deadline                     time.Time
	// For a run's request to a step or a child: its entry, the attempts that may have had an effect, and whether no
	// further one may begin.
	step      *memrun.Call
	attempts  int
	withdrawn bool
	// For a call.
	call   *actorv1.Call
	isAsk  bool
	answer chan result
	// A handler may have started for it, in a turn that was not committed.
	undone bool
}

type result struct {
	reply    string
	failure  *failure
	timedOut bool
}

// receipt is what an idempotency key has stood for.
type receipt struct {
	isAsk        bool
	method, json string
	result       result
	written      time.Time
}

type deadLetter struct {
	message *message
	info    *actorv1.DeadLetterInfo
}

func isReserved(typeName string) bool {
	return typeName == "troupe.topic" || typeName == "troupe.state"
}

func checkName(name string) *failure {
	typeName, id, _ := strings.Cut(name, ":")
	if typeNameFormat.MatchString(typeName) && id != "" && len(id) <= maxIDBytes && !controlChars.MatchString(id) {
		return nil
	}
	return refusal(malformed, "invalid virtual actor %.100q: write TYPE:ID, where the ID has 1 to %d bytes of UTF-8 and "+
		"no control characters", name, maxIDBytes)
}

// find makes the actor if need be, since every ID of a type exists.
func (n *Node) find(name string) (*actor, *failure) {
	if a := n.actors[name]; a != nil {
		return a, nil
	}
	typeName, _, isVirtual := strings.Cut(name, ":")
	if f := checkName(name); f != nil && isVirtual {
		return nil, f
	}
	declared := n.types[typeName]
	if !isVirtual {
		return nil, refusal(unknownActor, "there is no actor %.100q: name it TYPE:ID", name)
	}
	if declared == nil {
		return nil, unknownType(typeName)
	}
	a := &actor{
		name: name, typeName: typeName, durable: declared.Durable,
		receipts: map[string]receipt{}, unreadable: map[*worker]string{},
	}
	n.actors[name] = a
	return a, nil
}

func unknownType(name string) *failure {
	return refusal(unknownActor, "no node hosts the actor type %q: pass it to Host", name)
}

func digest(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }

func (a *actor) messageID(suffix string) string {
	if fitsMessageID.MatchString(a.name) {
		return fmt.Sprint(a.name, "#", suffix)
	}
	return fmt.Sprint(digest(a.name), "#", suffix)
}

func (a *actor) hasNestedAsk() bool {
	return slices.ContainsFunc(a.calls, func(m *message) bool { return len(m.call.GetCallers()) > 0 })
}

func (a *actor) dueTimes() []time.Time {
	times := []time.Time{a.front.retryAt, a.idleAt}
	for _, r := range a.reminders {
		times = append(times, r.due)
	}
	for _, request := range a.requests {
		times = append(times, request.deadline)
	}
	if a.run != nil {
		times = append(times, time.UnixMilli(a.run.DueMs()))
	}
	return times
}

func (a *actor) isFront(m *message) bool { return len(a.inbox) > 0 && a.inbox[0] == m }

func (a *actor) attemptOf(m *message) uint32 {
	if a.isFront(m) {
		return uint32(a.front.failures) + 1
	}
	return 1
}

// bookingOf gives nil for a message that cannot wait for a rate limit.
func (a *actor) bookingOf(m *message) []byte {
	if a.isFront(m) {
		return append([]byte{}, a.front.booking...)
	}
	return nil
}

// erase keeps the messages that wait, except for the ticks of reminders and the outcomes of requests.
func (a *actor) erase() {
	a.state, a.schemaVersion, a.reminders, a.deadLetters, a.requests = "", 0, nil, nil, nil
	a.removeQueued(func(m *message) bool { return m.tickOf != "" || m.isOutcome })
	a.passivate()
}

func (a *actor) removeQueued(matches func(*message) bool) {
	if len(a.inbox) > 0 && matches(a.inbox[0]) {
		a.popFront()
	}
	a.inbox = slices.DeleteFunc(a.inbox, matches)
}

// next gives the older of the first call and the first queued message. Calls pass an inbox that waits for a retry.
func (a *actor) next(now time.Time) *message {
	inboxRuns := len(a.inbox) > 0 && !a.front.retryAt.After(now)
	switch {
	case inboxRuns && (len(a.calls) == 0 || a.inbox[0].sequence < a.calls[0].sequence):
		return a.inbox[0]
	case len(a.calls) > 0:
		return a.calls[0]
	}
	return nil
}

func (a *actor) popFront() { a.inbox, a.front = a.inbox[1:], attempts{} }

// receiptFor gives the first result of the message's idempotency key, if there is one.
func (a *actor) receiptFor(m *message, now time.Time) (result, bool) {
	r, found := a.receipts[m.call.GetIdempotencyKey()]
	if !found || now.Sub(r.written) > keyRetention {
		return result{}, false
	}
	if r.isAsk != m.isAsk || r.method != m.method || r.json != m.json {
		return result{failure: refusal(duplicate,
			"%s has had another message with this idempotency key: a retry must repeat its call byte for byte", a.name)}, true
	}
	return r.result, true
}

func (a *actor) storeReceipt(m *message, r result, now time.Time) {
	if key := m.call.GetIdempotencyKey(); key != "" {
		a.receipts[key] = receipt{m.isAsk, m.method, m.json, r, now}
	}
}
