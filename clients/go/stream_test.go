package troupe

import (
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

func TestWatchResumesAtItsCursor(t *testing.T) {
	node := fakeService(t, kvv1.WatchService_Watch_FullMethodName, func(r *kvv1.WatchRequest, s grpc.ServerStream) error {
		if len(r.Cursor) == 2 {
			return statusWith(codes.OutOfRange).Err()
		}
		cursor := r.Cursor + "x"
		s.SendMsg(&kvv1.WatchResponse{Cursor: cursor, Synced: true, Events: []*kvv1.WatchEvent{{Key: []byte(cursor)}}})
		return errBroken
	})
	var keys []string
	for changes, err := range must(clientOf(t, node).Watch(t.Context(), "k", WatchOptions{})).All(within(t, silenceLimit)) {
		if err == nil {
			keys = append(keys, changes.Events[0].Key)
		} else if !errors.Is(err, ErrOutOfRange) {
			t.Error(err)
		}
		if len(keys) > 2 {
			break
		}
	}
	if !slices.Equal(keys, []string{"x", "xx"}) {
		t.Fatal(keys)
	}
}

func TestResubscriptionGivesAGapNotice(t *testing.T) {
	node := func(topic string, breaks bool) string {
		return fakeService(t, messagingv1.PubSubService_Subscribe_FullMethodName,
			func(_ *messagingv1.SubscribeRequest, s grpc.ServerStream) error {
				s.SendMsg(&messagingv1.SubscribeResponse{Opened: true})
				s.SendMsg(&messagingv1.SubscribeResponse{Messages: []*messagingv1.TopicMessage{{Topic: topic}}})
				if !breaks {
					<-s.Context().Done()
				}
				return errBroken
			})
	}
	stream := must(clientOf(t, node("a", true), node("b", false)).Subscribe(t.Context(), "#", SubscribeOptions{}))
	for _, want := range []string{"a", "", "b"} {
		if got := must(stream.Next(t.Context())); got.Topic != want || got.Gap != (want == "") {
			t.Fatalf("want %q, got %+v", want, got)
		}
	}
	stream.Close()
	if _, err := stream.Next(t.Context()); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
}

// fakeBroker rejects requests with the topic "bad", and holds the first request until release is closed.
func fakeBroker(t *testing.T, release <-chan struct{}) (endpoint string, accepted func() [][]string) {
	var mutex sync.Mutex
	var batches [][]string
	endpoint = fakeService(t, messagingv1.PubSubService_Publish_FullMethodName,
		func(r *messagingv1.PublishRequest, s grpc.ServerStream) error {
			<-release
			var topics []string
			for _, message := range r.Messages {
				topics = append(topics, message.Topic)
			}
			if slices.Contains(topics, "bad") {
				return statusWith(codes.InvalidArgument).Err()
			}
			mutex.Lock()
			defer mutex.Unlock()
			batches = append(batches, topics)
			return s.SendMsg(&messagingv1.PublishResponse{})
		})
	return endpoint, func() [][]string {
		mutex.Lock()
		defer mutex.Unlock()
		return batches
	}
}

func TestPublishingBatchesInOrderAndIsolatesBadMessages(t *testing.T) {
	release := make(chan struct{})
	broker, accepted := fakeBroker(t, release)
	c := clientOf(t, deadNode(t), broker)
	var want []string
	var good []*Publication
	var bad *Publication
	for i := range 200 {
		if i == 77 {
			bad = c.PublishAsync(t.Context(), Message{Topic: "bad"})
		}
		want = append(want, strconv.Itoa(i))
		good = append(good, c.PublishAsync(t.Context(), Message{Topic: want[i]}))
	}
	close(release)
	for _, publication := range good {
		if err := publication.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := bad.Wait(t.Context()); !errors.Is(err, ErrInvalidArgument) {
		t.Error(err)
	}
	if got := accepted(); !slices.Equal(slices.Concat(got...), want) || len(got) > 10 {
		t.Error(got)
	}
}

func TestPublishIsNotRepeatedAfterAnUnknownOutcome(t *testing.T) {
	release := make(chan struct{})
	close(release)
	broker, accepted := fakeBroker(t, release)
	c := clientOf(t, fakeNode(t, func(string, grpc.ServerStream) error { return errBroken }), broker)
	if err := c.Publish(t.Context(), Message{Topic: "lost"}); !errors.Is(err, ErrUnknownOutcome) {
		t.Error(err)
	}
	err := c.Publish(t.Context(), Message{Topic: "next"})
	if err != nil || !slices.Equal(slices.Concat(accepted()...), []string{"next"}) {
		t.Error(err, accepted())
	}
}

func TestCursorAdvancesWhileQuietButNotPastUnreadEvents(t *testing.T) {
	responses := make(chan *kvv1.WatchResponse, 1)
	responses <- &kvv1.WatchResponse{Cursor: "start", Synced: true}
	node := fakeService(t, kvv1.WatchService_Watch_FullMethodName, func(_ *kvv1.WatchRequest, s grpc.ServerStream) error {
		for response := range responses {
			s.SendMsg(response)
		}
		return statusWith(codes.OutOfRange).Err()
	})
	watch := must(clientOf(t, node).Watch(t.Context(), "k", WatchOptions{}))
	if got := watch.Cursor(); got != "start" {
		t.Error(got)
	}
	responses <- &kvv1.WatchResponse{Cursor: "quiet", Synced: true}
	responses <- &kvv1.WatchResponse{Cursor: "event", Synced: true, Events: []*kvv1.WatchEvent{{}}}
	responses <- &kvv1.WatchResponse{Cursor: "later", Synced: true}
	close(responses)
	if next(t, watch.task.done); watch.Cursor() != "quiet" {
		t.Error(watch.Cursor())
	}
	if changes := must(watch.Next(t.Context())); changes.Cursor != "event" || watch.Cursor() != "later" {
		t.Error(changes, watch.Cursor())
	}
}

func TestDrainedSubscriptionAcknowledgesAndHandsOverEverything(t *testing.T) {
	const backlog = 3 * streamBuffer
	acks := make(chan uint64, 1)
	node := fakeService(t, messagingv1.PubSubService_Subscribe_FullMethodName,
		func(r *messagingv1.SubscribeRequest, s grpc.ServerStream) error {
			s.SendMsg(&messagingv1.SubscribeResponse{Opened: true, Messages: []*messagingv1.TopicMessage{{AckToken: 9}}})
			for s.RecvMsg(r) == nil {
				for _, ack := range r.Acks {
					acks <- ack.Token
				}
			}
			return s.SendMsg(&messagingv1.SubscribeResponse{Messages: slices.Repeat([]*messagingv1.TopicMessage{{}}, backlog)})
		})
	stream := must(clientOf(t, node).Subscribe(t.Context(), "#", SubscribeOptions{}))
	first := must(stream.Next(t.Context()))
	stream.Drain()
	first.Ack()
	count := 0
	for _, err := range stream.All(within(t, silenceLimit)) {
		if err == nil {
			count++
		} else if err != ErrClosed {
			t.Error(err)
		}
	}
	if count != backlog || next(t, acks) != 9 {
		t.Fatal(count)
	}
}

func TestLeavingSubscriberTakesNoMessageThatNeedsAnAck(t *testing.T) {
	s := &subscriber{leaving: true}
	if got := s.expect([]Delivery{{token: 1}, {Message: Message{Topic: "b"}}}); len(got) != 1 || got[0].Topic != "b" {
		t.Fatal(got)
	}
}
