package workflow

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// A turn sends this much, which leaves room below the node's limits. Further turns send the rest.
const (
	maxTurnRequests     = 300
	maxTurnRequestBytes = 512 << 10
)

// ErrCancelled is what a call or a wait returns, once, after Run.Cancel. The function may go on to compensate. It is
// also the error of a cancelled run.
var ErrCancelled = troupe.Errorf(codes.Canceled, "the run was cancelled")

// Flow is one replay of a workflow's function. Only the function's own goroutine may use it; Step.Start runs steps
// concurrently.
type Flow struct {
	// ID is the run's ID, such as "17".
	ID string

	*flowProgress
}

// flowProgress is shared by all copies of a Flow.
type flowProgress struct {
	nowMs int64
	// The goroutine of the function.
	owner string
	// It is closed if the replay cannot wait for the function's goroutine to end.
	abandoned chan struct{}

	// Keeps a stray goroutine from changing the state while it is stored.
	mutex sync.Mutex
	state *state
	// The index of the entry that the function makes next.
	next   int
	timeMs int64
	// The function has been told that the log is full, so it may use the spare entries.
	mayUseSpare bool
	// The function has passed the call that it was waiting for when "cancel" arrived.
	isPastCancel bool
	// What the turn is to send, and whether a further turn must send more.
	requests     []request
	requestBytes int
	deferredSend bool
	// Once this is set, nothing that the function does has an effect.
	ending *ending
}

type request struct {
	index       int
	group, step string
	arg         json.RawMessage
}

// Time is the same in every replay: the latest time at which something has finished that the function has waited for,
// or else the time of the start or the restart.
func (f *Flow) Time() time.Time {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return time.UnixMilli(f.timeMs)
}

// Sleep waits without holding a worker. It fails with ErrCancelled, or with codes.OutOfRange if the log is full.
func (f *Flow) Sleep(duration time.Duration) error {
	_, err := f.wait(KindSleep, "", &duration)
	return err
}

// Changed lets the function change while runs are open. It is false for a run that has passed this point under the older
// code, and true for all others:
//
//	if flow.Changed("insure") {
//		_, err = Insure.Call(flow, order)
//	}
func (f *Flow) Changed(name string) bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.exitIfEnded()
	if log := f.state.Log; f.next < len(log) && (log[f.next].Kind != KindChanged || log[f.next].Name != name) {
		return false
	}
	// Beyond the spare entries it needs no marker, since none can follow that would make a replay take the older code.
	if index, isNew, err := f.advance(KindChanged, name); err == nil && isNew {
		f.state.Log[index].DoneMs = f.nowMs
	}
	return true
}

// advance gives the function's next entry, which it checks against the log or else appends. It fails if the log
// is full.
func (f *Flow) advance(kind Kind, name string) (index int, isNew bool, _ error) {
	f.exitIfEnded()
	index, made := f.next, entry{Kind: kind, Name: name}
	isLimited := kind != KindChanged && !f.mayUseSpare
	if index >= maxLogEntries+spareLogEntries || (isLimited && index >= maxLogEntries) {
		f.mayUseSpare = true
		return 0, false, troupe.Errorf(codes.OutOfRange,
			"%v would exceed the limit of %d entries in the log; use Restart in a long loop", &made, maxLogEntries)
	}
	f.next++
	if index < len(f.state.Log) {
		if logged := &f.state.Log[index]; logged.Kind != kind || logged.Name != name {
			f.exit(mismatch("entry %d of the log is %v, but the function makes %v", index, logged, &made))
		}
		return index, false, nil
	}
	f.exitIfStray()
	if kind != KindSleep && (name == "" || !utf8.ValidString(name)) {
		f.exit(ending{err: fmt.Errorf("the name of a %s entry is %q; use a name of UTF-8", kind, name)})
	}
	f.state.Log = append(f.state.Log, made)
	return index, true, nil
}

