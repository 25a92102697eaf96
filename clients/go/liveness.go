package troupe

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health/grpc_health_v1"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const (
	probeInterval = 500 * time.Millisecond
	probeTimeout  = time.Second
	probeTick     = 100 * time.Millisecond
	// A connection is closed after so many in a row, since a balancer may lead the next one to another node.
	maxSilentProbes = 3
	// Heartbeats, probes and their answers have far fewer.
	minTransferBytes = 4 << 10
	// After this time without an answer, another connection is tried. A balancer may lead it to a machine that is alive.
	connectPatience = time.Second
	// Beyond this, gRPC's own limit ends the handshake first.
	maxPatienceDoublings = 3
)

// liveness tells a frozen node, which keeps its connection open, from a slow call or a slow link. On a slow link, a
// probe is queued behind large values, but bytes keep arriving.
type liveness struct {
	socket       atomic.Pointer[countedSocket] // The newest one.
	bytesRead    atomic.Uint64
	bytesWritten atomic.Uint64
	probing      atomic.Bool
	// The connections in a row that were closed before their first byte arrived.
	silentHandshakes atomic.Int32
	// The bytes that were written before the last answered probe. Only the prober uses it.
	bytesDelivered uint64

	mutex sync.Mutex
	// It is closed and replaced each time that the node is found silent.
	silence chan struct{}
}

type countedSocket struct {
	net.Conn
	*liveness
	ownBytesRead atomic.Uint64
}

// arrived is 0 without a socket.
func (s *countedSocket) arrived() uint64 {
	if s == nil {
		return 0
	}
	return s.ownBytesRead.Load()
}

func (s *countedSocket) Read(buffer []byte) (int, error) {
	count, err := s.Conn.Read(buffer)
	s.bytesRead.Add(uint64(count))
	s.ownBytesRead.Add(uint64(count))
	return count, err
}

func (s *countedSocket) Write(data []byte) (int, error) {
	s.bytesWritten.Add(uint64(len(data)))
	return s.Conn.Write(data)
}

// transferring says whether a large answer is arriving, or the node is acknowledging a large request.
func transferring(bytesArrived, bytesSent uint64) bool {
	return bytesArrived >= minTransferBytes || (bytesArrived > 0 && bytesSent >= minTransferBytes)
}

func (l *liveness) bytesMoved() uint64 {
	return l.bytesRead.Load() + l.bytesWritten.Load()
}

func (l *liveness) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := raceDials(ctx, address)
	if err != nil {
		return nil, err
	}
	socket := &countedSocket{Conn: conn, liveness: l}
	l.socket.Store(socket)
	// gRPC makes one handshake at a time, so a silent one must end. The next gets longer, in case the link is only slow.
	time.AfterFunc(connectPatience<<min(l.silentHandshakes.Load(), maxPatienceDoublings), func() {
		if socket.arrived() > 0 {
			l.silentHandshakes.Store(0)
		} else if socket.Close() == nil {
			l.silentHandshakes.Add(1)
		}
	})
	return socket, nil
}

// raceDials starts another dial for as long as none has ended, and returns the result of the first that does.
func raceDials(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	first := make(chan result)
	for {
		go func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			select {
			case first <- result{conn, err}:
			case <-ctx.Done():
				if err == nil {
					conn.Close()
				}
			}
		}()
		select {
		case ended := <-first:
			return ended.conn, ended.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(connectPatience):
		}
	}
}

// readySocket is that of new calls, or nil if they must connect first.
func (n *node) readySocket() *countedSocket {
	if n.conn.GetState() != connectivity.Ready {
		return nil
	}
	return n.liveness.socket.Load()
}

func (l *liveness) nextSilence() <-chan struct{} {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.silence == nil {
		l.silence = make(chan struct{})
	}
	return l.silence
}

func (l *liveness) reportSilence() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.silence != nil {
		close(l.silence)
		l.silence = nil
	}
}

// suspect probes the node in the background. All callers share the probes.
func (n *node) suspect() {
	if n.liveness.probing.CompareAndSwap(false, true) {
		go func() {
			defer n.liveness.probing.Store(false)
			n.probeUntilAnswered()
			sleep(n.lifetime, probeInterval/2)
		}()
	}
}

