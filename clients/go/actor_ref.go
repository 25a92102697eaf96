package troupe

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const statusPoll = 20 * time.Second

type virtualStub = actorv1.VirtualActorServiceClient

var newVirtualStub = actorv1.NewVirtualActorServiceClient

// ActorRef inspects and manages a durable actor. Its calls need no turn and no worker.
type ActorRef struct {
	client *Client
	name   string
}

// Actor names an actor, such as "job:42", without calling the cluster.
func (c *Client) Actor(name string) ActorRef { return ActorRef{c, name} }

// ListActors yields the names of a type's durable actors that have stored data, in no particular order. An error ends
// the sequence.
func (c *Client) ListActors(ctx context.Context, actorType string) iter.Seq2[string, error] {
	return paged(ctx, func(token string) ([]string, string, error) {
		if err := requireType(actorType); err != nil {
			return nil, "", err
		}
		page, err := unary(ctx, c, readOnly, newVirtualStub, virtualStub.ListVirtualActors,
			&actorv1.ListVirtualActorsRequest{Type: actorType, PageSize: 1000, PageToken: token})
		return page.GetActors(), page.GetNextPageToken(), err
	})
}

// requireType keeps an unset variable from selecting the actors of all types.
func requireType(name string) error {
	if name == "" {
		return Errorf(codes.InvalidArgument, `the actor type is empty; give the part before the colon in "job:42"`)
	}
	return nil
}

// ActorStatus is a durable actor's committed state and its unfinished work.
type ActorStatus struct {
	// Exists is false for an actor that was deleted or never used.
	Exists bool
	// Version grows with each commit.
	Version uint64
	// State is nil if none is stored. It is as a worker of SchemaVersion wrote it, without any migration.
	State         json.RawMessage
	SchemaVersion uint32
	// Idle means that no work is left. Dead letters are not work, nor are reminders that are not due, or its own
	// requests that have no outcome yet.
	Idle bool
	// Running means that a handler runs now.
	Running bool
	// Queued counts the unfinished messages, including one that is running.
	Queued int
	// Attempt is the one that the first of them is in, or waits for. It counts from 1, and is 0 if there is none.
	Attempt int
	// LastError says why that message has failed or cannot run, or else is the error of the newest dead letter.
	LastError       string
	DeadLetterCount int
	// DeadLetters has the oldest ones, at most 10.
	DeadLetters []DeadLetter
	// Redacted means that the caller lacks the inspect permission, so it gets neither State nor DeadLetters, nor the
	// error's text.
	Redacted bool

	// A state is stored, but the node could not give it as JSON.
	opaque bool
}

// Decode leaves target as it is if there is no state. It fails for the protobuf state of a type that no node hosts,
// and for a status that is Redacted.
func (s ActorStatus) Decode(target any) error {
	if s.Redacted {
		return Errorf(codes.PermissionDenied, "reading the state needs the permission --inspect")
	}
	if s.opaque {
		return Errorf(codes.FailedPrecondition, "the state is protobuf, and no running node could convert it to JSON")
	}
	return decodeJSON("state", string(s.State), target)
}

// Status reflects every call that was acknowledged before it began.
func (a ActorRef) Status(ctx context.Context) (ActorStatus, error) { return a.status(ctx, 0, nil) }

// WaitIdle returns the status once the actor has no work left, which also holds if it has failed or was deleted. It
// outlasts outages, and waits until ctx ends.
func (a ActorRef) WaitIdle(ctx context.Context) (ActorStatus, error) {
	read := func(ctx context.Context, wait time.Duration) (ActorStatus, error) { return a.status(ctx, wait, nil) }
	return longPoll(ctx, a.client, read, func(status ActorStatus) bool { return status.Idle })
}

// longPoll repeats a call that waits in the node, until its answer is final or ctx ends.
func longPoll[T any](ctx context.Context, c *Client, read func(context.Context, time.Duration) (T, error),
	isFinal func(T) bool) (none T, _ error) {
	for pauses := (retryBackoff{}); ; {
		pollCtx, cancel := c.pollContext(ctx, statusPoll)
		answer, err := read(pollCtx, statusPoll)
		cancel()
		switch {
		case err == nil && isFinal(answer):
			return answer, nil
		case ctx.Err() != nil:
			return none, interrupted(ctx)
		case err == nil:
			pauses = retryBackoff{}
		case !isOutageOrOverload(err):
			return none, err
		}
		sleep(ctx, pauses.next(0)) // Near the deadline, a node answers without waiting.
	}
}

// WaitUntil returns the first status that meets a condition. It checks at once, and then after the actor's commits,
// though not after each of several that follow closely. It outlasts outages, and waits until ctx ends.
func (a ActorRef) WaitUntil(ctx context.Context, condition func(ActorStatus) bool) (ActorStatus, error) {
	var seen *uint64
	var wait time.Duration
	for pauses := (retryBackoff{}); ; {
		pollCtx, cancel := a.client.pollContext(ctx, wait)
		status, err := a.status(pollCtx, wait, seen)
		cancel()
		switch {
		case err == nil && condition(status):
			return status, nil
		case ctx.Err() != nil:
			return ActorStatus{}, interrupted(ctx)
		case err != nil && !isOutageOrOverload(err):
			return ActorStatus{}, err
		case err == nil && (seen == nil || *seen != status.Version):
			seen, wait, pauses = &status.Version, statusPoll, retryBackoff{}
		default: // An outage, or a node that has answered early.
			sleep(ctx, pauses.next(0))
		}
	}
}

// pollContext gives a call the time for its wait, besides the usual timeout.
func (c *Client) pollContext(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, wait+max(c.timeout, time.Until(c.deadline(ctx))))
}

func (a ActorRef) status(ctx context.Context, wait time.Duration, afterVersion *uint64) (ActorStatus, error) {
	wire, err := unary(ctx, a.client, readOnly, newVirtualStub, virtualStub.GetActorStatus,
		&actorv1.GetActorStatusRequest{Actor: a.name, WaitMs: millis32(wait), AfterVersion: afterVersion})
	if err != nil {
		return ActorStatus{}, err
	}
	return ActorStatus{
		Exists: wire.Exists, Version: wire.Version, State: jsonOf(wire.State), SchemaVersion: wire.State.GetSchemaVersion(),
		Idle: wire.Idle, Running: wire.Running, Queued: int(wire.Queued), Attempt: int(wire.Attempt),
		LastError: wire.LastError, DeadLetterCount: int(wire.DeadLetterCount), DeadLetters: deadLettersOf(wire.DeadLetters),
		Redacted: wire.Redacted, opaque: wire.State != nil && wire.State.Json == "",
	}, nil
}

func jsonOf(payload *actorv1.StoredPayload) json.RawMessage {
	if payload.GetJson() == "" {
		return nil
	}
	return json.RawMessage(payload.Json)
}

// Delete removes the actor's state, reminders, inbox and dead letters, and reports whether it had any. It ends the
// context of a running handler, whose turn is not committed. A later message meets a fresh actor.
func (a ActorRef) Delete(ctx context.Context) (bool, error) {
	response, err := unaryWrite(ctx, a.client, newVirtualStub, virtualStub.DeleteActor,
		func(id requestID) *actorv1.DeleteActorRequest {
			return &actorv1.DeleteActorRequest{Actor: a.name, RequestId: id.forActor()}
		})
	return response.GetDeleted(), err
}
