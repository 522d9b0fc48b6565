package main

import (
	"errors"
	"log"
	"slices"
	"time"
)

const fillRetryDelay = 300 * time.Millisecond

// fill copies the data of a node that started with an empty disk, and joins the ring if the node
// is not a member. The node accepts replica writes meanwhile, but serves no reads.
func (n *Node) fill() {
	for !n.filled.Load() {
		if err := n.tryFill(); err != nil {
			log.Printf("cannot fill the node yet: %v", err)
			time.Sleep(fillRetryDelay)
		}
	}
}

func (n *Node) tryFill() error {
	if n.view.Load().Epoch == 0 {
		// One answer is enough, because the transfers reveal any newer ring.
		if err := n.exchangeRing(n.settings.Seeds); n.view.Load().Epoch == 0 {
			return errors.Join(errors.New("no seed has a ring"), err)
		}
	}
	view := n.view.Load()
	if !slices.Contains(view.Members, n.self) {
		response, err := n.callBulk(view.Members[0], Request{Op: opAdmit, Ring: view.Ring})
		if err != nil {
			return err
		}
		view = newView(response.Ring)
		if !slices.Contains(view.nodes(), n.self) {
			return errRingChanged
		}
	}

	// A request in flight may count an answer that this node gave before it lost its disk. After
	// the request timeout, such a write has failed or is on another replica.
	log.Printf("filling the node under ring %d", view.Epoch)
	if bug != bugRefillDoesNotWait {
		time.Sleep(n.settings.RequestTimeout)
	}
	if err := n.copyPartitions(view); err != nil {
		return err
	}

	ring := view.Ring
	if ring.Joining == n.self {
		ring = Ring{Epoch: ring.Epoch + 1, Vnodes: ring.Vnodes, Members: ring.nodes()}
	}
	if err := n.advance(view.Epoch, ring); err != nil {
		return err
	}
	log.Printf("filled the node with %d keys", n.store.count())
	_ = n.gossip() // A later round reaches the remaining peers.
	return nil
}

// copyPartitions pulls this node's partitions from all their other replicas, because any replica
// may have missed a write. It retries until it succeeds or the ring changes.
func (n *Node) copyPartitions(view *View) error {
	if bug == bugSeedSkipsRefill && n.self == n.settings.Seeds[0] {
		return nil
	}
	return forEach(view.peersOf(n.self), func(peer string) error {
		scan := Scan{Partitions: view.shared(n.self, peer)}
		if bug == bugFillFromOneReplica {
			scan.Partitions = slices.DeleteFunc(scan.Partitions, func(p int) bool {
				return peer != view.firstReplicaExcept(n.self, p)
			})
		}
		for {
			err := n.pull(view, peer, &scan)
			if err == nil || bug == bugBrokenTransferComplete && errors.Is(err, errBroken) {
				break
			}
			if n.view.Load().Epoch != view.Epoch {
				return errRingChanged
			}
			time.Sleep(fillRetryDelay)
		}
		log.Printf("copied the partitions of %s", peer)
		return nil
	})
}

// admit makes a node the joining node. It runs on the first member. It succeeds once all members
// have stored the new ring, so the decision survives the loss of this node's disk.
func (n *Node) admit(node string) error {
	if !n.filled.Load() {
		return errNotFilled
	}
	ring := n.view.Load().Ring
	switch {
	case slices.Contains(ring.Members, node):
		return nil
	case len(ring.Members) >= maxMembers:
		return refusal("the cluster has its maximum size")
	case ring.Joining == "":
		// The time makes the epoch exceed that of any ring that was lost with this node's disk.
		previous := ring.Epoch
		ring.Epoch, ring.Joining = max(previous+1, time.Now().UnixMilli()), node
		if err := n.advance(previous, ring); err != nil {
			return err
		}
	case ring.Joining != node:
		return refusal("another node is joining")
	}
	if err := n.exchangeRing(ring.Members); err != nil {
		return err
	}
	return n.fence(Request{Ring: ring})
}
