package troupe

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
)

const maxCredentialBytes = 4 << 20

// LoadTLS reads PEM files. An empty caFile means the system's roots; certFile and keyFile are optional.
//
// A Client that gets the result, or a clone of it, reads the files again when they change. That stops for RootCAs or
// Certificates if you change that field, and for both if you set ClientSessionCache.
func LoadTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	if (certFile == "") != (keyFile == "") {
		return nil, Errorf(codes.InvalidArgument, "a client certificate and its key go together; give both or neither")
	}
	origin := &tlsOrigin{}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ClientSessionCache: origin}
	if caFile != "" {
		var err error
		if origin.roots, err = loadFiles(parseRoots, caFile); err != nil {
			return nil, fmt.Errorf("troupe: cannot read the CA %q: %w", caFile, err)
		}
		config.RootCAs = origin.roots.value.Clone()
	}
	if certFile != "" {
		var err error
		if origin.pair, err = loadFiles(parsePair, certFile, keyFile); err != nil {
			return nil, fmt.Errorf("troupe: cannot read the client certificate: %w", err)
		}
		config.Certificates = []tls.Certificate{origin.pair.value}
	}
	return config, nil
}

// tlsOrigin tells a client which files a tls.Config was read from. It travels as the config's session cache, because
// Clone keeps that field. It caches nothing, since a resumed session would keep the old certificate.
type tlsOrigin struct {
	roots fromFiles[*x509.CertPool]
	pair  fromFiles[tls.Certificate]
}

func (*tlsOrigin) Get(string) (*tls.ClientSessionState, bool) { return nil, false }
func (*tlsOrigin) Put(string, *tls.ClientSessionState)        {}

// originOf leaves out the files whose part of the config the application has changed.
func originOf(config *tls.Config) (origin tlsOrigin) {
	loaded, _ := config.ClientSessionCache.(*tlsOrigin)
	if loaded == nil {
		return origin
	}
	if config.RootCAs.Equal(loaded.roots.value) {
		origin.roots = loaded.roots
	}
	if len(config.Certificates) == 1 && config.Certificates[0].Leaf == loaded.pair.value.Leaf {
		origin.pair = loaded.pair
	}
	return origin
}

// fromFiles is a value with the files that it was parsed from. The zero value has none, and never changes.
type fromFiles[T any] struct {
	value    T
	paths    []string
	contents []string
	parse    func(contents []string) (T, error)
}

func loadFiles[T any](parse func([]string) (T, error), paths ...string) (f fromFiles[T], err error) {
	f = fromFiles[T]{paths: paths, parse: parse}
	if f.contents, err = readFiles(paths); err == nil {
		f.value, err = parse(f.contents)
	}
	return f, err
}

// reload reports whether the files have a new value. Files that are missing, half replaced or invalid have none.
func (f fromFiles[T]) reload() (fromFiles[T], bool) {
	for _, path := range f.paths {
		// A pipe can be read only once, and opening it may block.
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return f, false
		}
	}
	contents, err := readFiles(f.paths)
	if err != nil || slices.Equal(contents, f.contents) {
		return f, false
	}
	value, err := f.parse(contents)
	if err != nil {
		return f, false
	}
	f.value, f.contents = value, contents
	return f, true
}

func readFiles(paths []string) (contents []string, err error) {
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		data, err := io.ReadAll(io.LimitReader(file, maxCredentialBytes))
		file.Close()
		if err != nil {
			return nil, err
		}
		contents = append(contents, strings.TrimPrefix(string(data), "\uFEFF"))
	}
	return contents, nil
}

func parseRoots(contents []string) (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(contents[0])) {
		return nil, errors.New("it has no PEM certificate")
	}
	return roots, nil
}

func parsePair(contents []string) (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(contents[0]), []byte(contents[1]))
}

func parseToken(contents []string) (string, error) {
	token := strings.TrimSpace(contents[0])
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", errors.New("it must hold one line of printable ASCII; get one with: troupe auth token create USER")
	}
	return token, nil
}

func loadToken(config Config) (fromFiles[string], error) {
	if config.TokenFile == "" {
		return fromFiles[string]{value: strings.TrimSpace(config.Token)}, nil
	}
	token, err := loadFiles(parseToken, config.TokenFile)
	// The path may be a token that was given by mistake.
	if withPath := (*fs.PathError)(nil); errors.As(err, &withPath) {
		err = withPath.Err
	}
	if err != nil {
		return token, fmt.Errorf("troupe: cannot read the token file: %w", err)
	}
	return token, nil
}
