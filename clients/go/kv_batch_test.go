package troupe

import (
	"errors"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

func TestBatchGetFetchesValuesThatWereLeftOut(t *testing.T) {
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		if call.GetGet() != nil {
			return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Get{Get: &kvv1.GetResponse{Value: call.GetGet().Key}}}, nil
		}
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchGet{BatchGet: &kvv1.BatchGetResponse{
			Results: []*kvv1.KeyResult{{}, {Exists: true, ValueLeftOut: true}, {Exists: true, Value: []byte("v")}},
		}}}, nil
	}))
	got := must(c.BatchGet(t.Context(), "missing", "large", "small"))
	if !errors.Is(got[0].Err, ErrNotFound) || string(got[1].Value) != "large" || string(got[2].Value) != "v" {
		t.Fatal(got)
	}
}

func TestRefusedWriteOfARetriedBatchHasAnUnknownOutcome(t *testing.T) {
	var attempts atomic.Int32
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		if writes := call.GetBatchWrite().Writes; writes[0].Value == nil || writes[1].Value != nil {
			t.Error("a nil value is empty, and only a delete has none:", writes)
		}
		if attempts.Add(1) == 2 {
			return nil, errBroken
		}
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchWrite{BatchWrite: &kvv1.BatchWriteResponse{
			Outcomes: []*kvv1.BatchWriteResponse_Outcome{{Version: 7}, {Code: int32(codes.Unavailable)}},
		}}}, nil
	}))
	for _, want := range []error{ErrUnavailable, ErrUnknownOutcome} {
		got := must(c.BatchWrite(t.Context(), WriteSet("a", nil), WriteDelete("b")))
		if got[0] != (WriteResult{Version: 7}) || !errors.Is(got[1].Err, want) {
			t.Error(got, want)
		}
	}
}

func TestDeletePrefixReportsItsProgressWithAnError(t *testing.T) {
	c := clientOf(t, fakeService(t, kvv1.KvService_DeleteRange_FullMethodName,
		func(request *kvv1.DeleteRangeRequest, stream grpc.ServerStream) error {
			if len(request.Token) == 3 {
				return status.Error(codes.PermissionDenied, "revoked")
			}
			return stream.SendMsg(&kvv1.DeleteRangeResponse{Deleted: uint64(len(request.Token)), NextToken: request.Token + "x"})
		}))
	if deleted, err := c.DeletePrefix(t.Context(), "p"); deleted != 3 || !errors.Is(err, ErrUnknownOutcome) {
		t.Error(deleted, err)
	}
	if _, err := c.DeletePrefix(t.Context(), ""); !errors.Is(err, ErrInvalidArgument) {
		t.Error(err)
	}
}
