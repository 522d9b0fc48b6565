//! Finds a total order that satisfies a set of constraints, or a short cycle if there is none.
//!
//! The constraints are given as *families*. Each member of a family is a node with two numbers,
//! `enter` and `exit`. Within a family, node `a` must precede another node `b` if and only if
//! `a.enter < b.exit`. For example, let `enter` be the time at which an operation completed and
//! `exit` the time at which it started. The family then orders each operation before all operations
//! that started after it completed.
//!
//! A family of n members represents up to n*n edges, which are never expanded. Topological sorting
//! and breadth-first search both work on the members sorted by `enter` and by `exit`. They take O(m
//! log m) time, where m is the total number of members.
//!
//! The topological sort *removes* one node at a time. A member is *free* once no remaining member
//! of its family must precede it. A node can be removed when it is free in all of its families.

/// An `enter` value with which a member precedes no other.
pub const NEVER_ENTERS: u64 = u64::MAX;
/// An `exit` value with which a member follows no other.
pub const NEVER_EXITS: u64 = 0;

/// The maximum number of nodes from which a shorter cycle is searched for.
const STARTS_MAX: usize = 32;

/// A node's place in a family.
#[derive(Clone, Copy, Debug)]
pub struct Member {
    /// The node. It may appear only once per family.
    pub node: u32,
    /// The node precedes members whose `exit` is greater than this.
    pub enter: u64,
    /// The node follows members whose `enter` is less than this.
    pub exit: u64,
}

/// The constraint that `from` precedes `to`, and the family that imposes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge {
    /// The element that comes first.
    pub from: u32,
    /// The element that comes second.
    pub to: u32,
    /// The number of the family of constraints to which the edge belongs.
    pub family: u32,
}

/// Returns a short cycle, or `None` if some order satisfies all families. The function first finds
/// any cycle. It then looks for shorter cycles through the nodes in `hints` and through the nodes
/// of that cycle, up to a limit. The edges are in order, and the last leads back to the first.
pub fn find_cycle(nodes: usize, families: &[Vec<Member>], hints: &[u32]) -> Option<Vec<Edge>> {
    let mut order = Order::new(nodes, families);
    order.remove_all_free();
    let cycle = order.any_cycle()?;
    let mut shortest = cycle.clone();
    let starts = hints.iter().copied().chain(cycle.iter().map(|edge| edge.from));
    for start in starts.take(STARTS_MAX) {
        if shortest.len() == 2 {
            break;
        }
        if let Some(shorter) = order.shortest_through(start, shortest.len() - 1) {
            shortest = shorter;
        }
    }
    Some(shortest)
}

/// Returns an order that satisfies all families, if there is one. Ties go to the node with the
/// lowest value in `first`.
pub fn some_order(nodes: usize, families: &[Vec<Member>], first: &[u64]) -> Option<Vec<u32>> {
    let mut order = Order::new(nodes, families);
    let mut waiting: std::collections::BTreeSet<(u64, u32)> = (0..nodes as u32)
        .filter(|node| order.blockers[*node as usize] == 0)
        .map(|node| (first[node as usize], node))
        .collect();
    let mut free = Vec::new();
    for family in 0..order.families.len() {
        order.free_members(family, &mut free);
    }
    let mut placed = Vec::with_capacity(nodes);
    loop {
        waiting.extend(free.drain(..).map(|node| (first[node as usize], node)));
        let Some((_, node)) = waiting.pop_first() else { break };
        placed.push(node);
        order.removed[node as usize] = true;
        for at in 0..order.memberships[node as usize].len() {
            let family = order.memberships[node as usize][at].family;
            order.free_members(family as usize, &mut free);
        }
    }
    (placed.len() == nodes).then_some(placed)
}

/// A reference to one of a node's entries in the families.
#[derive(Clone, Copy, Debug)]
struct Membership {
    family: u32,
    /// Position in the family's members.
    position: u32,
}

/// A family, with its progress in the topological sort.
#[derive(Debug)]
struct Thresholds<'f> {
    members: &'f [Member],
    /// The positions of the members, sorted by `enter`.
    by_enter: Vec<u32>,
    /// The positions of the members, sorted by `exit`.
    by_exit: Vec<u32>,
    /// Whether each member is free.
    free: Vec<bool>,
    /// Position in `by_enter` of the first remaining member, and of the second.
    first: usize,
    second: usize,
    /// The number of members at the start of `by_exit` that are known to be free.
    freed: usize,
}

