package troupe

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const fakeTTL = time.Second

// lockNode has one lease, and one lock whose key has the version 7 while it is intact.
type lockNode struct {
	grantDelay time.Duration
	version    atomic.Uint64
	renewals   atomic.Int32
	releases   atomic.Int32
	// The methods that get no answer.
	frozen atomic.Pointer[map[string]bool]
}

func (n *lockNode) freeze(methods ...string) {
	frozen := map[string]bool{}
	for _, method := range methods {
		frozen[method] = true
	}
	n.frozen.Store(&frozen)
}

func (n *lockNode) start(t *testing.T) *Client {
	n.version.Store(7)
	n.freeze()
	return clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		if (*n.frozen.Load())[method] {
			<-stream.Context().Done()
			return errBroken
		}
		switch method {
		case kvv1.LeaseService_Grant_FullMethodName:
			time.Sleep(n.grantDelay)
			request := &kvv1.GrantLeaseRequest{}
			stream.RecvMsg(request)
			return stream.SendMsg(&kvv1.GrantLeaseResponse{Lease: 1, TtlMs: request.TtlMs})
		case kvv1.LeaseService_KeepAlive_FullMethodName:
			n.renewals.Add(1)
		case kvv1.LockService_Release_FullMethodName:
			n.releases.Add(1)
		case kvv1.LockService_Acquire_FullMethodName:
			return stream.SendMsg(&kvv1.AcquireLockResponse{Acquired: true, Entry: &kvv1.LockEntry{Token: 7}})
		case kvv1.KvService_Session_FullMethodName:
			for r := new(kvv1.SessionRequest); stream.RecvMsg(r) == nil; {
				get := &kvv1.GetResponse{Version: n.version.Load()}
				answer := &kvAnswer{Response: &kvv1.SessionResponse_Answer_Get{Get: get}}
				if get.Version == 0 {
					answer, _ = errorAnswer(statusWith(codes.NotFound))
				}
				answer.Id = r.Calls[0].Id
				stream.SendMsg(&kvv1.SessionResponse{Answers: []*kvAnswer{answer}})
			}
		}
		return stream.SendMsg(&kvv1.RevokeLeaseResponse{})
	}))
}

func TestSlowGrantIsRenewedBeforeTheLockIsReturned(t *testing.T) {
	n := &lockNode{grantDelay: fakeTTL}
	lock, err := n.start(t).Lock(t.Context(), "job", fakeTTL)
	if err != nil || n.renewals.Load() == 0 || lock.Context().Err() != nil {
		t.Fatal(err, n.renewals.Load())
	}
}

func TestGrantThatHasExpiredOnItsWayIsRepeated(t *testing.T) {
	var grants atomic.Uint64
	c := clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		if method != kvv1.LeaseService_Grant_FullMethodName {
			return statusWith(codes.NotFound).Err()
		}
		if grants.Add(1) == 1 {
			time.Sleep(10 * time.Millisecond)
			return stream.SendMsg(&kvv1.GrantLeaseResponse{Lease: 1, TtlMs: 10})
		}
		return stream.SendMsg(&kvv1.GrantLeaseResponse{Lease: 2, TtlMs: 60000})
	}))
	if lease, err := c.Grant(t.Context(), time.Minute); err != nil || lease.ID != 2 {
		t.Fatal(lease, err)
	}
}

func TestHolderLearnsOfEveryLoss(t *testing.T) {
	for name, lose := range map[string]func(*lockNode, *Client){
		"deleted":     func(n *lockNode, _ *Client) { n.version.Store(0) },
		"overwritten": func(n *lockNode, _ *Client) { n.version.Store(8) },
		"no renewal":  func(n *lockNode, _ *Client) { n.freeze(kvv1.LeaseService_KeepAlive_FullMethodName) },
		"no reads":    func(n *lockNode, _ *Client) { n.freeze(kvv1.KvService_Session_FullMethodName) },
		"closed":      func(_ *lockNode, c *Client) { c.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &lockNode{}
			c := n.start(t)
			held := must(c.Lock(t.Context(), "job", fakeTTL)).Context()
			lose(n, c)
			next(t, held.Done())
			if cause := context.Cause(held); !errors.Is(cause, ErrLeaseLost) && (name != "closed" || cause != ErrClosed) {
				t.Error(cause)
			}
		})
	}
}

func TestHolderDoubtsItsLockRightAfterASuspend(t *testing.T) {
	var slept atomic.Int64
	wallClock = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
	defer func() { wallClock = time.Now }()
	held := must(new(lockNode).start(t).Lock(t.Context(), "job", time.Minute)).Context()
	if slept.Store(int64(time.Hour)); held.Err() == nil || !errors.Is(context.Cause(held), ErrLeaseLost) {
		t.Fatal(context.Cause(held))
	}
}

func TestOneLeaseHoldsALockOnce(t *testing.T) {
	n := &lockNode{}
	lease := must(n.start(t).Grant(t.Context(), time.Minute))
	first := must(lease.Lock(t.Context(), "job"))
	if _, err := lease.Lock(within(t, 50*time.Millisecond), "{job}"); err == nil || n.releases.Load() != 0 {
		t.Fatal(err, n.releases.Load())
	}
	must(0, first.Unlock(t.Context()))
	second := must(lease.Lock(t.Context(), "job"))
	if must(0, first.Unlock(t.Context())); n.releases.Load() != 1 || first.Context().Err() == nil {
		t.Fatal(n.releases.Load())
	}
	must(0, second.Context().Err())
}

func TestFailedWaitGivesUpItsPlaceUnderASharedLease(t *testing.T) {
	n := &lockNode{}
	c := n.start(t)
	c.timeout = 200 * time.Millisecond
	lease := must(c.Grant(within(t, silenceLimit), time.Minute))
	n.freeze(kvv1.LockService_Acquire_FullMethodName)
	if _, err := lease.Lock(within(t, 50*time.Millisecond), "job"); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	n.freeze()
	if must(lease.Lock(within(t, silenceLimit), "job")); n.releases.Load() != 1 {
		t.Fatal(n.releases.Load())
	}
}
