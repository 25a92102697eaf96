package troupe

import (
	"cmp"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// Turn is the handling of one message. It is valid until the handler returns. Its methods are for durable actors, and
// their effects are committed together with the state.
type Turn[S any] struct {
	State *S
	// Actor is the whole name, such as "counter:42", and ID the part after the colon.
	Actor, ID string
	// Sender is the actor that sent the message, or empty.
	Sender string
	// MessageID is unique, and the same each time that the message is handled, so it can serve as an idempotency key.
	// Nodes of release 0.3 set none for an ask.
	MessageID string
	// Reminder names the reminder that sent the message, and MissedTicks counts its skipped ticks.
	Reminder    string
	MissedTicks uint64
	// Version grows with each commit of the actor, so it can serve as a fencing token.
	Version uint64
	// Now is the wall clock of the node that owns the actor.
	Now time.Time
	// Traceparent is the W3C trace context, or empty. The handler's context has it too.
	Traceparent string
	// Tracestate is its W3C tracestate, for the receiver's own spans. Calls do not inherit it.
	Tracestate string

	result *turnResult
	// The first effect that cannot be encoded. It fails the turn.
	err error
}

func newTurn[S any](invocation *actorv1.Invocation, message *actorv1.Invocation_Turn) *Turn[S] {
	_, id, _ := strings.Cut(invocation.Actor, ":")
	return &Turn[S]{
		Actor: invocation.Actor, ID: id, Sender: message.Sender, MessageID: message.MessageId,
		Reminder: message.Reminder, MissedTicks: message.MissedTicks, Version: invocation.Version,
		Now: time.UnixMilli(invocation.TimeMs), Traceparent: message.Traceparent, Tracestate: message.Tracestate,
		result: &turnResult{},
	}
}

// encode also checks the names of an effect, because one that is not UTF-8 would end the worker's stream.
func (t *Turn[S]) encode(arg any, names ...string) string {
	text, err := encodeOptional("argument", arg)
	for _, name := range names {
		if !utf8.ValidString(name) {
			err = Errorf(codes.Internal, "the name %q is not UTF-8", name)
		}
	}
	t.err = cmp.Or(t.err, handlerBug(err))
	return text
}

// Send delivers a message to a durable actor, exactly once.
func (t *Turn[S]) Send(actor, method string, arg any) {
	t.result.Sends = append(t.result.Sends,
		&actorv1.InvocationResult_Send{Actor: actor, Method: method, Json: t.encode(arg, actor, method)})
}

// DeleteState removes the stored state, whatever the turn does to State.
func (t *Turn[S]) DeleteState() { t.result.DeletesState = true }

// RemindAt sends the actor a message once. Like the other reminders, it replaces one of the same name.
func (t *Turn[S]) RemindAt(name string, at time.Time, method string, arg any) {
	t.remind(name, method, arg, "").Schedule = &actorv1.InvocationResult_Reminder_AtMs{AtMs: at.UnixMilli()}
}

// RemindEvery sends the actor a message periodically.
func (t *Turn[S]) RemindEvery(name string, period time.Duration, method string, arg any) {
	t.remind(name, method, arg, "").Schedule = &actorv1.InvocationResult_Reminder_EveryMs{EveryMs: int64(millis(period))}
}

// RemindCron sends the actor a message on a cron schedule. An empty zone means UTC.
func (t *Turn[S]) RemindCron(name, cron, zone, method string, arg any) {
	t.encode(nil, cron)
	t.remind(name, method, arg, zone).Schedule = &actorv1.InvocationResult_Reminder_Cron{Cron: cron}
}

// CancelReminder removes a reminder, if it exists.
func (t *Turn[S]) CancelReminder(name string) { t.remind(name, "", nil, "") }

func (t *Turn[S]) remind(name, method string, arg any, zone string) *actorv1.InvocationResult_Reminder {
	reminder := &actorv1.InvocationResult_Reminder{
		Name: name, Method: method, Json: t.encode(arg, name, method, zone), Zone: zone,
	}
	t.result.Reminders = append(t.result.Reminders, reminder)
	return reminder
}
