package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
)

// measurePythonKeys compares the Python SDK on Troupe with aetcd on etcd, each in a process of handlers/key_calls.py.
func measurePythonKeys(ctx context.Context, b *bench) error {
	python, found := b.peer("aetcd")
	if !found {
		fmt.Fprintln(os.Stderr, "python is left out: ./run bench overview --install-peers installs its packages")
		return nil
	}
	type driver struct {
		store   string
		servers []*process
		process *process
	}
	var drivers []driver
	startDriver := func(store string, servers []*process, endpoints ...string) error {
		p, err := b.start("python_"+store, python, append([]string{store, strconv.Itoa(b.storedKeys())}, endpoints...)...)
		if err != nil {
			return err
		}
		drivers = append(drivers, driver{store, servers, p})
		// It writes the keys first.
		_, err = p.awaitReady(ctx)
		return err
	}
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return err
	}
	if err := startDriver("troupe", cluster.nodes, cluster.endpoints...); err != nil {
		return err
	}
	if program, found := b.peer("etcd"); found {
		etcd, err := b.startEtcd(ctx, program)
		if err != nil {
			return err
		}
		// aetcd takes one endpoint, and the leader is the fastest.
		if err := startDriver("etcd", etcd.members, etcd.leader); err != nil {
			return err
		}
	}
	// The gets follow the sets, and so check them.
	for _, workload := range []struct {
		call    string
		callers int
	}{{"set", callers}, {"get", callers}, {"set", 1}, {"get", 1}} {
		c := comparison{name: fmt.Sprintf("python.%s_%d", workload.call, workload.callers), namedRatios: true}
		for _, d := range drivers {
			c.sides = append(c.sides, driverSide(d.store, d.process, d.servers, workload.call, workload.callers))
		}
		if err := b.compare(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}
