package troupe

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/tap"
)

// An invocation starts no further turn once its results have this size, or it has run for this long.
const (
	resultBudgetBytes = 256 << 10
	resultBudgetTime  = 50 * time.Millisecond
)

type turnResult = actorv1.InvocationResult_Turn

// instance is one actor in this worker. Its methods run the application's code, one call at a time.
type instance interface {
	// load takes the stored state from an invocation.
	load(*actorv1.Invocation) error
	runTurn(context.Context, *actorv1.Invocation, *actorv1.Invocation_Turn) (*turnResult, error)
	// close follows the last turn, and runs none of the application's code itself.
	close()
	// passivation gives the call of the passivation hook, or nil if there is none to make.
	passivation(actor string) func(context.Context) error
}

// invocationRun runs the turns of one invocation, and keeps finished ones from waiting for a slow one.
type invocationRun struct {
	invocation *actorv1.Invocation
	logger     *slog.Logger
	client     *Client
	tap        tap.Func
	// Sends a result that is not the last.
	sendPartial func(*actorv1.InvocationResult)

	started    time.Time
	bytes      int
	stateError string
	// Its handler's asks in progress.
	asks atomic.Int32
	// The index of the turn that is running, or is about to.
	current atomic.Int32

	mutex  sync.Mutex
	unsent []*turnResult
	// Until this is set, another turn's result is certain to follow.
	over bool
}

// run does not return if a handler calls runtime.Goexit. finalResult is valid even then.
func (r *invocationRun) run(ctx context.Context, target instance) {
	if ctx.Err() != nil {
		r.unsent = []*turnResult{{Code: int32(codes.Canceled), Error: "the turn was abandoned before it began"}}
		return
	}
	r.started = time.Now()
	load := func() error { return target.load(r.invocation) }
	protect(ctx, r.logger, codeSite{name: r.invocation.Actor}, load, func(f *handlerFailure) {
		if f != nil {
			r.stateError = "cannot decode the state: " + f.message
		}
	})
	if r.stateError != "" {
		return
	}
	if len(r.invocation.Turns) > 1 {
		timer := time.AfterFunc(resultBudgetTime-time.Since(r.started), r.flush)
		defer timer.Stop()
	}
	for i := range r.invocation.Turns {
		if !r.runTurn(ctx, target, i) {
			return
		}
	}
}

// runTurn reports whether the next turn is to run.
func (r *invocationRun) runTurn(ctx context.Context, target instance, index int) (proceed bool) {
	r.current.Store(int32(index))
	message := r.invocation.Turns[index]
	scope := &turnScope{ctx: ctx, run: r, message: message}
	var result *turnResult
	defer func() {
		scope.ended.Store(true)
		if r.stateError != "" {
			r.mutex.Lock()
			defer r.mutex.Unlock()
			r.over = true
			return
		}
		if r.tap != nil {
			r.tap(r.invocation.Actor, result)
		}
		r.bytes += proto.Size(result)
		r.mutex.Lock()
		defer r.mutex.Unlock()
		proceed = proceed && index+1 < len(r.invocation.Turns) && ctx.Err() == nil &&
			r.bytes < resultBudgetBytes && time.Since(r.started) < resultBudgetTime
		r.unsent, r.over = append(r.unsent, result), !proceed
	}()
	protect(ctx, r.logger, codeSite{r.invocation.Actor, message.Method, message.MessageId}, func() (err error) {
		result, err = target.runTurn(context.WithValue(ctx, turnScopeKey{}, scope), r.invocation, message)
		return err
	}, func(f *handlerFailure) {
		if f != nil {
			result = &turnResult{
				Code: f.code, Error: f.message, RetryAfterMs: f.retryAfterMs, NoRetry: f.noRetry, Undecodable: f.undecodable,
				InvalidResult: f.invalidResult, Booking: []byte(f.booking), PublicError: &f.publicMessage, ErrorType: f.errorType,
			}
			if f.mismatch {
				r.stateError = f.message
			}
		}
	})
	return r.stateError == "" && !result.Passivate && !result.DeletesActor && (result.Code == 0 || message.MessageId == "")
}

func (r *invocationRun) messageID() string {
	if len(r.invocation.Turns) == 0 {
		return ""
	}
	return r.invocation.Turns[r.current.Load()].MessageId
}

// flush also sends an empty result, since that tells the node which turn is running.
func (r *invocationRun) flush() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if !r.over {
		r.sendPartial(&actorv1.InvocationResult{Id: r.invocation.Id, Turns: r.unsent, More: true})
		r.unsent = nil
	}
}

func (r *invocationRun) finalResult() *actorv1.InvocationResult {
	return &actorv1.InvocationResult{Id: r.invocation.Id, Turns: r.unsent, StateError: r.stateError}
}
