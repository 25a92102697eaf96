package troupe

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const invocationTimeout = 30 * time.Second

// Hostable is an *ActorType with any state.
type Hostable interface {
	declaration() *actorv1.HostRequest_Type
	newInstance() instance
}

type instance interface {
	invoke(context.Context, *actorv1.Invocation) *actorv1.InvocationResult
}

// Host runs the handlers of actor types in this process. Different actors run concurrently. The types must not be
// changed afterwards.
func (c *Client) Host(ctx context.Context, types ...Hostable) (*Worker, error) {
	open := &actorv1.HostRequest_Open{Client: c.name}
	byName := map[string]Hostable{}
	for _, t := range types {
		declared := t.declaration()
		open.Types = append(open.Types, declared)
		byName[declared.Name] = t
	}
	return c.startWorker(ctx, func(w *Worker, l *link) error {
		send, recv, err := openDuplex(l, actorv1.NewHostServiceClient(l.node.conn).Host, &actorv1.HostRequest{Open: open})
		if err != nil {
			return err
		}
		defer context.AfterFunc(w.draining, func() { send(&actorv1.HostRequest{Drain: true}) })()
		h := &actorHost{link: l, send: send, types: byName, instances: map[uint64]instance{}}
		for {
			response, err := recv()
			if err != nil {
				return err
			}
			if err := h.handle(response); err != nil {
				return err
			}
		}
	})
}

// actorHost has the instances of one link, with which they end.
type actorHost struct {
	link      *link
	send      sender[actorv1.HostRequest]
	types     map[string]Hostable
	instances map[uint64]instance
}

func (h *actorHost) handle(response *actorv1.HostResponse) error {
	if response.Opened {
		h.link.established()
	}
	for _, number := range response.Passivated {
		delete(h.instances, number)
	}
	for _, invocation := range response.Invocations {
		target := h.instances[invocation.Instance]
		if target == nil {
			name, _, _ := strings.Cut(invocation.Actor, ":")
			if h.types[name] == nil {
				return Errorf(codes.Internal, "the node sent a turn of %q, whose type was not declared", invocation.Actor)
			}
			target = h.types[name].newInstance()
			h.instances[invocation.Instance] = target
		}
		go func() {
			ctx, cancel := context.WithTimeout(h.link.ctx, invocationTimeout)
			defer cancel()
			h.send(&actorv1.HostRequest{Results: []*actorv1.InvocationResult{target.invoke(ctx, invocation)}})
		}()
	}
	return nil
}
