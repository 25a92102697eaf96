package troupe

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// selfSigned gives a certificate for one address, which is also its own CA, and its key.
func selfSigned(name, address string) (cert, key []byte) {
	public, secret, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.ParseIP(address)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der := must(x509.CreateCertificate(rand.Reader, template, template, public, secret))
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(secret))})
}

// secureNode knows a caller by its token, or else its certificate. It answers a Get and a watch with that name.
type secureNode struct {
	endpoint, directory string
	pair                atomic.Pointer[tls.Certificate]
	expired             atomic.Value
	// The streams of workers, which the test answers.
	workers chan *workerStream
}

func newSecureNode(t *testing.T) *secureNode {
	n := &secureNode{directory: t.TempDir(), workers: make(chan *workerStream, 16)}
	n.write("ca", n.rotate("127.0.0.1"))
	n.issue("old")
	n.write("token", []byte("\uFEFFold\r\n"))
	n.endpoint = fakeNode(t, n.serve, grpc.Creds(credentials.NewTLS(&tls.Config{
		ClientAuth:     tls.RequestClientCert,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return n.pair.Load(), nil },
	})))
	return n
}

func (n *secureNode) path(name string) string { return filepath.Join(n.directory, name) }

func (n *secureNode) write(name string, data []byte) {
	must(0, os.WriteFile(n.path("new"), data, 0o600))
	must(0, os.Rename(n.path("new"), n.path(name)))
}

func (n *secureNode) rotate(address string) (ca []byte) {
	ca, key := selfSigned("node", address)
	pair := must(tls.X509KeyPair(ca, key))
	n.pair.Store(&pair)
	return ca
}

func (n *secureNode) issue(name string) {
	cert, key := selfSigned(name, "127.0.0.1")
	n.write("cert", cert)
	n.write("key", key)
}

func (n *secureNode) serve(method string, stream grpc.ServerStream) error {
	name := strings.Join(metadata.ValueFromIncomingContext(stream.Context(), "authorization"), "")
	if name = strings.TrimPrefix(name, "Bearer "); name == "" {
		caller, _ := peer.FromContext(stream.Context())
		name = caller.AuthInfo.(credentials.TLSInfo).State.PeerCertificates[0].Subject.CommonName
	}
	if strings.HasSuffix(method, "/Host") || strings.HasSuffix(method, "/Work") {
		return serveWorker(method, name, stream, n.workers)
	}
	if method == kvv1.WatchService_Watch_FullMethodName && n.expired.Load() != name {
		stream.SendMsg(&kvv1.WatchResponse{Synced: true, Events: []*kvv1.WatchEvent{{Key: []byte(name)}}})
		for n.expired.Load() != name && stream.Context().Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
	}
	for r := new(kvv1.SessionRequest); n.expired.Load() != name && stream.RecvMsg(r) == nil; {
		if n.expired.Load() != name {
			stream.SendMsg(&kvv1.SessionResponse{Answers: []*kvAnswer{{
				Id: r.Calls[0].Id, Response: &kvv1.SessionResponse_Answer_Get{Get: &kvv1.GetResponse{Value: []byte(name)}},
			}}})
		}
	}
	return statusWith(codes.Unauthenticated).Err()
}

func (n *secureNode) client(t *testing.T, tokenFile string) *Client {
	config := must(LoadTLS(n.path("ca"), n.path("cert"), n.path("key")))
	c := must(New(Config{Endpoints: []string{n.endpoint}, TLS: config.Clone(), TokenFile: tokenFile}))
	t.Cleanup(func() { c.Close() })
	return c
}

