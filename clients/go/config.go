package troupe

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/tap"
)

// Config describes a cluster. The zero value takes it from the environment.
type Config struct {
	// Endpoints are the host:port addresses of nodes; an element may list several, separated by commas. The client
	// starts at a random one, and stays with it until it fails.
	//
	// Without any, the client reads the CLI's variables: TROUPE_ENDPOINT, TROUPE_ENDPOINTS_ONLY, TROUPE_TLS_CA,
	// TROUPE_TLS_CERT, TROUPE_TLS_KEY, TROUPE_TOKEN_FILE and TROUPE_TOKEN. Fields that are set take precedence.
	// With endpoints, it reads only TROUPE_TLS_CA.
	Endpoints []string
	// EndpointsOnly keeps the client from connecting to other addresses that the nodes advertise. Without it, such an
	// address is used once the node there has shown that it belongs to the endpoints' cluster.
	EndpointsOnly bool
	// TLS comes from LoadTLS. If it is nil, the client uses the CA in TROUPE_TLS_CA, or else plaintext.
	TLS *tls.Config
	// Token is a bearer token. It needs TLS.
	Token string
	// Timeout applies to calls whose context has no deadline. The default is 5 s.
	Timeout time.Duration
	// Name identifies this client's workers in listings, logs and errors. The default has the program, host and PID.
	Name string
	// Logger is told of panics and unexpected errors in handlers, and of lost and regained connections. The default is
	// slog.Default().
	Logger *slog.Logger
	// TokenFile holds a bearer token, and is read again when it changes. It takes precedence over Token.
	TokenFile string
	// OrderedEndpoints makes the client try the endpoints in the given order.
	OrderedEndpoints bool
}

// complete checks the configuration, and fills in the environment and the defaults.
func (c *Config) complete() (err error) {
	switch ca := os.Getenv("TROUPE_TLS_CA"); {
	case c.TLS == tap.Plaintext:
		c.TLS = nil
	case len(c.Endpoints) == 0:
		err = c.readEnvironment()
	case c.TLS == nil && ca != "":
		// These endpoints may belong to another cluster than the variables do, so they get no identity from there.
		if c.TLS, err = LoadTLS(ca, "", ""); err != nil {
			err = fmt.Errorf("%w; correct or unset TROUPE_TLS_CA", err)
		}
	}
	if err != nil {
		return err
	}
	switch {
	case c.hasToken() && c.TLS == nil:
		return Errorf(codes.InvalidArgument, "a token is never sent in plaintext; set Config.TLS")
	case c.Timeout < 0:
		return Errorf(codes.InvalidArgument, "Config.Timeout is negative; use 0 for the default")
	}
	c.Endpoints = strings.Split(strings.Join(c.Endpoints, ","), ",")
	for i, endpoint := range c.Endpoints {
		c.Endpoints[i] = strings.TrimSpace(endpoint)
		if address, isURL := strings.CutPrefix(c.Endpoints[i], "http://"); isURL {
			c.Endpoints[i] = strings.TrimSuffix(address, "/")
		}
	}
	c.Timeout = cmp.Or(c.Timeout, 5*time.Second)
	c.Name = cmp.Or(c.Name, processName())
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return nil
}

func (c *Config) hasToken() bool { return c.Token != "" || c.TokenFile != "" }

// readEnvironment follows the CLI, which uses TLS as soon as it has a CA, a certificate or a token.
func (c *Config) readEnvironment() (err error) {
	endpoints := os.Getenv("TROUPE_ENDPOINT")
	if endpoints == "" {
		return Errorf(codes.InvalidArgument,
			"there are no endpoints; give the host:port of a node in Config.Endpoints or TROUPE_ENDPOINT")
	}
	c.Endpoints = []string{endpoints}
	only := os.Getenv("TROUPE_ENDPOINTS_ONLY")
	c.EndpointsOnly = c.EndpointsOnly || only == "true" || only == "1"
	// A token would replace the identity of the caller's certificate.
	hasCertificate := c.TLS != nil && (len(c.TLS.Certificates) > 0 || c.TLS.GetClientCertificate != nil)
	if !c.hasToken() && !hasCertificate {
		c.Token, c.TokenFile = os.Getenv("TROUPE_TOKEN"), os.Getenv("TROUPE_TOKEN_FILE")
	}
	ca, cert, key := os.Getenv("TROUPE_TLS_CA"), os.Getenv("TROUPE_TLS_CERT"), os.Getenv("TROUPE_TLS_KEY")
	if c.TLS == nil && (ca+cert+key != "" || c.hasToken()) {
		c.TLS, err = LoadTLS(ca, cert, key)
	}
	return err
}

// processName has at most 128 bytes.
func processName() string {
	program := "go"
	if len(os.Args) > 0 {
		program = filepath.Base(os.Args[0])
	}
	host, _ := os.Hostname()
	return fmt.Sprintf("%s@%s:%d", shorten(program, 48), shorten(host, 64), os.Getpid())
}

// shorten gives valid UTF-8, which protobuf requires of a string.
func shorten(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "?")
}
