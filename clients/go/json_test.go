package troupe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// store runs a turn that sets the state, and another that reads it from what was committed.
func store[S any](value S) (read S, err error) {
	t := &ActorType[S]{Name: "a", Durable: true}
	Handle(t, "set", func(_ context.Context, turn *Turn[S], _ None) (None, error) {
		*turn.State = value
		return None{}, nil
	})
	Handle(t, "get", func(_ context.Context, turn *Turn[S], _ None) (None, error) {
		read = *turn.State
		return None{}, nil
	})
	result := invoke(t.newInstance(), "", "set {}")
	if result.StateError != "" {
		return read, errors.New(result.StateError)
	}
	set := result.Turns[0]
	if set.Code != 0 {
		return read, errors.New(set.Error)
	}
	invoke(t.newInstance(), set.StateJson, "get {}")
	return read, nil
}

func refusal[S any](value S) error {
	_, err := store(value)
	return err
}

func nested(levels int) (value any) {
	for range levels {
		value = []any{value}
	}
	return value
}

type (
	left      struct{ ID int }
	right     struct{ ID int }
	private   struct{ count int }
	upperCase struct{ text string }
)

func (u upperCase) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(u.text)), nil }

func TestStateThatWouldChangeFailsTheTurnAndNamesTheField(t *testing.T) {
	type object = map[string]any
	cycle := object{}
	cycle["self"] = cycle
	var pointerCycle any
	pointerCycle = &pointerCycle
	for want, err := range map[string]error{
		"state.tags[2] is not valid UTF-8": refusal(struct {
			Tags []string `json:"tags"`
		}{[]string{"a", "b", "\xff"}}),
		`state["\xfe"] is not valid UTF-8`:      refusal(map[string]int{"\xfe": 1}),
		"state[0].X is NaN":                     refusal([]struct{ X float64 }{{math.NaN()}}),
		`state["f"] is a func()`:                refusal(object{"f": func() {}}),
		`state["self"]["self"]`:                 refusal(cycle),
		"state is cyclic":                       refusal(pointerCycle),
		"512 levels":                            refusal(nested(513)),
		"[0]... is cyclic or nested too deeply": refusal(json.RawMessage(must(json.Marshal(nested(513))))),
		"has no exported fields":                refusal(private{1}),
		`state["n"] is a big.Int`:               refusal(map[string]big.Int{"n": *big.NewInt(1)}),
		"state.ID is the JSON name of several": refusal(struct {
			left
			right
		}{left{1}, right{2}}),
		`two keys that encode as "A"`:     refusal(map[upperCase]int{{"a"}: 1, {"A"}: 2}),
		`state has the key "7" twice`:     refusal(json.RawMessage(`{"7":1,"7":1}`)),
		`state["a"][1] has invalid UTF-8`: refusal(json.RawMessage(`{"a":["\ufffd","\\ufffd\ud83d"]}`)),
		"state[0] has invalid UTF-8":      refusal(json.RawMessage("[\"\xff\"]")),
		`state["b"] is an interface`:      refusal(object{"b": []byte("x")}),
		`state["t"] is an interface`:      refusal(object{"t": time.Now()}),
		`state["m"] is an interface`:      refusal(object{"m": map[int]int{7: 1}}),
		"Shape of type fmt.Stringer":      refusal(struct{ Shape fmt.Stringer }{time.Second}),
		"state.M has keys of type [2]int": refusal(struct{ M map[[2]int]int }{map[[2]int]int{{1, 2}: 3}}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %.200v", want, err)
		}
	}
}

func TestHarmlessStateIsAccepted(t *testing.T) {
	type shadowed struct{ X float64 }
	for i, err := range []error{
		refusal(nested(512)),
		refusal(json.RawMessage(`"\ud83d\ude00 \uFFFD \\ud83d"`)),
		refusal(map[string]any{"n": 1, "s": left{1}, "raw": json.RawMessage("1"), "null": nil}),
		refusal(struct {
			*sync.Mutex
			shadowed
			*left
			X       int
			cache   int    `json:"-"`
			Skipped func() `json:"-"`
			Times   map[time.Time]*big.Int
		}{shadowed: shadowed{math.NaN()}, cache: 1, Times: map[time.Time]*big.Int{time.Now(): big.NewInt(1)}}),
	} {
		if err != nil {
			t.Error(i, err)
		}
	}
}

func TestOtherValuesAreCheckedToo(t *testing.T) {
	c, bad := clientOf(t, deadNode(t)), []string{"\xff"}
	ctx := within(t, time.Second)
	_, created := c.StatePool("p").Create(ctx, map[string]any{"a": bad}, 0)
	_, updated := c.StatePool("p").Update(ctx, SetPath(Path{"a", "b"}, bad))
	for want, err := range map[string]error{
		"argument[0]": c.Tell(ctx, "a:1", "m", bad), `initial["a"][0]`: created, "state.a.b[0]": updated,
	} {
		if !errors.Is(err, ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Error(want, err)
		}
	}
	actor := &ActorType[None]{Name: "a", Durable: true}
	Handle(actor, "reply", func(context.Context, *Turn[None], []string) ([]string, error) { return bad, nil })
	Handle(actor, "send", func(_ context.Context, turn *Turn[None], _ None) (None, error) {
		turn.Send("a:2", "m", bad)
		return None{}, nil
	})
	for turn, want := range map[string]string{
		"reply []": "reply[0]", "send {}": "argument[0]", `reply ["a","\ud83d"]`: "argument[1]",
	} {
		if got := invoke(actor.newInstance(), "", turn).Turns[0]; !strings.Contains(got.Error, want) {
			t.Error(turn, got)
		}
	}
}

