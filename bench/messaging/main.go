// This is ./run bench messaging: pub/sub, durable topics and the SDKs, each compared with a peer in the same run.
// It also compares the key-value stores for ./run bench overview. bench/README.md describes the method.
//
// Read next: compare.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// part is what --only selects. Each starts its own clusters.
type part struct {
	name string
	run  func(context.Context, *bench) error
}

var messagingParts = []part{
	{"pubsub_1", func(ctx context.Context, b *bench) error { return measurePubSub(ctx, b, 1) }},
	{"pubsub_32", func(ctx context.Context, b *bench) error { return measurePubSub(ctx, b, 32) }},
	{"topic", measureTopic},
	{"appends", measureAppends},
	{"pool", measurePool},
	{"actor", measureActor},
	{"workflow", func(ctx context.Context, b *bench) error { return measureWorkflow(ctx, b, "workflow", 1) }},
	{"workflow_3", func(ctx context.Context, b *bench) error { return measureWorkflow(ctx, b, "workflow_3", clusterSize) }},
	{"workflow_sdks", measureWorkflowSDKs},
	{"sleeping", measureSleeping},
	{"feed", measureFeed},
	{"go", measureGoSDK},
	{"stall", measureStall},
	{"tracing", measureTracing},
}

// These belong to ./run bench overview and ./run bench sdks, so they run only if --only names them.
var namedOnlyParts = []part{
	{"stores", measureStores},
	{"python", measurePythonKeys},
	{"sets", serveSets},
}

var parts = slices.Concat(messagingParts, namedOnlyParts)

// bench is what a part works with.
type bench struct {
	config
	report    *report
	directory string
	cleanups  []func()
}

// atEnd runs cleanup when the part ends, in reverse order.
func (b *bench) atEnd(cleanup func()) { b.cleanups = append(b.cleanups, cleanup) }

// peer returns the path of a peer's program, if ./run has installed it or --etcd names it.
func (b *bench) peer(name string) (program string, found bool) {
	if name == "etcd" && b.etcd != "" {
		return b.etcd, b.etcd != "off"
	}
	version, err := os.ReadFile(filepath.Join(b.peers, name+".version"))
	if b.peers == "" || err != nil {
		return "", false
	}
	b.report.describe(strings.TrimSpace(string(version)))
	return filepath.Join(b.peers, name+"_peer"), true
}

func runPart(ctx context.Context, p part, c config, r *report) (err error) {
	b := &bench{config: c, report: r}
	if b.directory, err = os.MkdirTemp("", "troupe-bench."); err != nil {
		return err
	}
	err = p.run(ctx, b)
	for _, cleanup := range slices.Backward(b.cleanups) {
		cleanup()
	}
	if err == nil || ctx.Err() != nil {
		return errors.Join(err, os.RemoveAll(b.directory))
	}
	entries, _ := os.ReadDir(b.directory)
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".log" {
			os.RemoveAll(filepath.Join(b.directory, entry.Name()))
		}
	}
	return fmt.Errorf("%s: %w; the logs are kept in %s", p.name, err, b.directory)
}

func run() int {
	c, err := parseConfig(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		fmt.Print(help)
		return 0
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	r := &report{machine: describeMachine(), runs: c.runs, duration: c.duration}
	for _, p := range parts {
		if !c.wants(p.name) {
			continue
		}
		err := runPart(ctx, p, c, r)
		if ctx.Err() != nil {
			fmt.Fprintln(os.Stderr, "error: interrupted")
			return 130
		} else if err != nil {
			fmt.Fprintln(os.Stderr, "error:", err)
			r.errors++
		}
	}
	text := r.table()
	if c.json {
		text = r.jsonLines()
	}
	if _, err := fmt.Print(text); err != nil || r.errors > 0 {
		return 1
	}
	return 0
}

// A child's Pdeathsig fires when the thread that started it ends, so all are started from the main thread.
func init() { runtime.LockOSThread() }

func main() { os.Exit(run()) }
