package troupe

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const lockPoll = 3 * time.Second

// ErrLocked means that TryLock found the lock taken.
var ErrLocked = errors.New("troupe: the lock is taken")

// Lock is a held lock. It has a lease, so it is released if the process dies.
type Lock struct {
	// Key exists for as long as the lock is held.
	Key string
	// Token is the fencing token, which is above those of all earlier holders.
	Token uint64

	held    *tenure
	release func(context.Context) error
}

// Lock waits until it holds the lock, or ctx ends; Config.Timeout does not limit the wait. Waiters are served in order.
// The lock gets a lease of its own.
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, name, ttl, lockPoll)
}

// TryLock does not wait, but returns ErrLocked.
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, name, ttl, 0)
}

func (c *Client) lock(ctx context.Context, name string, ttl, poll time.Duration) (*Lock, error) {
	lease, err := c.Grant(ctx, ttl)
	if err != nil {
		return nil, err
	}
	id := c.ids.take()
	defer id.release()
	lock, err := lease.acquire(ctx, name, id, poll)
	if err != nil {
		// Without its lease, not even a delayed request can join the queue. If this fails, the lease expires.
		cleanUp(ctx, func() { _ = lease.Revoke(context.WithoutCancel(ctx)) })
		return nil, err
	}
	lock.release = lease.Revoke
	context.AfterFunc(lock.held, func() { lease.held.end(ErrClosed) })
	return lock, nil
}

// Lock is Client.Lock under this lease. A lease has one place in a lock's queue, so a second call for the same name
// waits for the Unlock of the first, even if that has lost the lock.
func (l *Lease) Lock(ctx context.Context, name string) (*Lock, error) {
	vacate, err := l.takePlace(ctx, name)
	if err != nil {
		return nil, err
	}
	id := l.client.ids.take()
	lock, err := l.acquire(ctx, name, id, lockPoll)
	if err != nil {
		cleanUp(ctx, func() {
			defer vacate()
			defer id.release()
			// A delayed request could join the queue after the release, unless the shard has seen its ID.
			joined, _ := outlastOutages(l.held, func() (*kvv1.AcquireLockResponse, error) {
				return l.join(l.held, name, id, 0)
			})
			_ = l.leave(name, joined.GetEntry().GetToken())
		})
		return nil, err
	}
	id.release()
	leave := sync.OnceValue(func() error {
		defer vacate()
		return l.leave(name, lock.Token)
	})
	lock.release = func(ctx context.Context) error {
		ctx, cancel := context.WithDeadline(ctx, l.client.deadline(ctx))
		defer cancel()
		left := make(chan error, 1)
		go func() { left <- leave() }()
		select {
		case err := <-left:
			return err
		case <-ctx.Done():
			return l.client.giveUp(ctx, nil, true)
		}
	}
	return lock, nil
}

// takePlace waits until no other caller uses the lease's place in the lock's queue.
func (l *Lease) takePlace(ctx context.Context, name string) (vacate func(), err error) {
	// Both spellings name one lock.
	if !strings.Contains(name, "{") {
		name = "{" + name + "}"
	}
	vacated := make(chan struct{})
	for {
		other, taken := l.places.LoadOrStore(name, vacated)
		if !taken {
			return func() {
				l.places.Delete(name)
				close(vacated)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, interrupted(ctx)
		case <-l.held.Done():
			return nil, context.Cause(l.held)
		}
	}
}

// join counts as read-only, since its callers undo a failed one.
func (l *Lease) join(ctx context.Context, name string, id requestID,
	wait time.Duration) (*kvv1.AcquireLockResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+l.client.timeout)
	defer cancel()
	return unary(ctx, l.client, readOnly, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Acquire,
		&kvv1.AcquireLockRequest{Name: []byte(name), Lease: uint64(l.ID), WaitMs: millis32(wait), RequestId: id.forKV()})
}

// leave keeps trying for as long as the lease lasts, because the place would too.
func (l *Lease) leave(name string, token uint64) error {
	_, err := outlastOutages(l.held, func() (*kvv1.ReleaseLockResponse, error) {
		return unary(l.held, l.client, readOnly, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Release,
			&kvv1.ReleaseLockRequest{Name: []byte(name), Lease: uint64(l.ID), Token: token})
	})
	if l.held.Err() != nil {
		return nil
	}
	return err
}

func (l *Lease) acquire(ctx context.Context, name string, id requestID, poll time.Duration) (*Lock, error) {
	for {
		response, err := l.join(ctx, name, id, poll)
		switch {
		case l.held.Err() != nil:
			return nil, context.Cause(l.held)
		case response.GetAcquired():
			return l.hold(name, response.Entry), nil
		case ctx.Err() != nil:
			return nil, interrupted(ctx)
		case err != nil && (poll == 0 || !classify(err).transient):
			return nil, err
		case poll == 0:
			return nil, ErrLocked
		}
		// Near the deadline, a node answers without waiting.
		sleep(ctx, 20*time.Millisecond)
	}
}

// hold reads the lock's key after each third of the TTL. A watch would slow the writes of the key's shard.
func (l *Lease) hold(name string, entry *kvv1.LockEntry) *Lock {
	key, token := string(entry.GetKey()), entry.GetToken()
	confirm := func(ctx context.Context) (time.Time, error) {
		sent := time.Now()
		stored, err := l.client.Get(ctx, key)
		if errors.Is(err, ErrNotFound) || (err == nil && stored.Version != token) {
			err = Errorf(codes.NotFound, "its lease has ended, or its key was deleted or overwritten")
		}
		return sent, err
	}
	held := startTenure(l.held, fmt.Sprintf("lock %q", name), l.held.ttl, time.Now(), confirm)
	return &Lock{Key: key, Token: token, held: held}
}

// cleanUp waits for a second at most, and hardly at all once the caller's time is up. The work goes on regardless.
func cleanUp(ctx context.Context, work func()) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	select {
	case <-done:
	case <-ctx.Done():
		select {
		case <-done:
		case <-time.After(deadlineGrace):
		}
	}
}

// Context ends when the lock can no longer be relied on. Do the guarded work under it. Without renewals, it ends before
// the cluster can give the lock to another. A revoked lease, or a deleted or overwritten Key, shows after up to a third
// of the TTL. Its context.Cause matches ErrLeaseLost or ErrClosed.
func (l *Lock) Context() context.Context { return l.held }

// Held is a comparison with which a Txn writes only while the lock is held. Its keys need the lock's name as {tag}.
func (l *Lock) Held() Compare { return CompareVersion(l.Key, Equal, l.Token) }

// Unlock releases the lock. If it fails, the lock is released later: when its own lease expires, or under a shared
// lease, when the cluster answers again.
func (l *Lock) Unlock(ctx context.Context) error {
	l.held.end(ErrClosed)
	return l.release(ctx)
}
