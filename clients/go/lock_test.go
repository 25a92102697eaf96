package troupe

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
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
	leaseEnded atomic.Bool
	// The methods that get no answer.
	frozen atomic.Pointer[map[string]bool]
	// If set, they answer Acquire and Release.
	acquire func(*kvv1.AcquireLockRequest) (*kvv1.AcquireLockResponse, error)
	release func(*kvv1.ReleaseLockRequest) error
	reads   atomic.Int32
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
			request := &kvv1.GrantLeaseRequest{}
			stream.RecvMsg(request)
			return stream.SendMsg(&kvv1.GrantLeaseResponse{Lease: 1, TtlMs: request.TtlMs})
		case kvv1.LeaseService_KeepAlive_FullMethodName:
			n.renewals.Add(1)
		case kvv1.LeaseService_Describe_FullMethodName:
			if n.leaseEnded.Load() {
				return statusWith(codes.NotFound).Err()
			}
		case kvv1.LockService_Release_FullMethodName:
			n.releases.Add(1)
			if request := new(kvv1.ReleaseLockRequest); n.release != nil && stream.RecvMsg(request) == nil {
				if err := n.release(request); err != nil {
					return err
				}
			}
		case kvv1.LockService_Acquire_FullMethodName:
			if request := new(kvv1.AcquireLockRequest); n.acquire != nil && stream.RecvMsg(request) == nil {
				response, err := n.acquire(request)
				if err != nil {
					return err
				}
				return stream.SendMsg(response)
			}
			time.Sleep(n.grantDelay)
			return stream.SendMsg(&kvv1.AcquireLockResponse{Acquired: true, Entry: &kvv1.LockEntry{Token: 7, Lease: 1}})
		case kvv1.KvService_Session_FullMethodName:
			for r := new(kvv1.SessionRequest); stream.RecvMsg(r) == nil; {
				get := &kvv1.GetResponse{Version: n.version.Load()}
				n.reads.Add(1)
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
	n, lease := sharedLockNode(t, func(*lockNode) {})
	n.version.Store(0)
	first := must(lease.Lock(t.Context(), "job"))
	if _, err := lease.Lock(within(t, 50*time.Millisecond), "{job}"); err == nil || n.releases.Load() != 0 {
		t.Fatal(err, n.releases.Load())
	}
	awaitCleanUp(t, lease)
	must(0, first.Unlock(t.Context()))
	second := must(lease.Lock(t.Context(), "job"))
	if must(0, first.Unlock(t.Context())); n.releases.Load() != 1 || first.Context().Err() == nil {
		t.Fatal(n.releases.Load())
	}
	must(0, second.Context().Err())
}

func TestNextCallerWaitsForTheUnlockOfAHolderThatHasLostItsKey(t *testing.T) {
	n, lease := sharedLockNode(t, func(*lockNode) {})
	n.version.Store(0)
	first := must(lease.Lock(t.Context(), "job"))
	n.version.Store(0)
	if _, err := lease.Lock(within(t, 200*time.Millisecond), "{job}"); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	must(0, first.Unlock(t.Context()))
	must(lease.Lock(within(t, silenceLimit), "job"))
}

func TestFailedWaitGivesUpItsPlaceUnderASharedLease(t *testing.T) {
	n, lease := sharedLockNode(t, func(*lockNode) {})
	n.version.Store(0)
	lease.client.timeout = 200 * time.Millisecond
	n.freeze(kvv1.LockService_Acquire_FullMethodName)
	if _, err := lease.Lock(within(t, 50*time.Millisecond), "job"); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	n.freeze()
	if awaitCleanUp(t, lease); n.releases.Load() != 1 || n.version.Load() != 0 {
		t.Fatal(n.releases.Load(), n.version.Load())
	}
	must(lease.Lock(within(t, silenceLimit), "job"))
}

// sharedLockNode has an entry with the token 7 from another client. Like a shard, it remembers what each ID created.
func sharedLockNode(t *testing.T, prepare func(*lockNode)) (*lockNode, *Lease) {
	n := &lockNode{}
	var mutex sync.Mutex
	created := map[uint64]uint64{}
	n.acquire = func(r *kvv1.AcquireLockRequest) (*kvv1.AcquireLockResponse, error) {
		mutex.Lock()
		defer mutex.Unlock()
		id := r.RequestId.Sequence
		if _, known := created[id]; !known {
			if created[id] = 0; n.version.CompareAndSwap(0, 100+id) {
				created[id] = 100 + id
			}
		}
		token := n.version.Load()
		if token == 0 {
			return nil, statusWith(codes.NotFound).Err()
		}
		return &kvv1.AcquireLockResponse{
			Acquired: true, Entry: &kvv1.LockEntry{Key: []byte("k"), Token: token}, JoinedEarlier: token != created[id],
		}, nil
	}
	n.release = func(r *kvv1.ReleaseLockRequest) error {
		n.version.CompareAndSwap(cmp.Or(r.Token, n.version.Load()), 0)
		return nil
	}
	prepare(n)
	return n, must(n.start(t).Grant(t.Context(), time.Hour))
}

