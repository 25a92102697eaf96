package main

import (
	"bytes"
	"fmt"
	"log"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// etcd runs with this --max-txn-ops.
const maxTxnOperations = 4096

// Covers what the random requests are too small or too quick for.
func compareScripted(p *pair) {
	compareEmpty(p)
	compareLimits(p)
	compareExpiry(p)
	compareLargeRange(p, 24, 400_000)
	compareLargeRange(p, 24_000, 20)
	p.finish()
}

// Nothing has been written or compacted yet.
func compareEmpty(p *pair) {
	p.call(&pb.LeaseLeasesRequest{})
	p.call(&pb.LeaseTimeToLiveRequest{ID: 1})
	p.call(&pb.LeaseKeepAliveRequest{ID: 1})
	for _, compaction := range []int64{2, -1, 0, 0, 1, 1} {
		for revision := int64(-2); revision <= 2; revision++ {
			get := &pb.RangeRequest{Key: []byte("a"), Revision: revision}
			p.call(get)
			p.call(&pb.TxnRequest{Success: []*pb.RequestOp{operation(get)}})
		}
		p.call(&pb.CompactionRequest{Revision: compaction})
	}
}

func compareLimits(p *pair) {
	key := []byte("limit")
	gets := func(count int) []*pb.RequestOp {
		return slices.Repeat([]*pb.RequestOp{operation(&pb.RangeRequest{Key: key})}, count)
	}
	for _, count := range []int{maxTxnOperations - 1, maxTxnOperations, maxTxnOperations + 1} {
		p.call(&pb.TxnRequest{Success: gets(count)})
		p.call(&pb.TxnRequest{Failure: gets(count)})
		p.call(&pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{Key: key}}, count)})
		p.call(&pb.TxnRequest{Success: []*pb.RequestOp{operation(&pb.TxnRequest{Success: gets(count)})}})
	}
	for _, size := range []int{3<<19 - 100, 3<<19 + 100} {
		put := &pb.PutRequest{Key: key, Value: make([]byte, size), PrevKv: true}
		p.call(put)
		p.call(&pb.TxnRequest{Success: append(gets(2), operation(put))})
	}
	p.call(&pb.PutRequest{Key: bytes.Repeat([]byte("l"), 4000)})
	p.call(&pb.DeleteRangeRequest{Key: []byte("l"), RangeEnd: []byte("m"), PrevKv: true})
}

func compareExpiry(p *pair) {
	watches := p.openWatches()
	defer watches.close()
	watches.create(&pb.WatchCreateRequest{Key: []byte("e"), RangeEnd: []byte("f"), PrevKv: true,
		Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}})
	for _, ttl := range []int64{-1, 0, 1, 5} {
		p.call(&pb.LeaseGrantRequest{ID: 10 + ttl, TTL: ttl})
	}
	puts := &pb.TxnRequest{}
	for _, key := range []string{"e2", "e3", "e1"} {
		puts.Success = append(puts.Success, operation(&pb.PutRequest{Key: []byte(key), Lease: 15}))
	}
	p.call(puts)
	for _, stream := range []*watchStream{watches.want, watches.got} {
		stream.await("the deletions of an expired lease", func() bool { return len(stream.events) > 0 }, func() {})
	}
	p.call(&pb.RangeRequest{Key: []byte("e1")})
	watches.compareEvents()
	p.call(&pb.LeaseTimeToLiveRequest{ID: 15, Keys: true})
	p.call(&pb.LeaseKeepAliveRequest{ID: 15})
	p.call(&pb.LeaseLeasesRequest{})
}

// In Troupe, reading these keys takes several pages. With many keys, deleting half of them takes several commits.
func compareLargeRange(p *pair, count, valueBytes int) {
	const lease = 20
	key := func(i int) []byte { return fmt.Appendf(nil, "large/%0100d", i) }
	begin, end, firstRevision := key(0), key(count), p.revision+1
	watches := p.openWatches()
	defer watches.close()
	watches.create(&pb.WatchCreateRequest{Key: begin, RangeEnd: end, PrevKv: true})

	p.call(&pb.LeaseGrantRequest{ID: lease, TTL: 86_400})
	for i := 0; i < count; {
		puts := &pb.TxnRequest{}
		for ; i < count && len(puts.Success) < min(128, 1<<20/valueBytes); i++ {
			value := fmt.Appendf(nil, "%0*d", valueBytes, i*7919%count)
			put := &pb.PutRequest{Key: key(i), Value: value, Lease: int64(i % 2 * lease)}
			puts.Success = append(puts.Success, operation(put))
		}
		p.call(puts)
	}
	filled := p.revision
	read := func(revision int64) {
		for _, get := range []*pb.RangeRequest{
			{},
			{CountOnly: true},
			{KeysOnly: true, Limit: int64(count / 2)},
			{Limit: 3, SortOrder: pb.RangeRequest_DESCEND},
			{Limit: 3, SortOrder: pb.RangeRequest_ASCEND, SortTarget: pb.RangeRequest_VALUE},
			{Limit: 3, MinModRevision: filled},
		} {
			get.Key, get.RangeEnd, get.Revision = begin, end, revision
			p.call(get)
		}
		// Pages, as Kubernetes asks for them.
		for page := count / 8; page <= count; page += count / 8 {
			p.call(&pb.RangeRequest{Key: append(key(page-1), 0), RangeEnd: end, Limit: int64(count / 8), Revision: revision})
		}
	}
	read(0)
	p.call(&pb.TxnRequest{Compare: []*pb.Compare{{Key: begin, RangeEnd: end, Result: pb.Compare_GREATER}}})
	p.call(&pb.LeaseTimeToLiveRequest{ID: lease, Keys: true})
	p.call(&pb.LeaseRevokeRequest{ID: lease})
	read(0)
	p.call(&pb.DeleteRangeRequest{Key: begin, RangeEnd: end, PrevKv: true})
	read(0)
	read(filled)
	watches.compareEvents()

	unasked := watches.got.fragments
	// etcd needs quadratic time to cut many events into fragments.
	watches.create(&pb.WatchCreateRequest{Key: begin, RangeEnd: end, PrevKv: true, StartRevision: firstRevision,
		Fragment: count < 1000})
	watches.compareEvents()
	if unasked > 0 || (watches.got.fragments > 0) != (watches.want.fragments > 0) {
		log.Fatalf("etcd sent %d fragments, and troupe %d, %d of them unasked",
			watches.want.fragments, watches.got.fragments, unasked)
	}
	p.call(&pb.CompactionRequest{Revision: p.revision})
	read(filled)
}
