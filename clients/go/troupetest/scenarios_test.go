package troupetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
)

func TestCallsAndState(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{
			"clear": effect((*turn).DeleteState),
			"fail": func(_ context.Context, turn *turn) error {
				turn.State.Balance++
				accounts.add.Send(turn, "b", 1)
				accounts.add.TellFrom(turn, "b", 1)
				return errors.New("no")
			},
			"bytes": effect(func(turn *turn) { turn.State.Notes = []string{"\xff"} }),
		})
		f.equal(f.State("account:a", &account{}), false)
		f.equal(accounts.add.Tell(f.Context(), f.Client(), "a", 2), nil)
		balance, err := accounts.add.Ask(f.Context(), f.Client(), "a", 3)
		f.equal([]any{balance, err}, []any{5, nil})
		f.expectError(codes.Unknown, "APPLICATION", "account:a", "run", "fail")
		f.expectError(codes.Internal, "APPLICATION", "account:a", "run", "bytes")
		f.expectError(codes.InvalidArgument, "APPLICATION", "account:a", "add", "one")
		f.expectError(codes.Unimplemented, "UNKNOWN_MESSAGE", "account:a", "credit", 1)
		f.expectError(codes.NotFound, "UNKNOWN_ACTOR", "other:a", "add", 1)
		f.expectError(codes.InvalidArgument, "MALFORMED", "account:", "add", 1)
		f.equal(codeOf(f.Client().Tell(f.Context(), "account:a", "other", nil)), codes.Unimplemented)
		f.equal([]account{f.state("a"), f.state("b")}, []account{{Balance: 5}, {}})
		f.expect(5, "account:a", "run", "clear")
		f.equal(f.State("account:a", &account{}), false)
	})
}

func TestIdempotencyKeys(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		f.hostBoth(scripts{"flaky": func(context.Context, *turn) error {
			if runs.Add(1) == 1 {
				return troupe.Errorf(codes.Unavailable, "down")
			}
			return nil
		}})
		key := troupe.WithIdempotencyKey
		for range 2 {
			f.expect(1, "account:a", "add", 1, key("add"))
			f.expectError(codes.FailedPrecondition, "APPLICATION", "account:a", "add", -5, key("take"))
			f.equal(accounts.add.Tell(f.Context(), f.Client(), "a", 10, key("tell")), nil)
		}
		f.expectError(codes.AlreadyExists, "DUPLICATE", "account:a", "add", 2, key("add"))
		f.expectError(codes.InvalidArgument, "MALFORMED", "cache:a", "add", 1, key("add"))
		f.expectError(codes.Unavailable, "APPLICATION", "account:a", "run", "flaky", key("flaky"))
		f.expect(11, "account:a", "run", "flaky", key("flaky"))
	})
}

func TestSendsAndTells(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{
			"send": effect(func(turn *turn) {
				accounts.credit.Send(turn, "b", 5)
				accounts.credit.Send(turn, "b", -3)
			}),
			"tell": effect(func(turn *turn) {
				caches.credit.TellFrom(turn, "c", 1)
				accounts.credit.TellFrom(turn, "c", 1)
				turn.Tell("other:c", "add", 1)
			}),
		})
		f.expect(0, "account:a", "run", "send")
		f.equal(f.state("b").Balance, 2)
		f.expectError(codes.FailedPrecondition, "APPLICATION", "cache:a", "run", "send")
		f.expect(0, "account:a", "run", "tell")
		f.expect(0, "cache:a", "run", "tell")
		f.advanceUntil(func() bool {
			cached, _ := f.ask("cache:c", "get", nil)
			return cached == 2 && f.state("c").Balance == 2
		})
	})
}

