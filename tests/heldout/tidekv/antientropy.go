package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"
)

var (
	errNoSlot     = errors.New("all anti-entropy sessions are in use")
	errNoProgress = errors.New("the peer's reply does not match the request")
)

// antiEntropyRound pulls the newer records of every available peer. Every node only pulls, so a
// difference disappears in the next round of the node that is behind.
func (n *node) antiEntropyRound() {
	peers := n.view().others(n.self)
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	inParallel(peers, func(peer string) error {
		if !n.health.available(peer) {
			return nil
		}
		return n.repairFrom(peer)
	})
}

// repairFrom runs one anti-entropy session with a peer.
func (n *node) repairFrom(peer string) error {
	select {
	case n.repairSlots <- struct{}{}:
	case <-time.After(2 * bulkTimeout):
		return errNoSlot
	}
	pulled, err := n.pullDifferences(peer)
	if pulled > 0 {
		log.Printf("anti-entropy pulled %d records from %s", pulled, peer)
	}
	if err != nil {
		err = fmt.Errorf("anti-entropy with %s failed: %w", peer, err)
		log.Print(err)
		if bugRepairSlotLeaks.active() && !errors.As(err, new(remoteError)) {
			return err
		}
	}
	<-n.repairSlots
	return err
}

// pullDifferences compares the roots, then the leaves and then the versions of the partitions
// that both nodes own. It returns the number of records that it fetched.
func (n *node) pullDifferences(peer string) (pulled int, err error) {
	v := n.view()
	var roots []Range
	for p := range partitions {
		if v.owns(n.self, p) && v.owns(peer, p) {
			roots = append(roots, Range{Partition: p, Root: n.engine.tree(p).root()})
		}
	}
	reply, err := n.callBulk(v, peer, Request{Op: opTrees, Ranges: roots})
	if err != nil {
		return 0, err
	}
	var ranges []Range
	for _, theirs := range reply.Trees {
		if !validPartition(theirs.Partition) {
			return 0, errNoProgress
		}
		if leaves := n.engine.tree(theirs.Partition).differences(&theirs); leaves != 0 {
			ranges = append(ranges, Range{Partition: theirs.Partition, Leaves: leaves})
		}
	}
	for len(ranges) > 0 {
		reply, err := n.callBulk(v, peer, Request{Op: opVersions, Ranges: ranges})
		if err != nil {
			return pulled, err
		}
		if reply.Done < 1 || reply.Done > len(ranges) {
			return pulled, errNoProgress
		}
		ranges = ranges[reply.Done:]
		var keys []string
		for _, theirs := range reply.Records {
			if theirs.Version.newerThan(n.engine.peek(theirs.Key).Version) {
				keys = append(keys, theirs.Key)
			}
		}
		if err := n.pullKeys(v, peer, keys); err != nil {
			return pulled, err
		}
		pulled += len(keys)
	}
	return pulled, nil
}

func (n *node) pullKeys(v *view, peer string, keys []string) error {
	for len(keys) > 0 {
		purges := n.engine.purgeCount()
		reply, err := n.callBulk(v, peer, Request{Op: opFetch, Keys: keys})
		if err != nil {
			return err
		}
		if reply.Done < 1 || reply.Done > len(keys) {
			return errNoProgress
		}
		err = n.store(mutation{records: reply.Records, origin: fromTransfer, purges: purges})
		if errors.Is(err, errPurged) {
			continue
		}
		if err != nil {
			return err
		}
		keys = keys[reply.Done:]
	}
	return nil
}

// checkEpoch refuses a transfer between nodes with different rings. A former owner has obsolete
// records, which it must not pass on.
func (n *node) checkEpoch(request Request) error {
	if request.Epoch != n.view().epoch() {
		return errRingChanged
	}
	return nil
}

// differingTrees returns the trees whose roots differ from the caller's.
func (n *node) differingTrees(request Request) Reply {
	if err := n.checkEpoch(request); err != nil {
		return refusal(err)
	}
	var reply Reply
	for _, r := range request.Ranges {
		if tree := n.engine.tree(r.Partition); tree.root() != r.Root {
			reply.Trees = append(reply.Trees, *tree)
		}
	}
	return reply
}

// listVersions returns the records in the requested leaves, without their values.
func (n *node) listVersions(request Request) Reply {
	var reply Reply
	bytes := 0
	for _, r := range request.Ranges {
		records, _ := n.engine.scan(r.Partition, true)
		for key, record := range records {
			if record.Version.Kind == kindTombstone && bugRepairSkipsTombstones.active() {
				continue
			}
			if compared(record.Version) && r.Leaves&(1<<leafOf(key)) != 0 {
				record.Value = nil
				reply.Records = append(reply.Records, record)
				bytes += record.size()
			}
		}
		if reply.Done++; bytes >= maxPageBytes {
			break
		}
	}
	return reply
}

// fetchRecords returns the records of as many of the requested keys as fit into a message.
func (n *node) fetchRecords(request Request) Reply {
	var reply Reply
	bytes := 0
	for _, key := range request.Keys {
		if record := n.engine.peek(key); compared(record.Version) {
			reply.Records = append(reply.Records, record)
			bytes += record.size()
		}
		if reply.Done++; bytes >= maxPageBytes {
			break
		}
	}
	if err := n.checkEpoch(request); err != nil {
		return refusal(err)
	}
	return reply
}
