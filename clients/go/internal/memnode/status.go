package memnode

import (
	"context"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const maxStatusDeadLetters = 10

func (s inspectService) GetActorStatus(ctx context.Context,
	request *actorv1.GetActorStatusRequest) (status *actorv1.ActorStatus, err error) {
	s.node.await(ctx, request.WaitMs, func() bool {
		a, f := s.node.find(request.Actor)
		if f == nil && !a.durable {
			f = refusal(malformed, "%s is not durable, so it has no status", a.name)
		}
		if err = f.err(); err != nil {
			return true
		}
		if status = a.status(); request.AfterVersion != nil {
			return status.Version != *request.AfterVersion
		}
		return status.Idle
	})
	return status, err
}

// await calls isOver under the lock, at once and after each update. It waits in real time, as handlers run in real time.
func (n *Node) await(ctx context.Context, waitMs uint32, isOver func() bool) {
	wait := millis(waitMs)
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)*4/5)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	n.mutex.Lock()
	defer n.mutex.Unlock()
	for !isOver() && ctx.Err() == nil {
		if n.changed == nil {
			n.changed = make(chan struct{})
		}
		changed := n.changed
		n.mutex.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		n.mutex.Lock()
	}
}

func (a *actor) status() *actorv1.ActorStatus {
	status := &actorv1.ActorStatus{
		Actor: a.name, Version: a.version, Idle: len(a.inbox)+len(a.calls) == 0, Running: a.turn != nil,
		Exists: a.state != "" || len(a.inbox)+len(a.calls)+len(a.reminders)+len(a.deadLetters)+len(a.requests) > 0,
		Queued: uint32(len(a.inbox)), DeadLetterCount: uint32(len(a.deadLetters)),
	}
	status.Exists = status.Exists || (a.run != nil && a.run.Exists())
	if a.state != "" {
		status.State = &actorv1.StoredPayload{Json: a.state, SchemaVersion: a.schemaVersion}
	}
	for i, letter := range a.deadLetters {
		if status.LastError = letter.info.Error; i < maxStatusDeadLetters {
			status.DeadLetters = append(status.DeadLetters, letter.info)
		}
	}
	if len(a.inbox) > 0 {
		if status.Attempt = a.attemptOf(a.inbox[0]); a.front.lastError != "" {
			status.LastError = a.front.lastError
		}
	}
	return status
}
