package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/workflow"
)

const (
	sleepingRuns      = 100_000
	quickSleepingRuns = 1000
	sleepingMemory    = "--memory=256MiB"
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
	err = cluster.host(ctx, sleeper.Define(func(flow *workflow.Flow, _ int) (troupe.None, error) {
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
	b.report.add("sleeping.peak_mib", "MiB", peak)
	b.report.add("sleeping.start_s", "s", elapsed.Seconds())
	b.report.note("sleeping: measured once, with %d runs on a node with %s", count, sleepingMemory)
	return nil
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
