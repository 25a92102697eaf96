package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

type counter struct {
	Count int64 `json:"count"`
}

func (c *counter) add(n int64) int64 {
	c.Count += n
	return c.Count
}

// labelled is the state in the next version of the application.
type labelled struct {
	counter
	Label string `json:"label,omitempty"`
}

// order is the argument of the methods that send a message or set a reminder.
type order struct {
	To, Method     string
	At, Cron, Zone string
	Ms, N, Times   int64
	Arg, Context   json.RawMessage
	Repeat, Fail   bool
	IdempotencyKey string `json:"idempotency_key"`
	TimeoutMs      *int64 `json:"timeout_ms"`
}

type launch struct {
	Type, Run string
	Input     json.RawMessage
}

type mail struct{ To string }

// UnmarshalJSON refuses the fields of later versions, which encoding/json would drop.
func (m *mail) UnmarshalJSON(text []byte) error {
	type fields mail
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	return decoder.Decode((*fields)(m))
}

type extendedMail struct {
	To     string
	Urgent bool
}

type outcome = troupe.Outcome[json.RawMessage, json.RawMessage]

func (o order) argument() any {
	if o.Arg != nil {
		return o.Arg
	}
	return o.N
}

func counterType[S any, Counting interface {
	*S
	add(int64) int64
}](d *driver, client *troupe.Client, c command) *troupe.ActorType[S] {
	add := func(t *troupe.Turn[S], n int64) int64 { return Counting(t.State).add(n) }
	t := &troupe.ActorType[S]{
		Name: c.Type, Durable: c.Durable, SchemaVersion: c.SchemaVersion, TurnTimeout: millis(c.TurnTimeoutMs),
		InboxCapacity: c.InboxCapacity,
		Retry:         c.retryPolicy(),
	}
	troupe.Handle(t, "add", func(_ context.Context, t *troupe.Turn[S], n int64) (int64, error) {
		if c.Stall {
			d.emit(c, object{"stalled": true})
			select {}
		}
		return add(t, n), nil
	})
	troupe.Handle(t, "get", func(_ context.Context, t *troupe.Turn[S], _ troupe.None) (int64, error) {
		return add(t, 0), nil
	}, troupe.ReadOnly)
	troupe.Handle(t, "fail", func(_ context.Context, t *troupe.Turn[S], n int64) (troupe.None, error) {
		add(t, n)
		return troupe.None{}, errRefused
	})
	troupe.Handle(t, "forward", func(_ context.Context, t *troupe.Turn[S], o order) (troupe.None, error) {
		t.Send(o.To, cmp.Or(o.Method, "add"), o.argument())
		return troupe.None{}, nil
	})
	troupe.Handle(t, "launch", func(_ context.Context, t *troupe.Turn[S], l launch) (troupe.None, error) {
		scriptedWorkflow(l.Type).StartFrom(t, l.Run, l.Input)
		return troupe.None{}, nil
	})
	troupe.Handle(t, "remind", func(_ context.Context, t *troupe.Turn[S], o order) (troupe.None, error) {
		return troupe.None{}, remind(t, o)
	})
	if !c.Extended {
		troupe.Handle(t, "mail", func(_ context.Context, t *troupe.Turn[S], _ mail) (int64, error) { return add(t, 1), nil })
	}
	troupe.Handle(t, "tick", func(_ context.Context, t *troupe.Turn[S], n int64) (troupe.None, error) {
		add(t, n)
		return troupe.None{}, nil
	}, troupe.Internal)
	troupe.Handle(t, "exchange", func(_ context.Context, _ *troupe.Turn[S], v values) (values, error) {
		d.emit(c, v.summary())
		return ownValues, nil
	})
	troupe.Handle(t, "spoil", func(_ context.Context, _ *troupe.Turn[S], size int) (any, error) {
		if d.emit(c, object{"step": "spoiled"}); size == 0 {
			return math.NaN(), nil
		}
		return strings.Repeat("x", size), nil
	})
	troupe.Handle(t, "clear", func(_ context.Context, t *troupe.Turn[S], _ troupe.None) (troupe.None, error) {
		t.DeleteState()
		return troupe.None{}, nil
	})
	troupe.Handle(t, "destroy", func(_ context.Context, t *troupe.Turn[S], o order) (int64, error) {
		if o.To != "" {
			t.Send(o.To, "add", o.N)
		}
		if t.DeleteActor(); o.Fail {
			return 0, errRefused
		}
		return add(t, 0), nil
	})
	troupe.Handle(t, "request", func(_ context.Context, t *troupe.Turn[S], o order) (troupe.None, error) {
		for range cmp.Or(o.Times, 1) {
			if o.TimeoutMs != nil {
				t.RequestWithin(millis(*o.TimeoutMs), o.To, o.Method, optional(o.Arg), "replied", optional(o.Context))
			} else {
				t.Request(o.To, o.Method, optional(o.Arg), "replied", optional(o.Context))
			}
		}
		return troupe.None{}, nil
	})
	troupe.Handle(t, "replied", func(_ context.Context, t *troupe.Turn[S], o outcome) (troupe.None, error) {
		event := object{"step": "replied", "sender": t.Sender, "context": o.Context, "timed_out": o.TimedOut()}
		if o.Err != nil {
			event["failure"] = describe(o.Err)
		} else {
			event["reply"] = o.Reply
		}
		d.emit(c, event)
		add(t, 1)
		return troupe.None{}, nil
	}, troupe.Internal)
	troupe.Handle(t, "notify", func(_ context.Context, t *troupe.Turn[S], o order) (troupe.None, error) {
		if t.Tell(o.To, "add", o.N); o.Fail {
			return troupe.None{}, errRefused
		}
		return troupe.None{}, nil
	})
	troupe.Handle(t, "relay", func(ctx context.Context, t *troupe.Turn[S], o order) (reply json.RawMessage, err error) {
		err = t.Ask(ctx, o.To, o.Method, optional(o.Arg), &reply, troupe.WithIdempotencyKey(o.IdempotencyKey))
		if err != nil {
			d.emit(c, object{"step": "ask_failed", "failure": describe(err)})
		}
		return reply, err
	})
	troupe.Handle(t, "passivate", func(_ context.Context, t *troupe.Turn[S], _ troupe.None) (int64, error) {
		t.Passivate()
		return add(t, 0), nil
	})
	troupe.Handle(t, "run", func(ctx context.Context, t *troupe.Turn[S], s script) (int64, error) {
		emit := func(event object) {
			event["tag"] = s.Tag
			d.emit(c, event)
		}
		if err := throttle(ctx, t, s.Throttle, c.PerSecond); err != nil {
			return 0, err
		}
		emit(startedEvent(t, s.Tag))
		if err := s.run(ctx, client, emit); err != nil {
			return 0, err
		}
		return add(t, s.N), nil
	})
	if c.Hooks {
		addHooks(t, func(step, actor string) { d.emit(c, object{"step": step, "actor": actor}) })
	}
	return t
}

