package troupe

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// fakeTopic has one consumer, and an endless log that it serves one record at a time by default.
func fakeTopic(t *testing.T, cursor, rewinds *atomic.Uint64) DurableTopic {
	return clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		if method == messagingv1.DurableTopicService_Fetch_FullMethodName {
			fetch := &messagingv1.FetchRequest{}
			stream.RecvMsg(fetch)
			page := &messagingv1.FetchResponse{
				Next: max(1, cursor.Load()), Cursor: proto.Uint64(cursor.Load()), Rewinds: proto.Uint64(rewinds.Load()),
			}
			for range max(1, fetch.MaxMessages) {
				page.Messages = append(page.Messages, &messagingv1.StoredMessage{Sequence: page.Next})
				page.Next++
			}
			return stream.SendMsg(page)
		}
		commit := &messagingv1.CommitCursorRequest{}
		stream.RecvMsg(commit)
		if (commit.IfCursor == nil || *commit.IfCursor == cursor.Load()) &&
			(commit.IfRewinds == nil || *commit.IfRewinds == rewinds.Load()) {
			cursor.Store(max(1, commit.Next))
		}
		return stream.SendMsg(&messagingv1.CommitCursorResponse{Cursor: proto.Uint64(cursor.Load())})
	})).DurableTopic("t")
}

func TestConsumerFollowsARewind(t *testing.T) {
	var cursor atomic.Uint64
	var got []uint64
	topic := fakeTopic(t, &cursor, new(atomic.Uint64))
	for batch, err := range topic.Consume(t.Context(), "c", ConsumeOptions{}) {
		if got = append(got, must(batch, err).Records[0].Sequence); len(got) == 3 {
			cursor.Store(1)
		} else if len(got) == 5 {
			break
		}
	}
	if !slices.Equal(got, []uint64{1, 2, 3, 1, 2}) || cursor.Load() != 2 {
		t.Error(got, cursor.Load())
	}
}

func TestRewindToTheBatchInHandReplaysIt(t *testing.T) {
	var cursor, rewinds atomic.Uint64
	var got []uint64
	for batch, err := range fakeTopic(t, &cursor, &rewinds).Consume(t.Context(), "c", ConsumeOptions{}) {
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

func TestLeavingTheLoopCommitsTheHandledRecords(t *testing.T) {
	// The loop leaves at record 5, in the middle of the second batch.
	for exit, want := range map[string]uint64{"break": 5, "panic": 5, "cancel": 6, "rewind": 4} {
		var cursor, rewinds atomic.Uint64
		topic := fakeTopic(t, &cursor, &rewinds)
		func() {
			defer func() { _ = recover() }()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for record, err := range topic.ConsumeRecords(ctx, "c", ConsumeOptions{MaxMessages: 3}) {
				switch {
				case err != nil || record.Sequence < 5:
				case exit == "panic":
					panic("thrown")
				case exit == "cancel":
					cancel()
				case exit == "rewind":
					rewinds.Add(1)
					return
				default:
					return
				}
			}
		}()
		if cursor.Load() != want {
			t.Errorf("%s: the cursor is %d, want %d", exit, cursor.Load(), want)
		}
	}
}

func TestNewConsumerCreatesItsCursorBeforeItsFirstRecord(t *testing.T) {
	for name, test := range map[string]struct{ rival, record, cursor uint64 }{
		"alone":   {record: 5, cursor: 5},
		"raced":   {rival: 2, record: 2, cursor: 2},
		"refused": {record: 5},
	} {
		var cursor atomic.Uint64
		client := clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
			if method == messagingv1.DurableTopicService_Fetch_FullMethodName {
				seen := cursor.Load()
				cursor.CompareAndSwap(0, test.rival)
				messages := []*messagingv1.StoredMessage{{Sequence: cmp.Or(seen, 5)}}
				return stream.SendMsg(&messagingv1.FetchResponse{Cursor: &seen, Messages: messages})
			}
			if name == "refused" {
				return status.Error(codes.OutOfRange, "too many consumers")
			}
			commit := &messagingv1.CommitCursorRequest{}
			stream.RecvMsg(commit)
			if commit.IfCursor == nil || *commit.IfCursor == cursor.Load() {
				cursor.Store(cmp.Or(commit.Next, 5))
			}
			return stream.SendMsg(&messagingv1.CommitCursorResponse{Cursor: proto.Uint64(cursor.Load())})
		}))
		for record, err := range client.DurableTopic("t").ConsumeRecords(t.Context(), "c", ConsumeOptions{}) {
			if must(record, err).Sequence != test.record || cursor.Load() != test.cursor {
				t.Errorf("%s: got record %d with the cursor at %d", name, record.Sequence, cursor.Load())
			}
			break
		}
	}
}

func TestGapIsLoggedUnlessTheProgramHandlesIt(t *testing.T) {
	for _, handles := range []bool{false, true} {
		client := clientOf(t, fakeNode(t, func(_ string, stream grpc.ServerStream) error {
			return stream.SendMsg(&messagingv1.FetchResponse{Skipped: 4, Next: 5})
		}))
		var log strings.Builder
		client.logger = slog.New(slog.NewTextHandler(&log, nil))
		for batch, err := range client.DurableTopic("t").Consume(t.Context(), "c", ConsumeOptions{HandlesGaps: handles}) {
			if must(batch, err).Skipped != 4 || strings.Contains(log.String(), "topic=t consumer=c skipped=4") == handles {
				t.Errorf("HandlesGaps is %v: skipped %d, and logged %q", handles, batch.Skipped, log.String())
			}
			break
		}
	}
}
