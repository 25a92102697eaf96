package memnode

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// turn is a message that a worker is handling.
type turn struct {
	id       uint64
	actor    *actor
	message  *message
	declared *actorv1.HostRequest_Type
	method   *actorv1.HostRequest_Method
	// It runs in real time, as the handler does.
	timeout *time.Timer
	// It has not been sent, because the worker is still in an abandoned run of its message.
	held bool
}

func millis[N uint32 | uint64 | int64](ms N) time.Duration {
	return time.Duration(ms) * time.Millisecond
}

// schedule starts the actor's next turn, if it has one and is not busy.
func (n *Node) schedule(a *actor) {
	if n.advanceRun(a); a.turn != nil {
		return
	}
	if len(a.inbox) > 0 && a.inbox[0].withdrawn {
		n.finishFront(a, result{failure: handlerFailure(codes.Canceled, "the run has withdrawn the step")})
	}
	if !a.idleAt.After(n.now) {
		a.passivate()
	}
	n.fireReminders(a)
	n.expireRequests(a)
	for m := a.next(n.now); m != nil; m = a.next(n.now) {
		if m.isAsk {
			if r, found := a.receiptFor(m, n.now); found {
				n.answer(a, m, r)
				continue
			}
		}
		switch w, f := n.selectWorker(a, m); {
		case f != nil && a.isFront(m):
			n.awaitWorker(a, f)
		case f != nil:
			n.answer(a, m, result{failure: f})
		case m.call.GetReadOnly() && a.durable && !findMethod(w.types[a.typeName], m.method).ReadOnly:
			n.answer(a, m, result{failure: nestedChange(a)})
		default:
			n.invoke(w, a, m)
			return
		}
	}
	n.releaseStarts(a, result{reply: "true"})
}

func nestedChange(a *actor) *failure {
	f := refusal(application, "a turn that may run again asks %s for a change: use Send or Request, give an idempotency "+
		"key, or make the method read-only", a.name)
	f.code = codes.FailedPrecondition
	return f
}

func (n *Node) invoke(w *worker, a *actor, m *message) {
	isNewInstance := a.worker != w
	if isNewInstance {
		a.passivate()
		a.worker, a.instance = w, n.nextID()
	}
	declared := w.types[a.typeName]
	t := &turn{id: n.nextID(), actor: a, message: m, declared: declared, method: findMethod(declared, m.method)}
	a.turn, w.turns[t.id] = t, t
	a.idleAt = n.now.Add(cmp.Or(millis(declared.IdleTimeoutMs), defaultIdleTimeout))
	n.running++
	limit := cmp.Or(millis(declared.TurnTimeoutMs), defaultTurnTimeout)
	t.timeout = time.AfterFunc(limit, func() { n.update(func() { n.timeOut(t, limit) }) })
	if t.held = w.stillRuns(m); t.held {
		return
	}
	m.attempts++
	var history *actorv1.RunHistory
	if m.isReplay {
		history = a.run.historyFor(isNewInstance)
	}
	w.send(&actorv1.HostResponse{Invocations: []*actorv1.Invocation{{
		Id: t.id, Actor: a.name, Instance: a.instance, StateJson: a.state, SchemaVersion: a.schemaVersion,
		Version: a.version, TimeMs: n.now.UnixMilli(), History: history,
		Turns: []*actorv1.Invocation_Turn{{
			Method: m.method, Json: m.json, Sender: m.sender, MessageId: m.id, Reminder: m.reminder,
			MissedTicks: m.missedTicks, Traceparent: m.traceparent, Callers: m.call.GetCallers(),
			ReadOnly: m.call.GetReadOnly(), Attempt: a.attemptOf(m), Booking: a.bookingOf(m),
		}},
	}}})
}

func (n *Node) endTurn(t *turn) {
	t.timeout.Stop()
	delete(t.actor.worker.turns, t.id)
	t.actor.turn = nil
	n.running--
	n.wake(t.actor)
}

