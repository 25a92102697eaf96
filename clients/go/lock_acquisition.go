package troupe

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const (
	maxOrphans       = 1024
	orphanRetryPause = 500 * time.Millisecond
)

const placeInUse = "; the lease has a place in the lock's queue already, from another user of the lease or from an " +
	"attempt whose answer was lost; revoke the lease if nobody else uses it"

const placeInDoubt = "; the lease may have a place in the lock's queue until it is revoked"

// acquisition is one stay of a lease in a lock's queue. All its polls have one request ID, by which a node tells its
// entry from that of another user of the same lease. If a node refuses that ID, the token takes over this role.
type acquisition struct {
	lease *Lease
	name  string
	value []byte
	// The lease was granted with its place (joinWithNewLease), so polls only wait.
	ownsLease bool
	// It is nil before the first poll and after the last.
	id *requestID
	// That of its own entry, once a node has reported one.
	token uint64
	// A poll under this ID has been answered, so no delayed one can join the queue again.
	idAnswered bool
	// No poll under this ID has been answered, and one that failed may have joined the queue, or may still do so.
	mayHaveJoined bool
}

// orphanSet has the acquisitions that could not leave their queues. Whoever takes one out is its only user.
type orphanSet struct {
	mutex sync.Mutex
	// Each has the timer of its next attempt to leave, or nil.
	retries map[*acquisition]*time.Timer
}

// add returns false if the set is full. With retry, the orphan soon tries to leave again.
func (s *orphanSet) add(a *acquisition, retry bool) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.retries) >= maxOrphans {
		return false
	}
	if s.retries == nil {
		s.retries = map[*acquisition]*time.Timer{}
	}
	var timer *time.Timer
	if retry {
		timer = time.AfterFunc(orphanRetryPause, func() {
			if s.take(func(orphan *acquisition) bool { return orphan == a }) != nil {
				_ = a.leaveOrOrphan()
			}
		})
	}
	s.retries[a] = timer
	return true
}

// take removes an orphan that matches, and cancels its retry. It returns nil if there is none.
func (s *orphanSet) take(matches func(*acquisition) bool) *acquisition {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for a, timer := range s.retries {
		if matches(a) {
			delete(s.retries, a)
			if timer != nil {
				timer.Stop()
			}
			return a
		}
	}
	return nil
}

// settleOrphans releases what earlier calls have left in a lock's queue, which would look like another user's entry.
func (l *Lease) settleOrphans(ctx context.Context, name string) error {
	place := placeName(name)
	for {
		orphan := l.orphans.take(func(a *acquisition) bool { return placeName(a.name) == place })
		if orphan == nil {
			return nil
		}
		if err := orphan.leave(ctx); err != nil {
			cleanUp(ctx, func() { _ = orphan.leaveOrOrphan() })
			return err
		}
	}
}

func (a *acquisition) releaseID() {
	if a.id != nil {
		a.id.release()
		a.id, a.idAnswered, a.mayHaveJoined = nil, false, false
	}
}

// forget makes the next poll start afresh.
func (a *acquisition) forget() {
	a.releaseID()
	a.token = 0
}

// run waits for the lock, unless wait is 0. After an error, the lease may still be in the queue.
func (a *acquisition) run(ctx context.Context, wait time.Duration) (*Lock, error) {
	for held, shared := a.lease.held, false; ; {
		response, err := a.poll(ctx, wait)
		if err == nil {
			if shared = a.token == 0; shared && wait > 0 {
				err = a.awaitRelease(ctx, response.Entry)
			}
		} else if errors.Is(err, ErrNotFound) && a.token == 0 && wait > 0 {
			// Either the lease has ended, or another of its users has left the place during the poll.
			a.forget()
			_, err = unary(ctx, a.lease.client, readOnly, kvv1.NewLeaseServiceClient, kvv1.LeaseServiceClient.Describe,
				&kvv1.DescribeLeaseRequest{Lease: uint64(a.lease.ID)})
		}
		switch {
		case held.Err() != nil:
			return nil, context.Cause(held)
		case response.GetAcquired() && !shared:
			a.releaseID()
			return a.lease.hold(a.name, response.Entry), nil
		case ctx.Err() != nil:
			failure := interrupted(ctx)
			if shared {
				failure.Message += placeInUse
			}
			return nil, failure
		case err != nil && (wait == 0 || !classify(err).transient):
			return nil, err
		case wait == 0:
			return nil, ErrLocked
		}
		// Near the deadline, a node answers without waiting.
		sleep(ctx, 20*time.Millisecond)
	}
}

