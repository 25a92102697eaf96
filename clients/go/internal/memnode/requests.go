package memnode

import (
	"cmp"
	"encoding/json"
	"slices"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"
)

// deliverOutcome answers a request, unless it has had its outcome.
func (n *Node) deliverOutcome(request *message, r result) {
	sender := n.actors[request.sender]
	index := slices.Index(sender.requests, request)
	if index < 0 {
		return
	}
	sender.requests = slices.Delete(sender.requests, index, index+1)
	if request.step != nil {
		n.recordOutcome(sender, request, r)
		return
	}
	outcome := map[string]any{"context": json.RawMessage(cmp.Or(request.context, "null"))}
	if f := r.failure; f != nil {
		outcome["error"] = map[string]string{"code": code.Code(f.code).String(), "message": f.text}
	} else {
		outcome["reply"] = json.RawMessage(r.reply)
	}
	if r.timedOut {
		outcome["timed_out"] = true
	}
	text, _ := json.Marshal(outcome) // The SDK has encoded both parts.
	n.deliver(sender, &message{
		method: request.replyMethod, json: string(text), sender: request.target, traceparent: request.traceparent,
		isOutcome: true,
	})
}

func (n *Node) expireRequests(a *actor) {
	for _, request := range slices.Clone(a.requests) {
		if !request.deadline.IsZero() && !request.deadline.After(n.now) {
			f := handlerFailure(codes.DeadlineExceeded, request.target+" has not replied in time, but may still commit")
			n.deliverOutcome(request, result{failure: f, timedOut: true})
		}
	}
}
