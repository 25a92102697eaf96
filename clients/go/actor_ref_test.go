package troupe

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

func collect[T any](listing iter.Seq2[T, error]) (items []T, _ error) {
	for item, err := range listing {
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}

func errOf[T any](_ T, err error) error { return err }

func fakeStatus(t *testing.T, serve func(*actorv1.GetActorStatusRequest, grpc.ServerStream) error) ActorRef {
	return clientOf(t, fakeService(t, actorv1.VirtualActorService_GetActorStatus_FullMethodName, serve)).Actor("job:1")
}

func TestWaitIdleRepeatsLongPollsThroughFailures(t *testing.T) {
	var polls atomic.Int32
	status := must(fakeStatus(t, func(r *actorv1.GetActorStatusRequest, s grpc.ServerStream) error {
		if r.WaitMs != 20000 {
			t.Error(r)
		}
		switch polls.Add(1) {
		case 1:
			return s.SendMsg(&actorv1.ActorStatus{Queued: 1})
		case 2:
			return errBroken
		case 3:
			return statusWith(codes.ResourceExhausted).Err()
		}
		return s.SendMsg(&actorv1.ActorStatus{Idle: true, State: &actorv1.StoredPayload{Json: "7"}})
	}).WaitIdle(t.Context()))
	var state int
	if err := status.Decode(&state); err != nil || state != 7 {
		t.Fatal(status, err)
	}
}

func TestWaitIdleEndsAtItsDeadline(t *testing.T) {
	actor := fakeStatus(t, func(*actorv1.GetActorStatusRequest, grpc.ServerStream) error { return errBroken })
	_, err := actor.WaitIdle(within(t, 50*time.Millisecond))
	if !errors.Is(err, context.DeadlineExceeded) || classify(err).Code != codes.DeadlineExceeded {
		t.Fatal(err)
	}
}

func TestStateWithoutJSONDoesNotLookEmpty(t *testing.T) {
	status := must(fakeStatus(t, func(_ *actorv1.GetActorStatusRequest, s grpc.ServerStream) error {
		return s.SendMsg(&actorv1.ActorStatus{State: &actorv1.StoredPayload{Protobuf: []byte{8, 1}}})
	}).Status(t.Context()))
	if status.Decode(new(any)) == nil {
		t.Fatal(status)
	}
}

func TestListingContinuesAfterAnEmptyPageAndCanBeRepeated(t *testing.T) {
	pages := map[string]*actorv1.ListVirtualActorsResponse{
		"": {Actors: []string{"a:1"}, NextPageToken: "x"}, "x": {NextPageToken: "y"}, "y": {Actors: []string{"a:2"}},
	}
	c := clientOf(t, fakeService(t, actorv1.VirtualActorService_ListVirtualActors_FullMethodName,
		func(r *actorv1.ListVirtualActorsRequest, s grpc.ServerStream) error {
			return s.SendMsg(pages[r.PageToken])
		}))
	listing := c.ListActors(t.Context(), "a")
	for range 2 {
		if got := must(collect(listing)); !slices.Equal(got, []string{"a:1", "a:2"}) {
			t.Fatal(got)
		}
	}
	if _, err := collect(c.ListActors(t.Context(), "")); !errors.Is(err, ErrInvalidArgument) {
		t.Fatal(err)
	}
}

func TestReplayOfATypeAddsUpItsPages(t *testing.T) {
	c := clientOf(t, fakeService(t, actorv1.VirtualActorService_ReplayDeadLetters_FullMethodName,
		func(r *actorv1.ReplayDeadLettersRequest, s grpc.ServerStream) error {
			next := map[string]string{"": "x"}[r.PageToken]
			return s.SendMsg(&actorv1.ReplayDeadLettersResponse{Count: 2, Skipped: 1, NextPageToken: next})
		}))
	if got := must(c.ReplayDeadLetters(t.Context(), "a")); got != (ReplayResult{4, 2}) {
		t.Fatal(got)
	}
}
