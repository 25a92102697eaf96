package troupe

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

type turnScopeKey struct{}

// turnScope is in a handler's context, and ties the handler's asks to its turn.
type turnScope struct {
	// That of the invocation.
	ctx     context.Context
	run     *invocationRun
	message *actorv1.Invocation_Turn
	ended   atomic.Bool
	// The handler has called Throttle.
	throttled atomic.Bool
	// The message has to wait for its rate limit, even if the handler drops that error.
	wait atomic.Pointer[throttledError]
}

// scopeOf gives nil outside a handler.
func scopeOf(ctx context.Context) *turnScope {
	scope, _ := ctx.Value(turnScopeKey{}).(*turnScope)
	return scope
}

// callers names the actors that wait for the handler's asks, so that nodes find cycles. It gives nothing once the turn
// is over, since the context may outlive it in a goroutine.
func (s *turnScope) callers() []string {
	if s == nil || s.ended.Load() || s.ctx.Err() != nil {
		return nil
	}
	return append(slices.Clip(s.message.Callers), s.run.invocation.Actor)
}

func (s *turnScope) logger() *slog.Logger {
	if s == nil {
		return slog.Default()
	}
	return codeSite{name: s.run.invocation.Actor, method: s.message.Method}.logger(s.run.logger)
}

// requireWorker refuses a Turn that the program has made itself.
func (s *turnScope) requireWorker(feature string) error {
	if s == nil {
		return Errorf(codes.FailedPrecondition, "%s needs the Turn of a worker; in tests, use the package troupetest", feature)
	}
	return nil
}

func (s *turnScope) ask(ctx context.Context, actor, method string, arg, reply any, options []CallOption) error {
	if err := s.requireWorker("Turn.Ask"); err != nil {
		return err
	}
	if s.ended.Load() {
		return Errorf(codes.FailedPrecondition, "the handler has returned, so its Turn cannot ask; use Client.Ask")
	}
	if s.ctx.Err() != nil {
		return interrupted(s.ctx)
	}
	// The caller's context need not descend from the handler's.
	if Traceparent(ctx) == "" {
		ctx = WithTraceparent(ctx, s.message.Traceparent)
	}
	ctx, cancel := context.WithCancel(context.WithValue(ctx, turnScopeKey{}, s))
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	return s.run.client.Ask(ctx, actor, method, arg, reply, options...)
}
