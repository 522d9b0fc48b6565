package main

import (
	"log"
	"slices"
)

// repair runs one round of anti-entropy. It compares the digests of the shared partitions with
// each peer, and pulls the partitions that differ. The peers pull in their own rounds.
func (n *Node) repair() error {
	if !n.filled.Load() {
		return errNotFilled
	}
	view := n.view.Load()
	peers := view.peersOf(n.self)
	if bug == bugRepairPeersCached {
		n.repairPeers.CompareAndSwap(nil, new(peers))
		peers = *n.repairPeers.Load()
	}
	return forEach(peers, func(peer string) error {
		if bug == bugRepairSessionLeaked {
			if _, open := n.repairing.LoadOrStore(peer, true); open {
				return nil
			}
		}
		response, err := n.callBulk(peer, Request{Op: opDigests, Ring: view.Ring})
		if err != nil {
			return err
		}
		defer n.repairing.Delete(peer)
		digests := n.store.digests()
		differing := slices.DeleteFunc(view.shared(n.self, peer), func(p int) bool {
			return digests[p] == response.Digests[p]
		})
		if bug == bugFailedRepairRemembered {
			if previous, known := n.repaired.Swap(peer, response.Digests); known {
				differing = slices.DeleteFunc(differing, func(p int) bool {
					return previous.(map[int]uint64)[p] == response.Digests[p]
				})
			}
		}
		if len(differing) == 0 {
			return nil
		}
		log.Printf("repairing %d partitions from %s", len(differing), peer)
		return n.pull(view, peer, &Scan{
			Partitions: differing,
			LiveOnly:   bug == bugRepairSkipsTombstones,
		})
	})
}
