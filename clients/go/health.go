package troupe

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"
)

const (
	healthInterval = 250 * time.Millisecond
	majorityCheck  = "troupe.majority"
)

// storeHealth is a node's recent answer to the health check of the store. All slow calls share it.
type storeHealth struct {
	probing atomic.Bool
	latest  atomic.Pointer[healthAnswer]
}

type healthAnswer struct {
	status grpc_health_v1.HealthCheckResponse_ServingStatus
	time   time.Time
}

// storeStatus is UNKNOWN without a recent answer. It starts a probe if one is due, and does not wait for it.
func (n *node) storeStatus() grpc_health_v1.HealthCheckResponse_ServingStatus {
	if n.health.probing.CompareAndSwap(false, true) {
		go n.probeStore()
	}
	if latest := n.health.latest.Load(); latest != nil && time.Since(latest.time) < probeTimeout {
		return latest.status
	}
	return grpc_health_v1.HealthCheckResponse_UNKNOWN
}

func (n *node) probeStore() {
	defer n.health.probing.Store(false)
	ctx, cancel := context.WithTimeout(n.lifetime, probeTimeout)
	defer cancel()
	health := grpc_health_v1.NewHealthClient(n.conn)
	response, _ := health.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: majorityCheck})
	n.health.latest.Store(&healthAnswer{response.GetStatus(), time.Now()}) // A failure gives UNKNOWN.
	sleep(ctx, healthInterval)
}

// untilCutOff gives a context that ends when n is in a minority while another endpoint is not. If all are, the
// refusal of n is worth waiting for: it says that nothing was done.
func (c *Client) untilCutOff(ctx context.Context, n *node) (context.Context, context.CancelFunc) {
	socket := n.readySocket()
	ctx, cancel := context.WithCancel(ctx)
	serves := func(other *node) bool { return other.storeStatus() == grpc_health_v1.HealthCheckResponse_SERVING }
	timer := time.AfterFunc(probeInterval, func() {
		for ; ctx.Err() == nil; sleep(ctx, healthInterval/2) {
			// A cut-off node makes its clients reconnect. Behind a balancer, another node then answers the probes.
			newest := n.readySocket()
			socket = cmp.Or(socket, newest)
			reconnected := newest != nil && newest != socket
			inMinority := len(c.nodes) > 1 && n.storeStatus() == grpc_health_v1.HealthCheckResponse_NOT_SERVING
			if (reconnected || inMinority) && slices.ContainsFunc(c.nodes, serves) {
				cancel()
			}
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}
