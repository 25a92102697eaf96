package troupe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// RetryLaterError is the error of RetryLater.
type RetryLaterError struct {
	Delay time.Duration
	Cause error
}

// RetryLater makes an error with which an actor's handler fails its turn without using up an attempt. A queued message
// comes again after the delay, but within an hour. The caller of an ask gets codes.Unavailable. cause may be nil.
func RetryLater(delay time.Duration, cause error) error { return &RetryLaterError{delay, cause} }

func (e *RetryLaterError) Error() string {
	if e.Cause == nil {
		return fmt.Sprintf("retry in %v", e.Delay)
	}
	return fmt.Sprintf("retry in %v: %v", e.Delay, e.Cause)
}

// Unwrap returns the cause.
func (e *RetryLaterError) Unwrap() error { return e.Cause }

// handlerFailure is the wire form of a handler's error.
type handlerFailure struct {
	code         int32
	message      string
	retryAfterMs uint32
}

func failureOf(err error) *handlerFailure {
	const maxMessageBytes = 4096
	if err == nil {
		return nil
	}
	failure := &handlerFailure{code: int32(codes.Unknown), message: err.Error()}
	if later := (*RetryLaterError)(nil); errors.As(err, &later) {
		failure.code, failure.retryAfterMs = int32(codes.Unavailable), max(1, millis32(min(later.Delay, time.Hour)))
	} else if e := (*Error)(nil); errors.As(err, &e) && e.Code != codes.OK {
		failure.code = int32(e.Code)
		if err == error(e) {
			failure.message = e.Message
		}
	}
	failure.message = shorten(failure.message, maxMessageBytes)
	return failure
}

// protect runs the application's code, and calls report however that ends, with nil for success. After runtime.Goexit,
// protect does not return, so whatever else must happen has to be deferred. name is that of the actor or the pool.
func protect(logger *slog.Logger, name string, run func() error, report func(*handlerFailure)) {
	var failure *handlerFailure
	returned := false
	defer func() {
		if !returned {
			what := "the handler called runtime.Goexit"
			if value := recover(); value != nil {
				what = fmt.Sprintf("the handler panicked: %v", value)
			}
			logger.Error("troupe: "+what, "in", name, "stack", string(debug.Stack()))
			failure = failureOf(Errorf(codes.Internal, "%s", what))
		}
		report(failure)
	}()
	// An error's methods are the application's code too, and often panic for a nil pointer.
	failure = failureOf(run())
	returned = true
}

// handlerBug keeps a value that a handler could not encode from looking like its caller's mistake.
func handlerBug(err error) error {
	if err == nil {
		return nil
	}
	return Errorf(codes.Internal, "%s", classify(err).Message)
}

type askChainKey struct{}

// askChain is in a handler's context. It names the actors that wait for the handler's asks, so that nodes find cycles.
type askChain struct {
	invocation context.Context
	callers    []string
	actor      string
	ended      atomic.Bool
}

// callersOf gives nothing once the turn is over, since the context may outlive it in a goroutine.
func callersOf(ctx context.Context) []string {
	chain, _ := ctx.Value(askChainKey{}).(*askChain)
	if chain == nil || chain.ended.Load() || chain.invocation.Err() != nil {
		return nil
	}
	return append(slices.Clip(chain.callers), chain.actor)
}