func TestRequests(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var attempts atomic.Int32
		f.hostBoth(scripts{
			"request": effect(func(turn *turn) {
				troupe.Request(turn, accounts.credit, "b", 7, accounts.replied, "credit")
				troupe.Request(turn, accounts.add, "b", -8, accounts.replied, "take")
				troupe.Request(turn, accounts.run, "b", "down", accounts.replied, "down")
			}),
			"down": func(context.Context, *turn) error {
				attempts.Add(1)
				return troupe.Errorf(codes.Unavailable, "down")
			},
		})
		f.expect(0, "account:a", "run", "request")
		f.advanceUntil(func() bool { return len(f.state("a").Notes) == 3 })
		f.equal(f.state("a"),
			account{7, []string{"credit account:b OK", "take account:b FailedPrecondition", "down account:b Unavailable"}})
		f.equal([]int{int(attempts.Load()), len(f.DeadLetters("account:b"))}, []int{2, 0})
	})
}

func TestAsks(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		// It notes the reason of a failure in the error's text, and does not pass on the handler's context.
		relay := func(actor, method string, arg any, options ...troupe.CallOption) func(context.Context, *turn) error {
			return func(_ context.Context, turn *turn) error {
				if err := turn.Ask(context.Background(), actor, method, arg, &turn.State.Balance, options...); err != nil {
					return fmt.Errorf("%s: %w", errorOf(err).Reason, err)
				}
				return nil
			}
		}
		f.hostBoth(scripts{
			"read": func(ctx context.Context, turn *turn) (err error) {
				turn.State.Balance, err = accounts.get.Ask(ctx, turn, "b", none{})
				return err
			},
			"change":   relay("account:b", "add", 1),
			"keyed":    relay("account:b", "add", 1, troupe.WithIdempotencyKey("k")),
			"indirect": relay("cache:c", "run", "change"),
			"self":     relay("account:a", "get", nil),
			"cycle":    relay("cache:c", "run", "self"),
		})
		f.expect(1, "cache:c", "run", "change")
		f.expect(1, "account:a", "run", "read")
		f.expectError(codes.FailedPrecondition, "APPLICATION", "account:a", "run", "change")
		f.expectError(codes.FailedPrecondition, "APPLICATION", "account:a", "run", "indirect")
		f.expect(2, "account:a", "run", "keyed")
		f.expect(2, "account:a", "run", "keyed")
		for _, script := range []string{"self", "cycle"} {
			if _, err := f.ask("account:a", "run", script); !strings.Contains(fmt.Sprint(err), "CALL_CYCLE") {
				f.Error(script, err)
			}
		}
	})
}

func TestActorsThatAskEachOtherDoNotDeadlock(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var started, finished sync.WaitGroup
		var cycles atomic.Int32
		started.Add(2)
		f.hostBoth(scripts{"cross": func(ctx context.Context, turn *turn) error {
			started.Done()
			started.Wait()
			_, err := caches.get.Ask(ctx, turn, map[string]string{"a": "b", "b": "a"}[turn.ID], none{})
			if errorOf(err).Reason == "CALL_CYCLE" {
				cycles.Add(1)
			}
			return nil
		}})
		for _, actor := range []string{"cache:a", "cache:b"} {
			finished.Go(func() { f.ask(actor, "run", "cross") })
		}
		finished.Wait()
		f.equal(cycles.Load() > 0, true)
	})
}

func TestRetriesAndDeadLetters(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		f.hostBoth(scripts{
			"send": effect(func(turn *turn) {
				accounts.add.Send(turn, "b", -5)
				accounts.run.Send(turn, "b", "later")
			}),
			"later": func(_ context.Context, turn *turn) error {
				if turn.State.Balance += 9; runs.Add(1) < 4 {
					return troupe.RetryLater(time.Millisecond, nil)
				}
				return nil
			},
		})
		f.expect(0, "account:a", "run", "send")
		f.advanceUntil(func() bool { return f.state("b").Balance == 9 })
		f.equal(f.DeadLetters("account:b"),
			[]troupetest.DeadLetter{{Method: "add", Arg: "-5", Sender: "account:a", Error: "overdrawn"}})
		f.equal(f.Replay("account:b"), 1)
		f.equal([]int{f.state("b").Balance, len(f.DeadLetters("account:b"))}, []int{4, 0})
	})
}

