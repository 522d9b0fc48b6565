package main

// leavesPerTree is the number of leaves in the Merkle tree of one partition.
const leavesPerTree = 32

// Tree is the Merkle tree of one partition. A leaf is the XOR of the hashes of its records, so
// the engine can update it with every write.
type Tree struct {
	Partition int
	Leaves    [leavesPerTree]uint64
}

func leafOf(key string) int { return int(hashString(key) % leavesPerTree) }

// compared reports whether anti-entropy considers a version. Replicas purge released tombstones
// at different times, so a released tombstone counts as an absent key.
func compared(v Version) bool { return v.Kind == kindValue || v.Kind == kindTombstone }

// toggle adds a record to the tree, or removes a record that the tree contains.
func (t *Tree) toggle(r Record) {
	if v := r.Version; compared(v) {
		hash := mix(mix(hashString(r.Key)^v.Timestamp) ^ v.Digest + uint64(v.Kind))
		t.Leaves[leafOf(r.Key)] ^= hash
	}
}

func (t *Tree) root() uint64 {
	var root uint64
	for _, leaf := range t.Leaves {
		root = mix(root + leaf + 1)
	}
	return root
}

// differences returns a bit for each leaf in which two trees differ.
func (t *Tree) differences(other *Tree) uint64 {
	var mask uint64
	for i, leaf := range t.Leaves {
		if leaf != other.Leaves[i] {
			mask |= 1 << i
		}
	}
	return mask
}
