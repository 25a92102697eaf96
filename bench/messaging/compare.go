package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

const callers = 64

// sample is the result of one run.
type sample struct {
	operations int
	elapsed    time.Duration
	// Zero if the workload has no latency.
	p50, p99 time.Duration
}

func (s sample) rate() float64 { return float64(s.operations) / s.elapsed.Seconds() }

// side is one of the things that are compared.
type side struct {
	name    string
	servers []*process
	// The clients or handlers outside this process.
	clients []*process
	// prepare and check run before and after each run, outside its time. Both are optional.
	prepare, check func(context.Context) error
	run            func(context.Context, time.Duration) (sample, error)
}

// comparison reports each side's results, and NAME.ratio: the rate of the first side over that of the second.
// For a further side, the ratio is NAME.SIDE_ratio.
type comparison struct {
	name string
	// The peers that are not installed are missing.
	sides []side
	// The default is a second.
	warmUp time.Duration
	// Whether the second side's ratio is NAME.SIDE_ratio too, because any of the peers may be missing.
	namedRatios bool
}

func (b *bench) compare(ctx context.Context, c comparison) error {
	var all []*process
	warmUp := max(c.warmUp, time.Second)
	if b.quick {
		warmUp = b.duration
	}
	for _, s := range c.sides {
		for _, p := range slices.Concat(s.servers, s.clients) {
			if !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
		if _, err := measure(ctx, s, warmUp, nil); err != nil {
			return fmt.Errorf("%s, warming up: %w", s.name, err)
		}
	}
	rates := make([]*result, len(c.sides))
	for run := range b.runs {
		runs := make([]measurement, len(c.sides))
		for turn := range c.sides {
			// The sides take turns at going first.
			i := (turn + run) % len(c.sides)
			var err error
			if runs[i], err = measure(ctx, c.sides[i], b.duration, all); err != nil {
				return fmt.Errorf("%s, run %d: %w", c.sides[i].name, run+1, err)
			}
			fmt.Fprintf(os.Stderr, "%s%s.%s  run %d: %s ops/s\n", prefix, c.name, c.sides[i].name, run+1,
				grouped(runs[i].rate()))
		}
		for i, m := range runs {
			rates[i] = m.addTo(b.report, c.name+"."+c.sides[i].name)
		}
	}
	for i := 1; i < len(rates); i++ {
		name := c.name + ".ratio"
		if i > 1 || c.namedRatios {
			name = c.name + "." + c.sides[i].name + "_ratio"
		}
		b.report.addRatio(name, rates[0], rates[i])
	}
	return nil
}

// measurement is a sample with the CPU time that it took, in seconds.
type measurement struct {
	sample
	serverCPU, clientCPU float64
	noisePercent         float64
}

func (m measurement) addTo(r *report, name string) (rate *result) {
	rate = r.add(name+".ops_per_s", "1/s", m.rate())
	if m.p99 > 0 {
		r.add(name+".p50_us", "us", m.p50.Seconds()*1e6)
		r.add(name+".p99_us", "us", m.p99.Seconds()*1e6)
	}
	r.add(name+".server_cpu_us", "us", m.serverCPU*1e6/float64(m.operations))
	r.add(name+".client_cpu_us", "us", m.clientCPU*1e6/float64(m.operations))
	r.noise = append(r.noise, m.noisePercent)
	return rate
}

// measure makes one run, once the processes in all have finished what earlier runs left them.
func measure(ctx context.Context, s side, duration time.Duration, all []*process) (m measurement, err error) {
	ctx, cancel := context.WithTimeout(ctx, duration+2*patience)
	defer cancel()
	if s.prepare != nil {
		if err := s.prepare(ctx); err != nil {
			return m, err
		}
	}
	settle(ctx, pidsOf(all))
	servers, clients := pidsOf(s.servers), append(pidsOf(s.clients), os.Getpid())
	serversBefore, clientsBefore, idleBefore, begin := cpuSeconds(servers...), cpuSeconds(clients...), idleSeconds(), time.Now()
	m.sample, err = s.run(ctx, duration)
	m.serverCPU, m.clientCPU = cpuSeconds(servers...)-serversBefore, cpuSeconds(clients...)-clientsBefore
	others := m.serverCPU + m.clientCPU + idleSeconds() - idleBefore
	m.noisePercent = 100 * max(0, float64(runtime.NumCPU())-others/time.Since(begin).Seconds())
	if err = errors.Join(err, checkRunning(slices.Concat(s.servers, s.clients))); err != nil {
		return m, err
	}
	if m.operations == 0 {
		return m, errors.New("nothing was done")
	}
	if s.check != nil {
		err = s.check(ctx)
	}
	return m, err
}

// settle waits for up to a second until the processes use less than a third of a core.
func settle(ctx context.Context, pids []int) {
	const step = 100 * time.Millisecond
	for range 10 {
		before := cpuSeconds(pids...)
		if sleep(ctx, step) != nil || cpuSeconds(pids...)-before < step.Seconds()/3 {
			return
		}
	}
}

// inParallel returns the first error, which also cancels the other calls.
func inParallel(ctx context.Context, count int, work func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() {
			if err := work(ctx, i); err != nil {
				cancel(err)
			}
		})
	}
	group.Wait()
	return context.Cause(ctx)
}

// forEach calls work for the numbers below count, on as many goroutines as there are callers.
func forEach(ctx context.Context, count int, work func(context.Context, int) error) error {
	return inParallel(ctx, callers, func(ctx context.Context, first int) error {
		for i := first; i < count; i += callers {
			if err := work(ctx, i); err != nil {
				return err
			}
		}
		return nil
	})
}

// closedLoop has each caller make its next call when the last one is answered.
func closedLoop(ctx context.Context, count int, duration time.Duration,
	call func(ctx context.Context, caller int) error) (sample, error) {
	latencies := make([][]time.Duration, count)
	begin := time.Now()
	err := inParallel(ctx, count, func(ctx context.Context, caller int) error {
		for sent := time.Since(begin); ; {
			if err := call(ctx, caller); err != nil {
				return err
			}
			answered := time.Since(begin)
			latencies[caller] = append(latencies[caller], answered-sent)
			if sent = answered; sent >= duration {
				return nil
			}
		}
	})
	elapsed := time.Since(begin)
	if err != nil {
		return sample{}, err
	}
	all := slices.Concat(latencies...)
	slices.Sort(all)
	return sample{len(all), elapsed, all[len(all)/2], all[len(all)*99/100]}, nil
}
