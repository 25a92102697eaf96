package troupe

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

func TestClientsSpreadOverTheirEndpoints(t *testing.T) {
	endpoints := []string{fakeKV(t, answering(1)), fakeKV(t, answering(2))}
	used := map[uint64]bool{}
	for attempt := 0; attempt < 64 && len(used) < 2; attempt++ {
		c := must(New(Config{Endpoints: endpoints}))
		used[must(c.Set(t.Context(), "k", nil))] = true
		c.Close()
	}
	if len(used) != 2 {
		t.Fatal(used)
	}
}

func TestRefusalIsReadFromDetailsAndNotFromText(t *testing.T) {
	for refusal, retried := range map[*status.Status]bool{
		statusWith(codes.Unavailable, &kvv1.NotApplied{}):                   true,
		statusWith(codes.DeadlineExceeded, &kvv1.NotApplied{}):              true,
		status.New(codes.Unavailable, "a proxy says that nothing was done"): false,
	} {
		release := make(chan struct{})
		close(release)
		broker, _ := fakeBroker(t, release)
		c := clientOf(t, fakeNode(t, func(string, grpc.ServerStream) error { return refusal.Err() }), broker)
		err := c.Publish(t.Context(), Message{Topic: "t"})
		if (err == nil) != retried || errors.Is(err, ErrUnknownOutcome) == retried {
			t.Error(refusal, err)
		}
	}
}

func TestPublicationDoesNotWaitForAnothersDeadline(t *testing.T) {
	arrived := make(chan struct{}, 1)
	c := clientOf(t, fakeService(t, messagingv1.PubSubService_Publish_FullMethodName,
		func(_ *messagingv1.PublishRequest, stream grpc.ServerStream) error {
			arrived <- struct{}{}
			<-stream.Context().Done()
			return nil
		}))
	c.PublishAsync(t.Context(), Message{Topic: "patient"})
	next(t, arrived)
	waiting := within(t, silenceLimit)
	err := c.PublishAsync(within(t, 100*time.Millisecond), Message{Topic: "t"}).Wait(waiting)
	if !errors.Is(err, context.DeadlineExceeded) || waiting.Err() != nil {
		t.Fatal(err, waiting.Err())
	}
}

// inOwnProcess reports whether this is the process for the test, and otherwise runs that. The proxy variables are read
// once for each process, and the resolver is global.
func inOwnProcess(t *testing.T, variables ...string) bool {
	if os.Getenv("TROUPE_TEST_CHILD") != "" {
		return true
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(append(os.Environ(), "TROUPE_TEST_CHILD=1"), variables...)
	if output, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return false
}

// fakeDNS makes every name resolve to the IPv4 address that it is given. It uses no network.
func fakeDNS(address func() string) {
	answer := func(conn net.Conn) {
		defer conn.Close()
		query := make([]byte, 512)
		conn.Read(query)
		// After the length: the header, the name, and its type and class.
		message := query[2 : 14+strings.IndexByte(string(query[14:]), 0)+5]
		copy(message[2:12], "\x81\x80\x00\x01\x00\x00\x00\x00\x00\x00")
		if isTypeA := message[len(message)-3] == 1; isTypeA {
			message[7] = 1
			message = append(message, "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x00\x00\x04"...)
			message = append(message, netip.MustParseAddr(address()).AsSlice()...)
		}
		conn.Write(append([]byte{0, byte(len(message))}, message...))
	}
	net.DefaultResolver.PreferGo = true
	net.DefaultResolver.Dial = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answer(server)
		return client, nil
	}
}

func byName(endpoint string) string { return strings.Replace(endpoint, "127.0.0.1", "db1.test", 1) }

func TestWebProxyIsNotUsed(t *testing.T) {
	if !inOwnProcess(t, "HTTPS_PROXY=http://"+deadNode(t), "NO_PROXY=", "no_proxy=") {
		return
	}
	fakeDNS(func() string { return "127.0.0.1" })
	if _, err := clientOf(t, byName(fakeKV(t, answering(1)))).Set(within(t, silenceLimit), "k", nil); err != nil {
		t.Fatal(err)
	}
}

func TestNameIsResolvedForEachDial(t *testing.T) {
	if !inOwnProcess(t, "HTTPS_PROXY=", "https_proxy=") {
		return
	}
	endpoint := fakeKV(t, answering(1))
	_, port, _ := net.SplitHostPort(endpoint)
	former, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Skip(err)
	}
	defer former.Close()
	var moved atomic.Bool
	go func() {
		for conn, err := former.Accept(); err == nil; conn, err = former.Accept() {
			moved.Store(true)
			conn.Close()
		}
	}()
	fakeDNS(func() string { return map[bool]string{false: "127.0.0.2", true: "127.0.0.1"}[moved.Load()] })
	if _, err := clientOf(t, byName(endpoint)).Set(within(t, silenceLimit), "k", nil); err != nil {
		t.Fatal(err)
	}
}
