package troupe

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// fakeNode serves every method with one function, which gets the method's full name.
func fakeNode(t *testing.T, serve func(method string, stream grpc.ServerStream) error,
	options ...grpc.ServerOption) string {
	t.Helper()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer(append(options, grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		return serve(method, stream)
	}))...)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// fakeService serves one method, whose first request it reads. Probes get an error, which shows that the node is alive.
func fakeService[Request any](t *testing.T, method string, serve func(*Request, grpc.ServerStream) error) string {
	return fakeNode(t, func(called string, stream grpc.ServerStream) error {
		if called != method {
			return status.Error(codes.Unimplemented, called)
		}
		request := new(Request)
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		return serve(request, stream)
	})
}

// fakeKV answers the calls of sessions. A nil answer is not sent, and an error ends the session.
func fakeKV(t *testing.T, answer func(*kvCall) (*kvAnswer, error)) string {
	return fakeService(t, kvv1.KvService_Session_FullMethodName, func(request *kvv1.SessionRequest, stream grpc.ServerStream) error {
		for {
			response := &kvv1.SessionResponse{}
			for _, call := range request.Calls {
				a, err := answer(call)
				if err != nil {
					return err
				}
				if a != nil {
					a.Id = call.Id
					response.Answers = append(response.Answers, a)
				}
			}
			if err := stream.SendMsg(response); err != nil {
				return err
			}
			request = &kvv1.SessionRequest{}
			if err := stream.RecvMsg(request); err != nil {
				return err
			}
		}
	})
}

// deadNode closes each connection at once.
func deadNode(t *testing.T) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()
	return listener.Addr().String()
}

// proxyTo forwards connections to a node, and calls accepted before each one's handshake.
func proxyTo(t *testing.T, endpoint string, accepted func()) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	forward := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			accepted()
			node := must(net.Dial("tcp", endpoint))
			go forward(node, client)
			go forward(client, node)
		}
	}()
	return listener.Addr().String()
}

var errBroken = status.Error(codes.Unavailable, "the connection broke")

func statusWith(code codes.Code, details ...protoadapt.MessageV1) *status.Status {
	return must(status.New(code, "from the fake").WithDetails(details...))
}

func errorAnswer(s *status.Status) (*kvAnswer, error) {
	return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Error{Error: must(proto.Marshal(s.Proto()))}}, nil
}

func setAnswer(version uint64) (*kvAnswer, error) {
	return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Set{Set: &kvv1.SetResponse{Version: version}}}, nil
}

func clientOf(t *testing.T, endpoints ...string) *Client {
	c := must(New(Config{Endpoints: endpoints, OrderedEndpoints: true, Timeout: time.Minute}))
	t.Cleanup(func() { c.Close() })
	return c
}

func within(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// next fails the test if nothing arrives.
func next[T any](t *testing.T, values <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-values:
	case <-time.After(silenceLimit):
		t.Fatalf("no %T has arrived", value)
	}
	return value
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(silenceLimit); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out until", what)
		}
	}
}

// logLines is a log's output.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func captureLog(c *Client) logLines {
	lines := make(logLines, 100)
	c.logger = slog.New(slog.NewTextHandler(lines, nil))
	return lines
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
