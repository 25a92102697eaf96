package troupe

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// changingNode is an endpoint whose cluster can change. Like a node, it refuses the calls of another cluster's client.
type changingNode struct{ headers atomic.Pointer[metadata.MD] }

func (n *changingNode) become(cluster string, replaces ...string) {
	n.headers.Store(&metadata.MD{"troupe-cluster": {cluster}, "troupe-replaces": replaces})
}

func (n *changingNode) start(t *testing.T) string {
	n.become("old")
	return fakeNode(t, func(method string, stream grpc.ServerStream) error {
		headers := *n.headers.Load()
		meant := metadata.ValueFromIncomingContext(stream.Context(), "troupe-cluster")
		if len(meant) > 0 && meant[0] != headers["troupe-cluster"][0] {
			stream.SetTrailer(headers)
			return statusWith(codes.Unavailable, &kvv1.NotApplied{}).Err()
		}
		stream.SetHeader(headers)
		if request := new(kvv1.SessionRequest); method == kvv1.KvService_Session_FullMethodName && stream.RecvMsg(request) == nil {
			return stream.SendMsg(&kvv1.SessionResponse{Answers: []*kvAnswer{{Id: request.Calls[0].Id}}})
		}
		return stream.SendMsg(&kvv1.GetLimitsResponse{}) // Any response can be empty.
	})
}

func TestClientMovesOnlyToTheClusterThatReplacesItsOwn(t *testing.T) {
	for name, read := range map[string]func(*Client, time.Duration) error{
		"stream": func(c *Client, timeout time.Duration) error { return errorOf(c.Get(within(t, timeout), "k")) },
		"unary": func(c *Client, timeout time.Duration) error {
			return errorOf(c.StatePool("p").Get(within(t, timeout), nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var first, second changingNode
			c := clientOf(t, first.start(t), second.start(t))
			log := make(logLines, 100)
			c.cluster.logger = slog.New(slog.NewTextHandler(log, nil))
			must(0, read(c, silenceLimit))
			// It waits until the client has heard both endpoints, which a loaded machine may delay.
			expectRefusal := func(notices int) (last string) {
				t.Helper()
				await(t, "the client has logged the change", func() bool {
					err := read(c, 100*time.Millisecond)
					if err == nil {
						t.Fatal("the client has moved")
					}
					return len(log) >= notices && errors.Is(err, ErrUnavailable)
				})
				for len(log) > 0 {
					last = <-log
				}
				return last
			}
			first.become("new")
			second.become("new")
			if notice := expectRefusal(2); !strings.Contains(notice, "restart") {
				t.Error(notice)
			}
			first.become("new", "unrelated")
			second.become("new", "unrelated")
			expectRefusal(2)
			first.become("new", "old")
			second.become("third", "old")
			expectRefusal(2)
			second.become("new", "old")
			must(0, read(c, silenceLimit))
		})
	}
}

func TestClientMovesWhenTheRestoreFinishes(t *testing.T) {
	var node changingNode
	c := clientOf(t, node.start(t))
	c.cluster.logger = slog.New(slog.DiscardHandler)
	must(c.Get(t.Context(), "k"))
	node.become("new")
	await(t, "the client has met the new cluster", func() bool {
		if _, err := c.Get(within(t, 100*time.Millisecond), "k"); err == nil {
			t.Fatal("the client has moved")
		}
		return c.cluster.isForeign(c.nodes[0].endpoint)
	})
	node.become("new", "old")
	must(c.Get(within(t, silenceLimit), "k"))
}
