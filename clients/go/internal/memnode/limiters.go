package memnode

import (
	"context"
	"fmt"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const (
	// A caller that cannot wait still gets a permit that is due within this time.
	maxGrantedWait = 100 * time.Millisecond
	// A booking that was missed by more is replaced, so that no burst follows an outage.
	maxBookingDelay = 200 * time.Millisecond
	maxThrottleWait = time.Hour
)

// Throttle never lets a handler sleep, because the clock would stand still meanwhile. A queued message gets its permit
// when the clock has reached it.
func (s inspectService) Throttle(_ context.Context,
	request *actorv1.ThrottleRequest) (response *actorv1.ThrottleResponse, _ error) {
	s.node.update(func() { response = s.node.throttle(request) })
	return response, nil
}

func (n *Node) throttle(request *actorv1.ThrottleRequest) *actorv1.ThrottleResponse {
	canWait, format := request.Booking != nil, digest(request.Limiter)+" %d"
	var bookedNanos int64
	_, err := fmt.Sscanf(string(request.Booking), format, &bookedNanos)
	permit := time.Unix(0, bookedNanos)
	if err != nil || n.now.Sub(permit) > maxBookingDelay {
		if permit = n.limiters[request.Limiter]; permit.Before(n.now) {
			permit = n.now
		}
		if !canWait && permit.Sub(n.now) > maxGrantedWait {
			return &actorv1.ThrottleResponse{WaitMs: n.millisUntil(permit)}
		}
		n.limiters[request.Limiter] = permit.Add(time.Duration(float64(time.Second) / request.PerSecond))
	}
	if !canWait || !permit.After(n.now) {
		return &actorv1.ThrottleResponse{Granted: true}
	}
	return &actorv1.ThrottleResponse{WaitMs: n.millisUntil(permit), Booking: fmt.Appendf(nil, format, permit.UnixNano())}
}

// millisUntil rounds up, so that a message does not come back before its permit.
func (n *Node) millisUntil(permit time.Time) uint32 {
	return uint32((min(permit.Sub(n.now), maxThrottleWait) + time.Millisecond - 1).Milliseconds())
}
