package troupe

import (
	"context"
)

// Worker hosts actors or runs a pool's tasks. It reconnects by itself, and lasts until it is drained or closed, the
// context that started it ends, or it fails for good.
type Worker struct {
	task     *task
	draining context.Context
	drain    context.CancelFunc
}

func (c *Client) startWorker(ctx context.Context, serve func(*Worker, *link) error) (*Worker, error) {
	w := &Worker{}
	w.draining, w.drain = context.WithCancel(context.Background())
	var err error
	w.task, err = c.keepConnected(ctx, func(l *link) error {
		if w.draining.Err() != nil {
			return nil
		}
		err := serve(w, l)
		// The cluster gives the work of a lost link to others, so there is nothing left to drain.
		if w.draining.Err() != nil {
			return nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return w, nil
}

// Wait returns why the worker has ended, which is nil after Drain.
func (w *Worker) Wait() error {
	<-w.task.done
	return w.task.err
}

// Drain takes no new work, and waits for the handlers that are running. If ctx ends first, it closes the worker.
func (w *Worker) Drain(ctx context.Context) error {
	w.drain()
	select {
	case <-w.task.done:
		return w.task.err
	case <-ctx.Done():
		w.Close()
		return interrupted(ctx)
	}
}

// Close disconnects at once and cancels the handlers' contexts. Their work goes to other workers.
func (w *Worker) Close() { w.task.stop() }
