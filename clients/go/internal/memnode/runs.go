package memnode

// This file joins the state machine of a workflow's run to its actor. The run takes messages at once, so its inbox holds
// only the replay.

import (
	"context"
	"math"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/memrun"
)

const replayMethod = "replay"

var replayPolicy = &actorv1.RetryPolicy{MaxAttempts: math.MaxInt32}

// actorRun is the part of an actor that is a run.
type actorRun struct {
	*memrun.Run
	// The request by which another run waits for this one.
	parent *message
	// The sender of that request, which is kept after the answer.
	parentName string
	// The asks for start that wait for the first replay, which may reject the input.
	starts []*message
	// The outcomes that the instance has got.
	seen int
}

func (n *Node) isWorkflow(a *actor) bool { return n.types[a.typeName].WorkflowKeepMs != 0 }

func (n *Node) runOf(a *actor) *actorRun {
	if a.run == nil {
		a.run = &actorRun{Run: memrun.New(a.name, 0)}
	}
	a.run.KeepMs = int64(n.types[a.typeName].WorkflowKeepMs)
	return a.run
}

// applyToRun gives the reply or the refusal. updateRun must follow.
func (n *Node) applyToRun(a *actor, m *message) result {
	if r, found := a.receiptFor(m, n.now); found {
		return r
	}
	taken, err := n.runOf(a).Receive(m.method, m.json, n.now.UnixMilli())
	if err != nil {
		s := status.Convert(err)
		return result{failure: handlerFailure(s.Code(), s.Message())}
	}
	r := result{reply: strconv.FormatBool(taken)}
	a.storeReceipt(m, r, n.now)
	return r
}

// tellRun takes a client's tell.
func (n *Node) tellRun(a *actor, m *message) (dropped bool, _ *failure) {
	defer n.updateRun(a)
	r := n.applyToRun(a, m)
	return r.reply == "false", r.failure
}

// deliverToRun takes an ask, or the message of an actor.
func (n *Node) deliverToRun(a *actor, m *message) {
	defer n.updateRun(a)
	isNew := !n.runOf(a).NeedsReplay()
	r := n.applyToRun(a, m)
	switch run := a.run; {
	case m.isAsk && m.method == "start" && r.failure == nil && isNew && run.NeedsReplay():
		run.starts = append(run.starts, m)
	case m.isAsk:
		n.answer(a, m, r)
	case m.step != nil && r.failure == nil && run.parent != nil:
		n.deliverOutcome(m, result{failure: handlerFailure(codes.AlreadyExists, a.name+" has another parent")})
	case m.step != nil && r.failure == nil:
		run.parent, run.parentName, m.attempts = m, m.sender, 1
	case m.replyMethod != "":
		n.deliverOutcome(m, r)
	case r.failure != nil && len(a.deadLetters) < maxDeadLetters:
		n.addDeadLetter(a, m, r.failure)
	}
}

// updateRun follows each change of a run. It may lead to a further change of the same run, through a child.
func (n *Node) updateRun(a *actor) {
	run := a.run
	a.version++
	if run.NeedsReplay() && len(a.inbox) == 0 {
		a.inbox = append(a.inbox, &message{method: replayMethod, isReplay: true, id: a.messageID(replayMethod)})
	}
	n.wake(a)
	effects := run.TakeEffects()
	for _, request := range effects.Requests {
		m := &message{
			method: request.Method, json: request.JSON, sender: a.name, target: request.Actor, replyMethod: "step_done",
			step: &request.Call,
		}
		n.sent = append(n.sent, Sent{From: a.name, Send: &send{
			Actor: m.target, Method: m.method, Json: m.json, ReplyMethod: m.replyMethod,
		}})
		a.requests = append(a.requests, m)
		n.deliver(n.actors[m.target], m)
	}
	for _, withdrawal := range effects.Withdrawals {
		if i := slices.IndexFunc(a.requests, func(m *message) bool { return *m.step == withdrawal.Call }); i >= 0 {
			n.withdraw(a.requests[i], withdrawal.Steps)
		}
	}
	if parent := run.parent; parent != nil && run.Finished() {
		run.parent = nil
		n.deliverOutcome(parent, resultOfRun(run.Run))
	}
}

func resultOfRun(run *memrun.Run) result {
	reply, err := run.Result()
	if err == nil {
		return result{reply: reply}
	}
	f := handlerFailure(codes.Code(err.Code), err.Message)
	f.errorType = err.Type
	return result{failure: f}
}

