package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"
)

const (
	kib = 1 << 10
	mib = 1 << 20

	maxKeyBytes   = 1 * kib
	maxValueBytes = 1 * mib
	maxMembers    = 9
)

// Settings is the configuration of a server. SETTINGS.md documents it.
type Settings struct {
	Listen    string
	Data      string
	Seeds     []string
	Bootstrap bool

	Vnodes              int
	RequestTimeout      time.Duration
	MaxRequests         int
	CommitDelay         time.Duration
	SegmentBytes        int
	SnapshotBytes       int
	TombstoneGrace      time.Duration
	HintedHandoff       bool
	HintLimit           int
	HintInterval        time.Duration
	AntiEntropyInterval time.Duration
	PageKeys            int
	PageBytes           int
}

func parseSettings(args []string) (*Settings, error) {
	s := &Settings{}
	flags := flag.NewFlagSet("server", flag.ExitOnError)
	var checks []func() error
	integer := func(p *int, name string, value, low, high int, help string) {
		flags.IntVar(p, name, value, help)
		checks = append(checks, func() error { return checkRange(name, *p, low, high) })
	}
	duration := func(p *time.Duration, name string, value, low, high time.Duration, help string) {
		flags.DurationVar(p, name, value, help)
		checks = append(checks, func() error { return checkRange(name, *p, low, high) })
	}
	const ms, day = time.Millisecond, 24 * time.Hour

	flags.StringVar(&s.Listen, "listen", "", "address of this node")
	flags.StringVar(&s.Data, "data", "", "data directory")
	seeds := flags.String("seeds", "", "addresses of members, separated by commas")
	flags.BoolVar(&s.Bootstrap, "bootstrap", false, "form a new cluster from the seeds")
	flags.Var(&bug, "bug", "injected bug")
	integer(&s.Vnodes, "vnodes", 16, 1, 256, "ring tokens per node")
	duration(&s.RequestTimeout, "request_timeout", time.Second, 250*ms, 5*time.Second,
		"time limit of a client request")
	integer(&s.MaxRequests, "max_requests", 1024, 64, 65536, "client requests in flight")
	duration(&s.CommitDelay, "commit_delay", 0, 0, 20*ms, "wait for more writes before a sync")
	integer(&s.SegmentBytes, "segment_bytes", 16*mib, 4*kib, 64*mib, "size of a log segment")
	integer(&s.SnapshotBytes, "snapshot_bytes", 64*mib, 16*kib, 128*mib,
		"log size that starts a compaction")
	duration(&s.TombstoneGrace, "tombstone_grace", 10*day, day, 365*day, "lifetime of a tombstone")
	flags.BoolVar(&s.HintedHandoff, "hinted_handoff", true, "store writes for unreachable replicas")
	integer(&s.HintLimit, "hint_limit", 10000, 1, 1000000, "hints per unreachable replica")
	duration(&s.HintInterval, "hint_interval", 2*time.Second, 100*ms, 10*time.Second,
		"time between deliveries of hints")
	duration(&s.AntiEntropyInterval, "anti_entropy_interval", 10*time.Second, 500*ms,
		10*time.Second, "time between rounds of anti-entropy")
	integer(&s.PageKeys, "page_keys", 1000, 8, 100000, "keys per page of a transfer")
	integer(&s.PageBytes, "page_bytes", mib, 4*kib, 4*mib, "bytes per page of a transfer")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}

	if s.Listen == "" || s.Data == "" || *seeds == "" {
		return nil, errors.New("--listen, --data and --seeds are required")
	}
	s.Seeds = strings.Split(*seeds, ",")
	var problems []error
	for _, check := range checks {
		problems = append(problems, check())
	}
	return s, errors.Join(problems...)
}

func checkRange[T cmp.Ordered](name string, value, low, high T) error {
	if value < low || value > high {
		return fmt.Errorf("%s is %v, but must be from %v to %v", name, value, low, high)
	}
	return nil
}
