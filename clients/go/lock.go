package troupe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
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
	return c.lock(ctx, name, nil, ttl, lockPoll)
}

// Campaign is Lock for an election: the holder's value, of up to 1,024 bytes, shows in Observe.
func (c *Client) Campaign(ctx context.Context, name string, value []byte, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, name, value, ttl, lockPoll)
}

// TryLock does not wait, but returns ErrLocked.
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, name, nil, ttl, 0)
}

func (c *Client) lock(ctx context.Context, name string, value []byte, ttl, poll time.Duration) (*Lock, error) {
	lease, joined, err := c.joinWithNewLease(ctx, name, value, ttl)
	if err != nil {
		return nil, err
	}
	var lock *Lock
	switch {
	case joined.Acquired:
		lock = lease.hold(name, joined.Entry)
	case poll == 0:
		err = ErrLocked
	default:
		a := &acquisition{lease: lease, name: name, token: joined.Entry.GetToken(), ownsLease: true}
		defer a.forget()
		lock, err = a.run(ctx, poll)
	}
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
// waits for the Unlock of the first, even if that has lost the lock. It also waits while another client has that place.
// Several calls that wait under one lease are served in no particular order.
func (l *Lease) Lock(ctx context.Context, name string) (*Lock, error) {
	return l.Campaign(ctx, name, nil)
}

// Campaign is Lease.Lock with a value, which shows in Client.Observe.
func (l *Lease) Campaign(ctx context.Context, name string, value []byte) (*Lock, error) {
	vacate, err := l.takePlace(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := l.settleOrphans(ctx, name); err != nil {
		vacate()
		return nil, err
	}
	// Leaving the queue may poll again, after this call has returned.
	a := &acquisition{lease: l, name: name, value: bytes.Clone(value)}
	lock, err := a.run(ctx, lockPoll)
	leave := sync.OnceValue(func() error {
		defer vacate()
		return a.leaveOrOrphan()
	})
	if err != nil {
		cleanUp(ctx, func() { _ = leave() })
		return nil, err
	}
	var failed atomic.Bool
	token := lock.Token
	lock.release = func(ctx context.Context) error {
		ctx, cancel := context.WithDeadline(ctx, l.client.deadline(ctx))
		defer cancel()
		if failed.Load() && l.held.Err() == nil {
			// The place may have a new user, whose entry has another token.
			return (&acquisition{lease: l, name: name, token: token}).settle(ctx)
		}
		left := make(chan error, 1)
		go func() { left <- leave() }()
		select {
		case err := <-left:
			failed.Store(err != nil)
			return err
		case <-ctx.Done():
			return l.client.giveUp(ctx, nil, true)
		}
	}
	return lock, nil
}

// placeName is the same for both spellings of a lock's name.
func placeName(name string) string {
	if strings.Contains(name, "{") {
		return name
	}
	return "{" + name + "}"
}

// takePlace waits until no other caller in this client uses the lease's place in the lock's queue. A node would let the
// next caller in as soon as the holder's key is deleted, whereas Lease.Lock promises to wait for the Unlock.
func (l *Lease) takePlace(ctx context.Context, name string) (vacate func(), err error) {
	name = placeName(name)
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

// hold reads the lock's key after each third of the TTL. A watch would slow the writes of the key's shard.
func (l *Lease) hold(name string, entry *kvv1.LockEntry) *Lock {
	confirm := func(ctx context.Context) (time.Time, error) {
		sent := time.Now()
		return sent, l.client.checkEntry(ctx, entry)
	}
	confirm = l.client.hedged(l.held.ttl, confirm, func(ctx context.Context, n *node) bool {
		stored, err := kvv1.NewKvServiceClient(n.conn).Get(ctx, &kvv1.GetRequest{Key: entry.GetKey()})
		return err == nil && stored.Version == entry.GetToken()
	})
	held := startTenure(l.held, fmt.Sprintf("lock %q", name), l.held.ttl, time.Now(), confirm)
	return &Lock{Key: string(entry.GetKey()), Token: entry.GetToken(), held: held}
}

// checkEntry returns ErrNotFound if the entry has left its lock's queue.
func (c *Client) checkEntry(ctx context.Context, entry *kvv1.LockEntry) error {
	stored, err := c.Get(ctx, string(entry.GetKey()))
	if errors.Is(err, ErrNotFound) || (err == nil && stored.Version != entry.GetToken()) {
		return Errorf(codes.NotFound, "its lease has ended, or its key was deleted or overwritten")
	}
	return err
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

// Held is a comparison with which a Txn writes only while the lock is held.
func (l *Lock) Held() Compare { return CompareVersion(l.Key, Equal, l.Token) }

// Unlock releases the lock. If it fails, the lock is released later: when its own lease expires, or under a shared
// lease, when the cluster answers again and accepts the credentials.
func (l *Lock) Unlock(ctx context.Context) error {
	l.held.end(ErrClosed)
	return l.release(ctx)
}
