package troupe

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// Retention is a limit of a durable topic, beyond which its oldest records are deleted, consumed or not.
type Retention struct {
	apply func(*messagingv1.UpdateTopicRequest)
	err   error
}

// MaxMessages limits the number of records. 0 means the default: the topic keeps 1,000,000, and refuses an append
// instead of deleting a record that a consumer has not read.
func MaxMessages(count uint64) Retention {
	return Retention{apply: func(limits *messagingv1.UpdateTopicRequest) { limits.MaxMessages = &count }}
}

// MaxAge limits the age of records, to a second or more. 0 means no limit.
func MaxAge(age time.Duration) Retention {
	if age < 0 {
		return Retention{err: Errorf(codes.InvalidArgument, "MaxAge is %v; use at least a second, or 0 for no limit", age)}
	}
	ms := millis(age)
	return Retention{apply: func(limits *messagingv1.UpdateTopicRequest) { limits.MaxAgeMs = &ms }}
}

// MaxBytes limits the total size of the records' data and subjects. 0 means no limit. A larger Append is ErrOutOfRange.
func MaxBytes(bytes uint64) Retention {
	return Retention{apply: func(limits *messagingv1.UpdateTopicRequest) { limits.MaxBytes = &bytes }}
}

func collectLimits(limits []Retention) (*messagingv1.UpdateTopicRequest, error) {
	wire := &messagingv1.UpdateTopicRequest{}
	for _, limit := range limits {
		if limit.err != nil {
			return nil, limit.err
		}
		if limit.apply != nil {
			limit.apply(wire)
		}
	}
	return wire, nil
}

// CreateWith is Create with any limits.
func (t DurableTopic) CreateWith(ctx context.Context, limits ...Retention) (bool, error) {
	wire, err := collectLimits(limits)
	if err != nil {
		return false, err
	}
	response, err := unaryWrite(ctx, t.client, newTopicStub, topicStub.CreateTopic,
		func(id requestID) *messagingv1.CreateTopicRequest {
			return &messagingv1.CreateTopicRequest{
				Topic: t.name, MaxMessages: wire.GetMaxMessages(), MaxAgeMs: wire.GetMaxAgeMs(), MaxBytes: wire.GetMaxBytes(),
				RequestId: id.forActor(),
			}
		})
	return response.GetCreated(), err
}

// Update changes these limits and keeps the others.
func (t DurableTopic) Update(ctx context.Context, limits ...Retention) (TopicInfo, error) {
	request, err := collectLimits(limits)
	if err != nil {
		return TopicInfo{}, err
	}
	response, err := unaryWrite(ctx, t.client, newTopicStub, topicStub.UpdateTopic,
		func(id requestID) *messagingv1.UpdateTopicRequest {
			request.Topic, request.RequestId = t.name, id.forActor()
			return request
		})
	if err != nil {
		return TopicInfo{}, err
	}
	return topicInfoOf(response), nil
}