// call encodes the argument only if the request may have to be sent.
func (f *Flow) call(group, step string, encodeArg func() (json.RawMessage, error)) (int, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	index, isNew, err := f.advance(KindCall, group+"."+step)
	if err != nil {
		return 0, err
	}
	if isNew && f.state.cancelWaits() {
		f.cancelAt(index)
	}
	if f.state.cancelledAt(index) {
		return 0, ErrCancelled
	}
	// Requests go out in order, so an unsent one stays unsent once another has had to wait.
	if e := &f.state.Log[index]; isNew || (e.Unsent && !f.deferredSend) {
		arg, err := encodeArg()
		if err != nil {
			f.exit(ending{err: fmt.Errorf("the step %q: %v", e.Name, err)})
		}
		f.send(request{index, group, step, arg})
	}
	return index, nil
}

func (f *Flow) send(r request) {
	e := &f.state.Log[r.index]
	switch {
	case len(r.arg) > maxPayloadBytes:
		e.Unsent, e.DoneMs, e.Error = false, f.nowMs, failuref(codes.OutOfRange, "%s", tooLong("argument", e.Name, r.arg))
	case f.deferredSend || len(f.requests) == maxTurnRequests || f.requestBytes+len(r.arg) > maxTurnRequestBytes:
		e.Unsent, f.deferredSend = true, true
	default:
		e.Unsent = false
		f.requests = append(f.requests, r)
		f.requestBytes += len(r.arg)
	}
}

func (f *Flow) awaitCall(index int) entry {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.exitIfEnded()
	if s := f.state; s.cancelWaits() {
		e := &s.Log[index]
		if !e.done() && s.Cancel.Behind == nil {
			s.Cancel.Behind = &index
		}
		f.isPastCancel = f.isPastCancel || (s.Cancel.Behind != nil && *s.Cancel.Behind == index)
		if f.isPastCancel && e.Error != nil {
			// The cancellation would otherwise stop the first call that compensates for this error.
			s.Cancel = &cancellation{Replaced: true}
		}
	}
	return f.await(index)
}

// wait makes and awaits the entry of a sleep or a signal. The timeout is nil for none.
func (f *Flow) wait(kind Kind, name string, timeout *time.Duration) (entry, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	index, isNew, err := f.advance(kind, name)
	if err != nil {
		return entry{}, err
	}
	e := &f.state.Log[index]
	if isNew && timeout != nil {
		e.UntilMs = f.nowMs + ceilMillis(*timeout)
	}
	unread := slices.IndexFunc(f.state.Signals, func(s signal) bool { return kind == KindSignal && s.Name == name })
	switch {
	case e.done():
	case f.state.cancelWaits():
		f.cancelAt(index)
	case unread >= 0:
		e.DoneMs, e.Result = f.nowMs, f.state.Signals[unread].Value
		f.state.Signals = slices.Delete(f.state.Signals, unread, unread+1)
	case isNew && e.UntilMs == f.nowMs:
		// Otherwise only "wake" ends a wait, because a signal that was sent in time may still be in the inbox.
		e.expire(f.nowMs)
	}
	finished := f.await(index)
	if finished.Error != nil {
		return finished, ErrCancelled
	}
	return finished, nil
}

// ceilMillis rounds up, so that no wait ends early.
func ceilMillis(duration time.Duration) int64 {
	if duration <= 0 {
		return 0
	}
	return (duration - 1).Milliseconds() + 1
}

func (f *Flow) cancelAt(index int) {
	f.state.Cancel = &cancellation{Epoch: f.state.Epoch, Index: &index}
	f.state.Log[index].DoneMs, f.state.Log[index].Error = f.nowMs, failureOf(ErrCancelled)
}

// await suspends the function unless the entry is finished.
func (f *Flow) await(index int) entry {
	e := f.state.Log[index]
	if !e.done() {
		f.exitIfStray()
		f.exit(ending{suspended: true})
	}
	f.timeMs = max(f.timeMs, e.DoneMs)
	return e
}

// refuse leaves the run to a worker with other code.
func (f *Flow) refuse(format string, args ...any) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.exit(mismatch(format, args...))
}
