package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

var (
	errUnavailable = errors.New("too few replicas answered")
	errTimeout     = errors.New("the operation timed out")
	errRingChanged = errors.New("the ring has changed")
)

// operation is one read, write or delete of a client.
//
// Every operation has two rounds, as in the register of Attiya, Bar-Noy and Dolev. The first
// round finds the newest version in a quorum. The second round stores a record in a quorum: a
// newer record for a write, or the record that a read is about to return.
type operation struct {
	node   *node
	key    string
	needed int
	// No operation succeeds after its deadline. Joins and refills rely on that.
	deadline time.Time
	view     *view
}

// answer is the result of a request to one replica.
type answer struct {
	from  string
	reply Reply
	err   error
}

func (n *node) coordinate(request Request) Reply {
	switch {
	case request.Key == "" || len(request.Key) > maxKeyBytes:
		return refusal(fmt.Errorf("a key must have 1 to %d bytes", maxKeyBytes))
	case len(request.Value) > maxValueBytes:
		return refusal(fmt.Errorf("a value can have at most %d bytes", maxValueBytes))
	case request.Needed < quorum || request.Needed > replicas:
		return refusal(errors.New("invalid consistency level"))
	}
	op := &operation{
		node:     n,
		key:      request.Key,
		needed:   request.Needed,
		deadline: time.Now().Add(n.cfg.requestTimeout),
	}
	answers, err := op.query()
	for errors.Is(err, errRingChanged) {
		answers, err = op.query()
	}
	switch {
	case err != nil:
		return refusal(err)
	case request.Op == opGet:
		return op.read(answers)
	case request.Op == opPut:
		return op.write(answers, kindValue, request.Value)
	default:
		return op.write(answers, kindTombstone, nil)
	}
}

// send starts one request for each target. The requests continue after the operation has its
// quorum. If failed is not nil, send calls it for every target that does not succeed.
func (op *operation) send(targets []string, request Request, failed func(string)) <-chan answer {
	answers := make(chan answer, len(targets))
	v := op.view
	for _, target := range targets {
		go func() {
			ctx, cancel := context.WithDeadline(context.Background(), op.deadline)
			defer cancel()
			reply, err := op.node.call(ctx, v, target, request)
			answers <- answer{target, reply, err}
			if err != nil && failed != nil {
				failed(target)
			}
		}()
	}
	return answers
}

// await passes at most count answers to enough, until enough returns true.
func (op *operation) await(answers <-chan answer, count int, enough func(answer) bool) error {
	timer := time.NewTimer(time.Until(op.deadline))
	defer timer.Stop()
	for range count {
		select {
		case a := <-answers:
			if !time.Now().Before(op.deadline) {
				return errTimeout
			}
			if a.err == nil && enough(a) {
				return nil
			}
		case <-timer.C:
			return errTimeout
		}
	}
	return errUnavailable
}

// query is the first round. It returns the records of a quorum.
func (op *operation) query() ([]answer, error) {
	op.view = op.node.view()
	place := op.view.placementOf(op.key)
	var answers []answer
	var nodes []string
	outdated := false
	results := op.send(place.all, Request{Op: opRead, Key: op.key}, nil)
	err := op.await(results, len(place.all), func(a answer) bool {
		outdated = a.reply.Epoch > op.view.epoch()
		answers, nodes = append(answers, a), append(nodes, a.from)
		return outdated || place.satisfied(nodes, op.needed)
	})
	if err == nil && outdated {
		return nil, errRingChanged
	}
	return answers, err
}

// write is the second round of a write or a delete.
func (op *operation) write(answers []answer, kind Kind, value []byte) Reply {
	var seen uint64
	for _, a := range answers {
		// The horizon stands for a tombstone that this replica has purged, but another has not.
		seen = max(seen, a.reply.Version.Timestamp, a.reply.Horizon)
	}
	record := newRecord(op.key, op.node.clock.after(seen), kind, value)
	place := op.view.placementOf(op.key)
	request := Request{Op: opWrite, Records: []Record{record}}
	results := op.send(place.all, request, func(target string) {
		if target != op.node.self {
			op.node.hints.add(target, record)
		}
	})
	var holders []string
	return failure(op.await(results, len(place.all), func(a answer) bool {
		holders = append(holders, a.from)
		if bugPendingReplicaCounts.active() {
			return len(holders) >= op.needed
		}
		return place.satisfied(holders, op.needed)
	}))
}

// read is the second round of a read. Unless a quorum already has the newest record, it repairs
// the other replicas first, so that no later read can return an older record.
func (op *operation) read(answers []answer) Reply {
	newest := Record{Key: op.key}
	var holders []string
	for _, a := range answers {
		if a.reply.Version.newerThan(newest.Version) {
			newest.Version, newest.Value, holders = a.reply.Version, a.reply.Value, nil
		}
		if a.reply.Version == newest.Version {
			holders = append(holders, a.from)
		}
	}
	result := Reply{Version: newest.Version, Value: newest.Value}
	place := op.view.placementOf(op.key)
	if newest.Version.Kind == kindReleased || place.satisfied(holders, op.needed) {
		return result
	}

	targets := slices.DeleteFunc(slices.Clone(place.all), func(node string) bool {
		return slices.Contains(holders, node)
	})
	results := op.send(targets, Request{Op: opWrite, Records: []Record{newest}}, nil)
	if bugReadRepairNotAwaited.active() {
		return result
	}
	err := op.await(results, len(targets), func(a answer) bool {
		holders = append(holders, a.from)
		return place.satisfied(holders, op.needed)
	})
	if err != nil {
		return refusal(fmt.Errorf("read repair failed: %w", err))
	}
	return result
}
