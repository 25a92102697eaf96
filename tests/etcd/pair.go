package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"slices"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const maxMismatches = 10

type response interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// The zero value is anonymous.
type caller struct {
	name                   string
	kind                   string // precedes its outcomes in the counts
	etcdToken, troupeToken string
}

// Sends each request to etcd and to one of Troupe's nodes, and compares the outcomes.
type pair struct {
	etcd                *grpc.ClientConn
	nodes               []*grpc.ClientConn
	requests            int
	caller              string         // of the last request
	revision, compacted int64          // etcd's
	outcomes            map[string]int // counts what has been compared
	ambiguous           map[int64]bool // the watched revisions that change a key twice
	mismatches          int
}

func connectPair(etcd string, nodes []string) *pair {
	dial := func(address string) *grpc.ClientConn {
		return must(grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(math.MaxInt32))))
	}
	p := &pair{etcd: dial(etcd), revision: 1, outcomes: map[string]int{}, ambiguous: map[int64]bool{}}
	for _, address := range nodes {
		p.nodes = append(p.nodes, dial(address))
	}
	return p
}

func (p *pair) nextNode() *grpc.ClientConn {
	p.requests++
	return p.nodes[p.requests%len(p.nodes)]
}

func (p *pair) call(request proto.Message) { p.callAs(caller{}, request) }

// Returns the responses of etcd and of the node, and etcd's error.
func (p *pair) callAs(from caller, request proto.Message) (response, response, error) {
	want, wantErr := send(p.etcd, from.etcdToken, request)
	got, gotErr := send(p.nextNode(), from.troupeToken, request)
	if watch, ok := got.(*pb.WatchResponse); ok && gotErr == nil {
		gotErr = loginErrorOf(watch)
	}
	if refusesLogin(gotErr) && !refusesLogin(wantErr) && isKeyRequest(request) {
		// etcd checks the login later, and only cancels a watch. It must refuse a plain read as Troupe has.
		_, wantErr = send(p.etcd, from.etcdToken, &pb.RangeRequest{Key: []byte("a")})
	}
	p.caller = from.name
	p.outcomes[from.kind+describeOutcome(request, want, wantErr)]++
	if wantErr != nil || gotErr != nil {
		if fmt.Sprint(wantErr) != fmt.Sprint(gotErr) {
			p.mismatch(request, fmt.Sprint(wantErr), fmt.Sprint(gotErr))
		}
	} else {
		dropLeasesOfKeysOnly(request, want)
		dropLeasesOfKeysOnly(request, got)
		p.compare(request, want, got)
	}
	p.revision = max(p.revision, want.GetHeader().GetRevision())
	if compaction, ok := request.(*pb.CompactionRequest); ok && wantErr == nil {
		p.compacted = compaction.Revision
	}
	return want, got, wantErr
}

func describeOutcome(request proto.Message, reply response, err error) string {
	name := request.ProtoReflect().Descriptor().Name()
	if watch, ok := reply.(*pb.WatchResponse); ok && watch.GetCanceled() {
		return fmt.Sprint(name, " refused: ", watch.CancelReason)
	}
	return fmt.Sprint(name, " ", status.Code(err), " ", status.Convert(err).Message())
}

func (p *pair) compare(request, want, got proto.Message) {
	want, got = normalized(want), normalized(got)
	if !proto.Equal(want, got) {
		p.mismatch(request, fmt.Sprint(want), fmt.Sprint(got))
	}
}

// Prints both texts from shortly before their first difference.
func (p *pair) mismatch(request proto.Message, want, got string) {
	same := 0
	for same < min(len(want), len(got)) && want[same] == got[same] {
		same++
	}
	from := max(0, same-200)
	log.Printf("mismatch in request %d of user %q, at revision %d, compacted to %d: %T %.2000v\n  etcd:   %.500s\n  troupe: %.500s",
		p.requests, p.caller, p.revision, p.compacted, request, request, want[from:], got[from:])
	if p.mismatches++; p.mismatches == maxMismatches {
		log.Fatal("too many mismatches")
	}
}

