package troupe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// ErrLeaseLost means that a lease or a lock has ended, or was not renewed in time and may have.
var ErrLeaseLost = errors.New("troupe: the lease is lost")

// LeaseID names a lease. 0 is none.
type LeaseID uint64

// String gives the ID in 16 hex digits, as the CLI does.
func (id LeaseID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Lease is renewed in the background until it is revoked or lost, or the client is closed.
type Lease struct {
	ID LeaseID

	client *Client
	held   *tenure
	// For each lock that is held or awaited, a channel that is closed when that is over.
	places *sync.Map
	// The acquisitions that could not leave their queues.
	orphans *orphanSet
}

// Grant creates a lease with a TTL of 1 s to 30 days. ctx applies only to this call.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (*Lease, error) {
	return c.newLease(ctx, func(ctx context.Context) (LeaseID, time.Duration, error) {
		response, err := unaryWrite(ctx, c, kvv1.NewLeaseServiceClient, kvv1.LeaseServiceClient.Grant,
			func(id requestID) *kvv1.GrantLeaseRequest {
				return &kvv1.GrantLeaseRequest{TtlMs: millis(ttl), RequestId: id.forKV()}
			})
		return LeaseID(response.GetLease()), fromMillis(response.GetTtlMs()), err
	})
}

// newLease asks for a lease with send, which returns its ID and its TTL, and starts to renew it.
func (c *Client) newLease(ctx context.Context, send func(context.Context) (LeaseID, time.Duration, error)) (*Lease, error) {
	ctx, cancel := context.WithDeadline(ctx, c.deadline(ctx))
	defer cancel()
	for {
		sent := time.Now()
		id, granted, err := send(ctx)
		l := &Lease{ID: id, client: c, places: &sync.Map{}, orphans: &orphanSet{}}
		// A grant that was slow, or was retried, may have used up its TTL, or even have expired.
		for err == nil && time.Since(sent) > granted/2 {
			sent, err = l.sendRenewal(ctx)
		}
		if err == nil {
			renew := c.hedged(granted, l.sendRenewal, func(ctx context.Context, n *node) bool { return l.renewAt(ctx, n) == nil })
			l.held = startTenure(c.lifetime, "lease "+l.ID.String(), granted, sent, renew)
			return l, nil
		}
		// The lease has ended before this client could use it.
		if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
}

// sendRenewal returns when its last attempt was sent.
func (l *Lease) sendRenewal(ctx context.Context) (sent time.Time, err error) {
	err = l.client.retry(ctx, readOnly, func(ctx context.Context, n *node) error {
		sent = time.Now()
		return l.renewAt(ctx, n)
	})
	return sent, err
}

func (l *Lease) renewAt(ctx context.Context, n *node) error {
	_, err := kvv1.NewLeaseServiceClient(n.conn).KeepAlive(ctx, &kvv1.KeepLeaseAliveRequest{Lease: uint64(l.ID)})
	return err
}

// Context ends when the lease can no longer be relied on. Its context.Cause matches ErrLeaseLost or ErrClosed.
func (l *Lease) Context() context.Context { return l.held }

// Revoke ends the lease, which deletes its keys and releases its locks. If it fails, the lease is left to expire.
func (l *Lease) Revoke(ctx context.Context) error {
	l.held.end(ErrClosed)
	return l.client.revoke(ctx, l.ID)
}

func (c *Client) revoke(ctx context.Context, lease LeaseID) error {
	_, err := unary(ctx, c, exactlyOnce, kvv1.NewLeaseServiceClient, kvv1.LeaseServiceClient.Revoke,
		&kvv1.RevokeLeaseRequest{Lease: uint64(lease)})
	return err
}
