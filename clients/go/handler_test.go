package troupe

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

func TestJoinedAndWrappedErrorsKeepTheirMeaning(t *testing.T) {
	bug, gone, later := errors.New("bug"), Errorf(codes.NotFound, "gone"), RetryLater(time.Second, nil)
	for err, want := range map[error]handlerFailure{
		errors.Join(bug, gone):              {code: int32(codes.NotFound)},
		errors.Join(gone, later):            {code: int32(codes.Unavailable), retryAfterMs: 1000},
		errors.Join(later, DoNotRetry(bug)): {code: int32(codes.FailedPrecondition), noRetry: true},
		fmt.Errorf("paying: %w", later):     {code: int32(codes.Unavailable), retryAfterMs: 1000},
	} {
		want.message, want.publicMessage = err.Error(), publicMessageOf(err)
		if got := *failureOf(err); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestOnlyTheTextThatAHandlerChoseIsPublic(t *testing.T) {
	secret, closed := errors.New("hunter2"), Errorf(codes.FailedPrecondition, "closed")
	passedOn := func(call *actorv1.CallError) error {
		s, _ := status.New(codes.NotFound, "hunter2").WithDetails(call)
		return classify(s.Err())
	}
	for err, want := range map[error]string{
		secret:                               "",
		DoNotRetry(secret):                   "",
		handlerBug(secret):                   "",
		RetryLater(time.Second, secret):      "retry in 1s",
		errors.Join(secret, closed):          "closed",
		fmt.Errorf("%w: %v", closed, secret): "closed",
		DoNotRetry(closed):                   "closed",
		passedOn(&actorv1.CallError{Reason: actorv1.CallError_UNKNOWN_ACTOR}):                                    "",
		passedOn(&actorv1.CallError{Reason: actorv1.CallError_APPLICATION, PublicMessage: proto.String("gone")}): "gone",
	} {
		if got := failureOf(err).publicMessage; got != want {
			t.Errorf("%v has the public text %q, not %q", err, got, want)
		}
	}
}
