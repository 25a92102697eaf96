package main

import (
	"context"

	troupe "troupe.invalid/troupe.git/clients/go"
)

func (b *bench) startTroupeStore(ctx context.Context) (*store, error) {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return nil, err
	}
	client, err := cluster.connect(cluster.endpoints...)
	if err != nil {
		return nil, err
	}
	return &store{
		name:    "troupe",
		servers: cluster.nodes,
		get: func(ctx context.Context, key string) ([]byte, error) {
			entry, err := client.Get(ctx, key)
			return entry.Value, err
		},
		set: func(ctx context.Context, key string, value []byte) error {
			_, err := client.Set(ctx, key, value)
			return err
		},
		scan: func(ctx context.Context, from, to string) (found []keyValue, err error) {
			for entry, err := range client.List(ctx, "", troupe.ListOptions{From: from, To: to}) {
				if err != nil {
					return nil, err
				}
				found = append(found, keyValue{entry.Key, entry.Value})
			}
			return found, nil
		},
	}, nil
}
