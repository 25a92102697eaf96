package workflow

// This file decides what the end of a replay means for its run.

import (
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/failures"
)

// conclude puts the function's ending into the state, or gives the error with which the turn fails.
func conclude(flow *Flow, end ending) error {
	s := flow.state
	var again *restart
	var unusable *failures.UnusableState
	switch {
	case end.suspended:
	case !end.returned || errors.As(end.err, &unusable):
		return end.err
	case end.err != nil && !errors.As(end.err, &again) && !endsRun(end.err):
		// Wrapping would let a troupe.DoNotRetry in it turn the turn's message into a dead letter.
		return fmt.Errorf("the function has failed: %v; to end the run as failed, return a troupe.Errorf", end.err)
	case flow.next < len(s.Log):
		return mismatch("entry %d of the log is %v, but the function ends before it", flow.next, &s.Log[flow.next]).err
	case flow.deferredSend:
		// Every step that was started must run. The function ends in the same way once the last one is sent.
	case again != nil:
		s.restart(again.input, flow.nowMs)
	case end.err == nil:
		s.complete(end.result, flow.nowMs)
	case errors.Is(end.err, ErrCancelled):
		s.fail(Cancelled, failureOf(ErrCancelled), flow.nowMs)
	default:
		s.fail(Failed, failureOf(end.err), flow.nowMs)
	}
	// The node would refuse this state too, but then give the turn's message up after five attempts.
	if !s.fits(maxStateBytes) {
		return fmt.Errorf("the run's state would exceed %d bytes with %s; keep large data in keys, or use Restart",
			maxStateBytes, s.lastEntry())
	}
	return nil
}

// endsRun is false for a bug, and for a client's call that has met an outage and may succeed in the next replay.
func endsRun(err error) bool {
	return failureOf(err) != nil && !errors.Is(err, failures.ErrInfrastructure)
}

func (s *state) lastEntry() string {
	if len(s.Log) == 0 {
		return "an empty log"
	}
	return s.Log[len(s.Log)-1].String()
}

func (s *state) fail(phase Phase, cause *failure, nowMs int64) {
	s.Phase, s.Result, s.Error, s.EndedMs = phase, nil, cause, nowMs
}

func (s *state) complete(result json.RawMessage, nowMs int64) {
	s.Phase, s.Result, s.EndedMs = Completed, result, nowMs
	if len(result) > smallOutcomeBytes && !s.fits(maxFilledBytes) {
		s.fail(Failed, overfills("the function's result", len(result)), nowMs)
	}
}

func (s *state) restart(input json.RawMessage, nowMs int64) {
	next := *s
	if s.Epoch == 0 {
		next.FirstInput = s.Input
	}
	next.Input, next.Epoch, next.EpochMs, next.Log = input, s.Epoch+1, nowMs, []entry{}
	if !next.fits(maxFilledBytes) {
		s.fail(Failed, overfills("the input of the restart", len(input)), nowMs)
		return
	}
	*s = next
}

func overfills(what string, size int) *failure {
	return failuref(codes.OutOfRange, "%s has %d bytes, and would fill the run beyond %d; keep large data in keys",
		what, size, maxFilledBytes)
}