func TestDeletingARandomStateDeletesIt(t *testing.T) {
	actor := tallyType(true)
	actor.Initial = func() tally { return tally{rand.Int64N(1 << 60)} }
	got := invoke(actor.newInstance(), `{"N":1}`, "clear 5", "peek 0").Turns
	if !got[0].DeletesState || got[0].StateJson != "" || codes.Code(got[1].Code) != codes.OK || got[1].StateJson != "" {
		t.Fatal(got)
	}
}

type sample struct {
	Text     string
	Bytes    []byte
	Signed   int64
	Unsigned uint64
	Real     float64
	When     time.Time
	Counts   map[int64]string
	Loose    any
	Children map[string]*sample
}

// sampler now and then makes a part that JSON cannot hold.
type sampler struct {
	*rand.Rand
	flawed bool
}

func (s *sampler) flaw() bool {
	chosen := s.IntN(60) == 0
	s.flawed = s.flawed || chosen
	return chosen
}

func (s *sampler) text() (text string) {
	parts := []string{"a", "\x00", `"`, `\`, `\ud83d`, "<&>", "é", "\u2028", "\uFFFD", "😀"}
	for range s.IntN(4) {
		text += parts[s.IntN(len(parts))]
	}
	if s.flaw() {
		text += []string{"\xff", "\xed\xa0\xbd", "\xf0\x9f"}[s.IntN(3)]
	}
	return text
}

func (s *sampler) loose() any {
	if s.flaw() {
		return []any{math.Inf(-1), []byte{1}, time.Unix(0, 0), map[int]bool{1: true}, private{1}}[s.IntN(5)]
	}
	switch s.IntN(5) {
	case 0:
		return json.Number(fmt.Sprintf("1%d", s.Uint64()))
	case 1:
		return s.text()
	case 2:
		return []any{s.loose(), true}
	case 3:
		return map[string]any{s.text(): s.loose()}
	}
	return nil
}

func (s *sampler) sample() *sample {
	value := &sample{
		Text: s.text(), Bytes: []byte{byte(s.Uint32()), 0xff}, Signed: int64(s.Uint64()), Unsigned: s.Uint64(),
		Real: math.Ldexp(s.NormFloat64(), s.IntN(2000)-1000), When: time.Unix(s.Int64N(1<<33), s.Int64N(1e9)).UTC(),
		Counts: map[int64]string{-s.Int64(): s.text()}, Loose: s.loose(),
	}
	if s.IntN(2) == 0 {
		value.Children = map[string]*sample{s.text(): s.sample()}
	}
	return value
}

func TestRandomStatesReadBackOrAreRefused(t *testing.T) {
	for seed := range uint64(1000) {
		s := &sampler{Rand: rand.New(rand.NewPCG(seed, 0))}
		written := s.sample()
		read, err := store(*written)
		if s.flawed && (err == nil || !strings.HasPrefix(err.Error(), "state.")) {
			t.Fatalf("seed %d: %v for %+v", seed, err, written)
		}
		if !s.flawed && (err != nil || !reflect.DeepEqual(&read, written)) {
			t.Fatalf("seed %d: %v: wrote %+v, read %+v", seed, err, written, read)
		}
	}
}

func TestStoredStateThatFailsTheCheckStaysUsable(t *testing.T) {
	type state struct {
		Raw  json.RawMessage
		Deep any
		N    int
	}
	actor := &ActorType[state]{Name: "a", Durable: true}
	Handle(actor, "add", func(_ context.Context, turn *Turn[state], n int) (None, error) {
		turn.State.N += n
		return None{}, nil
	})
	deep := `{"Deep":` + strings.Repeat("[", 600) + strings.Repeat("]", 600) + `,"Raw":1}`
	for stored, turn := range map[string]string{
		`{"Raw":"\ud83d"}`: "add 1", `{"Raw":{"a":1, "a":2}}`: "add 1", deep: "add 0",
	} {
		if got := invoke(actor.newInstance(), stored, turn); got.StateError != "" || got.Turns[0].Code != 0 {
			t.Errorf("%.30s: %v", stored, got)
		}
	}
}

func TestUnexportedFieldThatATurnSetsFailsTheTurn(t *testing.T) {
	type account struct {
		Name    string
		balance int
	}
	type wrapped struct {
		account
		Label string
	}
	for want, err := range map[string]error{
		"state.balance is unexported":      refusal(account{"ada", 1}),
		`state["a"].balance is unexported`: refusal(map[string]account{"a": {"ada", 1}}),
		"state[0].balance is unexported":   refusal([]wrapped{{account: account{"ada", 1}}}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	// The runtime of protobuf sets unexported fields of a message that it has seen.
	message := wrapperspb.String("a")
	proto.Size(message)
	for i, err := range []error{refusal(account{Name: "ada"}), refusal(message), refusal(indexed{[]int{1}, 1})} {
		if err != nil {
			t.Errorf("%d: %v", i, err)
		}
	}
	if _, err := encodeJSON("argument", account{"ada", 1}); err != nil {
		t.Error(err)
	}
}

// indexed restores its unexported field.
type indexed struct {
	Items []int
	count int
}

func (i *indexed) UnmarshalJSON(text []byte) error {
	type fields indexed
	err := json.Unmarshal(text, (*fields)(i))
	i.count = len(i.Items)
	return err
}
