package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats.go"
)

type natsCluster struct {
	bench     *bench
	servers   []*process
	addresses []string
}

// natsKind is a configuration of the servers.
type natsKind struct {
	name string
	// JetStream's settings beside its directory. If empty, it is off.
	jetStream string
}

var (
	coreNATS         = natsKind{name: "nats"}
	defaultJetStream = natsKind{"jetstream", "sync_interval: 2m"}
	syncedJetStream  = natsKind{"jetstream_sync", "sync_interval: always"}
)

// startNATS returns when all servers accept clients. Their routes, and JetStream, may take a little longer.
func (b *bench) startNATS(ctx context.Context, program string, kind natsKind) (*natsCluster, error) {
	addresses, err := freeAddresses(2 * clusterSize)
	if err != nil {
		return nil, err
	}
	c, routes := &natsCluster{bench: b, addresses: addresses[:clusterSize]}, addresses[clusterSize:]
	for i := range clusterSize {
		name := fmt.Sprint(kind.name, i+1)
		settings := fmt.Sprintf("server_name: %s\nlisten: %q\ncluster { name: bench, listen: %q, routes: [\"nats://%s\"] }\n",
			name, c.addresses[i], routes[i], strings.Join(routes, `", "nats://`))
		if kind.jetStream != "" {
			settings += fmt.Sprintf("jetstream { store_dir: %q, %s }\n", filepath.Join(b.directory, name), kind.jetStream)
		}
		file := filepath.Join(b.directory, name+".conf")
		if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
			return nil, err
		}
		p, err := b.start(name, program, "--config", file)
		if err != nil {
			return nil, err
		}
		c.servers = append(c.servers, p)
	}
	for _, p := range c.servers {
		if _, err := p.awaitOutput(ctx, func(log string) bool { return strings.Contains(log, "Server is ready") }); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// connect returns a connection that stays with its server, and is closed when the part ends.
func (c *natsCluster) connect(server int, options ...nats.Option) (*nats.Conn, error) {
	connection, err := nats.Connect(c.addresses[server], append(options, nats.NoReconnect(), nats.Timeout(callTimeout))...)
	if err == nil {
		c.bench.atEnd(connection.Close)
	}
	return connection, err
}
