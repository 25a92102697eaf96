package troupe

import (
	"context"
	"fmt"
	"time"
)

// Method is a method of the actor type whose state is an S. A worker and its callers share the value, so that a wrong
// method, argument or reply does not compile:
//
//	var Add = troupe.NewMethod[Tally, int, int]("tally", "add")
//
//	Add.Handle(tallyType, handler)
//	count, err := Add.Ask(ctx, client, "visits", 1)
//
// Its functions take the ID of an actor, without the type. Callers of a type in another language may use any S.
type Method[S, Arg, Reply any] struct {
	actorType, name string
	options         []MethodOption
}

// NewMethod names a method. Use None for an argument or a reply that it lacks.
func NewMethod[S, Arg, Reply any](actorType, name string, options ...MethodOption) Method[S, Arg, Reply] {
	return Method[S, Arg, Reply]{actorType, name, options}
}

// Name is the name under which untyped calls and other languages reach the method.
func (m Method[S, Arg, Reply]) Name() string { return m.name }

// Actor gives the whole name of the actor with this ID, such as "tally:visits".
func (m Method[S, Arg, Reply]) Actor(id string) string { return m.actorType + ":" + id }

// Handle is like the function Handle. It also panics if t has another name than the method's type.
func (m Method[S, Arg, Reply]) Handle(t *ActorType[S],
	handler func(ctx context.Context, turn *Turn[S], arg Arg) (Reply, error)) {
	if t.Name != m.actorType {
		panic(fmt.Sprintf("troupe: %q is a method of the actor type %q, not of %q", m.name, m.actorType, t.Name))
	}
	Handle(t, m.name, handler, m.options...)
}

// Asker is a *Client, or a *Turn with any state.
type Asker interface {
	Ask(ctx context.Context, actor, method string, arg, reply any, options ...CallOption) error
}

// Sender is a *Turn with any state.
type Sender interface {
	Send(actor, method string, arg any)
	Tell(actor, method string, arg any)
}

// Ask is Client.Ask or Turn.Ask.
func (m Method[S, Arg, Reply]) Ask(ctx context.Context, from Asker, id string, arg Arg,
	options ...CallOption) (reply Reply, err error) {
	err = from.Ask(ctx, m.Actor(id), m.name, valueOf(arg), targetOf(&reply), options...)
	return reply, err
}

// Tell is Client.Tell.
func (m Method[S, Arg, Reply]) Tell(ctx context.Context, client *Client, id string, arg Arg, options ...CallOption) error {
	return client.Tell(ctx, m.Actor(id), m.name, valueOf(arg), options...)
}

// TellFrom is Turn.Tell.
func (m Method[S, Arg, Reply]) TellFrom(turn Sender, id string, arg Arg) {
	turn.Tell(m.Actor(id), m.name, valueOf(arg))
}

// Send is Turn.Send.
func (m Method[S, Arg, Reply]) Send(turn Sender, id string, arg Arg) {
	turn.Send(m.Actor(id), m.name, valueOf(arg))
}

// RemindAt is Turn.RemindAt.
func (m Method[S, Arg, Reply]) RemindAt(turn *Turn[S], name string, at time.Time, arg Arg) {
	turn.RemindAt(name, at, m.name, valueOf(arg))
}

// RemindEvery is Turn.RemindEvery.
func (m Method[S, Arg, Reply]) RemindEvery(turn *Turn[S], name string, period time.Duration, arg Arg) {
	turn.RemindEvery(name, period, m.name, valueOf(arg))
}

// RemindCron is Turn.RemindCron.
func (m Method[S, Arg, Reply]) RemindCron(turn *Turn[S], name, cron, zone string, arg Arg) {
	turn.RemindCron(name, cron, zone, m.name, valueOf(arg))
}

// Request is Turn.Request with typed methods.
func Request[S, Target, Arg, Reply, Context any](turn *Turn[S], method Method[Target, Arg, Reply], id string, arg Arg,
	replyMethod Method[S, Outcome[Context, Reply], None], context Context) {
	turn.Request(method.Actor(id), method.name, valueOf(arg), replyMethod.name, valueOf(context))
}

// RequestWithin is Turn.RequestWithin with typed methods.
func RequestWithin[S, Target, Arg, Reply, Context any](turn *Turn[S], timeout time.Duration,
	method Method[Target, Arg, Reply], id string, arg Arg,
	replyMethod Method[S, Outcome[Context, Reply], None], context Context) {
	turn.RequestWithin(timeout, method.Actor(id), method.name, valueOf(arg), replyMethod.name, valueOf(context))
}

// valueOf turns None into no value, as callers in other languages send it.
func valueOf(value any) any {
	if _, none := value.(None); none {
		return nil
	}
	return value
}

// targetOf lets None ignore whatever arrives.
func targetOf[T any](target *T) any {
	if _, none := any(target).(*None); none {
		return nil
	}
	return target
}
