package memrun

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

// Receive applies a message of a client or an actor. It reports false if the run has dropped the message, and gives a
// gRPC status if the run refuses it.
func (r *Run) Receive(method, argument string, nowMs int64) (bool, error) {
	switch method {
	case "start":
		var start struct{ Input json.RawMessage }
		if !parse(argument, &start) {
			return false, status.Error(codes.InvalidArgument, `start takes {"input": VALUE}`)
		}
		return true, r.start(cmp.Or(string(start.Input), "null"), nowMs)
	case "signal":
		var signal struct {
			Name  string
			Value json.RawMessage
		}
		if !parse(argument, &signal) {
			return false, status.Error(codes.InvalidArgument, `signal takes {"name": NAME, "value": VALUE}`)
		}
		return r.signal(signal.Name, cmp.Or(string(signal.Value), "true"), nowMs)
	case "cancel":
		var cancel struct{ Withdraw bool }
		if !parse(argument, &cancel) {
			return false, status.Error(codes.InvalidArgument, `cancel takes nothing, or {"withdraw": true}`)
		}
		return r.cancel(cancel.Withdraw, nowMs), nil
	case "retry":
		return false, status.Error(codes.FailedPrecondition, "troupetest.InProcess cannot retry a run; use troupetest.StartNode")
	}
	return false, status.Errorf(codes.Unimplemented, "%s has no message %.100q: it accepts start, signal, cancel, retry",
		r.actor, method)
}

// parse refuses a misspelled member, which would otherwise count as absent.
func parse(argument string, fields any) bool {
	return argument == "" || jsonvalue.UnmarshalState(argument, fields) == nil
}

func (r *Run) start(input string, nowMs int64) error {
	if r.Exists() && r.status != actorv1.Run_PENDING && !r.inputRejected {
		if !equalJSON(input, r.firstInput) {
			return status.Errorf(codes.AlreadyExists, "%s was started with another input; use another ID", r.actor)
		}
		return nil
	}
	if err := r.begin(input, nowMs); err != nil {
		return err
	}
	*r = Run{
		KeepMs: r.KeepMs, actor: r.actor, history: r.history, signalCount: r.signalCount,
		status: actorv1.Run_RUNNING, startedMs: nowMs, firstInput: input,
	}
	return nil
}

func (r *Run) signal(name, value string, nowMs int64) (bool, error) {
	bytes := r.dataBytes + len(name) + len(value)
	isAwaited := slices.ContainsFunc(r.entries, func(e *entry) bool { return e.isOpenWait() && e.Name == name })
	switch {
	case name == "" || len(name) > maxNameBytes:
		return false, status.Errorf(codes.InvalidArgument, "the name of a signal has 1 to %d bytes", maxNameBytes)
	case value == "null":
		return false, status.Errorf(codes.InvalidArgument,
			"the value of the signal %q is null, which the run would take for a timeout; send true", name)
	case r.Finished():
		return false, nil
	case bytes > maxRunDataBytes && !(isAwaited && len(value) <= smallValueBytes):
		return false, noSpace("the signal "+strconv.Quote(name), bytes)
	case !r.Exists():
		r.status, r.dueMs = actorv1.Run_PENDING, nowMs+r.KeepMs
	}
	r.signalCount++
	r.unread, r.dataBytes = append(r.unread, &signal{r.signalCount, name, value, nowMs}), bytes
	r.settle(nowMs, timersMayWait)
	return true, nil
}

func (r *Run) cancel(withdraw bool, nowMs int64) bool {
	if !r.running() {
		return false
	}
	r.settle(nowMs, timersFinish)
	isNewsToChildren := !r.cancelPending() || (withdraw && !r.withdrawsSteps)
	if isNewsToChildren {
		r.withdrawsSteps = withdraw
	}
	r.cancels, r.dueMs = r.cancelsRaised+1, 0
	for _, e := range r.entries {
		switch {
		case e.isOpenWait():
			r.finishCancelled(e, nowMs)
		case !e.isCall() || e.outcome != nil || e.Compensates:
		case (e.isChild() && isNewsToChildren) || (!e.isChild() && withdraw && !e.withdrawn):
			e.withdrawn = true
			r.effects.Withdrawals = append(r.effects.Withdrawals, Withdrawal{Call{r.epoch, e.Entry}, withdraw})
		}
	}
	return true
}

// Answer records the outcome of a request, which is the failure unless that is nil.
func (r *Run) Answer(call Call, reply string, failure *actorv1.Run_Error, nowMs int64) {
	if call.Epoch != r.epoch {
		return
	}
	r.settle(nowMs, timersFinish)
	e, o := r.entries[call.Entry], &outcome{Error: failure}
	switch bytes := r.dataBytes + len(reply); {
	case failure == nil && len(reply) > smallValueBytes && bytes > maxRunDataBytes:
		o.Error = errorOf(noSpace("the result of "+e.label(), bytes))
		o.Error.MayHaveRun = true
	case failure == nil:
		o.Json, r.dataBytes = reply, bytes
	case e.withdrawn && codes.Code(failure.Code) == codes.Canceled:
		o.Cancellation = r.cancels
	}
	r.finish(e, o, nowMs)
}

// equalJSON ignores the order of members and the spelling of numbers, in which languages differ.
func equalJSON(a, b string) bool {
	var first, second any
	return jsonvalue.Unmarshal(a, &first) == nil && jsonvalue.Unmarshal(b, &second) == nil && equalValues(first, second)
}

func equalValues(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, equalValues)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalValues)
	case json.Number:
		b, ok := b.(json.Number)
		return ok && (a == b || equalNumbers(a, b))
	}
	return a == b
}

func equalNumbers(a, b json.Number) bool {
	const precisionBits = 256
	first, _, firstErr := big.ParseFloat(a.String(), 10, precisionBits, big.ToNearestEven)
	second, _, secondErr := big.ParseFloat(b.String(), 10, precisionBits, big.ToNearestEven)
	return firstErr == nil && secondErr == nil && first.Cmp(second) == 0
}
