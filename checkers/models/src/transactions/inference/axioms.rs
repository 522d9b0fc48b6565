//! Infers version orders for the isolation levels that can be checked in polynomial time without a
//! known version order. The *version order* of a key is the order in which its writes took effect.
//!
//! Each of these levels is defined by one rule, its *axiom*. Suppose that transaction S reads key x
//! from transaction T, and that another writer T' of x is *visible* to S. Then T' must precede T,
//! or else S would have read a stale value. The level holds exactly if there is no cycle among
//! these edges, the order within each session (the transactions of one client), and the edges from
//! each writer to its readers. The levels differ in when T' is visible:
//!
//! - Read committed: S read from T' earlier in the transaction.
//! - Read atomic: S read from T' at any point.
//! - Causal: T' precedes S through any path of session and reads-from edges.
//!
//! Known version orders of lists are added to the graph. The axioms are from Biswas and Enea, On
//! the complexity of checking transactional consistency, 2019. The running times are those of Moldt
//! et al., AWDIT, 2025: O(n^1.5) for the first two levels, and O(n * sessions) for the third.

use super::chains::{COLUMNS, Layout, pass_on};
use super::observations::{ExternalRead, INITIAL, Observed};
use crate::transactions::budget::StepBudget;
use crate::transactions::graph::Graph;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::TransactionHistory;

/// A forced order between two writers of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Inferred {
    pub(crate) key: u32,
    /// The writer that must come first.
    pub(crate) earlier: u32,
    /// The later writer. [`INITIAL`] means that the level is violated.
    pub(crate) later: u32,
    /// The transaction that saw `earlier` and read from `later`.
    pub(crate) reader: u32,
}

/// A reusable index of the writers that one transaction read from.
struct Sources {
    /// Each writer, with the position of the first read from it.
    first: Vec<(u32, u32)>,
    /// For each key, the last transaction that read it and the position of that read.
    head: Vec<(u32, u32)>,
    /// For each read, the position of the previous read of the same key.
    before: Vec<u32>,
    /// For each transaction, the last transaction that read from it.
    last_reader: Vec<u32>,
}

const NONE: u32 = u32::MAX;

impl Sources {
    fn new(history: &TransactionHistory) -> Sources {
        Sources {
            first: Vec::new(),
            head: vec![(NONE, NONE); history.key_count()],
            before: Vec::new(),
            last_reader: vec![NONE; history.transactions().len()],
        }
    }

    /// Replaces the contents of the index with the reads of the transaction `reader`.
    fn load(&mut self, reader: u32, reads: &[ExternalRead]) {
        self.first.clear();
        self.before.clear();
        for (at, read) in (0_u32..).zip(reads) {
            let head = &mut self.head[read.key as usize];
            self.before.push(if head.0 == reader { head.1 } else { NONE });
            *head = (reader, at);
            if read.from != INITIAL && std::mem::replace(&mut self.last_reader[read.from as usize], reader) != reader {
                self.first.push((read.from, at));
            }
        }
    }
}

/// Infers version orders by the axiom of read committed (if `in_order`) or read atomic, ignoring
/// sessions.
pub(crate) fn direct(history: &TransactionHistory, observed: &Observed, in_order: bool, out: &mut Vec<Inferred>) {
    let mut sources = Sources::new(history);
    for (id, _) in history.iter() {
        let reads = observed.reads.of(id.0);
        if reads.len() < 2 {
            continue;
        }

        sources.load(id.0, reads);
        for (earlier, first) in &sources.first {
            let from = if in_order { *first as usize + 1 } else { 0 };
            let writes = observed.writes.of(*earlier);
            let rest = &reads[from..];
            let mut found = |read: &ExternalRead| {
                if read.from != *earlier {
                    out.push(Inferred { key: read.key, earlier: *earlier, later: read.from, reader: id.0 });
                }
            };

            // Find the reads of keys that `earlier` wrote, by iterating over the shorter of the two
            // lists.
            if rest.len() <= 2 * writes.len() {
                rest.iter().filter(|read| writes.binary_search(&read.key).is_ok()).for_each(&mut found);
                continue;
            }
            for key in writes {
                let (reader, mut at) = sources.head[*key as usize];
                while reader == id.0 && at != NONE && at as usize >= from {
                    found(&reads[at as usize]);
                    at = sources.before[at as usize];
                }
            }
        }
    }
}

/// Infers version orders by the session rule of read atomic: the session's last writer of a key is
/// visible.
pub(crate) fn session(history: &TransactionHistory, observed: &Observed, out: &mut Vec<Inferred>) {
    let mut by_session: Vec<Vec<u32>> = vec![Vec::new(); history.session_count()];
    for (id, transaction) in history.iter().filter(|(id, _)| observed.participates[id.0 as usize]) {
        by_session[transaction.session as usize].push(id.0);
    }
    // For each key, the session and ID of the last committed writer that the loop has visited.
    let mut last = vec![(NONE, NONE); history.key_count()];
    for (session, transactions) in (0_u32..).zip(&by_session) {
        for id in transactions {
            for read in observed.reads.of(*id) {
                let (writer_session, earlier) = last[read.key as usize];
                if writer_session == session && earlier != read.from {
                    out.push(Inferred { key: read.key, earlier, later: read.from, reader: *id });
                }
            }
            if history.transactions()[*id as usize].outcome == Outcome::Ok {
                for key in observed.writes.of(*id) {
                    last[*key as usize] = (session, *id);
                }
            }
        }
    }
}