func TestDoNotRetryAndMessageIDs(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		ids, short := make(chan string, 10), regexp.MustCompile(`^[!-~]{1,100}$`)
		f.hostBoth(scripts{"pay": func(_ context.Context, turn *turn) error {
			ids <- turn.MessageID
			return fmt.Errorf("pay: %w", troupe.DoNotRetry(errors.New("no such card")))
		}})
		for _, id := range []string{"a", "東京", strings.Repeat("x", 256)} {
			actor := accounts.run.Actor(id)
			f.equal(accounts.run.Tell(f.Context(), f.Client(), id, "pay"), nil)
			f.equal(f.Replay(actor), 1)
			f.equal(f.DeadLetters(actor), []troupetest.DeadLetter{{Method: "run", Arg: `"pay"`, Error: "pay: no such card"}})
			key := troupe.WithIdempotencyKey(strings.Repeat("é", 128))
			f.expectError(codes.FailedPrecondition, "APPLICATION", actor, "run", "pay", key)
			f.equal(len(ids), 3)
			told, replayed, asked := <-ids, <-ids, <-ids
			f.equal([]any{replayed, short.MatchString(told), short.MatchString(asked)}, []any{told, true, true})
		}
	})
}

func TestArgumentGoesToAWorkerThatCanDecodeIt(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(nil)
		f.expect(1, "account:a", "add", 1)
		next := &troupe.ActorType[account]{Name: "account", Durable: true}
		troupe.Handle(next, "add", func(_ context.Context, _ *turn, list []int) (int, error) { return len(list), nil })
		f.Host(next)
		f.expect(2, "account:a", "add", []int{1, 1})
		f.expectError(codes.InvalidArgument, "APPLICATION", "account:a", "add", "one")
	})
}

func TestHandlerAsksWhileItsWorkerDrains(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		workers, drained := make(chan *troupe.Worker, 1), make(chan error, 1)
		workers <- f.Host(newType("account", scripts{"ask": func(ctx context.Context, turn *turn) (err error) {
			go func() { drained <- (<-workers).Drain(f.Context()) }()
			for err == nil { // until the worker takes no client's ask
				probe, cancel := context.WithTimeout(f.Context(), 300*time.Millisecond)
				_, err = accounts.get.Ask(probe, f.Client(), "probe", none{})
				cancel()
			}
			_, err = accounts.get.Ask(ctx, turn, "b", none{})
			return err
		}}))
		f.expect(0, "account:a", "run", "ask")
		f.equal(receive(f.T, drained), nil)
	})
}

func TestReminders(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var setAt atomic.Int64
		f.hostBoth(scripts{
			"set": effect(func(turn *turn) {
				setAt.Store(turn.Now.UnixMilli())
				accounts.credit.RemindAt(turn, "once", turn.Now.Add(100*time.Millisecond), 1)
				accounts.credit.RemindEvery(turn, "hourly", time.Hour, 10)
				accounts.credit.RemindCron(turn, "leap", "0 12 29 FEB *", "", 100)
				accounts.credit.RemindAt(turn, "cancelled", turn.Now, 1000)
				turn.CancelReminder("cancelled")
			}),
			"repeat": effect(func(turn *turn) { accounts.credit.RemindEvery(turn, "r", 200*time.Millisecond, 1) }),
		})
		f.expect(0, "account:a", "run", "set")
		f.advanceUntil(func() bool { return f.state("a").Balance == 1 })
		reminders := f.Reminders("account:a")
		f.equal(len(reminders), 2)
		f.equal(reminders, []troupetest.Reminder{
			{Name: "hourly", Method: "credit", Due: time.UnixMilli(setAt.Load()).Add(time.Hour), Every: time.Hour},
			{Name: "leap", Method: "credit", Due: reminders[1].Due, Cron: "0 12 29 FEB *", Zone: "UTC"},
		})
		f.equal(reminders[1].Due.UTC().Format("Jan 2 15:04"), "Feb 29 12:00")
		f.expect(0, "account:b", "run", "repeat")
		f.advanceUntil(func() bool {
			balance, _ := f.ask("account:b", "get", nil)
			return balance >= 2
		})
	})
}

