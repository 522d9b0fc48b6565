//! Linearizability of registers (Herlihy and Wing, 1990). The operations on each key must have a
//! total order that respects real time and in which every read returns the latest write. A history
//! is linearizable if and only if each key is.
//!
//! A *version* is the state that one write or delete produced. With unique values, each read
//! identifies its write, so it is enough to order the versions (Gibbons and Korach, *Testing shared
//! memories*, 1997). One version precedes another if any operation on the first completed before
//! any operation on the second started. These constraints form the *version graph*. The register is
//! linearizable if and only if that graph is acyclic and no read completed before its write
//! started.
//!
//! For a history without faults, the checker first tries the faster zone test
//! ([`crate::registers::fast_path`]), which can only prove that the model holds.
//!
//! An indeterminate write counts only if it was read. An acknowledgment counts as an observation of
//! the written version. So the first read after a crash detects a lost write, even if that write is
//! overwritten soon afterward.
//!
//! Repeated values, compare-and-set and appends are handled by [`crate::search`], which tries its
//! shortcuts and then a search. If the search exceeds its budget, the verdict is `unknown`. The
//! verdict states which algorithm decided.
//!
//! A read of `null` does not identify the delete that it observed
//! (`registers::versions::graph`). If the version graph of such a key shows no violation,
//! the checker tries to build a linearization (`registers::versions::linearization`). If that
//! fails, it looks for a version order that matches each such read to a delete. That order proves
//! linearizability: sorting the operations by version, with each write before its reads, respects
//! real time. If no such order is found, the search decides.

use super::sequential;
use crate::checker::context::Context;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::read_results::is_read;
use crate::checker::semantics::Semantics;
use crate::checker::shape::{Shape, is_composite};
use crate::checker::vocabulary::{Conflict, Operations, Signature, Vocabulary};
use crate::checker::{Checker, Domain, Needs, OrderOfWrites, Properties, RefutedBy, RegisterProperties, TimeOrder};
use crate::registers::fast_path;
use crate::registers::input::not_registers;
use crate::registers::versions::check::{check_keys_by_versions, initial_verdict};
use crate::registers::versions::deletes::explains_reads_by_time_order;
use crate::registers::versions::graph::VersionGraph;
use crate::registers::versions::linearization::has_linearization;
use crate::search::check::{check_history, check_keys};
use crate::search::conditional::{self, Order};
use crate::verdict::combine::Vacuous;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::by_key::{KeyHistory, by_key};
use hearsay_history::event::Function;
use hearsay_history::ignorable::is_acknowledgement;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::registers::NotRegisters;
use hearsay_history::registers::Registers;

/// The registry entry of this model. A single pass over the history can prove the model by showing
/// that every key is linearizable. `one_pass` then selects, from the counts of that pass, the
/// number of reads that could have violated this model.
pub const CHECKER: Checker = Checker {
    name: "linearizable",
    meaning: "Each register behaves like a single copy: every operation takes effect at one instant between its start and its end.",
    source: "Herlihy and Wing, 1990; Gibbons and Korach, Testing shared memories, 1997 (known reads-from)",
    domain: Domain::Registers(RegisterProperties {
        guarantee: Some(GUARANTEE),
        one_pass: Some(|seen| seen.in_time),
        ..RegisterProperties::BY_KEY
    }),
    order: TimeOrder::Known { in_sessions: Some(sequential::CHECKER.name) },
    properties: Properties {
        needs: Needs::FinalReads,
        refuted_by: RefutedBy::EarlierUntilOverwritten,
        write_order: OrderOfWrites::RealTime,
        ..Properties::DEFAULT
    },
    check,
};

/// The operations that the register models understand. Only this model can check `cas` and
/// `append`; the other models report that they cannot.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary {
    conflicts,
    ..Vocabulary::of(&[
        Signature { matches: |op| is_register_read(op.f()), argument: Shape::Nothing, result: Shape::Any },
        Signature {
            matches: |op| Function::of_register(op.f()) == Some(Function::Write) || op.f() == "append",
            argument: Shape::Any,
            result: Shape::Acknowledgement,
        },
        Signature {
            matches: |op| matches!(op.f(), "cas" | "compare-and-set"),
            argument: Shape::Custom("a pair of the expected value and the new value", |value, _| {
                matches!(value.items(), Some([_, _]))
            }),
            result: Shape::Custom("an acknowledgment, and the type `fail` if the comparison failed", |value, op| {
                is_acknowledgement(value, op) || op.argument().items().and_then(<[Datum]>::last) == Some(value)
            }),
        },
        Signature {
            matches: |op| Function::of_register(op.f()) == Some(Function::Delete),
            argument: Shape::Nothing,
            result: Shape::Acknowledgement,
        },
    ])
};

fn is_register_read(f: &str) -> bool {
    is_read(f) || Function::of_register(f) == Some(Function::Read)
}

