package troupe

import (
	"cmp"
	"context"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const maxRequestTimeout = 365 * 24 * time.Hour

// Turn is the handling of one message. It is valid until the handler returns. Its effects happen only if the
// handler succeeds, and are committed together with the state. Actors that are not durable have only Ask, Tell and
// Passivate. Its methods may be called from several goroutines, but State has no lock.
type Turn[S any] struct {
	State *S
	// Actor is the whole name, such as "counter:42", and ID the part after the colon.
	Actor, ID string
	// Sender is the actor that sent the message, or empty.
	Sender string
	// MessageID is unique, and the same each time that the message is handled, so it can serve as an idempotency key.
	MessageID string
	// Attempt is 1 plus the message's failures that count towards the retry policy. It is 1 for an ask and after a replay.
	Attempt int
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

	scope *turnScope
	// The turn is durable, or a durable one has caused it.
	mayRunAgain bool

	*turnEffects
}

// turnEffects is shared by all copies of a Turn.
type turnEffects struct {
	mutex    sync.Mutex
	returned bool
	result   *turnResult
	// The error of the first invalid effect, which fails the turn.
	err error
}

func newTurn[S any](invocation *actorv1.Invocation, message *actorv1.Invocation_Turn) *Turn[S] {
	return &Turn[S]{
		Actor: invocation.Actor, ID: idOf(invocation.Actor), Sender: message.Sender, MessageID: message.MessageId,
		Reminder: message.Reminder, MissedTicks: message.MissedTicks, Version: invocation.Version,
		Now: time.UnixMilli(invocation.TimeMs), Traceparent: message.Traceparent, Tracestate: message.Tracestate,
		Attempt: int(message.Attempt), turnEffects: &turnEffects{result: &turnResult{}},
	}
}

func idOf(actor string) string {
	_, id, _ := strings.Cut(actor, ":")
	return id
}

// encode also checks the names of an effect, because one that is not UTF-8 would end the worker's stream.
func (t *Turn[S]) encode(what string, value any, names ...string) string {
	text, err := encodeOptional(what, value)
	for _, name := range names {
		if !utf8.ValidString(name) {
			err = Errorf(codes.Internal, "the name %q is not UTF-8", name)
		}
	}
	t.err = cmp.Or(t.err, handlerBug(err))
	return text
}

// effect adds to the result under the lock, unless the handler has returned.
func (t *Turn[S]) effect(name string, add func()) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.returned {
		t.scope.logger().Error("troupe: "+name+" was called too late, and has no effect; a handler must wait for its work",
			"stack", string(debug.Stack()))
		return
	}
	add()
}

// run calls the handler. From then on, nothing that it has left running changes result or err.
func (t *Turn[S]) run(ctx context.Context, handler func(context.Context, *Turn[S], string) (string, error),
	argument string) (string, error) {
	defer func() {
		t.mutex.Lock()
		defer t.mutex.Unlock()
		t.returned = true
	}()
	return handler(ctx, t, argument)
}

// Send delivers a message to a durable actor, exactly once.
func (t *Turn[S]) Send(actor, method string, arg any) {
	t.effect("Send", func() { t.result.Sends = append(t.result.Sends, t.message(actor, method, arg)) })
}

// StartWorkflow is a Send that starts a run. It does nothing to a run that has an equal input, and becomes a dead letter
// of a run that has another. Workflow.StartFrom, in the package workflow, is the typed form.
func (t *Turn[S]) StartWorkflow(workflow, id string, input any) {
	t.Send(workflow+":"+id, "start", map[string]any{"input": valueOf(input)})
}

// Request is a Send whose reply or error comes back, exactly once, to this actor's replyMethod. That takes an Outcome,
// which also has the context: any value of up to 4 KiB. A request never becomes a dead letter.
func (t *Turn[S]) Request(actor, method string, arg any, replyMethod string, context any) {
	t.effect("Request", func() { t.request(actor, method, arg, replyMethod, context) })
}

// RequestWithin is a Request with a timeout of up to 365 days. If that passes first, the one outcome has TimedOut. The
// target may still commit, and its reply is dropped.
func (t *Turn[S]) RequestWithin(timeout time.Duration, actor, method string, arg any, replyMethod string, context any) {
	t.effect("RequestWithin", func() {
		if timeout <= 0 || timeout > maxRequestTimeout {
			t.err = cmp.Or(t.err, Errorf(codes.InvalidArgument,
				"the request's timeout is %v; use a positive time of up to 365 days, or Request for none", timeout))
		}
		t.request(actor, method, arg, replyMethod, context).TimeoutMs = millis(timeout)
	})
}

