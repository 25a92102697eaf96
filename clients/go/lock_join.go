package troupe

import (
	"bytes"
	"context"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// joinWithNewLease joins a lock's queue and gets a lease for that place, in one write. After an error it gives up the
// place, if there is one.
func (c *Client) joinWithNewLease(ctx context.Context, name string, value []byte, ttl time.Duration) (
	*Lease, *kvv1.AcquireLockResponse, error) {
	j := &join{client: c, name: name, value: value, ttl: ttl}
	lease, err := c.newLease(ctx, j.send)
	if err != nil && (j.response != nil || classify(err).OutcomeUnknown) {
		cleanUp(ctx, func() { j.leave(context.WithoutCancel(ctx)) })
		return nil, nil, err
	}
	j.id.release()
	return lease, j.response, err
}

type join struct {
	client *Client
	name   string
	value  []byte
	ttl    time.Duration
	// The latest request, with its ID, and its answer if it has one.
	id       requestID
	request  *kvv1.AcquireLockRequest
	response *kvv1.AcquireLockResponse
}

// send makes a new request. Its ID stays in use, so that leave can repeat it.
func (j *join) send(ctx context.Context) (LeaseID, time.Duration, error) {
	ctx, cancel := context.WithDeadline(ctx, exactlyOnce.limit(j.client.deadline(ctx)))
	defer cancel()
	for {
		if j.request != nil {
			j.id.release()
		}
		j.id = j.client.ids.take()
		j.request = &kvv1.AcquireLockRequest{
			Name: []byte(j.name), Value: bytes.Clone(j.value), LeaseTtlMs: millis(j.ttl), RequestId: j.id.forKV(),
		}
		if resend, err := j.id.checkRefusal(j.call(ctx)); !resend {
			return j.lease(), fromMillis(j.request.LeaseTtlMs), err
		}
	}
}

func (j *join) call(ctx context.Context) error {
	response, err := unary(ctx, j.client, exactlyOnce, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Acquire, j.request)
	if j.response = nil; err == nil {
		j.response = response
	}
	return err
}

func (j *join) lease() LeaseID { return LeaseID(j.response.GetEntry().GetLease()) }

// leave revokes the lease. If that fails, the place ends when the lease expires.
func (j *join) leave(ctx context.Context) {
	defer j.id.release()
	// An unanswered request may have joined, or may still do so. Completing it gives the lease's ID.
	if j.response != nil || j.call(ctx) == nil {
		_ = j.client.revoke(ctx, j.lease())
	}
}