/// Finds reads that return a different kind of value than every write stores.
fn conflicts(operations: Operations<'_>) -> Vec<Conflict> {
    let mut writes_scalars = false;
    let mut writes_collections = false;
    let mut scalar_reads = false;
    let mut collection_reads = false;
    let is_scalar = |value: &Datum| !is_composite(value) && !matches!(value, Datum::Nil | Datum::Int(0));
    for operation in operations.iter() {
        let written = match operation.f() {
            f if is_register_read(f) => {
                scalar_reads |= operation.result().is_some_and(is_scalar);
                collection_reads |= operation.result().is_some_and(is_composite);
                continue;
            }
            "append" => return Vec::new(),
            "cas" | "compare-and-set" => operation.argument().items().and_then(<[Datum]>::last),
            f if Function::of_register(f).is_some() => Some(operation.argument()).filter(|value| !value.is_nil()),
            _ => None,
        };
        writes_scalars |= written.is_some_and(|value| !is_composite(value));
        writes_collections |= written.is_some_and(is_composite);
    }
    let (is_other_kind, clause): (fn(&Datum) -> bool, _) = match (writes_scalars, writes_collections) {
        (_, false) if collection_reads => (is_composite, "no client writes a collection to the register"),
        (false, true) if scalar_reads => (is_scalar, "clients only write collections to the register"),
        _ => return Vec::new(),
    };
    let conflicts = |op: &PairedOperation<'_>| is_register_read(op.f()) && op.result().is_some_and(is_other_kind);
    operations.iter().enumerate().filter(|(_, op)| conflicts(op)).map(|(at, _)| (at, clause)).collect()
}

/// Every operation must reflect all operations that completed before it, in any session.
const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Everything, real_time: true };

/// Returns the verdict `holds` if the zone test proves it. This test is several times faster than
/// the version graph, but it cannot find or explain a violation.
pub fn prove_by_zones(registers: &Registers, is_run: bool, options: &CheckOptions) -> Option<Verdict> {
    fast_path::holds(initial_verdict(CHECKER.name, GUARANTEE, options), GUARANTEE, registers, is_run)
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let options = context.options;
    if !options.real_time_writes {
        let reason = "Linearizability requires real-time order, but the option `real_time_writes` is false.";
        return Verdict::new(CHECKER.name).unknown(Reason::NotApplicable, reason);
    }

    // Only the search knows compare-and-set and appends, and validates recorded versions.
    let search = || check_history(CHECKER.name, history, options);
    let verdict = match history.registers() {
        Ok(registers) if !history.has_versions() && history.has_real_time() => {
            let verdict = check_registers(registers, context);
            match verdict.judgement {
                // A read of 0 may have observed the initial value rather than a write of 0.
                Judgement::Violated | Judgement::Unknown if history.starts_at_zero() => search().unwrap_or(verdict),
                // The search also counts a read after the first write as evidence.
                Judgement::Unknown if has_nothing_to_judge(&verdict) && context.run.history.operations.is_empty() => {
                    search().ok().filter(|found| found.judgement == Judgement::Holds).unwrap_or(verdict)
                }
                _ => verdict,
            }
        }
        Err(unfit @ NotRegisters::Collections) => return not_registers(CHECKER.name, unfit),
        _ => search().unwrap_or_else(|reason| {
            let reason = format!("The history does not consist of register or append operations: {reason}.");
            Verdict::new(CHECKER.name).unknown(Reason::NotApplicable, reason)
        }),
    };
    conditional::confirm(verdict, history, Order::RealTime, options)
}

/// Checks plain registers. Each key gets the fastest algorithm that can decide it.
pub(crate) fn check_registers(registers: &Registers, context: &Context<'_>) -> Verdict {
    // The zone test does not count the reads near faults.
    if context.run.faults.is_empty()
        && let Some(verdict) = prove_by_zones(registers, context.is_run(), context.options)
    {
        return verdict;
    }

    let keys = by_key(registers);
    let (unique, repeated): (Vec<_>, Vec<_>) = keys.iter().partition(|key| key.duplicate.is_none());
    let semantics = Semantics::of_history(true);
    let by_versions = check_keys_by_versions(CHECKER.name, GUARANTEE, registers, &unique, context, &semantics);
    let search = |keys: &[&KeyHistory<'_>]| check_keys(CHECKER.name, registers, keys, context.options);

    let mut parts = Vec::new();
    if !repeated.is_empty() {
        parts.push(search(&repeated));
    }
    if by_versions.judgement != Judgement::Violated {
        let undecided: Vec<_> =
            unique.iter().copied().filter(|key| has_undecided_null_reads(key, &semantics)).collect();
        let mut found = search(&undecided);
        if found.judgement != Judgement::Holds && !has_nothing_to_judge(&found) {
            // The version graph has already counted the evidence of these keys.
            found.evidence.retain(|name, _| Reason::find(name).is_some());
            parts.push(found);
        }
    }
    if !unique.is_empty() || parts.is_empty() {
        parts.push(by_versions);
    }
    Verdict::combine(parts, Vacuous::Neutral)
}

/// Whether the version graph can miss a violation among the `null` reads of a key, because no version
/// order is known to match them to its deletes.
fn has_undecided_null_reads(key: &KeyHistory<'_>, semantics: &Semantics) -> bool {
    let Some(first) = key.deletes.first().map(|delete| key.operation(*delete).invoked) else { return false };
    key.reads.iter().map(|read| key.operation(*read)).any(|read| read.absent && first <= read.completed)
        && !has_linearization(key)
        && !explains_reads_by_time_order(&VersionGraph::new(key, GUARANTEE, semantics), GUARANTEE)
}
