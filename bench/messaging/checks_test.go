package main

// These tests show that a system which loses, repeats or damages something fails its benchmark.

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if (want == "") != (err == nil) || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

// A fault decides what arrives in place of a message.
type fault func(data []byte) [][]byte

func intact(data []byte) [][]byte   { return [][]byte{data} }
func lost([]byte) [][]byte          { return nil }
func repeated(data []byte) [][]byte { return [][]byte{data, data} }
func damaged(data []byte) [][]byte {
	data[payloadBytes-1]++
	return [][]byte{data}
}

// fakeBus applies its fault to the numbers from first to last, for its last subscriber.
type fakeBus struct {
	fault       fault
	first, last uint64
	subscribers []func([]byte)
	nodes       []int
	onGap       func()
}

func (b *fakeBus) subscribe(_ context.Context, node int, _ string, onMessage func([]byte), onGap func()) error {
	b.subscribers, b.nodes, b.onGap = append(b.subscribers, onMessage), append(b.nodes, node), onGap
	return nil
}

func (b *fakeBus) publish(_ context.Context, _ string, data []byte) error {
	for i, deliver := range b.subscribers {
		arriving := intact(data)
		if number, ok := numberOf(data); ok && number >= b.first && number <= b.last && i == len(b.subscribers)-1 {
			arriving = b.fault(bytes.Clone(data))
		}
		for _, message := range arriving {
			deliver(message)
		}
	}
	return nil
}

func (*fakeBus) flush(context.Context) error { return nil }

func openFanout(t *testing.T, b *fakeBus) *fanout {
	t.Helper()
	f, err := newFanout(t.Context(), b, "t", "t", 3, 2*stride)
	if err != nil {
		t.Fatal(err)
	}
	f.lossTimeout = 10 * time.Millisecond
	return f
}

func TestFanoutCountsDeliveriesOnOtherNodes(t *testing.T) {
	b := &fakeBus{fault: intact}
	f := openFanout(t, b)
	for range 2 {
		if s, err := f.run(t.Context(), 0); err != nil || s.operations != 3*stride {
			t.Errorf("got %d deliveries and the error %v", s.operations, err)
		}
	}
	if !slices.Equal(b.nodes, []int{1, 2, 1}) {
		t.Errorf("the subscribers are on the nodes %v", b.nodes)
	}
	b.onGap()
	_, err := f.run(t.Context(), 0)
	expectError(t, err, "1 gap notices")
}

func TestFanoutDetectsFaults(t *testing.T) {
	for want, b := range map[string]*fakeBus{
		"2 are lost and 0 damaged": {fault: lost, first: 5, last: 6},
		"1 are lost and 0 damaged": {fault: lost, first: 4*stride - 1, last: 4 * stride},
		"0 are lost and 1 damaged": {fault: repeated, first: 5, last: 5},
		"1 are lost and 1 damaged": {fault: damaged, first: 5, last: 5},
		// The publisher stops at the end of its window.
		"of 1536 deliveries, 512 are lost": {fault: lost, last: 4 * stride},
	} {
		f := openFanout(t, b)
		expectError(t, f.publishWhile(t.Context(), func() bool { return f.published < 4*stride }), want)
	}
}

// fakeLog applies its fault to the message with the given position.
type fakeLog struct {
	fault          fault
	position, seen int
	mutex          sync.Mutex
	messages       [][]byte
	cursor         int
}

func (l *fakeLog) append(_ context.Context, messages [][]byte) error {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for _, data := range messages {
		if l.seen++; l.seen == l.position {
			l.messages = append(l.messages, l.fault(data)...)
		} else {
			l.messages = append(l.messages, data)
		}
	}
	return nil
}

func (l *fakeLog) consume(_ context.Context, limit int) ([][]byte, error) {
	first := l.cursor
	l.cursor = min(first+limit, len(l.messages))
	return l.messages[first:l.cursor], nil
}

func (l *fakeLog) length(context.Context) (uint64, error) { return uint64(len(l.messages)), nil }

func TestLogLoadDetectsFaults(t *testing.T) {
	for _, c := range []struct {
		log  *fakeLog
		want string
	}{
		{&fakeLog{}, ""},
		{&fakeLog{fault: lost, position: 5}, "out of order"},
		{&fakeLog{fault: repeated, position: 5}, "out of order"},
		{&fakeLog{fault: damaged, position: 5}, "damaged"},
		{&fakeLog{fault: lost, position: 20}, "1 acknowledged messages are missing"},
		{&fakeLog{fault: repeated, position: 20}, "21 messages instead of 20"},
	} {
		load := &logLoad{log: c.log}
		if s, err := load.produce(t.Context(), 2, 10, 0); err != nil || s.operations != 20 {
			t.Fatalf("got %d messages and the error %v", s.operations, err)
		}
		_, err := load.consumeAll(t.Context())
		expectError(t, err, c.want)
	}
}

func TestCounterLoadDetectsAWrongCount(t *testing.T) {
	var counts [callers * countersPerCaller]int
	load := &counterLoad{add: func(_ context.Context, counter, amount int, _ string) (int, error) {
		counts[counter] += amount
		return counts[counter], nil
	}}
	_, err := load.run(t.Context(), 0)
	expectError(t, err, "")
	expectError(t, load.checkAll(t.Context()), "")
	counts[200]++
	expectError(t, load.checkAll(t.Context()), "counter 200 is")
}
