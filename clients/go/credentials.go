package troupe

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

const credentialPoll = time.Second

// credentialSet is replaced as a whole, so its address tells whether anything has changed.
type credentialSet struct {
	tls   *tls.Config
	token string
	// Counts the changes of the certificate and the token.
	generation int
}

// credentialSource follows the files of a client's credentials.
type credentialSource struct {
	current atomic.Pointer[credentialSet]

	mutex  sync.Mutex
	origin tlsOrigin
	token  fromFiles[string]
}

// start reads the token, and follows the files until ctx ends.
func (s *credentialSource) start(ctx context.Context, config Config) (err error) {
	if s.token, err = loadToken(config); err != nil {
		return err
	}
	s.current.Store(&credentialSet{tls: config.TLS.Clone(), token: s.token.value})
	if config.TLS != nil {
		s.origin = originOf(config.TLS)
	}
	if len(s.origin.roots.paths)+len(s.origin.pair.paths)+len(s.token.paths) > 0 {
		go func() {
			for ; ctx.Err() == nil; sleep(ctx, credentialPoll) {
				s.refresh()
			}
		}()
	}
	return nil
}

// refresh reads the files, and returns the credentials to use from now on.
func (s *credentialSource) refresh() *credentialSet {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	next := *s.current.Load()
	if roots, changed := s.origin.roots.reload(); changed {
		s.origin.roots, next.tls = roots, next.tls.Clone()
		next.tls.RootCAs = roots.value
	}
	if pair, changed := s.origin.pair.reload(); changed && validNow(pair.value) {
		s.origin.pair, next.tls = pair, next.tls.Clone()
		next.tls.Certificates = []tls.Certificate{pair.value}
		next.generation++
	}
	if s.token, _ = s.token.reload(); next.token != s.token.value {
		next.token = s.token.value
		next.generation++
	}
	if next != *s.current.Load() {
		s.current.Store(&next)
	}
	return s.current.Load()
}

func validNow(pair tls.Certificate) bool {
	now := time.Now()
	return pair.Leaf == nil || (!now.Before(pair.Leaf.NotBefore) && now.Before(pair.Leaf.NotAfter))
}

// reconsider makes the rejection of credentials transient if there are newer ones than those that were used.
func (s *credentialSource) reconsider(failure *Error, used *credentialSet) *Error {
	if failure.Code != codes.Unauthenticated || failure.progress == answered || s.refresh() == used {
		return failure
	}
	outdated := *failure
	outdated.transient = true
	return &outdated
}

func (s *credentialSource) dialOptions() []grpc.DialOption {
	set := s.current.Load()
	if set.tls == nil {
		return []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(currentTLS{credentials.NewTLS(set.tls), s})}
	if set.token != "" {
		options = append(options, grpc.WithPerRPCCredentials(currentToken{s}))
	}
	return options
}

// currentTLS reads the files before each handshake, so one that has failed is never repeated with outdated files.
type currentTLS struct {
	credentials.TransportCredentials
	source *credentialSource
}

func (c currentTLS) ClientHandshake(ctx context.Context, authority string,
	conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secure, info, err := credentials.NewTLS(c.source.refresh().tls).ClientHandshake(ctx, authority, conn)
	if err != nil && os.Getenv("TROUPE_TLS_CA") != "" {
		err = fmt.Errorf("%w; if the node has no TLS, unset TROUPE_TLS_CA", err)
	}
	return secure, info, err
}

func (c currentTLS) Clone() credentials.TransportCredentials { return c }

type currentToken struct{ source *credentialSource }

func (t currentToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + t.source.current.Load().token}, nil
}

func (currentToken) RequireTransportSecurity() bool { return true }
