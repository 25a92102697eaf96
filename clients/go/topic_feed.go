package troupe

import (
	"context"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// FeedInfo describes a consumer that the cluster runs.
type FeedInfo struct {
	ActorType, Method string
	// Paused says why the feed delivers nothing although records wait. It is empty if the feed delivers.
	Paused string
}

// Feed makes the cluster run a consumer, which sends each record once, and in order, to a method of the durable actor
// "actorType:SUBJECT". The record's data is the JSON argument. A record whose subject is no valid ID goes to
// "actorType:_".
//
// It reports whether the feed is new, and fails with codes.AlreadyExists if the consumer feeds another type or method.
// DeleteConsumer ends the feed.
func (t DurableTopic) Feed(ctx context.Context, consumer, actorType, method string) (bool, error) {
	response, err := unary(ctx, t.client, exactlyOnce, newTopicStub, topicStub.CreateFeed,
		&messagingv1.CreateFeedRequest{Topic: t.name, Consumer: consumer, ActorType: actorType, Method: method})
	return response.GetCreated(), err
}

// FeedWorkflow is a Feed that starts one run of a workflow for each subject, with the subject as its ID and the record's
// data as its input. Its FeedInfo has no Method.
func (t DurableTopic) FeedWorkflow(ctx context.Context, consumer, workflow string) (bool, error) {
	return t.Feed(ctx, consumer, workflow, "")
}
