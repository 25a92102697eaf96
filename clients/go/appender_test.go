package troupe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// fakeLog applies each request ID once. It rejects the subject "invalid", and never answers the subject "held".
type fakeLog struct {
	mutex    sync.Mutex
	subjects []string
	receipts map[string]uint64
	requests []*messagingv1.AppendRequest
	// Whether the first response to each request is lost.
	lossy bool
	held  chan context.Context
}

func (l *fakeLog) serve(request *messagingv1.AppendRequest, stream grpc.ServerStream) error {
	for _, message := range request.Messages {
		switch message.Subject {
		case "invalid":
			return status.Error(codes.InvalidArgument, "invalid subject")
		case "held":
			l.held <- stream.Context()
			<-stream.Context().Done()
			return stream.Context().Err()
		}
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	id := fmt.Sprint(request.RequestId.Client, request.RequestId.Sequence)
	if l.receipts[id] == 0 {
		l.receipts[id] = uint64(len(l.subjects) + 1)
		l.requests = append(l.requests, request)
		for _, message := range request.Messages {
			l.subjects = append(l.subjects, message.Subject)
		}
		if l.lossy {
			return errBroken
		}
	}
	return stream.SendMsg(&messagingv1.AppendResponse{Sequence: l.receipts[id]})
}

// busyTopic has a request in flight, so that further appends join a batch.
func busyTopic(t *testing.T, log *fakeLog) DurableTopic {
	log.receipts, log.held = map[string]uint64{}, make(chan context.Context, 100)
	topic := clientOf(t, fakeService(t, messagingv1.DurableTopicService_Append_FullMethodName, log.serve)).DurableTopic("t")
	go topic.Append(t.Context(), Record{Subject: "held"})
	next(t, log.held)
	return topic
}

type appendResult struct {
	sequence uint64
	err      error
}

// heldBatch opens a batch that is sent only when send is called.
func heldBatch(topic DurableTopic, deadline time.Time) (batch *appendBatch, send func()) {
	a := &topic.client.appender
	a.mutex.Lock()
	defer a.mutex.Unlock()
	batch = &appendBatch{earliest: deadline, latest: deadline, start: make(chan struct{}, 1), done: make(chan struct{})}
	a.topics[topic.name].open = batch
	a.topics[topic.name].requests++
	return batch, func() { go a.run(topic, batch) }
}

func appendAsync(ctx context.Context, topic DurableTopic, records ...Record) <-chan appendResult {
	result := make(chan appendResult, 1)
	go func() {
		sequence, err := topic.Append(ctx, records...)
		result <- appendResult{sequence, err}
	}()
	return result
}

// joinBatch returns once the append is in the batch.
func joinBatch(t *testing.T, ctx context.Context, topic DurableTopic, batch *appendBatch,
	records ...Record) <-chan appendResult {
	size := func() int {
		topic.client.appender.mutex.Lock()
		defer topic.client.appender.mutex.Unlock()
		return batch.messages
	}
	want := size() + len(records)
	result := appendAsync(ctx, topic, records...)
	await(t, "the append has joined", func() bool { return size() == want })
	return result
}

func withDeadline(t *testing.T, deadline time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(t.Context(), deadline)
	t.Cleanup(cancel)
	return ctx, cancel
}

func TestConcurrentAppendsTakeEffectOnceAtTheirSequenceNumbers(t *testing.T) {
	log := &fakeLog{lossy: true}
	topic := busyTopic(t, log)
	const producers, calls = 64, 5
	var group sync.WaitGroup
	for producer := range producers {
		group.Add(1)
		go func() {
			defer group.Done()
			for call := range calls {
				want := []string{fmt.Sprint("a", producer, ".", call), fmt.Sprint("b", producer, ".", call)}
				sequence := must(topic.Append(t.Context(), Record{Subject: want[0]}, Record{Subject: want[1]}))
				log.mutex.Lock()
				if got := log.subjects[sequence-1:][:2]; !slices.Equal(got, want) {
					t.Error(got, want)
				}
				log.mutex.Unlock()
			}
		}()
	}
	group.Wait()
	if len(log.subjects) != 2*producers*calls || len(log.requests) == producers*calls {
		t.Error(len(log.subjects), "messages in", len(log.requests), "requests")
	}
	for _, request := range log.requests {
		if request.Topic != "t" || len(request.Messages) > maxSharedMessages {
			t.Error(request)
		}
	}
}

func TestASharedRequestCountsUntilAllItsCallersHaveWoken(t *testing.T) {
	topic, deadline := busyTopic(t, &fakeLog{}), time.Now().Add(maxWriteTime)
	a := &topic.client.appender
	requests := func() int {
		a.mutex.Lock()
		defer a.mutex.Unlock()
		return a.topics[topic.name].requests
	}
	ctx, _ := withDeadline(t, deadline)
	batch, send := heldBatch(topic, deadline)
	slow := &sharedAppend{deadline: deadline}
	a.join(topic, slow)
	quick := joinBatch(t, ctx, topic, batch, Record{Subject: "a"})
	send()
	next(t, quick)
	// The slow caller does not block the next batch.
	must(topic.Append(ctx, Record{Subject: "b"}))
	await(t, "the held and the shared request are left", func() bool { return requests() == 2 })
	if err := a.await(ctx, batch, slow); err != nil {
		t.Error(err)
	}
	await(t, "the shared request has ended", func() bool { return requests() == 1 })
}

func TestAnInvalidAppendFailsAlone(t *testing.T) {
	log := &fakeLog{}
	topic, deadline := busyTopic(t, log), time.Now().Add(silenceLimit)
	ctx, _ := withDeadline(t, deadline)
	batch, send := heldBatch(topic, deadline)
	invalid := joinBatch(t, ctx, topic, batch, Record{Subject: "invalid"})
	valid := joinBatch(t, ctx, topic, batch, Record{Subject: "a"})
	if _, err := topic.Append(ctx, Record{Subject: "\xff"}); !errors.Is(err, ErrInvalidArgument) {
		t.Error(err)
	}
	send()
	if got := next(t, invalid); !errors.Is(got.err, ErrInvalidArgument) {
		t.Error(got)
	}
	if got := next(t, valid); got != (appendResult{sequence: 1}) {
		t.Error(got)
	}
}

func TestAnAppendThatIsCancelledBeforeItsBatchIsSentHasNoEffect(t *testing.T) {
	log := &fakeLog{}
	topic, deadline := busyTopic(t, log), time.Now().Add(silenceLimit)
	ctx, _ := withDeadline(t, deadline)
	leaving, cancel := withDeadline(t, deadline)
	batch, send := heldBatch(topic, deadline)
	cancelled := joinBatch(t, leaving, topic, batch, Record{Subject: "a"})
	kept := joinBatch(t, ctx, topic, batch, Record{Subject: "b"})
	cancel()
	if got := next(t, cancelled); !errors.Is(got.err, context.Canceled) || errors.Is(got.err, ErrUnknownOutcome) {
		t.Error(got)
	}
	send()
	if got := next(t, kept); got != (appendResult{sequence: 1}) || !slices.Equal(log.subjects, []string{"b"}) {
		t.Error(got, log.subjects)
	}
}

func TestASharedRequestEndsWithItsLastCaller(t *testing.T) {
	log := &fakeLog{}
	topic, deadline := busyTopic(t, log), time.Now().Add(maxWriteTime)
	batch, send := heldBatch(topic, deadline)
	var results []<-chan appendResult
	var cancels []context.CancelFunc
	for range 2 {
		ctx, cancel := withDeadline(t, deadline)
		results, cancels = append(results, joinBatch(t, ctx, topic, batch, Record{Subject: "held"})), append(cancels, cancel)
	}
	send()
	request := next(t, log.held)
	for i, cancel := range cancels {
		if request.Err() != nil {
			t.Error("the request has ended before caller", i)
		}
		cancel()
		if got := next(t, results[i]); !errors.Is(got.err, context.Canceled) || !errors.Is(got.err, ErrUnknownOutcome) {
			t.Error(got)
		}
	}
	next(t, request.Done())
}

func TestAnAppendKeepsItsOwnDeadline(t *testing.T) {
	log := &fakeLog{}
	topic, deadline := busyTopic(t, log), time.Now().Add(maxWriteTime)
	ctx, _ := withDeadline(t, deadline)
	batch, send := heldBatch(topic, deadline)
	patient := joinBatch(t, ctx, topic, batch, Record{Subject: "a"})
	if got := next(t, appendAsync(within(t, 100*time.Millisecond), topic, Record{Subject: "held"})); got.err == nil {
		t.Error(got)
	}
	send()
	if got := next(t, patient); got != (appendResult{sequence: 1}) {
		t.Error(got)
	}
}

func TestSomeAppendsShareNoRequest(t *testing.T) {
	log := &fakeLog{}
	topic, deadline := busyTopic(t, log), time.Now().Add(silenceLimit)
	ctx, _ := withDeadline(t, deadline)
	heldBatch(topic, deadline)
	must(topic.Append(ctx))
	must(topic.Append(ctx, make([]Record, maxSharedMessages)...))
	must(topic.Append(ctx, Record{Data: make([]byte, maxSharedBytes)}))
	must(topic.Append(metadata.AppendToOutgoingContext(ctx, "tenant", "a"), Record{}))
	must(topic.Append(WithTraceparent(ctx, "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"), Record{}))
	if len(log.requests) != 5 || proto.Size(log.requests[2]) < maxSharedBytes {
		t.Error(len(log.requests))
	}
}
