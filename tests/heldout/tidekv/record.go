package main

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"sync"
	"time"
)

const (
	maxKeyBytes   = 1 << 10
	maxValueBytes = 1 << 20
)

// Kind distinguishes values from the two stages of a tombstone. The order breaks timestamp ties.
type Kind uint8

const (
	kindAbsent Kind = iota
	kindValue
	kindTombstone
	// kindReleased is a tombstone that every replica has stored. Compaction may purge it.
	kindReleased
)

// Version orders the records of one key. The zero Version stands for an absent key.
type Version struct {
	Timestamp uint64
	Kind      Kind
	Digest    uint64 // The hash of the value.
}

func (v Version) newerThan(other Version) bool {
	return cmp.Or(
		cmp.Compare(v.Timestamp, other.Timestamp),
		cmp.Compare(v.Kind, other.Kind),
		cmp.Compare(v.Digest, other.Digest),
	) > 0
}

// Record is one version of a key.
type Record struct {
	Key     string
	Version Version
	Value   []byte
}

func newRecord(key string, timestamp uint64, kind Kind, value []byte) Record {
	return Record{key, Version{timestamp, kind, hashBytes(value)}, value}
}

// size estimates the bytes that the record occupies in a file or a message.
func (r Record) size() int { return len(r.Key) + len(r.Value) + 32 }

func hashBytes(data []byte) uint64 {
	h := fnv.New64a()
	h.Write(data)
	return mix(h.Sum64())
}

func hashString(s string) uint64 { return hashBytes([]byte(s)) }

// mix spreads every input bit over all output bits, which FNV alone does poorly for short keys.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// appendRecord appends the disk encoding of a record.
func appendRecord(out []byte, r Record) []byte {
	out = binary.LittleEndian.AppendUint64(out, r.Version.Timestamp)
	out = append(out, byte(r.Version.Kind))
	out = binary.LittleEndian.AppendUint32(out, uint32(len(r.Key)))
	out = binary.LittleEndian.AppendUint32(out, uint32(len(r.Value)))
	return append(append(out, r.Key...), r.Value...)
}

var errBadRecord = errors.New("malformed record")

// decodeRecords decodes a sequence of records. The values share the memory of data.
func decodeRecords(data []byte) ([]Record, error) {
	const header = 17
	var records []Record
	for len(data) > 0 {
		if len(data) < header {
			return nil, errBadRecord
		}
		timestamp, kind := binary.LittleEndian.Uint64(data), Kind(data[8])
		keyEnd := header + int(binary.LittleEndian.Uint32(data[9:]))
		end := keyEnd + int(binary.LittleEndian.Uint32(data[13:]))
		if end > len(data) || kind == kindAbsent || kind > kindReleased {
			return nil, errBadRecord
		}
		key := string(data[header:keyEnd])
		records = append(records, newRecord(key, timestamp, kind, data[keyEnd:end:end]))
		data = data[end:]
	}
	return records, nil
}

// rows holds at most one record per key, grouped by partition.
type rows [partitions]map[string]Record

// put stores the record unless a newer record of its key is present.
func (r *rows) put(record Record) {
	p := partitionOf(record.Key)
	if r[p] == nil {
		r[p] = make(map[string]Record)
	}
	if record.Version.newerThan(r[p][record.Key].Version) {
		r[p][record.Key] = record
	}
}

// all iterates over the records in no particular order.
func (r *rows) all(yield func(Record) bool) {
	for _, partition := range r {
		for _, record := range partition {
			if !yield(record) {
				return
			}
		}
	}
}

// hybridClock issues timestamps that follow the wall clock, in microseconds, but never depend on
// it for their order.
type hybridClock struct {
	mu   sync.Mutex
	last uint64
}

// after returns a timestamp that is greater than seen and than every earlier result.
func (c *hybridClock) after(seen uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	least := seen + 1
	if bugTimestampTies.active() {
		least = seen
	}
	c.last = max(uint64(time.Now().UnixMicro()), c.last+1, least)
	return c.last
}
