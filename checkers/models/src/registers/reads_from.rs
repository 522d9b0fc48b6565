//! Builds the reads-from relation: matches each read to the write that it returned, and collects
//! the reads that no write can explain.
//!
//! The result is a graph with one *node* for each operation. A *change* is a write or delete, and a
//! *version* is the state that one change produced. A version is identified by the node of its
//! change. A *session* is the sequence of operations of one client.

use hearsay_history::event::{Function, Outcome};
use hearsay_history::registers::{Clock, OPEN, RegisterOp, Registers};
use hearsay_history::util::hash::{Table, hash_pair};

/// Marks the absence of a node.
pub(crate) const NONE: u32 = u32::MAX;
/// The version of a read that returned the initial value.
pub(crate) const INITIAL: u32 = u32::MAX - 1;
/// The version of a read whose source is unknown: an impossible read, or a `null` read of a key
/// that has deletes.
pub(crate) const UNKNOWN: u32 = u32::MAX - 2;

/// A successful read, or a write or delete that may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node {
    /// The index in [`Registers::ops`].
    pub(crate) op: u32,
    pub(crate) key: u32,
    /// The index of the session.
    pub(crate) session: u32,
    /// The node that wrote the version (the node itself for a change), or [`INITIAL`] or
    /// [`UNKNOWN`].
    pub(crate) version: u32,
    pub(crate) is_read: bool,
}

/// A read that is invalid regardless of order. The fields are indices in [`Registers::ops`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Impossible {
    /// No client wrote the value.
    ThinAir { read: u32 },
    /// The write of the value definitely failed.
    FailedWrite { read: u32, write: u32 },
    /// The write of the value began after the read.
    LaterWrite { read: u32, write: u32 },
}

impl Impossible {
    /// Returns the index of the read.
    pub(crate) fn read(self) -> u32 {
        let (Impossible::ThinAir { read } | Impossible::FailedWrite { read, .. } | Impossible::LaterWrite { read, .. }) =
            self;
        read
    }
}

/// The nodes of a history, in the order of its operations.
#[derive(Debug)]
pub(crate) struct Graph<'h> {
    pub(crate) registers: &'h Registers,
    /// The reads that no write can explain.
    pub(crate) nodes: Vec<Node>,
    pub(crate) impossible: Vec<Impossible>,
    /// The indices of two writes of the same value to the same key, which make reads-from
    /// ambiguous.
    pub(crate) duplicate_writes: Option<(u32, u32)>,
    /// The number of `null` reads that are not checked.
    pub(crate) unknown_reads: u64,
    /// The number of successful reads.
    pub(crate) reads: u64,
}

impl<'h> Graph<'h> {
    /// Explains why reads cannot be matched to writes, if some value was written twice to one key.
    pub(crate) fn duplicate_write_message(&self) -> Option<String> {
        let (first, second) = self.duplicate_writes?;
        let first = &self.registers.ops[first as usize];
        let second = &self.registers.ops[second as usize];
        Some(format!(
            "Key {}: {} was written twice ({} and {}), so a read cannot be matched to its write. This model \
             requires unique values per key.",
            self.registers.key_of(first),
            self.registers.text_of(first.value()),
            first.index,
            second.index
        ))
    }