func (n *Node) timeOut(t *turn, limit time.Duration) {
	if a := t.actor; a.turn == t {
		text := "an earlier run of this message is still going"
		if !t.held {
			text = fmt.Sprintf("the handler of %s has exceeded its time limit of %v", a.name, limit)
			a.worker.abandoned[t.id] = t
		}
		n.endTurn(t)
		a.passivate()
		n.fail(t, handlerFailure(codes.DeadlineExceeded, text), nil)
	}
}

// endAbandoned lets a turn that was held for this one start afresh.
func (n *Node) endAbandoned(w *worker, t *turn) {
	delete(w.abandoned, t.id)
	if next := t.actor.turn; next != nil && next.held && next.message.id == t.message.id {
		n.endTurn(next)
	}
}

func (n *Node) complete(t *turn, reported *actorv1.InvocationResult) {
	a, m := t.actor, t.message
	n.endTurn(t)
	if len(reported.Turns) == 0 {
		a.unreadable[a.worker] = cmp.Or(reported.StateError, "the worker has run no turn")
		return
	}
	outcome := reported.Turns[0]
	if outcome.Undecodable || len(outcome.Booking) > 0 {
		m.attempts--
	}
	if outcome.Undecodable {
		m.refusedBy = append(m.refusedBy, a.worker)
		// A step waits for a worker that can decode its argument.
		if other, _ := n.selectWorker(a, m); other != nil || m.step != nil {
			return
		}
	}
	if outcome.Code != 0 {
		f := handlerFailure(codes.Code(outcome.Code), outcome.Error)
		f.errorType = outcome.ErrorType
		n.fail(t, f, outcome)
		return
	}
	if m.isReplay {
		n.completeReplay(t, outcome)
		return
	}
	reminders, f := n.checkEffects(t, outcome)
	if f != nil {
		if !a.durable || f.reason == tooLarge {
			f.delivery = actorv1.CallError_DELIVERED
		}
		m.undone = true
		n.fail(t, f, &turnResult{InvalidResult: true})
		return
	}
	r := result{reply: cmp.Or(outcome.ReplyJson, "null")}
	if a.isFront(m) {
		n.finishFront(a, r)
	} else {
		n.finishCall(t, r)
	}
	n.applyEffects(t, outcome, reminders)
}

// fail ends a call, or decides when a queued message is tried again. reported has the hints for that, or is nil.
func (n *Node) fail(t *turn, f *failure, reported *actorv1.InvocationResult_Turn) {
	a, retryAfter := t.actor, millis(reported.GetRetryAfterMs())
	t.message.refusedBy = nil
	if a.isFront(t.message) {
		a.front.lacks, a.front.lastError, a.front.booking = "", f.text, reported.GetBooking()
	}
	switch front := &a.front; {
	case t.message.isReplay:
		n.failReplay(a, f, reported.GetUndecodable())
	case !a.isFront(t.message) && reported.GetUndecodable(): // No handler has run, so the key stays unused.
		n.answer(a, t.message, result{failure: f})
	case !a.isFront(t.message):
		n.finishCall(t, result{failure: f})
	case retryAfter > 0 && len(front.booking) > 0:
		front.failingSince, front.retryAt = time.Time{}, n.now.Add(retryAfter)
	case retryAfter > 0:
		front.failingSince, front.retryAt = time.Time{}, n.now.Add(max(retryAfter, minReminderInterval))
	case f.reason == unknownActor: // The type that the turn sends to may still come.
		if front.stalls++; front.stalls >= maxStalls {
			n.giveUp(a, f)
		} else {
			front.retryAt, front.lacks = n.now.Add(stallPause), f.text
		}
	case reported.GetNoRetry(), t.message.replyMethod != "" && !f.transient(),
		reported.GetInvalidResult() && front.failures+1 >= defaultAttempts:
		n.giveUp(a, f)
	case reported.GetUndecodable():
		n.countFailure(a, f, nil)
	default:
		n.countFailure(a, f, t.declared.Retry)
	}
}

