package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

const help = `./run bench messaging --install-peers    pub/sub and the SDKs, compared with NATS and Restate, in about 9 minutes
./run bench messaging --only=pubsub_1    one part

Each result is the median of the runs, with minimum and maximum. noise is the CPU time of all other processes, in
percent of one core. Each run's result is printed on stderr as it is measured.

--json              JSON lines instead of the table
--seconds=N         the length of a run (default 1.5); for feed, 6,000 messages for each second
--runs=N            timed runs of each side (default 5); for stall, the stalled subscribers, at most 8; sleeping has one
--quick             one run of 0.3 s, as a smoke test; compares with peers only if --peers is given
--only=NAME[,NAME]  any of pubsub_1,pubsub_32,topic,appends,pool,actor,workflow,workflow_3,workflow_sdks,sleeping,feed,
                    go,stall,tracing; or stores,python, which run only if named, and which ./run bench overview prints
                    as a table. workflow_3 has three servers, and workflow_sdks compares the SDKs and long runs.
                    sleeping is a node's memory with sleeping workflow runs, and the search for failed ones among them.
                    feed compares a feed with tells.
                    sets takes its orders from ./run bench sdks --beside=COMMIT
--etcd=PATH         stores, python: the etcd server to compare with, or "off" (default: the one among the peers)
--peers=DIR         the peers and the SDKs' programs (./run bench installs them in .troupe/peers)
--programs=DIR      troupe-node and troupe-bench (default bazel-bin/apps)
--help

Exit codes: 0 success, 1 a part failed or gave a wrong result, 2 usage error, 130 interrupted.
Clusters use a new directory under TMPDIR (default /tmp). It is removed at the end; after a failure the logs stay.
`

type config struct {
	json, quick     bool
	duration        time.Duration
	runs            int
	only            []string
	peers, programs string
	etcd            string
}

func (c config) wants(name string) bool {
	if c.only == nil {
		return slices.ContainsFunc(messagingParts, func(p part) bool { return p.name == name })
	}
	return slices.Contains(c.only, name)
}

func parseConfig(arguments []string) (c config, err error) {
	flags := flag.NewFlagSet("messaging", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.BoolVar(&c.json, "json", false, "")
	flags.BoolVar(&c.quick, "quick", false, "")
	seconds := flags.Float64("seconds", 1.5, "")
	flags.IntVar(&c.runs, "runs", 5, "")
	flags.Func("only", "", func(names string) error {
		c.only = strings.Split(names, ",")
		return nil
	})
	flags.StringVar(&c.peers, "peers", "", "")
	flags.StringVar(&c.etcd, "etcd", "", "")
	flags.StringVar(&c.programs, "programs", "bazel-bin/apps", "")
	if err := flags.Parse(arguments); err != nil {
		return c, fmt.Errorf("%w; --help lists the flags", err)
	}
	switch {
	case flags.NArg() > 0:
		return c, fmt.Errorf("one benchmark at a time: %q", flags.Arg(0))
	case !(*seconds >= 0.05 && *seconds <= 60):
		return c, errors.New("--seconds: must be a number from 0.05 to 60")
	case c.runs < 1 || c.runs > 1000:
		return c, errors.New("--runs: must be a whole number from 1 to 1000")
	}
	var known []string
	for _, p := range parts {
		known = append(known, p.name)
	}
	for i, name := range c.only {
		if c.only[i] = strings.TrimPrefix(name, prefix); !slices.Contains(known, c.only[i]) {
			return c, fmt.Errorf("no such part: %q; there is: %s", name, strings.Join(known, " "))
		}
	}
	c.duration = time.Duration(*seconds * float64(time.Second))
	if c.quick {
		c.runs, c.duration = 1, 300*time.Millisecond
	}
	return c, nil
}
