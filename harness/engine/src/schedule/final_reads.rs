//! Assigns the keys of the final reads to the nodes through which they are read.
//!
//! A subject is known only through its reads, so every reader reads every key. The stores of Hearsay's own
//! nodes are scanned, and `convergence` finds a value that no client wrote. Their final reads therefore omit
//! the keys that no client tried to change, unless a read failed and may have left a model without evidence.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::Function;
use hearsay_core::{Key, NodeId};
use hearsay_plan::{Plan, PlannedOperation, SMALL_CLUSTER_MAX, topology_at_end};
use hearsay_workloads::Action;

use super::{ClientSettings, Load, is_scanned, keys_of, reads_through_replicas, spread};

/// The name of the phase. A run has this phase only if its final reads ran to completion.
pub const PHASE: &str = "final-reads";

/// The maximum number of attempts per key. Each attempt is a separate operation in the history.
pub const ATTEMPTS_MAX: usize = 3;

/// The number of keys that are read through a sample of all nodes, whether or not a client changed them.
const SAMPLED_KEYS: usize = 20;

/// The number of keys above which each key is read through only one node. The scans cover every replica.
const FULLY_READ_KEYS_MAX: usize = 10_000;

/// A client that makes final reads through one node.
#[derive(Debug)]
pub struct FinalReader {
    /// The node that coordinates the reads.
    pub node: NodeId,
    /// The reader's slot.
    pub slot: u64,
    /// The keys to read.
    pub keys: BTreeSet<String>,
}

/// Returns whether an operation on Hearsay's own nodes requires final reads of its key.
pub fn needs_final_read(f: Function, has_succeeded: bool) -> bool {
    !f.is_read() || (f == Function::Read && !has_succeeded)
}

/// Returns the final readers of a run. `needed` holds the keys that [`needs_final_read`] selects. It is ignored
/// for a subject.
pub fn final_readers(plan: &Plan, needed: &BTreeSet<String>) -> Vec<FinalReader> {
    let load = Load::from_plan(plan);
    let planned = keys_of(plan);
    if !is_scanned(plan) {
        return load.readers().map(|(node, slot)| FinalReader { node, slot, keys: planned.clone() }).collect();
    }

    let mut by_node: BTreeMap<NodeId, BTreeSet<String>> = BTreeMap::new();
    let nodes: Vec<NodeId> = load.readers().map(|(node, _)| node).collect();
    let sample = spread(&Vec::from_iter(planned), SAMPLED_KEYS);
    for node in spread(&nodes, SMALL_CLUSTER_MAX) {
        by_node.insert(node, sample.iter().cloned().collect());
    }

    let topology = reads_through_replicas(plan).then(|| topology_at_end(plan));
    for (number, key) in needed.iter().enumerate() {
        let replicas = topology.as_ref().map(|topology| topology.natural().replicas(&Key(key.as_bytes().to_vec())));
        let mut readers = replicas.unwrap_or(&nodes);
        if needed.len() > FULLY_READ_KEYS_MAX {
            readers = std::slice::from_ref(&readers[number % readers.len()]);
        }
        for node in readers {
            by_node.entry(*node).or_default().insert(key.clone());
        }
    }
    load.readers().filter_map(|(node, slot)| Some(FinalReader { node, slot, keys: by_node.remove(&node)? })).collect()
}

/// Returns the settings and the planned reads of the client in `slot`.
///
/// The caller skips the remaining attempts for a key once one has succeeded.
pub fn reads(
    slot: u64,
    settings: ClientSettings,
    node: NodeId,
    keys: &BTreeSet<String>,
) -> (ClientSettings, VecDeque<PlannedOperation>) {
    reads_in_order(slot, settings, node, keys.iter())
}

/// Works like [`reads`], and keeps the order of the keys.
pub fn reads_in_order<'a>(
    slot: u64,
    settings: ClientSettings,
    node: NodeId,
    keys: impl Iterator<Item = &'a String>,
) -> (ClientSettings, VecDeque<PlannedOperation>) {
    let client = u32::try_from(slot).expect("the client slot fits in a u32");
    let read = |key: &String| PlannedOperation { at_ms: 0, client, node, action: Action::Read { key: key.clone() } };
    let attempts = |key: &String| std::iter::repeat_n(read(key), ATTEMPTS_MAX);
    // Every read is due at time 0, so none may be skipped as overdue.
    (ClientSettings { overdue_skip_ms: u64::MAX, ..settings }, keys.flat_map(attempts).collect())
}
