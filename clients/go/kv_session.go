package troupe

import (
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const sessionBatchBytes = 1 << 20

type (
	kvCall   = kvv1.SessionRequest_Call
	kvAnswer = kvv1.SessionResponse_Answer
)

// kvSession carries the key-value calls for one node on one stream. Calls that arrive during a send share the next.
type kvSession struct {
	lastID   atomic.Uint64
	received atomic.Uint64
	wake     chan struct{}
	// The stream has these credentials or newer ones.
	credentials *credentialSet
	cancel      context.CancelFunc

	mutex   sync.Mutex
	pending map[uint64]*pendingCall
	queue   []*pendingCall
	failure *Error
}

// pendingCall is one attempt.
type pendingCall struct {
	session *kvSession
	node    *node
	id      uint64
	size    int
	// An encoded SessionRequest with this one call; nil once it is sent.
	encoded []byte
	done    chan struct{}
	answer  *kvAnswer
	err     error
}

// kvSession returns the node's session, and replaces one that has failed or has old credentials.
func (n *node) kvSession() *kvSession {
	n.sessionMutex.Lock()
	defer n.sessionMutex.Unlock()
	credentials := n.credentials.current.Load()
	if n.session != nil && !n.session.failed() {
		if n.session.credentials == credentials {
			return n.session
		}
		time.AfterFunc(maxWriteTime, n.session.cancel) // Its calls may finish.
	}
	ctx, cancel := context.WithCancel(n.lifetime)
	n.session = &kvSession{
		wake: make(chan struct{}, 1), credentials: credentials, cancel: cancel, pending: map[uint64]*pendingCall{},
	}
	go n.session.run(ctx, n)
	return n.session
}

func (s *kvSession) failed() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.failure != nil
}

// startKV encodes the call at once, so the caller's buffers are free when it returns.
func (n *node) startKV(call *kvCall, deadline time.Time) (*pendingCall, error) {
	s := n.kvSession()
	id := s.lastID.Add(1)
	call.Id, call.TimeoutMs = id, max(1, millis32(time.Until(deadline)))
	encoded, err := proto.Marshal(&kvv1.SessionRequest{Calls: []*kvCall{call}})
	if err != nil {
		return nil, Errorf(codes.InvalidArgument, "cannot encode the request: %v", err)
	}
	if err := checkRequestSize(len(encoded)); err != nil {
		return nil, err
	}
	p := &pendingCall{session: s, node: n, id: id, size: len(encoded), encoded: encoded, done: make(chan struct{})}
	s.enqueue(id, p)
	return p, nil
}

// wait withdraws the attempt if ctx ends first.
func (p *pendingCall) wait(ctx context.Context) (*kvAnswer, error) {
	select {
	case <-p.done:
	case <-ctx.Done():
		p.withdraw(ctx.Err())
	}
	return p.answer, p.err
}

// stalls waits for the attempt or ctx to end, unless the node sends nothing for the time of patience.
func (p *pendingCall) stalls(ctx context.Context, deadline time.Time, patience time.Duration) bool {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for {
		received, bytesBefore := p.session.received.Load(), p.node.liveness.bytesRead.Load()
		select {
		case <-p.done:
			return false
		case <-ctx.Done():
			return false
		case <-timer.C:
		}
		slowLink := transferring(p.node.liveness.bytesRead.Load()-bytesBefore, uint64(p.size))
		// A call that a busy leader has not answered is still left some time elsewhere.
		if (p.session.received.Load() == received && !slowLink) || time.Until(deadline) < 2*patience {
			return true
		}
		timer.Reset(patience)
	}
}

func (p *pendingCall) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// progress may be called once the attempt has ended.
func (p *pendingCall) progress() progress {
	if p.err == nil {
		return answered
	}
	return classify(p.err).progress
}

func (s *kvSession) enqueue(id uint64, p *pendingCall) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.failure != nil {
		p.fail(s.failure)
		return
	}
	s.pending[id] = p
	s.queue = append(s.queue, p)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// withdraw ends the attempt, unless it has ended.
