package troupe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

var keyRefusal = statusWith(codes.AlreadyExists, &kvv1.NotApplied{})

func callRefusal(delivery actorv1.CallError_Delivery) *status.Status {
	return statusWith(codes.AlreadyExists,
		&actorv1.CallError{Reason: actorv1.CallError_REQUEST_ID_IN_USE, Delivery: delivery})
}

// sentWrite is an attempt as a node sees it.
type sentWrite struct {
	id *kvv1.RequestId
	// The encoded request, without the fields that may differ between attempts.
	rest []byte
}

// scriptedWrites is a node that fails the first attempts of any kind of write, and accepts all others.
type scriptedWrites struct {
	// An error of errRefuse stands for the refusal that fits the write.
	failures []error
	mutex    sync.Mutex
	attempts []sentWrite
}

var errRefuse = errors.New("the request ID is in use")

func (s *scriptedWrites) sent() []sentWrite {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return slices.Clone(s.attempts)
}

func (s *scriptedWrites) attempt(request protoreflect.Message) error {
	fields := request.Descriptor().Fields()
	field := fields.ByName("request_id")
	if field == nil {
		return nil
	}
	// A CallId has the same fields as a RequestId.
	id := &kvv1.RequestId{}
	must(0, proto.Unmarshal(must(proto.Marshal(request.Get(field).Message().Interface())), id))
	request.Clear(field)
	if retry := fields.ByName("retry"); retry != nil {
		request.Clear(retry)
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	rest := must(proto.MarshalOptions{Deterministic: true}.Marshal(request.Interface()))
	s.attempts = append(s.attempts, sentWrite{id, rest})
	if len(s.attempts) > len(s.failures) {
		return nil
	} else if failure := s.failures[len(s.attempts)-1]; failure != errRefuse {
		return failure
	} else if field.Message().Name() == "CallId" {
		return callRefusal(actorv1.CallError_NOT_DELIVERED).Err()
	}
	return keyRefusal.Err()
}

func (s *scriptedWrites) serveSession(stream grpc.ServerStream) error {
	for request := new(kvv1.SessionRequest); stream.RecvMsg(request) == nil; {
		for _, call := range request.Calls {
			wire := call.ProtoReflect()
			write := wire.Get(wire.WhichOneof(wire.Descriptor().Oneofs().Get(0))).Message()
			answer := &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchWrite{BatchWrite: &kvv1.BatchWriteResponse{
				Outcomes: []*kvv1.BatchWriteResponse_Outcome{{}},
			}}}
			if err := s.attempt(write); err == errBroken {
				return err
			} else if err != nil {
				answer, _ = errorAnswer(status.Convert(err))
			}
			answer.Id = call.Id
			stream.SendMsg(&kvv1.SessionResponse{Answers: []*kvAnswer{answer}})
		}
	}
	return nil
}

func (s *scriptedWrites) start(t *testing.T) *Client {
	return clientOf(t, fakeNode(t, func(method string, stream grpc.ServerStream) error {
		switch method {
		case kvv1.KvService_Session_FullMethodName:
			return s.serveSession(stream)
		case kvv1.KvService_GetLimits_FullMethodName:
			return stream.SendMsg(&kvv1.GetLimitsResponse{ClusterVersion: 16})
		}
		name := protoreflect.FullName(strings.ReplaceAll(method[1:], "/", "."))
		rpc := must(protoregistry.GlobalFiles.FindDescriptorByName(name)).(protoreflect.MethodDescriptor)
		request := dynamicpb.NewMessage(rpc.Input())
		if err := stream.RecvMsg(request); err != nil {
			return err
		} else if err := s.attempt(request); err != nil {
			return err
		} else if method == kvv1.LeaseService_Grant_FullMethodName {
			return stream.SendMsg(&kvv1.GrantLeaseResponse{Lease: 1, TtlMs: 3_600_000})
		}
		return stream.SendMsg(dynamicpb.NewMessage(rpc.Output()))
	}))
}

func errorOf[T any](_ T, err error) error { return err }

