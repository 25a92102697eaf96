package main

import (
	"context"
	"log"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
)

// A watch stream of one server. How revisions are grouped into responses depends on timing, so it keeps only the events.
type watchStream struct {
	server    string
	stream    pb.Watch_WatchClient
	responses chan *pb.WatchResponse
	events    map[int64][]*mvccpb.Event // by watch ID
	complete  map[int64]int64           // by watch ID: no further event may have this revision or a lower one
	controls  []*pb.WatchResponse       // those with `created` or `canceled`
	progress  int64                     // from the last answer to a progress request
	fragments int
}

func openWatchStream(ctx context.Context, server string, connection *grpc.ClientConn) *watchStream {
	s := &watchStream{
		server:    server,
		stream:    must(pb.NewWatchClient(connection).Watch(ctx)),
		responses: make(chan *pb.WatchResponse, 1<<14),
		events:    map[int64][]*mvccpb.Event{},
		complete:  map[int64]int64{},
	}
	go func() {
		for {
			next, err := s.stream.Recv()
			if ctx.Err() != nil {
				return
			} else if err != nil {
				log.Fatalf("%s ended a watch stream: %v", server, err)
			}
			s.responses <- next
		}
	}()
	return s
}

func (s *watchStream) take(r *pb.WatchResponse) {
	switch id := r.WatchId; {
	case r.Created || r.Canceled:
		s.controls = append(s.controls, r)
		delete(s.complete, id)
	case id == -1:
		s.progress = r.Header.Revision
	case len(r.Events) == 0:
		s.complete[id] = r.Header.Revision
	default:
		first, last := r.Events[0].Kv.ModRevision, r.Events[len(r.Events)-1].Kv.ModRevision
		if first <= s.complete[id] || last > r.Header.Revision {
			log.Fatalf("%s had completed revision %d, and sent %.1000v", s.server, s.complete[id], r)
		}
		s.events[id] = append(s.events[id], r.Events...)
		if r.Fragment {
			s.fragments++
		} else {
			s.complete[id] = last
		}
	}
}

// Takes responses until `done` holds. Calls `idle` whenever none has come for a moment.
func (s *watchStream) await(what string, done func() bool, idle func()) {
	timeout := time.After(deadline)
	for !done() {
		select {
		case next := <-s.responses:
			s.take(next)
		case <-time.After(20 * time.Millisecond):
			idle()
		case <-timeout:
			log.Fatalf("%s did not send %s", s.server, what)
		}
	}
}

func (s *watchStream) nextControl() *pb.WatchResponse {
	s.await("`created` or `canceled`", func() bool { return len(s.controls) > 0 }, func() {})
	next := s.controls[0]
	s.controls = s.controls[1:]
	return next
}

// It asks repeatedly, because etcd ignores the request while a watch is behind.
func (s *watchStream) awaitProgress(revision int64) {
	ask := func() { check(s.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{}})) }
	ask()
	s.await("progress", func() bool { return s.progress >= revision }, ask)
}

// The same watches on both servers.
type watchPair struct {
	*pair
	want, got *watchStream
	active    map[int64]*pb.WatchCreateRequest
	close     context.CancelFunc
}

func (p *pair) openWatches() *watchPair {
	ctx, cancel := context.WithCancel(context.Background())
	return &watchPair{p, openWatchStream(ctx, "etcd", p.etcd), openWatchStream(ctx, "troupe", p.nextNode()),
		map[int64]*pb.WatchCreateRequest{}, cancel}
}

func (w *watchPair) send(request *pb.WatchRequest) {
	check(w.want.stream.Send(request))
	check(w.got.stream.Send(request))
}

func (w *watchPair) compareControl(request *pb.WatchRequest) *pb.WatchResponse {
	want := w.want.nextControl()
	w.compare(request, want, w.got.nextControl())
	return want
}

func (w *watchPair) create(watch *pb.WatchCreateRequest) {
	compacted := watch.StartRevision > 0 && watch.StartRevision < w.compacted
	if compacted {
		// After such a watch, etcd answers no progress request of its stream.
		w = w.openWatches()
		defer w.close()
	}
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: watch}}
	w.send(request)
	switch created := w.compareControl(request); {
	case created.Canceled:
		w.outcomes["Watch refused: "+created.CancelReason]++
	case compacted:
		w.outcomes["Watch compacted"]++
		w.compareControl(request)
	default:
		w.outcomes["Watch created"]++
		w.active[created.WatchId] = watch
	}
}

func (w *watchPair) cancel(id int64) {
	w.compareEvents()
	request := &pb.WatchRequest{
		RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}
	w.send(request)
	if w.active[id] != nil {
		w.outcomes["Watch canceled"]++
		w.compareControl(request)
		delete(w.active, id)
	}
}

func (p *pair) noteAmbiguous(events []*mvccpb.Event) {
	changed := map[string]int64{}
	for _, event := range events {
		key, revision := string(event.Kv.Key), event.Kv.ModRevision
		if changed[key] == revision {
			p.ambiguous[revision] = true
		}
		changed[key] = revision
	}
}

// Compares all events up to now. It relies on progress, so it also fails if that comes too early.
func (w *watchPair) compareEvents() {
	if len(w.active) == 0 {
		return
	}
	// A new revision makes late answers to earlier requests harmless. No watch may begin after it.
	revision := w.revision + 1
	for _, watch := range w.active {
		revision = max(revision, watch.StartRevision)
	}
	for range revision - w.revision {
		w.call(&pb.PutRequest{Key: []byte("c")})
	}
	w.want.awaitProgress(revision)
	w.got.awaitProgress(revision)
	for _, id := range slices.Sorted(maps.Keys(w.active)) {
		w.noteAmbiguous(w.want.events[id])
		w.outcomes["Watch events"] += len(w.want.events[id])
		w.compare(w.active[id], &pb.WatchResponse{Events: w.want.events[id]}, &pb.WatchResponse{Events: w.got.events[id]})
		delete(w.want.events, id)
		delete(w.got.events, id)
	}
	if len(w.got.events)+len(w.got.controls) > 0 {
		log.Fatalf("troupe sent unexpected responses: %v %v", w.got.events, w.got.controls)
	}
}
