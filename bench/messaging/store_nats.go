package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// startNATSStore connects to the bucket's leader, which saves each write a hop.
func (b *bench) startNATSStore(ctx context.Context, program string) (*store, error) {
	const bucketName = "bench"
	cluster, err := b.startNATS(ctx, program, syncedJetStream)
	if err != nil {
		return nil, err
	}
	leader, err := cluster.createBucket(ctx, bucketName)
	if err != nil {
		return nil, err
	}
	client, err := cluster.connectJetStream(leader)
	if err != nil {
		return nil, err
	}
	bucket, err := client.KeyValue(ctx, bucketName)
	if err != nil {
		return nil, err
	}
	return &store{
		name:    "nats",
		servers: cluster.servers,
		get: func(ctx context.Context, key string) ([]byte, error) {
			entry, err := bucket.Get(ctx, key)
			if err != nil {
				return nil, err
			}
			return entry.Value(), nil
		},
		set: func(ctx context.Context, key string, value []byte) error {
			_, err := bucket.Put(ctx, key, value)
			return err
		},
		// Any replica may answer a get.
		staleReads: true,
	}, nil
}

func (c *natsCluster) connectJetStream(server int) (jetstream.JetStream, error) {
	connection, err := c.connect(server)
	if err != nil {
		return nil, err
	}
	return jetstream.New(connection)
}

// createBucket returns the server that leads the new bucket.
func (c *natsCluster) createBucket(ctx context.Context, name string) (leader int, err error) {
	client, err := c.connectJetStream(0)
	if err != nil {
		return 0, err
	}
	err = await(ctx, "the bucket has a leader", c.servers, func() error {
		// JetStream does not answer a request that arrives before its own election has ended.
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		config := jetstream.KeyValueConfig{Bucket: name, Storage: jetstream.FileStorage, Replicas: clusterSize}
		if _, err := client.CreateKeyValue(ctx, config); err != nil {
			return err
		}
		stream, err := client.Stream(ctx, "KV_"+name)
		if err != nil {
			return err
		}
		leaderName := stream.CachedInfo().Cluster.Leader
		if leader = slices.IndexFunc(c.servers, func(p *process) bool { return p.name == leaderName }); leader < 0 {
			return fmt.Errorf("its leader is %q", leaderName)
		}
		return nil
	})
	return leader, err
}
