package troupe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// These errors are for errors.Is. An error that matches ErrUnknownOutcome or ErrApplication matches none of the others.
var (
	// ErrUnknownOutcome means that the call may have taken effect, or may still do so.
	ErrUnknownOutcome = errors.New("troupe: unknown outcome")
	// ErrApplication means that an actor or a worker returned the error.
	ErrApplication = errors.New("troupe: the handler failed")

	ErrNotFound        = errors.New("troupe: not found")
	ErrConditionFailed = errors.New("troupe: condition failed")
	ErrInvalidArgument = errors.New("troupe: invalid argument")
	ErrOutOfRange      = errors.New("troupe: out of range")
	ErrDenied          = errors.New("troupe: access denied")
	ErrOverloaded      = errors.New("troupe: overloaded")
	ErrUnavailable     = errors.New("troupe: unavailable")
	ErrAborted         = errors.New("troupe: aborted")

	// ErrClosed means that the client, stream, worker or lease was closed.
	ErrClosed = errors.New("troupe: closed")
)

var sentinels = map[codes.Code]error{
	codes.NotFound:           ErrNotFound,
	codes.FailedPrecondition: ErrConditionFailed,
	codes.InvalidArgument:    ErrInvalidArgument,
	codes.OutOfRange:         ErrOutOfRange,
	codes.Unauthenticated:    ErrDenied,
	codes.PermissionDenied:   ErrDenied,
	codes.ResourceExhausted:  ErrOverloaded,
	codes.Unavailable:        ErrUnavailable,
	codes.Aborted:            ErrAborted,
	codes.DeadlineExceeded:   context.DeadlineExceeded,
}

// Error is the failure of a call, for errors.As.
type Error struct {
	Code    codes.Code
	Message string
	// Reason is a troupe.actor.v1.CallError.Reason, such as "MAILBOX_FULL". Key-value calls have none.
	Reason string
	// OutcomeUnknown is set if the call may have taken effect.
	OutcomeUnknown bool
	// Key is the state of a key that does not meet a condition.
	Key *KeyState
	// Type is the class of a step's or a run's error, such as "CardDeclined". A step may set it; see ErrorType.
	Type string
	// MayHaveRun is false in a step's error only if no attempt of the step has begun.
	MayHaveRun bool

	cause       error
	progress    progress
	transient   bool
	retryAfter  time.Duration
	fromHandler bool
	// A node has refused the request ID. requestID.checkRefusal handles that, so no caller gets such an error.
	idInUse bool
	// Message has details that no handler has chosen for its callers. If a handler returns the error, callers without
	// the inspect permission get publicMessage, or "internal error" if that is empty.
	hasDetails    bool
	publicMessage string
}

// KeyState describes a key. Value is empty if it has more than 1,024 bytes.
type KeyState struct {
	Exists  bool
	Version uint64
	Value   []byte
}

// progress says how far one attempt got.
type progress int

const (
	answered   progress = iota // the error is the call's result
	refused                    // this attempt had no effect, which says nothing about earlier ones
	unanswered                 // this attempt may have had an effect
)

// Errorf makes an error with which a handler chooses the code that its caller gets. Other errors become codes.Unknown.
// A caller without the inspect permission gets only this message, and not the text of an error that wraps it.
func Errorf(code codes.Code, format string, args ...any) error {
	return newError(code, format, args...)
}

func newError(code codes.Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Error gives the code and the message, and says if the outcome is unknown.
func (e *Error) Error() string {
	if e.OutcomeUnknown {
		return fmt.Sprintf("troupe: unknown outcome: %v: %s", e.Code, e.Message)
	}
	return fmt.Sprintf("troupe: %v: %s", e.Code, e.Message)
}

// Is matches the package's sentinel errors.
func (e *Error) Is(target error) bool {
	switch {
	case target == failures.ErrInfrastructure:
		return e.progress != answered || e.transient
	case e.OutcomeUnknown:
		return target == ErrUnknownOutcome
	case e.fromHandler:
		return target == ErrApplication
	}
	return target == sentinels[e.Code]
}

// Unwrap returns the context's error or ErrClosed, if one of them ended the call.
func (e *Error) Unwrap() error { return e.cause }

// interrupted is the error of a call whose context has ended.
func interrupted(ctx context.Context) *Error {
	err := ctx.Err()
	return &Error{Code: status.FromContextError(err).Code(), Message: err.Error(), cause: err, progress: refused}
}

func closedError() *Error {
	return &Error{Code: codes.Canceled, Message: "the client is closed", cause: ErrClosed, progress: refused}
}

// notSent is the error of an attempt that did not get a connection.
func notSent(endpoint string, err error) *Error {
	e := newError(codes.Unavailable, "cannot reach %s: %s", endpoint, status.Convert(err).Message())
	e.progress, e.transient = refused, true
	return e
}

// classify interprets the failure of a request that may have been sent.
func classify(err error) *Error {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e
	}
	s := status.Convert(err)
	e := &Error{Code: s.Code(), Message: s.Message()}
	var call *actorv1.CallError
	hinted, notApplied := false, false
	details := s.Details()
	for _, detail := range details {
		switch d := detail.(type) {
		case *actorv1.CallError:
			call = d
		case *kvv1.KeyState:
			e.Key = &KeyState{Exists: d.Exists, Version: d.Version, Value: d.Value}
		case *kvv1.NotApplied:
			notApplied = true
		case *errdetails.RetryInfo:
			hinted, e.retryAfter = true, d.RetryDelay.AsDuration()
		}
	}
	switch e.Code {
	case codes.Unavailable:
		// A broken connection has this code too. Only a node's refusal has details.
		e.progress, e.transient = unanswered, true
		if len(details) > 0 {
			e.progress = refused
		}
	case codes.ResourceExhausted:
		e.progress, e.transient = refused, hinted
	case codes.Unauthenticated, codes.PermissionDenied:
		e.progress = refused
	case codes.Unknown, codes.Canceled, codes.DeadlineExceeded:
		e.progress, e.transient = unanswered, true
	case codes.Internal:
		e.progress = unanswered
	case codes.AlreadyExists:
		if notApplied && call == nil {
			e.progress, e.idInUse = refused, true
		}
	}
	if notApplied && e.progress == unanswered {
		e.progress = refused
	}
	if call.GetDelivery() != actorv1.CallError_DELIVERY_UNSPECIFIED {
		e.applyCallError(call)
	}
	// A node's own errors may name keys or quote values.
	e.publicMessage = call.GetPublicMessage()
	e.hasDetails = e.publicMessage != "" || call.GetReason() != actorv1.CallError_APPLICATION
	return e
}

func (e *Error) applyCallError(call *actorv1.CallError) {
	if call.Reason != actorv1.CallError_REASON_UNSPECIFIED {
		e.Reason, e.idInUse = call.Reason.String(), call.Reason == actorv1.CallError_REQUEST_ID_IN_USE
		e.transient = call.Reason == actorv1.CallError_HOST_UNAVAILABLE || call.Reason == actorv1.CallError_OVERLOADED ||
			call.Reason == actorv1.CallError_CONNECTION_LOST || call.Reason == actorv1.CallError_TIMEOUT
	}
	switch call.Delivery {
	case actorv1.CallError_NOT_DELIVERED:
		e.progress = refused
	case actorv1.CallError_DELIVERED:
		e.progress, e.transient = answered, false
	default:
		e.progress = unanswered
	}
}
