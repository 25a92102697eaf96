package troupe

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

type topicStub = messagingv1.DurableTopicServiceClient

var newTopicStub = messagingv1.NewDurableTopicServiceClient

// DurableTopic is a replicated log with a cursor for each consumer. Calls to one that does not exist are ErrNotFound.
type DurableTopic struct {
	client *Client
	name   string
}

// DurableTopic names a topic, without calling the cluster.
func (c *Client) DurableTopic(name string) DurableTopic { return DurableTopic{c, name} }

// Record is a message of a durable topic. The cluster sets Sequence and Time.
type Record struct {
	// Subject has words that a filter can match, such as "eu.created". It is optional.
	Subject  string
	Data     []byte
	Sequence uint64
	Time     time.Time
}

// Create leaves an existing topic as it is, and then returns false. The topic keeps its newest maxMessages; 0 means
// the default of [MaxMessages].
func (t DurableTopic) Create(ctx context.Context, maxMessages uint64) (bool, error) {
	return t.CreateWith(ctx, MaxMessages(maxMessages))
}

// Delete reports whether the topic existed.
func (t DurableTopic) Delete(ctx context.Context) (bool, error) {
	response, err := unaryWrite(ctx, t.client, newTopicStub, topicStub.DeleteTopic,
		func(id requestID) *messagingv1.DeleteTopicRequest {
			return &messagingv1.DeleteTopicRequest{Topic: t.name, RequestId: id.forActor()}
		})
	return response.GetDeleted(), err
}

// TopicInfo describes a durable topic.
type TopicInfo struct {
	MaxMessages uint64
	// First and Last are the oldest and the newest sequence number. With no messages, Last is First - 1. The
	// numbers jump after a restore or a recovery, so their difference is not always a count.
	First, Last uint64
	// Cursors has the sequence number at which each consumer continues.
	Cursors map[string]uint64
	// MaxAge and MaxBytes are 0 if there is no such limit.
	MaxAge   time.Duration
	MaxBytes uint64
	// Bytes is the size of the records' data and subjects, if BytesKnown. A topic that release 0.3 has stored lacks
	// it until the node has counted it.
	Bytes      uint64
	BytesKnown bool
	// Feeds has the consumers that the cluster runs. It is nil if there are none.
	Feeds map[string]FeedInfo
}

// Describe returns the topic's range of messages and its consumers.
func (t DurableTopic) Describe(ctx context.Context) (TopicInfo, error) {
	response, err := unary(ctx, t.client, readOnly, newTopicStub, topicStub.DescribeTopic,
		&messagingv1.DescribeTopicRequest{Topic: t.name})
	if err != nil {
		return TopicInfo{}, err
	}
	return topicInfoOf(response), nil
}

func topicInfoOf(wire *messagingv1.TopicInfo) TopicInfo {
	info := TopicInfo{
		MaxMessages: wire.MaxMessages, First: wire.First, Last: wire.Last, Cursors: map[string]uint64{},
		MaxAge: fromMillis(wire.MaxAgeMs), MaxBytes: wire.MaxBytes, Bytes: wire.GetBytes(), BytesKnown: wire.Bytes != nil,
	}
	for _, consumer := range wire.Consumers {
		info.Cursors[consumer.Name] = consumer.Next
		if feed := consumer.Feed; feed != nil {
			if info.Feeds == nil {
				info.Feeds = map[string]FeedInfo{}
			}
			info.Feeds[consumer.Name] = FeedInfo{ActorType: feed.ActorType, Method: feed.Method, Paused: feed.Paused}
		}
	}
	return info
}

// Append adds up to 100 records and 512 KiB, all or none, and returns the sequence number of the first.
// Concurrent calls may share a request, which goes on if only some of them are cancelled.
func (t DurableTopic) Append(ctx context.Context, records ...Record) (uint64, error) {
	return t.client.appender.append(ctx, t, storedMessages(records))
}

// AppendOnce is Append with an idempotency key of up to 256 bytes. For at least 24 hours, a repeat by any client of the
// same user gets the first result and appends nothing, or codes.AlreadyExists if its records differ. It is retried until
// its deadline.
func (t DurableTopic) AppendOnce(ctx context.Context, key string, records ...Record) (uint64, error) {
	if key == "" {
		return 0, Errorf(codes.InvalidArgument, "AppendOnce needs an idempotency key; use Append for none")
	}
	response, err := unary(ctx, t.client, atLeastOnce, newTopicStub, topicStub.AppendOnce,
		&messagingv1.AppendRequest{Topic: t.name, Messages: storedMessages(records), IdempotencyKey: key})
	return response.GetSequence(), err
}