func (n *Node) countFailure(a *actor, f *failure, policy *actorv1.RetryPolicy) {
	front := &a.front
	if front.failures++; front.failingSince.IsZero() {
		front.failingSince = n.now
	}
	if pause, retries := retryPause(policy, front.failures, n.now.Sub(front.failingSince)); retries {
		front.retryAt = n.now.Add(pause)
	} else {
		n.giveUp(a, f)
	}
}

func retryPause(policy *actorv1.RetryPolicy, failures int, elapsed time.Duration) (time.Duration, bool) {
	attempts, duration := int(policy.GetMaxAttempts()), millis(policy.GetMaxDurationMs())
	if attempts == 0 && duration == 0 {
		attempts = defaultAttempts
	}
	if (attempts > 0 && failures >= attempts) || (duration > 0 && elapsed >= duration) {
		return 0, false
	}
	initial := cmp.Or(millis(policy.GetInitialBackoffMs()), 100*time.Millisecond)
	longest := cmp.Or(millis(policy.GetMaxBackoffMs()), max(initial, time.Minute))
	grown := float64(initial) * math.Pow(cmp.Or(policy.GetBackoffMultiplier(), 4), float64(failures-1))
	pause := time.Duration(min(grown, float64(longest)))
	if duration > 0 {
		pause = min(pause, duration-elapsed) // The last attempt is made when the time is up.
	}
	return pause, true
}

// awaitWorker holds back a queued message that no worker can run.
func (n *Node) awaitWorker(a *actor, f *failure) {
	front := &a.front
	front.lastError = f.text
	// A step waits without a limit, because its run would take the error for the step's own, and compensate.
	mayGiveUp := f.reason == unknownMessage && a.inbox[0].step == nil
	if mayGiveUp && a.inbox[0].replyMethod != "" {
		n.countFailure(a, f, nil) // The sender of a request can do better than wait.
		return
	}
	if f.reason == unknownMessage {
		front.lacks = f.text
	}
	if front.waitingSince.IsZero() {
		front.waitingSince = n.now
	}
	if mayGiveUp && n.now.Sub(front.waitingSince) >= maxWaitForHandler {
		n.giveUp(a, f)
	} else {
		front.retryAt = n.now.Add(maxWaitForHandler)
	}
}

func (n *Node) giveUp(a *actor, f *failure) {
	if m := a.inbox[0]; m.replyMethod == "" {
		if len(a.deadLetters) >= maxDeadLetters {
			a.front.retryAt = n.now.Add(deadLettersFullPause)
			return
		}
		n.addDeadLetter(a, m, f)
	}
	n.finishFront(a, result{failure: f})
}

func (n *Node) addDeadLetter(a *actor, m *message, f *failure) {
	a.deadLetters = append(a.deadLetters, deadLetter{m, &actorv1.DeadLetterInfo{
		Number: m.sequence, Actor: a.name, Message: &actorv1.StoredPayload{Type: m.method, Json: m.json},
		Sender: m.sender, Reminder: m.reminder, Error: f.text, FailedMs: n.now.UnixMilli(),
	}})
}

// finishFront takes the first message from the inbox, and answers it if it is a request.
func (n *Node) finishFront(a *actor, r result) {
	m := a.inbox[0]
	if a.popFront(); m.replyMethod != "" {
		n.deliverOutcome(m, r)
	}
}

// finishCall also stores the result under the call's idempotency key, unless another attempt may do better.
func (n *Node) finishCall(t *turn, r result) {
	f := r.failure
	final := f == nil || (f.delivery != actorv1.CallError_NOT_DELIVERED && !f.transient())
	if final && !t.method.ReadOnly {
		t.actor.storeReceipt(t.message, r, n.now)
	}
	n.answer(t.actor, t.message, r)
}

func (n *Node) answer(a *actor, m *message, r result) {
	a.calls = slices.DeleteFunc(a.calls, func(other *message) bool { return other == m })
	if m.undone {
		r.failure = r.failure.afterUndoneTurn(m.call.GetRetry())
	}
	if delete(n.nested, m); m.isAsk {
		m.answer <- r
	}
}