func TestInvalidEffectsFailTheTurn(t *testing.T) {
	text := func(kib int) string { return strings.Repeat("x", kib<<10) }
	times := func(count int, do func(*turn, int)) func(*turn) {
		return func(turn *turn) {
			for i := range count {
				do(turn, i)
			}
		}
	}
	cases := map[string]map[string]func(*turn){
		"TOO_LARGE": {
			"state":     func(t *turn) { t.State.Notes = []string{text(897)} },
			"message":   func(t *turn) { t.Send("account:b", "add", text(513)) },
			"bytes":     times(2, func(t *turn, _ int) { t.Send("account:b", "add", text(400)) }),
			"sends":     times(401, func(t *turn, _ int) { t.Send("account:b", "add", 1) }),
			"tells":     times(101, func(t *turn, _ int) { t.Tell("cache:b", "add", 1) }),
			"context":   func(t *turn) { t.Request("account:b", "add", 1, "replied", text(4)) },
			"reminders": times(65, func(t *turn, i int) { t.RemindEvery(fmt.Sprint(i), time.Hour, "add", 1) }),
			"reminder":  func(t *turn) { t.RemindEvery("r", time.Hour, "add", text(33)) },
		},
		"MALFORMED": {
			"name":            func(t *turn) { t.Send("account", "add", 1) },
			"tell's name":     func(t *turn) { t.Tell("cache:", "add", 1) },
			"not durable":     func(t *turn) { t.Send("cache:b", "add", 1) },
			"reply method":    func(t *turn) { t.Request("account:b", "add", 1, "other", nil) },
			"reminder name":   func(t *turn) { t.RemindAt("", t.Now, "add", 1) },
			"reminder method": func(t *turn) { t.RemindAt("r", t.Now, "other", 1) },
			"interval":        func(t *turn) { t.RemindEvery("r", 99*time.Millisecond, "add", 1) },
			"cron":            func(t *turn) { t.RemindCron("r", "0 0 30 2 *", "", "add", 1) },
			"zone":            func(t *turn) { t.RemindCron("r", "@daily", "Local", "add", 1) },
			"zone's path":     func(t *turn) { t.RemindCron("r", "@daily", "Europe//Berlin", "add", 1) },
			"abbreviation":    func(t *turn) { t.RemindCron("r", "@daily", "PST", "add", 1) },
			"leap seconds":    func(t *turn) { t.RemindCron("r", "@daily", "right/UTC", "add", 1) },
		},
		"APPLICATION":   {"no method": func(t *turn) { t.RemindAt("r", t.Now, "", 1) }},
		"UNKNOWN_ACTOR": {"type": func(t *turn) { t.Send("other:b", "add", 1) }},
	}
	codeOfReason := map[string]codes.Code{
		"TOO_LARGE": codes.OutOfRange, "MALFORMED": codes.InvalidArgument, "UNKNOWN_ACTOR": codes.NotFound,
		"APPLICATION": codes.InvalidArgument,
	}
	s := scripts{"within": effect(times(400, func(t *turn, _ int) { t.Send("account:c", "add", 1) }))}
	for _, group := range cases {
		for name, do := range group {
			s[name] = effect(func(turn *turn) { turn.State.Balance++; do(turn) })
		}
	}
	atBothLevels(t, func(f fixture) {
		f.hostBoth(s)
		for reason, group := range cases {
			for name := range group {
				f.expectError(codeOfReason[reason], reason, "account:a", "run", name)
			}
		}
		f.expect(0, "account:a", "run", "within")
		f.equal([]int{f.state("b").Balance, f.state("c").Balance, len(f.Reminders("account:a"))}, []int{0, 400, 0})
	})
}

