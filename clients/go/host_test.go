package troupe

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// hostStream is the node's side of a worker's stream.
type hostStream struct {
	first     *actorv1.HostRequest
	stream    grpc.ServerStream
	results   chan *actorv1.InvocationResult
	leftovers chan uint32
	end       chan error
}

// fakeHost returns a client, and the streams that its workers open.
func fakeHost(t *testing.T) (*Client, <-chan *hostStream) {
	streams := make(chan *hostStream, 4)
	return clientOf(t, fakeService(t, actorv1.HostService_Host_FullMethodName,
		func(first *actorv1.HostRequest, stream grpc.ServerStream) error {
			h := &hostStream{first, stream, make(chan *actorv1.InvocationResult, 9), make(chan uint32, 9), make(chan error)}
			stream.SendMsg(&actorv1.HostResponse{Opened: true})
			streams <- h
			go func() {
				for r := new(actorv1.HostRequest); stream.RecvMsg(r) == nil; r = new(actorv1.HostRequest) {
					for _, result := range r.Results {
						h.results <- result
					}
					if r.Leftover != nil {
						h.leftovers <- *r.Leftover
					}
				}
			}()
			select {
			case err := <-h.end:
				return err
			case <-stream.Context().Done():
				return nil
			}
		})), streams
}

func (h *hostStream) invoke(id, instance uint64, turns ...*actorv1.Invocation_Turn) {
	h.stream.SendMsg(&actorv1.HostResponse{Invocations: []*actorv1.Invocation{
		{Id: id, Instance: instance, Actor: fmt.Sprint("a:", instance), Turns: turns},
	}})
}

// wholeResult joins an invocation's last result with the early ones, which a stall of the machine may cause.
func (h *hostStream) wholeResult(t *testing.T) *actorv1.InvocationResult {
	var turns []*turnResult
	for {
		result := next(t, h.results)
		if turns = append(turns, result.Turns...); !result.More {
			result.Turns = turns
			return result
		}
	}
}

func turnOf(method string, callers ...string) *actorv1.Invocation_Turn {
	return &actorv1.Invocation_Turn{Method: method, MessageId: "id", Callers: callers}
}

// stepper's methods count the turns of their object. "block" reports its context, and ignores it until release.
type stepper struct {
	*ActorType[int]
	blocked chan context.Context
	release chan struct{}
}

func newStepper(t *testing.T) stepper {
	s := stepper{&ActorType[int]{Name: "a"}, make(chan context.Context, 9), make(chan struct{})}
	t.Cleanup(func() { close(s.release) })
	s.add("quick", func(context.Context) error { return nil })
	s.add("block", func(ctx context.Context) error {
		s.blocked <- ctx
		<-s.release
		return nil
	})
	return s
}

func (s stepper) add(method string, run func(context.Context) error) {
	Handle(s.ActorType, method, func(ctx context.Context, turn *Turn[int], _ None) (int, error) {
		*turn.State++
		return *turn.State, run(ctx)
	})
}

func TestFinishedTurnsDoNotWaitForASlowOne(t *testing.T) {
	c, streams := fakeHost(t)
	s := newStepper(t)
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	var early *actorv1.InvocationResult
	for len(early.GetTurns()) == 0 || !early.More {
		// A machine that stalls in the first turn rightly starts no second one.
		if !early.GetMore() {
			h.invoke(1, 1, turnOf("quick"), turnOf("block"), turnOf("quick"))
		}
		early = next(t, h.results)
	}
	s.release <- struct{}{}
	if got := next(t, h.results); len(early.Turns) != 1 || got.More || len(got.Turns) != 1 {
		t.Fatal(early, got)
	}
}

func TestNodeLearnsThatTheFirstOfSeveralTurnsIsSlow(t *testing.T) {
	c, streams := fakeHost(t)
	must(c.Host(t.Context(), newStepper(t)))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("block"), turnOf("quick"))
	if got := next(t, h.results); !got.More || len(got.Turns) != 0 {
		t.Fatal(got)
	}
}

