package troupe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// tenure is the context of a lease or a lock. It ends unless the cluster confirms the holder within each TTL.
type tenure struct {
	context.Context
	end context.CancelCauseFunc

	// The client's lifetime for a lease, and the lease's tenure for a lock.
	parent    context.Context
	name      string
	ttl       time.Duration
	wallClock func() time.Time
	expiry    atomic.Pointer[time.Time]
}

// confirmation returns when its request was sent. ErrNotFound means that the tenure is over.
type confirmation func(context.Context) (sent time.Time, err error)

func startTenure(parent context.Context, name string, ttl time.Duration, since time.Time,
	confirm confirmation) *tenure {
	t := &tenure{parent: parent, name: name, ttl: ttl, wallClock: wallClock}
	t.Context, t.end = context.WithCancelCause(parent)
	t.extend(since)
	go func() {
		for sleep(t, time.Until(since.Add(ttl/3))); t.Err() == nil; sleep(t, time.Until(since.Add(ttl/3))) {
			var err error
			if since, err = t.await(confirm); err != nil {
				t.lose(err)
			} else {
				t.extend(since)
			}
		}
	}()
	return t
}

// extend leaves a tenth of the TTL, so that the holder gives up before the cluster does.
func (t *tenure) extend(since time.Time) {
	expiry := since.Add(t.ttl - t.ttl/10)
	t.expiry.Store(&expiry)
}

// await outlasts all errors but ErrNotFound, since even an access error may be repaired in time.
func (t *tenure) await(confirm confirmation) (time.Time, error) {
	ctx, cancel := context.WithDeadline(t.Context, *t.expiry.Load())
	defer cancel()
	var earlier error
	for pauses := (retryBackoff{}); ; sleep(ctx, pauses.next(0)) {
		sent, err := confirm(ctx)
		if err == nil || errors.Is(err, ErrNotFound) {
			return sent, err
		}
		// An attempt that the expiry cut short says less than the one before it.
		if ctx.Err() != nil {
			return sent, cmp.Or(earlier, err)
		}
		earlier = err
	}
}

func (t *tenure) lose(why error) { t.end(fmt.Errorf("%w: %s: %v", ErrLeaseLost, t.name, why)) }

// Err looks at both clocks. After a pause of the process, the holder may run before any timer does, and the monotonic
// clock stands still while the machine is suspended.
func (t *tenure) Err() error {
	if t.parent.Err() != nil {
		t.end(context.Cause(t.parent))
	} else if expiry := *t.expiry.Load(); time.Now().After(expiry) || t.wallClock().After(expiry.Round(0)) {
		t.lose(errors.New("it was not renewed in time"))
	}
	return t.Context.Err()
}