// forEachWrite runs a test for each call that has a request ID, apart from a lock's Acquire.
func forEachWrite(t *testing.T, failures []error, test func(*testing.T, *scriptedWrites, func() error)) {
	ctx := t.Context()
	traced := WithTraceparent(ctx, "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	for name, write := range map[string]func(*Client) error{
		"Set":            func(c *Client) error { return errorOf(c.Set(ctx, "k", nil)) },
		"traced Set":     func(c *Client) error { return errorOf(c.Set(traced, "k", nil)) },
		"Delete":         func(c *Client) error { return errorOf(c.Delete(ctx, "k")) },
		"Increment":      func(c *Client) error { return errorOf(c.Increment(ctx, "k", 1)) },
		"SetTTL":         func(c *Client) error { return errorOf(c.SetTTL(ctx, "k", time.Hour)) },
		"BatchWrite":     func(c *Client) error { return errorOf(c.BatchWrite(ctx, WriteDelete("k"))) },
		"Txn":            func(c *Client) error { return errorOf(c.Txn(ctx, Txn{Then: []Op{OpDelete("k")}})) },
		"Grant":          func(c *Client) error { return errorOf(c.Grant(ctx, time.Hour)) },
		"Ask":            func(c *Client) error { return c.Ask(ctx, "a:1", "add", 1, nil) },
		"Tell":           func(c *Client) error { return c.Tell(ctx, "a:1", "add", 1) },
		"delete actor":   func(c *Client) error { return errorOf(c.Actor("a:1").Delete(ctx)) },
		"create topic":   func(c *Client) error { return errorOf(c.DurableTopic("t").Create(ctx, 1)) },
		"update topic":   func(c *Client) error { return errorOf(c.DurableTopic("t").Update(ctx, MaxBytes(9))) },
		"delete topic":   func(c *Client) error { return errorOf(c.DurableTopic("t").Delete(ctx)) },
		"Append":         func(c *Client) error { return errorOf(c.DurableTopic("t").Append(ctx, Record{Subject: "s"})) },
		"Commit":         func(c *Client) error { return c.DurableTopic("t").Commit(ctx, "c", 2) },
		"DeleteConsumer": func(c *Client) error { return errorOf(c.DurableTopic("t").DeleteConsumer(ctx, "c")) },
		"create pool":    func(c *Client) error { return errorOf(c.StatePool("p").Create(ctx, nil, 0)) },
		"SetQuota":       func(c *Client) error { return errorOf(c.StatePool("p").SetQuota(ctx, 9)) },
		"update pool":    func(c *Client) error { return errorOf(c.StatePool("p").Update(ctx, RemovePath(nil))) },
		"delete pool":    func(c *Client) error { return errorOf(c.StatePool("p").Delete(ctx)) },
	} {
		t.Run(name, func(t *testing.T) {
			node := &scriptedWrites{failures: failures}
			c := node.start(t)
			test(t, node, func() error { return write(c) })
		})
	}
}

func TestEachWriteHasANonceThatItsRetriesKeep(t *testing.T) {
	forEachWrite(t, []error{errBroken}, func(t *testing.T, node *scriptedWrites, write func() error) {
		must(0, errors.Join(write(), write()))
		sent := node.sent()
		if len(sent) != 3 || !proto.Equal(sent[0].id, sent[1].id) || !bytes.Equal(sent[0].rest, sent[1].rest) {
			t.Fatal("the retry differs:", sent)
		}
		if sent[2].id.Nonce == sent[0].id.Nonce || !bytes.Equal(sent[2].id.Client, sent[0].id.Client) {
			t.Fatal("the next write must have the same client ID and another nonce:", sent)
		}
	})
}

