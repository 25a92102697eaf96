package memnode

import (
	"context"

	"troupe.invalid/troupe.git/clients/go/internal/virtualv1"
)

// inspectService has the calls and fields that the test kit uses.
type inspectService struct {
	virtualv1.UnimplementedVirtualActorServiceServer
	node *Node
}

func (s inspectService) with(name string, use func(*actor)) (err error) {
	s.node.update(func() {
		a, f := s.node.find(name)
		if err = f.err(); err == nil {
			use(a)
		}
	})
	return err
}

func (s inspectService) DescribeActor(_ context.Context,
	request *virtualv1.DescribeActorRequest) (*virtualv1.DescribeActorResponse, error) {
	response := &virtualv1.DescribeActorResponse{}
	return response, s.with(request.Actor, func(a *actor) {
		if response.Durable = a.durable; a.state != "" {
			response.State = &virtualv1.StoredPayload{Json: a.state}
		}
		for _, r := range a.reminders {
			response.Reminders = append(response.Reminders, &virtualv1.ReminderInfo{
				Name: r.Name, Message: r.Method, DueMs: r.due.UnixMilli(),
				IntervalMs: r.GetEveryMs(), Cron: r.GetCron(), Zone: r.Zone,
			})
		}
	})
}

func (s inspectService) ListDeadLetters(_ context.Context,
	request *virtualv1.ListDeadLettersRequest) (*virtualv1.ListDeadLettersResponse, error) {
	response := &virtualv1.ListDeadLettersResponse{}
	return response, s.with(request.Actor, func(a *actor) {
		for _, letter := range a.deadLetters {
			response.DeadLetters = append(response.DeadLetters, letter.info)
		}
	})
}

func (s inspectService) ReplayDeadLetters(_ context.Context,
	request *virtualv1.ReplayDeadLettersRequest) (*virtualv1.ReplayDeadLettersResponse, error) {
	response := &virtualv1.ReplayDeadLettersResponse{}
	return response, s.with(request.Actor, func(a *actor) {
		for _, letter := range a.deadLetters {
			s.node.deliver(a, letter.message)
		}
		response.Count, a.deadLetters = uint32(len(a.deadLetters)), nil
	})
}
