package troupe

import (
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const (
	// No valid request is larger. A node would end a stream that carried one, and with it other callers' requests.
	maxRequestBytes  = 3 << 20
	maxResponseBytes = 16 << 20
	// The flow-control windows have fixed sizes. To adapt them, gRPC would send a ping after nearly every response.
	streamWindowBytes     = 4 << 20
	connectionWindowBytes = 16 << 20
)

// node is the connection to one address.
type node struct {
	endpoint string
	conn     *grpc.ClientConn
	lifetime context.Context
	router   *router
	cluster  *clusterBinding

	credentials *credentialSource
	// It passes the endpoint on as it is, so each dial resolves the name again. gRPC's DNS resolver would wait 30 s.
	resolver  *manual.Resolver
	dialMutex sync.Mutex
	dialedTLS atomic.Pointer[tls.Config]

	// Who must answer at a discovered address. It is nil for an endpoint.
	expected     atomic.Pointer[kvv1.Routes_Identity]
	reachability reachability
	health       storeHealth
	liveness     liveness

	sessionMutex sync.Mutex
	session      *kvSession
}

func (c *Client) newNode(endpoint string, maxRedialPause time.Duration) (*node, error) {
	if _, port, err := net.SplitHostPort(endpoint); err != nil || port == "" || strings.Contains(endpoint, "/") {
		return nil, Errorf(codes.InvalidArgument, "the endpoint %q is not of the form host:port", endpoint)
	}
	n := &node{
		endpoint: endpoint, lifetime: c.lifetime, router: &c.router, cluster: c.cluster,
		credentials: &c.credentials, resolver: manual.NewBuilderWithScheme("troupe"),
	}
	n.dialedTLS.Store(c.credentials.current.Load().tls)
	n.resolver.InitialState(n.address(n.dialedTLS.Load()))
	options := append(c.credentials.dialOptions(),
		grpc.WithResolvers(n.resolver),
		grpc.WithContextDialer(n.liveness.dial), // It uses no proxy.
		// For a connection that drains, which no probe reaches. The sum is the time that a node allows for a request's
		// arrival.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 20 * time.Second}),
		grpc.WithStaticStreamWindowSize(streamWindowBytes),
		grpc.WithStaticConnWindowSize(connectionWindowBytes),
		grpc.WithDisableServiceConfig(),
		grpc.WithUnaryInterceptor(n.interceptCall),
		grpc.WithStreamInterceptor(n.interceptStream),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponseBytes)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: maxRedialPause},
			MinConnectTimeout: 5 * time.Second,
		}),
	)
	target := url.URL{Scheme: n.resolver.Scheme(), Path: "/" + endpoint}
	var err error
	if n.conn, err = grpc.NewClient(target.String(), options...); err != nil {
		return nil, Errorf(codes.InvalidArgument, "cannot use the endpoint %q: %v", endpoint, err)
	}
	return n, nil
}

type tlsAttribute struct{}

// address differs for each TLS configuration, so that gRPC makes a new connection for it.
func (n *node) address(config *tls.Config) resolver.State {
	address := resolver.Address{Addr: n.endpoint, Attributes: attributes.New(tlsAttribute{}, config)}
	return resolver.State{Addresses: []resolver.Address{address}}
}

// followTLS moves later calls to a new connection if the TLS files have changed. The old one lasts until its calls and
// streams have ended.
func (n *node) followTLS() {
	if n.credentials.current.Load().tls == n.dialedTLS.Load() {
		return
	}
	n.dialMutex.Lock()
	defer n.dialMutex.Unlock()
	config := n.credentials.current.Load().tls
	n.resolver.UpdateState(n.address(config))
	n.dialedTLS.Store(config)
}

// awaitConnectAttempt returns when a call would not wait for the connection: it is ready, or it has failed.
func (n *node) awaitConnectAttempt(ctx context.Context) error {
	n.followTLS()
	for state := n.conn.GetState(); state == connectivity.Idle || state == connectivity.Connecting; state = n.conn.GetState() {
		n.conn.Connect()
		if !n.conn.WaitForStateChange(ctx, state) {
			return notSent(n.endpoint, ctx.Err())
		}
	}
	return nil
}

func checkRequestSize(size int) error {
	if size > maxRequestBytes {
		return Errorf(codes.InvalidArgument, "the request has %d bytes, and the limit is %d; send less", size, maxRequestBytes)
	}
	return nil
}

// encodingError recognizes gRPC's failure to encode a request, which happens if a name is not UTF-8.
func encodingError(err error) error {
	if s := status.Convert(err); s.Code() == codes.Internal && strings.HasPrefix(s.Message(), "grpc: error while marshaling") {
		return Errorf(codes.InvalidArgument, "%s", s.Message())
	}
	return err
}

// interceptCall adds the trace context and the cluster, and marks the failures that happened before anything was sent.
func (n *node) interceptCall(ctx context.Context, method string, request, response any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if err := checkRequestSize(proto.Size(request.(proto.Message))); err != nil {
		return err
	}
	n.followTLS()
	var reached peer.Peer
	var header, trailer metadata.MD
	options = append(options, grpc.Peer(&reached), grpc.Header(&header), grpc.Trailer(&trailer))
	err := invoke(n.cluster.attach(withTraceMetadata(ctx)), method, request, response, conn, options...)
	n.cluster.observe(n.endpoint, header)
	n.cluster.observe(n.endpoint, trailer)
	if err != nil && reached.Addr == nil {
		return notSent(n.endpoint, err)
	}
	return encodingError(err)
}

func (n *node) interceptStream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	n.followTLS()
	stream, err := open(n.cluster.attach(ctx), desc, conn, method, options...)
	if err != nil {
		return nil, notSent(n.endpoint, err)
	}
	return &boundStream{ClientStream: stream, node: n}, nil
}
