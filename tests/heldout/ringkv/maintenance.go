package main

import (
	"context"
	"log"
	"slices"
	"time"
)

const cleanupTimeout = 15 * time.Second

// maintain executes an operator's command.
func (n *Node) maintain(op Op) error {
	switch op {
	case opCompact:
		n.store.compact()
	case opRepair:
		return n.repair()
	case opFlushHints:
		return n.deliverHints()
	case opCleanup:
		return n.cleanupCluster()
	case opCleanupNode:
		n.cleanup()
	default:
		return refusal("unsupported operation " + op)
	}
	return nil
}

func (n *Node) cleanupCluster() error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	ring := n.view.Load().Ring
	return forEach(ring.nodes(), func(node string) error {
		_, err := n.call(ctx, &n.bulk, node, Request{Op: opCleanupNode, Ring: ring})
		return err
	})
}

// cleanup drops the partitions that have moved to other nodes. A join only takes partitions away
// from the nodes of the ring, so a concurrent change cannot return a dropped partition.
func (n *Node) cleanup() {
	view := n.view.Load()
	if !slices.Contains(view.nodes(), n.self) {
		return
	}
	if bug == bugCleanupCountsTokens && len(view.Members) > replication {
		view = &View{
			Ring:    view.Ring,
			current: place(view.Members, view.Vnodes, replication),
			future:  place(view.nodes(), view.Vnodes, replication),
		}
	}
	removed := 0
	for p := range partitionCount {
		needed := view.stores(n.self, p)
		if bug == bugCleanupIgnoresJoin {
			needed = slices.Contains(view.current[p], n.self)
		}
		if !needed {
			removed += n.store.remove(p, func(Entry) bool { return true })
		}
	}
	if removed > 0 {
		n.store.compact()
	}
	log.Printf("cleanup removed %d keys", removed)
}

func (n *Node) status() Status {
	status := Status{Filled: n.filled.Load(), Keys: n.store.count(), Hints: n.hints.count()}
	if !status.Filled || n.view.Load().Joining != "" {
		status.Transfers = 1
	}
	return status
}
