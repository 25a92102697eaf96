package troupe

import (
	"context"
	"math"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// Nodes remember the result of a request ID for only a little longer.
const maxWriteTime = time.Minute

// How long a call may linger after its deadline, to learn its outcome or to clean up.
const deadlineGrace = 50 * time.Millisecond

// A write that is retried this close to its deadline would only replace a refusal with an unknown outcome.
const maxFinalStretch = 500 * time.Millisecond

// retryPolicy says what follows an attempt that may have had an effect.
type retryPolicy int

const (
	readOnly    retryPolicy = iota // retry; there is no outcome to be unsure about
	exactlyOnce                    // retry for up to a minute; the request has an ID or is idempotent
	atLeastOnce                    // retry until the deadline
	atMostOnce                     // give up
)

func (p retryPolicy) limit(deadline time.Time) time.Time {
	if p == exactlyOnce && time.Until(deadline) > maxWriteTime {
		return time.Now().Add(maxWriteTime)
	}
	return deadline
}

// retry runs attempts until one succeeds, one fails for good, or the deadline passes.
func (c *Client) retry(ctx context.Context, policy retryPolicy, attempt func(context.Context, *node) error) error {
	return c.retryVia(ctx, &c.preferred, policy, attempt)
}

// retryVia begins with the node that route names, and moves route past nodes that fail.
func (c *Client) retryVia(ctx context.Context, route *atomic.Int32, policy retryPolicy,
	attempt func(context.Context, *node) error) error {
	ctx, cancel := context.WithDeadline(ctx, policy.limit(c.deadline(ctx)))
	defer cancel()
	return c.retryAfter(ctx, nil, route, policy, attempt)
}

// retryAfter continues a call until the deadline of ctx. failure is that of an earlier attempt, or nil.
func (c *Client) retryAfter(ctx context.Context, failure *Error, route *atomic.Int32, policy retryPolicy,
	attempt func(context.Context, *node) error) error {
	var pauses retryBackoff
	var failedAt string
	deadline, _ := ctx.Deadline()
	lastStart := deadline.Add(-min(time.Until(deadline)/5, maxFinalStretch))
	maybeDone := failure != nil && failure.progress == unanswered && policy != readOnly
	for index, count := route.Load(), 1; !expired(ctx) && c.lifetime.Err() == nil; count++ {
		next := attempt
		if maybeDone && policy == exactlyOnce {
			next = unlessSuspended(attempt)
		}
		used := c.credentials.current.Load()
		err := c.attemptAt(ctx, c.nodes[index], next)
		if err == nil {
			return nil
		}
		latest := c.credentials.reconsider(classify(err), used)
		if latest.progress == answered {
			return latest
		}
		maybeDone = maybeDone || (latest.progress == unanswered && policy != readOnly)
		// An attempt that the deadline cut short says less than the one before it. So does a node that is down, after
		// the refusal of another cluster.
		keepRefusal := c.cluster.isForeign(failedAt) && latest.transient && c.nodes[index].readySocket() == nil
		if failure == nil || !(expired(ctx) || keepRefusal) {
			failure, failedAt = latest, c.nodes[index].endpoint
		}
		if !latest.transient || ctx.Err() == context.Canceled {
			break
		}
		// A short deadline is not the node's fault.
		if !expired(ctx) {
			index = c.moveOn(route, index)
		}
		if maybeDone && policy == atMostOnce {
			break
		}
		if count%len(c.nodes) == 0 {
			sleep(ctx, pauses.next(latest.retryAfter))
		}
		if policy != readOnly && !maybeDone && time.Now().After(lastStart) {
			<-ctx.Done()
		}
	}
	return c.giveUp(ctx, failure, maybeDone)
}

func (c *Client) giveUp(ctx context.Context, failure *Error, maybeDone bool) error {
	if expired(ctx) {
		<-ctx.Done()
	}
	var result Error
	switch {
	case c.lifetime.Err() != nil:
		result = *closedError()
	case failure == nil || ctx.Err() == context.Canceled:
		result = *interrupted(ctx)
	default:
		result = *failure
		result.cause = ctx.Err()
	}
	result.OutcomeUnknown = maybeDone
	if maybeDone { // A node knows only about the attempt that it has refused.
		result.Message = strings.TrimSuffix(result.Message, "; the message was not delivered")
	}
	return &result
}

func (c *Client) attemptAt(ctx context.Context, n *node, attempt func(context.Context, *node) error) error {
	guarded, abandon := context.WithCancel(ctx)
	defer abandon()
	defer n.watchdog(guarded, func() {
		// With one endpoint, a retry would use the same connection until that is closed.
		if len(c.nodes) > 1 {
			abandon()
		}
	}).Stop()
	err := attempt(guarded, n)
	if err != nil && ctx.Err() != context.Canceled && expired(ctx) {
		n.suspect() // The deadline may have been too short for the watchdog.
	}
	if err != nil && guarded.Err() != nil && ctx.Err() == nil && classify(err).transient {
		silence := n.silenceError()
		silence.progress = classify(err).progress
		return silence
	}
	return err
}

// moveOn returns the node after one that failed. Later calls begin there, unless another call has moved on already.
func (c *Client) moveOn(route *atomic.Int32, failed int32) int32 {
	next := (failed + 1) % int32(len(c.nodes))
	route.CompareAndSwap(failed, next)
	return next
}

// unary calls a method of a generated client, such as kvv1.LeaseServiceClient.Grant, with retries.
func unary[Stub, Request, Response any](ctx context.Context, c *Client, policy retryPolicy,
	newStub func(grpc.ClientConnInterface) Stub,
	method func(Stub, context.Context, Request, ...grpc.CallOption) (Response, error), request Request) (Response, error) {
	var response Response
	err := c.retry(ctx, policy, func(ctx context.Context, n *node) (err error) {
		response, err = method(newStub(n.conn), ctx, request)
		return err
	})
	return response, err
}

// outlastOutages repeats an idempotent call until it succeeds or fails for good, or ctx ends.
func outlastOutages[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for pauses := (retryBackoff{}); ; sleep(ctx, pauses.next(0)) {
		if result, err := call(); err == nil || !classify(err).transient || ctx.Err() != nil {
			return result, err
		}
	}
}

// retryBackoff gives pauses that double from 20 ms to 1 s, with jitter.
type retryBackoff struct{ pause time.Duration }

func (b *retryBackoff) next(hint time.Duration) time.Duration {
	b.pause = min(max(2*b.pause, hint, 20*time.Millisecond), time.Second)
	return b.pause/2 + rand.N(b.pause)
}

func sleep(ctx context.Context, duration time.Duration) {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// expired is also true just before the context's timer fires, when gRPC already fails calls.
func expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || (ok && !time.Now().Before(deadline))
}

// wallClock is replaced in tests.
var wallClock = time.Now

// unlessSuspended refuses a retry after the deadline by the wall clock. The monotonic clock stands still while the
// machine is suspended, and meanwhile the nodes forget request IDs. It connects first, because that can take seconds.
func unlessSuspended(attempt func(context.Context, *node) error) func(context.Context, *node) error {
	return func(ctx context.Context, n *node) error {
		if err := n.awaitConnectAttempt(ctx); err != nil {
			return err
		}
		if deadline, ok := ctx.Deadline(); ok && wallClock().After(deadline.Round(0)) {
			late := newError(codes.DeadlineExceeded, "the deadline passed before the write could be retried")
			late.progress = refused
			return late
		}
		return attempt(ctx, n)
	}
}

// millis rounds up, because 0 often means "never" or "default".
func millis(duration time.Duration) uint64 {
	return (uint64(max(duration, 0)) + uint64(time.Millisecond) - 1) / uint64(time.Millisecond)
}

func millis32(duration time.Duration) uint32 { return uint32(min(millis(duration), math.MaxUint32)) }

func fromMillis(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }
