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
