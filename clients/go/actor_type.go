package troupe

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

const maxInboxCapacity = 1024

// ActorType describes actors whose state is an S. Add its methods with Handle, and then pass it to Client.Host.
type ActorType[S any] struct {
	// Name is the part before the colon in "counter:42".
	Name string
	// Durable stores the state as JSON, so a turn fails if it sets an unexported field that is not tagged json:"-".
	// Otherwise the state lives in the worker's memory.
	Durable bool
	// Initial makes the state of a new actor. The default is the zero value.
	Initial func() S
	// SchemaVersion is stored with the state. The default is 1. A worker is never given a state with a higher version
	// than its own, and refuses one with a field that S lacks. To remove or rename a field, raise it and set Migrate.
	SchemaVersion uint32
	// Migrate converts state of an older version. Without it, that is decoded as it is. An error suspends the actor.
	Migrate func(version uint32, state json.RawMessage) (S, error)
	// IdleTimeout passivates an actor that gets no messages. The default is 2 minutes.
	IdleTimeout time.Duration
	// TurnTimeout limits one running handler. The node then fails the turn, and the handler's context ends. The default
	// is 30 s, and the limit an hour.
	TurnTimeout time.Duration
	// Retry applies to queued messages whose turn fails: tells, sends and reminders.
	Retry RetryPolicy
	// InboxCapacity is the number of messages that may wait for one durable actor. Beyond it, Client.Tell fails with the
	// reason MAILBOX_FULL. The default and the limit are 1,024.
	InboxCapacity int

	// OnActivate runs before the first turn of an actor's instance in this worker, and counts as part of it. If it
	// fails, so does that turn, and the next one activates again. A change to a durable state fails the turn.
	OnActivate func(ctx context.Context, actor string, state *S) error
	// OnPassivate runs when an activated instance is dropped and its handler has returned, also when the worker drains.
	// It is best effort: its context ends after 5 s, an error is only logged, and changes to the state are discarded.
	OnPassivate func(ctx context.Context, actor string, state *S) error

	methods  []*actorv1.HostRequest_Method
	handlers map[string]func(context.Context, *Turn[S], string) (string, error)
}

// RetryPolicy says how often a message is tried. It becomes a dead letter when either limit is reached, and with
// neither after 5 attempts.
type RetryPolicy struct {
	// MaxAttempts includes the first.
	MaxAttempts int
	// MaxDuration counts from the first failure.
	MaxDuration time.Duration
	// InitialBackoff is the pause after the first failure. The default is 100 ms, and the limit an hour.
	InitialBackoff time.Duration
	// Multiplier lengthens each further pause. The default is 4, and the minimum 1.
	Multiplier float64
	// MaxBackoff is the longest pause. The default is a minute, or InitialBackoff if that is longer; the limit an hour.
	MaxBackoff time.Duration
	// NoJitter makes the pauses exact. Otherwise a node varies each by up to 20%, within MaxBackoff, so that messages that
	// fail together return apart.
	NoJitter bool
}

// MethodOption modifies Handle.
type MethodOption int

const (
	// ReadOnly declares a method without effects, whose asks are not written to the log.
	ReadOnly MethodOption = iota
	// Internal declares a method that only reminders and other actors may send.
	Internal
)

// None is the argument or reply of a method that has none.
type None struct{}

