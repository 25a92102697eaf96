package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// serveSets is one build's side of ./run bench sdks --beside, whose rounds bench/beside.py directs. Once its cluster and
// clients are warm, it prints a line that describes the machine. It then answers each line "cpp", "go" or "python" of
// its input with a run of sets in that language, and a line "SETS_PER_SECOND NOISE_PERCENT".
func serveSets(ctx context.Context, b *bench) error {
	cluster, err := b.startTroupe(ctx, "troupe")
	if err != nil {
		return err
	}
	cpp, load, err := b.startCppAndGoLoads(ctx, cluster)
	if err != nil {
		return err
	}
	python, err := b.start("python", filepath.Join(b.programs, "key_calls"),
		append([]string{"troupe", strconv.Itoa(b.storedKeys())}, cluster.endpoints...)...)
	if err != nil {
		return err
	}
	sides := []side{
		driverSide("cpp", cpp, cluster.nodes, "set", callers),
		{name: "go", servers: cluster.nodes, run: load.sets, check: load.checkSets},
		driverSide("python", python, cluster.nodes, "set", callers),
	}
	if _, err := python.awaitReady(ctx); err != nil {
		return err
	}
	for _, s := range sides {
		if _, err := measure(ctx, s, time.Second, nil); err != nil {
			return fmt.Errorf("%s, warming up: %w", s.name, err)
		}
	}
	fmt.Println(b.report.machine)
	requests := bufio.NewScanner(os.Stdin)
	for requests.Scan() {
		index := slices.IndexFunc(sides, func(s side) bool { return s.name == requests.Text() })
		if index < 0 {
			return fmt.Errorf("%q is not cpp, go or python", requests.Text())
		}
		m, err := measure(ctx, sides[index], b.duration, nil)
		if err != nil {
			return fmt.Errorf("%s: %w", sides[index].name, err)
		}
		// What this run has left for the nodes to do must not slow the other build's run.
		settle(ctx, pidsOf(cluster.nodes))
		fmt.Printf("%.0f %.0f\n", m.rate(), m.noisePercent)
	}
	return requests.Err()
}
