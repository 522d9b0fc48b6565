//! A depth-first search for an order of the transactions that explains every read (Biswas and Enea,
//! On the complexity of checking transactional consistency, 2019, section 4).
//!
//! For serializability, transactions are placed one at a time. A writer may overwrite a version
//! only after all of its readers are placed, so every read sees the current version. The possible
//! continuations then depend only on the *set* of placed transactions, and a set that was a dead
//! end is never explored again.
//!
//! For snapshot levels, each transaction is split into a start event with its reads and a commit
//! event with its writes. Under snapshot isolation, two writers of a key must not overlap. The
//! edges of the dependency graph constrain the order in all cases.
//!
//! Placing a read-only transaction, or a commit under snapshot isolation, never rules out an order.
//! Such moves are made without backtracking.
//!
//! A *version* is one state of a key: its initial state, or the last write of one transaction. To
//! *place* an event is to append it to the order. An edge between two transactions is *ww* if the
//! second wrote a later version of a key, *wr* if the second read a write of the first, and *rw* if
//! the first read a version that the second overwrote.

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};

use crate::transactions::graph::{Graph, PASS, RW, TIME, WR, WW};
use crate::transactions::inference::observations::{INITIAL, Observed};
use crate::transactions::level::Cycles;
use crate::verdict::options::CheckOptions;
use hearsay_history::transactions::TransactionHistory;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// A valid order of the events. In a serial search, each event is a transaction ID.
    Order(Vec<Event>),
    /// No valid order exists.
    None,
    /// The step, time or memory budget ran out.
    Budget,
}

/// The kind of order to search for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OrderKind {
    /// Transactions run one at a time.
    Serial,
    /// Transactions have separate start and commit events. `writers_overlap` says whether two
    /// writers of a key may run concurrently.
    Snapshots { writers_overlap: bool },
}

/// A unit of the order: an entire transaction, the start or commit of a transaction, or a time
/// node. A *time node* is a helper node of the dependency graph that represents a point in real
/// time.
pub(crate) type Event = u32;

/// The bytes that one dead-end set takes, including the overhead of the tree.
const DEAD_END_BYTES: u64 = 32;

/// The number of steps between deadline checks.
const STEPS_PER_DEADLINE_CHECK: u64 = 4096;

/// The state of a search.
pub(crate) struct Search {
    kind: OrderKind,
    /// The first event that is a time node. Time nodes are placed without backtracking.
    first_time_node: u32,
    /// The successors of each event.
    successors: Vec<Vec<Event>>,
    /// The number of unplaced predecessors of each event.
    unplaced_predecessors: Vec<u32>,
    /// The priority of each event. Lower ranks are tried first.
    ranks: Vec<u64>,
    /// The versions that each transaction reads.
    reads: Vec<Vec<u32>>,
    /// The (key, version) pairs that each transaction writes.
    writes: Vec<Vec<(u32, u32)>>,
    /// The number of unplaced readers of each version.
    unplaced_readers: Vec<u32>,
    /// The current version of each key.
    current: Vec<u32>,
    /// Whether a writer of each key has started but not committed.
    is_being_written: Vec<bool>,
    /// The unplaced events whose predecessors are all placed, each with its rank.
    ready: BTreeSet<(u64, Event)>,
    /// The number of transaction events that remain to be placed.
    remaining: u32,
    /// The hash of the set of placed events.
    placed_hash: u128,
}

/// A placed event, with the data to undo it.
struct Placed {
    rank: u64,
    event: Event,
    /// The (key, version) pairs that the event overwrote.
    replaced: Vec<(u32, u32)>,
    /// Whether no alternative to this move needs to be tried.
    is_forced: bool,
}

