package troupe

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	passivationTimeout     = 5 * time.Second
	maxRunningPassivations = 1024
	// An actor's next instance waits this long for the hook of its last one, which may release what both use.
	reactivationDelay = time.Second
)

// passivator runs the passivation hooks of a worker, each in a goroutine of its own.
type passivator struct {
	logger *slog.Logger
	slots  chan struct{}

	mutex sync.Mutex
	// For each actor, a context that ends when its latest hook has returned or is out of time.
	pending map[string]context.Context
}

func newPassivator(logger *slog.Logger) *passivator {
	return &passivator{
		logger: logger, slots: make(chan struct{}, maxRunningPassivations), pending: map[string]context.Context{},
	}
}

func (p *passivator) start(actor string, hook func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), passivationTimeout)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.pending[actor] = ctx
	go func() {
		defer p.forget(actor, ctx)
		defer cancel()
		site := codeSite{name: actor, method: "OnPassivate"}
		select {
		case p.slots <- struct{}{}:
			defer func() { <-p.slots }()
		case <-ctx.Done():
			site.logger(p.logger).Warn("troupe: the hook is skipped, because too many others are running")
			return
		}
		protect(ctx, p.logger, site, func() error {
			if err := hook(ctx); err != nil {
				site.logger(p.logger).Error("troupe: the hook failed", "error", err)
			}
			return nil
		}, func(*handlerFailure) {})
	}()
}

func (p *passivator) forget(actor string, ctx context.Context) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.pending[actor] == ctx {
		delete(p.pending, actor)
	}
}

func (p *passivator) awaitActor(ctx context.Context, actor string) {
	p.mutex.Lock()
	hook := p.pending[actor]
	p.mutex.Unlock()
	if hook != nil {
		ctx, cancel := context.WithTimeout(ctx, reactivationDelay)
		defer cancel()
		awaitEither(ctx, hook)
	}
}

func (p *passivator) awaitAll(ctx context.Context) {
	p.mutex.Lock()
	hooks := slices.Collect(maps.Values(p.pending))
	p.mutex.Unlock()
	for _, hook := range hooks {
		awaitEither(ctx, hook)
	}
}

func awaitEither(a, b context.Context) {
	select {
	case <-a.Done():
	case <-b.Done():
	}
}
