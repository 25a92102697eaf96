package main

import (
	"math"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// They are prefixes and neighbours of each other. With more than twelve, etcd would sort ties in no fixed order.
var randomKeys = []string{"\x00", "a", "a\x00", "a/1", "a/2", "a\xff", "b", "b{x}", "c", "{default}", "\xff", "\xff\xff"}

// Makes requests with every option. Some are invalid.
type generator struct {
	*rand.Rand
	servers *pair
}

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// Returns the value once in n times, and otherwise the default.
func sometimes[T any](g generator, n int, value T) (result T) {
	if g.oneIn(n) {
		result = value
	}
	return result
}

// One of an enum's first `count` values, and rarely an unknown one.
func (g generator) enum(count int32) int32 { return g.Int32N(count) + sometimes(g, 100, count) }

func (g generator) key() []byte {
	if g.oneIn(200) {
		return nil
	}
	return []byte(pick(g.Rand, randomKeys...))
}

func (g generator) rangeEnd() []byte { return pick(g.Rand, nil, g.key(), g.key(), []byte{0}) }
func (g generator) value() []byte    { return []byte(pick(g.Rand, "", "x", "xy", "y", "\x00", "\xfe")) }
func (g generator) lease() int64 {
	return pick[int64](g.Rand, 1, 2, 256, -1, math.MaxInt64, math.MinInt64)
}

// Mostly near the current revision or the compacted one, on either side.
func (g generator) revision() int64 {
	if g.oneIn(30) {
		return -g.Int64N(3)
	}
	now, compacted := g.servers.revision, g.servers.compacted
	return pick(g.Rand, now+2-g.Int64N(5), now-g.Int64N(20), compacted-1+g.Int64N(3), now-g.Int64N(now-compacted+1))
}

func (g generator) get() *pb.RangeRequest {
	return &pb.RangeRequest{
		Key:               g.key(),
		RangeEnd:          g.rangeEnd(),
		Limit:             sometimes(g, 2, pick[int64](g.Rand, 1, 1, 2, 3, 5, -1, math.MaxInt64)),
		Revision:          sometimes(g, 3, g.revision()),
		SortOrder:         pb.RangeRequest_SortOrder(sometimes(g, 2, g.enum(3))),
		SortTarget:        pb.RangeRequest_SortTarget(sometimes(g, 2, g.enum(5))),
		Serializable:      g.oneIn(5),
		KeysOnly:          g.oneIn(5),
		CountOnly:         g.oneIn(8),
		MinModRevision:    sometimes(g, 10, g.revision()),
		MaxModRevision:    sometimes(g, 10, g.revision()),
		MinCreateRevision: sometimes(g, 10, g.revision()),
		MaxCreateRevision: sometimes(g, 10, g.revision()),
	}
}

func (g generator) put() *pb.PutRequest {
	put := &pb.PutRequest{Key: g.key(), PrevKv: g.oneIn(2), IgnoreValue: g.oneIn(12), IgnoreLease: g.oneIn(12)}
	put.Lease = sometimes(g, 5, g.lease())
	if !put.IgnoreValue || g.oneIn(8) {
		put.Value = g.value()
	}
	return put
}

func (g generator) deleteRange() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: sometimes(g, 2, g.rangeEnd()), PrevKv: g.oneIn(2)}
}

func (g generator) comparison() *pb.Compare {
	c := &pb.Compare{Key: g.key(), RangeEnd: sometimes(g, 3, g.rangeEnd()),
		Result: pb.Compare_CompareResult(g.enum(4)), Target: pb.Compare_CompareTarget(g.enum(5))}
	// Now and then the operand is missing, or is that of another target.
	switch c.Target + sometimes[pb.Compare_CompareTarget](g, 20, 1) {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(5) - 1}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: sometimes(g, 2, g.revision())}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: sometimes(g, 2, g.revision())}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: sometimes(g, 2, g.lease())}
	}
	return c
}

func operation(request proto.Message) *pb.RequestOp {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	case *pb.TxnRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
	}
	return &pb.RequestOp{}
}

func (g generator) branch(depth int, deletes *bool) (operations []*pb.RequestOp) {
	for range g.IntN(5 - depth) {
		request := pick[proto.Message](g.Rand, g.get(), g.get(), g.put(), g.put(), g.deleteRange())
		if depth < 3 && g.oneIn(6) {
			request = g.txn(depth+1, deletes)
		} else if g.oneIn(500) {
			request = nil
		}
		switch r := request.(type) {
		case *pb.DeleteRangeRequest:
			*deletes = true
		case *pb.PutRequest:
			// etcd 3.7.4 crashes on these options if its check for duplicates has missed a deletion of the key.
			if *deletes {
				r.IgnoreValue, r.IgnoreLease = false, false
			}
		}
		operations = append(operations, operation(request))
	}
	return operations
}

func (g generator) txn(depth int, deletes *bool) *pb.TxnRequest {
	txn := &pb.TxnRequest{Success: g.branch(depth, deletes), Failure: g.branch(depth, deletes)}
	for range g.IntN(3) {
		txn.Compare = append(txn.Compare, g.comparison())
	}
	return txn
}

// No lease expires during a run.
func (g generator) leaseRequest() proto.Message {
	grant := &pb.LeaseGrantRequest{ID: g.lease(), TTL: pick[int64](g.Rand, 86_400, 100_000, 9e9, 9e9+1)}
	id := pick(g.Rand, g.lease(), g.lease(), g.lease(), 0)
	return pick[proto.Message](g.Rand, grant, grant, grant, &pb.LeaseRevokeRequest{ID: id}, &pb.LeaseLeasesRequest{},
		&pb.LeaseKeepAliveRequest{ID: id}, &pb.LeaseTimeToLiveRequest{ID: id, Keys: !g.oneIn(4)})
}

func (g generator) watch() *pb.WatchCreateRequest {
	watch := &pb.WatchCreateRequest{
		Key:            g.key(),
		RangeEnd:       g.rangeEnd(),
		StartRevision:  sometimes(g, 2, g.revision()),
		WatchId:        sometimes(g, 3, g.Int64N(10)),
		PrevKv:         g.oneIn(2),
		ProgressNotify: g.oneIn(4),
		Fragment:       g.oneIn(4),
	}
	for g.oneIn(4) {
		watch.Filters = append(watch.Filters, pb.WatchCreateRequest_FilterType(g.enum(2)))
	}
	return watch
}

func compareRandom(p *pair, seed uint64, steps int) {
	const stepsPerStream = 500
	g := generator{rand.New(rand.NewPCG(seed, 0)), p}
	for ; steps > 0; steps -= stepsPerStream {
		watches := p.openWatches()
		watches.create(&pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true, WatchId: 100})
		for range min(steps, stepsPerStream) {
			switch percent := g.IntN(100); {
			case percent < 25:
				p.call(g.get())
			case percent < 45:
				p.call(g.put())
			case percent < 49:
				p.call(g.deleteRange())
			case percent < 84:
				p.call(g.txn(0, new(bool)))
			case percent < 94:
				p.call(g.leaseRequest())
			case percent < 98:
				watches.create(g.watch())
			case percent < 99:
				watches.cancel(g.Int64N(10))
			default:
				// What a compaction does to a watch that is behind depends on timing.
				watches.compareEvents()
				// etcd 3.7.4 loses a key if it compacts to a revision that has deleted it and put it again.
				if revision := g.revision(); !p.ambiguous[revision] {
					p.call(&pb.CompactionRequest{Revision: revision, Physical: g.oneIn(2)})
				}
			}
		}
		watches.compareEvents()
		watches.close()
	}
	p.finish()
}