// awaitCleanUp waits until all failed acquisitions have left, which is when they give up their request IDs.
func awaitCleanUp(t *testing.T, lease *Lease) {
	await(t, "no request ID is pending", func() bool {
		id := lease.client.ids.take()
		defer id.release()
		return id.firstUnacked == id.sequence
	})
}

func TestPlaceOfAnotherClientIsNeitherUsedNorReleased(t *testing.T) {
	n, lease := sharedLockNode(t, func(*lockNode) {})
	lease.client.timeout = 500 * time.Millisecond
	for _, frozen := range []string{"", kvv1.LockService_Acquire_FullMethodName} {
		n.freeze(frozen)
		if _, err := lease.Lock(within(t, 200*time.Millisecond), "job"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		n.freeze()
		if awaitCleanUp(t, lease); n.releases.Load() != 0 {
			t.Fatal("released")
		}
	}
	locked, reads := make(chan *Lock, 1), n.reads.Load()
	go func() {
		lock, _ := lease.Lock(t.Context(), "job")
		locked <- lock
	}()
	await(t, "it waits", func() bool { return n.reads.Load() > reads+1 })
	n.version.Store(0)
	if lock := next(t, locked); lock == nil || lock.Token != n.version.Load() {
		t.Fatal(lock)
	}
}

func TestOwnPlaceIsKnownByItsTokenOnceTheIDIsForgotten(t *testing.T) {
	var polls atomic.Int32
	_, lease := sharedLockNode(t, func(n *lockNode) {
		n.acquire = func(*kvv1.AcquireLockRequest) (*kvv1.AcquireLockResponse, error) {
			later := polls.Add(1) > 1
			return &kvv1.AcquireLockResponse{
				Acquired: later, JoinedEarlier: later, Entry: &kvv1.LockEntry{Token: 7},
			}, nil
		}
	})
	must(lease.Lock(within(t, silenceLimit), "job"))
}

func TestPlaceThatCouldNotBeReleasedDoesNotBlockTheNextLock(t *testing.T) {
	n, lease := sharedLockNode(t, func(n *lockNode) {
		release := n.release
		n.release = func(r *kvv1.ReleaseLockRequest) error {
			if n.releases.Load() == 1 {
				return statusWith(codes.PermissionDenied).Err()
			}
			return release(r)
		}
	})
	n.version.Store(0)
	if err := must(lease.Lock(t.Context(), "job")).Unlock(t.Context()); !errors.Is(err, ErrDenied) {
		t.Fatal(err)
	}
	must(lease.Lock(within(t, silenceLimit), "{job}"))
}

func TestWaiterReleasesThePlaceThatTheHolderCouldNot(t *testing.T) {
	refuseRetry := make(chan struct{})
	n, lease := sharedLockNode(t, func(n *lockNode) {
		release := n.release
		n.release = func(r *kvv1.ReleaseLockRequest) error {
			switch n.releases.Load() {
			case 1:
				return statusWith(codes.Unauthenticated).Err()
			case 2:
				<-refuseRetry
				return statusWith(codes.PermissionDenied).Err()
			}
			return release(r)
		}
	})
	n.version.Store(0)
	first := must(lease.Lock(t.Context(), "job"))
	if err := first.Unlock(t.Context()); !errors.Is(err, ErrDenied) {
		t.Fatal(err)
	}
	await(t, "the release is retried", func() bool { return n.releases.Load() == 2 })
	failed := make(chan error, 1)
	go func() { failed <- errOf(lease.Lock(t.Context(), "job")) }()
	await(t, "it waits", func() bool { return n.reads.Load() > 0 })
	close(refuseRetry)
	if err := next(t, failed); err != nil || n.version.Load() <= first.Token {
		t.Fatal(err, n.version.Load())
	}
}

func TestReleaseIsRetriedUntilTheCredentialsAreValidAgain(t *testing.T) {
	var valid atomic.Bool
	n, lease := sharedLockNode(t, func(n *lockNode) {
		release := n.release
		n.release = func(r *kvv1.ReleaseLockRequest) error {
			if r.Token == 0 {
				t.Error("released without a token")
			}
			if !valid.Load() {
				return statusWith(codes.Unauthenticated).Err()
			}
			return release(r)
		}
	})
	n.version.Store(0)
	lock := must(lease.Lock(t.Context(), "job"))
	if err := lock.Unlock(t.Context()); !errors.Is(err, ErrDenied) {
		t.Fatal(err)
	}
	await(t, "it retries", func() bool { return n.releases.Load() > 1 })
	for range 2 {
		if _, err := lease.Lock(within(t, silenceLimit), "job"); !errors.Is(err, ErrDenied) {
			t.Fatal(err)
		}
	}
	valid.Store(true)
	await(t, "it is released", func() bool { return n.version.Load() == 0 })
	second := must(lease.Lock(within(t, silenceLimit), "job"))
	if err := lock.Unlock(t.Context()); err != nil || n.version.Load() != second.Token {
		t.Fatal(err, n.version.Load())
	}
}

func TestOrphanBeyondTheLimitIsDroppedWithItsRequestID(t *testing.T) {
	var polls atomic.Int32
	_, lease := sharedLockNode(t, func(n *lockNode) {
		n.acquire = func(r *kvv1.AcquireLockRequest) (*kvv1.AcquireLockResponse, error) {
			if string(r.Name) != "job" {
				return &kvv1.AcquireLockResponse{Acquired: true, Entry: &kvv1.LockEntry{Token: 7}}, nil
			} else if polls.Add(1) == 1 {
				return nil, statusWith(codes.ResourceExhausted).Err()
			}
			return nil, statusWith(codes.PermissionDenied).Err()
		}
		n.release = func(*kvv1.ReleaseLockRequest) error { return statusWith(codes.PermissionDenied).Err() }
	})
	for i := range 1024 {
		if err := must(lease.Lock(t.Context(), strconv.Itoa(i))).Unlock(t.Context()); !errors.Is(err, ErrDenied) {
			t.Fatal(err)
		}
	}
	if _, err := lease.Lock(t.Context(), "job"); !errors.Is(err, ErrOverloaded) {
		t.Fatal(err)
	}
	awaitCleanUp(t, lease)
}

func TestUnansweredAttemptGivesNoRightToThePlaceOfAnotherClient(t *testing.T) {
	n, lease := sharedLockNode(t, func(*lockNode) {})
	a := &acquisition{lease: lease, name: "job"}
	n.freeze(kvv1.LockService_Acquire_FullMethodName)
	if _, err := a.run(within(t, 200*time.Millisecond), lockPoll); err == nil {
		t.Fatal("it holds the lock")
	}
	n.freeze()
	if must(0, a.leave(t.Context())); n.releases.Load() != 0 {
		t.Fatal("released")
	}
}

func TestWaitForAPlaceWithoutProofNamesCausesAndRemedy(t *testing.T) {
	n, lease := sharedLockNode(t, func(*lockNode) {})
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() {
		_, err := lease.Lock(ctx, "job")
		failed <- err
	}()
	await(t, "it waits", func() bool { return n.reads.Load() > 0 })
	cancel()
	err := next(t, failed)
	for _, part := range []string{"another user", "answer was lost", "revoke"} {
		if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), part) {
			t.Fatal(err)
		}
	}
}

