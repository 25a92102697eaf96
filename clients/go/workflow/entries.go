package workflow

// This file makes the function's entries. It compares each with the log, or else asks the node to add it.

import (
	"cmp"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

const (
	maxLogEntries = 2000
	// For a compensation, after the function has been told that the log is full.
	spareLogEntries  = 100
	maxNameBytes     = 128
	maxArgumentBytes = 511 << 10
)

// entry is a call, child, wait, sleep or change marker.
type entry struct {
	index int
	kind  actorv1.Run_Entry_Kind
	name  string
	// It is nil unless an earlier execution has made the entry.
	logged *actorv1.RunHistory_Entry
	// The log was full. The entry has only this error, and is in no list.
	refusal error

	// It is nil until the entry has finished. The order is its position among the run's outcomes.
	outcome *actorv1.RunHistory_Outcome
	order   int

	// The function has waited until the entry had finished, when it had made so many entries.
	awaited   bool
	awaitedAt int
	// The error that the function has got from the entry.
	err error
	// The entry has lost a First, a later wait has taken its place, or the function has given up its outcome.
	lost, replaced, detached bool
}

func (e *entry) isCall() bool {
	return e.kind == actorv1.Run_Entry_CALL || e.kind == actorv1.Run_Entry_CHILD
}

func (e *entry) String() string {
	if e.name == "" {
		return string(kindOf(e.kind))
	}
	return fmt.Sprintf("%s %q", kindOf(e.kind), e.name)
}

func (e *entry) makeCommand() *actorv1.RunCommand_Make {
	return &actorv1.RunCommand_Make{Entry: uint32(e.index), Kind: e.kind, Name: e.name}
}

func mismatch(e *entry, format string, args ...any) error {
	return &failures.Mismatch{Reason: fmt.Sprintf("entry %d of the log is %v, but ", e.index, e) + fmt.Sprintf(format, args...)}
}

const determinismHint = "a workflow must be deterministic, and use Flow.Changed for new code"

// call describes a step or a child to start.
type call struct {
	kind           actorv1.Run_Entry_Kind
	name, childID  string
	compensates    bool
	encodeArgument func() (string, error)
}

func (x *execution) makeCall(c call) (*entry, error) {
	argument, encodingErr := c.encodeArgument()
	x.mutex.Lock()
	defer x.mutex.Unlock()
	e := x.nextEntry(c.kind, c.name)
	switch {
	case e.refusal != nil:
		return nil, x.raise(e)
	case e.logged.GetRaisedAtCall():
		x.followsError = true
		return nil, ErrCancelled
	case encodingErr != nil:
		x.exit(fmt.Errorf("the %v: %v", e, encodingErr))
	case !utf8.ValidString(c.childID):
		x.exit(fmt.Errorf("the ID %q of the %v is not UTF-8", c.childID, e))
	}
	hash := hashArgument(argument, c.childID)
	if err := x.arguments.check(e, hash); err != nil {
		x.exit(err)
	}
	if e.logged != nil && !e.logged.Unsent {
		return e, nil
	}
	command := e.makeCommand()
	command.ArgumentHash, command.ChildId, command.Compensates = hash, c.childID, c.compensates || x.followsError
	if len(argument) > maxArgumentBytes {
		command.OversizeBytes = uint64(len(argument))
	} else {
		command.ArgumentJson = argument
	}
	x.send(command)
	return e, nil
}

// makeWait makes the entry of a sleep or a signal. The timeout is nil for none.
func (x *execution) makeWait(kind actorv1.Run_Entry_Kind, name string, timeout *time.Duration) *entry {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	e := x.nextEntry(kind, name)
	if e.refusal != nil {
		return e
	}
	x.followsError = false
	replaced := x.replaceLostWait(name)
	if e.logged != nil {
		return e
	}
	command := e.makeCommand()
	if timeout != nil {
		command.UntilMs = x.timeMs + ceilMillis(*timeout)
	}
	if replaced != nil {
		index := uint32(replaced.index)
		command.Replaces = &index
	}
	x.send(command)
	return e
}

// ceilMillis rounds up, so that no wait ends early.
func ceilMillis(duration time.Duration) int64 {
	if duration <= 0 {
		return 0
	}
	return (duration - 1).Milliseconds() + 1
}

// replaceLostWait gives the oldest wait for this signal that has lost a First and has been abandoned, or nil. That wait
// would otherwise take the signal from the new one.
func (x *execution) replaceLostWait(name string) *entry {
	lost := slices.DeleteFunc(x.lostWaits[name], func(e *entry) bool { return e.awaited || e.replaced })
	if len(lost) == 0 {
		delete(x.lostWaits, name)
		return nil
	}
	x.lostWaits[name] = lost
	oldest := slices.MinFunc(lost, func(a, b *entry) int { return cmp.Compare(a.index, b.index) })
	oldest.replaced = true
	return oldest
}

func (x *execution) makeMarker(name string) bool {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	x.exitIfEnded()
	isInsideLog := x.made < len(x.entries)
	isLogged := isInsideLog && x.entries[x.made].kind == actorv1.Run_Entry_CHANGED && x.entries[x.made].name == name
	// A run that has skipped one part of a change must skip the others too.
	if !isLogged && (isInsideLog || x.skippedChanges[name]) {
		x.skippedChanges[name] = true
		return false
	}
	// Beyond the spare entries it needs no marker, since none can follow that would make a replay take the older code.
	if e := x.nextEntry(actorv1.Run_Entry_CHANGED, name); e.refusal == nil && e.logged == nil {
		x.send(e.makeCommand())
	}
	return true
}

// The methods below need the mutex.

// nextEntry checks the function's next entry against the log, or else appends it.
func (x *execution) nextEntry(kind actorv1.Run_Entry_Kind, name string) *entry {
	x.exitIfEnded()
	e := &entry{index: x.made, kind: kind, name: name}
	isLimited := kind != actorv1.Run_Entry_CHANGED && !x.mayUseSpare
	if e.index >= maxLogEntries+spareLogEntries || (isLimited && e.index >= maxLogEntries) {
		x.mayUseSpare = true
		e.refusal = troupe.Errorf(codes.OutOfRange,
			"%v would exceed the limit of %d entries in the log; use Restart in a long loop", e, maxLogEntries)
		return e
	}
	x.made++
	if e.index < len(x.entries) {
		logged := x.entries[e.index]
		if logged.kind != kind || logged.name != name {
			x.exit(mismatch(logged, "the function makes %v; %s", e, determinismHint))
		}
		x.timeMs = max(x.timeMs, logged.logged.GetRewoundMs())
		return logged
	}
	x.exitIfStray()
	switch {
	case kind == actorv1.Run_Entry_SLEEP:
	case name == "" || !utf8.ValidString(name) || (!e.isCall() && len(name) > maxNameBytes):
		x.exit(fmt.Errorf("the name of a %s entry is %.200q; use 1 to %d bytes of UTF-8", kindOf(kind), name, maxNameBytes))
	}
	x.entries, x.replaying = append(x.entries, e), false
	return e
}

// send pauses a fan-out whose commands no longer fit into one turn, so that its arguments do not pile up. Logged entries
// pass, because the node must get no command until all of them have been checked.
func (x *execution) send(command *actorv1.RunCommand_Make) {
	x.commands.add(&actorv1.RunCommand{Command: &actorv1.RunCommand_Make_{Make: command}})
	if x.made == len(x.entries) {
		x.suspendUntil(x.commands.fitOneTurn)
	}
}

// exitIfBehindLog checks a function that waits or ends. The earlier executions had no more outcomes than this one, so
// they cannot have got further.
func (x *execution) exitIfBehindLog(does string) {
	if x.made < len(x.entries) {
		x.exit(mismatch(x.entries[x.made], "the function %s before it; %s", does, determinismHint))
	}
}
