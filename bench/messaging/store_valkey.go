package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/valkey-io/valkey-go"
)

// startValkeyStore starts a primary and two replicas, which all sync their append-only file before they answer.
func (b *bench) startValkeyStore(ctx context.Context, program string) (*store, error) {
	addresses, err := freeAddresses(clusterSize)
	if err != nil {
		return nil, err
	}
	var servers []*process
	for i, address := range addresses {
		p, err := b.startValkey(ctx, fmt.Sprint("valkey", i+1), program, address, addresses[0])
		if err != nil {
			return nil, err
		}
		servers = append(servers, p)
	}
	// The client pipelines concurrent gets by itself. Its cache is off, because no other store's client has one.
	client, err := valkey.NewClient(valkey.ClientOption{
		InitAddress: addresses[:1], ForceSingleClient: true, DisableCache: true, DisableRetry: true})
	if err != nil {
		return nil, err
	}
	b.atEnd(client.Close)
	err = await(ctx, "Valkey's replicas are online", servers, func() error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		info, err := client.Do(ctx, client.B().Info().Section("replication").Build()).ToString()
		if err == nil && strings.Count(info, "state=online") != clusterSize-1 {
			err = errors.New("a replica is still loading")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	// WAIT blocks its connection, so the client cannot pipeline the sets. One shared pipeline is faster than several.
	writing, stop := context.WithCancel(ctx)
	b.atEnd(stop)
	writer := startBatchWriter(writing, func(ctx context.Context, batch []keyValue) error {
		return setAndWait(ctx, client, batch)
	})
	return &store{
		name:    "valkey",
		servers: servers,
		get: func(ctx context.Context, key string) ([]byte, error) {
			return client.Do(ctx, client.B().Get().Key(key).Build()).AsBytes()
		},
		set: writer.set,
	}, nil
}

func (b *bench) startValkey(ctx context.Context, name, program, address, primary string) (*process, error) {
	directory := filepath.Join(b.directory, name)
	if err := os.Mkdir(directory, 0o700); err != nil {
		return nil, err
	}
	host, port, _ := net.SplitHostPort(address)
	// Valkey would rewrite its file in a child process, whose CPU time would fall into the turns of other stores.
	arguments := []string{"--bind", host, "--port", port, "--dir", directory, "--save", "", "--appendonly", "yes",
		"--appendfsync", "always", "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0"}
	if address != primary {
		primaryHost, primaryPort, _ := net.SplitHostPort(primary)
		arguments = append(arguments, "--replicaof", primaryHost, primaryPort)
	}
	p, err := b.start(name, program, arguments...)
	if err != nil {
		return nil, err
	}
	_, err = p.awaitOutput(ctx, func(log string) bool { return strings.Contains(log, "Ready to accept connections") })
	return p, err
}

// setAndWait sends the sets and one WAIT in a pipeline. WAIT covers all earlier writes of its connection.
// WAITAOF would name the guarantee better, but it stalls a lone caller for up to a second.
func setAndWait(ctx context.Context, client valkey.Client, batch []keyValue) error {
	var commands valkey.Commands
	for _, kv := range batch {
		commands = append(commands, client.B().Set().Key(kv.key).Value(valkey.BinaryString(kv.value)).Build())
	}
	commands = append(commands, client.B().Wait().Numreplicas(1).Timeout(callTimeout.Milliseconds()).Build())
	replies := client.DoMulti(ctx, commands...)
	for _, reply := range replies[:len(batch)] {
		if err := reply.Error(); err != nil {
			return err
		}
	}
	replicas, err := replies[len(batch)].AsInt64()
	if err == nil && replicas == 0 {
		err = errors.New("no replica has acknowledged the writes")
	}
	return err
}