// probeUntilAnswered closes a connection that stays silent while a new one is answered.
func (n *node) probeUntilAnswered() {
	l := &n.liveness
	socket, slowLink := l.socket.Load(), false
	for silent, replaceable := 0, false; silent < maxSilentProbes || !replaceable; {
		// If the node has only paused, its calls may still succeed, and some of them cannot be retried.
		replaceable = silent >= maxSilentProbes-1 && n.answersNewConnection()
		read, written := l.bytesRead.Load(), l.bytesWritten.Load()
		if silent > 0 {
			n.storeStatus() // A starting node holds the probe, but answers this.
		}
		outcome := n.probe()
		if outcome == answered {
			l.bytesDelivered = written
			return
		}
		arrived := l.bytesRead.Load() - read
		allStreamsInUse := outcome == refused && n.readySocket() != nil
		if silent++; allStreamsInUse || arrived > 0 {
			silent = 0
		}
		// A transfer is not abandoned for a short stall.
		slowLink = slowLink || transferring(arrived, written-l.bytesDelivered)
		if !slowLink || silent >= maxSilentProbes {
			l.reportSilence()
		}
	}
	if socket != nil {
		socket.Close()
	}
}

func (n *node) answersNewConnection() bool {
	conn, err := grpc.NewClient("passthrough:///"+n.endpoint, append(n.credentials.dialOptions(), grpc.WithNoProxy())...)
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(n.lifetime, probeTimeout)
	defer cancel()
	// The call only makes it connect, so any answer will do.
	_, _ = grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: majorityCheck})
	return conn.GetState() == connectivity.Ready
}

// withProbeTimeout counts the time in ticks, so that a paused or starved process does not blame the node.
func withProbeTimeout(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	go func() {
		defer cancel()
		for left := probeTimeout; left > 0 && ctx.Err() == nil; left -= probeTick {
			sleep(ctx, probeTick)
		}
	}()
	return ctx, cancel
}

// probe counts any answer, also an error. It is refused if it could not be sent.
func (n *node) probe() progress {
	ctx, cancel := withProbeTimeout(n.lifetime)
	defer cancel()
	_, err := kvv1.NewKvServiceClient(n.conn).GetLimits(ctx, &kvv1.GetLimitsRequest{})
	if err == nil || !expired(ctx) || n.lifetime.Err() != nil {
		return answered
	}
	return classify(err).progress
}

// watchdog probes the node until ctx ends, and calls onSilence if it stops answering.
func (n *node) watchdog(ctx context.Context, onSilence func()) *time.Timer {
	before := n.liveness.bytesMoved()
	return time.AfterFunc(probeInterval, func() {
		// The first probe cannot see a transfer that has stalled just before it.
		mayHaveStalled := n.liveness.bytesMoved()-before >= minTransferBytes
		for ctx.Err() == nil {
			silence := n.liveness.nextSilence()
			n.suspect()
			select {
			case <-silence:
				if !mayHaveStalled {
					onSilence()
				}
				mayHaveStalled = false
			case <-ctx.Done():
			case <-time.After(probeInterval):
			}
		}
	})
}

// expectHeartbeats probes the node whenever they are overdue, and ends a link that stays silent. It is not silent while
// its connection carries large messages, behind which the heartbeats are queued.
func (l *link) expectHeartbeats() {
	const interval = heartbeatInterval + probeInterval
	for silence := time.Duration(0); silence < silenceLimit; {
		received, before, waited := l.received.Load(), l.socket.Load().arrived(), l.receiving.Load()
		if sleep(l.ctx, interval); l.ctx.Err() != nil {
			return
		}
		arrived := l.socket.Load().arrived() - before
		if arrived == 0 {
			l.node.suspect()
		}
		if silence += interval; !waited || l.received.Load() != received || arrived >= minTransferBytes {
			silence = 0
		}
	}
	l.cancel(l.node.silenceError())
}

func (n *node) silenceError() *Error {
	e := newError(codes.Unavailable, "%s has stopped answering", n.endpoint)
	e.progress, e.transient = unanswered, true
	return e
}
