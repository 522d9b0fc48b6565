package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

const topologyFile = "topology.json"

// A Topology is the node's ring, and whether the node has all data of its partitions. A change is
// durable before it is visible.
type Topology struct {
	dir    Dir
	mu     sync.Mutex // Serializes changes.
	view   atomic.Pointer[View]
	filled atomic.Bool
}

type savedTopology struct {
	Ring   Ring
	Filled bool
}

// openTopology loads the saved topology. A node with an empty disk has the ring of epoch 0, unless
// it forms a new cluster.
func openTopology(settings *Settings) (*Topology, error) {
	t := &Topology{dir: Dir(settings.Data)}
	var saved savedTopology
	data, err := os.ReadFile(t.dir.path(topologyFile))
	switch {
	case err == nil:
		if err := json.Unmarshal(data, &saved); err != nil {
			return nil, fmt.Errorf("%s is corrupt: %w", topologyFile, err)
		}
		if bug == bugRefillNotResumed && slices.Contains(saved.Ring.Members, settings.Listen) {
			saved.Filled = true
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case settings.Bootstrap:
		members := slices.Compact(slices.Sorted(slices.Values(settings.Seeds)))
		if !slices.Contains(members, settings.Listen) {
			return nil, errors.New("with --bootstrap, --seeds must include --listen")
		}
		if err := checkRange("the cluster size", len(members), replication, maxMembers); err != nil {
			return nil, err
		}
		t.save(Ring{Epoch: 1, Vnodes: settings.Vnodes, Members: members}, true)
		return t, nil
	}
	t.view.Store(newView(saved.Ring))
	t.filled.Store(saved.Filled)
	return t, nil
}

// save persists and publishes a change. The caller holds mu.
func (t *Topology) save(ring Ring, filled bool) {
	data, err := json.Marshal(savedTopology{ring, filled})
	mustPersist(err)
	mustPersist(t.dir.replace(topologyFile, data))
	t.view.Store(newView(ring))
	t.filled.Store(filled)
	log.Printf("ring %d has members %v, joining %q", ring.Epoch, ring.Members, ring.Joining)
}

// adopt switches to the ring if it is newer.
func (t *Topology) adopt(ring Ring) {
	if ring.Epoch <= t.view.Load().Epoch {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if ring.Epoch > t.view.Load().Epoch {
		t.save(ring, t.filled.Load())
	}
}

// advance switches to the ring and marks the node as filled, if the epoch is still from.
func (t *Topology) advance(from int64, ring Ring) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.view.Load().Epoch != from {
		return errRingChanged
	}
	t.save(ring, true)
	return nil
}

// fence rejects a request that was made under another ring. A replica calls it after it has
// accessed the table, so a success proves that the access preceded any change of the ring.
func (t *Topology) fence(request Request) error {
	if t.view.Load().Epoch != request.Ring.Epoch {
		return errRingChanged
	}
	return nil
}
