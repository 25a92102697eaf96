package troupe

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const maxDiscoveredNodes = 256

// router learns from sessions which node leads each shard. Any node serves any key, so a wrong route only costs time.
type router struct {
	// Sorted by slot, and replaced as a whole.
	shards atomic.Pointer[[]shardRoute]

	endpoints []*node
	// Makes a node for an advertised address. It is nil with Config.EndpointsOnly.
	discover func(address string) (*node, error)

	mutex      sync.Mutex
	discovered map[string]*node
	closed     bool
}

type shardRoute struct {
	lastSlot uint32
	term     uint64
	// The leader is nil if none is known, or it may not be used.
	leader *node
}

// slotOf hashes a key, or the {tag} in it, as the nodes do.
func slotOf(key string) uint32 {
	if _, rest, found := strings.Cut(key, "{"); found {
		if tag, _, found := strings.Cut(rest, "}"); found && tag != "" {
			key = tag
		}
	}
	return uint32(xxh3.HashString(key) >> 48)
}

// leader returns the node that leads the key's shard, or nil unless that is known to answer.
func (r *router) leader(key string) *node {
	shards := r.shards.Load()
	if shards == nil {
		return nil
	}
	index, _ := slices.BinarySearchFunc(*shards, slotOf(key), func(s shardRoute, slot uint32) int {
		return cmp.Compare(s.lastSlot, slot)
	})
	if index == len(*shards) {
		return nil
	}
	if leader := (*shards)[index].leader; leader != nil && leader.reachability.check(leader) {
		return leader
	}
	return nil
}

// update merges one node's view into the routes.
func (r *router) update(sender *node, routes *kvv1.Routes) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	dropped := sender.expected.Load() != nil && r.discovered[sender.endpoint] != sender
	if r.closed || dropped || len(routes.GetNodes()) == 0 {
		return
	}
	named := r.resolve(routes)
	shards := make([]shardRoute, len(routes.Shards))
	// The terms of a cluster with other shards mean nothing.
	if known := r.shards.Load(); known != nil && len(*known) == len(shards) {
		copy(shards, *known)
	}
	for i, reported := range routes.Shards {
		known := &shards[i]
		if !slices.Contains(named, known.leader) {
			known.leader = nil
		}
		// A restored cluster has lower terms. So a term counts neither against the leader's word, nor once it has failed.
		outdated := known.leader == nil || known.leader == sender || !known.leader.reachability.confirmed.Load()
		if place := int(reported.Leader); place > 0 && place <= len(named) && (outdated || reported.Term >= known.term) {
			known.leader, known.term = named[place-1], reported.Term
		}
		known.lastSlot = reported.LastSlot
	}
	r.shards.Store(&shards)
}

// resolve returns the node for each address, or nil, and disconnects from discovered nodes that are no longer named.
func (r *router) resolve(routes *kvv1.Routes) []*node {
	addresses := routes.GetNodes()
	previous := r.discovered
	r.discovered = map[string]*node{}
	named := make([]*node, len(addresses))
	for i, address := range addresses {
		if index := slices.IndexFunc(r.endpoints, func(n *node) bool { return n.endpoint == address }); index >= 0 {
			named[i] = r.endpoints[index]
			continue
		}
		if i >= len(routes.Identities) {
			// Without an identity, nothing says who should answer there.
			continue
		}
		identity := routes.Identities[i]
		named[i] = r.discovered[address]
		if n := previous[address]; named[i] == nil && n != nil && n.expected.Load().NodeId == identity.NodeId {
			named[i] = n
			delete(previous, address)
		}
		if named[i] == nil && r.discover != nil && len(r.discovered) < maxDiscoveredNodes {
			named[i], _ = r.discover(address) // An endpoint serves the shards of a node whose address is malformed.
		}
		if named[i] != nil {
			named[i].expected.Store(identity)
			r.discovered[address] = named[i]
		}
	}
	for _, n := range previous {
		n.conn.Close()
	}
	return named
}

func (r *router) close() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.closed = true
	r.resolve(nil)
}
