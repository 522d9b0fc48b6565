package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"slices"
	"sync"
	"time"
)

// failureDetector tracks which peers serve. Only background work consults it. Coordinators always
// try every replica.
type failureDetector struct {
	timeout time.Duration
	mu      sync.Mutex
	heard   map[string]time.Time // The last heartbeat of each peer that is considered up.
}

func newFailureDetector(timeout time.Duration) *failureDetector {
	return &failureDetector{timeout: timeout, heard: make(map[string]time.Time)}
}

// record notes the result of a heartbeat.
func (d *failureDetector) record(peer string, serving bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, up := d.heard[peer]
	switch {
	case serving:
		if !up {
			log.Printf("%s is up", peer)
		}
		d.heard[peer] = time.Now()
	case up && time.Since(last) > d.timeout:
		log.Printf("%s is down", peer)
		delete(d.heard, peer)
	}
}

func (d *failureDetector) available(peer string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, up := d.heard[peer]
	return up && time.Since(last) <= d.timeout
}

// sendHeartbeats pings every member. The replies also spread newer rings.
func (n *node) sendHeartbeats() {
	v := n.view()
	for _, peer := range v.others(n.self) {
		go func() {
			reply, err := n.ping(v, peer)
			n.health.record(peer, err == nil && reply.Serving)
		}()
	}
}

func (n *node) ping(v *view, peer string) (Reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), maxRequestTimeout)
	defer cancel()
	return n.call(ctx, v, peer, Request{Op: opPing})
}

// admit appends a joining member to the ring. Only the first member admits nodes, and it admits
// one at a time, so the ring never forks.
func (n *node) admit(address string) error {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return err
	}
	n.stateMu.Lock()
	defer n.stateMu.Unlock()
	switch ring := n.view().Ring; {
	case ring.Members[0] != n.self:
		return fmt.Errorf("only %s admits nodes", ring.Members[0])
	case slices.Contains(ring.Members, address):
		return nil
	case ring.Joining:
		return fmt.Errorf("%s is still joining", ring.joiner())
	default:
		return n.saveLocked(n.phase(), Ring{append(slices.Clone(ring.Members), address), true})
	}
}

// discoverRing returns the newest ring. It needs an answer from every other member of that ring.
func (n *node) discoverRing() (Ring, error) {
	var mu sync.Mutex
	var newest Ring
	answered := map[string]bool{n.self: true}
	ask := func(peers []string) error {
		peers = slices.DeleteFunc(slices.Clone(peers), func(p string) bool { return answered[p] })
		return inParallel(peers, func(peer string) error {
			reply, err := n.ping(n.view(), peer)
			mu.Lock()
			defer mu.Unlock()
			answered[peer] = err == nil
			if reply.Ring != nil && reply.Ring.epoch() > newest.epoch() {
				newest = *reply.Ring
			}
			return err
		})
	}
	if err := ask(n.cfg.members); newest.epoch() == 0 {
		return Ring{}, errors.Join(errors.New("no member has sent a ring"), err)
	}
	for {
		ring := newest
		if err := ask(ring.Members); err != nil || ring.epoch() == newest.epoch() {
			return ring, err
		}
	}
}

// findPlace decides whether an empty node is a member that has lost its disk, or a new node.
func (n *node) findPlace() error {
	ring, err := n.discoverRing()
	if err != nil {
		return err
	}
	if !slices.Contains(ring.Members, n.self) {
		reply, err := n.callBulk(n.view(), ring.Members[0], Request{Op: opAdmit, Name: n.self})
		if err != nil {
			return err
		}
		if reply.Ring == nil || !slices.Contains(reply.Ring.Members, n.self) {
			return errNoProgress
		}
		ring = *reply.Ring
	}
	if ring.joiner() == n.self {
		return n.enter(phaseJoining, ring)
	}
	return n.enter(phaseRefilling, ring)
}

// announce succeeds once every member has stored this node's ring.
func (n *node) announce() error {
	v := n.view()
	return inParallel(v.others(n.self), func(peer string) error {
		reply, err := n.callBulk(v, peer, Request{Op: opPing, Ring: &v.Ring})
		if err == nil && reply.Epoch < v.epoch() {
			return fmt.Errorf("%s has not adopted the ring", peer)
		}
		return err
	})
}
