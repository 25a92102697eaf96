package troupe

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

const (
	sampledParent   = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	unsampledParent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-02"
)

func parentOf(stream grpc.ServerStream) string {
	return strings.Join(metadata.ValueFromIncomingContext(stream.Context(), "traceparent"), ",")
}

func TestMalformedTraceparentIsIgnored(t *testing.T) {
	p, outer := sampledParent, WithTraceparent(t.Context(), unsampledParent)
	for _, text := range []string{"", "x", strings.ToUpper(p), p + "\n", p + "-x", "ff" + p[2:],
		p[:3] + strings.Repeat("0", 32) + p[35:], p[:36] + strings.Repeat("0", 16) + p[52:]} {
		if got := Traceparent(WithTraceparent(outer, text)); got != "" {
			t.Errorf("%q: %q", text, got)
		}
	}
	if got := Traceparent(WithTraceparent(outer, "01"+p[2:]+"-later")); got != p {
		t.Error(got)
	}
}

func TestSampledCallsHaveTheirOwnRPC(t *testing.T) {
	seen := make(chan string, 16)
	c := clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		seen <- method[strings.LastIndex(method, "/")+1:] + " " + parentOf(stream)
		return stream.SendMsg(&emptypb.Empty{})
	}))
	ctx := WithTraceparent(metadata.AppendToOutgoingContext(t.Context(), "traceparent", unsampledParent), sampledParent)
	must(c.Get(ctx, "k"))
	must(c.Set(ctx, "k", nil))
	must(c.Delete(ctx, "k"))
	must(c.Increment(ctx, "k", 1))
	must(c.SetTTL(ctx, "k", time.Second))
	must(c.Txn(ctx, Txn{}))
	must(c.Submit(ctx, "pool", nil))
	c.GetMany(ctx, "k") // It fails, since the response has no echo.
	for range c.Scan(ctx, "k", ScanOptions{}) {
	}
	for _, method := range []string{"Get", "Set", "Delete", "Increment", "SetTtl", "Txn", "Submit", "BatchGet", "Scan"} {
		if got := <-seen; got != method+" "+sampledParent {
			t.Errorf("%s: %s", method, got)
		}
	}
}

func TestUnsampledCallsShareASessionWithoutAParent(t *testing.T) {
	c := clientOf(t, fakeService(t, kvv1.KvService_Session_FullMethodName,
		func(request *kvv1.SessionRequest, stream grpc.ServerStream) error {
			if parent := parentOf(stream); parent != "" {
				t.Error(parent)
			}
			return stream.SendMsg(&kvv1.SessionResponse{Answers: []*kvAnswer{{Id: request.Calls[0].Id}}})
		}))
	must(c.Get(WithTraceparent(t.Context(), unsampledParent), "k"))
}

func TestEachPublishedMessageHasItsOwnParent(t *testing.T) {
	seen := make(chan string, 3)
	c := clientOf(t, fakeService(t, messagingv1.PubSubService_Publish_FullMethodName,
		func(request *messagingv1.PublishRequest, stream grpc.ServerStream) error {
			for _, message := range request.Messages {
				seen <- message.Traceparent + parentOf(stream)
			}
			return stream.SendMsg(&messagingv1.PublishResponse{})
		}))
	want := []string{sampledParent, "", unsampledParent}
	for _, parent := range want {
		c.PublishAsync(WithTraceparent(t.Context(), parent), Message{Topic: "t"})
	}
	if got := []string{<-seen, <-seen, <-seen}; !slices.Equal(got, want) {
		t.Error(got)
	}
}

func TestHandlersInheritTheParentOfTheirWork(t *testing.T) {
	for parent, state := range map[string]string{sampledParent: "a=1", "": ""} {
		responses := map[string]any{
			actorv1.HostService_Host_FullMethodName: &actorv1.HostResponse{Opened: true, Invocations: []*actorv1.Invocation{
				{Actor: "a:1", Turns: []*actorv1.Invocation_Turn{{Method: "m", Traceparent: parent, Tracestate: state}}},
			}},
			messagingv1.WorkerPoolService_Work_FullMethodName: &messagingv1.WorkResponse{
				Opened: true, Tasks: []*messagingv1.PoolTask{{Traceparent: parent, Tracestate: state}},
			},
			messagingv1.PubSubService_Subscribe_FullMethodName: &messagingv1.SubscribeResponse{
				Opened: true, Messages: []*messagingv1.TopicMessage{{Traceparent: parent, Tracestate: state}},
			},
		}
		c := clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
			err := stream.SendMsg(responses[method])
			<-stream.Context().Done()
			return err
		}))
		start, seen := WithTraceparent(t.Context(), unsampledParent), make(chan [3]string, 3)
		actor := &ActorType[None]{Name: "a"}
		Handle(actor, "m", func(ctx context.Context, turn *Turn[None], _ None) (None, error) {
			seen <- [3]string{turn.Traceparent, Traceparent(ctx), turn.Tracestate}
			return None{}, nil
		})
		must(c.Host(start, actor))
		must(c.Work(start, "pool", WorkOptions{}, func(ctx context.Context, task Task) ([]byte, error) {
			seen <- [3]string{task.Traceparent, Traceparent(ctx), task.Tracestate}
			return nil, nil
		}))
		for range 2 {
			if got := <-seen; got != [3]string{parent, parent, state} {
				t.Errorf("want %q, got %q", parent, got)
			}
		}
		got := must(must(c.Subscribe(start, "t", SubscribeOptions{})).Next(t.Context()))
		if got.Traceparent != parent || got.Tracestate != state {
			t.Errorf("want %q, got %+v", parent, got)
		}
	}
}
