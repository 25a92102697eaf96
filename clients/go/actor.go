package troupe

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// CallOption modifies Ask and Tell.
type CallOption struct{ apply func(*actorv1.Call) }

// WithIdempotencyKey makes a durable actor apply calls with this key once, from any client, for at least 24 hours.
// Such a call is retried until its deadline. Without a key, a call to a virtual actor ends after a minute.
func WithIdempotencyKey(key string) CallOption {
	return CallOption{func(call *actorv1.Call) { call.IdempotencyKey = key }}
}

// Ask calls an actor, such as "counter:42", and decodes its JSON reply into reply. arg and reply may be nil.
//
// A call to a durable actor takes effect once. Other actors get it at most once. The handler's error matches
// ErrApplication, and has its code. In a handler, prefer Turn.Ask, or else pass the handler's context: a cycle of asks
// then fails at once.
func (c *Client) Ask(ctx context.Context, actor, method string, arg, reply any, options ...CallOption) error {
	if target := reflect.ValueOf(reply); reply != nil && (target.Kind() != reflect.Pointer || target.IsNil()) {
		return Errorf(codes.InvalidArgument, "reply is a %T that cannot be filled; pass a variable's address, or nil", reply)
	}
	if scope := scopeOf(ctx); scope != nil {
		scope.run.asks.Add(1)
		defer scope.run.asks.Add(-1)
	}
	var answer *actorv1.Reply
	err := c.callActor(ctx, actor, method, arg, options,
		func(ctx context.Context, stub actorv1.ActorServiceClient, call *actorv1.Call) (err error) {
			call.Callers = scopeOf(ctx).callers()
			answer, err = stub.Ask(ctx, call)
			return err
		})
	if err != nil {
		return err
	}
	if err := decodeJSON("reply", answer.GetJson(), reply); err != nil {
		return fmt.Errorf("troupe: %q handled %q, but its reply does not fit a %T: %w", actor, method, reply, err)
	}
	return nil
}

// Tell returns once the message is in the actor's mailbox. That of a durable actor is replicated.
func (c *Client) Tell(ctx context.Context, actor, method string, arg any, options ...CallOption) error {
	_, err := c.tell(ctx, actor, method, arg, options)
	return err
}

func (c *Client) tell(ctx context.Context, actor, method string, arg any,
	options []CallOption) (accepted *actorv1.Accepted, err error) {
	err = c.callActor(ctx, actor, method, arg, options,
		func(ctx context.Context, stub actorv1.ActorServiceClient, call *actorv1.Call) (err error) {
			accepted, err = stub.Tell(ctx, call)
			return err
		})
	return accepted, err
}

func (c *Client) callActor(ctx context.Context, actor, method string, arg any, options []CallOption,
	send func(context.Context, actorv1.ActorServiceClient, *actorv1.Call) error) error {
	call := &actorv1.Call{Actor: actor, Message: method}
	if arg != nil {
		text, err := encodeJSON("argument", arg)
		if err != nil {
			return err
		}
		call.Payload = &actorv1.Call_Json{Json: text}
	}
	for _, option := range options {
		option.apply(call)
	}
	attempt := func(ctx context.Context, n *node) error {
		err := send(ctx, actorv1.NewActorServiceClient(n.conn), call)
		if err == nil {
			return nil
		}
		failure := classify(err)
		// This is how a node refuses to repeat a call to an actor that is not durable.
		if call.Retry && failure.Reason == actorv1.CallError_CONNECTION_LOST.String() {
			failure.transient = false
		}
		call.Retry = call.Retry || (call.RequestId != nil && failure.progress == unanswered)
		return failure
	}
	var err error
	switch virtual := strings.Contains(actor, ":"); {
	case !virtual:
		err = c.retry(ctx, atMostOnce, attempt)
	case call.IdempotencyKey != "":
		err = c.retry(ctx, atLeastOnce, attempt) // A key outlasts a request ID.
	default:
		ctx, cancel := context.WithDeadline(ctx, exactlyOnce.limit(c.deadline(ctx)))
		defer cancel()
		err = c.withRequestID(func(id requestID) error {
			call.RequestId = id.forActor()
			return c.retryAfter(ctx, nil, &c.preferred, exactlyOnce, attempt)
		})
	}
	if e := (*Error)(nil); errors.As(err, &e) {
		e.fromHandler = e.Reason == actorv1.CallError_APPLICATION.String()
	}
	return err
}
