// Package memrun is the test kit's model of the state machine of a workflow's run, durable/workflows/run_machine.h. It has
// no storage, conversion or retry. docs/internals/workflows.md has its rules, and it must pass the cases in
// clients/conformance/workflow_cases.json.
//
// messages.go takes what clients and steps send, commands.go what the function asks for, and waits.go ends sleeps and
// waits. All times are milliseconds since 1970.
package memrun

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/runs"
)

const (
	// For the input, the results and the signals together.
	maxRunDataBytes = 768 << 10
	// A full run still takes a result or an awaited signal of this size, so that it can compensate and finish.
	smallValueBytes  = 128
	maxArgumentBytes = 511 << 10
	maxNameBytes     = 128
	maxIDBytes       = 256
)

type outcome = actorv1.RunHistory_Outcome

// Run is one run, which need not exist. It is not safe for concurrent use.
type Run struct {
	// KeepMs is how long it stays once it has finished, or while it has not started.
	KeepMs int64

	actor  string
	status actorv1.Run_Status
	// When a timer is due, or a run that is not running is deleted. 0 if there is no such time.
	dueMs              int64
	startedMs, endedMs int64
	epoch              uint64
	firstInput         string
	result, progress   string
	err                *actorv1.Run_Error
	// No worker could decode the input, so another start may replace the run.
	inputRejected bool
	// A cancellation is pending while the first exceeds the second.
	cancels, cancelsRaised uint32
	// The children have been asked to withdraw their steps.
	withdrawsSteps bool
	signalCount    int

	history
	effects Effects
}

// history is what a restart replaces.
type history struct {
	beganMs  int64
	input    string
	entries  []*entry
	outcomes []*outcome
	// Oldest first.
	unread    []*signal
	dataBytes int
	// The outcomes that the last replay has seen, or nil if there has been none.
	seen         *uint32
	moreCommands bool
}

type entry struct {
	*actorv1.RunCommand_Make
	madeMs  int64
	outcome *outcome
	// The one that a wait has taken.
	signal              *signal
	withdrawn, replaced bool
}

type signal struct {
	number     int
	name, json string
	acceptedMs int64
}

// Call names the request of a step or a child.
type Call struct {
	Epoch uint64
	Entry uint32
}

// Request starts a step or a child.
type Request struct {
	Call
	Actor, Method, JSON string
}

// Withdrawal passes a cancellation on to a step or a child. With Steps, a child withdraws its own steps too.
type Withdrawal struct {
	Call
	Steps bool
}

// Effects is what a run has to send.
type Effects struct {
	Requests    []Request
	Withdrawals []Withdrawal
}

// New makes a run that does not exist until it gets a start or a signal.
func New(actor string, keepMs int64) *Run { return &Run{actor: actor, KeepMs: keepMs} }

// Exists is false before the first start or signal, and after the run has expired.
func (r *Run) Exists() bool { return r.status != actorv1.Run_STATUS_UNSPECIFIED }

// Finished reports whether the run has a result or an error.
func (r *Run) Finished() bool { return runs.HasFinished(r.status) }

// DueMs is when Advance has something to do, or 0.
func (r *Run) DueMs() int64 { return r.dueMs }

// NeedsReplay reports whether the function has something to see or to send.
func (r *Run) NeedsReplay() bool {
	return r.running() && (r.seen == nil || int(*r.seen) < len(r.outcomes) || r.moreCommands)
}

// TakeEffects gives each request and withdrawal once.
func (r *Run) TakeEffects() (taken Effects) {
	taken, r.effects = r.effects, Effects{}
	return taken
}

func (r *Run) running() bool { return r.status == actorv1.Run_RUNNING }

func (r *Run) cancelPending() bool { return r.cancels > r.cancelsRaised }

// begin starts an epoch, which has only the signals that are unread.
func (r *Run) begin(input string, nowMs int64) error {
	next := history{beganMs: nowMs, input: input, unread: r.unread, dataBytes: len(input)}
	for _, s := range r.unread {
		next.dataBytes += len(s.name) + len(s.json)
	}
	if next.dataBytes > maxRunDataBytes {
		return noSpace("the input", next.dataBytes)
	}
	r.history, r.dueMs = next, 0
	return nil
}

func (r *Run) end(status actorv1.Run_Status, err *actorv1.Run_Error, nowMs int64) {
	r.status, r.err, r.endedMs, r.dueMs = status, err, nowMs, nowMs+r.KeepMs
}

func (r *Run) finish(e *entry, o *outcome, timeMs int64) {
	o.Entry, o.TimeMs = e.Entry, timeMs
	e.outcome, r.outcomes = o, append(r.outcomes, o)
}

func (r *Run) finishCancelled(e *entry, nowMs int64) {
	cancelled := errorOf(status.Error(codes.Canceled, "the run was cancelled"))
	r.finish(e, &outcome{Error: cancelled, Cancellation: r.cancels}, nowMs)
}

func noSpace(what string, bytes int) error {
	return status.Errorf(codes.OutOfRange, "%s would make the run's data %d bytes, and the limit is %d; "+
		"store large data in keys", what, bytes, maxRunDataBytes)
}

func errorOf(err error) *actorv1.Run_Error {
	s := status.Convert(err)
	return &actorv1.Run_Error{Code: int32(s.Code()), Message: s.Message()}
}

func (e *entry) isChild() bool { return e.Kind == actorv1.Run_Entry_CHILD }

func (e *entry) isCall() bool { return e.Kind == actorv1.Run_Entry_CALL || e.isChild() }

func (e *entry) isOpenWait() bool {
	return e.outcome == nil && (e.Kind == actorv1.Run_Entry_SIGNAL || e.Kind == actorv1.Run_Entry_SLEEP)
}

func (e *entry) label() string {
	if e.isChild() {
		return fmt.Sprintf("the child %q", e.Name)
	}
	return fmt.Sprintf("the step %q", e.Name)
}

// target gives the actor and the method of a step or a child.
func (r *Run) target(e *entry) (actor, method string) {
	typeName, method := e.Name, "start"
	if dot := strings.LastIndex(e.Name, "."); !e.isChild() && dot >= 0 {
		typeName, method = e.Name[:dot], e.Name[dot+1:]
	}
	if e.ChildId != "" {
		return typeName + ":" + e.ChildId, method
	}
	run, suffix := r.actor, fmt.Sprintf("/%d.%d.%d", r.startedMs, r.epoch, e.Entry)
	if len(run)+len(suffix) > maxIDBytes {
		run = fmt.Sprintf("%.16x", sha256.Sum256([]byte(run)))
	}
	return typeName + ":" + run + suffix, method
}
