package troupe

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

const (
	// The limits of a shared request. A node accepts no more messages, and twice the bytes.
	maxSharedMessages = 100
	maxSharedBytes    = 256 << 10
	// While a topic has a request in flight, further appends collect in a batch, for at most this long.
	maxAppendDelay = 2 * time.Millisecond
	// A batch lasts until the latest of its deadlines, so they may differ only by this much.
	maxDeadlineSpread = deadlineGrace / 2
)

// appender lets concurrent appends to a topic share one request, and with it one request ID and one turn of the topic.
type appender struct {
	mutex  sync.Mutex
	topics map[string]*topicAppends
}

// topicAppends exists while a topic has requests.
type topicAppends struct {
	// The count includes the open batch.
	requests int
	open     *appendBatch
}

type appendBatch struct {
	// The appender's mutex guards these. Only waiting changes after the batch is sent.
	appends          []*sharedAppend
	messages, bytes  int
	earliest, latest time.Time
	waiting          int
	// It is nil until the batch is sent.
	cancel context.CancelFunc

	// start ends the wait for other requests, and done publishes the result.
	start, done chan struct{}
	sequence    uint64
	err         error
	// The callers that have neither left nor woken up to the result.
	asleep sync.WaitGroup
}

type sharedAppend struct {
	// An encoded AppendRequest with only messages, so that the caller's buffers are free whenever it returns.
	encoded  []byte
	messages int
	deadline time.Time
	// The number of messages before these in the batch.
	offset uint64
}

func (a *appender) append(ctx context.Context, topic DurableTopic, messages []*messagingv1.StoredMessage) (uint64, error) {
	request := &messagingv1.AppendRequest{Messages: messages}
	if !mayShareRequest(ctx, request) {
		return topic.sendAppend(ctx, request)
	}
	encoded, err := proto.Marshal(request)
	if err != nil {
		return topic.sendAppend(ctx, request) // This reports the error.
	}
	call := &sharedAppend{encoded: encoded, messages: len(messages), deadline: exactlyOnce.limit(topic.client.deadline(ctx))}
	batch := a.join(topic, call)
	if batch == nil {
		defer a.endRequest(topic)
		return topic.sendAppend(ctx, request)
	}
	if err := a.await(ctx, batch, call); err != nil {
		return 0, err
	}
	if batch.err == nil {
		return batch.sequence + call.offset, nil
	}
	// One invalid message makes the node reject them all.
	if errors.Is(batch.err, ErrInvalidArgument) || errors.Is(batch.err, ErrOutOfRange) {
		ctx, cancel := context.WithDeadline(ctx, call.deadline)
		defer cancel()
		return topic.sendAppend(ctx, request)
	}
	failure := *classify(batch.err)
	return 0, &failure
}

// mayShareRequest is false for an append that leaves little room for others, or has metadata of its own.
func mayShareRequest(ctx context.Context, request *messagingv1.AppendRequest) bool {
	_, hasMetadata := metadata.FromOutgoingContext(ctx)
	count := len(request.Messages)
	return count > 0 && count <= maxSharedMessages/2 && proto.Size(request) <= maxSharedBytes/2 &&
		!hasMetadata && !sampled(ctx) && !expired(ctx)
}

// join returns the call's batch, or nil if the caller is to send a request at once.
func (a *appender) join(topic DurableTopic, call *sharedAppend) *appendBatch {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	state := a.topics[topic.name]
	if state == nil {
		state = &topicAppends{}
		a.topics[topic.name] = state
	}
	if state.open != nil && state.open.tryAdd(call) {
		return state.open
	}
	state.startOpenBatch()
	state.open = nil
	if state.requests++; state.requests == 1 {
		return nil
	}
	state.open = &appendBatch{
		earliest: call.deadline, latest: call.deadline, start: make(chan struct{}, 1), done: make(chan struct{}),
	}
	state.open.tryAdd(call)
	go a.run(topic, state.open)
	return state.open
}

func (b *appendBatch) tryAdd(call *sharedAppend) bool {
	if b.messages+call.messages > maxSharedMessages || b.bytes+len(call.encoded) > maxSharedBytes ||
		call.deadline.Sub(b.earliest) > maxDeadlineSpread || b.latest.Sub(call.deadline) > maxDeadlineSpread {
		return false
	}
	if call.deadline.Before(b.earliest) {
		b.earliest = call.deadline
	} else if call.deadline.After(b.latest) {
		b.latest = call.deadline
	}
	b.appends = append(b.appends, call)
	b.messages += call.messages
	b.bytes += len(call.encoded)
	b.waiting++
	b.asleep.Add(1)
	return true
}

func (s *topicAppends) startOpenBatch() {
	if s.open == nil {
		return
	}
	select {
	case s.open.start <- struct{}{}:
	default:
	}
}

func (a *appender) endRequest(topic DurableTopic) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	state := a.topics[topic.name]
	if state.requests--; state.requests == 0 {
		delete(a.topics, topic.name)
	} else if state.requests == 1 {
		state.startOpenBatch()
	}
}

// await returns nil when the batch has its result, or the error of a call that has left it.
func (a *appender) await(ctx context.Context, batch *appendBatch, call *sharedAppend) error {
	defer batch.asleep.Done()
	select {
	case <-batch.done:
		return nil
	case <-ctx.Done():
	}
	if err := a.leave(ctx, batch, call); err != nil {
		return err
	}
	<-batch.done
	return nil
}

// leave returns nil if the batch is about to end. Its result then tells whether anything may have been appended.
func (a *appender) leave(ctx context.Context, batch *appendBatch, call *sharedAppend) error {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if batch.cancel == nil {
		batch.appends = slices.DeleteFunc(batch.appends, func(other *sharedAppend) bool { return other == call })
		batch.messages -= call.messages
		batch.bytes -= len(call.encoded)
		batch.waiting--
		return interrupted(ctx)
	}
	if ctx.Err() != context.Canceled {
		return nil
	}
	if batch.waiting--; batch.waiting == 0 {
		batch.cancel()
		return nil
	}
	failure := interrupted(ctx)
	failure.OutcomeUnknown = true
	return failure
}

func (a *appender) run(topic DurableTopic, batch *appendBatch) {
	select {
	case <-batch.start:
	case <-time.After(maxAppendDelay):
	}
	// Callers that one response has woken get the chance to join this batch.
	runtime.Gosched()
	a.send(topic, batch)
	close(batch.done)
	// Otherwise the first callers to append again would take a commit of their own, and the others would wait for it.
	if len(batch.appends) > 1 {
		batch.asleep.Wait()
	}
	a.endRequest(topic)
}

func (a *appender) send(topic DurableTopic, batch *appendBatch) {
	ctx := a.seal(topic, batch)
	defer batch.cancel()
	if len(batch.appends) == 0 {
		return
	}
	encoded, offset := make([]byte, 0, batch.bytes), 0
	for _, call := range batch.appends {
		encoded, call.offset = append(encoded, call.encoded...), uint64(offset)
		offset += call.messages
	}
	// Concatenated protobuf messages merge, and unknown fields are written as they are.
	request := &messagingv1.AppendRequest{}
	request.ProtoReflect().SetUnknown(encoded)
	batch.sequence, batch.err = topic.sendAppend(ctx, request)
}

// seal fixes the batch's appends, and returns the context of its request.
func (a *appender) seal(topic DurableTopic, batch *appendBatch) (ctx context.Context) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if state := a.topics[topic.name]; state.open == batch {
		state.open = nil
	}
	ctx, batch.cancel = context.WithDeadline(context.Background(), batch.latest)
	return ctx
}
