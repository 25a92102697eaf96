package troupe

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// workerStream is the node's side of the stream of a host or a pool worker.
type workerStream struct {
	caller   string
	hosts    bool
	stream   grpc.ServerStream
	results  chan codes.Code
	drained  atomic.Bool
	leftover atomic.Uint32
	named    atomic.Int32 // leftover messages that have not ended
	end      chan error
}

func serveWorker(method, caller string, stream grpc.ServerStream, streams chan<- *workerStream) error {
	w := &workerStream{
		caller: caller, hosts: method == actorv1.HostService_Host_FullMethodName, stream: stream,
		results: make(chan codes.Code, 9), end: make(chan error, 1),
	}
	go func() {
		for r := new(actorv1.HostRequest); w.hosts && stream.RecvMsg(r) == nil; {
			w.drained.CompareAndSwap(false, r.Drain)
			w.named.Add(int32(len(r.LeftoverMessages) - len(r.EndedMessages)))
			if r.Leftover != nil {
				w.leftover.Store(*r.Leftover)
			}
			for _, result := range r.Results {
				w.results <- codes.Code(result.Turns[0].Code)
			}
		}
		for r := new(messagingv1.WorkRequest); !w.hosts && stream.RecvMsg(r) == nil; {
			w.drained.CompareAndSwap(false, r.Drain)
			for _, result := range r.Results {
				w.results <- codes.Code(result.Code)
			}
		}
	}()
	streams <- w
	select {
	case err := <-w.end:
		return err
	case <-stream.Context().Done():
		return nil
	}
}

func (w *workerStream) open() *workerStream {
	if w.hosts {
		w.stream.SendMsg(&actorv1.HostResponse{Opened: true})
	} else {
		w.stream.SendMsg(&messagingv1.WorkResponse{Opened: true})
	}
	return w
}

func (w *workerStream) assign() {
	if w.hosts {
		(&hostStream{stream: w.stream}).invoke(1, 1, turnOf("block"))
	} else {
		w.stream.SendMsg(&messagingv1.WorkResponse{Tasks: []*messagingv1.PoolTask{{}}})
	}
}

// blockingWorker runs one handler at a time, which blocks like that of a stepper.
type blockingWorker struct {
	*Worker
	stepper
	first *workerStream
}

func startBlockingWorker(t *testing.T, c *Client, hosts bool, streams <-chan *workerStream) blockingWorker {
	s, started := newStepper(t), make(chan *Worker)
	go func() {
		if hosts {
			started <- must(c.HostWith(t.Context(), HostOptions{Concurrency: 1}, s))
			return
		}
		started <- must(c.Work(t.Context(), "p", WorkOptions{}, func(ctx context.Context, _ Task) ([]byte, error) {
			s.blocked <- ctx
			<-s.release
			return nil, nil
		}))
	}()
	first := next(t, streams).open()
	return blockingWorker{next(t, started), s, first}
}

func forBothWorkers(t *testing.T, test func(t *testing.T, hosts bool)) {
	for name, hosts := range map[string]bool{"host": true, "pool": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, hosts)
		})
	}
}

// renew replaces the token, and spares the wait for the client's next look at the file.
func (n *secureNode) renew(c *Client, token string) {
	n.write("token", []byte(token))
	c.credentials.refresh()
}

func TestNewStreamLearnsOfAMessageThatTheOldOneStartsLater(t *testing.T) {
	n := newSecureNode(t)
	c := n.client(t, "")
	w := startBlockingWorker(t, c, true, n.workers)
	n.issue("new")
	successor := next(t, n.workers).open()
	await(t, "the old stream drains", w.first.drained.Load)
	w.first.assign()
	next(t, w.blocked)
	await(t, "the message is named", func() bool { return successor.named.Load() == 1 })
	w.release <- struct{}{}
	await(t, "its end is reported", func() bool { return successor.named.Load() == 0 })
}

