package workflow

import (
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const maxProgressBytes = 4 << 10

// ErrCancelled is the error of each call and wait that Run.Cancel has ended. The function may go on to compensate. It is
// also the error of a cancelled run. Test for it with errors.Is.
var ErrCancelled = troupe.Errorf(codes.Canceled, "the run was cancelled")

// Flow is a function's access to its run. Only the function's own goroutine may use it; handles and child runs let
// things happen concurrently.
type Flow struct {
	// ID is the run's ID, such as "17".
	ID string

	// All copies of a Flow share it.
	*execution
}

// Time is the same in every replay: the latest time at which something has finished that the function has waited for,
// or else the time of the start or the restart.
func (f *Flow) Time() time.Time {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return time.UnixMilli(f.timeMs)
}

// Replaying reports whether the function is repeating what it has done before. Use it to log something only once, and
// never to decide on a call or a wait.
func (f *Flow) Replaying() bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return f.replaying
}

// SetProgress gives Run.Status and Workflow.ListRuns a value of up to 4 KiB of JSON. It adds nothing to the log.
func (f *Flow) SetProgress(value any) {
	text, err := encode("progress", value)
	if len(text) > maxProgressBytes {
		err = fmt.Errorf("the progress has %d bytes, and the limit is %d", len(text), maxProgressBytes)
	}
	if err != nil {
		f.abort(err)
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if !f.ended {
		f.commands.progress = text
	}
}

// Sleep waits until Time has advanced by the duration, without holding a worker. It fails with ErrCancelled, or with
// codes.OutOfRange if the log is full.
func (f *Flow) Sleep(duration time.Duration) error {
	_, err := f.After(duration).Wait()
	return err
}

// After starts a Sleep without waiting for it, to be the deadline in a First.
func (f *Flow) After(duration time.Duration) *Handle[troupe.None] {
	return &Handle[troupe.None]{f.execution, f.makeWait(actorv1.Run_Entry_SLEEP, "", &duration)}
}

// Changed lets the function change while runs are open. It is false for a run that has passed this point under the older
// code, and stays false for that name until the run restarts. It is true for all others:
//
//	if flow.Changed("insure") {
//		_, err = Insure.Call(flow, order)
//	}
func (f *Flow) Changed(name string) bool { return f.makeMarker(name) }
