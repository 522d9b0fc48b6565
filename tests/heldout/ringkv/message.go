package main

import "errors"

// An Op names the operation of a request.
type Op string

// Operations that clients send.
const (
	opGet      Op = "get"
	opPut      Op = "put"
	opGetLocal Op = "get-local"
	opStatus   Op = "status"
)

// Operations that nodes send to each other.
const (
	opRead        Op = "read"
	opWrite       Op = "write"
	opHandoff     Op = "handoff"
	opGossip      Op = "gossip"
	opAdmit       Op = "admit"
	opDigests     Op = "digests"
	opPage        Op = "page"
	opCleanupNode Op = "cleanup-node"
)

// Operations that an operator sends.
const (
	opCompact    Op = "compact"
	opRepair     Op = "repair"
	opCleanup    Op = "cleanup"
	opFlushHints Op = "flush-hints"
)

// A Request is a message to a node. Each operation uses some of the fields.
type Request struct {
	ID      uint64
	Op      Op
	From    string
	Ring    Ring // The ring under which the sender made the request.
	Entry   Entry
	Entries []Entry
	Scan    Scan
}

// A Response answers the request with the same ID.
type Response struct {
	ID         uint64
	Error      string
	Refused    bool // The failed request had no effect.
	Ring       Ring
	Entry      Entry
	NotReplica bool
	Page       Page
	Digests    map[int]uint64
	Status     Status
}

// Status reports the state and the pending work of a node.
type Status struct {
	Filled    bool
	Keys      int
	Hints     int
	Transfers int
}

// A refusal is the error of a request that had no effect and never will.
type refusal string

func (r refusal) Error() string { return string(r) }

const (
	errNotSent     refusal = "not-sent"
	errNotFilled   refusal = "the node is still copying its data"
	errOverloaded  refusal = "too many requests"
	errUnavailable refusal = "too few replicas are available"
)

var (
	errRingChanged = errors.New("the ring has changed")
	errNoQuorum    = errors.New("too few replicas answered")
)

func isRefusal(err error) bool {
	_, ok := errors.AsType[refusal](err)
	return ok
}

func (r *Response) setError(err error) {
	if err != nil {
		r.Error, r.Refused = err.Error(), isRefusal(err)
	}
}

func (r *Response) err() error {
	switch {
	case r.Error == "":
		return nil
	case r.Refused:
		return refusal(r.Error)
	default:
		return errors.New(r.Error)
	}
}
