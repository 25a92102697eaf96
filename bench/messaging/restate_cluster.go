package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// With a replication of 2, a record is committed once two of the three nodes have synced it, as by a Raft quorum.
// Troupe keeps no journal of finished calls, so Restate need not either. One partition for each node, and no
// compression, make it much faster on a small machine than its defaults.
const restateSettings = `
node-name = %[1]q
base-dir = %[2]q
auto-provision = %[3]t
bind-address = %[4]q
advertised-address = "http://%[4]s"
advertised-host = "127.0.0.1"
bind-ip = "127.0.0.1"
listen-mode = "tcp"
disable-telemetry = true
default-replication = %[8]d
default-num-partitions = %[9]d
default-journal-retention = "0s"
log-filter = "warn"
log-format = "compact"
log-disable-ansi-codes = true

[metadata-client]
addresses = ["http://%[5]s"]

[admin]
bind-address = %[6]q
disable-web-ui = true

[ingress]
bind-address = %[7]q

[log-server]
rocksdb-disable-wal-fsync = false
rocksdb-disable-wal-compression = true

[networking]
disable-compression = true
`

type restateCluster struct {
	servers           []*process
	admins, ingresses []string
}

// checkIsolated fails if another host may be within reach. No setting turns off Restate's check for a new release.
func checkIsolated() error {
	interfaces, err := net.Interfaces()
	if slices.ContainsFunc(interfaces, func(i net.Interface) bool { return i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
		return errors.New("it would contact GitHub; allow user namespaces, so that ./run bench can cut it off")
	}
	return err
}

func (b *bench) startRestate(ctx context.Context, program string, size int) (*restateCluster, error) {
	if err := checkIsolated(); err != nil {
		return nil, fmt.Errorf("cannot start Restate: %w", err)
	}
	addresses, err := freeAddresses(3 * size)
	if err != nil {
		return nil, err
	}
	fabric := addresses[:size]
	c := &restateCluster{admins: addresses[size : 2*size], ingresses: addresses[2*size:]}
	for i := range size {
		name := fmt.Sprint("restate", i+1)
		settings := fmt.Sprintf(restateSettings, name, filepath.Join(b.directory, "restate"), i == 0, fabric[i],
			strings.Join(fabric, `", "http://`), c.admins[i], c.ingresses[i], size/2+1, size)
		file := filepath.Join(b.directory, name+".toml")
		if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
			return nil, err
		}
		p, err := b.start(name, program, "--no-logo", "--config-file", file)
		if err != nil {
			return nil, err
		}
		c.servers = append(c.servers, p)
	}
	return c, await(ctx, "Restate serves", c.servers, func() error {
		return inParallel(ctx, size, func(ctx context.Context, i int) error {
			_, err := fetch(ctx, "http://"+c.ingresses[i]+"/restate/health", "")
			return err
		})
	})
}

// startRestateSide starts the servers and the process with their handlers.
func (b *bench) startRestateSide(ctx context.Context, program string, size int) (*restateCluster, side, error) {
	cluster, err := b.startRestate(ctx, program, size)
	if err != nil {
		return nil, side{}, err
	}
	addresses, err := freeAddresses(1)
	if err != nil {
		return nil, side{}, err
	}
	handler, err := b.startHandler(ctx, "restate_handler", program+"_handler", addresses[0])
	if err != nil {
		return nil, side{}, err
	}
	s := side{name: "restate", servers: cluster.servers, clients: []*process{handler}}
	return cluster, s, cluster.register(ctx, addresses[0])
}

// register tells the cluster where the handlers listen.
func (c *restateCluster) register(ctx context.Context, address string) error {
	return await(ctx, "Restate accepts the handler", c.servers, func() error {
		_, err := fetch(ctx, "http://"+c.admins[0]+"/deployments", fmt.Sprintf(`{"uri": "http://%s"}`, address))
		return err
	})
}
