package troupe

import (
	"cmp"
	"context"
	"log/slog"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const (
	clusterHeader  = "troupe-cluster"
	replacesHeader = "troupe-replaces"
)

// clusterIdentity is what a node says about its cluster.
type clusterIdentity struct {
	id string
	// The cluster from which a finished restore or a recovery has made this one, or empty. It appears under the same
	// id when the restore finishes.
	replaces string
}

// clusterBinding keeps a client with the first cluster that answers, until every endpoint has answered as one other
// cluster that replaces it. docs/guides/sdks.md has this rule, which all SDKs share.
type clusterBinding struct {
	logger *slog.Logger

	mutex   sync.Mutex
	id      string
	answers map[string]clusterIdentity // The last of each endpoint, or empty.
}

func newClusterBinding(endpoints []string, logger *slog.Logger) *clusterBinding {
	b := &clusterBinding{logger: logger, answers: map[string]clusterIdentity{}}
	for _, endpoint := range endpoints {
		b.answers[endpoint] = clusterIdentity{}
	}
	return b
}

// attach names the cluster in a call, so that a node of another refuses it.
func (b *clusterBinding) attach(ctx context.Context) context.Context {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.id == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, clusterHeader, b.id)
}

// isForeign says whether the endpoint last answered as another cluster.
func (b *clusterBinding) isForeign(endpoint string) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.answers[endpoint].id != "" && b.answers[endpoint].id != b.id
}

// observe takes the headers or trailers of a response. Only those of endpoints count.
func (b *clusterBinding) observe(address string, response metadata.MD) {
	for _, cluster := range response[clusterHeader] {
		if own, notice := b.record(address, clusterIdentity{cluster, cmp.Or(response[replacesHeader]...)}); notice != "" {
			b.logger.Warn(notice, "endpoint", address, "cluster", own, "other_cluster", cluster)
		}
	}
}

// record returns the client's cluster until now, and what to log.
func (b *clusterBinding) record(address string, latest clusterIdentity) (own, notice string) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if last, isEndpoint := b.answers[address]; !isEndpoint || last == latest {
		return b.id, ""
	}
	b.answers[address] = latest
	if b.id == "" || b.id == latest.id {
		b.id = latest.id
		return b.id, ""
	}
	for _, answer := range b.answers {
		if answer != latest {
			return b.id, "troupe: an endpoint belongs to another cluster"
		}
	}
	if latest.replaces != b.id {
		return b.id, "troupe: every endpoint belongs to another cluster, which does not replace this client's; " +
			"restart the client if it should use that cluster"
	}
	own, b.id = b.id, latest.id
	return own, "troupe: this client has left its cluster, because every endpoint now belongs to the one that replaces it"
}

// boundStream tells the binding which cluster has answered or refused a stream.
type boundStream struct {
	grpc.ClientStream
	node     *node
	observed bool
}

func (s *boundStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if !s.observed {
		s.observed = true
		response, _ := s.Header()
		if response == nil && err != nil {
			response = s.Trailer() // A response without messages has only trailers.
		}
		s.node.cluster.observe(s.node.endpoint, response)
	}
	return err
}
