package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// The safety of joins and refills requires minStreamDelay > maxRequestTimeout: every operation
// that began before the delay has ended when the node starts to copy data.
const (
	maxRequestTimeout = 1500 * time.Millisecond
	minStreamDelay    = 2 * time.Second
)

// bulkTimeout limits one request of anti-entropy, streaming or hint delivery.
const bulkTimeout = 5 * time.Second

// config holds the settings of a node. SETTINGS.md describes them.
type config struct {
	listen     string
	data       string
	members    []string
	newCluster bool

	requestTimeout    time.Duration
	heartbeatInterval time.Duration
	failureTimeout    time.Duration

	hintedHandoff bool
	hintInterval  time.Duration
	hintTTL       time.Duration
	maxHints      int

	repairInterval time.Duration
	repairSessions int

	memtableBytes    int
	flushInterval    time.Duration
	compactionTables int
	tombstoneGrace   time.Duration
	rowCacheKeys     int

	streamDelay    time.Duration
	streamPageKeys int
}

// settings defines flags that have a range.
type settings struct {
	*flag.FlagSet
	checks []func() error
}

func (s *settings) duration(p *time.Duration, name string, value, low, high time.Duration) {
	s.DurationVar(p, name, value, fmt.Sprintf("from %v to %v", low, high))
	s.checks = append(s.checks, func() error { return checkRange(name, *p, low, high) })
}

func (s *settings) integer(p *int, name string, value, low, high int) {
	s.IntVar(p, name, value, fmt.Sprintf("from %v to %v", low, high))
	s.checks = append(s.checks, func() error { return checkRange(name, *p, low, high) })
}

func checkRange[T cmp.Ordered](name string, value, low, high T) error {
	if value < low || value > high {
		return fmt.Errorf("--%s is %v, but must be from %v to %v", name, value, low, high)
	}
	return nil
}

// parseConfig parses and validates the arguments of `tidekv serve`.
func parseConfig(args []string) (*config, error) {
	const ms, second, minute, hour = time.Millisecond, time.Second, time.Minute, time.Hour
	c := new(config)
	s := settings{FlagSet: flag.NewFlagSet("tidekv serve", flag.ExitOnError)}
	s.StringVar(&c.listen, "listen", "", "this node's HOST:PORT, which is also its identity")
	s.StringVar(&c.data, "data", "", "the data directory")
	members := s.String("members", "", "HOST:PORT of the members, separated by commas")
	s.BoolVar(&c.newCluster, "new-cluster", false, "create a cluster that consists of --members")
	s.Func("bug", "the seeded bug, or none", selectBug)

	s.duration(&c.requestTimeout, "request-timeout", 800*ms, 200*ms, maxRequestTimeout)
	s.duration(&c.heartbeatInterval, "heartbeat-interval", 500*ms, 100*ms, second)
	s.duration(&c.failureTimeout, "failure-timeout", 3*second, 2*second, minute)
	s.BoolVar(&c.hintedHandoff, "hinted-handoff", true, "store the writes that a replica missed")
	s.duration(&c.hintInterval, "hint-interval", second, 100*ms, 10*second)
	s.duration(&c.hintTTL, "hint-ttl", 10*minute, second, 24*hour)
	s.integer(&c.maxHints, "max-hints", 10_000, 1, 1_000_000)
	s.duration(&c.repairInterval, "anti-entropy-interval", 2*second, 200*ms, 5*minute)
	s.integer(&c.repairSessions, "anti-entropy-sessions", 2, 1, 16)
	s.integer(&c.memtableBytes, "memtable-bytes", 1<<20, 1<<10, 1<<28)
	s.duration(&c.flushInterval, "flush-interval", 30*second, 500*ms, hour)
	s.integer(&c.compactionTables, "compaction-tables", 4, 2, 32)
	s.duration(&c.tombstoneGrace, "tombstone-grace", minute, second, 240*hour)
	s.integer(&c.rowCacheKeys, "row-cache-keys", 1024, 0, 1_000_000)
	s.duration(&c.streamDelay, "stream-delay", minStreamDelay, minStreamDelay, 20*second)
	s.integer(&c.streamPageKeys, "stream-page-keys", 1000, 10, 10_000)

	if err := s.Parse(args); err != nil {
		return nil, err
	}
	if s.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", s.Arg(0))
	}
	for _, check := range s.checks {
		if err := check(); err != nil {
			return nil, err
		}
	}
	if c.listen == "" || c.data == "" || *members == "" {
		return nil, errors.New("--listen, --data and --members are required")
	}
	c.members = slices.Compact(slices.Sorted(strings.SplitSeq(*members, ",")))
	for _, address := range append([]string{c.listen}, c.members...) {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, err
		}
	}
	if c.newCluster && (len(c.members) < replicas || !slices.Contains(c.members, c.listen)) {
		return nil, fmt.Errorf("a new cluster needs %d members, including this node", replicas)
	}
	return c, nil
}
