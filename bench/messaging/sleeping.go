package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

const (
	sleepingRuns      = 100_000
	quickSleepingRuns = 1000
	sleepingMemory    = "--memory=256MiB"
	failedRuns        = 10
	sleepDuration     = 24 * time.Hour
)

var sleeper = workflow.New[int, troupe.None]("sleeper")

// measureSleeping runs once, because a process has only one peak.
func measureSleeping(ctx context.Context, b *bench) error {
	count := sleepingRuns
	if b.quick {
		count = quickSleepingRuns
	}
	cluster, err := b.startTroupeNodes(ctx, "troupe", 1, sleepingMemory)
	if err != nil {
		return err
	}
	err = cluster.host(ctx, sleeper.Define(func(flow *workflow.Flow, input int) (troupe.None, error) {
		if input < 0 {
			return troupe.None{}, troupe.Errorf(codes.FailedPrecondition, "a negative input")
		}
		return troupe.None{}, flow.Sleep(sleepDuration)
	}))
	if err != nil {
		return err
	}
	client, err := cluster.connect(cluster.endpoints...)
	if err != nil {
		return err
	}
	begin := time.Now()
	err = forEach(ctx, count, func(ctx context.Context, i int) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return sleeper.Run(client, strconv.Itoa(i)).Start(ctx, i)
	})
	if err != nil {
		return err
	}
	elapsed := time.Since(begin)
	if err := forEach(ctx, count, func(ctx context.Context, i int) error { return checkSleeping(ctx, client, i) }); err != nil {
		return err
	}
	peak, err := peakResidentMiB(cluster.nodes[0].pid)
	if err != nil {
		return err
	}
	search, err := timeSearchForFailedRuns(ctx, cluster, client)
	if err != nil {
		return err
	}
	b.report.add("sleeping.peak_mib", "MiB", peak)
	start := b.report.add("sleeping.start_s", "s", elapsed.Seconds())
	b.report.addRatio("sleeping.find_failed_ratio", b.report.add("sleeping.find_failed_s", "s", search.Seconds()), start)
	b.report.note("sleeping: measured once, with %d runs on a node with %s", count, sleepingMemory)
	return nil
}

// timeSearchForFailedRuns lets a few runs fail, and finds them as an operator would.
func timeSearchForFailedRuns(ctx context.Context, cluster *troupeCluster, client *troupe.Client) (time.Duration, error) {
	for i := range failedRuns {
		run := sleeper.Run(client, fmt.Sprint("failed-", i))
		if err := run.Start(ctx, -1); err != nil {
			return 0, err
		}
		if _, err := run.Result(ctx); !strings.Contains(fmt.Sprint(err), "a negative input") {
			return 0, fmt.Errorf("a run that should fail has ended with %v", err)
		}
	}
	list := exec.CommandContext(ctx, filepath.Join(cluster.bench.programs, "troupe"), "--endpoint="+cluster.endpoints[0],
		"workflow", "list", "sleeper", "--status=failed")
	// The caller's variables must not give the CLI other settings.
	list.Env = []string{}
	begin := time.Now()
	output, err := list.CombinedOutput()
	elapsed := time.Since(begin)
	if err != nil || strings.Count(string(output), "failed-") != failedRuns {
		return 0, fmt.Errorf("troupe workflow list has not found %d failed runs: %v: %q", failedRuns, err, tail(string(output)))
	}
	return elapsed, nil
}

func checkSleeping(ctx context.Context, client *troupe.Client, i int) error {
	status, err := sleeper.Run(client, strconv.Itoa(i)).Status(ctx)
	if err != nil {
		return err
	}
	if status.Phase != workflow.Running || status.Input != i || status.LastError != "" || len(status.Waiting) != 1 ||
		status.Waiting[0].Kind != workflow.KindSleep || status.Waiting[0].Until.Sub(status.Started) < sleepDuration {
		return fmt.Errorf("run %d does not sleep for a day: %+v", i, status)
	}
	return nil
}
