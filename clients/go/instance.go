package troupe

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

const maxResultBytes = 3 << 19

// typedInstance has the state of one actor, and turns the work of a handler into a result.
type typedInstance[S any] struct {
	actorType *ActorType[S]
	// The state for the next turn. A durable turn takes it away, so that it is decoded anew if the turn fails.
	state *S
	// The state of a durable actor after its last successful turn.
	encoded   string
	activated bool
}

func (i *typedInstance[S]) load(invocation *actorv1.Invocation) (err error) {
	t := i.actorType
	if !t.Durable {
		return nil
	}
	i.state = nil
	version, current := cmp.Or(invocation.SchemaVersion, 1), cmp.Or(t.SchemaVersion, 1)
	switch {
	case invocation.StateJson == "":
		i.encoded, err = encodeState(t.initial(), "")
	case version > current:
		err = fmt.Errorf("the state has schema version %d, and this worker %d; upgrade it", version, current)
	case version < current && t.Migrate != nil:
		var state S
		if state, err = t.Migrate(version, json.RawMessage(invocation.StateJson)); err == nil {
			i.encoded, err = encodeState(&state, invocation.StateJson)
		}
	default:
		// A turn's changes show in comparison with this worker's own encoding.
		if i.state, err = decodeState[S](invocation.StateJson); err == nil {
			i.encoded, err = marshalJSON(i.state)
		}
	}
	return err
}

// decodeState does not start from Initial, or a deleted map entry would come back.
func decodeState[S any](text string) (*S, error) {
	state := new(S)
	if _, none := any(state).(*None); none && text == noState {
		return state, nil
	}
	return state, jsonvalue.UnmarshalState(text, state)
}

func (i *typedInstance[S]) runTurn(ctx context.Context, invocation *actorv1.Invocation,
	message *actorv1.Invocation_Turn) (_ *turnResult, err error) {
	t := i.actorType
	handler := t.handlers[message.Method]
	if handler == nil {
		return nil, Errorf(codes.Unimplemented, "the actor type %q has no method %q", t.Name, message.Method)
	}
	turn := newTurn[S](invocation, message)
	turn.scope, turn.mayRunAgain = scopeOf(ctx), t.Durable || message.ReadOnly
	ctx = WithTraceparent(ctx, turn.Traceparent)
	if err := i.activate(ctx, invocation.Actor); err != nil {
		return nil, err
	}
	if turn.State, err = i.takeState(); err != nil {
		return nil, handlerBug(err)
	}
	result := turn.result
	if result.ReplyJson, err = turn.run(ctx, handler, message.Json); err != nil {
		return nil, err
	}
	if err := cmp.Or(turn.scope.checkThrottle(), invalidResult(turn.err)); err != nil {
		return nil, err
	}
	state, encoded := turn.State, ""
	if t.Durable {
		if state, encoded, err = i.stateAfter(turn); err != nil {
			return nil, invalidResult(handlerBug(err))
		}
	}
	if err := t.checkResult(message.Method, result); err != nil {
		return nil, invalidResult(err)
	}
	// The passivation hook must not see a durable state that the node has given up.
	if !t.Durable || ctx.Err() == nil {
		i.state, i.encoded = state, encoded
	}
	return result, nil
}

func (i *typedInstance[S]) activate(ctx context.Context, actor string) error {
	if t := i.actorType; !i.activated && t.OnActivate != nil {
		state, err := i.takeState()
		if err != nil {
			return handlerBug(err)
		}
		i.state = nil // A hook that fails, or panics, leaves nothing behind.
		before := i.storedForm(state)
		if err := t.OnActivate(ctx, actor, state); err != nil {
			return err
		}
		if i.storedForm(state) != before {
			return Errorf(codes.FailedPrecondition, "OnActivate has changed the state; do that in a method")
		}
		if !t.Durable {
			i.state = state
		}
	}
	i.activated = true
	return nil
}

// storedForm is empty if the state is not durable or cannot be encoded.
func (i *typedInstance[S]) storedForm(state *S) (text string) {
	if i.actorType.Durable {
		text, _ = marshalJSON(state)
	}
	return text
}

func (*typedInstance[S]) close() {}

func (i *typedInstance[S]) passivation(actor string) func(context.Context) error {
	if !i.activated || i.actorType.OnPassivate == nil {
		return nil
	}
	return func(ctx context.Context) error {
		state, err := i.takeState()
		if err != nil {
			return err
		}
		return i.actorType.OnPassivate(ctx, actor, state)
	}
}

func (i *typedInstance[S]) takeState() (*S, error) {
	state := i.state
	if !i.actorType.Durable {
		if state == nil {
			i.state = i.actorType.initial()
		}
		return i.state, nil
	}
	if i.state = nil; state != nil {
		return state, nil
	}
	return decodeState[S](i.encoded)
}

// stateAfter gives a durable state for the next turn, and puts it into the result if it has changed. If it has not been
// decoded, only the text is returned.
func (i *typedInstance[S]) stateAfter(turn *Turn[S]) (*S, string, error) {
	if turn.result.DeletesState || turn.result.DeletesActor {
		text, err := encodeState(i.actorType.initial(), "")
		return nil, text, err
	}
	text, err := encodeState(turn.State, i.encoded)
	if err != nil {
		// A stored state that fails the check can still be read.
		if stored, _ := decodeState[S](i.encoded); reflect.DeepEqual(stored, turn.State) {
			return nil, i.encoded, nil
		}
	}
	if err != nil || text == i.encoded {
		return nil, text, err
	}
	// Once committed, a state that cannot be decoded would suspend the actor.
	state, err := decodeState[S](text)
	if err != nil {
		return nil, "", Errorf(codes.Internal, "the state could not be read again: %v", err)
	}
	turn.result.StateJson = text
	return state, text, nil
}

func (t *ActorType[S]) checkResult(method string, result *turnResult) error {
	if size := proto.Size(result); size > maxResultBytes {
		return Errorf(codes.OutOfRange, "the reply and effects have %d bytes, and the limit is %d", size, maxResultBytes)
	}
	stores := result.StateJson != "" || result.DeletesState || result.DeletesActor ||
		len(result.Sends)+len(result.Reminders) > 0
	if !stores && len(result.Tells) == 0 {
		return nil
	}
	if stores && !t.Durable {
		return Errorf(codes.FailedPrecondition,
			"sends, requests, reminders, DeleteActor and DeleteState need a durable actor type")
	}
	isReadOnly := func(m *actorv1.HostRequest_Method) bool { return m.Name == method && m.ReadOnly }
	if slices.ContainsFunc(t.methods, isReadOnly) {
		return Errorf(codes.FailedPrecondition, "%q has effects, so it must not be declared ReadOnly", method)
	}
	return nil
}
