//! A shortcut that proves a register model without running the model's full check.
//!
//! Linearizability is the strongest register model, so a linearizable history also satisfies every
//! weaker model. It is also cheap to prove. This module tries that proof first. If the proof fails,
//! nothing is concluded, and the caller runs the full check.
//!
//! The proof is the *zone test* (`registers::zones`). A *change* is a write or delete, and
//! a *version* is the state that one change produced. The zone of a version is the period in which
//! the version was written and read. The test passes if the zones allow the versions of each key to
//! be put in one order.
//!
//! The test must know which write each read returned. So no value may be written twice to a key,
//! and every read must have a write that can explain it. `Graph` stores these matches, with one
//! node for each operation. A *session* is the sequence of operations of one client.

use super::reads_from::{Graph, INITIAL, Node, UNKNOWN};
use super::zones::zones_by_key;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::verdict::figure::Figure;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::Outcome;
use hearsay_history::registers::{Clock, OPEN, Registers};
use hearsay_history::util::hash::{Table, hash_pair};
use hearsay_history::util::text::counted;

/// Returns the verdict `holds` if the zone test proves that the history is linearizable. Returns
/// `None` if the full check must decide.
///
/// A history in which no read could have been stale also gives `None`, because such a history is no
/// evidence that the guarantee holds. `is_run` selects the stricter count of such reads.
pub(crate) fn holds(verdict: Verdict, guarantee: Guarantee, registers: &Registers, is_run: bool) -> Option<Verdict> {
    if registers.clock == Clock::Nothing || registers.fails_zone_test.get().is_some() {
        return None;
    }
    let graph = Graph::new(registers);
    if graph.unknown_reads > 0 {
        return None;
    }
    if !has_one_order(&graph) {
        registers.fails_zone_test.get_or_init(|| ());
        return None;
    }
    let possibly_stale = possibly_stale(&graph, guarantee, is_run);
    if possibly_stale == 0 {
        return None;
    }
    let changes = graph.nodes.len() as u64 - graph.reads;
    let counts = Counts { keys: registers.keys.len() as u64, reads: graph.reads, changes, possibly_stale };
    Some(holding_verdict(verdict, &counts))
}

/// Returns true if the zone test proves that the history is linearizable. One order of all
/// operations then explains the reads of every session, so every session model holds.
///
/// A read of `null` whose source is unknown is ignored. The causal models ignore such reads too.
pub(crate) fn has_one_order(graph: &Graph<'_>) -> bool {
    if graph.registers.clock == Clock::Nothing || graph.duplicate_writes.is_some() || !graph.impossible.is_empty() {
        return false;
    }
    // One operation may complete at the same instant at which another starts. Within a session,
    // such operations are ordered. Across sessions, they are concurrent. This test treats them as
    // ordered in both cases. The extra ordering can make the test fail, but it can never make the
    // test pass wrongly.
    //
    // The zone test does not compare a read with its own write, so that is done here. The closure
    // returns true for a read that completed before its write started, or at the same instant.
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

/// The amount of checked data, which the verdict reports as its evidence.
#[derive(Clone, Copy, Debug)]
pub struct Counts {
    /// The number of keys.
    pub keys: u64,
    /// The number of successful reads.
    pub reads: u64,
    /// The number of writes and deletes that may have taken effect.
    pub changes: u64,
    /// The number of reads that could have been stale. See `possibly_stale`.
    pub possibly_stale: u64,
}

/// Completes a verdict as `holds`, with its evidence.
pub fn holding_verdict(mut verdict: Verdict, counts: &Counts) -> Verdict {
    let Counts { keys, reads, changes, possibly_stale } = *counts;
    verdict.count("keys_judged", keys);
    verdict.count("operations_judged", reads + changes);
    verdict.count(Figure::ReadsJudged, reads);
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

/// Counts the reads that could have been stale. Only these reads put the guarantee to the test.
///
/// Call a version *newer* if its write began after another change of the key was acknowledged. A
/// read could have been stale if an earlier operation had already read or written a newer version
/// of the key. Returning the older version would then have been a violation. Unless `is_run` is
/// set, the first value of a key is newer too, because the read could have found no key.
///
/// The earlier operation must be in the session of the read. If the guarantee uses real time, it
/// may also be any operation that completed before the read began.
fn possibly_stale(graph: &Graph<'_>, guarantee: Guarantee, is_run: bool) -> u64 {
    // Whether the guarantee requires later reads to reflect an operation of this kind.
    let binds = |is_read: bool| match guarantee.session {
        SessionGuarantee::Reads => is_read,
        SessionGuarantee::OwnWrites => !is_read,
        SessionGuarantee::Everything => true,
    };

    let keys = graph.registers.keys.len();
    // For each key, the time at which the first change was acknowledged. `OPEN` means never.
    // Outside a run, only a delete needs that time, and it has to follow a value.
    let mut first_acknowledged = vec![OPEN; keys];
    for (at, node) in graph
        .nodes
        .iter()
        .enumerate()
        .filter(|(at, node)| if is_run { !node.is_read } else { !graph.op(*at as u32).absent })
    {
        let first = &mut first_acknowledged[node.key as usize];
        let op = graph.op(at as u32);
        *first = (*first).min(if op.outcome == Outcome::Ok { op.completed } else { OPEN });
    }

    // Whether the operation of node `at` read or wrote a newer version, as defined above.
    let is_newer_version = |at: usize| {
        let node = graph.nodes[at];
        let is_version = node.version != INITIAL && node.version != UNKNOWN;
        let is_value = !is_run && !graph.op(at as u32).absent;
        is_version && (is_value || graph.op(node.version).invoked > first_acknowledged[node.key as usize])
    };

    // For each key, the earliest time at which an operation on a newer version completed. This is
    // filled in only if the guarantee uses real time.
    let mut newer_seen_at = vec![OPEN; keys];
    // The (session, key) pairs for which the session has read or written a newer version so far.
    // `table` is a hash index into this list.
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
        // Later operations of the session also follow an operation that ended before this one began.
        let is_covered = graph.op(at as u32).invoked > newer_seen_at[node.key as usize];
        if !is_covered && binds(node.is_read) && is_newer_version(at) && graph.op(at as u32).completed != OPEN {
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