// poll joins the queue if need be. If the lease's entry turns out to be another user's, the token is 0 afterwards.
func (a *acquisition) poll(ctx context.Context, wait time.Duration) (*kvv1.AcquireLockResponse, error) {
	if a.token == 0 {
		wait = 0 // The entry that it would wait with may not be its own.
	}
	ctx, cancel := context.WithTimeout(ctx, wait+a.lease.client.timeout)
	defer cancel()
	response, err := a.sendPoll(ctx, wait)
	if err != nil {
		return nil, err
	}
	a.idAnswered, a.mayHaveJoined = true, false
	// Under a new or forgotten ID, a shard reports the acquisition's own entry as an earlier one, but the token tells.
	if token := response.Entry.GetToken(); !response.JoinedEarlier || token == a.token {
		a.token = token
	} else {
		a.forget()
	}
	return response, nil
}

// sendPoll keeps the request ID for later polls, unless a node refuses it.
func (a *acquisition) sendPoll(ctx context.Context, wait time.Duration) (*kvv1.AcquireLockResponse, error) {
	for c := a.lease.client; ; {
		if a.id == nil {
			id := c.ids.take()
			a.id = &id
		}
		request := &kvv1.AcquireLockRequest{
			Name: []byte(a.name), Lease: uint64(a.lease.ID), Value: a.value, WaitMs: millis32(wait),
			RequestId: a.id.forKV(),
		}
		if a.ownsLease {
			request.Token = a.token
		}
		response, err := unary(ctx, c, atLeastOnce, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Acquire, request)
		if err == nil {
			return response, nil
		}
		failure := *classify(err)
		a.mayHaveJoined = !a.idAnswered && (a.mayHaveJoined || failure.OutcomeUnknown || isOutageOrOverload(err))
		if !failure.idInUse {
			failure.OutcomeUnknown = false // Leaving undoes it.
			return nil, &failure
		}
		// Under a new ID, only the token shows whether an entry is the acquisition's own.
		failure.OutcomeUnknown = a.mayHaveJoined && a.token == 0
		resend, err := a.id.checkRefusal(&failure)
		if a.releaseID(); !resend {
			failure = *classify(err)
			failure.Message += placeInDoubt
			failure.transient = false // Further polls could wait behind the acquisition's own entry forever.
			return nil, &failure
		}
	}
}

// awaitRelease reads the other user's entry until it is gone, since each poll would be a write.
func (a *acquisition) awaitRelease(ctx context.Context, entry *kvv1.LockEntry) error {
	for pauses := (retryBackoff{}); a.lease.held.Err() == nil; sleep(ctx, pauses.next(0)) {
		if err := a.lease.settleOrphans(ctx, a.name); err != nil {
			return err
		}
		read, cancel := context.WithTimeout(ctx, a.lease.client.timeout)
		err := a.lease.client.checkEntry(read, entry)
		if cancel(); errors.Is(err, ErrNotFound) {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// leave releases the acquisition's own entry, if it has one, and outlasts outages and overload.
func (a *acquisition) leave(ctx context.Context) error {
	for pauses := (retryBackoff{}); ; sleep(ctx, pauses.next(0)) {
		if err := a.settle(ctx); err == nil {
			a.forget()
			return nil
		} else if ctx.Err() != nil || !isOutageOrOverload(err) {
			return err
		}
	}
}

// leaveOrOrphan keeps trying for as long as the lease lasts, because the entry would too. After a refusal, the
// acquisition becomes an orphan, which the next user of the place settles first.
func (a *acquisition) leaveOrOrphan() error {
	l := a.lease
	err := a.leave(l.held)
	if err == nil || l.held.Err() != nil {
		a.forget()
		return nil
	}
	// Credentials may be renewed, whereas other refusals last.
	if retry := classify(err).Code == codes.Unauthenticated; !l.orphans.add(a, retry) {
		a.forget()
	}
	return err
}

func (a *acquisition) settle(ctx context.Context) (err error) {
	// An unanswered poll could join the queue after the release. Completing it prevents that, and gives the token.
	if a.mayHaveJoined {
		if _, err = a.poll(ctx, 0); errors.Is(err, ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if a.token != 0 {
		_, err = unary(ctx, a.lease.client, readOnly, kvv1.NewLockServiceClient, kvv1.LockServiceClient.Release,
			&kvv1.ReleaseLockRequest{Name: []byte(a.name), Lease: uint64(a.lease.ID), Token: a.token})
	}
	return err
}

// A node may report either after the lease has joined.
func isOutageOrOverload(err error) bool {
	failure := classify(err)
	return failure.transient || failure.Code == codes.ResourceExhausted
}
