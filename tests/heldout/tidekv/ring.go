package main

import (
	"cmp"
	"fmt"
	"slices"
)

const (
	replicas      = 3
	quorum        = replicas/2 + 1
	partitionBits = 6
	partitions    = 1 << partitionBits
	tokensPerNode = 32
)

// partitionOf returns the arc of the hash ring that contains a key. All arcs have the same size.
func partitionOf(key string) int { return int(hashString(key) >> (64 - partitionBits)) }

func validPartition(p int) bool { return p >= 0 && p < partitions }

// Ring lists the members. Members are only appended, one at a time, so all rings of a cluster
// form one sequence.
type Ring struct {
	Members []string
	// Joining is true while the last member copies its data.
	Joining bool
}

// epoch returns the position of the ring in the sequence. A node without a ring has epoch 0.
func (r Ring) epoch() int {
	if r.Joining {
		return 2*len(r.Members) - 1
	}
	return 2 * len(r.Members)
}

// joiner returns the joining member, or an empty string.
func (r Ring) joiner() string {
	if !r.Joining {
		return ""
	}
	return r.Members[len(r.Members)-1]
}

func (r Ring) others(self string) []string {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m string) bool { return m == self })
}

// placement holds the replicas of one partition.
type placement struct {
	// current are the owners without the joining member, and next are the owners with it.
	current, next []string
	// all is the union of current and next.
	all []string
}

// satisfied reports whether the nodes include enough owners. During a join, an operation needs
// enough of the current owners and enough of the next owners. It then overlaps with the operations
// of coordinators that have the previous or the following ring.
func (p *placement) satisfied(nodes []string, needed int) bool {
	return countCommon(nodes, p.current) >= needed && countCommon(nodes, p.next) >= needed
}

func countCommon(nodes, owners []string) int {
	count := 0
	for _, owner := range owners {
		if slices.Contains(nodes, owner) {
			count++
		}
	}
	return count
}

// view is a ring with the placement of every partition. It is immutable.
type view struct {
	Ring
	placements [partitions]placement
}

func newView(ring Ring) *view {
	v := &view{Ring: ring}
	next := assignOwners(ring.Members)
	current := next
	if ring.Joining {
		current = assignOwners(ring.Members[:len(ring.Members)-1])
	}
	for p := range v.placements {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(current[p], next[p]))))
		v.placements[p] = placement{current[p], next[p], all}
	}
	return v
}

func (v *view) placementOf(key string) *placement { return &v.placements[partitionOf(key)] }

// owns reports whether a node is a current owner of a partition.
func (v *view) owns(node string, p int) bool {
	return slices.Contains(v.placements[p].current, node)
}

// assignOwners gives each partition to the first distinct members whose tokens follow its start.
// A new member therefore displaces at most one owner of a partition.
func assignOwners(members []string) (owners [partitions][]string) {
	type token struct {
		position uint64
		member   string
	}
	var tokens []token
	for _, member := range members {
		for i := range tokensPerNode {
			tokens = append(tokens, token{hashString(fmt.Sprintf("%s/%d", member, i)), member})
		}
	}
	slices.SortFunc(tokens, func(a, b token) int {
		return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.member, b.member))
	})
	for p := range owners {
		start := uint64(p) << (64 - partitionBits)
		i, _ := slices.BinarySearchFunc(tokens, start, func(t token, position uint64) int {
			return cmp.Compare(t.position, position)
		})
		for ; len(owners[p]) < min(replicas, len(members)); i++ {
			if member := tokens[i%len(tokens)].member; !slices.Contains(owners[p], member) {
				owners[p] = append(owners[p], member)
			}
		}
	}
	return owners
}