impl Search {
    /// Prepares a search for an order that proves that the history has no cycle of `class`, the set
    /// of cycles that a level forbids. For `Cycles::OneRw`, the search looks for an order under
    /// snapshot isolation, which is a stronger level. `scope` is the mask of the session and
    /// real-time edges that the order must respect.
    pub(crate) fn new(
        history: &TransactionHistory,
        observed: &Observed,
        graph: &Graph,
        scope: u8,
        class: Cycles,
    ) -> Search {
        let kind = match class {
            Cycles::Any => OrderKind::Serial,
            Cycles::Prefix => OrderKind::Snapshots { writers_overlap: true },
            _ => OrderKind::Snapshots { writers_overlap: false },
        };

        let transactions = graph.transactions;
        let events_per = if kind == OrderKind::Serial { 1 } else { 2 };
        let first_time_node = transactions * events_per;
        let events = (first_time_node + graph.nodes() - transactions) as usize;
        let mut search = Search {
            kind,
            first_time_node,
            successors: vec![Vec::new(); events],
            unplaced_predecessors: vec![0; events],
            ranks: vec![0; events],
            reads: vec![Vec::new(); transactions as usize],
            writes: vec![Vec::new(); transactions as usize],
            unplaced_readers: vec![0; history.key_count() + observed.writes.all().len()],
            current: (0..history.key_count() as u32).collect(),
            is_being_written: vec![false; history.key_count()],
            ready: BTreeSet::new(),
            remaining: 0,
            placed_hash: 0,
        };
        search.number_versions(history, observed);
        search.add_graph_edges(graph, scope);

        let mut turns = vec![0_u64; history.session_count()];
        for (id, transaction) in history.iter().filter(|(id, _)| observed.participates[id.0 as usize]) {
            search.remaining += events_per;
            // Read-only transactions and forced commits go first.
            let is_reader = search.writes[id.0 as usize].is_empty();
            // Without timestamps, interleave the sessions round-robin.
            let turn = &mut turns[transaction.session as usize];
            *turn += 1;
            let end = if history.is_timed() { transaction.completed.unwrap_or(transaction.invoked) } else { *turn };

            if kind == OrderKind::Serial {
                search.ranks[id.0 as usize] = if is_reader { 0 } else { end };
                continue;
            }
            let start = id.0 * 2;
            let commit = id.0 * 2 + 1;
            search.add_edge(start, commit);
            // Start a writer as late as possible, because it blocks other writers of its keys.
            search.ranks[start as usize] = if is_reader { 0 } else { end.max(1) };
            search.ranks[commit as usize] = if search.is_forced(commit) { 0 } else { end };
        }

        for event in 0..events as u32 {
            let participates = event >= first_time_node || observed.participates[(event / events_per) as usize];
            if search.unplaced_predecessors[event as usize] == 0 && participates {
                search.ready.insert((search.ranks[event as usize], event));
            }
        }
        search
    }

    /// Numbers the versions, first the initial version of each key and then one per write, and
    /// counts their readers.
    fn number_versions(&mut self, history: &TransactionHistory, observed: &Observed) {
        let mut version = history.key_count() as u32;
        for (id, _) in history.iter() {
            for key in observed.writes.of(id.0) {
                self.writes[id.0 as usize].push((*key, version));
                version += 1;
            }
        }
        for (id, _) in history.iter() {
            for read in observed.reads.of(id.0) {
                let version = if read.from == INITIAL {
                    read.key
                } else {
                    let writes = &self.writes[read.from as usize];
                    let at = writes.binary_search_by_key(&read.key, |(key, _)| *key);
                    writes[at.expect("the source of a read wrote the key")].1
                };
                if !self.reads[id.0 as usize].contains(&version) {
                    self.reads[id.0 as usize].push(version);
                    self.unplaced_readers[version as usize] += 1;
                }
            }
        }
    }

    fn add_edge(&mut self, from: Event, to: Event) {
        self.successors[from as usize].push(to);
        self.unplaced_predecessors[to as usize] += 1;
    }

    /// Converts the edges of the dependency graph to constraints between events.
    fn add_graph_edges(&mut self, graph: &Graph, scope: u8) {
        let transactions = graph.transactions;
        let serial = self.kind == OrderKind::Serial;
        let first_time_node = self.first_time_node;
        // These closures map a graph node to its start event and its commit event.
        let start = |node: u32| match node {
            moment if moment >= transactions => first_time_node + moment - transactions,
            node if serial => node,
            node => node * 2,
        };
        let commit = |node: u32| match node {
            node if node >= transactions || serial => start(node),
            node => node * 2 + 1,
        };
        for node in 0..graph.nodes() {
            for arc in graph.outgoing(node).iter().filter(|arc| arc.kind & (WW | WR | RW | scope) != 0) {
                let (from, to) = match arc.kind {
                    kind if kind & RW != 0 => (start(node), commit(arc.to)),
                    kind if kind & WW != 0 && self.kind == (OrderKind::Snapshots { writers_overlap: true }) => {
                        (commit(node), commit(arc.to))
                    }
                    kind if kind & (TIME | PASS) != 0 => (commit(node), start(arc.to)),
                    _ => (commit(node), start(arc.to)),
                };
                self.add_edge(from, to);
            }
        }
    }

    /// Runs the search until it finds an order, exhausts all orders or exceeds the budget.
    pub(crate) fn run(mut self, options: &CheckOptions) -> Outcome {
        let steps_max = options.transactions.search_steps_max.min(options.budget.steps_max);
        let dead_ends_max = options.budget.memory_bytes_max / DEAD_END_BYTES;
        let mut dead_ends: BTreeSet<u128> = BTreeSet::new();
        let mut path: Vec<Placed> = Vec::new();
        // After backtracking, the move that was just undone. The search resumes with the next one.
        let mut last: Option<(u64, Event)> = None;
        let mut steps = 0;

        loop {
            if self.remaining == 0 {
                let events = path.iter().map(|placed| placed.event);
                return Outcome::Order(events.filter(|event| *event < self.first_time_node).collect());
            }

            let from = last.take().map_or(Unbounded, Excluded);
            let mut next = None;
            for (rank, event) in self.ready.range((from, Unbounded)) {
                steps += 1;
                let is_check_due = steps % STEPS_PER_DEADLINE_CHECK == 0;
                if steps > steps_max
                    || (is_check_due && options.budget.is_over())
                    || dead_ends.len() as u64 > dead_ends_max
                {
                    return Outcome::Budget;
                }
                if self.may_happen(*event) && !dead_ends.contains(&(self.placed_hash ^ event_hash(*event))) {
                    next = Some((*rank, *event));
                    break;
                }
            }

            if let Some((rank, event)) = next {
                let placed = self.place(rank, event);
                path.push(placed);
                continue;
            }

            // No move remains, so this set is a dead end. So is every set that led here by a forced
            // move.
            loop {
                dead_ends.insert(self.placed_hash);
                let Some(placed) = path.pop() else { return Outcome::None };
                let is_forced = placed.is_forced;
                let tried = (placed.rank, placed.event);
                self.undo(placed);
                if !is_forced {
                    last = Some(tried);
                    break;
                }
            }
        }
    }

