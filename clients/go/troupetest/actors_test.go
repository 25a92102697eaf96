package troupetest_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
)

type (
	none    = troupe.None
	turn    = troupe.Turn[account]
	outcome = troupe.Outcome[string, int]
)

type account struct {
	Balance int
	Notes   []string
}

// Each type has these methods. "account" is durable, and "cache" is not.
type methods struct {
	add     troupe.Method[account, int, int]
	get     troupe.Method[account, none, int]
	credit  troupe.Method[account, int, int]
	run     troupe.Method[account, string, int]
	replied troupe.Method[account, outcome, none]
}

func methodsOf(name string) methods {
	return methods{
		troupe.NewMethod[account, int, int](name, "add"),
		troupe.NewMethod[account, none, int](name, "get", troupe.ReadOnly),
		troupe.NewMethod[account, int, int](name, "credit", troupe.Internal),
		troupe.NewMethod[account, string, int](name, "run"),
		troupe.NewMethod[account, outcome, none](name, "replied"),
	}
}

var accounts, caches = methodsOf("account"), methodsOf("cache")

// scripts has what the method "run" does for each argument.
type scripts map[string]func(context.Context, *turn) error

func newType(name string, s scripts) *troupe.ActorType[account] {
	m := methodsOf(name)
	t := &troupe.ActorType[account]{
		Name: name, Durable: name == "account", Retry: troupe.RetryPolicy{MaxAttempts: 2},
	}
	add := func(_ context.Context, turn *turn, n int) (int, error) {
		if turn.State.Balance+n < 0 {
			return 0, troupe.Errorf(codes.FailedPrecondition, "overdrawn")
		}
		turn.State.Balance += n
		return turn.State.Balance, nil
	}
	m.add.Handle(t, add)
	m.credit.Handle(t, add)
	m.get.Handle(t, func(_ context.Context, turn *turn, _ none) (int, error) { return turn.State.Balance, nil })
	m.run.Handle(t, func(ctx context.Context, turn *turn, script string) (int, error) {
		err := s[script](ctx, turn)
		return turn.State.Balance, err
	})
	m.replied.Handle(t, func(_ context.Context, turn *turn, o outcome) (none, error) {
		turn.State.Balance += o.Reply
		turn.State.Notes = append(turn.State.Notes, o.Context+" "+turn.Sender+" "+codeOf(o.Err).String())
		return none{}, nil
	})
	return t
}

// effect makes a script that cannot fail.
func effect(do func(*turn)) func(context.Context, *turn) error {
	return func(_ context.Context, turn *turn) error { do(turn); return nil }
}

func errorOf(err error) *troupe.Error {
	failure := &troupe.Error{}
	if err != nil && !errors.As(err, &failure) {
		failure.Code = codes.Unknown
	}
	return failure
}

func codeOf(err error) codes.Code { return errorOf(err).Code }

// fixture calls actors, and asserts.
type fixture struct {
	*testing.T
	troupetest.Cluster
}

func needNode(t *testing.T) {
	if _, err := exec.LookPath("troupe-node"); err != nil && os.Getenv("TROUPE_NODE") == "" {
		t.Skip("set TROUPE_NODE to test against a real node")
	}
}

func atBothLevels(t *testing.T, scenario func(fixture)) {
	t.Run("InProcess", func(t *testing.T) { scenario(fixture{t, troupetest.InProcess(t)}) })
	t.Run("Node", func(t *testing.T) {
		needNode(t)
		scenario(fixture{t, troupetest.StartNode(t)})
	})
}

func (f fixture) hostBoth(s scripts) { f.Host(newType("account", s), newType("cache", s)) }

// ask gives a slow machine more than the default timeout.
func (f fixture) ask(actor, method string, arg any, options ...troupe.CallOption) (reply int, err error) {
	ctx, cancel := context.WithTimeout(f.Context(), 30*time.Second)
	defer cancel()
	err = f.Client().Ask(ctx, actor, method, arg, &reply, options...)
	return reply, err
}

func (f fixture) expect(want int, actor, method string, arg any, options ...troupe.CallOption) {
	f.Helper()
	if got, err := f.ask(actor, method, arg, options...); err != nil || got != want {
		f.Fatalf("%s %s %v: got %d, %v; want %d", actor, method, arg, got, err, want)
	}
}

func (f fixture) expectError(code codes.Code, reason, actor, method string, arg any, options ...troupe.CallOption) {
	f.Helper()
	if _, err := f.ask(actor, method, arg, options...); codeOf(err) != code || errorOf(err).Reason != reason {
		f.Errorf("%s %s %v: got %v (%s); want %v (%s)", actor, method, arg, err, errorOf(err).Reason, code, reason)
	}
}

func (f fixture) equal(got, want any) {
	f.Helper()
	if !reflect.DeepEqual(got, want) {
		f.Fatalf("got %+v, want %+v", got, want)
	}
}

func (f fixture) state(id string) (state account) {
	f.Helper()
	f.State("account:"+id, &state)
	return state
}

func (f fixture) advanceUntil(condition func() bool) {
	f.Helper()
	for deadline := f.Now().Add(30 * time.Second); !condition(); f.Advance(50 * time.Millisecond) {
		if f.Now().After(deadline) {
			f.Fatal("the condition was not met")
		}
	}
}

func receive[T any](t *testing.T, values <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-values:
	case <-time.After(30 * time.Second):
		t.Fatalf("no %T has arrived", value)
	}
	return value
}
