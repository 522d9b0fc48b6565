//! A fast path to `holds`: a linearizable register also satisfies every weaker model.
//!
//! The zone test ([`crate::registers::zones`]) proves linearizability by comparing the time
//! intervals in which each written value was in use, without building a version graph. It applies
//! to compact histories with unique values and without ambiguous or impossible reads. If the proof
//! fails, the full check decides and explains.

use super::reads_from::{Graph, INITIAL, Node, UNKNOWN};
use super::zones::zones_by_key;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::history::event::Outcome;
use crate::history::registers::{Clock, OPEN, Registers};
use crate::util::hash::{Table, hash_pair};
use crate::util::text::counted;
use crate::verdict::{Judgement, Verdict};

/// Returns the verdict `holds` if the zones prove linearizability and some read could have been
/// stale.
pub(crate) fn holds(verdict: Verdict, guarantee: Guarantee, registers: &Registers) -> Option<Verdict> {
    if registers.clock == Clock::Nothing {
        return None;
    }
    let graph = Graph::new(registers);
    if graph.unknown_reads > 0 || !has_one_order(&graph) {
        return None;
    }
    let possibly_stale = possibly_stale(&graph, guarantee);
    if possibly_stale == 0 {
        return None;
    }
    let changes = graph.nodes.len() as u64 - graph.reads;
    let counts = Counts { keys: registers.keys.len() as u64, reads: graph.reads, changes, possibly_stale };
    Some(holding_verdict(verdict, &counts))
}

/// Returns true if the zones prove that the history is linearizable. Deletes count as versions that
/// were never read. Reads of `null` that may have observed a delete are ignored, as they are in the
/// causal models.
///
/// A linearization is a valid view for every session, so all session models then hold, regardless
/// of the number of sessions.
pub(crate) fn has_one_order(graph: &Graph<'_>) -> bool {
    if graph.registers.clock == Clock::Nothing || graph.duplicate_writes.is_some() || !graph.impossible.is_empty() {
        return false;
    }
    // Tied times count as ordered here, because they are within a session. That is stricter than
    // necessary and therefore sound. So a read must not complete at the instant at which its write
    // starts.
    let touches_its_write = |(at, node): (usize, &Node)| {
        let is_of_write = node.is_read && node.version != INITIAL && node.version != UNKNOWN;
        is_of_write && graph.op(node.version).invoked >= graph.op(at as u32).completed
    };
    if graph.nodes.iter().enumerate().any(touches_its_write) {
        return false;
    }
    let zones = zones_by_key(graph.registers, &graph.nodes, &graph.impossible);
    zones.iter().all(|zones| zones.is_strictly_atomic())
}

/// The evidence counts of a check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Counts {
    pub(crate) keys: u64,
    pub(crate) reads: u64,
    pub(crate) changes: u64,
    pub(crate) possibly_stale: u64,
}

/// Completes a verdict as `holds`, with its evidence.
pub(crate) fn holding_verdict(mut verdict: Verdict, counts: &Counts) -> Verdict {
    let Counts { keys, reads, changes, possibly_stale } = *counts;
    verdict.count("keys_judged", keys);
    verdict.count("operations_judged", reads + changes);
    verdict.count("reads_judged", reads);
    verdict.count("reads_possibly_stale", possibly_stale);
    for name in ["reads_possibly_stale_near_faults", "reads_near_faults", "reads_stale", "reads_impossible"] {
        verdict.count(name, 0);
    }
    verdict.count("reads_of_some_delete", 0);
    let message = format!(
        "Checked {} of {}: {possibly_stale} could have been stale (0 during or shortly after a fault), and none was.",
        counted(reads, "read"),
        counted(keys, "key"),
    );
    verdict.because(Judgement::Holds, message)
}

/// Counts the reads that could have been stale. Such a read follows an operation that saw or wrote
/// a version that overwrote an acknowledged write. That operation must be in the same session,
/// unless the guarantee uses real time.
fn possibly_stale(graph: &Graph<'_>, guarantee: Guarantee) -> u64 {
    let binds = |is_read: bool| match guarantee.session {
        SessionGuarantee::Reads => is_read,
        SessionGuarantee::OwnWrites => !is_read,
        SessionGuarantee::Everything => true,
    };
    let keys = graph.registers.keys.len();
    let mut first_acknowledged = vec![OPEN; keys];
    for (at, node) in graph.nodes.iter().enumerate().filter(|(_, node)| !node.is_read) {
        let first = &mut first_acknowledged[node.key as usize];
        let op = graph.op(at as u32);
        *first = (*first).min(if op.outcome == Outcome::Ok { op.completed } else { OPEN });
    }
    let is_newer_version = |at: usize| {
        let node = graph.nodes[at];
        let is_version = node.version != INITIAL && node.version != UNKNOWN;
        is_version && graph.op(node.version).invoked > first_acknowledged[node.key as usize]
    };
    // For each key, the earliest completion of an operation that saw or wrote such a version.
    let mut newer_seen_at = vec![OPEN; keys];
    let mut seen: Vec<(u32, u32)> = Vec::new();
    let mut table = Table::default();
    let hash = |session_key: (u32, u32)| hash_pair(u64::from(session_key.0), u64::from(session_key.1));
    if guarantee.real_time {
        for (at, node) in graph.nodes.iter().enumerate() {
            if binds(node.is_read) && is_newer_version(at) {
                let newer_seen_at = &mut newer_seen_at[node.key as usize];
                *newer_seen_at = (*newer_seen_at).min(graph.op(at as u32).completed);
            }
        }
    }
    let mut count = 0;
    for (at, node) in graph.nodes.iter().enumerate() {
        let session_key = (node.session, node.key);
        if node.is_read {
            let in_session = || table.find(hash(session_key), |entry| seen[entry as usize] == session_key).is_some();
            count += u64::from(graph.op(at as u32).invoked > newer_seen_at[node.key as usize] || in_session());
        }
        if binds(node.is_read) && is_newer_version(at) && graph.op(at as u32).completed != OPEN {
            let new = seen.len() as u32;
            let entry = table.find_or_insert(
                hash(session_key),
                new,
                |entry| seen[entry as usize] == session_key,
                |entry| hash(seen[entry as usize]),
            );
            if entry == new {
                seen.push(session_key);
            }
        }
    }
    count
}
