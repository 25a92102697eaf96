package troupe

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const (
	// An invocation stops once its results have this size.
	resultBudgetBytes = 256 << 10
	maxResultBytes    = 3 << 19
)

type turnResult = actorv1.InvocationResult_Turn

// ActorType describes actors whose state is an S. Add its methods with Handle, and then pass it to Client.Host.
type ActorType[S any] struct {
	// Name is the part before the colon in "counter:42".
	Name string
	// Durable stores the state as JSON, so only exported fields last. Otherwise it lives in the worker's memory.
	Durable bool
	// Initial makes the state of a new actor. The default is the zero value.
	Initial func() S
	// SchemaVersion is stored with the state. The default is 1.
	SchemaVersion uint32
	// Migrate converts state of an older version. Without it, that is decoded as it is. An error suspends the actor.
	Migrate func(version uint32, state json.RawMessage) (S, error)
	// IdleTimeout passivates an actor that gets no messages. The default is 2 minutes.
	IdleTimeout time.Duration

	methods  []*actorv1.HostRequest_Method
	handlers map[string]func(context.Context, *Turn[S], string) (string, error)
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

// Handle adds a method, and panics if the type has it already. The argument and the reply travel as JSON.
//
// If a durable actor's handler fails or panics, the turn has no effects. The handler may run again when a worker or a
// node fails, but its effects on the Turn are committed once.
func Handle[S, Arg, Reply any](t *ActorType[S], method string,
	handler func(ctx context.Context, turn *Turn[S], arg Arg) (Reply, error), options ...MethodOption) {
	if t.handlers[method] != nil {
		panic(fmt.Sprintf("troupe: the actor type %q has two handlers for %q", t.Name, method))
	}
	if t.handlers == nil {
		t.handlers = map[string]func(context.Context, *Turn[S], string) (string, error){}
	}
	t.methods = append(t.methods, &actorv1.HostRequest_Method{
		Name: method, ReadOnly: slices.Contains(options, ReadOnly), Internal: slices.Contains(options, Internal),
	})
	t.handlers[method] = func(ctx context.Context, turn *Turn[S], text string) (string, error) {
		var arg Arg
		if err := decodeJSON(text, &arg); err != nil {
			return "", Errorf(codes.InvalidArgument, "the argument of %q does not fit a %T: %v", method, arg, err)
		}
		reply, err := handler(ctx, turn, arg)
		if _, none := any(reply).(None); none || err != nil {
			return "", err
		}
		text, err = encodeJSON(reply)
		return text, handlerBug(err)
	}
}

// handlerBug keeps a value that a handler could not encode from looking like its caller's mistake.
func handlerBug(err error) error {
	if err == nil {
		return nil
	}
	return Errorf(codes.Internal, "%s", classify(err).Message)
}

func (t *ActorType[S]) declaration() *actorv1.HostRequest_Type {
	return &actorv1.HostRequest_Type{
		Name: t.Name, Durable: t.Durable, SchemaVersion: t.SchemaVersion, Methods: t.methods,
		IdleTimeoutMs: millis32(t.IdleTimeout),
	}
}

func (t *ActorType[S]) newInstance() instance { return &typedInstance[S]{actorType: t} }

func (t *ActorType[S]) initial() *S {
	if t.Initial == nil {
		return new(S)
	}
	state := t.Initial()
	return &state
}

// decode reads state of the current schema version. Initial plays no part in stored state, or a deleted map entry would
// come back.
func (t *ActorType[S]) decode(text string) (*S, error) {
	if text == "" {
		return t.initial(), nil
	}
	state := new(S)
	return state, decodeJSON(text, state)
}

// upgrade returns the stored state as the current schema version encodes it.
func (t *ActorType[S]) upgrade(text string, version uint32) (string, error) {
	current := cmp.Or(t.SchemaVersion, 1)
	switch version = cmp.Or(version, 1); {
	case text != "" && version > current:
		return "", fmt.Errorf("the state has schema version %d, and this worker %d; upgrade it", version, current)
	case text != "" && version < current && t.Migrate != nil:
		state, err := t.Migrate(version, json.RawMessage(text))
		if err != nil {
			return "", err
		}
		return encodeJSON(&state)
	}
	state, err := t.decode(text)
	if err != nil {
		return "", err
	}
	return encodeJSON(state)
}

// typedInstance runs the turns of one actor, one invocation at a time.
type typedInstance[S any] struct {
	actorType *ActorType[S]
	// The node sends one invocation at a time, but only a lock orders their memory accesses.
	mutex sync.Mutex
	// The state of an actor that is not durable.
	memory *S
	// The state of a durable actor. Each turn decodes it anew, which rolls back a failed one.
	encoded string
}

func (i *typedInstance[S]) invoke(ctx context.Context, invocation *actorv1.Invocation) *actorv1.InvocationResult {
	i.mutex.Lock()
	defer i.mutex.Unlock()
	result := &actorv1.InvocationResult{Id: invocation.Id}
	if i.actorType.Durable {
		var err error
		i.encoded, err = recovering(func() (string, error) {
			return i.actorType.upgrade(invocation.StateJson, invocation.SchemaVersion)
		})
		if err != nil {
			_, message := handlerStatus(err)
			result.StateError = "cannot decode the state: " + message
			return result
		}
	}
	size := 0
	for _, message := range invocation.Turns {
		turn, err := recovering(func() (*turnResult, error) { return i.runTurn(ctx, invocation, message) })
		if err != nil {
			turn = &turnResult{}
			turn.Code, turn.Error = handlerStatus(err)
		}
		result.Turns = append(result.Turns, turn)
		size += proto.Size(turn)
		if size >= resultBudgetBytes || (err != nil && message.MessageId != "") || ctx.Err() != nil {
			break
		}
	}
	return result
}

func (i *typedInstance[S]) runTurn(ctx context.Context, invocation *actorv1.Invocation,
	message *actorv1.Invocation_Turn) (*turnResult, error) {
	t := i.actorType
	handler := t.handlers[message.Method]
	if handler == nil {
		return nil, Errorf(codes.Unimplemented, "the actor type %q has no method %q", t.Name, message.Method)
	}
	turn, err := i.beginTurn(invocation, message)
	if err != nil {
		return nil, err
	}
	result := turn.result
	ctx = WithTraceparent(ctx, turn.Traceparent)
	if result.ReplyJson, err = handler(ctx, turn, message.Json); err != nil || turn.err != nil {
		return nil, cmp.Or(err, turn.err)
	}
	next := i.encoded
	if t.Durable {
		if next, err = i.stateAfter(turn); err != nil {
			return nil, handlerBug(err)
		}
	}
	if err := t.checkResult(message.Method, result); err != nil {
		return nil, err
	}
	i.encoded = next
	if !t.Durable {
		i.memory = turn.State
	}
	return result, nil
}

func (i *typedInstance[S]) beginTurn(invocation *actorv1.Invocation, message *actorv1.Invocation_Turn) (*Turn[S], error) {
	turn := newTurn[S](invocation, message)
	if i.actorType.Durable {
		var err error
		turn.State, err = i.actorType.decode(i.encoded)
		return turn, err
	}
	if i.memory == nil {
		i.memory = i.actorType.initial()
	}
	turn.State = i.memory
	return turn, nil
}

// stateAfter encodes the state for the next turn, and puts it into the result if it has changed.
func (i *typedInstance[S]) stateAfter(turn *Turn[S]) (string, error) {
	if turn.result.DeletesState {
		return encodeJSON(i.actorType.initial())
	}
	next, err := encodeJSON(turn.State)
	if next != i.encoded {
		turn.result.StateJson = next
	}
	return next, err
}

func (t *ActorType[S]) checkResult(method string, result *turnResult) error {
	if size := proto.Size(result); size > maxResultBytes {
		return Errorf(codes.OutOfRange, "the reply and effects have %d bytes, and the limit is %d", size, maxResultBytes)
	}
	if result.StateJson == "" && !result.DeletesState && len(result.Sends)+len(result.Reminders) == 0 {
		return nil
	}
	if !t.Durable {
		return Errorf(codes.FailedPrecondition, "sends, reminders and DeleteState need a durable actor type")
	}
	if slices.ContainsFunc(t.methods, func(m *actorv1.HostRequest_Method) bool { return m.Name == method && m.ReadOnly }) {
		return Errorf(codes.FailedPrecondition, "%q has effects, so it must not be declared ReadOnly", method)
	}
	return nil
}
