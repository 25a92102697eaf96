package troupe

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

func TestInvocationStopsAfterPassivate(t *testing.T) {
	c, streams := fakeHost(t)
	s := newStepper(t)
	Handle(s.ActorType, "leave", func(_ context.Context, turn *Turn[int], _ None) (None, error) {
		turn.Passivate()
		return None{}, nil
	})
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("leave"), turnOf("quick"))
	got := next(t, h.results)
	for got.More {
		got = next(t, h.results)
	}
	if len(got.Turns) != 1 || !got.Turns[0].Passivate {
		t.Fatal(got)
	}
}

func TestPassivationWaitsForTheHandlerAndBlocksNobody(t *testing.T) {
	c, streams := fakeHost(t)
	s, passivated := newStepper(t), make(chan int, 9)
	s.OnPassivate = func(_ context.Context, _ string, turns *int) error {
		passivated <- *turns
		<-t.Context().Done()
		return nil
	}
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("block"))
	ctx := next(t, s.blocked)
	h.stream.SendMsg(&actorv1.HostResponse{Passivated: []uint64{1}})
	next(t, ctx.Done())
	h.invoke(2, 2, turnOf("quick"))
	if next(t, h.results); len(passivated) > 0 {
		t.Fatal("the hook runs beside the handler")
	}
	s.release <- struct{}{}
	if turns, got := next(t, passivated), next(t, h.results); turns != 1 || got.Id != 1 {
		t.Fatal(turns, got)
	}
	h.invoke(3, 1, turnOf("quick"))
	if got := next(t, h.results); got.Turns[0].ReplyJson != "1" {
		t.Fatal(got)
	}
}

func TestOnlyUnexpectedErrorsAreLogged(t *testing.T) {
	c, streams := fakeHost(t)
	log, s := captureLog(c), newStepper(t)
	s.add("refuse", func(context.Context) error { return Errorf(codes.NotFound, "no such item") })
	s.add("later", func(context.Context) error { return RetryLater(0, errors.New("down")) })
	s.add("break", func(context.Context) error { return errors.New("bad row") })
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	for _, method := range []string{"refuse", "later", "break"} {
		h.invoke(1, 1, turnOf(method))
		next(t, h.results)
	}
	if line := next(t, log); !strings.Contains(line, `in=a:1 method=break error="bad row"`) {
		t.Error(line)
	}
}

func TestFailuresThatOnlyLookIntendedAreLogged(t *testing.T) {
	c, streams := fakeHost(t)
	log, s := captureLog(c), newStepper(t)
	s.add("cancel", func(context.Context) error { return context.Canceled })
	Handle(s.ActorType, "replied", func(context.Context, *Turn[int], Outcome[None, int]) (None, error) {
		return None{}, nil
	})
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	for method, want := range map[string]string{"cancel": "context canceled", "replied": "does not fit"} {
		h.invoke(1, 1, &actorv1.Invocation_Turn{Method: method, Json: `{"reply":"text"}`})
		next(t, h.results)
		if line := next(t, log); !strings.Contains(line, "method="+method) || !strings.Contains(line, want) {
			t.Error(line)
		}
	}
}

func TestEffectsOfGoroutinesCountUntilTheHandlerReturns(t *testing.T) {
	const goroutines, sendsOfEach = 8, 500
	c, streams := fakeHost(t)
	log, actorType, turns := captureLog(c), &ActorType[int]{Name: "a", Durable: true}, make(chan *Turn[int], 1)
	Handle(actorType, "m", func(_ context.Context, turn *Turn[int], _ None) (None, error) {
		var group sync.WaitGroup
		for range goroutines {
			group.Go(func() {
				for range sendsOfEach {
					turn.Send("a:2", "m", nil)
				}
			})
		}
		group.Wait()
		turns <- turn
		return None{}, nil
	})
	must(c.Host(t.Context(), actorType))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("m"))
	if got := len(next(t, h.results).Turns[0].Sends); got != goroutines*sendsOfEach {
		t.Error(got)
	}
	turn := next(t, turns)
	for name, effect := range map[string]func(){
		"Send":           func() { turn.Send("a:2", "m", nil) },
		"Request":        func() { turn.Request("a:2", "m", nil, "m", nil) },
		"Tell":           func() { turn.Tell("a:2", "m", nil) },
		"RemindAt":       func() { turn.RemindAt("r", turn.Now, "m", nil) },
		"RemindEvery":    func() { turn.RemindEvery("r", time.Second, "m", nil) },
		"RemindCron":     func() { turn.RemindCron("r", "@daily", "", "m", nil) },
		"CancelReminder": func() { turn.CancelReminder("r") },
		"DeleteState":    turn.DeleteState,
		"Passivate":      turn.Passivate,
	} {
		effect()
		if line := next(t, log); !strings.Contains(line, name+" was called too late") || !strings.Contains(line, "in=a:1") {
			t.Error(line)
		}
	}
}

func TestPassivationDoesNotGetTheStateOfAnAbandonedTurn(t *testing.T) {
	c, streams := fakeHost(t)
	started, passivated := make(chan None, 1), make(chan int, 1)
	actorType := &ActorType[int]{Name: "a", Durable: true}
	actorType.OnPassivate = func(_ context.Context, _ string, state *int) error { passivated <- *state; return nil }
	Handle(actorType, "m", func(ctx context.Context, turn *Turn[int], _ None) (None, error) {
		started <- None{}
		<-ctx.Done()
		*turn.State++
		return None{}, nil
	})
	must(c.Host(t.Context(), actorType))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("m"))
	next(t, started)
	h.stream.SendMsg(&actorv1.HostResponse{Passivated: []uint64{1}})
	if state := next(t, passivated); state != 0 {
		t.Error(state)
	}
}

func TestInvocationStopsAfterDeleteActor(t *testing.T) {
	c, streams := fakeHost(t)
	s := newStepper(t)
	s.Durable = true
	Handle(s.ActorType, "delete", func(_ context.Context, turn *Turn[int], _ None) (None, error) {
		turn.DeleteActor()
		return None{}, nil
	})
	must(c.Host(t.Context(), s))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("delete"), turnOf("quick"))
	if got := h.wholeResult(t); len(got.Turns) != 1 || !got.Turns[0].DeletesActor {
		t.Fatal(got)
	}
}

func TestInvalidEffectOnACopyFailsTheTurn(t *testing.T) {
	c, streams := fakeHost(t)
	actorType := &ActorType[int]{Name: "a", Durable: true}
	Handle(actorType, "m", func(_ context.Context, turn *Turn[int], _ None) (None, error) {
		own := *turn
		own.Send("a:2", "m", make(chan int))
		return None{}, nil
	})
	must(c.Host(t.Context(), actorType))
	h := next(t, streams)
	h.invoke(1, 1, turnOf("m"))
	if got := next(t, h.results).Turns[0]; got.Code == 0 {
		t.Fatal(got)
	}
}
