package troupe

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

func TestMessagesAreEncodedAsByTheGeneratedCode(t *testing.T) {
	var encoded []byte
	want := &messagingv1.PublishRequest{}
	for _, m := range []outgoingMessage{
		{},
		{Message: Message{Topic: "t", Data: make([]byte, 20_000)}},
		{Message{"é", []byte{0xff}, "to", "id"}, "parent"},
	} {
		encoded = m.appendTo(encoded)
		wire := m.wire()
		wire.Traceparent = m.traceparent
		want.Messages = append(want.Messages, wire)
	}
	if !bytes.Equal(must(proto.Marshal(publishRequestOf(encoded))), must(proto.Marshal(want))) {
		t.Error("the encodings differ")
	}
}

func TestPublishRejectsNamesThatAreNotUTF8(t *testing.T) {
	c := clientOf(t, deadNode(t))
	for _, m := range []Message{{Topic: "\xff"}, {Topic: "t", To: "\xff"}, {Topic: "t", ID: "\xff"}} {
		if err := c.Publish(t.Context(), m); !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("%q: %v", m, err)
		}
	}
}

func TestPublishNamesTheSizeThatIsOverItsLimit(t *testing.T) {
	c := clientOf(t, deadNode(t))
	for want, m := range map[string]Message{
		"data has 1048577 bytes, and the limit is 1048576": {Topic: "t", Data: make([]byte, maxDataBytes+1)},
		"bytes, and the limit is 2097152":                  {Topic: strings.Repeat("t", maxPublishBytes)},
	} {
		if err := c.Publish(t.Context(), m); !errors.Is(err, ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestResponsesAreDecodedAsByTheGeneratedCode(t *testing.T) {
	full := &messagingv1.TopicMessage{
		Topic: "a", Data: []byte("data"), To: "to", Id: "id", AckToken: 300, Traceparent: "parent", Tracestate: "state",
	}
	if fields := full.ProtoReflect().Descriptor().Fields().Len(); fields != tracestateField {
		t.Fatalf("TopicMessage has %d fields; add the new ones to pubsub_wire.go", fields)
	}
	valid := must(proto.Marshal(&messagingv1.SubscribeResponse{
		Opened: true, Gap: &messagingv1.SubscribeResponse_Gap{Dropped: 7},
		Messages: []*messagingv1.TopicMessage{full, {Topic: "a"}, {}, {Topic: "b", Data: []byte{1}}},
	}))
	var got subscribeResponse
	compare := func(encoded []byte) {
		want := &messagingv1.SubscribeResponse{}
		wantErr, err := proto.Unmarshal(encoded, want), got.decode(encoded)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("%x: got the error %v, want %v", encoded, err, wantErr)
		} else if err != nil {
			return
		}
		same := slices.EqualFunc(got.deliveries, want.Messages, func(d Delivery, m *messagingv1.TopicMessage) bool {
			return reflect.DeepEqual(d, Delivery{
				Message: Message{m.Topic, m.Data, m.To, m.Id}, Traceparent: m.Traceparent, Tracestate: m.Tracestate,
				token: m.AckToken,
			})
		})
		if want.Messages = nil; !same || got.head.Opened != want.Opened || !proto.Equal(got.head.Gap, want.Gap) {
			t.Fatalf("%x: got %v and %+v", encoded, &got.head, got.deliveries)
		}
	}
	// Every prefix, and every change of one byte.
	for i := range valid {
		compare(valid[:i])
		for b := range 256 {
			changed := bytes.Clone(valid)
			changed[i] = byte(b)
			compare(changed)
		}
	}
}

func TestABatchOnOneTopicIsDecodedWithoutAllocationsPerMessage(t *testing.T) {
	encoded := must(proto.Marshal(&messagingv1.SubscribeResponse{
		Messages: slices.Repeat([]*messagingv1.TopicMessage{{Topic: "orders", Data: []byte("data")}}, 1000),
	}))
	var response subscribeResponse
	if allocations := testing.AllocsPerRun(3, func() { _ = response.decode(encoded) }); allocations > 2 {
		t.Errorf("%v allocations", allocations)
	}
	clear(encoded)
	_ = append(response.deliveries[0].Data, make([]byte, 100)...)
	if next := response.deliveries[1].Data; string(next) != "data" {
		t.Errorf("reusing the input, or appending to one message, changed the next to %q", next)
	}
}
