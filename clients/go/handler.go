package troupe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

// RetryLaterError is the error of RetryLater.
type RetryLaterError struct {
	Delay time.Duration
	Cause error
}

// RetryLater makes an error with which an actor's handler fails its turn without using up an attempt. A queued message
// comes again after the delay, but within an hour. The caller of an ask gets codes.Unavailable. cause may be nil.
func RetryLater(delay time.Duration, cause error) error { return &RetryLaterError{delay, cause} }

// Error gives the delay, and the cause if there is one.
func (e *RetryLaterError) Error() string {
	if e.Cause == nil {
		return fmt.Sprintf("retry in %v", e.Delay)
	}
	return fmt.Sprintf("retry in %v: %v", e.Delay, e.Cause)
}

// Unwrap returns the cause.
func (e *RetryLaterError) Unwrap() error { return e.Cause }

// DoNotRetryError is the error of DoNotRetry.
type DoNotRetryError struct{ Cause error }

// DoNotRetry makes an error with which an actor's handler turns a queued message into a dead letter at once, whatever
// the retry policy says. The sender of a request and the caller of an ask get the cause instead, with
// codes.FailedPrecondition unless it has a code. A caller without the inspect permission gets only a text from Errorf.
// DoNotRetry(nil) is nil.
func DoNotRetry(cause error) error {
	if cause == nil {
		return nil
	}
	return &DoNotRetryError{cause}
}

// Error gives the text of the cause.
func (e *DoNotRetryError) Error() string { return fmt.Sprint(e.Cause) }

// Unwrap returns the cause.
func (e *DoNotRetryError) Unwrap() error { return e.Cause }

// invalidResultError says that the handler has succeeded, but what it has produced cannot be committed.
type invalidResultError struct{ error }

func invalidResult(err error) error {
	if err == nil {
		return nil
	}
	return invalidResultError{err}
}

// handlerFailure is the wire form of a handler's error.
type handlerFailure struct {
	code          int32
	message       string
	publicMessage string
	retryAfterMs  uint32
	noRetry       bool
	undecodable   bool
	invalidResult bool
	booking       string
	errorType     string
	mismatch      bool
}

func failureOf(err error) *handlerFailure {
	const maxMessageBytes = 4096
	if err == nil {
		return nil
	}
	failure := &handlerFailure{code: int32(codes.Unknown), message: err.Error(), errorType: ErrorType(err)}
	_, failure.mismatch = err.(*failures.Mismatch)
	if invalid, is := err.(invalidResultError); is {
		failure.invalidResult, err = true, invalid.error
	}
	if final := (*DoNotRetryError)(nil); errors.As(err, &final) {
		failure.code, failure.noRetry = int32(codes.FailedPrecondition), true
		if err == error(final) {
			err = final.Cause
		}
	}
	if _, failure.undecodable = err.(*failures.Undecodable); failure.undecodable {
		failure.code, failure.errorType = int32(codes.InvalidArgument), ""
	} else if later := (*RetryLaterError)(nil); !failure.noRetry && errors.As(err, &later) {
		failure.code, failure.retryAfterMs = int32(codes.Unavailable), max(1, millis32(min(later.Delay, time.Hour)))
		if throttled := (*throttledError)(nil); errors.As(err, &throttled) {
			failure.message, failure.booking = throttled.Error(), string(throttled.booking)
		}
	} else if e := (*Error)(nil); errors.As(err, &e) && e.Code != codes.OK {
		failure.code = int32(e.Code)
		if err == error(e) {
			failure.message = e.Message
		}
	}
	failure.message = shorten(failure.message, maxMessageBytes)
	failure.publicMessage = shorten(publicMessageOf(err), maxMessageBytes)
	return failure
}

// publicMessageOf gives what a caller without the inspect permission may see. It is empty if the handler chose no text.
func publicMessageOf(err error) string {
	if _, undecodable := err.(*failures.Undecodable); undecodable {
		return err.Error() // It is about the caller's own argument.
	}
	if throttled := (*throttledError)(nil); errors.As(err, &throttled) {
		return throttled.Error()
	}
	if e := (*Error)(nil); errors.As(err, &e) {
		if e.hasDetails {
			return e.publicMessage
		}
		return cmp.Or(e.Message, e.Code.String())
	}
	if later := (*RetryLaterError)(nil); errors.As(err, &later) {
		return RetryLater(later.Delay, nil).Error()
	}
	return ""
}

// codeSite names application code in the log: an actor or a pool, and for an actor the method or hook. A turn's
// message ID lets an operator find the error of which a caller has learned only that ID.
type codeSite struct{ name, method, messageID string }

func (s codeSite) logger(base *slog.Logger) *slog.Logger {
	if s.method == "" {
		return base.With("in", s.name)
	}
	if s.messageID == "" {
		return base.With("in", s.name, "method", s.method)
	}
	return base.With("message_id", s.messageID, "in", s.name, "method", s.method)
}

// protect runs the application's code, and calls report however that ends, with nil for success. After runtime.Goexit,
// protect does not return, so whatever else must happen has to be deferred.
func protect(ctx context.Context, logger *slog.Logger, site codeSite, run func() error, report func(*handlerFailure)) {
	var failure *handlerFailure
	returned := false
	defer func() {
		if !returned {
			what := "the handler called runtime.Goexit"
			if value := recover(); value != nil {
				what = fmt.Sprintf("the handler panicked: %v", value)
			}
			site.logger(logger).Error("troupe: "+what, "stack", string(debug.Stack()))
			failure = failureOf(&Error{Code: codes.Internal, Message: what, hasDetails: true})
		}
		report(failure)
	}()
	// An error's methods are the application's code too, and often panic for a nil pointer.
	err := run()
	abandoned := ctx.Err() != nil && errors.Is(err, context.Canceled)
	if failure = failureOf(err); failure.unexpected() && !abandoned {
		site.logger(logger).Error("troupe: the handler failed", "error", err)
	}
	returned = true
}

// unexpected is false for an error whose code the handler has chosen as its answer.
func (f *handlerFailure) unexpected() bool {
	return f != nil && (codes.Code(f.code) == codes.Unknown || codes.Code(f.code) == codes.Internal)
}

// handlerBug keeps a value that a handler could not encode from looking like its caller's mistake.
func handlerBug(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Code: codes.Internal, Message: classify(err).Message, hasDetails: true}
}
