package troupe

import (
	"context"
	"crypto/rand"
	"strconv"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// The limit for the data of a message, a task and a result.
const maxDataBytes = 1 << 20

// Task is a piece of work. It may run more than once, and has the same ID each time.
type Task struct {
	ID   string
	Data []byte
	// Attempt counts from 1.
	Attempt int
	// Traceparent is the W3C trace context, or empty. The handler's context has it too.
	Traceparent string
	// Tracestate is its W3C tracestate, for the receiver's own spans. Calls do not inherit it.
	Tracestate string
}

// TaskResult has what a worker returned, or why the task failed.
type TaskResult struct {
	Data []byte
	Err  error
}

// Submit waits for the results of up to 1,000 tasks, and for a worker if there is none. If the node fails, it submits
// them again to another.
func (c *Client) Submit(ctx context.Context, pool string, tasks ...[]byte) ([]TaskResult, error) {
	request := &messagingv1.SubmitRequest{Pool: pool}
	batch := rand.Text()
	for i, data := range tasks {
		request.Tasks = append(request.Tasks, &messagingv1.PoolTask{Data: data, Id: batch + "-" + strconv.Itoa(i)})
	}
	response, err := unary(ctx, c, atLeastOnce, messagingv1.NewWorkerPoolServiceClient,
		messagingv1.WorkerPoolServiceClient.Submit, request)
	if err != nil {
		return nil, err
	}
	results := make([]TaskResult, len(response.Results))
	for i, result := range response.Results {
		results[i].Data = result.Data
		if result.Code != 0 {
			results[i].Err = &Error{Code: codes.Code(result.Code), Message: result.Error, fromHandler: true,
				hasDetails: result.PublicError != nil, publicMessage: result.GetPublicError()}
		}
	}
	return results, nil
}

// WorkOptions modifies Work.
type WorkOptions struct {
	// Size is the number of tasks that run at once. The default is 1, and the limit 4,096.
	Size uint32
	// BatchSize is the largest number of tasks that a node sends together. The default is Size.
	BatchSize uint32
}

// TaskHandler runs a task. Its context ends when the result is no longer wanted. A task that it fails is not retried.
type TaskHandler func(context.Context, Task) ([]byte, error)

// Work joins a pool, and runs each task in a goroutine of its own.
func (c *Client) Work(ctx context.Context, pool string, options WorkOptions, handler TaskHandler) (*Worker, error) {
	open := &messagingv1.WorkRequest{Open: &messagingv1.WorkRequest_Open{
		Pool: pool, Size: options.Size, BatchSize: options.BatchSize, Client: c.name,
	}}
	// Handlers of earlier links still count against the size.
	slots := make(chan struct{}, max(1, options.Size))
	return c.startWorker(ctx, func(l *link) error {
		stream, err := openDuplex(l, messagingv1.NewWorkerPoolServiceClient(l.node.conn).Work, open)
		if err != nil {
			return err
		}
		defer context.AfterFunc(l.draining, func() { stream.send(&messagingv1.WorkRequest{Drain: true}) })()
		for {
			response, err := stream.recv()
			if err != nil {
				return err
			}
			if response.Opened {
				l.established()
			}
			for _, task := range response.Tasks {
				go func() {
					select {
					case slots <- struct{}{}:
						defer func() { <-slots }()
					case <-l.ctx.Done():
					}
					if l.ctx.Err() == nil {
						c.runTask(l.ctx, pool, handler, task, stream.send)
					}
				}()
			}
		}
	})
}

func (c *Client) runTask(ctx context.Context, pool string, handler TaskHandler, task *messagingv1.PoolTask,
	send func(*messagingv1.WorkRequest)) {
	var data []byte
	protect(ctx, c.logger, codeSite{name: pool}, func() (err error) {
		given := Task{task.Id, task.Data, int(task.Attempt), task.Traceparent, task.Tracestate}
		if data, err = handler(WithTraceparent(ctx, task.Traceparent), given); err == nil && len(data) > maxDataBytes {
			return Errorf(codes.OutOfRange, "the result has %d bytes, and the limit is %d", len(data), maxDataBytes)
		}
		return err
	}, func(f *handlerFailure) {
		result := &messagingv1.TaskResult{Token: task.Token, Data: data}
		if f != nil {
			result = &messagingv1.TaskResult{Token: task.Token, Code: f.code, Error: f.message, PublicError: &f.publicMessage}
		}
		send(&messagingv1.WorkRequest{Results: []*messagingv1.TaskResult{result}})
	})
}
