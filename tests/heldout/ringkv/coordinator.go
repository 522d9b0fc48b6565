package main

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"
)

func (n *Node) serveClient(request Request, response *Response) (err error) {
	entry := request.Entry
	if len(entry.Key) > maxKeyBytes || len(entry.Value) > maxValueBytes {
		return refusal("the key or the value is too large")
	}
	if !n.filled.Load() {
		return errNotFilled
	}
	defer n.requests.Add(-1)
	if n.requests.Add(1) > int64(n.settings.MaxRequests) {
		return errOverloaded
	}

	deadline := time.Now().Add(n.settings.RequestTimeout)
	switch request.Op {
	case opGetLocal:
		response.Entry = n.readLocal(entry.Key)
		response.NotReplica = !slices.Contains(n.view.Load().current[partitionOf(entry.Key)], n.self)
		return nil
	case opGet:
		return n.withRing(deadline, func(view *View) error {
			read := func() (Entry, error) { return n.read(view, deadline, entry.Key) }
			if bug == bugReadsCoalesced {
				response.Entry, err = n.reads.share(entry.Key, read)
			} else {
				response.Entry, err = read()
			}
			return err
		})
	default:
		entry.Version = n.clock.next()
		return n.withRing(deadline, func(view *View) error {
			return n.write(view, deadline, entry, map[string]bool{})
		})
	}
}

// withRing repeats an operation that failed while the ring changed.
func (n *Node) withRing(deadline time.Time, operation func(*View) error) error {
	for {
		view := n.view.Load()
		err := operation(view)
		if err == nil || n.view.Load() == view || time.Now().After(deadline) {
			return err
		}
	}
}

// read returns the newest entry of a quorum. It first repairs replicas until a quorum has that
// entry, so that no later read can return an older one.
func (n *Node) read(view *View, deadline time.Time, key string) (Entry, error) {
	quorum := view.quorum(key)
	request := Request{Op: opRead, Ring: view.Ring, Entry: Entry{Key: key}}
	entries, err := n.gather(quorum, deadline, request, map[string]bool{})
	if err != nil {
		return Entry{}, err
	}
	var newest Entry
	for entry := range maps.Values(entries) {
		if entry.Version.after(newest.Version) {
			newest = entry
		}
	}
	holders := map[string]bool{}
	for replica, entry := range entries {
		holders[replica] = entry.Version == newest.Version
		if bug == bugReadComparesValues {
			holders[replica] = bytes.Equal(entry.Value, newest.Value)
		}
	}
	if quorum.metBy(holders) {
		return newest, nil
	}
	err = n.write(view, deadline, newest, holders)
	if bug == bugReadRepairErrorIgnored {
		err = nil
	}
	return newest, err
}

// write stores the entry on a quorum. The holders have it already.
func (n *Node) write(view *View, deadline time.Time, entry Entry, holders map[string]bool) error {
	quorum := view.quorum(entry.Key)
	if bug == bugJoinerMissesWrites {
		quorum = quorum[:1]
	}
	_, err := n.gather(quorum, deadline, Request{Op: opWrite, Ring: view.Ring, Entry: entry}, holders)
	return err
}

// gather sends the request to the replicas that are not done, and returns their entries once a
// quorum is done. The other calls continue until the deadline. A failed write leaves a hint.
func (n *Node) gather(
	quorum Quorum, deadline time.Time, request Request, done map[string]bool,
) (map[string]Entry, error) {
	type answer struct {
		replica string
		entry   Entry
		err     error
	}
	replicas := slices.DeleteFunc(quorum.nodes(), func(node string) bool { return done[node] })
	answers := make(chan answer, len(replicas))
	for _, replica := range replicas {
		go func() {
			ctx, cancel := context.WithDeadline(context.Background(), deadline)
			defer cancel()
			response, err := n.call(ctx, &n.fast, replica, request)
			if err != nil && request.Op == opWrite && n.settings.HintedHandoff {
				stored := n.hints.add(replica, request.Entry, n.settings.HintLimit)
				if bug == bugHintCountsAsReplica && stored {
					err = nil
				}
				if bug == bugFullHintsRefuseWrite && !stored {
					err = errOverloaded
				}
			}
			if bug == bugUnfilledReadAsAbsent && err == errNotFilled {
				err = nil
			}
			answers <- answer{replica, response.Entry, err}
		}()
	}

	timeout := time.After(time.Until(deadline))
	entries := map[string]Entry{}
	met := quorum.metBy
	if bug == bugJoinQuorumTooSmall && request.Op == opWrite {
		met = quorum.metByCount
	}
	for waiting := len(replicas); !met(done); waiting-- {
		if waiting == 0 {
			if bug == bugPartialWriteRefused {
				return nil, errUnavailable
			}
			return nil, errNoQuorum
		}
		select {
		case a := <-answers:
			if a.err == nil {
				done[a.replica], entries[a.replica] = true, a.entry
			} else if bug == bugFullHintsRefuseWrite && a.err == errOverloaded {
				return nil, a.err
			} else if n.fence(request) != nil {
				return nil, errRingChanged
			}
		case <-timeout:
			return nil, errNoQuorum
		}
	}
	// A late quorum does not count. One of its replicas may have lost its disk since it answered,
	// and a refill waits only for the request timeout.
	if time.Now().After(deadline) {
		return nil, errNoQuorum
	}
	return entries, nil
}
