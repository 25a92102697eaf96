package troupe

import (
	"context"
	"errors"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const lockPoll = 3 * time.Second

// ErrLocked means that TryLock found the lock taken.
var ErrLocked = errors.New("troupe: the lock is taken")

// Lock is a held lock. It has a lease of its own, so it is released if the process dies.
type Lock struct {
	// Key exists for as long as the lock is held.
	Key string
	// Token is the fencing token, which is above those of all earlier holders.
	Token uint64

	lease *Lease
}

// Lock waits until it holds the lock, or ctx ends; Config.Timeout does not limit the wait. Waiters are served in order.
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
	entry, err := c.acquire(ctx, name, lease, poll)
	if err != nil {
		// Without its lease, not even a delayed request can join the queue. If this fails, the lease expires.
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = lease.Revoke(cleanup)
		return nil, err
	}
	return &Lock{Key: string(entry.GetKey()), Token: entry.GetToken(), lease: lease}, nil
}

// acquire counts as read-only, since its caller undoes a failed one.
func (c *Client) acquire(ctx context.Context, name string, lease *Lease, poll time.Duration) (*kvv1.LockEntry, error) {
	id := c.ids.take()
	defer id.release()
	request := &kvv1.AcquireLockRequest{
		Name: []byte(name), Lease: uint64(lease.ID), WaitMs: millis32(poll), RequestId: id.forKV(),
	}
	for {
		call, cancel := context.WithTimeout(ctx, poll+c.timeout)
		response, err := unary(call, c, readOnly, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Acquire, request)
		cancel()
		switch {
		case lease.held.Err() != nil:
			return nil, context.Cause(lease.held)
		case response.GetAcquired():
			return response.Entry, nil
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

// Context ends when the lock can no longer be relied on. Do the guarded work under it.
func (l *Lock) Context() context.Context { return l.lease.Context() }

// Held is a comparison with which a Txn writes only while the lock is held. Its keys need the lock's name as {tag}.
func (l *Lock) Held() Compare { return CompareVersion(l.Key, Equal, l.Token) }

// Unlock releases the lock. If it fails, the lock is released when its TTL runs out.
func (l *Lock) Unlock(ctx context.Context) error { return l.lease.Revoke(ctx) }