func TestHooks(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		events := make(chan string, 100)
		var activations atomic.Int32
		hooked := newType("account", scripts{"leave": effect((*turn).Passivate)})
		hooked.OnActivate = func(_ context.Context, actor string, state *account) error {
			events <- fmt.Sprint("activate ", actor, " ", state.Balance)
			switch activations.Add(1) {
			case 1:
				state.Balance = 1000
				return troupe.Errorf(codes.Aborted, "not yet")
			case 2:
				state.Balance = 1000
			}
			return nil
		}
		hooked.OnPassivate = func(_ context.Context, actor string, state *account) error {
			events <- fmt.Sprint("passivate ", actor, " ", state.Balance)
			return nil
		}
		worker := f.Host(hooked)
		f.expectError(codes.Aborted, "APPLICATION", "account:a", "add", 1)
		f.expectError(codes.FailedPrecondition, "APPLICATION", "account:a", "add", 1)
		f.expect(2, "account:a", "add", 2)
		f.expect(2, "account:a", "run", "leave")
		f.expect(5, "account:a", "add", 3)
		f.equal(worker.Drain(f.Context()), nil)
		f.equal(len(events), 6)
		for _, want := range []string{"activate 0", "activate 0", "activate 0", "passivate 2", "activate 2", "passivate 5"} {
			f.equal(<-events, strings.Replace(want, " ", " account:a ", 1))
		}
	})
}

func TestClientCannotCallAReplyMethod(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.Host(newType("account", nil))
		f.expectError(codes.Unimplemented, "UNKNOWN_MESSAGE", "account:a", "replied", map[string]int{"reply": 1})
	})
}

func TestIdleActorIsPassivated(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		passivated := make(chan int, 9)
		cache := newType("cache", nil)
		cache.IdleTimeout = 100 * time.Millisecond
		cache.OnActivate = func(_ context.Context, _ string, state *account) error { state.Balance = 10; return nil }
		cache.OnPassivate = func(_ context.Context, _ string, state *account) error { passivated <- state.Balance; return nil }
		f.Host(cache)
		f.expect(11, "cache:a", "add", 1)
		f.Advance(cache.IdleTimeout)
		f.equal(receive(f.T, passivated), 11)
		f.expect(10, "cache:a", "get", nil)
	})
}

func TestTimeLimitEndsTheTurnAndItsAsk(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		asked, release := make(chan error, 1), make(chan struct{})
		defer close(release)
		s := scripts{
			"block": effect(func(*turn) { <-release }),
			"wait": effect(func(turn *turn) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				asked <- turn.Ask(ctx, "cache:a", "run", "block", nil)
			}),
		}
		limited := newType("account", s)
		limited.TurnTimeout = 200 * time.Millisecond
		f.Host(limited, newType("cache", s))
		f.expectError(codes.DeadlineExceeded, "APPLICATION", "account:a", "run", "wait")
		f.equal(errors.Is(receive(f.T, asked), context.Canceled), true)
	})
}

func TestDeployment(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		old := f.Host(newType("account", scripts{"new": effect(func(turn *turn) { turn.Send("account:b", "double", nil) })}))
		f.AllowUnhandled()
		f.expect(3, "account:b", "add", 3)
		f.expect(0, "account:a", "run", "new")
		f.Settle()
		f.expect(3, "account:b", "get", nil)

		next := newType("account", nil)
		next.SchemaVersion = 2
		next.Migrate = func(_ uint32, text json.RawMessage) (state account, err error) {
			err = json.Unmarshal(text, &state)
			state.Notes = []string{"migrated"}
			return state, err
		}
		troupe.Handle(next, "double", func(_ context.Context, turn *turn, _ none) (none, error) {
			turn.State.Balance *= 2
			return none{}, nil
		})
		f.equal(old.Drain(f.Context()), nil)
		current := f.Host(next)
		f.advanceUntil(func() bool { return f.state("b").Balance == 6 })
		f.equal(f.state("b").Notes, []string{"migrated"})

		f.equal(current.Drain(f.Context()), nil)
		f.Host(newType("account", nil))
		f.expectError(codes.FailedPrecondition, "SUSPENDED", "account:b", "get", nil)
	})
}

