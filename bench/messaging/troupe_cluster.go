package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	troupe "troupe.invalid/troupe.git/clients/go"
)

type troupeCluster struct {
	bench     *bench
	nodes     []*process
	endpoints []string
	// The URL of each node's HTTP server, which ends with a slash.
	consoles []string
}

// startTroupe returns when the cluster is balanced. name tells the clusters of one part apart.
func (b *bench) startTroupe(ctx context.Context, name string, flags ...string) (*troupeCluster, error) {
	return b.startTroupeNodes(ctx, name, clusterSize, flags...)
}

func (b *bench) startTroupeNodes(ctx context.Context, name string, size int, flags ...string) (*troupeCluster, error) {
	c := &troupeCluster{bench: b}
	for i := range size {
		node := fmt.Sprint(name, i+1)
		arguments := append([]string{"--name=" + node, "--listen=127.0.0.1:0", "--http=127.0.0.1:0",
			"--data-dir=" + filepath.Join(b.directory, node)}, flags...)
		if i > 0 {
			arguments = append(arguments, "--join="+c.endpoints[0])
		}
		p, err := b.start(node, filepath.Join(b.programs, "troupe-node"), arguments...)
		if err != nil {
			return nil, err
		}
		banner, err := p.awaitReady(ctx)
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, p)
		c.endpoints = append(c.endpoints, toldIn(banner, "gRPC"))
		c.consoles = append(c.consoles, toldIn(banner, "console"))
	}
	return c, await(ctx, "the cluster is balanced", c.nodes, func() error {
		content, err := fetch(ctx, c.consoles[0]+"api/v1/placement", "")
		var placement struct {
			Balanced bool
			Nodes    []any
		}
		if err == nil {
			err = json.Unmarshal(content, &placement)
		}
		if err == nil && (!placement.Balanced || len(placement.Nodes) != size) {
			err = errors.New("replicas or leaders are still moving")
		}
		return err
	})
}

func toldIn(banner, what string) string {
	line, _ := lineAfter(banner, "  "+what)
	word, _, _ := strings.Cut(line, " ")
	return word
}

// connect returns a client with connections of its own, which is closed when the part ends.
func (c *troupeCluster) connect(endpoints ...string) (*troupe.Client, error) {
	client, err := troupe.New(troupe.Config{Endpoints: endpoints, Timeout: callTimeout})
	if err == nil {
		c.bench.atEnd(func() { client.Close() })
	}
	return client, err
}

// host runs a worker in this process, with connections of its own, until the part ends.
func (c *troupeCluster) host(ctx context.Context, types ...troupe.Hostable) error {
	client, err := c.connect(c.endpoints...)
	if err != nil {
		return err
	}
	worker, err := client.Host(ctx, types...)
	if err == nil {
		c.bench.atEnd(worker.Close)
	}
	return err
}

// metric takes the name of a series with its labels.
func (c *troupeCluster) metric(ctx context.Context, node int, series string) (float64, error) {
	content, err := fetch(ctx, c.consoles[node]+"metrics", "")
	if err != nil {
		return 0, err
	}
	value, found := lineAfter(string(content), series+" ")
	if !found {
		return 0, fmt.Errorf("%s has no metric %s", c.nodes[node].name, series)
	}
	return strconv.ParseFloat(value, 64)
}
