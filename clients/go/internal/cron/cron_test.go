package cron

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

func TestTicksAreThoseOfANode(t *testing.T) {
	var cases []struct {
		Schedule, Zone string
		Invalid        bool
		AfterMs        int64   `json:"after_ms"`
		NextMs         []int64 `json:"next_ms"`
	}
	text, err := os.ReadFile("../../../conformance/cron_cases.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatal("no cases:", err)
	}
	for _, c := range cases {
		schedule, err := Parse(c.Schedule)
		if (err != nil) != c.Invalid {
			t.Errorf("%q: %v", c.Schedule, err)
		}
		if err != nil {
			continue
		}
		zone, err := time.LoadLocation(c.Zone)
		if err != nil {
			t.Fatal(err)
		}
		tick := time.UnixMilli(c.AfterMs)
		for _, want := range c.NextMs {
			if tick = schedule.Next(tick, zone); tick.UnixMilli() != want {
				t.Errorf("%q: got %v, want %v", c.Schedule, tick, time.UnixMilli(want).In(zone))
			}
		}
	}
}