func storedMessages(records []Record) []*messagingv1.StoredMessage {
	messages := make([]*messagingv1.StoredMessage, len(records))
	for i, record := range records {
		messages[i] = &messagingv1.StoredMessage{Subject: record.Subject, Data: record.Data}
	}
	return messages
}

// sendAppend completes a request that has only messages, and sends it so that it takes effect once.
func (t DurableTopic) sendAppend(ctx context.Context, request *messagingv1.AppendRequest) (uint64, error) {
	response, err := unaryWrite(ctx, t.client, newTopicStub, topicStub.Append,
		func(id requestID) *messagingv1.AppendRequest {
			request.Topic, request.RequestId = t.name, id.forActor()
			return request
		})
	return response.GetSequence(), err
}

// FetchOptions modifies Fetch.
type FetchOptions struct {
	// From is the first sequence number. The default is the cursor of Consumer, or else the oldest record.
	From     uint64
	Consumer string
	// Filter is a pattern for subjects.
	Filter string
	// MaxMessages is 100 by default, and at most 1,000.
	MaxMessages uint32
	// Wait is how long to wait if there are no records, at most 20 s. It adds to Config.Timeout.
	Wait time.Duration
}

// Fetched is the result of Fetch.
type Fetched struct {
	Records []Record
	// Next is the From of the next fetch, and the cursor to commit once the records are handled.
	Next uint64
	// Skipped counts the records that retention deleted before they could be fetched.
	Skipped uint64
}

// Fetch reads records. It does not move the consumer's cursor.
func (t DurableTopic) Fetch(ctx context.Context, options FetchOptions) (Fetched, error) {
	response, err := t.fetch(ctx, options, nil)
	return fetchedOf(response), err
}

func (t DurableTopic) fetch(ctx context.Context, options FetchOptions,
	ifCursor *uint64) (*messagingv1.FetchResponse, error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.client.timeout+max(options.Wait, 0))
		defer cancel()
	}
	return unary(ctx, t.client, readOnly, newTopicStub, topicStub.Fetch, &messagingv1.FetchRequest{
		Topic: t.name, From: options.From, Consumer: options.Consumer, Filter: options.Filter,
		MaxMessages: options.MaxMessages, WaitMs: millis32(options.Wait), IfCursor: ifCursor,
	})
}

func fetchedOf(response *messagingv1.FetchResponse) Fetched {
	fetched := Fetched{Next: response.GetNext(), Skipped: response.GetSkipped()}
	for _, m := range response.GetMessages() {
		fetched.Records = append(fetched.Records, Record{m.Subject, m.Data, m.Sequence, time.UnixMilli(m.TimeMs)})
	}
	return fetched
}

// Commit moves a consumer's cursor forwards, and creates the consumer if it is new. That also undoes a Rewind since the
// fetch, which Consume does not.
func (t DurableTopic) Commit(ctx context.Context, consumer string, next uint64) error {
	_, err := t.moveCursor(ctx, &messagingv1.CommitCursorRequest{Consumer: consumer, Next: next})
	return err
}

// Rewind is a Commit that may also move the cursor backwards.
func (t DurableTopic) Rewind(ctx context.Context, consumer string, next uint64) error {
	_, err := t.moveCursor(ctx, &messagingv1.CommitCursorRequest{Consumer: consumer, Next: next, Rewind: true})
	return err
}

func (t DurableTopic) moveCursor(ctx context.Context,
	request *messagingv1.CommitCursorRequest) (*messagingv1.CommitCursorResponse, error) {
	return unaryWrite(ctx, t.client, newTopicStub, topicStub.CommitCursor,
		func(id requestID) *messagingv1.CommitCursorRequest {
			request.Topic, request.RequestId = t.name, id.forActor()
			return request
		})
}

// DeleteConsumer reports whether the consumer existed.
func (t DurableTopic) DeleteConsumer(ctx context.Context, consumer string) (bool, error) {
	response, err := unaryWrite(ctx, t.client, newTopicStub, topicStub.DeleteConsumer,
		func(id requestID) *messagingv1.DeleteConsumerRequest {
			return &messagingv1.DeleteConsumerRequest{Topic: t.name, Consumer: consumer, RequestId: id.forActor()}
		})
	return response.GetDeleted(), err
}
