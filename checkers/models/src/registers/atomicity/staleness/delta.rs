//! Computes Delta for registers with unique values.
//!
//! The zone test gives Delta if every read identifies its version. A read of `null` from a key with
//! deletes does not, so the result is then a lower bound, and a check of linearizability has to confirm it.

use std::collections::BTreeMap;

use super::measurement::Measurement;
use super::order::Key;
use crate::checker::case::Case;
use crate::checker::context::Context;
use crate::checker::per_key::has_nothing_to_judge;
use crate::registers::atomicity::linearizable;
use crate::registers::reads_from::{Graph, INITIAL, UNKNOWN};
use crate::registers::zones::zones_by_key;
use crate::verdict::Judgement;
use crate::verdict::options::CheckOptions;
use hearsay_history::event::{Function, ProcessId};
use hearsay_history::registers::{OPEN, RegisterOp, Registers};

/// Returns a lower bound on Delta, and the key that needs it. The bound is exact without deletes.
pub(super) fn lower_bound<'h>(measured: &Measurement<'h>, graph: &Graph<'_>) -> (u64, &'h str) {
    let registers = measured.registers;
    let ops = &registers.ops;
    let zones = zones_by_key(registers, &graph.nodes, &[]);
    let mut by_key: Vec<u64> = zones.iter().map(|zones| zones.delta().unwrap_or(0)).collect();
    let mut raise = |read: &RegisterOp, delta: u64| by_key[read.key as usize] = delta.max(by_key[read.key as usize]);
    for sample in &measured.reads.samples {
        raise(sample.read, sample.age);
    }

    // Zones compare only timestamps. A read must also begin before any version that follows its own
    // version for another reason was visible.
    let known = graph.nodes.iter().filter(|node| node.is_read && !matches!(node.version, INITIAL | UNKNOWN));
    let reads_from = known.map(|node| (node.op as usize, graph.nodes[node.version as usize].op as usize));
    let mut visible: Vec<u64> = ops.iter().map(|op| op.completed).collect();
    for (read, write) in reads_from.clone() {
        visible[write] = visible[write].min(ops[read].completed);
    }

    let mut superseded = vec![OPEN; ops.len()];
    for key in &measured.keys {
        key.find_first_successors(&|at| visible[at], &mut superseded);
    }
    for (read, write) in reads_from.clone() {
        superseded[write] = superseded[write].min(superseded[read]);
    }
    for (read, write) in reads_from {
        raise(&ops[read], ops[read].invoked.saturating_sub(superseded[write]));
    }

    by_key.into_iter().zip(registers.keys.iter().map(|key| &**key)).max().unwrap_or_default()
}

/// Checks whether the keys that [`lower_bound`] leaves open are linearizable if reads begin `delta` earlier.
pub(super) fn confirm(measured: &Measurement<'_>, delta: u64, options: &CheckOptions) -> Judgement {
    let has = |key: &Key<'_>, f: Function| key.positions.iter().any(|at| key.ops[*at].f == f && key.ops[*at].absent);
    let mut shifted = measured.registers.with_ops(Vec::new());
    shifted.sessions = 0;
    for key in measured.keys.iter().filter(|key| has(key, Function::Delete) && has(key, Function::Read)) {
        add_shifted(key, delta, &mut shifted);
    }
    if shifted.ops.is_empty() {
        return Judgement::Holds;
    }
    shifted.ops.sort_by_cached_key(|op| op.invoked);

    let options = CheckOptions { real_time_writes: true, orders: None, ..options.clone() };
    let verdict = linearizable::check_registers(&shifted, &Context::new(&Case::default(), &options));
    if has_nothing_to_judge(&verdict) { Judgement::Holds } else { verdict.judgement }
}

/// Adds the operations of a key, with their spans as times, and with reads that begin `delta` earlier.
fn add_shifted(key: &Key<'_>, delta: u64, shifted: &mut Registers) {
    // Each entry has a time of completion, and the first end among the spans that completed from then on.
    let mut ends: Vec<(u64, u64)> =
        key.positions.iter().map(|at| (key.ops[*at].completed, key.spans[*at].ended)).collect();
    ends.sort_unstable();
    for at in (1..ends.len()).rev() {
        ends[at - 1].1 = ends[at - 1].1.min(ends[at].1);
    }

    let mut last_of_session: BTreeMap<u32, RegisterOp> = BTreeMap::new();
    for &at in &key.positions {
        let original = key.ops[at];
        let mut op = RegisterOp { invoked: key.spans[at].began, completed: key.spans[at].ended, ..original };
        if op.is_read() {
            let overlapping = ends.partition_point(|(time, _)| *time < original.invoked.saturating_sub(delta));
            op.invoked = op.invoked.min(ends[overlapping].1);
        }

        // A session is needed only to order a change after an operation that it touches.
        match last_of_session.get(&original.session).filter(|last| op.is_change() && last.completed == op.invoked) {
            Some(last) => op.session = last.session,
            None => {
                op.session = shifted.sessions;
                shifted.sessions += 1;
            }
        }
        op.process = ProcessId(op.session.into());
        last_of_session.insert(original.session, op);
        shifted.ops.push(op);
    }
}