/// The version orders that `closure` reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    /// Only orders that the graph does not already imply, which are the ones that can close a
    /// cycle.
    New,
    /// All orders, including those between a writer and the writers that precede it.
    Writers,
}

/// Infers version orders by the causal axiom, where visibility is reachability in `before` along
/// the edges in `mask`. These edges must be acyclic. Returns false if it stopped early, at `max`
/// results or at the step limit.
#[expect(clippy::too_many_arguments, reason = "what it may cost is said by the caller")]
pub(crate) fn closure(
    history: &TransactionHistory,
    observed: &Observed,
    before: &Graph,
    mask: u8,
    extent: Extent,
    max: usize,
    out: &mut Vec<Inferred>,
    step_budget: &mut StepBudget<'_>,
) -> bool {
    let order = topological_order(before, mask);
    // Each node gets a vector clock, which counts the visible transactions of each chain. One pass
    // computes the entries for one block of `COLUMNS` chains.
    let mut layout = Layout::of_sessions(history, observed);
    layout.join_chains(before, mask, &order);
    let chains = Chains::new(history, observed, layout);
    let mut clocks = vec![[0_u32; COLUMNS]; before.nodes() as usize];
    for block in 0..chains.count.div_ceil(COLUMNS as u32) {
        clocks.fill([0; COLUMNS]);
        if !step_budget.spend(order.len() as u64 * COLUMNS as u64) {
            return false;
        }

        for node in &order {
            let mut clock = clocks[*node as usize];
            if let Some((chain, position)) = chains.positions.get(*node as usize)
                && chain / COLUMNS as u32 == block
            {
                let column = &mut clock[*chain as usize % COLUMNS];
                *column = (*column).max(position + 1);
            }
            pass_on(clock, *node, before, mask, &mut clocks);
        }

        for (id, _) in history.iter() {
            let clock = &clocks[id.0 as usize];
            for read in observed.reads.of(id.0) {
                let later = if read.from == INITIAL { None } else { Some(&clocks[read.from as usize]) };
                for group in chains.groups(read.key, block) {
                    // Find the last writer of the key in this chain that is visible to the reader.
                    let column = group.chain as usize % COLUMNS;
                    let seen = clock[column];
                    let implied = later.map_or(0, |later| later[column]);
                    if extent == Extent::New && seen <= implied {
                        continue;
                    }
                    let Some(last) = chains.last(group, seen) else { continue };
                    let is_implied = extent == Extent::New && last.position < implied;
                    if last.transaction == read.from || is_implied {
                        continue;
                    }
                    if out.len() >= max {
                        return false;
                    }
                    out.push(Inferred { key: read.key, earlier: last.transaction, later: read.from, reader: id.0 });
                }
            }

            if extent == Extent::New {
                continue;
            }
            // For `Extent::Writers`, also order this transaction after the visible writers of its
            // own keys.
            let own = chains.positions[id.0 as usize];
            for key in observed.writes.of(id.0) {
                for group in chains.groups(*key, block) {
                    let seen = if own.0 == group.chain { own.1 } else { clock[group.chain as usize % COLUMNS] };
                    let Some(last) = chains.last(group, seen) else { continue };
                    if out.len() >= max {
                        return false;
                    }
                    out.push(Inferred { key: *key, earlier: last.transaction, later: id.0, reader: id.0 });
                }
            }
        }
    }
    true
}

/// Sorts the nodes topologically.
fn topological_order(graph: &Graph, mask: u8) -> Vec<u32> {
    let nodes = graph.nodes();
    let mut in_degree = vec![0_u32; nodes as usize];
    for node in 0..nodes {
        for arc in graph.outgoing(node).iter().filter(|arc| arc.kind & mask != 0) {
            in_degree[arc.to as usize] += 1;
        }
    }
    let mut order: Vec<u32> = (0..nodes).filter(|node| in_degree[*node as usize] == 0).collect();
    let mut at = 0;
    while let Some(node) = order.get(at).copied() {
        at += 1;
        for arc in graph.outgoing(node).iter().filter(|arc| arc.kind & mask != 0) {
            in_degree[arc.to as usize] -= 1;
            if in_degree[arc.to as usize] == 0 {
                order.push(arc.to);
            }
        }
    }
    assert!(order.len() == nodes as usize, "cycles were ruled out earlier");
    order
}