func TestWorkerMovesToNewCredentialsWithoutLosingWork(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, hosts bool) {
		n := newSecureNode(t)
		c := n.client(t, "")
		log := captureLog(c)
		w := startBlockingWorker(t, c, hosts, n.workers)
		n.issue("new")
		next(t, n.workers).end <- statusWith(codes.PermissionDenied).Err()
		old, successor := w.first, next(t, n.workers)
		old.assign()
		running := next(t, w.blocked)
		if line := next(t, log); successor.caller != "new" || old.drained.Load() || !strings.Contains(line, "WARN") {
			t.Fatal(successor.caller, old.drained.Load(), line)
		}

		successor.open().assign()
		await(t, "the old stream drains", old.drained.Load)
		await(t, "its handler is leftover", func() bool { return !hosts || successor.leftover.Load() == 1 })
		if running.Err() != nil || len(w.blocked) > 0 {
			t.Fatal(running.Err(), len(w.blocked))
		}
		w.release <- struct{}{}
		if got := next(t, old.results); got != codes.OK {
			t.Fatal(got)
		}
		old.end <- nil
		await(t, "nothing is leftover", func() bool { return successor.leftover.Load() == 0 })
		w.release <- struct{}{}
		if got := next(t, successor.results); got != codes.OK || successor.drained.Load() || len(log) > 0 {
			t.Fatal(got, successor.drained.Load(), len(log))
		}
	})
}

// renewDuringHandler replaces the token of a worker that runs a handler, and waits until its old stream drains. It
// returns the handler's context and the new stream.
func renewDuringHandler(t *testing.T, hosts bool) (blockingWorker, context.Context, *workerStream) {
	t.Helper()
	n := newSecureNode(t)
	c := n.client(t, n.path("token"))
	w := startBlockingWorker(t, c, hosts, n.workers)
	w.first.assign()
	running := next(t, w.blocked)
	n.renew(c, "new")
	successor := next(t, n.workers).open()
	await(t, "the old stream drains", w.first.drained.Load)
	return w, running, successor
}

func TestDrainAndCloseCoverAStreamWithOldCredentials(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, hosts bool) {
		w, running, successor := renewDuringHandler(t, hosts)
		w.task.drain()
		await(t, "the new stream drains", successor.drained.Load)
		successor.end <- nil
		if err := w.Drain(within(t, credentialPoll/4)); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal("it did not wait for the old stream:", err)
		}
		next(t, running.Done())
	})
}

func TestFatalErrorOfTheNewestStreamLetsADrainingOneFinish(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, hosts bool) {
		w, running, successor := renewDuringHandler(t, hosts)
		successor.end <- statusWith(codes.PermissionDenied).Err()
		if sleep(running, credentialPoll/4); running.Err() != nil {
			t.Fatal(context.Cause(running))
		}
		w.release <- struct{}{}
		if got := next(t, w.first.results); got != codes.OK {
			t.Fatal(got)
		}
		w.first.end <- nil
		if err := w.Wait(); !errors.Is(err, ErrDenied) {
			t.Fatal(err)
		}
	})
}

func TestDrainingStreamsAreLimited(t *testing.T) {
	t.Parallel()
	n := newSecureNode(t)
	c := n.client(t, n.path("token"))
	w := startBlockingWorker(t, c, true, n.workers)
	for i := range 4 {
		n.renew(c, fmt.Sprint(i))
		next(t, n.workers).open()
	}
	n.renew(c, "postponed")
	sleep(t.Context(), credentialPoll)
	n.renew(c, "latest")
	w.first.end <- nil
	if got := next(t, n.workers).caller; got != "latest" {
		t.Fatal(got)
	}
}

func TestWorkerThatItsNodeHasDrainedMovesToTheNext(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, hosts bool) {
		streams := make(chan *workerStream, 4)
		node := func(name string) string {
			return fakeNode(t, func(method string, stream grpc.ServerStream) error {
				if strings.HasSuffix(method, "/GetLimits") {
					return errBroken
				}
				return serveWorker(method, name, stream, streams)
			})
		}
		c := clientOf(t, node("a"), node("b"))
		log := captureLog(c)
		w := startBlockingWorker(t, c, hosts, streams)
		w.first.end <- nil
		second := next(t, streams).open()
		second.assign()
		next(t, w.blocked)
		if line := next(t, log); second.caller != "b" || !strings.Contains(line, "level=INFO") {
			t.Fatal(second.caller, line)
		}
	})
}
