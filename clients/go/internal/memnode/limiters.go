package memnode

import (
	"context"
	"fmt"
	"slices"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const (
	// A caller that cannot wait still gets a permit that is due within this time.
	maxGrantedWait = 100 * time.Millisecond
	// A booking that was missed by more is replaced, so that no burst follows an outage.
	maxBookingDelay = 200 * time.Millisecond
	maxThrottleWait = time.Hour
	// A limiter forgets its bookings once their permits have gone unused for longer, as those of withdrawn steps do.
	maxUnusedTime = 5 * time.Second
)

type limiter struct {
	// Part of each booking, so that a forgotten one does not count.
	id       uint64
	nextFree time.Time
	// The permits that are booked, after the last one that was granted. Earliest first.
	booked []time.Time
}

// Throttle never lets a handler sleep, because the clock would stand still meanwhile. A queued message gets its permit
// when the clock has reached it.
func (s inspectService) Throttle(_ context.Context,
	request *actorv1.ThrottleRequest) (response *actorv1.ThrottleResponse, _ error) {
	s.node.update(func() { response = s.node.throttle(request) })
	return response, nil
}

func (n *Node) throttle(request *actorv1.ThrottleRequest) *actorv1.ThrottleResponse {
	l := n.limiters[request.Limiter]
	if l == nil || (len(l.booked) > 0 && n.now.Sub(l.booked[0]) > maxUnusedTime) {
		l = &limiter{id: n.nextID()}
		n.limiters[request.Limiter] = l
	}
	canWait, format := request.Booking != nil, fmt.Sprint(l.id, " %d")
	var bookedNanos int64
	_, err := fmt.Sscanf(string(request.Booking), format, &bookedNanos)
	permit := time.Unix(0, bookedNanos)
	if err != nil || n.now.Sub(permit) > maxBookingDelay {
		if permit = l.nextFree; permit.Before(n.now) {
			permit = n.now
		}
		if !canWait && permit.Sub(n.now) > maxGrantedWait {
			return &actorv1.ThrottleResponse{WaitMs: n.millisUntil(permit)}
		}
		l.nextFree, l.booked = permit.Add(time.Duration(float64(time.Second)/request.PerSecond)), append(l.booked, permit)
	}
	if !canWait || !permit.After(n.now) {
		l.booked = slices.DeleteFunc(l.booked, func(booked time.Time) bool { return !booked.After(permit) })
		return &actorv1.ThrottleResponse{Granted: true}
	}
	return &actorv1.ThrottleResponse{WaitMs: n.millisUntil(permit), Booking: fmt.Appendf(nil, format, permit.UnixNano())}
}

// millisUntil rounds up, so that a message does not come back before its permit.
func (n *Node) millisUntil(permit time.Time) uint32 {
	return uint32((min(permit.Sub(n.now), maxThrottleWait) + time.Millisecond - 1).Milliseconds())
}