func TestAttemptThatHasJoinedAnOverloadedNodeLeaves(t *testing.T) {
	var polls atomic.Int32
	n, lease := sharedLockNode(t, func(n *lockNode) {
		acquire := n.acquire
		n.acquire = func(r *kvv1.AcquireLockRequest) (*kvv1.AcquireLockResponse, error) {
			if response, err := acquire(r); polls.Add(1) > 2 {
				return response, err
			}
			return nil, statusWith(codes.ResourceExhausted).Err()
		}
	})
	n.version.Store(0)
	if _, err := lease.Lock(t.Context(), "job"); err == nil {
		t.Fatal("it holds the lock")
	}
	if awaitCleanUp(t, lease); n.version.Load() != 0 {
		t.Fatal("it is still in the queue")
	}
}

// pollStep answers one Acquire.
type pollStep struct {
	response *kvv1.AcquireLockResponse
	err      error
}

func place(acquired, joinedEarlier bool) pollStep {
	return pollStep{response: &kvv1.AcquireLockResponse{
		Acquired: acquired, JoinedEarlier: joinedEarlier, Entry: &kvv1.LockEntry{Token: 7},
	}}
}

// scriptedLock gives the client IDs of the polls so far as letters, so "aab" means that the third had a new one.
func scriptedLock(t *testing.T, steps ...pollStep) (n *lockNode, lease *Lease, clientIDs func() string) {
	var mutex sync.Mutex
	var polls []byte
	letters := map[string]byte{}
	n = &lockNode{acquire: func(r *kvv1.AcquireLockRequest) (*kvv1.AcquireLockResponse, error) {
		mutex.Lock()
		defer mutex.Unlock()
		client := string(r.RequestId.Client)
		letters[client] = cmp.Or(letters[client], 'a'+byte(len(letters)))
		polls = append(polls, letters[client])
		step := steps[min(len(polls), len(steps))-1]
		return step.response, step.err
	}}
	return n, must(n.start(t).Grant(t.Context(), time.Hour)), func() string {
		mutex.Lock()
		defer mutex.Unlock()
		return string(polls)
	}
}