func whoAmI(t *testing.T, c *Client) string {
	t.Helper()
	entry, err := c.Get(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	return string(entry.Value)
}

func TestCallsAndStreamsOutliveTheirCredentials(t *testing.T) {
	for _, kind := range []string{"certificate", "token"} {
		t.Run(kind, func(t *testing.T) {
			n := newSecureNode(t)
			c := n.client(t, map[string]string{"token": n.path("token")}[kind])
			watch := must(c.Watch(t.Context(), "k", WatchOptions{}))
			for _, name := range []string{"old", "new"} {
				if got := whoAmI(t, c); got != name {
					t.Fatal(got)
				}
				if got, err := watch.Next(within(t, silenceLimit)); err != nil || got.Events[0].Key != name {
					t.Fatal(got, err)
				}
				if name == "old" && kind == "token" {
					n.write("token", []byte("new"))
				} else if name == "old" {
					n.issue("new")
				}
				n.expired.Store(name)
			}
			if _, err := watch.Next(within(t, silenceLimit)); !errors.Is(err, ErrDenied) {
				t.Error("without new files:", err)
			}
			if _, err := c.Get(t.Context(), "k"); !errors.Is(err, ErrDenied) {
				t.Error("without new files:", err)
			}
		})
	}
}

func TestReplacedCertificateIsUsedWithoutBreakingStreams(t *testing.T) {
	n := newSecureNode(t)
	c := n.client(t, "")
	log := captureLog(c)
	whoAmI(t, c)
	must(c.Watch(t.Context(), "k", WatchOptions{}))
	n.issue("new")
	await(t, "the new certificate is used", func() bool { return whoAmI(t, c) == "new" })
	if len(log) > 0 {
		t.Error(<-log)
	}
}

func TestInvalidFilesKeepTheOldCredentials(t *testing.T) {
	n := newSecureNode(t)
	byCertificate, byToken := n.client(t, ""), n.client(t, n.path("token"))
	cert, _ := selfSigned("half", "127.0.0.1")
	n.write("cert", cert)
	n.write("ca", []byte("garbage"))
	n.write("token", nil)
	if a, b := whoAmI(t, byCertificate), whoAmI(t, byToken); a != "old" || b != "old" {
		t.Fatal(a, b)
	}
}

func TestReplacedCAIsTrustedAndTheAddressStillChecked(t *testing.T) {
	n := newSecureNode(t)
	first, second := n.client(t, ""), n.client(t, "")
	n.write("ca", n.rotate("127.0.0.1"))
	whoAmI(t, first)
	n.write("ca", n.rotate("127.0.0.2"))
	if _, err := second.Get(within(t, 200*time.Millisecond), "k"); err == nil {
		t.Error("a certificate for another address was accepted")
	}
}

func TestRootsThatTheApplicationHasChangedStay(t *testing.T) {
	n := newSecureNode(t)
	config := must(LoadTLS(n.path("ca"), n.path("cert"), n.path("key")))
	config.RootCAs.AppendCertsFromPEM(n.rotate("127.0.0.1"))
	c := must(New(Config{Endpoints: []string{n.endpoint}, TLS: config}))
	defer c.Close()
	other, _ := selfSigned("other", "127.0.0.1")
	n.write("ca", other)
	whoAmI(t, c)
}

func TestEnvironmentIsReadUnlessOverridden(t *testing.T) {
	n := newSecureNode(t)
	n.issue("certificate")
	t.Setenv("TROUPE_ENDPOINT", deadNode(t)+", http://"+n.endpoint+"/")
	t.Setenv("TROUPE_TLS_CA", n.path("ca"))
	t.Setenv("TROUPE_TLS_CERT", n.path("cert"))
	t.Setenv("TROUPE_TLS_KEY", n.path("key"))
	expect := func(config Config, want string) {
		t.Helper()
		c, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := whoAmI(t, c); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
	t.Setenv("TROUPE_TOKEN", "")
	t.Setenv("TROUPE_TOKEN_FILE", "")
	expect(Config{}, "certificate")
	t.Setenv("TROUPE_TOKEN", "variable")
	expect(Config{}, "variable")
	t.Setenv("TROUPE_TOKEN_FILE", n.path("token"))
	expect(Config{}, "old")
	expect(Config{Token: "explicit"}, "explicit")
	expect(Config{Endpoints: []string{n.endpoint}, Token: "explicit"}, "explicit")
	expect(Config{TLS: must(LoadTLS(n.path("ca"), n.path("cert"), n.path("key")))}, "certificate")
	expect(Config{TLS: must(LoadTLS(n.path("ca"), "", ""))}, "old")
	t.Setenv("TROUPE_TOKEN_FILE", n.path("hunter2"))
	if _, err := New(Config{}); !errors.Is(err, os.ErrNotExist) || strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
}
