package workflow

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

// The node's limit for a queued message, such as a step's outcome.
const maxStepResultBytes = 512 << 10

// Steps is a group of steps, which is one actor type. Set its Retry and TurnTimeout as needed, and pass it to
// Client.Host. Each call of a step has an actor of its own, so a step that is retried holds up nothing else.
type Steps = troupe.ActorType[troupe.None]

// StepTurn is one attempt of a step. Its MessageID is the same in every attempt, so it can serve as an idempotency key.
type StepTurn = troupe.Turn[troupe.None]

// NewSteps makes a group without steps. Add them with Step.Handle.
func NewSteps(name string) *Steps { return &Steps{Name: name, Durable: true} }

// Step names a step with the types of its argument and result, each of up to about 500 KiB of JSON.
type Step[Arg, Result any] struct {
	group, name string
	compensates bool
}

// StepOption modifies NewStep.
type StepOption int

// Compensation declares a step that undoes earlier work, such as a refund. No cancellation ends its calls. The same holds
// for any call after an error, until the function's next sleep or wait.
const Compensation StepOption = iota

// NewStep names a step of a group. It panics if the step's name has a dot, which separates the two names in a log.
func NewStep[Arg, Result any](group, name string, options ...StepOption) Step[Arg, Result] {
	if strings.Contains(name, ".") {
		panic(fmt.Sprintf("troupe: the step's name %q has a dot; only the name of its group may have one", name))
	}
	return Step[Arg, Result]{group, name, slices.Contains(options, Compensation)}
}

// Name gives "GROUP.STEP", as a run's log has it.
func (s Step[Arg, Result]) Name() string { return s.group + "." + s.name }

// Handle adds the step to its group. It panics if the group has another name, or has the step already.
//
// The handler may run again after a failure. The workflow gets its error once the group's retry policy is used up, or at
// once if the error comes from troupe.DoNotRetry or has a code that no retry can change, such as codes.NotFound.
func (s Step[Arg, Result]) Handle(steps *Steps, handler func(ctx context.Context, turn *StepTurn, arg Arg) (Result, error)) {
	troupe.NewMethod[troupe.None, Arg, jsonvalue.Encoded](s.group, s.name, troupe.Internal).Handle(steps,
		func(ctx context.Context, turn *StepTurn, arg Arg) (jsonvalue.Encoded, error) {
			result, err := handler(ctx, turn, arg)
			if err != nil {
				return "", err
			}
			text, err := encode("result", result)
			if err != nil {
				// The step has had its effect, so the run must wait for corrected code instead of compensating.
				return "", troupe.Errorf(codes.Internal, "the step %q: %v", s.Name(), err)
			}
			if len(text) > maxStepResultBytes {
				return "", troupe.DoNotRetry(tooLong(fmt.Sprintf("the result of the step %q", s.Name()), text, maxStepResultBytes))
			}
			turn.Passivate() // The actor gets no further message, so it need not stay in memory.
			return jsonvalue.Encoded(text), nil
		})
}

// Call runs the step and waits for its outcome. The step's error is a *troupe.Error that matches troupe.ErrApplication,
// and has its Type and MayHaveRun. The error is ErrCancelled if a cancellation has kept the step from starting, or has
// withdrawn it.
func (s Step[Arg, Result]) Call(flow *Flow, arg Arg) (Result, error) { return wait(s.Start(flow, arg)) }

// Start runs the step without waiting for it. To fan out, start several steps, and pass their handles to Results. It
// fails with codes.OutOfRange if the log is full.
func (s Step[Arg, Result]) Start(flow *Flow, arg Arg) (*Handle[Result], error) {
	return start[Result](flow, call{
		kind: actorv1.Run_Entry_CALL, name: s.Name(), compensates: s.compensates,
		encodeArgument: func() (string, error) {
			if isNone[Arg]() {
				return "", nil
			}
			return encode("argument", arg)
		},
	})
}
