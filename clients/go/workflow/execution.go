package workflow

// This file has the side of a workflow's function: how its goroutine is parked, and how it ends.

import (
	"errors"
	"runtime"
	"sync"
)

// execution is one pass of the function over its run's log. It lasts for many replays.
type execution struct {
	// The function and the replayer take turns. The mutex is there for a function that is late, and a stray goroutine.
	// A method that may exit needs it with a deferred unlock.
	mutex sync.Mutex

	// The logged entries, and then the new ones. The function has made the first so many of them.
	entries []*entry
	made    int
	// The function has been told that the log is full, so it may use the spare entries.
	mayUseSpare bool
	// The function has got an error since its last sleep or wait, so its calls count as compensating.
	followsError bool
	// The waits that have lost a First, by their signal's name.
	lostWaits map[string][]*entry
	// The names for which Changed has been false.
	skippedChanges map[string]bool
	arguments      argumentCheck
	commands       commandQueue

	timeMs int64
	// The function repeats itself until it gets an outcome beyond so many, or makes a new entry.
	replaying        bool
	replayedOutcomes int

	// The root of the function's goroutine; see rootFrame.
	root uintptr
	// What the parked function waits for. The replayer clears it, and signals resumed.
	condition func() bool
	resumed   sync.Cond
	// It gets a value when the function is parked, or the execution ends.
	paused chan struct{}
	// Nothing that the function does has an effect any more. With an error, the turn fails.
	ended bool
	err   error
}

func newExecution() *execution {
	x := &execution{lostWaits: map[string][]*entry{}, skippedChanges: map[string]bool{}, paused: make(chan struct{}, 1)}
	x.resumed.L = &x.mutex
	return x
}

// abort is exit for a caller without the mutex.
func (x *execution) abort(err error) {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	x.exit(err)
}

// The methods below need the mutex.

func (x *execution) suspendUntil(condition func() bool) {
	if condition() {
		return
	}
	x.exitIfStray()
	x.exitIfBehindLog("waits")
	x.condition = condition
	x.pause()
	for x.condition != nil && !x.ended {
		x.resumed.Wait()
	}
	x.exitIfEnded()
}

func (x *execution) pause() {
	select {
	case x.paused <- struct{}{}:
	default:
	}
}

// end keeps the first ending. So a panic of a deferred function cannot replace the cause for which it runs.
func (x *execution) end(err error) {
	if !x.ended {
		x.ended, x.err = true, err
		x.resumed.Signal()
		x.pause()
	}
}

// exit ends the execution and the calling goroutine.
func (x *execution) exit(err error) {
	x.end(err)
	runtime.Goexit()
}

// exitIfEnded also stops a deferred function, which would otherwise go on with a result that does not exist.
func (x *execution) exitIfEnded() {
	if x.ended {
		runtime.Goexit()
	}
}

// exitIfStray refuses another goroutine than the function's, since the order of their entries would vary. Entries that
// have finished do without the check, because they have passed it before.
func (x *execution) exitIfStray() {
	if x.condition != nil || rootFrame() != x.root {
		x.exit(errors.New("the Flow is used by another goroutine; start steps or child runs, and wait for their handles"))
	}
}

// rootFrame gives the place in the code at which the calling goroutine began. That tells a workflow's goroutine from
// those that the application starts, at a fraction of the cost of reading a goroutine's ID from a stack trace.
func rootFrame() uintptr {
	var shallow [32]uintptr
	for frames := shallow[:]; ; frames = make([]uintptr, 4*len(frames)) {
		if count := runtime.Callers(1, frames); count < len(frames) {
			return frames[count-2] // The last one is runtime.goexit.
		}
	}
}
