package memrun

import (
	"cmp"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// Targets gives the actors that these commands would call.
func (r *Run) Targets(commands []*actorv1.RunCommand) (actors []string) {
	for _, command := range commands {
		if e := (&entry{RunCommand_Make: command.GetMake()}); e.RunCommand_Make != nil && e.isCall() {
			actor, _ := r.target(e)
			actors = append(actors, actor)
		}
	}
	return actors
}

// Apply takes the result of a replay that has seen so many outcomes.
func (r *Run) Apply(result *actorv1.InvocationResult_Turn, seen uint32, nowMs int64) {
	r.seen, r.moreCommands = &seen, result.MoreCommands
	for _, command := range result.Commands {
		switch c := command.Command.(type) {
		case *actorv1.RunCommand_Make_:
			r.make(c.Make, nowMs)
		case *actorv1.RunCommand_Raised:
			r.cancelsRaised = max(r.cancelsRaised, c.Raised)
		case *actorv1.RunCommand_ProgressJson:
			r.progress = c.ProgressJson
		case *actorv1.RunCommand_Restart_:
			r.restart(c.Restart, nowMs)
		case *actorv1.RunCommand_ReturnJson:
			r.result = c.ReturnJson
			r.end(actorv1.Run_COMPLETED, nil, nowMs)
		case *actorv1.RunCommand_Fail_:
			if r.end(actorv1.Run_FAILED, c.Fail.Error, nowMs); c.Fail.Cancelled {
				r.status = actorv1.Run_CANCELLED
			}
		}
	}
	r.settle(nowMs, timersMayWait)
}

// RejectInput fails a new run whose input no worker can decode.
func (r *Run) RejectInput(reason string, nowMs int64) {
	r.inputRejected = true
	r.end(actorv1.Run_FAILED, errorOf(status.Error(codes.InvalidArgument, reason)), nowMs)
}

func (r *Run) make(command *actorv1.RunCommand_Make, nowMs int64) {
	if command.Replaces != nil {
		lost := r.entries[*command.Replaces]
		if lost.isOpenWait() {
			r.finish(lost, &outcome{TimedOut: true}, nowMs)
		}
		r.giveSignalBack(lost)
		lost.replaced = true
	}
	e := &entry{RunCommand_Make: command, madeMs: nowMs}
	r.entries = append(r.entries, e)
	switch {
	case e.Kind == actorv1.Run_Entry_CHANGED:
	case r.cancelPending() && !e.Compensates:
		r.finishCancelled(e, nowMs)
	case e.OversizeBytes > 0:
		r.finish(e, &outcome{Error: errorOf(status.Errorf(codes.OutOfRange,
			"the argument of %s has %d bytes, and the limit is %d; store large data in keys",
			e.label(), e.OversizeBytes, maxArgumentBytes))}, nowMs)
	case e.isCall():
		request := Request{Call: Call{r.epoch, e.Entry}, JSON: e.ArgumentJson}
		if request.Actor, request.Method = r.target(e); e.isChild() {
			request.JSON = `{"input":` + cmp.Or(e.ArgumentJson, "null") + `}`
		}
		r.effects.Requests = append(r.effects.Requests, request)
	}
}

func (r *Run) restart(command *actorv1.RunCommand_Restart, nowMs int64) {
	for _, index := range command.UnreadWaits {
		r.giveSignalBack(r.entries[index])
	}
	if err := r.begin(command.InputJson, nowMs); err != nil {
		r.end(actorv1.Run_FAILED, errorOf(err), nowMs)
	} else {
		r.epoch++
	}
}

func (r *Run) giveSignalBack(wait *entry) {
	if wait.signal != nil {
		r.unread, wait.signal = append(r.unread, wait.signal), nil
		slices.SortFunc(r.unread, func(a, b *signal) int { return cmp.Compare(a.number, b.number) })
	}
}
