package main

import (
	"slices"
	"sync"
	"sync/atomic"
)

// writeHistory knows which values a key may have once all writes have ended. Concurrent writes may take effect in any
// order, so a write is ruled out only by one that began after it was acknowledged.
type writeHistory struct {
	// A logical clock, which counts the acknowledged writes.
	clock atomic.Uint64
	mutex sync.Mutex
	keys  map[int][]acknowledgedWrite
}

type acknowledgedWrite struct{ number, time uint64 }

// writtenKey has the writes of one key that are not ruled out.
type writtenKey struct {
	index  int
	writes []acknowledgedWrite
}

func (k writtenKey) mayHave(number uint64) bool {
	return slices.ContainsFunc(k.writes, func(w acknowledgedWrite) bool { return w.number == number })
}

func (h *writeHistory) now() uint64 { return h.clock.Load() }

// acknowledge takes the time that now returned before the write was sent.
func (h *writeHistory) acknowledge(index int, number, began uint64) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.keys == nil {
		h.keys = map[int][]acknowledgedWrite{}
	}
	concurrent := slices.DeleteFunc(h.keys[index], func(w acknowledgedWrite) bool { return w.time <= began })
	h.keys[index] = append(concurrent, acknowledgedWrite{number, h.clock.Add(1)})
}

// takeSample returns up to limit arbitrary keys, and forgets all. No write may be in flight.
func (h *writeHistory) takeSample(limit int) (sample []writtenKey) {
	for index, writes := range h.keys {
		if len(sample) == limit {
			break
		}
		sample = append(sample, writtenKey{index, writes})
	}
	clear(h.keys)
	return sample
}
