package troupe

import (
	"context"
	"iter"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// Holder is who holds a lock, or leads an election. It is the zero value while the lock is free.
type Holder struct {
	// Token is the fencing token.
	Token uint64
	Key   string
	Lease LeaseID
	// Value is what the holder gave to Campaign.
	Value []byte
}

// Free reports whether nobody holds the lock.
func (h Holder) Free() bool { return h.Token == 0 }

// Observe yields the holder of a lock, and then again whenever that has changed. It skips a holder that comes and goes
// between two reads. It outlasts outages, until ctx ends. An error ends the sequence.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		// The first request does not wait, so that a free lock is reported too.
		request := &kvv1.ObserveLockRequest{Name: []byte(name)}
		for pauses := (retryBackoff{}); ; {
			holder, err := c.pollHolder(ctx, request)
			switch {
			case err != nil && ctx.Err() != nil:
				yield(Holder{}, interrupted(ctx))
				return
			case err != nil && isOutageOrOverload(err):
				sleep(ctx, pauses.next(0))
			case err != nil:
				yield(Holder{}, err)
				return
			case request.WaitMs == 0 || holder.Token != request.KnownToken:
				if !yield(holder, nil) {
					return
				}
				request.KnownToken, request.WaitMs, pauses = holder.Token, millis32(lockPoll), retryBackoff{}
			default:
				sleep(ctx, 20*time.Millisecond) // Near the deadline, a node answers without waiting.
			}
		}
	}
}

func (c *Client) pollHolder(ctx context.Context, request *kvv1.ObserveLockRequest) (Holder, error) {
	ctx, cancel := context.WithTimeout(ctx, fromMillis(uint64(request.WaitMs))+c.timeout)
	defer cancel()
	response, err := unary(ctx, c, readOnly, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Observe, request)
	entry := response.GetHolder()
	return Holder{entry.GetToken(), string(entry.GetKey()), LeaseID(entry.GetLease()), entry.GetValue()}, err
}
