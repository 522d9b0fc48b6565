package main

import (
	"cmp"
	"hash/fnv"
	"sync"
	"time"
)

// A Version orders the writes of one key. The zero Version means that the key is absent.
type Version struct {
	Time   int64  // Microseconds on the coordinator's wall clock.
	Origin uint64 // The hash of the coordinator's address, which breaks ties.
}

func (v Version) after(other Version) bool {
	return cmp.Or(cmp.Compare(v.Time, other.Time), cmp.Compare(v.Origin, other.Origin)) > 0
}

// An Entry is one version of a key: a value, or the tombstone of a delete.
type Entry struct {
	Key     string
	Value   []byte
	Deleted bool
	Version Version
}

// size returns the length of the entry's record on disk.
func (e Entry) size() int {
	return recordHeader + entryHeader + len(e.Key) + len(e.Value)
}

// digest identifies the key and the version. A version determines its value.
func (e Entry) digest() uint64 {
	return mix(mix(hashString(e.Key)^uint64(e.Version.Time)) ^ e.Version.Origin)
}

// A Clock issues the increasing versions of one coordinator.
type Clock struct {
	origin uint64
	mu     sync.Mutex
	last   int64
}

func (c *Clock) next() Version {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.last+1, time.Now().UnixMicro())
	if bug == bugVersionTies {
		return Version{Time: c.last / 1000 * 1000}
	}
	return Version{Time: c.last, Origin: c.origin}
}

func hashString(s string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(s))
	return mix(h.Sum64())
}

// mix is the finalizer of SplitMix64. It spreads similar inputs over all 64 bits.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
