package troupe

import (
	"crypto/rand"
	"sync"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// Nodes reject a sequence number that is more than 1,024 past the first unacknowledged one.
const maxUnacked = 1000

// idSource hands out request IDs. When a slow call holds the window back, it continues under a new client ID, so that
// other calls need not wait.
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
}

func (s *idSource) take() requestID {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.window == nil || s.window.next-s.window.firstUnacked == maxUnacked {
		s.window = &idWindow{next: 1, firstUnacked: 1}
		rand.Read(s.window.client[:])
	}
	w := s.window
	id := requestID{source: s, window: w, sequence: w.next, firstUnacked: w.firstUnacked}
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

func (id requestID) forKV() *kvv1.RequestId {
	return &kvv1.RequestId{Client: id.window.client[:], Sequence: id.sequence, FirstUnacked: id.firstUnacked}
}

func (id requestID) forActor() *actorv1.CallId {
	return &actorv1.CallId{Client: id.window.client[:], Sequence: id.sequence, FirstUnacked: id.firstUnacked}
}