func (t *Turn[S]) request(actor, method string, arg any, replyMethod string, context any) *actorv1.InvocationResult_Send {
	if replyMethod == "" {
		t.err = cmp.Or(t.err, Errorf(codes.InvalidArgument, "Request needs a reply method; use Send for no reply"))
	}
	request := t.message(actor, method, arg)
	request.ReplyMethod, request.ContextJson = replyMethod, t.encode("context", context, replyMethod)
	t.result.Sends = append(t.result.Sends, request)
	return request
}

// Tell sends a message to any virtual actor, at most once and in no particular order.
func (t *Turn[S]) Tell(actor, method string, arg any) {
	t.effect("Tell", func() { t.result.Tells = append(t.result.Tells, t.message(actor, method, arg)) })
}

func (t *Turn[S]) message(actor, method string, arg any) *actorv1.InvocationResult_Send {
	return &actorv1.InvocationResult_Send{Actor: actor, Method: method, Json: t.encode("argument", arg, actor, method)}
}

// Ask is Client.Ask from this actor. It also ends when the turn is abandoned, and a cycle of asks fails at once with the
// reason CALL_CYCLE. For a shorter timeout than the turn's, give ctx a deadline.
//
// The ask is no part of the turn's commit, and a durable turn may run again. So what it asks of a durable actor, even
// through others, needs a ReadOnly method or WithIdempotencyKey. Prefer Request for changes.
func (t *Turn[S]) Ask(ctx context.Context, actor, method string, arg, reply any, options ...CallOption) error {
	if t.mayRunAgain {
		options = append(slices.Clip(options),
			CallOption{func(call *actorv1.Call) { call.ReadOnly = call.IdempotencyKey == "" }})
	}
	return t.scope.ask(ctx, actor, method, arg, reply, options)
}

// Passivate drops the actor's instance after this turn. The next message activates it again.
func (t *Turn[S]) Passivate() {
	t.effect("Passivate", func() { t.result.Passivate = true })
}

// DeleteState removes the stored state, whatever the turn does to State.
func (t *Turn[S]) DeleteState() { t.effect("DeleteState", func() { t.result.DeletesState = true }) }

// DeleteActor removes the actor's state, reminders and dead letters, whatever else the turn does to them. The turn's
// reply and messages are delivered. Messages that still wait meet a fresh actor, but the outcomes of its requests so
// far are dropped.
func (t *Turn[S]) DeleteActor() {
	t.effect("DeleteActor", func() { t.result.DeletesActor = true })
}

// RemindAt sends the actor a message once. Like the other reminders, it replaces one of the same name.
func (t *Turn[S]) RemindAt(name string, at time.Time, method string, arg any) {
	t.effect("RemindAt", func() {
		t.remind(name, method, arg, "").Schedule = &actorv1.InvocationResult_Reminder_AtMs{AtMs: at.UnixMilli()}
	})
}

// RemindEvery sends the actor a message periodically.
func (t *Turn[S]) RemindEvery(name string, period time.Duration, method string, arg any) {
	t.effect("RemindEvery", func() {
		t.remind(name, method, arg, "").Schedule = &actorv1.InvocationResult_Reminder_EveryMs{EveryMs: int64(millis(period))}
	})
}

// RemindCron sends the actor a message on a cron schedule. An empty zone means UTC. Setting the reminder exactly as it
// is changes nothing.
func (t *Turn[S]) RemindCron(name, cron, zone, method string, arg any) {
	t.effect("RemindCron", func() {
		t.encode("", nil, cron)
		t.remind(name, method, arg, zone).Schedule = &actorv1.InvocationResult_Reminder_Cron{Cron: cron}
	})
}

// CancelReminder removes a reminder, if it exists.
func (t *Turn[S]) CancelReminder(name string) {
	t.effect("CancelReminder", func() {
		t.encode("", nil, name)
		t.result.Reminders = append(t.result.Reminders, &actorv1.InvocationResult_Reminder{Name: name})
	})
}

func (t *Turn[S]) remind(name, method string, arg any, zone string) *actorv1.InvocationResult_Reminder {
	if method == "" {
		t.err = cmp.Or(t.err, Errorf(codes.InvalidArgument, "a reminder needs a method; use CancelReminder to remove one"))
	}
	reminder := &actorv1.InvocationResult_Reminder{
		Name: name, Method: method, Json: t.encode("argument", arg, name, method, zone), Zone: zone,
	}
	t.result.Reminders = append(t.result.Reminders, reminder)
	return reminder
}
