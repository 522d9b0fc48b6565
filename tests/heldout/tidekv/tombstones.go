package main

import (
	"context"
	"log"
	"slices"
	"strings"
	"time"
)

// collectTombstones releases the tombstones whose grace period has ended.
//
// A replica first seals a tombstone, which makes all three owners store it. No owner has an older
// value after that, so the replica tells them that compaction may purge the tombstone. An owner
// that is away therefore delays the collection, however long it stays away.
func (n *node) collectTombstones() {
	v := n.view()
	if v.Joining {
		return
	}
	due := n.engine.oldTombstones(func(key string, age time.Duration) bool {
		// The later owners wait longer, so usually only the first owner does the work.
		rank := slices.Index(v.placementOf(key).current, n.self)
		return rank >= 0 && age >= n.cfg.tombstoneGrace+time.Duration(rank)*2*time.Second
	})
	groups := make(map[string][]Record)
	for _, r := range due {
		owners := strings.Join(v.placementOf(r.Key).all, ",")
		groups[owners] = append(groups[owners], r)
	}
	released := 0
	for _, records := range groups {
		owners := v.placementOf(records[0].Key).all
		if slices.ContainsFunc(owners, func(owner string) bool {
			return owner != n.self && !n.health.available(owner)
		}) {
			continue
		}
		records = records[:firstPage(records)]
		if n.releaseTombstones(v, owners, records) == nil {
			released += len(records)
		}
	}
	if released > 0 {
		log.Printf("released %d tombstones", released)
	}
}

func (n *node) releaseTombstones(v *view, owners []string, tombstones []Record) error {
	// The seal has the deadline of a client's operation, so it cannot span a refill.
	ctx, cancel := context.WithTimeout(context.Background(), maxRequestTimeout)
	defer cancel()
	err := inParallel(owners, func(owner string) error {
		_, err := n.call(ctx, v, owner, Request{Op: opSeal, Records: tombstones})
		return err
	})
	if err != nil {
		return err
	}
	if expired(ctx) {
		return errTimeout
	}
	released := slices.Clone(tombstones)
	for i := range released {
		released[i].Version.Kind = kindReleased
	}
	// An owner that misses the release collects its tombstone later.
	return inParallel(owners, func(owner string) error {
		_, err := n.callBulk(v, owner, Request{Op: opRelease, Records: released})
		return err
	})
}

// seal stores tombstones, and confirms that no join had begun by then.
func (n *node) seal(request Request) error {
	if err := n.store(mutation{records: request.Records, origin: fromCoordinator}); err != nil {
		return err
	}
	return n.checkEpoch(request)
}