// withdraw cancels a child. A step ends as soon as no attempt is running.
func (n *Node) withdraw(request *message, withSteps bool) {
	target := n.actors[request.target]
	if n.isWorkflow(target) {
		n.tellRun(target, &message{method: "cancel", json: `{"withdraw":` + strconv.FormatBool(withSteps) + `}`})
	} else {
		request.withdrawn = true
		n.wake(target)
	}
}

func (n *Node) recordOutcome(a *actor, request *message, r result) {
	var err *actorv1.Run_Error
	if f := r.failure; f != nil {
		err = &actorv1.Run_Error{Code: int32(f.code), Message: f.text, Type: f.errorType, MayHaveRun: request.attempts > 0}
	}
	a.run.Answer(*request.step, r.reply, err, n.now.UnixMilli())
	n.updateRun(a)
}

func (n *Node) advanceRun(a *actor) {
	if a.run == nil || a.run.DueMs() == 0 || a.run.DueMs() > n.now.UnixMilli() {
		return
	}
	if a.run.Advance(n.now.UnixMilli()); !a.run.Exists() {
		a.erase()
	}
	n.updateRun(a)
}

// releaseStarts answers the asks that wait for the first replay, unless that is running.
func (n *Node) releaseStarts(a *actor, r result) {
	if a.run != nil && a.turn == nil {
		for _, m := range a.run.starts {
			n.answer(a, m, r)
		}
		a.run.starts = nil
	}
}

// historyFor gives an instance what it has not seen.
func (r *actorRun) historyFor(isNewInstance bool) *actorv1.RunHistory {
	history := r.History()
	known := r.seen
	if r.seen = len(history.Outcomes); isNewInstance {
		return history
	}
	return &actorv1.RunHistory{Outcomes: history.Outcomes[known:]}
}

// completeReplay drops the instance unless it has further commands. So each replay starts from the top, and a test
// notices a function that is not deterministic.
func (n *Node) completeReplay(t *turn, outcome *turnResult) {
	a := t.actor
	for _, target := range a.run.Targets(outcome.Commands) {
		if _, f := n.find(target); f != nil {
			n.fail(t, f, nil)
			return
		}
	}
	if !outcome.MoreCommands {
		a.passivate()
	}
	clear(a.unreadable)
	a.popFront()
	a.run.Apply(outcome, uint32(a.run.seen), n.now.UnixMilli())
	n.releaseStarts(a, result{reply: "true"})
	n.updateRun(a)
}

// failReplay never gives the replay up, unless no worker can decode the input.
func (n *Node) failReplay(a *actor, f *failure, undecodable bool) {
	a.passivate()
	switch {
	case undecodable:
		a.popFront()
		a.run.RejectInput(f.text, n.now.UnixMilli())
		n.releaseStarts(a, result{failure: f})
		n.updateRun(a)
	case f.reason == unknownActor: // The type that the function calls may still come.
		a.front.retryAt, a.front.lacks = n.now.Add(stallPause), f.text
	default:
		n.countFailure(a, f, replayPolicy)
	}
}

// GetRun fills the fields that the SDK reads.
func (s inspectService) GetRun(ctx context.Context,
	request *actorv1.GetRunRequest) (response *actorv1.GetRunResponse, err error) {
	s.node.await(ctx, request.WaitMs, func() bool {
		a, f := s.node.find(request.Actor)
		if f != nil {
			err = f.err()
			return true
		}
		response, err = a.reportRun()
		return err != nil || a.run.Finished()
	})
	return response, err
}

func (a *actor) reportRun() (*actorv1.GetRunResponse, error) {
	switch {
	case a.state != "":
		return nil, status.Errorf(codes.FailedPrecondition, "%s is an actor, but not the run of a workflow", a.name)
	case a.run == nil || !a.run.Exists():
		return nil, status.Errorf(codes.NotFound, "there is no run %s: it has not been started, or has been deleted", a.name)
	}
	response := &actorv1.GetRunResponse{Run: a.run.Describe(), FunctionError: a.front.lastError}
	response.Run.Parent = a.run.parentName
	if count := len(a.deadLetters); count > 0 && response.FunctionError == "" {
		response.DeadLetterError = a.deadLetters[count-1].info.Error
	}
	return response, nil
}

func (inspectService) ListRuns(context.Context, *actorv1.ListRunsRequest) (*actorv1.ListRunsResponse, error) {
	return nil, errNeedsNode
}
