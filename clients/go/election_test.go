package troupe

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

func TestObserveReportsEachChangeOnceThroughFailures(t *testing.T) {
	// A holder's token, 0 for a free lock, or an error.
	steps := []any{0, 0, errBroken, 5, status.Error(codes.ResourceExhausted, "busy"), 5, 8, 0,
		status.Error(codes.PermissionDenied, "revoked")}
	var calls atomic.Int32
	c := clientOf(t, fakeService(t, kvv1.LockService_Observe_FullMethodName,
		func(_ *kvv1.ObserveLockRequest, stream grpc.ServerStream) error {
			step := steps[calls.Add(1)-1]
			if err, fails := step.(error); fails {
				return err
			}
			return stream.SendMsg(&kvv1.ObserveLockResponse{Holder: &kvv1.LockEntry{Token: uint64(step.(int))}})
		}))
	var tokens []uint64
	var end error
	for holder, err := range c.Observe(t.Context(), "leader") {
		if end = err; err == nil {
			tokens = append(tokens, holder.Token)
		}
	}
	if fmt.Sprint(tokens) != "[0 5 8 0]" || !errors.Is(end, ErrDenied) {
		t.Fatal(tokens, end)
	}
}
