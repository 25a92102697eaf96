package main

import (
	"context"
	"runtime"
)

// batchWriter combines the sets of concurrent callers, as the clients or servers of the other stores do by themselves.
// A batch has all sets that are queued when it begins, so a lone caller never waits for others.
type batchWriter struct {
	queue chan queuedWrite
	write func(context.Context, []keyValue) error
}

type queuedWrite struct {
	keyValue
	done chan error
}

// startBatchWriter calls write for one batch after the other, until ctx ends.
func startBatchWriter(ctx context.Context, write func(context.Context, []keyValue) error) *batchWriter {
	w := &batchWriter{make(chan queuedWrite, callers), write}
	go func() {
		for {
			select {
			case first := <-w.queue:
				w.writeBatch(ctx, first)
			case <-ctx.Done():
				return
			}
		}
	}()
	return w
}

// set returns when the batch with this write has ended.
func (w *batchWriter) set(ctx context.Context, key string, value []byte) error {
	write := queuedWrite{keyValue{key, value}, make(chan error, 1)}
	select {
	case w.queue <- write:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-write.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *batchWriter) writeBatch(ctx context.Context, first queuedWrite) {
	// The callers of the last batch are about to queue their next sets, and would otherwise miss this one.
	runtime.Gosched()
	batch, waiting := []keyValue{first.keyValue}, []chan error{first.done}
	for range len(w.queue) {
		next := <-w.queue
		batch, waiting = append(batch, next.keyValue), append(waiting, next.done)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := w.write(ctx, batch)
	for _, done := range waiting {
		done <- err
	}
}