func TestRefusedWriteIsSentAgainUnderANewClientID(t *testing.T) {
	forEachWrite(t, []error{errRefuse}, func(t *testing.T, node *scriptedWrites, write func() error) {
		if err := errors.Join(write(), write()); err != nil {
			t.Fatal(err)
		}
		sent := node.sent()
		if len(sent) != 3 || bytes.Equal(sent[0].id.Client, sent[1].id.Client) || sent[0].id.Nonce == sent[1].id.Nonce ||
			!bytes.Equal(sent[0].rest, sent[1].rest) || !bytes.Equal(sent[1].id.Client, sent[2].id.Client) {
			t.Fatal(sent)
		}
	})
}

func isUnknownAndNoRefusal(err error) bool {
	return errors.Is(err, ErrUnknownOutcome) && classify(err).Code == codes.Unknown && classify(err).Reason == ""
}

func TestRefusalAfterAnAttemptInDoubtIsAnUnknownOutcome(t *testing.T) {
	for _, doubt := range []error{errBroken, status.Error(codes.Unknown, "the node's own attempt is in doubt")} {
		forEachWrite(t, []error{doubt, errRefuse}, func(t *testing.T, node *scriptedWrites, write func() error) {
			if err := write(); !isUnknownAndNoRefusal(err) || len(node.sent()) != 2 {
				t.Fatal(err, node.sent())
			}
			must(0, write())
			if sent := node.sent(); bytes.Equal(sent[1].id.Client, sent[2].id.Client) {
				t.Fatal("the client ID is still in use")
			}
		})
	}
}

func TestCallThatTheNodeMayHaveDeliveredIsNotSentAgain(t *testing.T) {
	node := &scriptedWrites{failures: []error{callRefusal(actorv1.CallError_MAYBE_DELIVERED).Err()}}
	c := node.start(t)
	if err := c.Tell(t.Context(), "a:1", "add", 1); !isUnknownAndNoRefusal(err) || len(node.sent()) != 1 {
		t.Fatal(err, node.sent())
	}
	must(0, c.Tell(t.Context(), "a:1", "add", 1))
	if sent := node.sent(); bytes.Equal(sent[0].id.Client, sent[1].id.Client) {
		t.Fatal("the client ID is still in use")
	}
}

func TestOtherErrorsWithTheRefusalsCodeAreFinal(t *testing.T) {
	for _, call := range []*actorv1.CallError{
		{Reason: actorv1.CallError_APPLICATION, Delivery: actorv1.CallError_DELIVERED},
		{Reason: actorv1.CallError_DUPLICATE, Delivery: actorv1.CallError_NOT_DELIVERED},
	} {
		node := &scriptedWrites{failures: []error{statusWith(codes.AlreadyExists, call, &kvv1.NotApplied{}).Err()}}
		err := node.start(t).Tell(t.Context(), "a:1", "add", 1)
		if err == nil || classify(err).Reason != call.Reason.String() || len(node.sent()) != 1 {
			t.Error(err, node.sent())
		}
	}
}

func TestRefusalsDoNotExtendTheDeadline(t *testing.T) {
	for name, write := range map[string]func(*Client) error{
		"Set":    func(c *Client) error { return errorOf(c.Set(t.Context(), "k", nil)) },
		"Tell":   func(c *Client) error { return c.Tell(t.Context(), "a:1", "add", 1) },
		"Delete": func(c *Client) error { return errorOf(c.StatePool("p").Delete(t.Context())) },
	} {
		c := (&scriptedWrites{failures: slices.Repeat([]error{errRefuse}, 1<<20)}).start(t)
		c.timeout = 100 * time.Millisecond
		ended := make(chan error, 1)
		go func() { ended <- write(c) }()
		if err := next(t, ended); err == nil || classify(err).Code == codes.AlreadyExists {
			t.Error(name, err)
		}
	}
}

