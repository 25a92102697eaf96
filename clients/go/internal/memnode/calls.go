package memnode

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

type callService struct {
	actorv1.UnimplementedActorServiceServer
	node *Node
}

func messageOf(ctx context.Context, call *actorv1.Call) *message {
	return &message{
		method: call.Message, json: call.GetJson(), call: call,
		traceparent: cmp.Or(metadata.ValueFromIncomingContext(ctx, "traceparent")...),
	}
}

func (s callService) Ask(ctx context.Context, call *actorv1.Call) (*actorv1.Reply, error) {
	n, m := s.node, messageOf(ctx, call)
	m.isAsk, m.answer = true, make(chan result, 1)
	var a *actor
	var f *failure
	if n.update(func() { a, f = n.acceptAsk(m) }); f != nil {
		return nil, f.err()
	}
	select {
	case r := <-m.answer:
		return &actorv1.Reply{Payload: &actorv1.Reply_Json{Json: r.reply}}, r.failure.err()
	case <-ctx.Done():
		n.update(func() {
			if delete(n.nested, m); a.turn == nil || a.turn.message != m {
				a.calls = slices.DeleteFunc(a.calls, func(other *message) bool { return other == m })
			}
		})
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}

func (s callService) Tell(ctx context.Context, call *actorv1.Call) (*actorv1.Accepted, error) {
	var dropped bool
	var f *failure
	s.node.update(func() { dropped, f = s.node.acceptTell(messageOf(ctx, call)) })
	return &actorv1.Accepted{Dropped: dropped}, f.err()
}

func (n *Node) targetOf(call *actorv1.Call) (*actor, *failure) {
	a, f := n.find(call.Actor)
	switch {
	case f != nil:
	case !a.durable && !n.isHosted(a): // A node forgets such a type when its last worker leaves.
		f = unknownType(a.typeName)
	case call.Message == "":
		f = refusal(malformed, "the call must name one of the actor's methods")
	case len(call.GetJson()) > maxPayloadBytes:
		f = refusal(tooLarge, "the payload has %d bytes, and the limit is %d", len(call.GetJson()), maxPayloadBytes)
	case call.IdempotencyKey != "" && !a.durable:
		f = refusal(malformed, "%s is not durable, so it accepts no idempotency key", a.name)
	case len(call.IdempotencyKey) > maxKeyBytes:
		f = refusal(malformed, "an idempotency key has at most %d bytes of UTF-8", maxKeyBytes)
	case call.Retry && !a.durable:
		f = refusal(connectionLost, "%s is not durable, so a call with an unknown outcome is not retried", a.name)
		f.delivery = actorv1.CallError_MAYBE_DELIVERED
	}
	return a, f
}

func (n *Node) acceptAsk(m *message) (*actor, *failure) {
	a, f := n.targetOf(m.call)
	if f != nil {
		return nil, f
	}
	callers := m.call.Callers
	if len(callers) > maxCallDepth || (len(callers) > 0 && n.waitsFor(a.name, callers[len(callers)-1])) {
		return nil, refusal(callCycle, "call cycle, or too many nested asks; send a message in place of one ask: %s -> %s",
			strings.Join(callers, " -> "), a.name)
	}
	if f := n.enqueue(a, m); f != nil {
		return nil, f
	}
	if len(callers) > 0 && !n.isWorkflow(a) { // A run answers without waiting for another actor.
		n.nested[m] = struct{}{}
	}
	if key := m.call.IdempotencyKey; key != "" {
		m.id = a.messageID(digest(key))
	} else if id := m.call.RequestId; id != nil { // The SDK's retries keep it.
		m.id = a.messageID(fmt.Sprintf("%.16s-%d", digest(string(id.Client)), id.Sequence))
	}
	return a, nil
}

// waitsFor follows the unanswered asks of handlers. They have no cycle, since the ask that would close one is refused.
func (n *Node) waitsFor(from, to string) bool {
	for m := range n.nested {
		if callers := m.call.Callers; callers[len(callers)-1] == from && n.waitsFor(m.call.Actor, to) {
			return true
		}
	}
	return from == to
}

func (n *Node) acceptTell(m *message) (dropped bool, _ *failure) {
	a, f := n.targetOf(m.call)
	switch {
	case f != nil:
		return false, f
	case n.isWorkflow(a):
		return n.tellRun(a, m)
	}
	return false, n.admitTell(a, m)
}

func (n *Node) admitTell(a *actor, m *message) *failure {
	if a.durable {
		if f := checkQueuedSize(a.name, m.json); f != nil {
			return f
		}
	}
	if n.isWorkflow(a) {
		n.deliver(a, m)
		return nil
	}
	if _, f := n.selectWorker(a, m); f != nil && (f.reason == unknownMessage || !a.durable) {
		return f
	} else if f != nil && m.sender == "" {
		// With no worker to ask, only a client's tell is checked, against the methods of the last one.
		if f := checkMethod(n.types[a.typeName], a, m); f != nil {
			return f
		}
	}
	if r, found := a.receiptFor(m, n.now); found {
		return r.failure
	}
	f := n.enqueue(a, m)
	if f == nil {
		a.storeReceipt(m, result{}, n.now)
	}
	return f
}

func checkQueuedSize(target, json string) *failure {
	if len(json) > maxQueuedBytes {
		return refusal(tooLarge, "the message for %s has %d bytes, and the limit for an inbox is %d",
			target, len(json), maxQueuedBytes)
	}
	return nil
}

func (a *actor) queueFor(m *message) *[]*message {
	if a.durable && !m.isAsk {
		return &a.inbox
	}
	return &a.calls
}

// enqueue is deliver for a message that may be refused.
func (n *Node) enqueue(a *actor, m *message) *failure {
	capacity := maxQueueMessages
	if !m.isAsk {
		capacity = cmp.Or(int(n.types[a.typeName].InboxCapacity), capacity)
	}
	if size := len(*a.queueFor(m)); size >= capacity {
		return refusal(mailboxFull, "the inbox of %s is full, with %d messages: retry later", a.name, size)
	}
	n.deliver(a, m)
	return nil
}

func (n *Node) deliver(a *actor, m *message) {
	m.sequence = n.nextID()
	m.id = cmp.Or(m.id, a.messageID(fmt.Sprintf("%016x-%d", n.token, m.sequence))) // A replay keeps it.
	if n.isWorkflow(a) {
		n.deliverToRun(a, m)
		return
	}
	queue := a.queueFor(m)
	*queue = append(*queue, m)
	n.wake(a)
}
