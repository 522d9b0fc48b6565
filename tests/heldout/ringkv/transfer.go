package main

import (
	"slices"
	"strings"
)

// A Scan is the remainder of a transfer, in the order of partitions and then keys.
type Scan struct {
	Partitions []int
	From       string // The least remaining key of the first partition.
	LiveOnly   bool   // Omit tombstones.
}

// A Page is one part of a transfer. The transfer is complete if Rest has no partitions.
type Page struct {
	Entries []Entry
	Rest    Scan
	bytes   int
}

// add appends the entry if it fits. The first entry always fits.
func (p *Page) add(entry Entry, settings *Settings) bool {
	full := len(p.Entries) >= settings.PageKeys || p.bytes+entry.size() > settings.PageBytes
	if full && len(p.Entries) > 0 {
		return false
	}
	p.Entries = append(p.Entries, entry)
	p.bytes += entry.size()
	return true
}

// page returns the next page of a scan.
func (n *Node) page(scan Scan) (page Page) {
	for ; len(scan.Partitions) > 0; scan.Partitions, scan.From = scan.Partitions[1:], "" {
		entries := slices.DeleteFunc(n.store.entries(scan.Partitions[0]), func(entry Entry) bool {
			return entry.Key < scan.From || scan.LiveOnly && entry.Deleted
		})
		slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
		for _, entry := range entries {
			tooLarge := bug == bugLargeEntryEndsTransfer && entry.size() > n.settings.PageBytes
			if !tooLarge && page.add(entry, n.settings) {
				continue
			}
			scan.From = entry.Key
			if bug == bugPageSkipsEntry && len(page.Entries) < n.settings.PageKeys {
				scan.From += "\x00"
			}
			page.Rest = scan
			return page
		}
	}
	return page
}

// pull copies the entries of a scan from a peer. It advances the scan, so that the caller can
// resume after an error. It fails if the peer has a newer ring.
func (n *Node) pull(view *View, peer string, scan *Scan) error {
	for len(scan.Partitions) > 0 {
		response, err := n.callBulk(peer, Request{Op: opPage, Ring: view.Ring, Scan: *scan})
		if err != nil {
			return err
		}
		if bug == bugLargeEntryEndsTransfer && len(response.Page.Entries) == 0 {
			break
		}
		n.store.apply(response.Page.Entries...)
		*scan = response.Page.Rest
	}
	return nil
}
