package troupe

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// Nodes reject a sequence number that is more than 1,024 past the first unacknowledged one.
const maxUnacked = 1000

// idSource hands out request IDs. When a slow call holds the window back, it continues under a new client ID, so that
// other calls need not wait.
//
// A process that was restored from a snapshot shares its client ID and counters with the other copies. The nonce lets a
// node tell their writes apart, and checkRefusal then takes a new client ID.
type idSource struct {
	mutex  sync.Mutex
	window *idWindow
}

type idWindow struct {
	client       [16]byte
	next         uint64
	firstUnacked uint64
	open         [maxUnacked]bool
}

type requestID struct {
	source       *idSource
	window       *idWindow
	sequence     uint64
	firstUnacked uint64
	nonce        uint64
}

func (s *idSource) take() requestID {
	// Each nonce is read from the operating system, because a snapshot would copy a generator or a buffer.
	var nonce [8]byte
	rand.Read(nonce[:])
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.window == nil || s.window.next-s.window.firstUnacked == maxUnacked {
		s.window = &idWindow{next: 1, firstUnacked: 1}
		rand.Read(s.window.client[:])
	}
	w := s.window
	id := requestID{
		source: s, window: w, sequence: w.next, firstUnacked: w.firstUnacked, nonce: binary.LittleEndian.Uint64(nonce[:]),
	}
	w.open[w.next%maxUnacked] = true
	w.next++
	return id
}

// release promises that the request will not be sent again.
func (id requestID) release() {
	id.source.mutex.Lock()
	defer id.source.mutex.Unlock()
	w := id.window
	w.open[id.sequence%maxUnacked] = false
	for w.firstUnacked < w.next && !w.open[w.firstUnacked%maxUnacked] {
		w.firstUnacked++
	}
}

// abandon makes later writes use a new client ID, unless they do already.
func (id requestID) abandon() {
	id.source.mutex.Lock()
	defer id.source.mutex.Unlock()
	if id.source.window == id.window {
		id.source.window = nil
	}
}

// checkRefusal takes the result of all attempts under this ID. If a node has refused the ID as another write's, it says
// whether the write is to be sent again under a new one, or else gives an unknown outcome. Other results pass unchanged.
func (id requestID) checkRefusal(err error) (resend bool, _ error) {
	if err == nil {
		return false, nil
	}
	failure := classify(err)
	if !failure.idInUse {
		return false, err
	}
	id.abandon()
	if failure.progress == refused && !failure.OutcomeUnknown {
		return true, nil
	}
	// A node could not recognize the write under a new ID, so it might apply it twice.
	unknown := newError(codes.Unknown,
		"an earlier attempt may have taken effect, and a copy of this client has used its request ID, so it cannot be retried")
	unknown.OutcomeUnknown, unknown.progress, unknown.transient = true, unanswered, true
	return false, unknown
}

// withRequestID runs send, which retries a write under the given ID, until no node refuses the ID. Each run of send must
// have the same deadline.
func (c *Client) withRequestID(send func(requestID) error) error {
	for {
		id := c.ids.take()
		resend, err := id.checkRefusal(send(id))
		id.release()
		if !resend {
			return err
		}
	}
}

// unaryWrite is unary for a write that takes effect once. request gives the same write for each ID.
func unaryWrite[Stub, Request, Response any](ctx context.Context, c *Client, newStub func(grpc.ClientConnInterface) Stub,
	method func(Stub, context.Context, Request, ...grpc.CallOption) (Response, error),
	request func(requestID) Request) (response Response, err error) {
	ctx, cancel := context.WithDeadline(ctx, exactlyOnce.limit(c.deadline(ctx)))
	defer cancel()
	err = c.withRequestID(func(id requestID) (err error) {
		response, err = unary(ctx, c, exactlyOnce, newStub, method, request(id))
		return err
	})
	return response, err
}

func (id requestID) forKV() *kvv1.RequestId {
	return &kvv1.RequestId{Client: id.window.client[:], Sequence: id.sequence, FirstUnacked: id.firstUnacked, Nonce: id.nonce}
}

func (id requestID) forActor() *actorv1.CallId {
	return &actorv1.CallId{Client: id.window.client[:], Sequence: id.sequence, FirstUnacked: id.firstUnacked, Nonce: id.nonce}
}
