package workflow

// This file turns what the function has returned into the command that ends the run.

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

// For the function's result, and the input of a restart.
const maxEndingBytes = 768 << 10

// finish runs in the function's goroutine, because it may have to wait.
func (x *execution) finish(result string, err error) {
	var again *restart
	if errors.As(err, &again) {
		err = nil
	}
	if err != nil && !endsRun(err) {
		// Wrapping would give the node the code of a troupe.Error in it, or a troupe.DoNotRetry.
		x.abort(fmt.Errorf("the function has failed: %v; to end the run as failed, return a troupe.Errorf", err))
	}
	x.mutex.Lock()
	defer x.mutex.Unlock()
	x.exitIfEnded()
	x.exitIfBehindLog("ends")
	if err == nil {
		err = x.awaitForgottenCalls()
	}
	var ending *actorv1.RunCommand
	switch {
	case err != nil:
		ending = x.failCommand(err)
	case again != nil && len(again.input) > maxEndingBytes:
		ending = x.failCommand(tooLong("the input of the restart", again.input, maxEndingBytes))
	case again != nil:
		ending = x.restartCommand(again.input)
	case len(result) > maxEndingBytes:
		ending = x.failCommand(tooLong("the function's result", result, maxEndingBytes))
	default:
		ending = &actorv1.RunCommand{Command: &actorv1.RunCommand_ReturnJson{ReturnJson: result}}
	}
	x.commands.add(ending)
	x.end(nil)
}

// endsRun is false for a bug, and for a client's call that has met an outage and may succeed in the next replay.
func endsRun(err error) bool {
	var coded *troupe.Error
	return errors.As(err, &coded) && coded != nil && !errors.Is(err, failures.ErrInfrastructure)
}

// The methods below need the mutex.

// awaitForgottenCalls waits for the steps and children whose errors nothing would notice, and gives the first error. A
// cancellation that the function has already got from another entry is no news to it.
func (x *execution) awaitForgottenCalls() error {
	var failed *entry
	for _, e := range x.entries {
		if !e.isCall() || e.awaited || e.lost || e.detached {
			continue
		}
		x.await(e)
		isKnown := e.outcome.Cancellation != 0 && e.outcome.Cancellation <= x.commands.raised
		if failed == nil && e.outcome.Error != nil && !isKnown {
			failed = e
		}
	}
	if failed != nil {
		return x.raise(failed)
	}
	return nil
}

func (x *execution) restartCommand(input string) *actorv1.RunCommand {
	command := &actorv1.RunCommand_Restart{InputJson: input}
	for _, e := range x.entries {
		if e.kind == actorv1.Run_Entry_SIGNAL && !e.awaited && !e.replaced {
			command.UnreadWaits = append(command.UnreadWaits, uint32(e.index))
		}
	}
	return &actorv1.RunCommand{Command: &actorv1.RunCommand_Restart_{Restart: command}}
}

func (x *execution) failCommand(err error) *actorv1.RunCommand {
	command := &actorv1.RunCommand_Fail{Cancelled: errors.Is(err, ErrCancelled)}
	if command.Cancelled {
		command.Error = storedError(ErrCancelled)
	} else {
		command.Error = storedError(err)
		command.Unhandled, command.MadeLaterEntries = x.unhandledCalls(err)
	}
	return &actorv1.RunCommand{Command: &actorv1.RunCommand_Fail_{Fail: command}}
}

// unhandledCalls gives the calls that a retry sends again, and whether the function has gone on after their error.
//
// An error may join several, as those of a step and of its compensation. A retry can repeat the ones after which the
// function has made no further entry. It cannot repeat the others, because the rest of the log depends on them.
func (x *execution) unhandledCalls(err error) (unhandled []uint32, madeLaterEntries bool) {
	var passed []uint32
	canRepeatCause := false
	for _, e := range x.entries {
		if !e.isCall() || e.outcome.GetError() == nil || e.outcome.Cancellation != 0 {
			continue
		}
		isCause, wentOn := e.err != nil && errors.Is(err, e.err), e.awaited && e.awaitedAt < x.made
		switch {
		case isCause && wentOn:
			passed = append(passed, uint32(e.index))
		case isCause:
			unhandled, canRepeatCause = append(unhandled, uint32(e.index)), true
		case e.err == nil && !wentOn && !e.lost && !e.detached:
			unhandled = append(unhandled, uint32(e.index))
		}
	}
	if len(passed) > 0 && !canRepeatCause {
		return append(passed, unhandled...), true
	}
	return unhandled, false
}

// storedError needs an error that has a *troupe.Error.
func storedError(err error) *actorv1.Run_Error {
	const maxMessageBytes = 1024
	var coded *troupe.Error
	errors.As(err, &coded)
	code, message := coded.Code, coded.Message
	if code == codes.OK || code > codes.Unauthenticated {
		code = codes.Unknown
	}
	if err != error(coded) {
		// The node gives a caller without the inspect permission only the text before these words.
		message = fmt.Sprintf("%s, caused by %v", message, err)
	}
	return &actorv1.Run_Error{
		Code: int32(code), Message: shorten(message, maxMessageBytes), Type: troupe.ErrorType(err), MayHaveRun: coded.MayHaveRun,
	}
}
