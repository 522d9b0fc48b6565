package main

import (
	"errors"
	"log"
	"maps"
	"slices"
	"sync"
	"time"
)

// bootstrap returns when the node has all its data. An interrupted join or refill starts over.
func (n *node) bootstrap() {
	if n.phase() == phaseEmpty {
		retry("find the ring", n.findPlace)
	}
	if n.phase() == phaseServing {
		return
	}
	joining := n.phase() == phaseJoining
	if joining {
		retry("announce the join", n.announce)
	}
	// An open operation may use the previous ring, or count an acknowledgment of the lost disk.
	// After the delay, each such operation has failed, or its record is on the other replicas.
	log.Printf("waiting %v before streaming", n.cfg.streamDelay)
	time.Sleep(n.cfg.streamDelay)
	retry("stream the data", n.streamAll)
	retry("finish streaming", func() error {
		ring := n.view().Ring
		if ring.joiner() == n.self {
			ring.Joining = false
		}
		return n.enter(phaseServing, ring)
	})
	if joining {
		// Heartbeats bring the ring to any member that misses this announcement.
		go n.announce()
	}
}

// retry repeats a step until it succeeds.
func retry(step string, attempt func() error) {
	var reported time.Time
	for err := attempt(); err != nil; err = attempt() {
		if time.Since(reported) > 5*time.Second {
			log.Printf("cannot %s yet: %v", step, err)
			reported = time.Now()
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// streamAll copies each partition of this node from all its other current owners. One source would
// not be enough, because any one replica can lack an acknowledged write.
func (n *node) streamAll() error {
	v := n.view()
	sources := make(map[string][]Range)
	for p, place := range v.placements {
		if !slices.Contains(place.all, n.self) {
			continue
		}
		for _, owner := range place.current {
			if owner != n.self {
				sources[owner] = append(sources[owner], Range{Partition: p})
			}
		}
	}
	log.Printf("streaming from %d nodes", len(sources))
	var mu sync.Mutex
	var horizon uint64
	err := inParallel(slices.Collect(maps.Keys(sources)), func(source string) error {
		theirs, err := n.streamFrom(v, source, sources[source])
		mu.Lock()
		defer mu.Unlock()
		horizon = max(horizon, theirs)
		return err
	})
	if err != nil {
		return err
	}
	return n.engine.raiseHorizon(horizon)
}

// streamFrom copies partitions from one source, and returns the source's horizon. It repeats a
// failed page for as long as the ring stays the same.
func (n *node) streamFrom(v *view, source string, ranges []Range) (horizon uint64, err error) {
	cursor, copied := "", 0
	for len(ranges) > 0 {
		var reply Reply
		retry("stream from "+source, func() (err error) {
			if n.view().epoch() == v.epoch() {
				reply, err = n.pullPage(v, source, ranges, cursor)
			}
			return err
		})
		if n.view().epoch() != v.epoch() {
			return 0, errRingChanged
		}
		ranges, cursor = ranges[reply.Done:], reply.Cursor
		horizon = max(horizon, reply.Horizon)
		copied += len(reply.Records)
	}
	log.Printf("streamed %d records from %s", copied, source)
	return horizon, nil
}

func (n *node) pullPage(v *view, source string, ranges []Range, cursor string) (Reply, error) {
	purges := n.engine.purgeCount()
	request := Request{Op: opStream, Ranges: ranges, Key: cursor, Limit: n.cfg.streamPageKeys}
	reply, err := n.callBulk(v, source, request)
	if err != nil {
		return Reply{}, err
	}
	if reply.Done < 0 || reply.Done > len(ranges) || reply.Done == 0 && reply.Cursor == "" {
		return Reply{}, errNoProgress
	}
	return reply, n.store(mutation{records: reply.Records, origin: fromTransfer, purges: purges})
}

// streamPage returns the records that follow the cursor, in the order of partitions and keys.
func (n *node) streamPage(request Request) Reply {
	if request.Limit < 1 {
		return refusal(errors.New("invalid page size"))
	}
	reply := n.fillPage(request)
	if err := n.checkEpoch(request); err != nil {
		return refusal(err)
	}
	return reply
}

func (n *node) fillPage(request Request) Reply {
	var reply Reply
	cursor, bytes := request.Key, 0
	for _, r := range request.Ranges {
		records, horizon := n.engine.scan(r.Partition, !bugStreamSkipsMemtable.active())
		reply.Horizon = horizon
		for _, key := range slices.Sorted(maps.Keys(records)) {
			if key <= cursor {
				continue
			}
			reply.Records = append(reply.Records, records[key])
			bytes += records[key].size()
			if len(reply.Records) >= request.Limit || bytes >= maxPageBytes {
				reply.Cursor = key
				return reply
			}
		}
		reply.Done++
		cursor = ""
	}
	return reply
}
