package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const maxScanLength = 100

// mix is a workload. Its shares of operations are percentages.
type mix struct {
	name                       string
	callers                    int
	gets, sets, scans, inserts int
	zipfian                    bool
}

// storeLoad runs mixes against one store, and checks the results.
type storeLoad struct {
	store *store
	// The keys that fill writes. Inserted keys come after them.
	keys     []string
	popular  zipfian
	inserted atomic.Int64
	writes   writeHistory
}

func newStoreLoad(s *store, keys int) *storeLoad {
	l := &storeLoad{store: s, popular: newZipfian(keys)}
	for i := range keys {
		l.keys = append(l.keys, keyOf(i))
	}
	return l
}

func keyOf(index int) string { return fmt.Sprintf("user%012d", index) }

// A value's number has the index of its key in the upper half, so every read can be checked without shared state.
func newNumber(index int) uint64 { return uint64(index)<<32 | uint64(rand.Uint32()) }

func checkValue(index int, value []byte) (number uint64, err error) {
	number, intact := numberOf(value)
	if !intact || number>>32 != uint64(index) {
		return 0, fmt.Errorf("%s has a value that was never written to it", keyOf(index))
	}
	return number, nil
}

func (l *storeLoad) fill(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	if err := forEach(ctx, len(l.keys), l.set); err != nil {
		return err
	}
	return l.checkWrites(ctx)
}

func (l *storeLoad) side(m mix) side {
	run := func(ctx context.Context, duration time.Duration) (sample, error) {
		return closedLoop(ctx, m.callers, duration, func(ctx context.Context, _ int) error { return l.call(ctx, m) })
	}
	return side{name: l.store.name, servers: l.store.servers, run: run, check: l.checkWrites}
}

func (l *storeLoad) call(ctx context.Context, m mix) error {
	index := rand.IntN(len(l.keys))
	if m.zipfian {
		index = l.popular.next()
	}
	switch draw := rand.IntN(100); {
	case draw < m.gets:
		_, err := l.get(ctx, index)
		return err
	case draw < m.gets+m.sets:
		return l.set(ctx, index)
	case draw < m.gets+m.sets+m.scans:
		// A scan ends before the inserted keys, so that it reads the same keys in a fast store as in a slow one.
		return l.scan(ctx, index, min(index+1+rand.IntN(maxScanLength), len(l.keys)))
	default:
		return l.set(ctx, len(l.keys)+int(l.inserted.Add(1))-1)
	}
}

// key saves the formatting, which would take a noticeable part of the fastest store's time.
func (l *storeLoad) key(index int) string {
	if index < len(l.keys) {
		return l.keys[index]
	}
	return keyOf(index)
}

func (l *storeLoad) get(ctx context.Context, index int) (number uint64, err error) {
	value, err := l.store.get(ctx, l.key(index))
	if err != nil {
		return 0, fmt.Errorf("reading %s: %w", l.key(index), err)
	}
	return checkValue(index, value)
}

func (l *storeLoad) set(ctx context.Context, index int) error {
	number, began := newNumber(index), l.writes.now()
	if err := l.store.set(ctx, l.key(index), payload(make([]byte, 0, payloadBytes), number)); err != nil {
		return fmt.Errorf("writing %s: %w", l.key(index), err)
	}
	l.writes.acknowledge(index, number, began)
	return nil
}

func (l *storeLoad) scan(ctx context.Context, begin, end int) error {
	found, err := l.store.scan(ctx, l.key(begin), l.key(end))
	if err != nil {
		return err
	}
	if len(found) != end-begin {
		return fmt.Errorf("the scan from %s has %d keys instead of %d", l.key(begin), len(found), end-begin)
	}
	for i, kv := range found {
		if kv.key != l.key(begin+i) {
			return fmt.Errorf("a scan has %s in place of %s", kv.key, l.key(begin+i))
		}
		if _, err := checkValue(begin+i, kv.value); err != nil {
			return err
		}
	}
	return nil
}

// checkWrites reads back a sample of the keys that were written since the last check.
func (l *storeLoad) checkWrites(ctx context.Context) error {
	written := l.writes.takeSample(4 * callers)
	return forEach(ctx, len(written), func(ctx context.Context, i int) error {
		check := func() error {
			number, err := l.get(ctx, written[i].index)
			if err == nil && !written[i].mayHave(number) {
				err = fmt.Errorf("%s has lost an acknowledged write", l.key(written[i].index))
			}
			return err
		}
		if l.store.staleReads {
			return await(ctx, "the replicas have caught up", l.store.servers, check)
		}
		return check()
	})
}