    /// Returns the index of the transaction to which an event belongs.
    fn transaction(&self, event: Event) -> usize {
        (if self.kind == OrderKind::Serial { event } else { event / 2 }) as usize
    }

    /// Returns true for a commit event. Start events have even numbers, and commit events have odd
    /// numbers.
    fn is_commit(&self, event: Event) -> bool {
        self.kind != OrderKind::Serial && event % 2 == 1
    }

    /// Whether placing the event cannot rule out any order, so that no alternative needs trying.
    fn is_forced(&self, event: Event) -> bool {
        event >= self.first_time_node
            || self.writes[self.transaction(event)].is_empty()
            || (self.is_commit(event) && self.kind == OrderKind::Snapshots { writers_overlap: false })
    }

    /// Returns true if an event whose predecessors are placed may come next.
    fn may_happen(&self, event: Event) -> bool {
        if event >= self.first_time_node {
            return true;
        }
        let transaction = self.transaction(event);
        let mut writes = self.writes[transaction].iter();
        match self.kind {
            OrderKind::Snapshots { writers_overlap } if !self.is_commit(event) => {
                writers_overlap || writes.all(|(key, _)| !self.is_being_written[*key as usize])
            }
            _ => writes.all(|(key, _)| {
                let current = self.current[*key as usize];
                let own = self.kind == OrderKind::Serial && self.reads[transaction].contains(&current);
                self.unplaced_readers[current as usize] == u32::from(own)
            }),
        }
    }

    /// Appends an event to the order, and applies its reads and writes.
    fn place(&mut self, rank: u64, event: Event) -> Placed {
        self.ready.remove(&(rank, event));
        let mut replaced = Vec::new();
        if event < self.first_time_node {
            self.remaining -= 1;
            let transaction = self.transaction(event);
            if self.kind == OrderKind::Serial || !self.is_commit(event) {
                for version in &self.reads[transaction] {
                    self.unplaced_readers[*version as usize] -= 1;
                }
            }
            for (key, version) in &self.writes[transaction] {
                if self.kind == OrderKind::Serial || self.is_commit(event) {
                    replaced.push((*key, std::mem::replace(&mut self.current[*key as usize], *version)));
                }
                self.is_being_written[*key as usize] = !self.is_commit(event);
            }
        }
        self.placed_hash ^= event_hash(event);
        for to in &self.successors[event as usize] {
            self.unplaced_predecessors[*to as usize] -= 1;
            if self.unplaced_predecessors[*to as usize] == 0 {
                self.ready.insert((self.ranks[*to as usize], *to));
            }
        }
        Placed { rank, event, replaced, is_forced: self.is_forced(event) }
    }

    /// Removes the most recently placed event from the order.
    fn undo(&mut self, placed: Placed) {
        let event = placed.event;
        for to in &self.successors[event as usize] {
            if self.unplaced_predecessors[*to as usize] == 0 {
                self.ready.remove(&(self.ranks[*to as usize], *to));
            }
            self.unplaced_predecessors[*to as usize] += 1;
        }
        self.placed_hash ^= event_hash(event);
        if event < self.first_time_node {
            self.remaining += 1;
            let transaction = self.transaction(event);
            if self.kind == OrderKind::Serial || !self.is_commit(event) {
                for version in &self.reads[transaction] {
                    self.unplaced_readers[*version as usize] += 1;
                }
            }
            for (key, _) in &self.writes[transaction] {
                self.is_being_written[*key as usize] = self.is_commit(event);
            }
            for (key, version) in placed.replaced {
                self.current[key as usize] = version;
            }
        }
        self.ready.insert((placed.rank, event));
    }
}

/// Returns the Zobrist hash of an event. The hash of a set is the XOR of the hashes of its events.
fn event_hash(event: Event) -> u128 {
    let mix = |seed: u64| {
        let mut number = (u64::from(event) + 1).wrapping_mul(seed);
        number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        number ^ (number >> 31)
    };
    u128::from(mix(0x9e37_79b9_7f4a_7c15)) << 64 | u128::from(mix(0xc2b2_ae3d_27d4_eb4f))
}