func TestAbandonedHandlerIsCancelledAndKeepsItsSlot(t *testing.T) {
	c, streams := fakeHost(t)
	s := newStepper(t)
	must(c.HostWith(t.Context(), HostOptions{Concurrency: 1}, s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("block"), turnOf("quick"))
	ctx := next(t, s.blocked)
	if deadline, limited := ctx.Deadline(); !limited || time.Until(deadline) > defaultTurnTimeout+turnDeadlineMargin {
		t.Error("calls of a handler inherit its time limit")
	}
	if got := next(t, h.results); !got.More {
		t.Fatal("the report of the slow turn:", got)
	}
	h.invoke(2, 2, turnOf("quick"))
	h.stream.SendMsg(&actorv1.HostResponse{Passivated: []uint64{1, 2}})
	next(t, ctx.Done())
	if got := next(t, h.results); got.Id != 2 || codes.Code(got.Turns[0].Code) != codes.Canceled {
		t.Fatal("a waiting invocation:", got)
	}
	h.invoke(3, 1, turnOf("quick"))
	h.invoke(4, 4, turnOf("quick", "b:1"))
	if got := next(t, h.results); got.Id != 4 {
		t.Fatal("only an invocation with callers runs at once:", got)
	}
	s.release <- struct{}{}
	for range 2 {
		if got := next(t, h.results); len(got.Turns) != 1 || got.Turns[0].ReplyJson != "1" {
			t.Error("each has an object of its own:", got)
		}
	}
}

func TestQueuedInvocationStartsWhileAllHandlersWaitInAsks(t *testing.T) {
	silent := clientOf(t, fakeService(t, actorv1.ActorService_Ask_FullMethodName,
		func(_ *actorv1.Call, stream grpc.ServerStream) error {
			<-stream.Context().Done()
			return nil
		}))
	c, streams := fakeHost(t)
	s := newStepper(t)
	must(c.HostWith(t.Context(), HostOptions{Concurrency: 1}, s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("block"))
	ctx := next(t, s.blocked)
	h.invoke(2, 2, turnOf("quick"))
	go silent.Ask(ctx, "a:2", "quick", nil, nil)
	if got := next(t, h.results); got.Id != 2 || got.Turns[0].ReplyJson != "1" {
		t.Fatal(got)
	}
}

func TestHandlersOfALostStreamAreReportedAsLeftover(t *testing.T) {
	c, streams := fakeHost(t)
	log, s := captureLog(c), newStepper(t)
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("block"))
	ctx := next(t, s.blocked)
	h.end <- errBroken
	next(t, ctx.Done())
	if h = next(t, streams); h.first.GetLeftover() != 1 {
		t.Fatal(h.first)
	}
	s.release <- struct{}{}
	if got := next(t, h.leftovers); got != 0 {
		t.Error(got)
	}
	lost, back := next(t, log), next(t, log)
	if !strings.Contains(lost, "lost") || !strings.Contains(back, "reconnected") {
		t.Error(lost, back)
	}
}

var abruptEnds = map[string]func() error{
	"panic":     func() error { panic("oops") },
	"Goexit":    func() error { runtime.Goexit(); return nil },
	"nil error": func() error { return (*Error)(nil) },
}

func TestAbruptEndFailsOnlyItsTurn(t *testing.T) {
	c, streams := fakeHost(t)
	log, s := captureLog(c), newStepper(t)
	for name, end := range abruptEnds {
		s.add(name, func(context.Context) error { return end() })
	}
	must(c.HostWith(t.Context(), HostOptions{Concurrency: 1}, s))
	h := next(t, streams)
	for name := range abruptEnds {
		h.invoke(1, 1, turnOf(name), turnOf("quick"))
		if got := h.wholeResult(t); len(got.Turns) != 1 || codes.Code(got.Turns[0].Code) != codes.Internal {
			t.Error(name, got)
		}
		if line := next(t, log); !strings.Contains(line, "goroutine") || !strings.Contains(line, "a:1") {
			t.Error(name, line)
		}
	}
}

func TestAbruptEndFailsOnlyItsTask(t *testing.T) {
	results := make(chan *messagingv1.TaskResult, len(abruptEnds))
	c := clientOf(t, fakeService(t, messagingv1.WorkerPoolService_Work_FullMethodName,
		func(_ *messagingv1.WorkRequest, stream grpc.ServerStream) error {
			response := &messagingv1.WorkResponse{Opened: true}
			for name := range abruptEnds {
				response.Tasks = append(response.Tasks, &messagingv1.PoolTask{Id: name})
			}
			stream.SendMsg(response)
			for r := new(messagingv1.WorkRequest); stream.RecvMsg(r) == nil; r = new(messagingv1.WorkRequest) {
				for _, result := range r.Results {
					results <- result
				}
			}
			return nil
		}))
	log := captureLog(c)
	must(c.Work(t.Context(), "p", WorkOptions{}, func(_ context.Context, task Task) ([]byte, error) {
		return nil, abruptEnds[task.ID]()
	}))
	for range abruptEnds {
		if got := next(t, results); codes.Code(got.Code) != codes.Internal || !strings.Contains(next(t, log), "goroutine") {
			t.Error(got)
		}
	}
}

func TestRetryLaterCarriesItsDelay(t *testing.T) {
	for delay, want := range map[time.Duration]uint32{0: 1, 2 * time.Second: 2000, 48 * time.Hour: 3600000} {
		s := newStepper(t)
		s.add("later", func(context.Context) error {
			return fmt.Errorf("paying: %w", RetryLater(delay, Errorf(codes.NotFound, "no bank")))
		})
		got := invoke(s.newInstance(), "", "later {}").Turns[0]
		if codes.Code(got.Code) != codes.Unavailable || got.RetryAfterMs != want ||
			!strings.Contains(got.Error, "no bank") {
			t.Error(got)
		}
	}
}

func TestAsksCarryTheirCallersWhileTheTurnLasts(t *testing.T) {
	calls := make(chan []string, 9)
	other := clientOf(t, fakeService(t, actorv1.ActorService_Ask_FullMethodName,
		func(call *actorv1.Call, _ grpc.ServerStream) error {
			calls <- call.Callers
			return statusWith(codes.FailedPrecondition,
				&actorv1.CallError{Reason: actorv1.CallError_CALL_CYCLE, Delivery: actorv1.CallError_NOT_DELIVERED}).Err()
		}))
	c, streams := fakeHost(t)
	s := newStepper(t)
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("block", "b:1"))
	ctx := context.WithoutCancel(next(t, s.blocked))
	err := other.Ask(ctx, "b:1", "m", nil, nil)
	if got := next(t, calls); !slices.Equal(got, []string{"b:1", "a:1"}) || !errors.Is(err, ErrConditionFailed) {
		t.Error(got, err)
	}
	s.release <- struct{}{}
	next(t, h.results)
	other.Ask(ctx, "b:1", "m", nil, nil)
	if got := next(t, calls); len(got) > 0 {
		t.Error(got)
	}
}

