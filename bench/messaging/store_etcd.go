package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type etcdCluster struct {
	members []*process
	// It calls each member in turn.
	client *etcd.Client
	leader string
}

// startEtcd returns when the members have elected a leader.
func (b *bench) startEtcd(ctx context.Context, program string) (*etcdCluster, error) {
	addresses, err := freeAddresses(2 * clusterSize)
	if err != nil {
		return nil, err
	}
	endpoints, peerAddresses := addresses[:clusterSize], addresses[clusterSize:]
	var initialCluster []string
	for i, address := range peerAddresses {
		initialCluster = append(initialCluster, fmt.Sprintf("etcd%d=http://%s", i+1, address))
	}
	c := &etcdCluster{}
	for i := range clusterSize {
		name, clientURL, peerURL := fmt.Sprint("etcd", i+1), "http://"+endpoints[i], "http://"+peerAddresses[i]
		p, err := b.start(name, program, "--name", name, "--data-dir", filepath.Join(b.directory, name),
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
			"--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL,
			"--initial-cluster", strings.Join(initialCluster, ","))
		if err != nil {
			return nil, err
		}
		c.members = append(c.members, p)
	}
	if c.client, err = etcd.New(etcd.Config{Endpoints: endpoints, Logger: zap.NewNop()}); err != nil {
		return nil, err
	}
	b.atEnd(func() { c.client.Close() })
	return c, await(ctx, "etcd has a leader", c.members, func() error {
		// The client waits for a member that does not listen, which would hide that the member has ended.
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		for _, endpoint := range endpoints {
			status, err := c.client.Status(ctx, endpoint)
			if err != nil {
				return err
			}
			if status.Leader == status.Header.MemberId {
				c.leader = endpoint
				b.report.describe("etcd " + status.Version)
				return nil
			}
		}
		return errors.New("no member leads")
	})
}

func (b *bench) startEtcdStore(ctx context.Context, program string) (*store, error) {
	cluster, err := b.startEtcd(ctx, program)
	if err != nil {
		return nil, err
	}
	return &store{
		name:    "etcd",
		servers: cluster.members,
		get: func(ctx context.Context, key string) ([]byte, error) {
			response, err := cluster.client.Get(ctx, key)
			if err != nil {
				return nil, err
			}
			if len(response.Kvs) == 0 {
				return nil, errNoSuchKey
			}
			return response.Kvs[0].Value, nil
		},
		set: func(ctx context.Context, key string, value []byte) error {
			_, err := cluster.client.Put(ctx, key, string(value))
			return err
		},
		scan: func(ctx context.Context, from, to string) (found []keyValue, err error) {
			response, err := cluster.client.Get(ctx, from, etcd.WithRange(to))
			if err != nil {
				return nil, err
			}
			for _, kv := range response.Kvs {
				found = append(found, keyValue{string(kv.Key), kv.Value})
			}
			return found, nil
		},
	}, nil
}
