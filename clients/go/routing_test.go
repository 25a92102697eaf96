package troupe

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// The versions with which fake nodes answer.
const (
	byEndpoint = 1
	byLeader   = 2
)

// member is the identity of every fake node that belongs to the cluster.
var member = &kvv1.Routes_Identity{NodeId: "member", ProcessId: "original"}

// routingNode answers probes, and sends the routes with each answer. A nil answer is not sent.
func routingNode(t *testing.T, routes *kvv1.Routes, answer func(*kvCall) (*kvAnswer, error)) string {
	return nodeAs(t, func() *kvv1.Routes_Identity { return member }, routes, answer)
}

func nodeAs(t *testing.T, identity func() *kvv1.Routes_Identity, routes *kvv1.Routes,
	answer func(*kvCall) (*kvAnswer, error)) string {
	return fakeNode(t, func(method string, stream grpc.ServerStream) error {
		if method == kvv1.KvService_GetLimits_FullMethodName {
			return stream.SendMsg(&kvv1.GetLimitsResponse{})
		}
		for request := new(kvv1.SessionRequest); stream.RecvMsg(request) == nil; request = new(kvv1.SessionRequest) {
			for _, call := range request.Calls {
				if call.Request == nil {
					stream.SendMsg(&kvv1.SessionResponse{Routes: &kvv1.Routes{Sender: identity()}})
					continue
				}
				a, err := answer(call)
				if err != nil {
					return err
				}
				if a != nil {
					a.Id = call.Id
					stream.SendMsg(&kvv1.SessionResponse{Answers: []*kvAnswer{a}, Routes: routes})
				}
			}
		}
		return nil
	})
}

func answering(version uint64) func(*kvCall) (*kvAnswer, error) {
	return func(*kvCall) (*kvAnswer, error) { return setAnswer(version) }
}

// ledBy has one shard.
func ledBy(leader uint32, term uint64, nodes ...string) *kvv1.Routes {
	return &kvv1.Routes{
		Nodes:      nodes,
		Identities: slices.Repeat([]*kvv1.Routes_Identity{member}, len(nodes)),
		Shards:     []*kvv1.Routes_Shard{{LastSlot: 65535, Leader: leader, Term: term}},
	}
}

func awaitLeader(t *testing.T, c *Client, key string) {
	t.Helper()
	for ctx := within(t, 30*time.Second); must(c.Set(ctx, key, nil)) != byLeader; {
		time.Sleep(time.Millisecond)
	}
}

func TestSlotsAreThoseOfTheNodes(t *testing.T) {
	for key, slot := range map[string]uint32{
		"": 11526, "a": 59078, "user:1": 15191, "\xff\xff": 45656, "{user:1}:name": 15191, "}{a}{b}": 59078,
		strings.Repeat("x", 17): 35223, strings.Repeat("x", 129): 58617, strings.Repeat("x", 4096): 34124,
	} {
		if got := slotOf(key); got != slot {
			t.Errorf("%.20q: %d", key, got)
		}
	}
	for _, key := range []string{"{}{a}", "{a", "a}b{"} {
		if slot := slotOf(key); slot == slotOf("a") || slot == slotOf("") {
			t.Errorf("%q has no tag", key)
		}
	}
}

func TestCallsGoToTheLeaderOfTheirShard(t *testing.T) {
	routes := &kvv1.Routes{
		Nodes:      []string{routingNode(t, nil, answering(byLeader))},
		Identities: []*kvv1.Routes_Identity{member},
		Shards:     []*kvv1.Routes_Shard{{LastSlot: slotOf("user:1"), Leader: 1}, {LastSlot: 65535}},
	}
	c := clientOf(t, routingNode(t, routes, answering(byEndpoint)))
	awaitLeader(t, c, "user:1")
	if version := must(c.Set(t.Context(), "a", nil)); version != byEndpoint {
		t.Error(version)
	}
}

