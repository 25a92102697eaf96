package workflow

// This file has a run's stored form, which docs/internals/workflows.md specifies for all SDKs.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

const (
	formatVersion = 1
	maxLogEntries = 2000
	// For a compensation, after the function has been told that the log is full.
	spareLogEntries = 100
	// Results and signals may fill a state this far. The rest leaves space to compensate.
	maxFilledBytes = 768 << 10
	// The node's limit.
	maxStateBytes = 896 << 10
)

// Phase says how far a run has got.
type Phase string

// A run is Pending while it has only signals that came before its start.
const (
	Pending   Phase = "pending"
	Running   Phase = "running"
	Completed Phase = "completed"
	Failed    Phase = "failed"
	Cancelled Phase = "cancelled"
)

// Finished reports whether the run has a result or an error.
func (p Phase) Finished() bool { return p == Completed || p == Failed || p == Cancelled }

// Kind says what has made an entry of the log.
type Kind string

// The kinds of an Entry.
const (
	KindCall    Kind = "call"
	KindSignal  Kind = "signal"
	KindSleep   Kind = "sleep"
	KindChanged Kind = "changed"
)

type state struct {
	// Every value passes checkStorable on its way in.
	jsonvalue.Prechecked

	Format     int             `json:"workflow"`
	Phase      Phase           `json:"status"`
	Input      json.RawMessage `json:"input,omitempty"`
	FirstInput json.RawMessage `json:"first_input,omitempty"`
	StartedMs  int64           `json:"started_ms,omitempty"`
	EndedMs    int64           `json:"ended_ms,omitempty"`
	Epoch      int64           `json:"epoch"`
	EpochMs    int64           `json:"epoch_ms,omitempty"`
	Log        []entry         `json:"log"`
	Signals    []signal        `json:"signals"`
	Cancel     *cancellation   `json:"cancel,omitempty"`
	Result     json.RawMessage `json:"result,omitempty"`
	Error      *failure        `json:"error,omitempty"`
	TurnError  string          `json:"turn_error,omitempty"`
}

type entry struct {
	Kind     Kind            `json:"kind"`
	Name     string          `json:"name,omitempty"`
	UntilMs  int64           `json:"until_ms,omitempty"`
	Unsent   bool            `json:"unsent,omitempty"`
	DoneMs   int64           `json:"done_ms,omitempty"`
	Result   json.RawMessage `json:"result,omitempty"`
	Error    *failure        `json:"error,omitempty"`
	TimedOut bool            `json:"timed_out,omitempty"`
}

// signal is also the argument of the method "signal".
type signal struct {
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value"`
}

type cancellation struct {
	// These name the entry at which the function has got ErrCancelled. Index is nil until then.
	Epoch int64 `json:"epoch,omitempty"`
	Index *int  `json:"index,omitempty"`
	// Until then, the index of the call that the function was waiting for when "cancel" arrived.
	Behind *int `json:"behind,omitempty"`
	// The function has got a step's error in place of ErrCancelled.
	Replaced bool `json:"replaced,omitempty"`
}

func newState() state {
	return state{Format: formatVersion, Phase: Pending, Log: []entry{}, Signals: []signal{}}
}

func (s *state) checkFormat() error {
	if s.Format != formatVersion {
		return fmt.Errorf("the state has the workflow format %d, and this SDK reads %d", s.Format, formatVersion)
	}
	return nil
}

func (e *entry) done() bool { return e.DoneMs != 0 }

// expire finishes a sleep, or times out a wait.
func (e *entry) expire(nowMs int64) { e.DoneMs, e.TimedOut = nowMs, e.Kind == KindSignal }

func (e *entry) String() string {
	if e.Name == "" {
		return string(e.Kind)
	}
	return fmt.Sprintf("%s %q", e.Kind, e.Name)
}

func (s *state) beganMs() int64 { return cmp.Or(s.EpochMs, s.StartedMs) }

func (s *state) cancelWaits() bool {
	return s.Cancel != nil && s.Cancel.Index == nil && !s.Cancel.Replaced
}

func (s *state) cancelledAt(index int) bool {
	return s.Cancel != nil && s.Cancel.Index != nil && s.Cancel.Epoch == s.Epoch && *s.Cancel.Index == index
}

func (s *state) hasUnsent() bool {
	return slices.ContainsFunc(s.Log, func(e entry) bool { return e.Unsent })
}

func (s *state) waitsForSignal(name string) bool {
	return slices.ContainsFunc(s.Log, func(e entry) bool { return e.Kind == KindSignal && e.Name == name && !e.done() })
}

// wakeMs is the earliest time that the run waits for, or 0.
func (s *state) wakeMs() (earliest int64) {
	for _, e := range s.Log {
		if e.UntilMs != 0 && !e.done() && (earliest == 0 || e.UntilMs < earliest) {
			earliest = e.UntilMs
		}
	}
	return earliest
}

// fits reports whether the encoded state has at most so many bytes. It encodes only a state that may not.
func (s *state) fits(limit int) bool {
	// A string may grow sixfold by escapes. The overheads cover the names of members, and the numbers.
	const escaped, stateOverhead, itemOverhead = 6, 16 << 10, 192
	most := stateOverhead + len(s.Input) + len(s.FirstInput) + len(s.Result)
	for _, e := range s.Log {
		if most += itemOverhead + escaped*len(e.Name) + len(e.Result); e.Error != nil {
			most += escaped * len(e.Error.Message)
		}
	}
	for _, unread := range s.Signals {
		most += itemOverhead + escaped*len(unread.Name) + len(unread.Value)
	}
	if most <= limit {
		return true
	}
	text, err := jsonvalue.Marshal(s)
	return err == nil && len(text) <= limit
}
