package memnode

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const heartbeatInterval = 2 * time.Second

type worker struct {
	types    map[string]*actorv1.HostRequest_Type
	turns    map[uint64]*turn
	draining bool
	// The turns that were late, until their handlers return.
	abandoned map[uint64]*turn
	// Responses are sent outside the node's lock. They are bounded, since an actor has one turn at a time.
	unsent []*actorv1.HostResponse
	wake   chan struct{}
}

func (w *worker) send(response *actorv1.HostResponse) {
	w.unsent = append(w.unsent, response)
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *worker) stillRuns(m *message) bool {
	for _, t := range w.abandoned {
		if t.message.id == m.id {
			return true
		}
	}
	return false
}

type hostService struct {
	actorv1.UnimplementedHostServiceServer
	node *Node
}

func (s hostService) Host(stream actorv1.HostService_HostServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	n := s.node
	w := &worker{
		types: map[string]*actorv1.HostRequest_Type{}, turns: map[uint64]*turn{}, abandoned: map[uint64]*turn{},
		wake: make(chan struct{}, 1),
	}
	if n.update(func() { err = n.attach(w, first.Open.GetTypes()) }); err != nil {
		return err
	}
	defer n.update(func() { n.detach(w) })
	go func() {
		for request, err := stream.Recv(); err == nil; request, err = stream.Recv() {
			n.update(func() { n.receive(w, request) })
		}
	}()
	for heartbeats, drained := time.Tick(heartbeatInterval), false; !drained; {
		responses := []*actorv1.HostResponse{{}}
		select {
		case <-stream.Context().Done():
			return nil
		case <-heartbeats:
		case <-w.wake:
			n.update(func() { responses, w.unsent, drained = w.unsent, nil, w.draining && len(w.turns) == 0 })
		}
		for _, response := range responses {
			if err := stream.Send(response); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *Node) attach(w *worker, types []*actorv1.HostRequest_Type) error {
	if len(types) == 0 || len(types) > maxTypes {
		return status.Errorf(codes.InvalidArgument, "a worker must declare 1 to %d actor types", maxTypes)
	}
	for _, t := range types {
		badName := func(m *actorv1.HostRequest_Method) bool { return m.Name == "" || len(m.Name) > maxMethodName }
		switch known := n.types[t.Name]; {
		case !typeNameFormat.MatchString(t.Name):
			return status.Errorf(codes.InvalidArgument,
				"invalid actor name %q: use 1 to 100 characters from A-Z a-z 0-9 _ . -", t.Name)
		case (len(t.Methods) == 0 && t.WorkflowKeepMs == 0) || len(t.Methods) > maxMethods,
			slices.ContainsFunc(t.Methods, badName):
			return status.Errorf(codes.InvalidArgument,
				"the actor type %s needs 1 to %d methods, with names of 1 to %d bytes", t.Name, maxMethods, maxMethodName)
		case t.Name == "counter" || isReserved(t.Name):
			return status.Errorf(codes.FailedPrecondition,
				"the actor type %s is built into the node: choose another name", t.Name)
		case w.types[t.Name] != nil:
			return status.Errorf(codes.InvalidArgument, "the actor type %s is declared twice", t.Name)
		case known != nil && known.Durable != t.Durable:
			return status.Errorf(codes.FailedPrecondition, "the actor type %s is known with another durability", t.Name)
		}
		w.types[t.Name] = t
	}
	for _, t := range types {
		n.types[t.Name] = t
	}
	w.send(&actorv1.HostResponse{Opened: true})
	n.workers = append(n.workers, w)
	for _, a := range n.sortedActors() {
		if !a.front.waitingSince.IsZero() {
			a.front.waitingSince, a.front.retryAt, a.front.lacks = time.Time{}, time.Time{}, ""
			n.wake(a)
		}
	}
	return nil
}

func (n *Node) detach(w *worker) {
	n.workers = slices.DeleteFunc(n.workers, func(other *worker) bool { return other == w })
	for _, a := range n.sortedActors() {
		if a.worker != w {
			continue
		}
		// A durable turn has committed nothing, and runs again.
		if t := a.turn; t != nil {
			t.message.undone = true
			if n.endTurn(t); !a.durable {
				lost := refusal(connectionLost, "the worker that hosts %s has disconnected", a.name)
				lost.delivery = actorv1.CallError_MAYBE_DELIVERED
				n.answer(a, t.message, result{failure: lost})
			}
		}
		a.passivate()
	}
}

func (n *Node) receive(w *worker, request *actorv1.HostRequest) {
	for _, result := range request.Results {
		if t := w.turns[result.Id]; t != nil {
			n.complete(t, result)
		} else if t := w.abandoned[result.Id]; t != nil {
			n.endAbandoned(w, t)
		}
	}
	if w.draining = w.draining || request.Drain; w.draining {
		w.send(&actorv1.HostResponse{}) // The stream may be able to end.
	}
}

func (a *actor) passivate() {
	if a.worker != nil {
		a.worker.send(&actorv1.HostResponse{Passivated: []uint64{a.instance}})
		a.worker, a.idleAt = nil, time.Time{}
	}
}

func findMethod(t *actorv1.HostRequest_Type, name string) *actorv1.HostRequest_Method {
	for _, method := range t.Methods {
		if method.Name == name {
			return method
		}
	}
	return nil
}

func (n *Node) isHosted(a *actor) bool {
	return slices.ContainsFunc(n.workers, func(w *worker) bool { return w.types[a.typeName] != nil })
}

// selectWorker prefers the one where the actor is active.
func (n *Node) selectWorker(a *actor, m *message) (*worker, *failure) {
	f := refusal(hostUnavailable, "no worker hosts %s: pass its type to Host", a.name)
	for _, w := range append([]*worker{a.worker}, n.workers...) {
		if w != nil && w.takes(a) && !slices.Contains(m.refusedBy, w) {
			if f = w.checkCapable(a, m); f == nil {
				return w, nil
			}
		}
	}
	return nil, f
}

// takes holds during a drain only for what the ask of a handler needs.
func (w *worker) takes(a *actor) bool {
	return w.types[a.typeName] != nil && (!w.draining || (len(w.turns) > 0 && a.hasNestedAsk()))
}

func (w *worker) checkCapable(a *actor, m *message) *failure {
	t := w.types[a.typeName]
	if a.schemaVersion > cmp.Or(t.SchemaVersion, 1) || a.unreadable[w] != "" {
		return refusal(suspended, "%s is suspended, and keeps its data until a program can read it: %s",
			a.name, cmp.Or(a.unreadable[w], "its schema version is above the worker's"))
	}
	switch {
	case !m.isReplay:
		return checkMethod(t, a, m)
	case t.WorkflowKeepMs == 0:
		return refusal(hostUnavailable, "the worker does not host %s as a workflow", a.typeName)
	}
	return nil
}

func checkMethod(t *actorv1.HostRequest_Type, a *actor, m *message) *failure {
	if method := findMethod(t, m.method); method != nil && (!method.Internal || m.sender != "" || m.reminder != "") {
		return nil
	}
	var public []string
	for _, method := range t.Methods {
		if !method.Internal {
			public = append(public, method.Name)
		}
	}
	return refusal(unknownMessage, "%s has no message %.100q: it accepts %s", a.name, m.method, strings.Join(public, ", "))
}
