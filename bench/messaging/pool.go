package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
)

const (
	poolQuota = 64 << 20
	// As JSON, each takes 128 bytes with its key, so the large pool is just below its quota.
	largePoolMembers = 520_000
	smallPoolMembers = 8
	membersPerUpdate = 1000
)

// poolLoad reads and increments one counter in random members of an object.
type poolLoad struct {
	pool    troupe.StatePool
	members int
	version atomic.Uint64
}

func memberPath(member int, more ...string) troupe.Path {
	return append(troupe.Path{"users", fmt.Sprintf("u%06d", member)}, more...)
}

func (l *poolLoad) fill(ctx context.Context) error {
	if _, err := l.pool.Create(ctx, map[string]any{}, poolQuota); err != nil {
		return err
	}
	member := map[string]any{"n": 0, "note": strings.Repeat("x", 100)}
	l.version.Store(1)
	for first := 0; first < l.members; first += membersPerUpdate {
		ops := make([]troupe.StateOp, min(membersPerUpdate, l.members-first))
		for i := range ops {
			ops[i] = troupe.SetPath(memberPath(first+i), member)
		}
		if _, err := l.pool.Update(ctx, ops...); err != nil {
			return err
		}
		l.version.Add(1)
	}
	return nil
}

func (l *poolLoad) update(ctx context.Context, _ int) error {
	l.version.Add(1)
	_, err := l.pool.Update(ctx, troupe.AddPath(memberPath(rand.IntN(l.members), "n"), 1))
	return err
}

func (l *poolLoad) read(ctx context.Context, _ int) error {
	path := memberPath(rand.IntN(l.members), "n")
	value, err := l.pool.Get(ctx, path)
	if err == nil && value.JSON == nil {
		err = fmt.Errorf("the pool has no value at %v", path)
	}
	return err
}

// check finds an update that was lost or applied twice.
func (l *poolLoad) check(ctx context.Context) error {
	value, err := l.pool.Get(ctx, memberPath(0))
	if err == nil && value.Version != l.version.Load() {
		err = fmt.Errorf("the pool has version %d instead of %d", value.Version, l.version.Load())
	}
	return err
}

// measurePool puts the small pool first, so each ratio is the cost of a call on the large pool over that on the small.
func measurePool(ctx context.Context, b *bench) error {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return err
	}
	client, err := cluster.connect(cluster.endpoints...)
	if err != nil {
		return err
	}
	names := []string{"small", "large"}
	loads := []*poolLoad{{members: smallPoolMembers}, {members: largePoolMembers}}
	for i, load := range loads {
		load.pool = client.StatePool(names[i])
		if err := load.fill(ctx); err != nil {
			return err
		}
	}
	for _, workload := range []struct {
		name    string
		callers int
		call    func(*poolLoad, context.Context, int) error
	}{
		{"pool_update_1", 1, (*poolLoad).update},
		{"pool_update", callers, (*poolLoad).update},
		{"pool_read_1", 1, (*poolLoad).read},
		{"pool_read", callers, (*poolLoad).read},
	} {
		c := comparison{name: workload.name}
		for i, load := range loads {
			c.sides = append(c.sides, side{name: names[i], servers: cluster.nodes, check: load.check,
				run: func(ctx context.Context, duration time.Duration) (sample, error) {
					return closedLoop(ctx, workload.callers, duration, func(ctx context.Context, caller int) error {
						return workload.call(load, ctx, caller)
					})
				}})
		}
		if err := b.compare(ctx, c); err != nil {
			return err
		}
	}
	return nil
}
