package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	historyClients = 12
	historyGroups  = 8
	lastKey        = "last"
)

var historyStart = time.Now()

// These are the input of tests/porcupine, which explains them.
type (
	step struct {
		Op    string `json:"op"`
		Key   string `json:"key"`
		Value string `json:"value"`
	}
	request struct {
		Compare map[string]string `json:"compare"`
		Success []step            `json:"success"`
		Failure []step            `json:"failure"`
	}
	reply struct {
		Succeeded bool     `json:"succeeded"`
		Results   []string `json:"results"`
	}
	record struct {
		Group    string        `json:"group"`
		Client   int           `json:"client"`
		Call     time.Duration `json:"call"`
		Return   time.Duration `json:"return"`
		Request  request       `json:"request"`
		Reply    *reply        `json:"reply"`
		revision int64
		err      error
	}
)

func connectClient(endpoints ...string) *clientv3.Client {
	reconnect := grpc.ConnectParams{MinConnectTimeout: 5 * time.Second,
		Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: 100 * time.Millisecond}}
	return must(clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithNoProxy(), grpc.WithConnectParams(reconnect)}}))
}

// Sends one request at a time. No value is written twice.
type recorder struct {
	number  int
	client  *clientv3.Client
	rng     *rand.Rand
	records []record
}

func (r *recorder) round() {
	group := fmt.Sprint("group", r.rng.IntN(historyGroups))
	keys := []string{group + "/0", group + "/1", group + "/2"}
	key := pick(r.rng, keys...)
	get := func(key string) step { return step{Op: "get", Key: key} }
	put := func(key string) step { return step{"put", key, fmt.Sprint(r.rng.Uint64())} }
	anyStep := func(key string) step { return pick(r.rng, get(key), put(key), step{Op: "delete", Key: key}) }
	switch r.rng.IntN(6) {
	case 0:
		r.record(group, request{Success: []step{put(key)}}, r.sendSingle)
	case 1:
		r.record(group, request{Success: []step{anyStep(key)}}, r.sendSingle)
	case 2:
		r.record(group, request{Success: []step{get(keys[0]), get(keys[1]), get(keys[2])}}, r.sendRange)
	case 3:
		r.record(group, request{Success: []step{get(key), anyStep(keys[0]), anyStep(keys[1]), get(key)}}, r.sendTxn)
	default:
		if read := r.record(group, request{Success: []step{get(key)}}, r.sendSingle); read != nil {
			time.Sleep(time.Duration(r.rng.IntN(20)) * time.Millisecond)
			r.record(group, request{map[string]string{key: read.Results[0]}, []step{put(key)}, []step{get(key)}}, r.sendTxn)
		}
	}
}

func (r *recorder) record(group string, txn request, send func(context.Context, *record) error) *reply {
	// The long timeout outlasts a fault, so the server must decide about a retry. With the short one, calls begin during it.
	ctx, cancel := context.WithTimeout(context.Background(), pick(r.rng, time.Second, 10*time.Second))
	defer cancel()
	next := record{Group: group, Client: r.number, Call: time.Since(historyStart), Request: txn}
	next.err = send(ctx, &next)
	next.Return = time.Since(historyStart)
	r.records = append(r.records, next)
	if next.err != nil && !isTransient(next.err) {
		log.Fatalf("%v failed: %v", txn, next.err)
	} else if next.err == nil && txn.Success[0].Op == "put" {
		fmt.Println(next.revision) // tells the test that writes succeed
	}
	return next.Reply
}

func isTransient(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || err == rpctypes.ErrNoLeader || err == rpctypes.ErrTimeout ||
		status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded
}

func clientOps(steps []step) (ops []clientv3.Op) {
	for _, each := range steps {
		switch each.Op {
		case "get":
			ops = append(ops, clientv3.OpGet(each.Key))
		case "put":
			ops = append(ops, clientv3.OpPut(each.Key, each.Value))
		case "delete":
			ops = append(ops, clientv3.OpDelete(each.Key))
		}
	}
	return ops
}

func resultOf(get *pb.RangeResponse, deletion *pb.DeleteRangeResponse) string {
	if len(get.GetKvs()) > 0 {
		return string(get.Kvs[0].Value)
	} else if deletion.GetDeleted() > 0 {
		return "deleted"
	}
	return ""
}

func (r *recorder) sendSingle(ctx context.Context, next *record) error {
	done, err := r.client.Do(ctx, clientOps(next.Request.Success)[0])
	if err != nil {
		return err
	}
	next.revision = (*pb.PutResponse)(done.Put()).GetHeader().GetRevision()
	next.Reply = &reply{true, []string{resultOf((*pb.RangeResponse)(done.Get()), (*pb.DeleteRangeResponse)(done.Del()))}}
	return nil
}