func TestConcurrentRefusalsAbandonTheClientIDOnce(t *testing.T) {
	const writers = 8
	var mutex sync.Mutex
	var clients []string
	allSent := make(chan struct{})
	c := clientOf(t, fakeService(t, actorv1.ActorService_Tell_FullMethodName,
		func(call *actorv1.Call, stream grpc.ServerStream) error {
			mutex.Lock()
			clients = append(clients, string(call.RequestId.Client))
			count := len(clients)
			mutex.Unlock()
			if count > writers {
				return stream.SendMsg(&actorv1.Accepted{})
			} else if count == writers {
				close(allSent)
			}
			select {
			case <-allSent:
			case <-stream.Context().Done():
			}
			return callRefusal(actorv1.CallError_NOT_DELIVERED).Err()
		}))
	must(0, inGoroutines(writers, func() error { return c.Tell(t.Context(), "a:1", "add", 1) }))
	if different := len(slices.Compact(clients)); different != 2 {
		t.Fatal("client IDs:", different)
	}
}

func inGoroutines(count int, work func() error) error {
	errs := make([]error, count)
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { errs[i] = work() })
	}
	group.Wait()
	return errors.Join(errs...)
}

func TestCopiesOfAClientNeverShareARequestID(t *testing.T) {
	var seen sync.Map
	var repeated atomic.Int32
	c := clientOf(t, fakeKV(t, func(call *kvCall) (*kvAnswer, error) {
		id := call.GetSet().RequestId
		if _, known := seen.LoadOrStore(fmt.Sprint(string(id.Client), id.Sequence), nil); known {
			repeated.Add(1)
		}
		return setAnswer(1)
	}))
	must(c.Set(t.Context(), "k", nil))
	copies := make(chan *Client, 32)
	for range cap(copies) {
		own := *c
		copies <- &own
	}
	err := inGoroutines(cap(copies), func() (err error) {
		own := <-copies
		for i := 0; i < 1000 && err == nil; i++ {
			_, err = own.Set(t.Context(), "k", nil)
		}
		return err
	})
	if err != nil || repeated.Load() != 0 {
		t.Fatal(err, repeated.Load(), "request IDs were repeated")
	}
}

func TestClientThatIsCopiedDuringAWriteWorks(t *testing.T) {
	c := clientOf(t, fakeKV(t, answering(1)))
	c.ids.mutex.Lock()
	own := *c
	c.ids.mutex.Unlock()
	written := make(chan error, 1)
	go func() { written <- errorOf(own.Set(context.Background(), "k", nil)) }()
	must(0, next(t, written))
}

// clientWithLeader gives a client that has found the leader. The nodes use their functions only for the key "special".
func clientWithLeader(t *testing.T, atLeader, atEndpoint func(*kvCall) (*kvAnswer, error)) *Client {
	forSpecialKey := func(special func(*kvCall) (*kvAnswer, error), version uint64) func(*kvCall) (*kvAnswer, error) {
		return func(call *kvCall) (*kvAnswer, error) {
			if string(call.GetSet().Key) == "special" {
				return special(call)
			}
			return setAnswer(version)
		}
	}
	leader := routingNode(t, nil, forSpecialKey(atLeader, byLeader))
	c := clientOf(t, routingNode(t, ledBy(1, 1, leader), forSpecialKey(atEndpoint, byEndpoint)))
	awaitLeader(t, c, "k")
	return c
}

func TestWriteThatALeaderRefusesGoesToThatLeaderAgain(t *testing.T) {
	var attempts atomic.Int32
	c := clientWithLeader(t, func(*kvCall) (*kvAnswer, error) {
		if attempts.Add(1) == 1 {
			return errorAnswer(keyRefusal)
		}
		return setAnswer(byLeader)
	}, answering(byEndpoint))
	if version, err := c.Set(t.Context(), "special", nil); err != nil || version != byLeader {
		t.Fatal(version, err)
	}
}

func TestRefusalWhileAnAttemptIsOpenAtTheLeaderIsAnUnknownOutcome(t *testing.T) {
	var refusals atomic.Int32
	c := clientWithLeader(t, func(*kvCall) (*kvAnswer, error) { return nil, nil }, func(*kvCall) (*kvAnswer, error) {
		refusals.Add(1)
		return errorAnswer(keyRefusal)
	})
	if _, err := c.Set(t.Context(), "special", nil); !isUnknownAndNoRefusal(err) || refusals.Load() != 1 {
		t.Fatal(err, refusals.Load())
	}
}
