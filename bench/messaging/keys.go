package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// keyLoad makes the calls of troupe-bench's client load through the Go SDK.
type keyLoad struct {
	client *troupe.Client
	keys   []string
	// Each caller's last acknowledged set.
	last [callers]struct {
		key             string
		number, version uint64
	}
}

func newKeyLoad(cluster *troupeCluster, keys int) (l *keyLoad, err error) {
	l = &keyLoad{}
	for i := range keys {
		l.keys = append(l.keys, fmt.Sprintf("bench:%010d", i))
	}
	l.client, err = cluster.connect(cluster.endpoints...)
	return l, err
}

func (l *keyLoad) fill(ctx context.Context) error {
	return forEach(ctx, len(l.keys), func(ctx context.Context, i int) error {
		_, err := l.client.Set(ctx, l.keys[i], payload(nil, uint64(i)))
		return err
	})
}

func (l *keyLoad) sets(ctx context.Context, duration time.Duration) (sample, error) {
	return closedLoop(ctx, callers, duration, func(ctx context.Context, caller int) (err error) {
		last := &l.last[caller]
		last.key, last.number = l.keys[rand.IntN(len(l.keys))], rand.Uint64()
		last.version, err = l.client.Set(ctx, last.key, payload(make([]byte, 0, payloadBytes), last.number))
		return err
	})
}

// checkSets reads each caller's last set back. Another caller may have overwritten it.
func (l *keyLoad) checkSets(ctx context.Context) error {
	return forEach(ctx, callers, func(ctx context.Context, caller int) error {
		last := l.last[caller]
		entry, err := l.client.Get(ctx, last.key)
		number, intact := numberOf(entry.Value)
		if err == nil && (!intact || entry.Version < last.version || (entry.Version == last.version && number != last.number)) {
			err = fmt.Errorf("%s has lost the write of version %d", last.key, last.version)
		}
		return err
	})
}

func (l *keyLoad) gets(ctx context.Context, duration time.Duration) (sample, error) {
	return closedLoop(ctx, callers, duration, func(ctx context.Context, _ int) error {
		entry, err := l.client.Get(ctx, l.keys[rand.IntN(len(l.keys))])
		if err == nil && len(entry.Value) != payloadBytes {
			err = fmt.Errorf("a value has %d bytes instead of %d", len(entry.Value), payloadBytes)
		}
		return err
	})
}

// driverSide asks another process for runs, in the protocol of bench/kv/client_driver.h.
func driverSide(name string, driver *process, servers []*process, call string, callers int) side {
	run := func(ctx context.Context, duration time.Duration) (s sample, err error) {
		before, err := driver.awaitReady(ctx)
		if err != nil {
			return s, err
		}
		if _, err := fmt.Fprintln(driver.input, call, callers, duration.Seconds()); err != nil {
			return s, err
		}
		if err := sleep(ctx, duration); err != nil {
			return s, err
		}
		output, err := driver.awaitOutput(ctx, func(output string) bool { return strings.Contains(output[len(before):], "\n") })
		if err != nil {
			return s, err
		}
		var seconds float64
		if _, err := fmt.Sscan(output[len(before):], &s.operations, &seconds, &s.p50, &s.p99); err != nil {
			return s, fmt.Errorf("%s printed %q", driver.name, tail(output[len(before):]))
		}
		s.elapsed = time.Duration(seconds * float64(time.Second))
		return s, nil
	}
	return side{name: name, servers: servers, clients: []*process{driver}, run: run}
}

// startCppAndGoLoads returns once the C++ driver has written the keys, which both loads use.
func (b *bench) startCppAndGoLoads(ctx context.Context, cluster *troupeCluster) (*process, *keyLoad, error) {
	driver, err := b.start("troupe-bench", filepath.Join(b.programs, "troupe-bench"),
		append([]string{"client"}, cluster.endpoints...)...)
	if err != nil {
		return nil, nil, err
	}
	if _, err := driver.awaitReady(ctx); err != nil {
		return nil, nil, err
	}
	load, err := newKeyLoad(cluster, 100_000)
	return driver, load, err
}

func measureGoSDK(ctx context.Context, b *bench) error {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return err
	}
	driver, load, err := b.startCppAndGoLoads(ctx, cluster)
	if err != nil {
		return err
	}
	err = b.compare(ctx, comparison{name: "go_get", sides: []side{
		{name: "go", servers: cluster.nodes, run: load.gets},
		driverSide("cpp", driver, cluster.nodes, "get", callers)}})
	if err != nil {
		return err
	}
	return b.compare(ctx, comparison{name: "go_set", sides: []side{
		{name: "go", servers: cluster.nodes, run: load.sets, check: load.checkSets},
		driverSide("cpp", driver, cluster.nodes, "set", callers)}})
}