func (r *recorder) sendRange(ctx context.Context, next *record) error {
	done, err := r.client.Get(ctx, next.Group+"/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	next.Reply = &reply{true, make([]string, len(next.Request.Success))}
	for _, kv := range done.Kvs {
		next.Reply.Results[slices.Index(next.Request.Success, step{Op: "get", Key: string(kv.Key)})] = string(kv.Value)
	}
	return nil
}

func (r *recorder) sendTxn(ctx context.Context, next *record) error {
	var conditions []clientv3.Cmp
	for key, value := range next.Request.Compare {
		if value == "" {
			conditions = append(conditions, clientv3.Compare(clientv3.ModRevision(key), "=", 0))
		} else {
			conditions = append(conditions, clientv3.Compare(clientv3.Value(key), "=", value))
		}
	}
	done, err := r.client.Txn(ctx).If(conditions...).
		Then(clientOps(next.Request.Success)...).Else(clientOps(next.Request.Failure)...).Commit()
	if err != nil {
		return err
	}
	next.revision, next.Reply = done.Header.Revision, &reply{Succeeded: done.Succeeded}
	for _, each := range done.Responses {
		next.Reply.Results = append(next.Reply.Results, resultOf(each.GetResponseRange(), each.GetResponseDeleteRange()))
	}
	return nil
}

// Watches all keys until lastKey is written, and returns the revision of each value.
func watchHistory(client *clientv3.Client) map[string]int64 {
	written, values, revision := map[string]int64{}, map[string]string{}, int64(1)
	for next := range client.Watch(context.Background(), "", clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV()) {
		check(next.Err())
		for i, event := range next.Events {
			key, value, advance := string(event.Kv.Key), string(event.Kv.Value), event.Kv.ModRevision-revision
			if (advance != 1 && (advance != 0 || i == 0)) || string(event.PrevKv.GetValue()) != values[key] {
				log.Fatalf("after revision %d and the value %q, the watch got %v", revision, values[key], event)
			} else if value != "" && written[value] != 0 {
				log.Fatalf("the put of revision %d ran again: %v", written[value], event)
			} else if key == lastKey {
				return written
			}
			revision = event.Kv.ModRevision
			values[key], written[value] = value, revision
		}
	}
	panic("the watch ended")
}

// Compares a record with what the watch saw. Returns false if the request failed without effect, so that it would only
// widen Porcupine's search.
func (r record) checkAgainst(written map[string]int64) bool {
	refused := r.err == rpctypes.ErrNoLeader || (r.Reply != nil && !r.Reply.Succeeded)
	writes, happened := false, !refused
	for _, each := range r.Request.Success {
		writes = writes || each.Op != "get"
		if each.Op != "put" {
			continue
		}
		seen := written[each.Value]
		if (refused && seen != 0) || (!refused && r.Reply != nil && seen != r.revision) {
			log.Fatalf("%v got %v, %v at revision %d, but the watch saw it at %d", r.Request, r.Reply, r.err, r.revision, seen)
		}
		happened = happened && seen != 0
	}
	return r.Reply != nil || (writes && happened)
}

func recordHistory(endpoints []string, seed uint64, output string) {
	anyNode, watched := connectClient(endpoints...), make(chan map[string]int64)
	go func() { watched <- watchHistory(anyNode) }()
	var recorders []*recorder
	var running sync.WaitGroup
	var stopping atomic.Bool
	for number := range historyClients {
		r := &recorder{number: number, client: anyNode, rng: rand.New(rand.NewPCG(seed, uint64(number)))}
		// Most stay with one node, so a deposed leader is asked too.
		if node := number % (len(endpoints) + 1); node < len(endpoints) {
			r.client = connectClient(endpoints[node])
		}
		recorders = append(recorders, r)
		running.Go(func() {
			for ; !stopping.Load(); time.Sleep(10 * time.Millisecond) {
				r.round()
			}
		})
	}
	must(io.Copy(io.Discard, os.Stdin))
	stopping.Store(true)
	time.AfterFunc(deadline, func() { log.Fatal("the last write did not reach the watch") })
	running.Wait()
	for err := rpctypes.ErrTimeout; err != nil; time.Sleep(100 * time.Millisecond) {
		_, err = anyNode.Put(context.Background(), lastKey, "")
	}
	written, failures := <-watched, map[string]int{}
	var history []record
	for _, r := range recorders {
		for _, each := range r.records {
			if each.err != nil {
				failures[fmt.Sprintf("%.40v", each.err)]++
			}
			if each.checkAgainst(written) {
				history = append(history, each)
			}
		}
	}
	log.Printf("%d operations, %d watched puts; failures: %v", len(history), len(written), failures)
	check(os.WriteFile(output, must(json.Marshal(history)), 0o644))
}
