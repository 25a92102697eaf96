package troupe

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
)

func TestJoinedAndWrappedErrorsKeepTheirMeaning(t *testing.T) {
	bug, gone, later := errors.New("bug"), Errorf(codes.NotFound, "gone"), RetryLater(time.Second, nil)
	for err, want := range map[error]handlerFailure{
		errors.Join(bug, gone):              {code: int32(codes.NotFound)},
		errors.Join(gone, later):            {code: int32(codes.Unavailable), retryAfterMs: 1000},
		errors.Join(later, DoNotRetry(bug)): {code: int32(codes.FailedPrecondition), noRetry: true},
		fmt.Errorf("paying: %w", later):     {code: int32(codes.Unavailable), retryAfterMs: 1000},
	} {
		want.message = err.Error()
		if got := *failureOf(err); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
