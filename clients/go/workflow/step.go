package workflow

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// The node's limit for a queued message, such as a step's argument.
const maxPayloadBytes = 512 << 10

// Steps is a group of steps, which is one actor type. Set its Retry and TurnTimeout as needed, and pass it to
// Client.Host. Each call of a step has an actor of its own, so a step that is retried holds up nothing else.
type Steps = troupe.ActorType[troupe.None]

// StepTurn is one attempt of a step. Its MessageID is the same in every attempt, so it can serve as an idempotency key.
type StepTurn = troupe.Turn[troupe.None]

// NewSteps makes a group without steps. Add them with Step.Handle.
func NewSteps(name string) *Steps { return &Steps{Name: name, Durable: true} }

// Step names a step with the types of its argument and result, each of up to 512 KiB of JSON.
type Step[Arg, Result any] struct{ group, name string }

// NewStep names a step of a group. It panics if the step's name has a dot, which separates the two names in a log.
func NewStep[Arg, Result any](group, name string) Step[Arg, Result] {
	if strings.Contains(name, ".") {
		panic(fmt.Sprintf("troupe: the step's name %q has a dot; only the name of its group may have one", name))
	}
	return Step[Arg, Result]{group, name}
}

// Name gives "GROUP.STEP", as a run's log has it.
func (s Step[Arg, Result]) Name() string { return s.group + "." + s.name }

// Handle adds the step to its group. It panics if the group has another name, or has the step already.
//
// The handler may run again after a failure. The workflow gets its error once the group's retry policy is used up, or at
// once if the error comes from troupe.DoNotRetry or has a code that no retry can change, such as codes.NotFound.
func (s Step[Arg, Result]) Handle(steps *Steps, handler func(ctx context.Context, turn *StepTurn, arg Arg) (Result, error)) {
	troupe.NewMethod[troupe.None, Arg, json.RawMessage](s.group, s.name, troupe.Internal).Handle(steps,
		func(ctx context.Context, turn *StepTurn, arg Arg) (json.RawMessage, error) {
			result, err := handler(ctx, turn, arg)
			if err != nil {
				return nil, err
			}
			// Another attempt would repeat the step's effects, and fail in the same way.
			text, err := encodeForState("result", result)
			if err != nil {
				return nil, troupe.DoNotRetry(troupe.Errorf(codes.Internal, "the step %q: %v", s.Name(), err))
			}
			if len(text) > maxPayloadBytes {
				return nil, troupe.DoNotRetry(troupe.Errorf(codes.OutOfRange, "%s", tooLong("result", s.Name(), text)))
			}
			turn.Passivate() // The actor gets no further message, so it need not stay in memory.
			return text, nil
		})
}

func tooLong(what, step string, text json.RawMessage) string {
	return fmt.Sprintf("the %s of the step %q has %d bytes, and the limit is %d; keep large data in keys",
		what, step, len(text), maxPayloadBytes)
}

// Call runs the step and waits for its outcome. The step's error is a *troupe.Error that matches troupe.ErrApplication.
// A cancellation does not interrupt the step: the next call or wait gets ErrCancelled, unless the step fails, whose
// error then takes its place.
func (s Step[Arg, Result]) Call(flow *Flow, arg Arg) (none Result, _ error) {
	handle, err := s.Start(flow, arg)
	if err != nil {
		return none, err
	}
	return handle.Wait()
}

// Start runs the step without waiting for it. To fan out, start several steps, and then wait for each. It fails with
// ErrCancelled, or with codes.OutOfRange if the log is full. A step that is in flight when the function returns goes on,
// but its outcome is dropped.
func (s Step[Arg, Result]) Start(flow *Flow, arg Arg) (*Handle[Result], error) {
	index, err := flow.call(s.group, s.name, func() (json.RawMessage, error) { return encode("argument", arg) })
	if err != nil {
		return nil, err
	}
	return &Handle[Result]{flow, index}, nil
}

// Handle is a step that has been started.
type Handle[Result any] struct {
	flow  *Flow
	index int
}

// Wait gives the step's outcome, as Step.Call does.
func (h *Handle[Result]) Wait() (none Result, _ error) {
	finished := h.flow.awaitCall(h.index)
	if finished.Error != nil {
		return none, finished.Error.err()
	}
	result, err := decode[Result]("result", finished.Result)
	if err != nil {
		// The step has succeeded, so the function must not compensate as if it had failed.
		h.flow.refuse("the result of the step %q does not fit a %T: %v", finished.Name, result, err)
	}
	return result, nil
}
