package main

// Op is the type of a request.
type Op uint8

const (
	// Requests of clients and operators.
	opGet Op = iota + 1
	opPut
	opDelete
	opGetLocal
	opStatus
	opCommand

	// Requests of coordinators.
	opRead
	opWrite
	opHints

	// Membership and streaming.
	opPing
	opAdmit
	opStream

	// Anti-entropy and tombstone collection.
	opTrees
	opVersions
	opFetch
	opSeal
	opRelease
)

// Request is a message to a node. Each Op uses only some of the fields.
type Request struct {
	// Stream matches the reply to the request. It is unique among a connection's open requests.
	Stream uint32
	Op     Op
	// Epoch is the epoch of the sender's ring, and Ring is that ring during a join.
	Epoch int
	Ring  *Ring

	Key   string
	Value []byte
	// Needed is the number of replicas that must answer a client's operation.
	Needed int
	// Name is a maintenance command, or the address of a node that asks to join.
	Name string

	Records []Record
	Keys    []string
	Ranges  []Range
	Limit   int
}

// Range selects a partition, or some leaves of its Merkle tree.
type Range struct {
	Partition int
	Root      uint64
	Leaves    uint64
}

// Reply is the answer to a Request.
type Reply struct {
	Stream uint32
	// Error is empty after a success.
	Error string
	// NoEffect is true if a failed operation of a client has not changed any replica.
	NoEffect bool
	// Epoch is the epoch of the node's ring, and Ring is that ring if the request's was older.
	Epoch int
	Ring  *Ring

	Version    Version
	Value      []byte
	Horizon    uint64
	NotReplica bool
	Serving    bool

	Records []Record
	Trees   []Tree
	// Done counts the ranges or keys of the request that the reply covers completely.
	Done int
	// Cursor is the last key that the reply has of the first incomplete range.
	Cursor string
	Counts map[string]int
}

// remoteError is an error that another node reported, as opposed to a network error.
type remoteError string

func (e remoteError) Error() string { return string(e) }

func (r *Reply) err() error {
	if r.Error == "" {
		return nil
	}
	return remoteError(r.Error)
}

// failure reports an error after which the request may have had an effect.
func failure(err error) Reply {
	if err == nil {
		return Reply{}
	}
	return Reply{Error: err.Error()}
}

// refusal reports an error after which the request has had no effect.
func refusal(err error) Reply { return Reply{Error: err.Error(), NoEffect: true} }

// maxPageBytes is the size at which a bulk message stops taking further records.
const maxPageBytes = 128 << 10

// firstPage returns the number of leading records that fit into one bulk message.
func firstPage(records []Record) int {
	bytes := 0
	for i, r := range records {
		if bytes += r.size(); bytes >= maxPageBytes {
			return i + 1
		}
	}
	return len(records)
}
