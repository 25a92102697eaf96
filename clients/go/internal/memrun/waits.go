package memrun

import (
	"cmp"
	"slices"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

type timerRule bool

const (
	// A due timer waits while the function may still read an earlier signal.
	timersMayWait timerRule = true
	// The outcome or the cancellation that has arrived must come after the timers.
	timersFinish timerRule = false
)

// Advance finishes the timers that are due, or deletes a run that has expired.
func (r *Run) Advance(nowMs int64) {
	switch {
	case r.dueMs == 0 || r.dueMs > nowMs:
	case r.running():
		r.settle(nowMs, timersMayWait)
	default:
		*r = *New(r.actor, r.KeepMs)
	}
}

// readyWait is a sleep or a wait that can finish, with its signal or else by its timer.
type readyWait struct {
	*entry
	timeMs int64
	signal *signal
}

// settle finishes sleeps and waits in the order of their times.
func (r *Run) settle(nowMs int64, rule timerRule) {
	if !r.running() {
		return
	}
	var ready []readyWait
	ready, r.dueMs = r.readyWaits(nowMs)
	for _, w := range ready {
		switch {
		case w.signal != nil:
			w.entry.signal = w.signal
			r.unread = slices.DeleteFunc(r.unread, func(s *signal) bool { return s == w.signal })
			r.finish(w.entry, &outcome{Json: w.signal.json}, w.timeMs)
		case rule == timersMayWait && r.NeedsReplay() && len(r.unread) > 0 && r.unread[0].acceptedMs <= w.timeMs:
			r.dueMs = 0 // The replay leads here again.
			return
		default:
			r.finish(w.entry, &outcome{TimedOut: w.Kind == actorv1.Run_Entry_SIGNAL}, w.timeMs)
		}
	}
}

// readyWaits also gives the earliest deadline of the others, or 0.
func (r *Run) readyWaits(nowMs int64) (ready []readyWait, dueMs int64) {
	free := map[string][]*signal{}
	for _, s := range r.unread {
		free[s.name] = append(free[s.name], s)
	}
	for _, e := range r.entries {
		if !e.isOpenWait() {
			continue
		}
		switch signals, hasDeadline := free[e.Name], e.UntilMs != 0; {
		case len(signals) > 0 && (!hasDeadline || signals[0].acceptedMs <= e.UntilMs):
			ready, free[e.Name] = append(ready, readyWait{e, signals[0].acceptedMs, signals[0]}), signals[1:]
		case hasDeadline && e.UntilMs <= nowMs:
			ready = append(ready, readyWait{e, e.UntilMs, nil})
		case hasDeadline && (dueMs == 0 || e.UntilMs < dueMs):
			dueMs = e.UntilMs
		}
	}
	slices.SortStableFunc(ready, func(a, b readyWait) int { return cmp.Compare(a.timeMs, b.timeMs) })
	return ready, dueMs
}
