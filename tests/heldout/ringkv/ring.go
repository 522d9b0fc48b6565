package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

const (
	replication    = 3
	partitionCount = 128
	partitionWidth = math.MaxUint64/partitionCount + 1
)

// A Ring is one version of the membership. The ring with the greater epoch wins.
type Ring struct {
	Epoch   int64
	Vnodes  int
	Members []string // The first member admits new nodes.
	Joining string   // At most one node joins at a time.
}

// nodes returns the members and the joining node.
func (r Ring) nodes() []string {
	if r.Joining == "" {
		return slices.Clone(r.Members)
	}
	return append(slices.Clone(r.Members), r.Joining)
}

func (r Ring) peersOf(self string) []string {
	return slices.DeleteFunc(r.nodes(), func(node string) bool { return node == self })
}

func partitionOf(key string) int {
	return int(hashString(key) / partitionWidth)
}

// A View is a ring with the replicas of each partition. It is immutable.
type View struct {
	Ring
	current [partitionCount][]string
	future  [partitionCount][]string // The replicas once the joining node is a member.
}

func newView(ring Ring) *View {
	return &View{
		Ring:    ring,
		current: place(ring.Members, ring.Vnodes, math.MaxInt),
		future:  place(ring.nodes(), ring.Vnodes, math.MaxInt),
	}
}

// place assigns each partition to the first distinct nodes whose tokens follow its start. It
// considers at most reach tokens for each partition.
func place(nodes []string, vnodes, reach int) (replicas [partitionCount][]string) {
	type token struct {
		position uint64
		node     string
	}
	var tokens []token
	for _, node := range nodes {
		for i := range vnodes {
			tokens = append(tokens, token{hashString(fmt.Sprint(node, "#", i)), node})
		}
	}
	slices.SortFunc(tokens, func(a, b token) int { return cmp.Compare(a.position, b.position) })
	for p := range replicas {
		first, _ := slices.BinarySearchFunc(tokens, uint64(p)*partitionWidth,
			func(t token, start uint64) int { return cmp.Compare(t.position, start) })
		for i := 0; i < min(len(tokens), reach) && len(replicas[p]) < replication; i++ {
			if node := tokens[(first+i)%len(tokens)].node; !slices.Contains(replicas[p], node) {
				replicas[p] = append(replicas[p], node)
			}
		}
	}
	return replicas
}

// stores reports whether the node is a current or future replica of the partition.
func (v *View) stores(node string, partition int) bool {
	return slices.Contains(v.current[partition], node) || slices.Contains(v.future[partition], node)
}

// shared returns the partitions that both nodes store, in ascending order.
func (v *View) shared(a, b string) []int {
	var partitions []int
	for p := range partitionCount {
		if v.stores(a, p) && v.stores(b, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// firstReplicaExcept returns the first current replica of the partition other than the node.
func (v *View) firstReplicaExcept(node string, partition int) string {
	replicas := v.current[partition]
	if replicas[0] == node {
		return replicas[1]
	}
	return replicas[0]
}

// A Quorum lists replica sets. An operation needs a majority of each set.
type Quorum [][]string

// quorum returns the quorum of a key. During a join, it spans the old and the new replicas, so it
// intersects the quorums of both the previous and the next ring.
func (v *View) quorum(key string) Quorum {
	p := partitionOf(key)
	return Quorum{v.current[p], v.future[p]}
}

func (q Quorum) nodes() []string {
	nodes := slices.Concat(q...)
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (q Quorum) metBy(nodes map[string]bool) bool {
	for _, replicas := range q {
		count := 0
		for _, replica := range replicas {
			if nodes[replica] {
				count++
			}
		}
		if count <= len(replicas)/2 {
			return false
		}
	}
	return true
}

// metByCount reports whether the nodes are as many as a majority of one replica set.
func (q Quorum) metByCount(nodes map[string]bool) bool {
	counted := slices.DeleteFunc(q.nodes(), func(node string) bool { return !nodes[node] })
	return len(counted) > replication/2
}