/// The state of a topological sort.
struct Order<'f> {
    families: Vec<Thresholds<'f>>,
    /// For each node, its entries in the families.
    memberships: Vec<Vec<Membership>>,
    /// For each node, the number of families in which it still has a predecessor.
    blockers: Vec<u32>,
    removed: Vec<bool>,
}

impl<'f> Order<'f> {
    fn new(nodes: usize, families: &'f [Vec<Member>]) -> Order<'f> {
        let mut memberships = vec![Vec::new(); nodes];
        for (family, members) in families.iter().enumerate() {
            for (position, member) in members.iter().enumerate() {
                let membership = Membership { family: family as u32, position: position as u32 };
                memberships[member.node as usize].push(membership);
            }
        }
        let blockers = memberships.iter().map(|of_node| of_node.len() as u32).collect();
        let families = families
            .iter()
            .map(|members| {
                let mut by_enter: Vec<u32> = (0..members.len() as u32).collect();
                let mut by_exit = by_enter.clone();
                by_enter.sort_by_cached_key(|position| (members[*position as usize].enter, u64::from(*position)));
                by_exit.sort_by_cached_key(|position| (members[*position as usize].exit, u64::from(*position)));
                let free = vec![false; members.len()];
                Thresholds { members, by_enter, by_exit, free, first: 0, second: 1, freed: 0 }
            })
            .collect();
        Order { families, memberships, blockers, removed: vec![false; nodes] }
    }

    /// Removes nodes without predecessors until none are left or every remaining node has one.
    fn remove_all_free(&mut self) {
        let mut free: Vec<u32> =
            (0..self.blockers.len() as u32).filter(|node| self.blockers[*node as usize] == 0).collect();
        for family in 0..self.families.len() {
            self.free_members(family, &mut free);
        }
        while let Some(node) = free.pop() {
            self.removed[node as usize] = true;
            for at in 0..self.memberships[node as usize].len() {
                let family = self.memberships[node as usize][at].family;
                self.free_members(family as usize, &mut free);
            }
        }
    }

    /// Frees every member of the family that no other remaining member comes before.
    fn free_members(&mut self, family: usize, free_nodes: &mut Vec<u32>) {
        let Thresholds { members, by_enter, by_exit, free, first, second, freed } = &mut self.families[family];
        let is_removed = |at: usize| self.removed[members[by_enter[at] as usize].node as usize];
        while *first < members.len() && is_removed(*first) {
            *first += 1;
        }
        *second = (*second).max(*first + 1);
        while *second < members.len() && is_removed(*second) {
            *second += 1;
        }
        if *first >= members.len() {
            return;
        }

        let mut release = |position: u32| {
            if !std::mem::replace(&mut free[position as usize], true) {
                let node = members[position as usize].node;
                self.blockers[node as usize] -= 1;
                if self.blockers[node as usize] == 0 {
                    free_nodes.push(node);
                }
            }
        };

        let lowest = by_enter[*first];
        let enter_min = members[lowest as usize].enter;
        while *freed < members.len() && members[by_exit[*freed] as usize].exit <= enter_min {
            release(by_exit[*freed]);
            *freed += 1;
        }

        // A member does not precede itself, so compare the lowest member with the second lowest.
        let enter_second = by_enter.get(*second).map_or(u64::MAX, |position| members[*position as usize].enter);
        if members[lowest as usize].exit <= enter_second {
            release(lowest);
        }
    }

    /// Finds a cycle among the remaining nodes by following predecessors.
    fn any_cycle(&self) -> Option<Vec<Edge>> {
        let start = self.removed.iter().position(|removed| !removed)? as u32;
        let mut step_of = vec![u32::MAX; self.removed.len()];
        let mut path: Vec<Edge> = Vec::new();
        let mut node = start;
        loop {
            if step_of[node as usize] != u32::MAX {
                let mut cycle = path.split_off(step_of[node as usize] as usize);
                cycle.reverse();
                return Some(cycle);
            }
            step_of[node as usize] = path.len() as u32;
            let edge = self.predecessor_edge(node);
            node = edge.from;
            path.push(edge);
        }
    }

    /// Returns an edge from a remaining predecessor of this remaining node.
    fn predecessor_edge(&self, node: u32) -> Edge {
        for membership in &self.memberships[node as usize] {
            let family = &self.families[membership.family as usize];
            let first = family.by_enter[family.first];
            let before = if first == membership.position { family.by_enter.get(family.second) } else { Some(&first) };
            if let Some(before) = before.map(|position| family.members[*position as usize])
                && before.enter < family.members[membership.position as usize].exit
            {
                return Edge { from: before.node, to: node, family: membership.family };
            }
        }
        panic!("a node that could not be removed has no predecessor");
    }

    /// The shortest cycle through `start` of at most `length_max` edges.
    fn shortest_through(&self, start: u32, length_max: usize) -> Option<Vec<Edge>> {
        let mut reached_by: Vec<Option<Edge>> = vec![None; self.removed.len()];
        // For each family, the number of members at the start of `by_exit` that are not yet
        // reached.
        let mut unexpanded: Vec<usize> = self.families.iter().map(|family| family.members.len()).collect();
        let mut exit_of_start = vec![NEVER_EXITS; self.families.len()];
        for membership in &self.memberships[start as usize] {
            let family = membership.family as usize;
            exit_of_start[family] = self.families[family].members[membership.position as usize].exit;
        }

        let mut layer = vec![start];
        for _ in 0..length_max {
            let mut next = Vec::new();
            for node in layer {
                for membership in &self.memberships[node as usize] {
                    let number = membership.family as usize;
                    let family = &self.families[number];
                    let enter = family.members[membership.position as usize].enter;
                    if node != start && enter < exit_of_start[number] {
                        let mut cycle = vec![Edge { from: node, to: start, family: membership.family }];
                        while cycle[cycle.len() - 1].from != start {
                            let from = cycle[cycle.len() - 1].from;
                            cycle.push(reached_by[from as usize].expect("a node is reached before it is left"));
                        }
                        cycle.reverse();
                        return Some(cycle);
                    }

                    // Members above the lowest threshold used so far have been reached already.
                    while unexpanded[number] > 0 {
                        let member = family.members[family.by_exit[unexpanded[number] - 1] as usize];
                        if member.exit <= enter {
                            break;
                        }
                        unexpanded[number] -= 1;
                        let reached = &mut reached_by[member.node as usize];
                        if member.node != start && reached.is_none() && !self.removed[member.node as usize] {
                            *reached = Some(Edge { from: node, to: member.node, family: membership.family });
                            next.push(member.node);
                        }
                    }
                }
            }
            layer = next;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Computes the length of the shortest cycle by brute force.
    fn shortest_by_brute_force(nodes: usize, families: &[Vec<Member>]) -> Option<usize> {
        let mut edges = vec![vec![false; nodes]; nodes];
        for members in families {
            for a in members {
                for b in members {
                    edges[a.node as usize][b.node as usize] |= a.node != b.node && a.enter < b.exit;
                }
            }
        }
        let mut walks = edges.clone();
        for length in 1..=nodes {
            if (0..nodes).any(|node| walks[node][node]) {
                return Some(length);
            }
            walks = (0..nodes)
                .map(|a| (0..nodes).map(|c| (0..nodes).any(|b| walks[a][b] && edges[b][c])).collect())
                .collect();
        }
        None
    }

    fn families(nodes: u32) -> impl Strategy<Value = Vec<Vec<Member>>> {
        let place = proptest::option::weighted(0.6, (0..6_u64, 0..6_u64));
        let family = proptest::collection::vec(place, nodes as usize).prop_map(|places| {
            let members = places.into_iter().enumerate();
            let members = members.filter_map(|(node, place)| place.map(|(enter, exit)| (node as u32, enter, exit)));
            members
                .map(|(node, enter, exit)| Member {
                    node,
                    enter: if enter == 5 { NEVER_ENTERS } else { enter },
                    exit: exit.saturating_sub(2),
                })
                .collect()
        });
        proptest::collection::vec(family, 0..4)
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: hearsay_soak::cases(20_000), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn finds_a_cycle_exactly_when_there_is_one_and_a_shortest(families in families(6)) {
            let all: Vec<u32> = (0..6).collect();
            let found = find_cycle(6, &families, &all);
            prop_assert_eq!(found.as_ref().map(Vec::len), shortest_by_brute_force(6, &families));
            for (at, edge) in found.iter().flatten().enumerate() {
                let cycle = found.as_ref().unwrap();
                prop_assert_eq!(edge.to, cycle[(at + 1) % cycle.len()].from);
                let place = |node| families[edge.family as usize].iter().find(|member| member.node == node).unwrap();
                prop_assert!(edge.from != edge.to && place(edge.from).enter < place(edge.to).exit);
            }
        }
    }
}
