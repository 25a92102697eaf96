package troupe

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const (
	minPerSecond        = 0.0001
	maxPerSecond        = 100_000
	maxLimiterNameBytes = 256
)

// Throttle keeps the handlers of all workers that name this limiter to perSecond calls a second, from 0.0001 to 100,000.
// If it returns nil, the handler may go on; it may have slept for up to 100 ms. Otherwise return the error, wrapped or
// not. A queued message then comes again at its booked time, without using up an attempt. An ask cannot wait, and fails
// with codes.ResourceExhausted.
//
// Call it first, because the code before it runs again, and only once in a turn.
func (t *Turn[S]) Throttle(ctx context.Context, limiter string, perSecond float64) error {
	if !(perSecond >= minPerSecond && perSecond <= maxPerSecond) { // This form also refuses NaN.
		return Errorf(codes.InvalidArgument, "Throttle: perSecond is %v; use a number from %v to %d",
			perSecond, minPerSecond, maxPerSecond)
	}
	isControl := func(r rune) bool { return r <= unicode.MaxASCII && unicode.IsControl(r) }
	if limiter == "" || len(limiter) > maxLimiterNameBytes || !utf8.ValidString(limiter) ||
		strings.ContainsFunc(limiter, isControl) {
		return Errorf(codes.InvalidArgument,
			"Throttle: the limiter's name is %.100q; use 1 to %d bytes of UTF-8 without control characters",
			limiter, maxLimiterNameBytes)
	}
	return t.scope.throttle(ctx, limiter, perSecond)
}

func (s *turnScope) throttle(ctx context.Context, limiter string, perSecond float64) error {
	if err := s.requireWorker("Throttle"); err != nil {
		return err
	}
	if s.ended.Load() {
		return Errorf(codes.FailedPrecondition, "the handler has returned, so its Turn cannot throttle")
	}
	// A message has one booking. While it waited for a second limit, it would lose its permit from the first.
	if s.throttled.Swap(true) {
		return Errorf(codes.FailedPrecondition,
			"a turn may call throttle only once, and %q is its second limit; use two steps or two messages", limiter)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	// Like a read, it has no outcome that the caller could be unsure about.
	response, err := unary(ctx, s.run.client, readOnly, newVirtualStub, virtualStub.Throttle,
		&actorv1.ThrottleRequest{Limiter: limiter, PerSecond: perSecond, Booking: s.message.Booking})
	if err != nil {
		s.throttled.Store(false)
		return err
	}
	wait := fromMillis(uint64(response.WaitMs))
	switch {
	case response.Granted:
		if sleep(ctx, wait); ctx.Err() != nil {
			return interrupted(ctx)
		}
		return nil
	case s.message.Booking == nil:
		return Errorf(codes.ResourceExhausted,
			"the rate limit %q is reached, and only a durable actor's queued message can wait; retry in %v", limiter, wait)
	}
	throttled := &throttledError{limiter, wait, response.Booking}
	s.wait.Store(throttled)
	return throttled
}

// checkThrottle ends the turn of a handler that has returned nil although its message has to wait.
func (s *turnScope) checkThrottle() error {
	if s == nil || s.wait.Load() == nil {
		return nil
	}
	return s.wait.Load()
}

// throttledError ends the turn of a message that waits for a rate limit.
type throttledError struct {
	limiter string
	wait    time.Duration
	booking []byte
}

func (e *throttledError) Error() string {
	return fmt.Sprintf(`waiting for the rate limit "%s"`, e.limiter)
}

func (e *throttledError) Unwrap() error { return RetryLater(e.wait, nil) }