func remind[S any](t *troupe.Turn[S], o order) error {
	switch method := cmp.Or(o.Method, "tick"); {
	case o.Cron != "":
		t.RemindCron("r", o.Cron, o.Zone, method, o.argument())
	case o.At != "":
		zone, err := time.LoadLocation(o.Zone)
		if err != nil {
			return err
		}
		at, err := time.ParseInLocation("2006-01-02T15:04:05", o.At, zone)
		if err != nil {
			return err
		}
		t.RemindAt("r", at, method, o.argument())
	case o.Repeat:
		t.RemindEvery("r", millis(o.Ms), method, o.argument())
	default:
		t.RemindAt("r", t.Now.Add(millis(o.Ms)), method, o.argument())
	}
	return nil
}

func addHooks[S any](t *troupe.ActorType[S], emit func(step, actor string)) {
	t.OnActivate = func(_ context.Context, actor string, _ *S) error {
		if emit("activated", actor); actor == t.Name+":broken" {
			return errRefused
		}
		return nil
	}
	t.OnPassivate = func(_ context.Context, actor string, _ *S) error {
		emit("passivated", actor)
		return nil
	}
}

func labelledType(d *driver, client *troupe.Client, c command) *troupe.ActorType[labelled] {
	t := counterType[labelled](d, client, c)
	troupe.Handle(t, "label", func(_ context.Context, t *troupe.Turn[labelled], label string) (previous string, _ error) {
		previous, t.State.Label = t.State.Label, label
		return previous, nil
	})
	troupe.Handle(t, "mail", func(_ context.Context, t *troupe.Turn[labelled], m extendedMail) (int64, error) {
		if m.Urgent {
			return t.State.add(10), nil
		}
		return t.State.add(1), nil
	})
	return t
}

// script is the argument of run.
type script struct {
	Tag, Crash, Outage string
	Ms, N              int64
	Hold               string
	Throttle           []rateLimit
	Stubborn           bool
	NoRetry            bool   `json:"no_retry"`
	LaterMs            *int64 `json:"later_ms"`
	Ask                *struct {
		Actor string
		Arg   json.RawMessage
	}
}

func awaitDeletion(ctx context.Context, client *troupe.Client, key string) error {
	for ; ; time.Sleep(50 * time.Millisecond) {
		if _, err := client.Get(ctx, key); errors.Is(err, troupe.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (s script) run(ctx context.Context, client *troupe.Client, emit func(object)) error {
	if s.Hold != "" {
		if err := awaitDeletion(ctx, client, s.Hold); err != nil {
			return err
		}
	}
	cancelled := ctx.Done()
	if s.Stubborn {
		cancelled = nil
	}
	select {
	case <-time.After(millis(s.Ms)):
		emit(object{"step": "waited"})
	case <-cancelled:
		emit(object{"step": "cancelled"})
		return ctx.Err()
	}
	switch s.Crash {
	case "exit":
		os.Exit(1)
	case "throw":
		panic("thrown")
	}
	if err := s.checkOutage(ctx, client); err != nil || s.Ask == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := client.Ask(ctx, s.Ask.Actor, "run", optional(s.Ask.Arg), nil)
	if err != nil {
		emit(object{"step": "ask_failed", "failure": describe(err)})
	}
	return err
}

func (s script) checkOutage(ctx context.Context, client *troupe.Client) error {
	if s.Outage == "" {
		return nil
	}
	switch _, err := client.Get(ctx, s.Outage); {
	case errors.Is(err, troupe.ErrNotFound):
		return nil
	case err != nil:
		return err
	case s.NoRetry:
		return troupe.DoNotRetry(troupe.Errorf(codes.Unavailable, "outage"))
	case s.LaterMs != nil:
		return troupe.RetryLater(millis(*s.LaterMs), errors.New("outage"))
	}
	return troupe.Errorf(codes.Unavailable, "outage")
}
