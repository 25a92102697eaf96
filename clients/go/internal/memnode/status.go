package memnode

import (
	"context"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const maxStatusDeadLetters = 10

func (s inspectService) GetActorStatus(ctx context.Context,
	request *actorv1.GetActorStatusRequest) (*actorv1.ActorStatus, error) {
	return s.node.awaitStatus(ctx, request.Actor, request.WaitMs, func(status *actorv1.ActorStatus) bool {
		if request.AfterVersion != nil {
			return status.Version != *request.AfterVersion
		}
		return status.Idle
	})
}

// awaitStatus waits in real time, as handlers run in real time.
func (n *Node) awaitStatus(ctx context.Context, name string, waitMs uint32,
	isOver func(*actorv1.ActorStatus) bool) (*actorv1.ActorStatus, error) {
	wait := millis(waitMs)
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)*4/5)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		status, changed, f := n.status(name)
		if f != nil {
			return nil, f.err()
		}
		if isOver(status) || ctx.Err() != nil {
			return status, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// status also gives a channel that the node's next update closes.
func (n *Node) status(name string) (*actorv1.ActorStatus, <-chan struct{}, *failure) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	a, f := n.find(name)
	if f != nil {
		return nil, nil, f
	}
	if !a.durable {
		return nil, nil, refusal(malformed, "%s is not durable, so it has no status", name)
	}
	if n.changed == nil {
		n.changed = make(chan struct{})
	}
	return a.status(), n.changed, nil
}

func (a *actor) status() *actorv1.ActorStatus {
	status := &actorv1.ActorStatus{
		Actor: a.name, Version: a.version, Idle: len(a.inbox)+len(a.calls) == 0, Running: a.turn != nil,
		Exists: a.state != "" || len(a.inbox)+len(a.calls)+len(a.reminders)+len(a.deadLetters)+len(a.requests) > 0,
		Queued: uint32(len(a.inbox)), DeadLetterCount: uint32(len(a.deadLetters)),
	}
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