func TestEndpointsOnlyRoutesAmongTheEndpoints(t *testing.T) {
	leader := routingNode(t, nil, answering(byLeader))
	first := routingNode(t, ledBy(2, 1, deadNode(t), leader), answering(byEndpoint))
	c := must(New(Config{Endpoints: []string{first, leader}, EndpointsOnly: true, OrderedEndpoints: true}))
	defer c.Close()
	if awaitLeader(t, c, "k"); len(c.router.discovered) != 0 {
		t.Error(c.router.discovered)
	}
}

func TestUnreachableLeaderGetsNoCalls(t *testing.T) {
	frozen := fakeNode(t, func(method string, _ grpc.ServerStream) error {
		if method != kvv1.KvService_GetLimits_FullMethodName {
			t.Error(method)
		}
		<-t.Context().Done()
		return nil
	})
	for _, address := range []string{frozen, deadNode(t), "no port"} {
		c := clientOf(t, routingNode(t, ledBy(1, 1, address), answering(byEndpoint)))
		for range 50 {
			if version, err := c.Set(t.Context(), "k", nil); err != nil || version != byEndpoint {
				t.Fatal(address, version, err)
			}
		}
	}
}

func TestWriteThatItsLeaderLostIsRetriedUnderItsID(t *testing.T) {
	for name, loss := range map[string]error{"broken": errBroken, "silent": nil} {
		t.Run(name, func(t *testing.T) {
			var lost atomic.Pointer[kvv1.RequestId]
			leader := routingNode(t, nil, func(call *kvCall) (*kvAnswer, error) {
				if string(call.GetSet().Key) == "k" {
					return setAnswer(byLeader)
				}
				lost.Store(call.GetSet().RequestId)
				return nil, loss
			})
			c := clientOf(t, routingNode(t, ledBy(1, 1, leader), func(call *kvCall) (*kvAnswer, error) {
				if key := string(call.GetSet().Key); key != "k" && !proto.Equal(call.GetSet().RequestId, lost.Load()) {
					t.Error(call, lost.Load())
				} else if key == "denied" {
					return errorAnswer(statusWith(codes.PermissionDenied))
				}
				return setAnswer(byEndpoint)
			}))
			awaitLeader(t, c, "k")
			if version, err := c.Set(t.Context(), "lost", nil); err != nil || version != byEndpoint {
				t.Error(version, err)
			}
			awaitLeader(t, c, "k")
			if _, err := c.Set(t.Context(), "denied", nil); !errors.Is(err, ErrUnknownOutcome) {
				t.Error(err)
			}
		})
	}
}

func TestCallThatWaitsAtItsLeaderStaysOpenThere(t *testing.T) {
	overloaded := statusWith(codes.ResourceExhausted, &errdetails.RetryInfo{})
	hedged := make(chan struct{}, 100)
	leader := routingNode(t, nil, func(call *kvCall) (*kvAnswer, error) {
		key := string(call.GetSet().Key)
		if key != "k" {
			<-hedged
		}
		if key == "refused" {
			return errorAnswer(overloaded)
		}
		return setAnswer(byLeader)
	})
	c := clientOf(t, routingNode(t, ledBy(1, 1, leader), func(call *kvCall) (*kvAnswer, error) {
		key := string(call.GetSet().Key)
		if key == "k" {
			return setAnswer(byEndpoint)
		}
		if hedged <- struct{}{}; key == "refused" {
			return errorAnswer(overloaded)
		}
		return nil, nil
	}))
	awaitLeader(t, c, "k")
	if version, err := c.Set(within(t, 10*time.Second), "served", nil); err != nil || version != byLeader {
		t.Error(version, err)
	}
	awaitLeader(t, c, "k")
	if _, err := c.Set(within(t, 2*time.Second), "refused", nil); !errors.Is(err, ErrOverloaded) {
		t.Error(err)
	}
}

