package troupe

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

func TestWriteIsRetriedElsewhereUnderItsID(t *testing.T) {
	ids := make(chan *kvv1.RequestId, 2)
	first := fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		ids <- call.GetSet().RequestId
		return nil, errBroken
	})
	second := fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		ids <- call.GetSet().RequestId
		return setAnswer(1 << 63)
	})
	if version, err := clientOf(t, deadNode(t), first, second).Set(t.Context(), "k", nil); err != nil || version != 1<<63 {
		t.Fatal(version, err)
	}
	if a, b := <-ids, <-ids; len(a.GetClient()) != 16 || !proto.Equal(a, b) {
		t.Fatal(a, b)
	}
}

func TestWriteIsNotRetriedAfterSuspend(t *testing.T) {
	wallClock = func() time.Time { return time.Now().Add(time.Hour) }
	defer func() { wallClock = time.Now }()
	broken := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return nil, errBroken })
	healthy := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return setAnswer(7) })
	if _, err := clientOf(t, broken, healthy).Set(t.Context(), "k", nil); !errors.Is(err, ErrUnknownOutcome) {
		t.Fatal(err)
	}
}

func TestWriteIsNotRetriedAfterSuspendWhileConnecting(t *testing.T) {
	var slept atomic.Int64
	wallClock = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
	defer func() { wallClock = time.Now }()
	broken := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return nil, errBroken })
	healthy := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return setAnswer(7) })
	healthy = proxyTo(t, healthy, func() { slept.Store(int64(time.Hour)) })
	if _, err := clientOf(t, broken, healthy).Set(t.Context(), "k", nil); !errors.Is(err, ErrUnknownOutcome) {
		t.Fatal(err)
	}
	if slept.Load() == 0 {
		t.Fatal("the client did not connect to the second node")
	}
}

func TestFrozenNodeIsLeft(t *testing.T) {
	frozen := fakeNode(t, func(string, grpc.ServerStream) error {
		<-t.Context().Done()
		return nil
	})
	healthy := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return setAnswer(7) })
	if version, err := clientOf(t, frozen, healthy).Set(t.Context(), "k", nil); err != nil || version != 7 {
		t.Fatal(version, err)
	}
}

func TestRefusalAfterUnansweredWriteIsUnknown(t *testing.T) {
	broken := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return nil, errBroken })
	denying := fakeKV(t, func(*kvCall) (*kvAnswer, error) { return errorAnswer(statusWith(codes.PermissionDenied)) })
	_, err := clientOf(t, broken, denying).Set(t.Context(), "k", nil)
	if !errors.Is(err, ErrUnknownOutcome) || errors.Is(err, ErrDenied) {
		t.Errorf("write: %v", err)
	}
	_, err = clientOf(t, broken, denying).Get(t.Context(), "k")
	if errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, ErrDenied) {
		t.Errorf("read: %v", err)
	}
}

func TestWriteThatReachedNoNodeIsUnavailable(t *testing.T) {
	_, err := clientOf(t, deadNode(t), deadNode(t)).Set(within(t, 100*time.Millisecond), "k", nil)
	if !errors.Is(err, ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}

func TestInterruptedWriteIsUnknown(t *testing.T) {
	for _, want := range []error{context.Canceled, ErrClosed} {
		ctx, cancel := context.WithCancel(t.Context())
		arrived := make(chan struct{}, 1)
		c := clientOf(t, fakeKV(t, func(*kvCall) (*kvAnswer, error) {
			arrived <- struct{}{}
			return nil, nil
		}))
		go func() {
			if <-arrived; want == ErrClosed {
				c.Close()
			} else {
				cancel()
			}
		}()
		if _, err := c.Set(ctx, "k", nil); !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, want) {
			t.Errorf("want %v, got %v", want, err)
		}
		cancel()
	}
}

func TestFailedConditionHasTheKeysState(t *testing.T) {
	c := clientOf(t, fakeKV(t, func(*kvCall) (*kvAnswer, error) {
		return errorAnswer(statusWith(codes.FailedPrecondition, &kvv1.KeyState{Exists: true, Version: 9}))
	}))
	_, err := c.Set(t.Context(), "k", nil, IfAbsent())
	var failure *Error
	if !errors.Is(err, ErrConditionFailed) || !errors.As(err, &failure) || failure.Key.Version != 9 {
		t.Fatal(err)
	}
}

