package troupe

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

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

// scriptedBatch makes two writes. Each attempt has a code for each write, and any further one is denied.
func scriptedBatch(t *testing.T, attempts ...[2]codes.Code) []WriteResult {
	var count atomic.Int32
	var id atomic.Pointer[kvv1.RequestId]
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		request := call.GetBatchWrite()
		if request.Writes[0].Value == nil || request.Writes[1].Value != nil {
			t.Error("a nil value is empty, and only a delete has none:", request.Writes)
		}
		if previous := id.Swap(request.RequestId); previous != nil && !proto.Equal(previous, request.RequestId) {
			t.Error("a retry has another request ID")
		}
		attempt := int(count.Add(1)) - 1
		if attempt >= len(attempts) {
			denied := must(proto.Marshal(status.New(codes.PermissionDenied, "revoked").Proto()))
			return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Error{Error: denied}}, nil
		}
		response := &kvv1.BatchWriteResponse{}
		for _, code := range attempts[attempt] {
			response.Outcomes = append(response.Outcomes, &kvv1.BatchWriteResponse_Outcome{Code: int32(code), Version: 7})
		}
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchWrite{BatchWrite: response}}, nil
	}))
	return must(c.BatchWrite(t.Context(), WriteSet("a", nil), WriteDelete("b")))
}

func TestBatchIsRetriedUntilEachWriteIsDecided(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.ResourceExhausted, codes.DeadlineExceeded} {
		got := scriptedBatch(t, [2]codes.Code{codes.OK, code}, [2]codes.Code{codes.Unavailable, codes.OK})
		if done := (WriteResult{Version: 7}); got[0] != done || got[1] != done {
			t.Error(code, got)
		}
	}
}

func TestUndecidedWriteOfABatchSaysWhetherItMayBeApplied(t *testing.T) {
	for code, want := range map[codes.Code]error{codes.Unavailable: ErrDenied, codes.Unknown: ErrUnknownOutcome} {
		got := scriptedBatch(t, [2]codes.Code{codes.OK, code}, [2]codes.Code{codes.OK, codes.Unavailable})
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

func TestEmptyOrInvalidBatchMakesNoCall(t *testing.T) {
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		t.Error("the node got a call")
		return nil, status.Error(codes.PermissionDenied, "unexpected")
	}))
	ctx := t.Context()
	if len(must(c.BatchGet(ctx)))+len(must(c.BatchWrite(ctx)))+len(must(c.GetMany(ctx))) > 0 {
		t.Error("an empty batch has results")
	}
	for _, key := range []string{"", strings.Repeat("k", 4097)} {
		_, err := c.BatchGet(ctx, strings.Repeat("k", 4096), key)
		if !errors.Is(err, ErrInvalidArgument) || !strings.Contains(err.Error(), "keys[1]") {
			t.Error(err)
		}
	}
	large := make([]byte, 1<<20+1)
	for _, write := range []Write{{}, WriteDelete(""), WriteSet("k", large), WriteDelete("k", WithTTL(time.Second))} {
		_, err := c.BatchWrite(ctx, WriteSet("k", large[1:]), write)
		if !errors.Is(err, ErrInvalidArgument) || !strings.Contains(err.Error(), "writes[1]") {
			t.Error(err)
		}
	}
}

// batchWithRefusals writes the keys a, b and c. Each attempt has a code for each write that it must contain.
func batchWithRefusals(t *testing.T, attempts ...map[string]codes.Code) (results []WriteResult, clientIDs int) {
	clients := make(chan string, len(attempts))
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		request, response := call.GetBatchWrite(), &kvv1.BatchWriteResponse{}
		if len(clients) == len(attempts) || len(request.Writes) != len(attempts[len(clients)]) {
			t.Error("unexpected attempt:", request)
			return errorAnswer(status.New(codes.PermissionDenied, "unexpected"))
		}
		for _, write := range request.Writes {
			code, expected := attempts[len(clients)][string(write.Key)]
			if !expected {
				t.Errorf("%s was sent again", write.Key)
			}
			response.Outcomes = append(response.Outcomes,
				&kvv1.BatchWriteResponse_Outcome{Code: int32(code), Version: uint64(write.Key[0])})
		}
		clients <- string(request.RequestId.Client)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchWrite{BatchWrite: response}}, nil
	}))
	results = must(c.BatchWrite(t.Context(), WriteSet("a", nil), WriteSet("b", nil), WriteSet("c", nil)))
	different := map[string]bool{}
	for range attempts {
		different[next(t, clients)] = true
	}
	return results, len(different)
}

func TestOnlyTheRefusedWritesOfABatchAreSentAgain(t *testing.T) {
	got, clientIDs := batchWithRefusals(t,
		map[string]codes.Code{"a": codes.Unavailable, "b": codes.AlreadyExists, "c": codes.AlreadyExists},
		map[string]codes.Code{"a": codes.OK, "b": codes.AlreadyExists, "c": codes.AlreadyExists},
		map[string]codes.Code{"b": codes.OK, "c": codes.AlreadyExists},
		map[string]codes.Code{"c": codes.OK})
	if want := []WriteResult{{Version: 'a'}, {Version: 'b'}, {Version: 'c'}}; !slices.Equal(got, want) || clientIDs != 3 {
		t.Fatal(got, clientIDs)
	}
}

func TestRefusedWriteOfABatchThatWasInDoubtHasAnUnknownOutcome(t *testing.T) {
	got, _ := batchWithRefusals(t,
		map[string]codes.Code{"a": codes.OK, "b": codes.Unknown, "c": codes.Unknown},
		map[string]codes.Code{"a": codes.AlreadyExists, "b": codes.AlreadyExists, "c": codes.OK})
	if got[0] != (WriteResult{Version: 'a'}) || !isUnknownAndNoRefusal(got[1].Err) || got[2] != (WriteResult{Version: 'c'}) {
		t.Fatal(got)
	}
}
