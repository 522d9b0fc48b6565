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
//! ([`crate::registers::versions::graph`]). If the version graph of such a key shows no violation,
//! the checker tries to build a linearization ([`crate::registers::versions::linearization`]). If that
//! fails, it looks for a version order that matches each such read to a delete. That order proves
//! linearizability: sorting the operations by version, with each write before its reads, respects
//! real time. If no such order is found, the search decides.

use std::collections::BTreeSet;

use super::sequential;
use crate::checker::case::Case;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::read_results::is_read;
use crate::checker::semantics::Semantics;
use crate::checker::shape::{Shape, is_acknowledgement, is_composite};
use crate::checker::vocabulary::{Conflict, Signature, Vocabulary};
use crate::checker::{Checker, Domain, Needs, OrderOfWrites, Properties, RefutedBy, RegisterProperties, TimeOrder};
use crate::history::by_key::by_key;
use crate::history::event::{Function, History};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::registers::Registers;
use crate::history::registers::from_recording::{begins_as_zero, register_function};
use crate::registers::fast_path;
use crate::registers::versions::check::{check_guarantee, initial_verdict};
use crate::registers::versions::deletes::explains_reads_by_time_order;
use crate::registers::versions::graph::VersionGraph;
use crate::registers::versions::linearization::has_linearization;
use crate::search::check::{check_duplicate_writes, check_recording, confirm_by_search};
use crate::search::conditional::{self, Order};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The registry entry of this model. A single pass over the history can prove the model by showing
/// that every key is linearizable. `one_pass` then selects, from the counts of that pass, the
/// number of reads that could have violated this model.
pub(crate) const CHECKER: Checker = Checker {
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
            matches: |op| register_function(op.f()) == Some(Function::Write) || op.f() == "append",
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
            matches: |op| register_function(op.f()) == Some(Function::Delete),
            argument: Shape::Nothing,
            result: Shape::Acknowledgement,
        },
    ])
};

fn is_register_read(f: &str) -> bool {
    is_read(f) || register_function(f) == Some(Function::Read)
}