// Handle adds a method, and panics if the type has it already. The argument and the reply travel as JSON. With a
// Method in place of the name, the compiler also checks the callers.
//
// If a durable actor's handler fails or panics, the turn has no effects. The handler may run again when a worker or a
// node fails, but its effects on the Turn are committed once.
//
// The context ends when the turn is abandoned: it has timed out, or the worker has lost its node or was closed.
func Handle[S, Arg, Reply any](t *ActorType[S], method string,
	handler func(ctx context.Context, turn *Turn[S], arg Arg) (Reply, error), options ...MethodOption) {
	if t.handlers[method] != nil {
		panic(fmt.Sprintf("troupe: the actor type %q has two handlers for %q", t.Name, method))
	}
	if t.handlers == nil {
		t.handlers = map[string]func(context.Context, *Turn[S], string) (string, error){}
	}
	internal := slices.Contains(options, Internal) || isOutcome[Arg]()
	t.methods = append(t.methods, &actorv1.HostRequest_Method{
		Name: method, ReadOnly: slices.Contains(options, ReadOnly), Internal: internal,
	})
	t.handlers[method] = func(ctx context.Context, turn *Turn[S], text string) (string, error) {
		var arg Arg
		if err := decodeJSON("argument", text, &arg); err != nil {
			// A queued message has no caller that would see this.
			turn.scope.logger().Error("troupe: the argument does not fit the handler", "error", err)
			return "", &failures.Undecodable{Reason: fmt.Sprintf("the argument of %q does not fit a %T: %v", method, arg, err)}
		}
		reply, err := handler(ctx, turn, arg)
		if _, none := any(reply).(None); none || err != nil {
			return "", err
		}
		text, err = encodeJSON("reply", reply)
		return text, invalidResult(handlerBug(err))
	}
}

func (t *ActorType[S]) declaration() (*actorv1.HostRequest_Type, error) {
	if problem := t.optionProblem(); problem != "" {
		return nil, Errorf(codes.InvalidArgument, "the actor type %q: %s, or 0 for the default", t.Name, problem)
	}
	return &actorv1.HostRequest_Type{
		Name: t.Name, Durable: t.Durable, SchemaVersion: t.SchemaVersion, Methods: t.methods,
		IdleTimeoutMs: millis32(t.IdleTimeout), TurnTimeoutMs: millis32(t.TurnTimeout),
		InboxCapacity: uint32(t.InboxCapacity),
		Retry: &actorv1.RetryPolicy{
			MaxAttempts: uint32(t.Retry.MaxAttempts), MaxDurationMs: millis(t.Retry.MaxDuration),
			InitialBackoffMs: millis32(t.Retry.InitialBackoff), BackoffMultiplier: t.Retry.Multiplier,
			MaxBackoffMs: millis32(t.Retry.MaxBackoff), NoJitter: t.Retry.NoJitter,
		},
	}, nil
}

func (t *ActorType[S]) optionProblem() string {
	outOfRange := func(d time.Duration) bool { return d < 0 || d > time.Hour }
	switch retry := t.Retry; {
	case outOfRange(t.TurnTimeout):
		return fmt.Sprintf("TurnTimeout is %v; use up to an hour", t.TurnTimeout)
	case t.InboxCapacity < 0 || t.InboxCapacity > maxInboxCapacity:
		return fmt.Sprintf("InboxCapacity is %d; use 1 to %d", t.InboxCapacity, maxInboxCapacity)
	case t.InboxCapacity != 0 && !t.Durable:
		return "InboxCapacity is set, but only durable actors have an inbox; use Durable"
	case retry.MaxAttempts < 0 || retry.MaxAttempts > math.MaxInt32:
		return fmt.Sprintf("Retry.MaxAttempts is %d; use 1 to %d", retry.MaxAttempts, math.MaxInt32)
	case retry.MaxDuration < 0:
		return fmt.Sprintf("Retry.MaxDuration is %v; use a positive time", retry.MaxDuration)
	case outOfRange(retry.InitialBackoff):
		return fmt.Sprintf("Retry.InitialBackoff is %v; use up to an hour", retry.InitialBackoff)
	case outOfRange(retry.MaxBackoff) || (retry.MaxBackoff != 0 && retry.MaxBackoff < retry.InitialBackoff):
		return fmt.Sprintf("Retry.MaxBackoff is %v; use from InitialBackoff up to an hour", retry.MaxBackoff)
	case retry.Multiplier != 0 && !(retry.Multiplier >= 1 && retry.Multiplier <= math.MaxFloat64):
		return fmt.Sprintf("Retry.Multiplier is %v; use a finite number of at least 1", retry.Multiplier)
	}
	return ""
}

func (t *ActorType[S]) newInstance() instance { return &typedInstance[S]{actorType: t} }

func (t *ActorType[S]) initial() *S {
	if t.Initial == nil {
		return new(S)
	}
	state := t.Initial()
	return &state
}
