package troupe

import (
	"context"
)

// Worker hosts actors, runs a pool's tasks or handles a subscription. It reconnects by itself, and lasts until it is
// drained or closed, the context that started it ends, or it fails for good.
type Worker struct{ task *task }

func (c *Client) startWorker(ctx context.Context, serve func(*link) error) (*Worker, error) {
	t, err := c.keepConnected(ctx, newHandover().follow, serve)
	if err != nil {
		return nil, err
	}
	return &Worker{t}, nil
}

// Wait returns why the worker has ended, which is nil after Drain.
func (w *Worker) Wait() error {
	<-w.task.done
	return w.task.err
}

// Drain takes no new work, and waits for the handlers that are running, and then for passivation hooks. If ctx ends
// first, it closes the worker.
func (w *Worker) Drain(ctx context.Context) error {
	w.task.drain()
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