    /// Creates a node for each operation, and links each read to the write of its value.
    pub(crate) fn new(registers: &'h Registers) -> Graph<'h> {
        let ops = &registers.ops;
        let mut graph = Graph {
            registers,
            nodes: Vec::new(),
            impossible: Vec::new(),
            duplicate_writes: None,
            unknown_reads: 0,
            reads: 0,
        };

        // Index the writes, and find the keys that may have been deleted.
        let writes = Writes::new(registers, &mut graph.duplicate_writes);
        let mut deleted = vec![false; registers.keys.len()];
        for op in ops.iter().filter(|op| op.f == Function::Delete && op.is_change()) {
            deleted[op.key as usize] = true;
        }

        // Create the nodes. `node_of_write` maps the index of a change in `ops` to its node.
        let mut node_of_write = vec![NONE; ops.len()];
        graph.nodes.reserve(ops.len());
        for (position, op) in ops.iter().enumerate() {
            if op.is_change() {
                node_of_write[position] = graph.nodes.len() as u32;
            }
            if op.is_change() || op.is_read() {
                let version = graph.nodes.len() as u32;
                let op_position = position as u32;
                let is_read = op.is_read();
                let node = Node { op: op_position, key: op.key, session: op.session, version, is_read };
                graph.nodes.push(node);
            }
        }

        // Link each read to the version that it returned.
        for at in 0..graph.nodes.len() {
            let node = graph.nodes[at];
            if !node.is_read {
                continue;
            }
            graph.reads += 1;
            let read = &ops[node.op as usize];
            let version = if read.absent {
                graph.unknown_reads += u64::from(deleted[node.key as usize]);
                if deleted[node.key as usize] { UNKNOWN } else { INITIAL }
            } else {
                match writes.of(read) {
                    Some(write) if ops[write as usize].outcome == Outcome::Fail => {
                        graph.impossible.push(Impossible::FailedWrite { read: node.op, write });
                        UNKNOWN
                    }
                    Some(write) if begun_later(registers, &ops[write as usize], read) => {
                        graph.impossible.push(Impossible::LaterWrite { read: node.op, write });
                        UNKNOWN
                    }
                    Some(write) => node_of_write[write as usize],
                    None => {
                        graph.impossible.push(Impossible::ThinAir { read: node.op });
                        UNKNOWN
                    }
                }
            };
            graph.nodes[at].version = version;
        }
        graph
    }

    /// Returns the operation of a node.
    #[inline]
    pub(crate) fn op(&self, node: u32) -> &'h RegisterOp {
        &self.registers.ops[self.nodes[node as usize].op as usize]
    }
}

/// Returns true if the write started after the read, in real time or in session order.
pub(super) fn begun_later(registers: &Registers, write: &RegisterOp, read: &RegisterOp) -> bool {
    begun_after(registers, write, read) || (write.session == read.session && write.index > read.index)
}

/// Returns true if the write started after the read had completed.
pub(super) fn begun_after(registers: &Registers, write: &RegisterOp, read: &RegisterOp) -> bool {
    registers.clock != Clock::Nothing && read.completed != OPEN && write.invoked > read.completed
}

/// An index of writes by key and value.
pub(crate) struct Writes<'h> {
    registers: &'h Registers,
    table: Table,
}

impl<'h> Writes<'h> {
    /// Indexes the writes, preferring a write that may have taken effect over one that failed.
    /// Stores the first duplicate pair in `duplicate_writes`.
    pub(crate) fn new(registers: &'h Registers, duplicate_writes: &mut Option<(u32, u32)>) -> Writes<'h> {
        let ops = &registers.ops;
        let is_write = |op: &&RegisterOp| op.f == Function::Write;
        let mut table = Table::with_capacity(ops.iter().filter(is_write).count());
        for failed in [false, true] {
            for (position, op) in ops.iter().enumerate() {
                if op.f != Function::Write || (op.outcome == Outcome::Fail) != failed {
                    continue;
                }
                let is_match = |other: u32| (ops[other as usize].key, ops[other as usize].value) == (op.key, op.value);
                let hash_of = |other: u32| hash(&ops[other as usize]);
                let existing = table.find_or_insert(hash(op), position as u32, is_match, hash_of);
                if existing != position as u32 && !failed && duplicate_writes.is_none() {
                    *duplicate_writes = Some((existing, position as u32));
                }
            }
        }
        Writes { registers, table }
    }

    /// Returns the index of the write that has the same key and value as `op`.
    pub(crate) fn of(&self, op: &RegisterOp) -> Option<u32> {
        let ops = &self.registers.ops;
        self.table.find(hash(op), |other| (ops[other as usize].key, ops[other as usize].value) == (op.key, op.value))
    }
}

fn hash(op: &RegisterOp) -> u64 {
    hash_pair(u64::from(op.key), op.value)
}
