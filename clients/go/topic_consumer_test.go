package troupe

import (
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// fakeTopic has one consumer, and an endless log that it serves one record at a time.
func fakeTopic(t *testing.T, cursor, rewinds *atomic.Uint64, reportsCursor bool) DurableTopic {
	reported := func(n *atomic.Uint64) *uint64 { return map[bool]*uint64{true: proto.Uint64(n.Load())}[reportsCursor] }
	return clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		if method == messagingv1.DurableTopicService_Fetch_FullMethodName {
			first := max(1, cursor.Load())
			return stream.SendMsg(&messagingv1.FetchResponse{
				Messages: []*messagingv1.StoredMessage{{Sequence: first}}, Next: first + 1,
				Cursor: reported(cursor), Rewinds: reported(rewinds),
			})
		}
		commit := &messagingv1.CommitCursorRequest{}
		stream.RecvMsg(commit)
		if (commit.IfCursor == nil || *commit.IfCursor == cursor.Load()) &&
			(commit.IfRewinds == nil || *commit.IfRewinds == rewinds.Load()) {
			cursor.Store(commit.Next)
		}
		return stream.SendMsg(&messagingv1.CommitCursorResponse{Cursor: reported(cursor)})
	})).DurableTopic("t")
}

func TestConsumerFollowsARewind(t *testing.T) {
	for reportsCursor, want := range map[bool][]uint64{true: {1, 2, 3, 1, 2}, false: {1, 2, 3, 4, 5}} {
		var cursor atomic.Uint64
		var got []uint64
		topic := fakeTopic(t, &cursor, new(atomic.Uint64), reportsCursor)
		for batch, err := range topic.Consume(t.Context(), "c", ConsumeOptions{}) {
			if got = append(got, must(batch, err).Records[0].Sequence); len(got) == 3 {
				cursor.Store(1)
			} else if len(got) == 5 {
				break
			}
		}
		if !slices.Equal(got, want) || cursor.Load() != want[4] {
			t.Error(got, cursor.Load())
		}
	}
}

func TestRewindToTheBatchInHandReplaysIt(t *testing.T) {
	var cursor, rewinds atomic.Uint64
	var got []uint64
	for batch, err := range fakeTopic(t, &cursor, &rewinds, true).Consume(t.Context(), "c", ConsumeOptions{}) {
		if got = append(got, must(batch, err).Records[0].Sequence); len(got) == 2 {
			rewinds.Add(1)
		} else if len(got) == 4 {
			break
		}
	}
	if !slices.Equal(got, []uint64{1, 2, 2, 3}) {
		t.Error(got)
	}
}
