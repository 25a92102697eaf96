package memnode

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// inspectService has the calls and fields that the test kit uses.
type inspectService struct {
	actorv1.UnimplementedVirtualActorServiceServer
	node *Node
}

var errNeedsNode = status.Error(codes.FailedPrecondition,
	"troupetest.InProcess has no deletion or calls for a whole type; use troupetest.StartNode")

func (inspectService) DeleteActor(context.Context, *actorv1.DeleteActorRequest) (*actorv1.DeleteActorResponse, error) {
	return nil, errNeedsNode
}

func (inspectService) ListVirtualActors(context.Context,
	*actorv1.ListVirtualActorsRequest) (*actorv1.ListVirtualActorsResponse, error) {
	return nil, errNeedsNode
}

func (s inspectService) with(name string, use func(*actor)) (err error) {
	if name == "" {
		return errNeedsNode
	}
	s.node.update(func() {
		a, f := s.node.find(name)
		if err = f.err(); err == nil {
			use(a)
		}
	})
	return err
}

func (s inspectService) DescribeActor(_ context.Context,
	request *actorv1.DescribeActorRequest) (*actorv1.DescribeActorResponse, error) {
	response := &actorv1.DescribeActorResponse{}
	return response, s.with(request.Actor, func(a *actor) {
		if response.Durable = a.durable; a.state != "" {
			response.State = &actorv1.StoredPayload{Json: a.state}
		}
		for _, r := range a.reminders {
			response.Reminders = append(response.Reminders, &actorv1.ReminderInfo{
				Name: r.Name, Message: r.Method, DueMs: r.due.UnixMilli(),
				IntervalMs: r.GetEveryMs(), Cron: r.GetCron(), Zone: r.Zone,
			})
		}
	})
}

func (s inspectService) ListDeadLetters(_ context.Context,
	request *actorv1.ListDeadLettersRequest) (*actorv1.ListDeadLettersResponse, error) {
	response := &actorv1.ListDeadLettersResponse{}
	return response, s.with(request.Actor, func(a *actor) {
		for _, letter := range a.deadLetters {
			response.DeadLetters = append(response.DeadLetters, letter.info)
		}
	})
}

func (s inspectService) ReplayDeadLetters(_ context.Context,
	request *actorv1.ReplayDeadLettersRequest) (*actorv1.ReplayDeadLettersResponse, error) {
	response := &actorv1.ReplayDeadLettersResponse{}
	return response, s.with(request.Actor, func(a *actor) {
		letters := a.deadLetters
		response.Count, a.deadLetters = uint32(len(letters)), nil
		for _, letter := range letters {
			letter.message.tickOf = ""
			s.node.deliver(a, letter.message)
		}
	})
}
