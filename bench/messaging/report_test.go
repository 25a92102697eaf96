package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func exampleReport() *report {
	r := &report{machine: `2 x "CPU"`, runs: 4, duration: 1500 * time.Millisecond}
	r.describe("NATS 2")
	r.describe("NATS 2")
	for _, value := range []float64{4e6, 1e6, 2e6, 9e6} {
		r.add("a.ops_per_s", "1/s", value)
	}
	r.add("a.ratio", "x", 0.12345)
	return r
}

func TestJSONLines(t *testing.T) {
	want := `{"name":"machine","value":"2 x \"CPU\"; NATS 2","unit":""}
{"name":"messaging.a.ops_per_s","value":3000000,"unit":"1/s","min":1000000,"max":9000000}
{"name":"messaging.a.ratio","value":0.1235,"unit":"x","min":0.1235,"max":0.1235}
{"name":"errors","value":0,"unit":"1"}
`
	if got := exampleReport().jsonLines(); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestTable(t *testing.T) {
	want := `machine: 2 x "CPU"; NATS 2
median (min - max) of 4 runs of 1.5 s

messaging.a.ops_per_s  3,000,000 (1,000,000 - 9,000,000)
messaging.a.ratio                     0.12 (0.12 - 0.12)
errors                                                 0
`
	if got := exampleReport().table(); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestComparisonAlternatesAndDividesTheFirstSideByTheSecond(t *testing.T) {
	order := ""
	constant := func(name string, operations int) side {
		return side{name: name, run: func(context.Context, time.Duration) (sample, error) {
			order += name
			return sample{operations: operations, elapsed: time.Second}, nil
		}}
	}
	b := &bench{config: config{runs: 2}, report: &report{}}
	c := comparison{name: "c", sides: []side{constant("a", 30), constant("b", 10)}}
	expectError(t, b.compare(t.Context(), c), "")
	// The first pair is the warm-up.
	if order != "ababba" {
		t.Errorf("the runs were %s", order)
	}
	if lines := b.report.jsonLines(); !strings.Contains(lines, `"messaging.c.ratio","value":3.000,"unit":"x","min":3.000`) {
		t.Errorf("got\n%s", lines)
	}
	c.sides[1].check = func(context.Context) error { return errors.New("wrong result") }
	expectError(t, b.compare(t.Context(), c), "b, warming up: wrong result")
}

func TestARatioDividesTheMediansAndHasTheRangeOfTheRuns(t *testing.T) {
	r := &report{}
	r.addRatio("ratio", &result{values: []float64{10, 20, 40}}, &result{values: []float64{40, 10, 20}})
	if lines := r.jsonLines(); !strings.Contains(lines, `"value":1.000,"unit":"x","min":0.2500,"max":2.000`) {
		t.Errorf("got\n%s", lines)
	}
}

func TestFlags(t *testing.T) {
	c, err := parseConfig([]string{"--only=go,messaging.stall", "--seconds", "0.5"})
	if err != nil || !c.wants("stall") || c.wants("topic") || c.duration != 500*time.Millisecond {
		t.Errorf("got %+v and the error %v", c, err)
	}
	for argument, want := range map[string]string{
		"--only=parrot": `no such part: "parrot"; there is: pubsub_1`, "--only=": "no such part",
		"--seconds=nan": "from 0.05 to 60", "--runs=0": "from 1 to 1000", "--nodes=3": "--help", "kv": "one benchmark",
	} {
		_, err := parseConfig([]string{argument})
		expectError(t, err, want)
	}
}
