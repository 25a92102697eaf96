// Package testserver replaces the package of that name in k8s.io/apiserver, which starts an etcd for each test. Here
// each test gets a new keyspace of a running cluster. See tests/process/etcd/etcd_storage_test.py for the environment.
package testserver

import (
	"crypto/rand"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// NewTestConfig returns settings that RunEtcd ignores.
func NewTestConfig(testing.TB) *embed.Config { return &embed.Config{} }

func troupe(t testing.TB, arguments ...string) string {
	var stderr strings.Builder
	command := exec.Command(os.Getenv("CLI"), arguments...)
	command.Stderr = &stderr
	output, err := command.Output()
	require.NoError(t, err, "troupe %v: %s", arguments, stderr.String())
	return strings.TrimSpace(string(output))
}

// RunEtcd returns a client of an empty keyspace, which lasts as long as the test.
func RunEtcd(t testing.TB, _ *embed.Config) *kubernetes.Client {
	name := "test-" + strings.ToLower(rand.Text())
	troupe(t, "keyspace", "create", name)
	t.Cleanup(func() { troupe(t, "keyspace", "delete", name, "--no-wait") })
	troupe(t, "auth", "user", "add", name, "--keyspace="+name)
	tls, err := transport.TLSInfo{TrustedCAFile: os.Getenv("TROUPE_TLS_CA")}.ClientConfig()
	require.NoError(t, err)
	config := clientv3.Config{TLS: tls, DialTimeout: time.Minute, Logger: zap.NewNop(),
		Username: name, Password: troupe(t, "auth", "token", "create", name)}

	endpoints := strings.Fields(os.Getenv("ETCD_ENDPOINTS"))
	for _, endpoint := range endpoints {
		config.Endpoints = []string{endpoint}
		require.EventuallyWithT(t, func(attempt *assert.CollectT) {
			probe, err := clientv3.New(config)
			require.NoError(attempt, err)
			probe.Close()
		}, time.Minute, 20*time.Millisecond, "each node learns of the token")
	}
	config.Endpoints = endpoints
	client, err := kubernetes.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })

	// The tests count their reads with these.
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV, client.Kubernetes = storagetesting.NewKVRecorder(client.KV, lists), lists
	return client
}
