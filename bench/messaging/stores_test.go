package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

// memoryStore is a correct store, whose calls the tests replace with faulty ones.
func memoryStore() *store {
	var mutex sync.Mutex
	values := map[string][]byte{}
	return &store{
		get: func(_ context.Context, key string) ([]byte, error) {
			mutex.Lock()
			defer mutex.Unlock()
			if value, found := values[key]; found {
				return slices.Clone(value), nil
			}
			return nil, errNoSuchKey
		},
		set: func(_ context.Context, key string, value []byte) error {
			mutex.Lock()
			defer mutex.Unlock()
			values[key] = value
			return nil
		},
		scan: func(_ context.Context, from, to string) (found []keyValue, err error) {
			mutex.Lock()
			defer mutex.Unlock()
			for _, key := range slices.Sorted(maps.Keys(values)) {
				if key >= from && key < to {
					found = append(found, keyValue{key, slices.Clone(values[key])})
				}
			}
			return found, nil
		},
	}
}

func filledLoad(t *testing.T) *storeLoad {
	t.Helper()
	load := newStoreLoad(memoryStore(), 20)
	if err := load.fill(t.Context()); err != nil {
		t.Fatal(err)
	}
	return load
}

func TestACorrectStorePassesEveryMix(t *testing.T) {
	load := filledLoad(t)
	for _, m := range mixes {
		if total := m.gets + m.sets + m.scans + m.inserts; total != 100 {
			t.Errorf("the shares of %s add up to %d", m.name, total)
		}
		expectError(t, forEach(t.Context(), 1000, func(ctx context.Context, _ int) error { return load.call(ctx, m) }), "")
		expectError(t, load.checkWrites(t.Context()), "")
	}
	if load.inserted.Load() == 0 {
		t.Error("no key was inserted")
	}
}

func TestALostWriteIsDetected(t *testing.T) {
	for want, m := range map[string]mix{"has lost an acknowledged write": {sets: 100}, "does not exist": {inserts: 100}} {
		load := filledLoad(t)
		load.store.set = func(context.Context, string, []byte) error { return nil }
		expectError(t, load.call(t.Context(), m), "")
		expectError(t, load.checkWrites(t.Context()), want)
	}
}

func TestOnlyAStoreWithStaleReadsMayLag(t *testing.T) {
	for staleReads, want := range map[bool]string{true: "", false: "has lost an acknowledged write"} {
		load := filledLoad(t)
		get := load.store.get
		stale, _ := get(t.Context(), keyOf(3))
		expectError(t, load.set(t.Context(), 3), "")
		load.store.staleReads = staleReads
		load.store.get = func(context.Context, string) ([]byte, error) {
			load.store.get = get
			return stale, nil
		}
		expectError(t, load.checkWrites(t.Context()), want)
	}
}

func TestAWrongValueIsDetected(t *testing.T) {
	for _, value := range [][]byte{payload(nil, newNumber(4)), damaged(payload(nil, newNumber(3)))[0], nil} {
		load := filledLoad(t)
		expectError(t, load.store.set(t.Context(), keyOf(3), value), "")
		_, err := load.get(t.Context(), 3)
		expectError(t, err, "never written to it")
		expectError(t, load.scan(t.Context(), 0, 10), "never written to it")
	}
}

func TestAWrongScanIsDetected(t *testing.T) {
	for want, spoil := range map[string]func([]keyValue) []keyValue{
		"has 2 keys instead of 3": func(found []keyValue) []keyValue { return found[1:] },
		"in place of":             func(found []keyValue) []keyValue { return []keyValue{found[0], found[2], found[1]} },
	} {
		load := filledLoad(t)
		scan := load.store.scan
		load.store.scan = func(ctx context.Context, from, to string) ([]keyValue, error) {
			found, err := scan(ctx, from, to)
			return spoil(found), err
		}
		expectError(t, load.scan(t.Context(), 5, 8), want)
	}
}

func TestEitherOfTwoConcurrentWritesMayRemain(t *testing.T) {
	var history writeHistory
	history.acknowledge(0, 1, history.now())
	began := history.now()
	history.acknowledge(0, 2, began)
	history.acknowledge(0, 3, began)
	key := history.takeSample(1)[0]
	if key.mayHave(1) || !key.mayHave(2) || !key.mayHave(3) {
		t.Errorf("the key may have the writes %v", key.writes)
	}
}

func TestZipfianSharesFallWithTheRank(t *testing.T) {
	const draws = 200_000
	z, counts := newZipfian(10_000), map[int]float64{}
	for range draws {
		counts[z.next()]++
	}
	// The weights of 10,000 keys add up to 10.22. The tolerance is more than seven standard deviations.
	for rank, want := range map[int]float64{1: 0.0978, 2: 0.0492, 10: 0.0100} {
		if share := counts[z.keyOfRank[rank-1]] / draws; share < want-0.005 || share > want+0.005 {
			t.Errorf("rank %d has the share %.4f, want %.4f", rank, share, want)
		}
	}
}

func TestQueuedSetsShareABatchAndItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		outcomes := make(chan error)
		writer := startBatchWriter(t.Context(), func(_ context.Context, batch []keyValue) error {
			sizes = append(sizes, len(batch))
			return <-outcomes
		})
		results := make(chan error, 4)
		for range cap(results) {
			go func() { results <- writer.set(t.Context(), "key", nil) }()
			synctest.Wait()
		}
		if len(results) > 0 {
			t.Error("a set has returned before its batch has ended")
		}
		outcomes <- nil
		expectError(t, <-results, "")
		outcomes <- errors.New("no replica")
		for range 3 {
			expectError(t, <-results, "no replica")
		}
		if !slices.Equal(sizes, []int{1, 3}) {
			t.Errorf("the batches have the sizes %v", sizes)
		}
	})
}

func TestTheOverviewsPartsRunOnlyIfNamed(t *testing.T) {
	byDefault, _ := parseConfig(nil)
	named, err := parseConfig([]string{"--only=stores"})
	if err != nil || !byDefault.wants("topic") || byDefault.wants("stores") || !named.wants("stores") {
		t.Errorf("got the parts %v and the error %v", named.only, err)
	}
}
