package troupe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// ErrLeaseLost means that a lease has ended, or was not renewed in time and may have.
var ErrLeaseLost = errors.New("troupe: the lease is lost")

// LeaseID names a lease. 0 is none.
type LeaseID uint64

func (id LeaseID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Lease is renewed in the background until it is revoked or lost, or the client is closed.
type Lease struct {
	ID LeaseID

	client *Client
	held   context.Context
	end    context.CancelCauseFunc
}

// Grant creates a lease with a TTL of 1 s to 30 days. ctx applies only to this call.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (*Lease, error) {
	id := c.ids.take()
	defer id.release()
	sent := time.Now()
	granted, err := unary(ctx, c, exactlyOnce, kvv1.NewLeaseServiceClient, kvv1.LeaseServiceClient.Grant,
		&kvv1.GrantLeaseRequest{TtlMs: millis(ttl), RequestId: id.forKV()})
	if err != nil {
		return nil, err
	}
	l := &Lease{ID: LeaseID(granted.Lease), client: c}
	l.held, l.end = c.child(context.Background())
	go l.keepAlive(sent, fromMillis(granted.TtlMs))
	return l, nil
}

// keepAlive counts the TTL from when a request was sent, so it gives up before the cluster does.
func (l *Lease) keepAlive(renewed time.Time, ttl time.Duration) {
	for l.held.Err() == nil {
		sleep(l.held, time.Until(renewed.Add(ttl/3)))
		var err error
		if renewed, err = l.renew(renewed.Add(ttl)); err != nil && l.client.lifetime.Err() == nil {
			l.end(fmt.Errorf("%w: %v: %v", ErrLeaseLost, l.ID, err))
		}
	}
}

// renew outlasts all errors but the lease's end, since even an access error may be repaired in time.
func (l *Lease) renew(expiry time.Time) (sent time.Time, err error) {
	ctx, cancel := context.WithDeadline(l.held, expiry)
	defer cancel()
	for pauses := (retryBackoff{}); ; sleep(ctx, pauses.next(0)) {
		sent = time.Now()
		_, err = unary(ctx, l.client, readOnly, kvv1.NewLeaseServiceClient, kvv1.LeaseServiceClient.KeepAlive,
			&kvv1.KeepLeaseAliveRequest{Lease: uint64(l.ID)})
		if err == nil || errors.Is(err, ErrNotFound) || ctx.Err() != nil {
			return sent, err
		}
	}
}

// Context ends when the lease can no longer be relied on. Its context.Cause matches ErrLeaseLost or ErrClosed.
func (l *Lease) Context() context.Context { return l.held }

// Revoke ends the lease, which deletes its keys and releases its locks. If it fails, the lease is left to expire.
func (l *Lease) Revoke(ctx context.Context) error {
	l.end(ErrClosed)
	_, err := unary(ctx, l.client, exactlyOnce, kvv1.NewLeaseServiceClient, kvv1.LeaseServiceClient.Revoke,
		&kvv1.RevokeLeaseRequest{Lease: uint64(l.ID)})
	return err
}
