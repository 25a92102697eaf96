package main

import (
	"context"
	"fmt"
	"os"
)

var mixes = []mix{
	{name: "get_64", callers: callers, gets: 100},
	{name: "get_1", callers: 1, gets: 100},
	{name: "set_64", callers: callers, sets: 100},
	{name: "set_1", callers: 1, sets: 100},
	{name: "ycsb_a", callers: callers, gets: 50, sets: 50, zipfian: true},
	{name: "ycsb_b", callers: callers, gets: 95, sets: 5, zipfian: true},
	{name: "ycsb_e", callers: callers, scans: 95, inserts: 5, zipfian: true},
}

// measureStores compares Troupe with the other key-value stores, through each one's Go client.
func measureStores(ctx context.Context, b *bench) error {
	stores, err := b.startStores(ctx)
	if err != nil {
		return err
	}
	var loads []*storeLoad
	for _, s := range stores {
		load := newStoreLoad(s, b.storedKeys())
		if err := load.fill(ctx); err != nil {
			return fmt.Errorf("filling %s: %w", s.name, err)
		}
		loads = append(loads, load)
	}
	for _, m := range mixes {
		c := comparison{name: "stores." + m.name, namedRatios: true}
		for _, load := range loads {
			if m.scans == 0 || load.store.scan != nil {
				c.sides = append(c.sides, load.side(m))
			}
		}
		if err := b.compare(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

func (b *bench) storedKeys() int {
	if b.quick {
		return 500
	}
	return 10_000
}

// startStores returns Troupe, and then the peers that are installed.
func (b *bench) startStores(ctx context.Context) ([]*store, error) {
	ours, err := b.startTroupeStore(ctx)
	if err != nil {
		return nil, err
	}
	stores := []*store{ours}
	for _, peer := range []struct {
		name  string
		start func(ctx context.Context, program string) (*store, error)
	}{{"etcd", b.startEtcdStore}, {"valkey", b.startValkeyStore}, {"nats", b.startNATSStore}} {
		program, found := b.peer(peer.name)
		if !found {
			fmt.Fprintf(os.Stderr, "%s is left out: ./run bench overview --install-peers installs it\n", peer.name)
			continue
		}
		s, err := peer.start(ctx, program)
		if err != nil {
			return nil, fmt.Errorf("starting %s: %w", peer.name, err)
		}
		stores = append(stores, s)
	}
	return stores, nil
}
