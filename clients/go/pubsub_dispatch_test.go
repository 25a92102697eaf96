package troupe

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// heldHandlers is a dispatcher whose handlers wait until they are released. It needs a synctest bubble.
type heldHandlers struct {
	t        *testing.T
	unread   chan Delivery
	started  chan string
	releases map[string]chan struct{}
}

// holdHandlers delivers a message for each name, whose first letter is its topic. "gap" is a gap notice.
func holdHandlers(t *testing.T, options SubscribeFuncOptions, data []byte, names ...string) heldHandlers {
	h := heldHandlers{t, make(chan Delivery, len(names)), make(chan string, len(names)), map[string]chan struct{}{}}
	for _, name := range names {
		h.releases[name] = make(chan struct{})
		h.unread <- Delivery{Message: Message{Topic: name[:1], ID: name, Data: data}, Gap: name == "gap"}
	}
	d := &dispatcher{
		ctx: t.Context(), options: options, finished: make(chan struct{}, 1), busy: map[string][]Delivery{},
		handler: func(ctx context.Context, m Delivery) error {
			h.started <- m.ID
			select {
			case <-h.releases[m.ID]:
			case <-ctx.Done():
			}
			return nil
		},
	}
	go d.run(&Stream[Delivery]{task: &task{}, events: h.unread})
	return h
}

func (h heldHandlers) release(name string) heldHandlers {
	close(h.releases[name])
	return h
}

func (h heldHandlers) expectStarts(want ...string) {
	h.t.Helper()
	var got []string
	for synctest.Wait(); len(h.started) > 0; {
		got = append(got, <-h.started)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		h.t.Fatalf("%q have started, want %q", got, want)
	}
}

func TestSubscriptionRunsAsManyHandlersAsItsConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := holdHandlers(t, SubscribeFuncOptions{Concurrency: 2}, nil, "a1", "a2", "a3", "a4")
		h.expectStarts("a1", "a2")
		h.release("a2").expectStarts("a3")
	})
}

func TestOrderedSubscriptionPassesABusyTopicButNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := holdHandlers(t, SubscribeFuncOptions{Concurrency: 2, Ordered: true}, nil, "a1", "a2", "a3", "b1", "gap", "c1")
		h.expectStarts("a1", "b1")
		h.release("b1").expectStarts()
		h.release("a1").expectStarts("a2")
		h.release("a2").expectStarts("a3")
		h.release("a3").expectStarts("gap")
		h.release("gap").expectStarts("c1")
	})
}

func TestOrderedSubscriptionStopsReadingAtItsLimits(t *testing.T) {
	for size, waiting := range map[int]int{0: maxWaitingDeliveries, maxDataBytes: maxWaitingBytes / maxDataBytes} {
		synctest.Test(t, func(t *testing.T) {
			names := append(slices.Repeat([]string{"a2"}, waiting+1), "b1")
			names[0] = "a1"
			h := holdHandlers(t, SubscribeFuncOptions{Concurrency: 2, Ordered: true}, make([]byte, size), names...)
			h.expectStarts("a1")
			h.release("a1").expectStarts("a2", "b1")
		})
	}
}

func TestSubscribeFuncSettlesEachMessageBeforeItHasDrained(t *testing.T) {
	accepted := make(chan map[uint64]bool, 1)
	c := clientOf(t, fakeService(t, messagingv1.PubSubService_Subscribe_FullMethodName,
		func(r *messagingv1.SubscribeRequest, s grpc.ServerStream) error {
			s.SendMsg(&messagingv1.SubscribeResponse{Opened: true, Messages: []*messagingv1.TopicMessage{
				{Id: "fail", AckToken: 1}, {Id: "panic", AckToken: 2}, {Id: "exit", AckToken: 3}, {AckToken: 4},
			}})
			acks := map[uint64]bool{}
			for s.RecvMsg(r) == nil {
				for _, ack := range r.Acks {
					acks[ack.Token] = ack.Error == ""
				}
			}
			accepted <- acks
			return nil
		}))
	c.logger = slog.New(slog.DiscardHandler)
	worker := must(c.SubscribeFunc(t.Context(), "#", SubscribeFuncOptions{Concurrency: 2, Ordered: true},
		func(_ context.Context, m Delivery) error {
			switch m.ID {
			case "fail":
				return errors.New("")
			case "panic":
				panic("thrown")
			case "exit":
				runtime.Goexit()
			}
			return nil
		}))
	if err := worker.Drain(within(t, silenceLimit)); err != nil {
		t.Fatal(err)
	}
	if got := next(t, accepted); !maps.Equal(got, map[uint64]bool{1: false, 2: false, 3: false, 4: true}) {
		t.Fatal(got)
	}
}