func TestNewerRoutesWin(t *testing.T) {
	a, b, gone := deadNode(t), deadNode(t), deadNode(t)
	c := clientOf(t, a, b)
	expect := func(sender int, routes *kvv1.Routes, want string) *node {
		t.Helper()
		c.router.update(c.nodes[sender], routes)
		leader := (*c.router.shards.Load())[0].leader
		if leader.reachability.confirmed.Store(true); leader.endpoint != want {
			t.Errorf("after %v: %s", routes, leader.endpoint)
		}
		return leader
	}
	expect(0, ledBy(1, 5, a, b), a)
	expect(1, ledBy(2, 4, a, b), a)
	expect(1, ledBy(0, 0, a, b), a)
	expect(1, ledBy(9, 9, a, b), a)
	expect(0, ledBy(2, 1, a, b), b).reachability.revoke()
	discovered := expect(0, ledBy(3, 0, a, b, gone), gone)
	if expect(0, ledBy(1, 0, a, b), a); discovered.conn.GetState() != connectivity.Shutdown {
		t.Error("a node that has left is still connected")
	}
}

var strangers = map[string]*kvv1.Routes_Identity{
	"another cluster": {NodeId: "foreign", ProcessId: "original"},
	"a clone":         {NodeId: "member", ProcessId: "clone"},
	"no identity":     nil,
}

func TestStrangerAtAnAdvertisedAddressGetsNoCalls(t *testing.T) {
	for name, stranger := range strangers {
		t.Run(name, func(t *testing.T) {
			address := nodeAs(t, func() *kvv1.Routes_Identity { return stranger }, nil, answering(byLeader))
			c := clientOf(t, routingNode(t, ledBy(1, 1, address), answering(byEndpoint)))
			must(c.Set(t.Context(), "k", nil))
			leader := (*c.router.shards.Load())[0].leader
			if leader.reachability.probe(leader); leader.reachability.confirmed.Load() {
				t.Error("the probe has accepted it")
			}
			if version := must(c.Set(t.Context(), "k", nil)); version != byEndpoint {
				t.Error(version)
			}
		})
	}
}

func TestStrangerThatTakesOverAnAddressAfterTheProbeGetsNoCalls(t *testing.T) {
	for name, stranger := range strangers {
		t.Run(name, func(t *testing.T) {
			var there atomic.Pointer[kvv1.Routes_Identity]
			there.Store(member)
			address := nodeAs(t, there.Load, nil, answering(byLeader))
			c := clientOf(t, routingNode(t, ledBy(1, 1, address), answering(byEndpoint)))
			must(c.Set(t.Context(), "k", nil))
			leader := (*c.router.shards.Load())[0].leader
			if leader.reachability.probe(leader); !leader.reachability.confirmed.Load() {
				t.Fatal("the probe has failed")
			}
			there.Store(stranger)
			if version := must(c.Set(t.Context(), "k", nil)); version != byEndpoint {
				t.Error(version)
			}
		})
	}
}

func TestAddressesWithoutIdentitiesAreNotFollowed(t *testing.T) {
	routes := ledBy(1, 1, routingNode(t, nil, answering(byLeader)))
	routes.Identities = nil
	c := clientOf(t, routingNode(t, routes, answering(byEndpoint)))
	if must(c.Set(t.Context(), "k", nil)); len(c.router.discovered) != 0 {
		t.Error(c.router.discovered)
	}
}

func TestNodesOfTheEndpointsFormerClusterAreDropped(t *testing.T) {
	c := clientOf(t, deadNode(t))
	former := ledBy(1, 9, deadNode(t))
	c.router.update(c.nodes[0], former)
	dropped := (*c.router.shards.Load())[0].leader
	current := ledBy(1, 1, former.Nodes...)
	current.Identities[0] = strangers["another cluster"]
	c.router.update(c.nodes[0], current)
	c.router.update(dropped, former)
	leader := (*c.router.shards.Load())[0].leader
	if dropped.conn.GetState() != connectivity.Shutdown || leader.expected.Load() != current.Identities[0] {
		t.Error(dropped.conn.GetState(), leader.expected.Load())
	}
}
