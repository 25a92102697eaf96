package troupe

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
)

func TestWrongCallsDoNotCompile(t *testing.T) {
	const file = "testdata/mistyped/main.go"
	output, _ := exec.Command("go", "build", "-gcflags=-e", "-o", os.DevNull, file).CombinedOutput()
	for i, line := range strings.Split(string(must(os.ReadFile(file))), "\n") {
		if strings.HasSuffix(line, "// wrong") != strings.Contains(string(output), fmt.Sprintf("main.go:%d:", i+1)) {
			t.Fatalf("%s\n%s", line, output)
		}
	}
}

func TestMethodOfAnotherTypeIsRefused(t *testing.T) {
	defer func() {
		if !strings.Contains(fmt.Sprint(recover()), `"stock"`) {
			t.Error("no panic that names the type")
		}
	}()
	NewMethod[int, None, None]("stock", "m").Handle(&ActorType[int]{Name: "cart"}, nil)
}

func TestOutcomeKeepsItsValues(t *testing.T) {
	var o Outcome[any, int64]
	err := decodeJSON("argument", `{"context":9007199254740993,"reply":9007199254740993}`, &o)
	if err != nil || o.Err != nil || fmt.Sprint(o.Context, " ", o.Reply) != "9007199254740993 9007199254740993" {
		t.Error(o, err)
	}
	for name, code := range map[string]codes.Code{"NOT_FOUND": codes.NotFound, "OK": codes.Unknown, "NEW": codes.Unknown} {
		err = decodeJSON("argument", `{"context":null,"error":{"code":"`+name+`","message":"no"}}`, &o)
		if e := classify(o.Err); err != nil || e.Code != code || e.Message != "no" || !errors.Is(e, ErrApplication) {
			t.Error(name, o, err)
		}
	}
	if decodeJSON("argument", `{"reply":"text"}`, &o) == nil {
		t.Error("a reply of another type is no failure of the request")
	}
	if err := decodeJSON("argument", `{"context":1,"reply":2}`, &Outcome[None, None]{}); err != nil {
		t.Error(err)
	}
}