/// The writers of each key in each chain of a [`Layout`].
struct Chains {
    count: u32,
    /// The chain and position of each transaction.
    positions: Vec<(u32, u32)>,
    /// The writers, sorted by key, chain and position.
    writers: Vec<ChainWriter>,
    /// The start of each key's range in `groups`.
    keys: Vec<u32>,
    /// The groups, sorted by key and chain.
    groups: Vec<Group>,
}

/// A transaction that wrote a key, with its position in its chain.
#[derive(Clone, Copy)]
struct ChainWriter {
    position: u32,
    transaction: u32,
}

/// The writers of one key in one chain.
#[derive(Clone, Copy)]
struct Group {
    chain: u32,
    /// The start of the group's range in `Chains::writers`. `to` is the exclusive end.
    from: u32,
    to: u32,
}

impl Chains {
    fn new(history: &TransactionHistory, observed: &Observed, layout: Layout) -> Chains {
        let Layout { count, positions } = layout;

        // Counting sort by key, then sort each key's writers by chain.
        let mut keys = vec![0_u32; history.key_count() + 1];
        for key in observed.writes.all() {
            keys[*key as usize + 1] += 1;
        }
        for at in 1..keys.len() {
            keys[at] += keys[at - 1];
        }

        let mut next = keys.clone();
        let mut writers = vec![ChainWriter { position: 0, transaction: 0 }; observed.writes.all().len()];
        for (id, _) in history.iter() {
            for key in observed.writes.of(id.0) {
                let position = positions[id.0 as usize].1;
                writers[next[*key as usize] as usize] = ChainWriter { position, transaction: id.0 };
                next[*key as usize] += 1;
            }
        }

        let chain_of = |writer: &ChainWriter| positions[writer.transaction as usize].0;
        let mut groups: Vec<Group> = Vec::new();
        let mut first_groups = Vec::with_capacity(keys.len());
        for key in keys.windows(2) {
            first_groups.push(groups.len() as u32);
            let key_writers = &mut writers[key[0] as usize..key[1] as usize];
            key_writers.sort_unstable_by_key(|writer| (chain_of(writer), writer.position));
            let mut from = key[0];
            for writers in key_writers.chunk_by(|one, other| chain_of(one) == chain_of(other)) {
                let to = from + writers.len() as u32;
                groups.push(Group { chain: chain_of(&writers[0]), from, to });
                from = to;
            }
        }
        first_groups.push(groups.len() as u32);
        Chains { count, positions, writers, keys: first_groups, groups }
    }

    /// Returns the groups of a key whose chains are in the given block of `COLUMNS` chains.
    fn groups(&self, key: u32, block: u32) -> &[Group] {
        let all = &self.groups[self.keys[key as usize] as usize..self.keys[key as usize + 1] as usize];
        let columns = COLUMNS as u32;
        let from = all.partition_point(|group| group.chain < block * columns);
        let to = from + all[from..].partition_point(|group| group.chain < (block + 1) * columns);
        &all[from..to]
    }

    /// Returns the last writer of a group among the first `seen` transactions of its chain.
    fn last(&self, group: &Group, seen: u32) -> Option<ChainWriter> {
        let writers = &self.writers[group.from as usize..group.to as usize];
        let count = partition_near(writers, seen);
        count.checked_sub(1).map(|last| writers[last])
    }
}

/// Counts the writers before position `seen`. Writers are usually spread evenly, so this guesses
/// the answer by interpolation. It then takes growing steps from the guess, and ends with a binary
/// search.
fn partition_near(writers: &[ChainWriter], seen: u32) -> usize {
    let Some(last) = writers.last() else { return 0 };
    if seen > last.position {
        return writers.len();
    }

    let guess = (writers.len() as u64 * u64::from(seen) / (u64::from(last.position) + 1)) as usize;
    let mut low = 0;
    let mut high = writers.len() - 1;
    let mut step = 2;
    if writers[guess].position < seen {
        low = guess + 1;
        while low + step < high {
            if writers[low + step].position >= seen {
                high = low + step;
                break;
            }
            low += step;
            step *= 4;
        }
    } else {
        high = guess;
        while high > step {
            if writers[high - step].position < seen {
                low = high - step;
                break;
            }
            high -= step;
            step *= 4;
        }
    }

    low + writers[low..high].partition_point(|writer| writer.position < seen)
}

#[cfg(test)]
mod tests {
    use super::{ChainWriter, partition_near};

    #[test]
    fn galloping_search_matches_linear_count() {
        for positions in [vec![], vec![0], vec![7], (0..40).collect(), (0..40).map(|at| at * at).collect::<Vec<u32>>()]
        {
            let writers: Vec<ChainWriter> =
                positions.iter().map(|position| ChainWriter { position: *position, transaction: 0 }).collect();
            for seen in 0..1_700 {
                let counted = positions.iter().filter(|position| **position < seen).count();
                assert_eq!(partition_near(&writers, seen), counted, "{positions:?} before {seen}");
            }
        }
    }
}
