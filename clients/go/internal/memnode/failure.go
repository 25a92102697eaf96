package memnode

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const (
	unknownActor    = actorv1.CallError_UNKNOWN_ACTOR
	unknownMessage  = actorv1.CallError_UNKNOWN_MESSAGE
	malformed       = actorv1.CallError_MALFORMED
	tooLarge        = actorv1.CallError_TOO_LARGE
	mailboxFull     = actorv1.CallError_MAILBOX_FULL
	hostUnavailable = actorv1.CallError_HOST_UNAVAILABLE
	connectionLost  = actorv1.CallError_CONNECTION_LOST
	application     = actorv1.CallError_APPLICATION
	callCycle       = actorv1.CallError_CALL_CYCLE
	suspended       = actorv1.CallError_SUSPENDED
	duplicate       = actorv1.CallError_DUPLICATE
)

var codeOfReason = map[actorv1.CallError_Reason]codes.Code{
	unknownActor: codes.NotFound, unknownMessage: codes.Unimplemented, malformed: codes.InvalidArgument,
	tooLarge: codes.OutOfRange, mailboxFull: codes.ResourceExhausted, hostUnavailable: codes.Unavailable,
	connectionLost: codes.Unknown, callCycle: codes.FailedPrecondition, suspended: codes.FailedPrecondition,
	duplicate: codes.AlreadyExists,
}

var deliveryText = map[actorv1.CallError_Delivery]string{
	actorv1.CallError_NOT_DELIVERED:   "; the message was not delivered",
	actorv1.CallError_MAYBE_DELIVERED: "; the message may have been delivered",
	actorv1.CallError_DELIVERED:       "; the message was delivered",
}

// failure is the error of a call or a turn.
type failure struct {
	code     codes.Code
	text     string
	reason   actorv1.CallError_Reason
	delivery actorv1.CallError_Delivery
	// The class of a handler's error.
	errorType string
}

func refusal(reason actorv1.CallError_Reason, format string, args ...any) *failure {
	text := bounded(fmt.Sprintf(format, args...))
	return &failure{code: codeOfReason[reason], text: text, reason: reason, delivery: actorv1.CallError_NOT_DELIVERED}
}

func handlerFailure(code codes.Code, text string) *failure {
	if code > codes.Unauthenticated {
		code = codes.Unknown
	}
	text = strings.TrimSuffix(text, deliveryText[actorv1.CallError_DELIVERED])
	text = strings.TrimSuffix(text, deliveryText[actorv1.CallError_NOT_DELIVERED])
	return &failure{code: code, text: bounded(text), reason: application, delivery: actorv1.CallError_DELIVERED}
}

func bounded(text string) string {
	const maxBytes = 1000
	if len(text) > maxBytes {
		return strings.ToValidUTF8(text[:maxBytes], "") + "..."
	}
	return text
}

// transient reports whether another attempt may succeed.
func (f *failure) transient() bool {
	switch f.code {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Aborted, codes.ResourceExhausted, codes.Internal, codes.Unknown:
		return true
	}
	return false
}

// afterUndoneTurn gives the failure of a durable ask whose handler has started. The handler's own fault is a known
// outcome, unless the call is a retry, of which an earlier attempt may commit.
func (f *failure) afterUndoneTurn(retry bool) *failure {
	if f == nil || f.delivery != actorv1.CallError_NOT_DELIVERED {
		return f
	}
	text := f.text + "; the handler may have run, but this attempt committed nothing"
	delivery := actorv1.CallError_MAYBE_DELIVERED
	if !retry && (f.reason == malformed || f.reason == application) {
		delivery = actorv1.CallError_DELIVERED
	}
	return &failure{code: f.code, text: text, reason: f.reason, delivery: delivery}
}

func (f *failure) err() error {
	if f == nil {
		return nil
	}
	s, err := status.New(f.code, f.text+deliveryText[f.delivery]).
		WithDetails(&actorv1.CallError{Reason: f.reason, Delivery: f.delivery})
	if err != nil {
		return err
	}
	return s.Err()
}
