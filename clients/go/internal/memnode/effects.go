package memnode

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

type (
	turnResult = actorv1.InvocationResult_Turn
	send       = actorv1.InvocationResult_Send
)

// checkEffects applies the checks that the SDK leaves to the node. It gives the actor's reminders after the turn.
func (n *Node) checkEffects(t *turn, outcome *turnResult) ([]*reminder, *failure) {
	a := t.actor
	if outcome.DeletesActor {
		outcome.Reminders = nil
	}
	if f := checkLimit(a, "bytes of reply", len(outcome.ReplyJson), maxPayloadBytes); f != nil {
		return nil, f
	}
	for _, s := range outcome.Sends {
		if f := n.checkSend(t, s); f != nil {
			return nil, f
		}
	}
	for _, s := range outcome.Tells {
		if f := checkMessage(s.Actor, s.Method, s.Json); f != nil {
			return nil, f
		}
	}
	f := cmp.Or(checkLimit(a, "tells", len(outcome.Tells), maxTurnTells),
		checkLimit(a, "bytes of tells", proto.Size(&turnResult{Tells: outcome.Tells}), maxTurnBytes))
	// Only the reply of a read-only ask is never stored.
	if f != nil || !a.durable || (t.method.ReadOnly && t.message.isAsk) {
		return a.reminders, f
	}
	stored := proto.Size(&turnResult{
		ReplyJson: outcome.ReplyJson, Sends: outcome.Sends, Tells: outcome.Tells, Reminders: outcome.Reminders,
	})
	messages := len(outcome.Sends)
	for _, s := range outcome.Sends {
		if s.TimeoutMs != 0 { // A node stores its outcome in advance.
			messages++
			stored += len(s.ContextJson)
		}
	}
	f = cmp.Or(checkLimit(a, "bytes of state", len(outcome.StateJson), maxStateBytes),
		checkLimit(a, "messages", messages, maxTurnMessages),
		checkLimit(a, "changes to reminders", len(outcome.Reminders), maxTurnMessages),
		checkLimit(a, "bytes of messages and reply", stored, maxTurnBytes))
	if f != nil {
		return nil, f
	}
	return n.remindersAfter(t, outcome.Reminders)
}

func checkLimit(a *actor, what string, amount, limit int) *failure {
	if amount > limit {
		return refusal(tooLarge, "a turn of %s has %d %s, and the limit is %d", a.name, amount, what, limit)
	}
	return nil
}

func checkMessage(target, method, json string) *failure {
	if typeName, _, _ := strings.Cut(target, ":"); isReserved(typeName) {
		return handlerFailure(codes.PermissionDenied,
			fmt.Sprintf("%.100q is a durable topic or a state pool; use the service for those", target))
	}
	if method == "" || len(method) > maxMethodName {
		return refusal(malformed, "a method's name has 1 to %d bytes", maxMethodName)
	}
	return cmp.Or(checkName(target), checkQueuedSize(target, json))
}

func (n *Node) checkSend(t *turn, s *send) *failure {
	if f := checkMessage(s.Actor, s.Method, s.Json); f != nil {
		return f
	}
	switch target, f := n.find(s.Actor); {
	case f != nil:
		return f
	case !target.durable:
		return refusal(malformed, "%s is not durable, so it has no inbox: use Ask or Tell instead of Send", s.Actor)
	case s.ReplyMethod != "" && findMethod(t.declared, s.ReplyMethod) == nil:
		return refusal(malformed, "invalid request: %s has no method %.100q", t.declared.Name, s.ReplyMethod)
	}
	return checkLimit(t.actor, "bytes in a request's context", len(s.ContextJson), maxContextBytes)
}

func (n *Node) applyEffects(t *turn, outcome *turnResult, reminders []*reminder) {
	a := t.actor
	if a.durable && !t.method.ReadOnly {
		a.version++
	}
	if outcome.DeletesState {
		a.state, a.schemaVersion = "", 0
	} else if outcome.StateJson != "" {
		a.state, a.schemaVersion = outcome.StateJson, cmp.Or(t.declared.SchemaVersion, 1)
		clear(a.unreadable)
	}
	a.setReminders(reminders, outcome.Reminders)
	// A reminder that is due already precedes what the turn sends to its own actor.
	n.fireReminders(a)
	messageFor := func(s *send) *message {
		return &message{
			method: s.Method, json: s.Json, sender: a.name, traceparent: t.message.traceparent,
			target: s.Actor, replyMethod: s.ReplyMethod, context: s.ContextJson,
		}
	}
	for _, s := range outcome.Sends {
		n.sent = append(n.sent, Sent{From: a.name, Send: s})
		m := messageFor(s)
		if s.TimeoutMs != 0 {
			m.deadline = n.now.Add(millis(s.TimeoutMs))
		}
		if s.ReplyMethod != "" {
			a.requests = append(a.requests, m)
		}
		n.deliver(n.actors[s.Actor], m)
	}
	for _, s := range outcome.Tells {
		n.sent = append(n.sent, Sent{From: a.name, Send: s, IsTell: true})
		target, f := n.find(s.Actor)
		if f == nil {
			f = n.admitTell(target, messageFor(s))
		}
		if f != nil {
			n.logger.Warn("a tell is dropped", "from", a.name, "to", s.Actor, "method", s.Method, "error", f.text)
		}
	}
	if outcome.DeletesActor {
		a.erase()
	} else if outcome.Passivate {
		a.passivate()
	}
}