func TestConcurrentWritesGetTheirOwnAnswers(t *testing.T) {
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		if id := call.GetSet().RequestId; id.Sequence-id.FirstUnacked > 1024 {
			t.Errorf("outside the window: %v", id)
		}
		return setAnswer(must(strconv.ParseUint(string(call.GetSet().Key), 10, 64)))
	}))
	slow := c.ids.take()
	defer slow.release()
	var group sync.WaitGroup
	for i := range uint64(3000) {
		group.Go(func() {
			if version, err := c.Set(t.Context(), strconv.FormatUint(i, 10), nil); err != nil || version != i {
				t.Error(i, version, err)
			}
		})
	}
	group.Wait()
}

func TestFirstUnackedWaitsForTheOldestRequest(t *testing.T) {
	var ids idSource
	first, second := ids.take(), ids.take()
	second.release()
	if id := ids.take(); id.firstUnacked != 1 {
		t.Error(id.firstUnacked)
	}
	first.release()
	if id := ids.take(); id.firstUnacked != 3 {
		t.Error(id.firstUnacked)
	}
}

func TestBadInputIsRejectedLocally(t *testing.T) {
	c := clientOf(t, fakeKV(t, func(*kvCall) (*kvAnswer, error) { return setAnswer(1) }))
	t.Setenv("TROUPE_ENDPOINT", "")
	ctx := t.Context()
	second := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"no endpoints":    second(New(Config{})),
		"no port":         second(New(Config{Endpoints: []string{"localhost"}})),
		"plaintext token": second(New(Config{Endpoints: []string{c.nodes[0].endpoint}, Token: "t"})),
		"huge value":      second(c.Set(ctx, "k", make([]byte, 5<<20))),
		"negative TTL":    second(c.Set(ctx, "k", nil, WithTTL(-1))),
		"two conditions":  second(c.Set(ctx, "k", nil, IfAbsent(), IfVersion(1))),
		"ignored option":  second(c.Increment(ctx, "k", 1, IfAbsent())),
		"option in a txn": second(c.Txn(ctx, Txn{Then: []Op{OpSet("k", nil, IfAbsent())}})),
		"not JSON":        c.Tell(ctx, "a:1", "m", make(chan int)),
		"not UTF-8":       c.Tell(ctx, "a:\xff", "m", nil),
		"not UTF-8 topic": second(c.Subscribe(ctx, "\xff", SubscribeOptions{})),
	} {
		if !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyVirtualActorCallsAreRepeated(t *testing.T) {
	broken := fakeNode(t, func(string, grpc.ServerStream) error { return errBroken })
	var repeats atomic.Int32
	healthy := fakeService(t, actorv1.ActorService_Ask_FullMethodName, func(call *actorv1.Call, _ grpc.ServerStream) error {
		if repeats.Add(1); !call.Retry || call.RequestId.GetSequence() != 1 {
			t.Error(call)
		}
		return statusWith(codes.Unavailable,
			&actorv1.CallError{Reason: actorv1.CallError_APPLICATION, Delivery: actorv1.CallError_DELIVERED}).Err()
	})
	err := clientOf(t, broken, healthy).Ask(t.Context(), "named", "m", nil, nil)
	if !errors.Is(err, ErrUnknownOutcome) || repeats.Load() != 0 {
		t.Error(err, repeats.Load())
	}
	err = clientOf(t, broken, healthy).Ask(t.Context(), "virtual:1", "m", nil, nil)
	if !errors.Is(err, ErrApplication) || errors.Is(err, ErrUnavailable) || repeats.Load() != 1 {
		t.Error(err, repeats.Load())
	}
}

func TestLeaseIsLostWhenTheClusterHasEndedIt(t *testing.T) {
	c := clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		if method == kvv1.LeaseService_Grant_FullMethodName {
			return stream.SendMsg(&kvv1.GrantLeaseResponse{Lease: 1, TtlMs: 30})
		}
		return statusWith(codes.NotFound).Err()
	}))
	held := must(c.Grant(t.Context(), time.Second)).Context()
	if <-held.Done(); !errors.Is(context.Cause(held), ErrLeaseLost) {
		t.Fatal(context.Cause(held))
	}
}

func TestOnlyAnAskWithAKeyOutlastsAMinute(t *testing.T) {
	c := clientOf(t, fakeService(t, actorv1.ActorService_Ask_FullMethodName,
		func(call *actorv1.Call, stream grpc.ServerStream) error {
			deadline, _ := stream.Context().Deadline()
			if left := time.Until(deadline); (left > 2*time.Minute) != (call.IdempotencyKey != "") {
				t.Error(call, left)
			}
			return stream.SendMsg(&actorv1.Reply{})
		}))
	for _, key := range []string{"", "k"} {
		if err := c.Ask(within(t, 5*time.Minute), "a:1", "m", nil, nil, WithIdempotencyKey(key)); err != nil {
			t.Error(err)
		}
	}
}