func TestOptionsAreDeclared(t *testing.T) {
	c, streams := fakeHost(t)
	must(c.Host(t.Context(), &ActorType[int]{Name: "a", TurnTimeout: time.Hour, Retry: RetryPolicy{
		MaxAttempts: 7, MaxDuration: time.Minute, InitialBackoff: time.Second, Multiplier: 1.5, MaxBackoff: 2 * time.Second,
	}}))
	open := next(t, streams).first.Open
	want := &actorv1.HostRequest_Type{Name: "a", TurnTimeoutMs: 3600000, Retry: &actorv1.RetryPolicy{
		MaxAttempts: 7, MaxDurationMs: 60000, InitialBackoffMs: 1000, BackoffMultiplier: 1.5, MaxBackoffMs: 2000,
	}}
	if !proto.Equal(open.Types[0], want) || open.Concurrency != 1024 ||
		!strings.HasSuffix(open.Client, fmt.Sprint(":", os.Getpid())) {
		t.Error(open)
	}
}

func TestBadOptionsAreRefused(t *testing.T) {
	c, _ := fakeHost(t)
	for option, bad := range map[string]*ActorType[int]{
		"TurnTimeout":    {TurnTimeout: 2 * time.Hour},
		"MaxAttempts":    {Retry: RetryPolicy{MaxAttempts: -1}},
		"MaxDuration":    {Retry: RetryPolicy{MaxDuration: -1}},
		"InitialBackoff": {Retry: RetryPolicy{InitialBackoff: 2 * time.Hour}},
		"MaxBackoff":     {Retry: RetryPolicy{InitialBackoff: time.Minute, MaxBackoff: time.Second}},
		"Multiplier":     {Retry: RetryPolicy{Multiplier: math.NaN()}},
		"Concurrency":    nil,
	} {
		var err error
		if bad != nil {
			_, err = c.Host(t.Context(), bad)
		} else {
			_, err = c.HostWith(t.Context(), HostOptions{Concurrency: 16385})
		}
		if !errors.Is(err, ErrInvalidArgument) || !strings.Contains(err.Error(), option) {
			t.Fatal(option, err)
		}
	}
}