func TestWithoutAWorkerAClientCanTellOnlyWhatTheLastOneAccepted(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.equal(f.Host(newType("account", nil), newType("cache", nil)).Drain(f.Context()), nil)
		// A node withdraws the types just after the drain.
		f.advanceUntil(func() bool { return codeOf(caches.add.Tell(f.Context(), f.Client(), "a", 1)) == codes.NotFound })
		for _, method := range []string{"missing", "credit"} {
			failure := errorOf(f.Client().Tell(f.Context(), "account:a", method, 1))
			f.equal([]any{failure.Code, failure.Reason}, []any{codes.Unimplemented, "UNKNOWN_MESSAGE"})
		}
		f.equal(accounts.add.Tell(f.Context(), f.Client(), "a", 1), nil)
		f.expectError(codes.NotFound, "UNKNOWN_ACTOR", "cache:a", "get", nil)
		f.hostBoth(nil)
		f.equal(f.state("a").Balance, 1)
	})
}

func TestIdempotencyKeyKeepsTheErrorOfAnOversizeTurn(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		var runs atomic.Int32
		f.hostBoth(scripts{"large": effect(func(turn *turn) {
			runs.Add(1)
			turn.State.Notes = []string{strings.Repeat("x", 1<<20)}
		})})
		for range 2 {
			f.expectError(codes.OutOfRange, "TOO_LARGE", "account:a", "run", "large", troupe.WithIdempotencyKey("k"))
		}
		f.equal(runs.Load(), int32(1))
	})
}

func TestAskWithAReplyThatCannotBeFilledIsNotSent(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(nil)
		for _, reply := range []any{0, (*int)(nil), map[string]any{}} {
			f.equal(codeOf(f.Client().Ask(f.Context(), "account:a", "add", 1, reply)), codes.InvalidArgument)
		}
		f.expect(0, "account:a", "get", nil)
	})
}

func TestBuiltInTypesAreRefused(t *testing.T) {
	atBothLevels(t, func(f fixture) {
		f.hostBoth(scripts{"topic": effect(func(turn *turn) { turn.Tell("troupe.topic:t", "add", 1) })})
		f.expectError(codes.PermissionDenied, "APPLICATION", "account:a", "run", "topic")
		_, err := f.Client().Host(f.Context(), newType("counter", nil))
		f.equal(codeOf(err), codes.FailedPrecondition)
	})
}

// fatalPanics turns the kit's failure of a test into a panic.
type fatalPanics struct{ *testing.T }

func (fatalPanics) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

func TestUnhandledMessageFailsTheTest(t *testing.T) {
	scenario := func(f fixture) {
		f.hostBoth(scripts{
			"method": effect(func(turn *turn) { turn.Send("account:b", "subtract", 1) }),
			"type":   effect(func(turn *turn) { turn.Send("other:d", "add", 1) }),
		})
		f.expect(0, "account:a", "run", "method")
		f.equal(accounts.run.Tell(f.Context(), f.Client(), "c", "type"), nil)
		defer func() {
			failure := fmt.Sprint(recover())
			for _, want := range []string{`account:a sends "subtract" to account:b`, `account:c sends "add" to other:d`} {
				if !strings.Contains(failure, want) {
					f.Errorf("%s lacks %s", failure, want)
				}
			}
		}()
		f.Advance(time.Millisecond)
	}
	t.Run("InProcess", func(t *testing.T) { scenario(fixture{t, troupetest.InProcess(fatalPanics{t})}) })
	t.Run("Node", func(t *testing.T) {
		needNode(t)
		scenario(fixture{t, troupetest.StartNode(fatalPanics{t})})
	})
}