var refusedPoll, lostPoll = pollStep{err: keyRefusal.Err()}, pollStep{err: errBroken}

func TestRefusedAcquireGoesOnUnderANewID(t *testing.T) {
	for want, steps := range map[string][]pollStep{
		"ab":    {refusedPoll, place(true, false)},
		"aabb":  {place(false, false), refusedPoll, place(false, true), place(true, true)},
		"aaaab": {place(false, false), lostPoll, lostPoll, refusedPoll, place(true, true)},
	} {
		n, lease, clientIDs := scriptedLock(t, steps...)
		lock, err := lease.Lock(within(t, silenceLimit), "job")
		if err != nil || lock.Token != 7 || clientIDs() != want || n.releases.Load() != 0 {
			t.Error(want, err, clientIDs(), n.releases.Load())
		}
	}
}

// A node answers so if another user of the lease has left the place during the request.
func TestAcquireThatFindsNoPlaceJoinsAgainWhileTheLeaseExists(t *testing.T) {
	n, lease, clientIDs := scriptedLock(t, pollStep{err: statusWith(codes.NotFound).Err()}, place(true, false))
	if _, err := lease.Lock(within(t, silenceLimit), "job"); err != nil || clientIDs() != "aa" || n.releases.Load() != 0 {
		t.Fatal(err, clientIDs(), n.releases.Load())
	}
	n, lease, clientIDs = scriptedLock(t, pollStep{err: statusWith(codes.NotFound).Err()}, place(true, false))
	n.leaseEnded.Store(true)
	if _, err := lease.Lock(within(t, silenceLimit), "job"); !errors.Is(err, ErrNotFound) || clientIDs() != "a" {
		t.Fatal(err, clientIDs())
	}
}

func TestRefusedAcquireThatMayHaveJoinedHasAnUnknownOutcome(t *testing.T) {
	n, lease, clientIDs := scriptedLock(t, lostPoll, refusedPoll, place(true, true))
	_, err := lease.Lock(within(t, silenceLimit), "job")
	if awaitCleanUp(t, lease); !isUnknownAndNoRefusal(err) || !strings.Contains(err.Error(), "revoke") ||
		clientIDs() != "aa" || n.releases.Load() != 0 {
		t.Fatal(err, clientIDs(), n.releases.Load())
	}
}

// Otherwise that poll could arrive after the release, and join the queue again.
func TestWaiterCompletesAFailedPollUnderItsNewIDBeforeItLeaves(t *testing.T) {
	overloaded := pollStep{err: statusWith(codes.ResourceExhausted).Err()}
	n, lease, clientIDs := scriptedLock(t, place(false, false), refusedPoll, overloaded, overloaded, place(false, true))
	if _, err := lease.Lock(within(t, silenceLimit), "job"); !errors.Is(err, ErrOverloaded) {
		t.Fatal(err)
	}
	if awaitCleanUp(t, lease); clientIDs() != "aabbb" || n.releases.Load() != 1 {
		t.Fatal(clientIDs(), n.releases.Load())
	}
}

func TestCopiesOfALeaseHoldALockOnce(t *testing.T) {
	n, lease := sharedLockNode(t, func(*lockNode) {})
	n.version.Store(0)
	own := *lease
	must(lease.Lock(t.Context(), "job"))
	if _, err := own.Lock(within(t, 200*time.Millisecond), "job"); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}