/// Finds reads that return a different kind of value than every write stores.
fn conflicts(operations: &[RecordedOperation<'_>]) -> Vec<Conflict> {
    let mut writes_scalars = false;
    let mut writes_collections = false;
    let mut scalar_reads = false;
    let mut collection_reads = false;
    let is_scalar = |value: &Datum| !is_composite(value) && !matches!(value, Datum::Nil | Datum::Int(0));
    for operation in operations {
        let written = match operation.f() {
            f if is_register_read(f) => {
                scalar_reads |= operation.result().is_some_and(is_scalar);
                collection_reads |= operation.result().is_some_and(is_composite);
                continue;
            }
            "append" => return Vec::new(),
            "cas" | "compare-and-set" => operation.argument().items().and_then(<[Datum]>::last),
            f if register_function(f).is_some() => Some(operation.argument()).filter(|value| !value.is_nil()),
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
    let conflicts = |op: &RecordedOperation<'_>| is_register_read(op.f()) && op.result().is_some_and(is_other_kind);
    operations.iter().enumerate().filter(|(_, op)| conflicts(op)).map(|(at, _)| (at, clause)).collect()
}

/// Every operation must reflect all operations that completed before it, in any session.
const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Everything, real_time: true };

/// Returns the verdict `holds` if the zone test proves it. This test is several times faster than
/// the version graph, but it cannot find or explain a violation.
pub(crate) fn prove_by_zones(registers: &Registers, is_run: bool, options: &CheckOptions) -> Option<Verdict> {
    fast_path::holds(initial_verdict(CHECKER.name, GUARANTEE, options), GUARANTEE, registers, is_run)
}

fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let verdict = check_values(case, options);
    match case.recording.as_ref() {
        Some(recording) if case.registers.is_none() && options.real_time_writes => {
            conditional::confirm(verdict, recording, Order::RealTime, options)
        }
        _ => verdict,
    }
}

/// Chooses between the version graph and the search, depending on the form of the history and on
/// whether its values are unique.
fn check_values(case: &Case, options: &CheckOptions) -> Verdict {
    if !options.real_time_writes {
        let reason = "Linearizability requires real-time order, but the option `real_time_writes` is false.";
        return Verdict::new(CHECKER.name).unknown(Reason::NotApplicable, reason);
    }

    let has_versions = case.recording.iter().flat_map(|it| &it.records).any(|record| record.version.is_some());
    // The zone test does not count the reads near faults, and does not validate recorded versions.
    if case.registers.is_none()
        && case.faults.is_empty()
        && !has_versions
        && let Some(verdict) =
            case.registers().ok().and_then(|registers| prove_by_zones(&registers, case.is_run(), options))
    {
        return verdict;
    }

    // The case contains only an imported history.
    if let Some(recording) = &case.recording
        && case.history.operations.is_empty()
        && case.registers.is_none()
    {
        // Use the fast version graph only if values are unique, which is rare in imported
        // histories. Recorded versions must be validated, which `check_recording` does.
        return match case.named_history() {
            Ok(history) if !has_versions && by_key(&history).iter().all(|key| key.duplicate.is_none()) => {
                let case = Case {
                    history: history.into_owned(),
                    phases: case.phases.clone(),
                    faults: case.faults.clone(),
                    ..Case::default()
                };
                let verdict = check_guarantee(CHECKER.name, GUARANTEE, &case, options);
                if verdict.judgement == Judgement::Violated && begins_as_zero(recording) {
                    // A read of 0 may have observed the initial value rather than a write of 0.
                    check_recording(CHECKER.name, recording, options).unwrap_or(verdict)
                } else if verdict.judgement == Judgement::Violated {
                    verdict
                } else {
                    let verdict = confirm_null_reads(&case.history, options, verdict);
                    // The search also counts a read after the first write as evidence, even if no
                    // version was overwritten.
                    let by_operations = || check_recording(CHECKER.name, recording, options).ok();
                    let holds = |found: &Verdict| found.judgement == Judgement::Holds;
                    match verdict.judgement {
                        Judgement::Unknown => by_operations().filter(holds).unwrap_or(verdict),
                        _ => verdict,
                    }
                }
            }
            _ => check_recording(CHECKER.name, recording, options).unwrap_or_else(|reason| {
                let reason = format!("The history does not consist of register or append operations: {reason}.");
                Verdict::new(CHECKER.name).unknown(Reason::NotApplicable, reason)
            }),
        };
    }

    // The case contains only a `Registers` history. Try it as it is, before converting it.
    if let Some(registers) = &case.registers
        && case.history.operations.is_empty()
        && case.faults.is_empty()
    {
        let verdict = check_guarantee(CHECKER.name, GUARANTEE, case, options);
        let is_deleted = || registers.ops.iter().any(|op| op.f == Function::Delete && op.is_change());
        if verdict.judgement == Judgement::Holds && !is_deleted() {
            return verdict;
        }
    }

    let Ok(history) = case.named_history() else {
        return check_guarantee(CHECKER.name, GUARANTEE, case, options);
    };
    let duplicate_keys: BTreeSet<String> =
        by_key(&history).iter().filter(|key| key.duplicate.is_some()).map(|key| key.key.to_owned()).collect();
    if duplicate_keys.is_empty() {
        let verdict = check_guarantee(CHECKER.name, GUARANTEE, case, options);
        return if verdict.judgement == Judgement::Violated {
            verdict
        } else {
            confirm_null_reads(&history, options, verdict)
        };
    }

    // Check the keys with unique values by the version graph, and the other keys by the search.
    let mut unique = history.clone().into_owned();
    let mut duplicated = history.into_owned();
    unique.operations.retain(|operation| !duplicate_keys.contains(&operation.key));
    duplicated.operations.retain(|operation| duplicate_keys.contains(&operation.key));
    let case = Case { history: unique, phases: case.phases.clone(), faults: case.faults.clone(), ..Case::default() };
    let fast = check_guarantee(CHECKER.name, GUARANTEE, &case, options);
    if fast.judgement == Judgement::Violated {
        return fast;
    }

    let fast = confirm_null_reads(&case.history, options, fast);
    if fast.judgement == Judgement::Violated {
        return fast;
    }
    check_duplicate_writes(&duplicated, options, fast)
}

/// Completes a verdict in which the version graph found no violation. The graph can miss violations
/// among `null` reads that may have observed a delete. If no version order explains those reads,
/// this function runs the search on their keys.
fn confirm_null_reads(history: &History, options: &CheckOptions, verdict: Verdict) -> Verdict {
    if history.operations.iter().all(|operation| operation.f != Function::Delete) {
        return verdict;
    }
    let keys = by_key(history);
    let ambiguous_keys = keys.iter().filter(|key| {
        let first = key.deletes.iter().map(|delete| key.operation(*delete).invoked).min();
        let may_follow_delete = |read: &u32| {
            let read = key.operation(*read);
            read.value.is_none() && first <= read.completed
        };
        first.is_some()
            && key.reads.iter().any(may_follow_delete)
            && !has_linearization(key)
            && !explains_reads_by_time_order(
                &VersionGraph::new(key, GUARANTEE, &Semantics::of_history(true)),
                GUARANTEE,
            )
    });
    let ambiguous_keys: BTreeSet<&str> = ambiguous_keys.map(|key| key.key).collect();
    if ambiguous_keys.is_empty() {
        return verdict;
    }
    let unresolved = history.operations.iter().filter(|operation| ambiguous_keys.contains(operation.key.as_str()));
    let unresolved = History { operations: unresolved.cloned().collect(), has_collections: false, notes: Vec::new() };
    confirm_by_search(&unresolved, options, verdict)
}
