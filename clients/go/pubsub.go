package troupe

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// A subscription tracks at most this many deliveries that wait for Ack or Reject.
const maxUnsettled = 4096

// Message is published to a topic, such as "orders.eu.created".
type Message struct {
	Topic string
	Data  []byte
	// To restricts the message to subscriptions with this Client name.
	To string
	// ID lets subscribers detect duplicates. PublishAcked assigns one if it is empty.
	ID string
}

func (m Message) wire() *messagingv1.TopicMessage {
	return &messagingv1.TopicMessage{Topic: m.Topic, Data: m.Data, To: m.To, Id: m.ID}
}

// Publish delivers a message at most once to the subscriptions that exist, without waiting for them. It is not retried
// after an unknown outcome.
func (c *Client) Publish(ctx context.Context, message Message) error {
	return c.PublishAsync(ctx, message).Wait(ctx)
}

// PublishAsync queues a copy of the message, and blocks only while the queue is full. Messages go out in the order of
// the calls. Once one is queued, ctx cannot withdraw it.
func (c *Client) PublishAsync(ctx context.Context, message Message) *Publication {
	// A batch mixes the messages of several traces.
	return c.publisher.enqueue(ctx, &outgoingMessage{message, Traceparent(ctx)})
}

// AckOptions modifies PublishAcked.
type AckOptions struct {
	// MaxAttempts is 5 by default, and at most 100.
	MaxAttempts uint32
	// Backoff is the pause after the first attempt, which doubles up to 5 s. The default is 100 ms.
	Backoff time.Duration
}

// AckResult counts the subscriptions that acknowledged a message, and the attempts that this took.
type AckResult struct{ Acknowledged, Attempts int }

// PublishAcked waits until each matching subscription, and one of each queue group, has acknowledged the message. It
// may be delivered more than once. Without a subscriber, the error is ErrNotFound.
func (c *Client) PublishAcked(ctx context.Context, message Message, options AckOptions) (AckResult, error) {
	message.ID = cmp.Or(message.ID, rand.Text())
	response, err := unary(ctx, c, atLeastOnce, messagingv1.NewPubSubServiceClient,
		messagingv1.PubSubServiceClient.PublishAcked, &messagingv1.PublishAckedRequest{
			Message: message.wire(), MaxAttempts: options.MaxAttempts, BackoffMs: millis32(options.Backoff),
		})
	return AckResult{int(response.GetAcknowledged()), int(response.GetAttempts())}, err
}

// Delivery is a message or a gap notice. The Data of small messages that arrived together shares allocations of 4 KiB.
type Delivery struct {
	Message
	// Gap marks a notice that messages may have been lost here. It has no Message.
	Gap bool
	// Dropped is the number of lost messages, or 0 if that is not known, as after a reconnection.
	Dropped uint64
	// Traceparent is the message's W3C trace context, or empty. See WithTraceparent.
	Traceparent string
	// Tracestate is its W3C tracestate, for the receiver's own spans. Calls do not inherit it.
	Tracestate string

	token      uint64
	subscriber *subscriber
}

// Ack tells PublishAcked that the message is handled. For other deliveries, it does nothing.
func (d Delivery) Ack() { d.settle("") }

// Reject tells PublishAcked to deliver the message again after its backoff. For other deliveries, it does nothing.
func (d Delivery) Reject(why error) {
	message := ""
	if why != nil {
		message = failureOf(why).message
	}
	d.settle(cmp.Or(message, "rejected"))
}

func (d Delivery) settle(failure string) {
	if d.token != 0 {
		d.subscriber.settle(d.token, failure)
	}
}

// SubscribeOptions modifies Subscribe.
type SubscribeOptions struct {
	// Group is a queue group: one of its subscriptions gets each message.
	Group string
	// Client is the name to which Message.To refers.
	Client string
}

// Subscribe returns when the cluster knows of the subscription. In a pattern, * matches one word and # any number. A
// subscriber that is slow, or has reconnected, gets a gap notice.
func (c *Client) Subscribe(ctx context.Context, pattern string, options SubscribeOptions) (*Stream[Delivery], error) {
	open := &messagingv1.SubscribeRequest{Open: &messagingv1.SubscribeRequest_Open{
		Pattern: pattern, Group: options.Group, Client: options.Client, SubscriberId: rand.Text(),
	}}
	// A gap follows each link that has opened, unless it is drained to its end.
	var owesGap atomic.Bool
	subscription, err := openStream(ctx, c, func(l *link, emit func(Delivery) error) error {
		stream, err := openDuplex(l, func(ctx context.Context, _ ...grpc.CallOption) (subscribeStream, error) {
			return messagingv1.NewPubSubServiceClient(l.node.conn).Subscribe(ctx, grpc.ForceCodecV2(newSubscribeCodec()))
		}, open)
		if err != nil {
			return err
		}
		s := &subscriber{stream: stream, unsettled: map[uint64]bool{}}
		defer context.AfterFunc(l.draining, func() { s.unsubscribe(c.timeout) })()
		var response subscribeResponse
		recv := func() (*messagingv1.SubscribeResponse, error) {
			return &response.head, stream.stream.RecvMsg(&response)
		}
		for opened := false; ; {
			head, err := receive(l, recv)
			if err == io.EOF && opened && l.draining.Err() != nil {
				owesGap.Store(false)
			}
			if err != nil {
				return err
			}
			deliveries := s.expect(response.deliveries)
			gap := head.Gap != nil || (head.Opened && owesGap.Load())
			if head.Opened {
				opened = true
				owesGap.Store(true)
				l.established()
			}
			if gap {
				if err := emit(Delivery{Gap: true, Dropped: head.Gap.GetDropped()}); err != nil {
					return err
				}
			}
			for _, delivery := range deliveries {
				delivery.subscriber = s
				if err := emit(delivery); err != nil {
					return err
				}
			}
		}
	})
	if err == nil {
		subscription.afterDrain = func() (Delivery, bool) { return Delivery{Gap: true}, owesGap.Swap(false) }
	}
	return subscription, err
}

type subscribeStream = grpc.BidiStreamingClient[messagingv1.SubscribeRequest, messagingv1.SubscribeResponse]

// subscriber is the sending side of one link of a subscription.
type subscriber struct {
	stream *duplex[messagingv1.SubscribeRequest, messagingv1.SubscribeResponse]

	mutex     sync.Mutex
	unsettled map[uint64]bool
	leaving   bool
}

// expect returns the messages to hand over. While leaving, the node has to deliver those again that need an Ack.
func (s *subscriber) expect(deliveries []Delivery) []Delivery {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.leaving {
		return slices.DeleteFunc(deliveries, func(d Delivery) bool { return d.token != 0 })
	}
	for i := range deliveries {
		if token := deliveries[i].token; token != 0 && len(s.unsettled) < maxUnsettled {
			s.unsettled[token] = true
		}
	}
	return deliveries
}

func (s *subscriber) settle(token uint64, failure string) {
	s.stream.send(&messagingv1.SubscribeRequest{Acks: []*messagingv1.SubscribeRequest_Ack{{Token: token, Error: failure}}})
	s.update(func() { delete(s.unsettled, token) })
}

// unsubscribe first waits for outstanding acknowledgements, because none can be sent afterwards.
func (s *subscriber) unsubscribe(patience time.Duration) {
	time.AfterFunc(patience, s.stream.closeSend)
	s.update(func() { s.leaving = true })
}

func (s *subscriber) update(change func()) {
	s.mutex.Lock()
	change()
	done := s.leaving && len(s.unsettled) == 0
	s.mutex.Unlock()
	if done {
		s.stream.closeSend()
	}
}