func (p *pendingCall) withdraw(why error) {
	s, n := p.session, p.node
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.pending[p.id] == nil {
		return
	}
	delete(s.pending, p.id)
	if p.encoded == nil {
		p.fail(classify(status.Errorf(status.FromContextError(why).Code(), "no answer from %s: %v", n.endpoint, why)))
		return
	}
	p.fail(notSent(n.endpoint, why))
	// The queue must not grow while the stream is stuck.
	s.queue = slices.DeleteFunc(s.queue, func(other *pendingCall) bool { return other == p })
}

func (p *pendingCall) fail(why *Error) {
	failure := *why
	if p.encoded != nil {
		failure.progress = refused
	}
	p.err = &failure
	close(p.done)
}

func (s *kvSession) run(ctx context.Context, n *node) {
	defer s.cancel()
	stream, err := n.openSession(ctx, s.cancel)
	if err != nil {
		s.fail(classify(err))
		return
	}
	go s.sendBatches(ctx, stream)
	for admitted := false; ; admitted = true {
		response, err := stream.Recv()
		if err != nil {
			s.fail(sessionFailure(n, err, admitted))
			return
		}
		s.received.Add(1)
		if response.Routes != nil {
			n.router.update(n, response.Routes)
		}
		s.deliver(response.Answers)
	}
}

// sessionFailure interprets the end of a stream. Its status is never the answer to a call, and it is a refusal of all
// calls only if the node turned the stream away.
func sessionFailure(n *node, err error, admitted bool) *Error {
	if err == io.EOF {
		err = status.Errorf(codes.Unavailable, "%s ended the session", n.endpoint)
	}
	failure := classify(err)
	turnedAway := !admitted && failure.progress == refused && (failure.transient || failure.Is(ErrDenied))
	if !turnedAway {
		failure.progress, failure.transient = unanswered, failure.Code != codes.Unimplemented
	}
	return failure
}

func (s *kvSession) sendBatches(ctx context.Context, stream kvv1.KvService_SessionClient) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		// Callers that one response has woken get the chance to join this batch.
		runtime.Gosched()
		for batch := s.nextBatch(); batch != nil; batch = s.nextBatch() {
			// Concatenated protobuf messages merge, and unknown fields are written as they are.
			request := &kvv1.SessionRequest{}
			request.ProtoReflect().SetUnknown(batch)
			if stream.Send(request) != nil {
				return // Recv reports the cause.
			}
		}
	}
}

func (s *kvSession) nextBatch() (batch []byte) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	count := 0
	for _, p := range s.queue {
		if count > 0 && len(batch)+len(p.encoded) > sessionBatchBytes {
			break
		}
		batch, p.encoded = append(batch, p.encoded...), nil
		count++
	}
	s.queue = slices.Delete(s.queue, 0, count)
	return batch
}

func (s *kvSession) deliver(answers []*kvAnswer) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, answer := range answers {
		if p := s.pending[answer.Id]; p != nil {
			delete(s.pending, answer.Id)
			p.answer, p.err = answer, answerError(answer)
			close(p.done)
		}
	}
}

func answerError(answer *kvAnswer) error {
	encoded, ok := answer.Response.(*kvv1.SessionResponse_Answer_Error)
	if !ok {
		return nil
	}
	var wire statuspb.Status
	if err := proto.Unmarshal(encoded.Error, &wire); err != nil || wire.Code == 0 {
		return status.Error(codes.Internal, "the node's error cannot be decoded")
	}
	failure := classify(status.ErrorProto(&wire))
	if failure.Code == codes.Unavailable {
		failure.progress = refused // It comes from the node, not from a broken connection.
	}
	return failure
}

func (s *kvSession) fail(why *Error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, p := range s.pending {
		p.fail(why)
	}
	s.failure, s.pending, s.queue = why, nil, nil
}