func (p *pair) finish() {
	for _, outcome := range slices.Sorted(maps.Keys(p.outcomes)) {
		log.Printf("%7d %s", p.outcomes[outcome], outcome)
	}
	if p.mismatches > 0 {
		log.Fatalf("%d mismatches", p.mismatches)
	}
}

// Unless it sorts by value, etcd 3.7 leaves these leases out. Earlier releases and Troupe do not.
func dropLeasesOfKeysOnly(request, reply proto.Message) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		if r.GetKeysOnly() && r.SortTarget != pb.RangeRequest_VALUE {
			for _, item := range reply.(*pb.RangeResponse).GetKvs() {
				item.Lease = 0
			}
		}
	case *pb.TxnRequest:
		txn, operations := reply.(*pb.TxnResponse), r.GetFailure()
		if txn.GetSucceeded() {
			operations = r.GetSuccess()
		}
		for i := range min(len(operations), len(txn.GetResponses())) {
			dropLeasesOfKeysOnly(operations[i].GetRequestRange(), txn.Responses[i].GetResponseRange())
			dropLeasesOfKeysOnly(operations[i].GetRequestTxn(), txn.Responses[i].GetResponseTxn())
		}
	}
}

// Removes what may differ between two etcd clusters too, and shortens large values.
func normalized(message proto.Message) proto.Message {
	message = proto.Clone(message)
	dropAuthDetails(message)
	check(protorange.Range(message.ProtoReflect(), func(path protopath.Values) error {
		part, ok := path.Index(-1).Value.Interface().(protoreflect.Message)
		if !ok {
			return nil
		}
		switch m := part.Interface().(type) {
		case *pb.ResponseHeader:
			m.ClusterId, m.MemberId, m.RaftTerm = min(m.ClusterId, 1), min(m.MemberId, 1), min(m.RaftTerm, 1)
		case *mvccpb.KeyValue:
			if len(m.Value) > 100 {
				m.Value = fmt.Appendf(nil, "%d bytes, SHA-256 %x", len(m.Value), sha256.Sum256(m.Value))
			}
		case *pb.LeaseLeasesResponse:
			sort.Slice(m.Leases, func(i, j int) bool { return m.Leases[i].ID < m.Leases[j].ID })
		case *pb.LeaseTimeToLiveResponse:
			slices.SortFunc(m.Keys, bytes.Compare)
			if elapsed := m.GrantedTTL - m.TTL; m.TTL >= 0 && elapsed >= 0 && elapsed < 600 {
				m.TTL = m.GrantedTTL
			}
		}
		return nil
	}))
	return message
}

func send(server *grpc.ClientConn, token string, request proto.Message) (response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	kv, leases := pb.NewKVClient(server), pb.NewLeaseClient(server)
	switch r := request.(type) {
	case *pb.RangeRequest:
		return kv.Range(ctx, r)
	case *pb.PutRequest:
		return kv.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		return kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		return kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return leases.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return leases.LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return leases.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return leases.LeaseLeases(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		stream := must(leases.LeaseKeepAlive(ctx))
		checkSent(stream.Send(r))
		check(stream.CloseSend())
		renewed, err := stream.Recv()
		if _, end := stream.Recv(); err == nil && end != io.EOF {
			err = fmt.Errorf("the half-closed stream did not end: %v", end)
		}
		return renewed, err
	case *pb.WatchCreateRequest:
		stream := must(pb.NewWatchClient(server).Watch(ctx))
		checkSent(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}))
		return stream.Recv()
	}
	return sendToAuth(ctx, server, request)
}

// io.EOF means that the server has ended the stream. Recv then returns its status.
func checkSent(err error) {
	if err != io.EOF {
		check(err)
	}
}
