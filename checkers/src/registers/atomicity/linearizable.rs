//! Linearizability of each register (Herlihy and Wing, 1990): all operations on a key fit one order in which every read
//! returns the newest version, and an operation that was over before another began comes first. Registers are
//! independent: a history is linearizable if and only if it is for every key.
//!
//! With unique values it is known which write a read saw, and versions are ordered instead of operations (Gibbons and
//! Korach, *Testing shared memories*, 1997): one version comes before another when any operation on it, its write or a
//! read, was over before any operation on the other began. The register is linearizable if and only if that order has no
//! cycle and no read was over before its write began. A write that is indeterminate counts from its invocation on, and
//! only if it was read; that it was acknowledged counts as an observation of its own version. So an acknowledged write
//! that a crash loses is found by the first read after it, also when it is overwritten soon.
//!
//! Where values are equal, time mostly says which write a read saw, and versions in the history say it of registers with
//! compare-and-set, too; lists and texts built by appends show their order themselves. What is left is ordered by a search
//! with a budget ([`crate::search`]); beyond the budget it is `unknown`. The verdict says which of them it was.
//!
//! Deletes have no value of their own, so versions alone do not say which one a read of `null` saw
//! ([`crate::registers::versions::graph`]). Where the versions of such a key show no violation, an order of them in which each of these
//! reads has its delete shows that it holds: by version, then its change before its reads, the operations are in an order
//! that keeps real time. Where none of the orders tried does, the operations are ordered by the search too, and what that
//! finds counts.

use std::collections::BTreeSet;

use super::sequential;
use crate::checker::case::Case;
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::read_results::is_read;
use crate::checker::shape::{Shape, is_acknowledgement, is_composite};
use crate::checker::vocabulary::{Conflict, Signature, Vocabulary};
use crate::checker::{Checker, Domain, RegisterProperties, TimeOrder};
use crate::history::by_key::by_key;
use crate::history::event::{Function, History};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::registers::from_recording::{begins_as_zero, register_function};
use crate::registers::versions::check::check_guarantee;
use crate::registers::versions::deletes::are_explained;
use crate::registers::versions::graph::VersionGraph;
use crate::search::check::{check_duplicate_writes, check_recording, confirm_by_search};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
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
    check,
};

/// The operations that the register models understand. Only this model can check `cas` and `append`; the others say so.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary {
    conflicts,
    ..Vocabulary::of(&[
        Signature { matches: |it| is_register_read(it.f()), argument: Shape::Nothing, result: Shape::Any },
        Signature {
            matches: |it| register_function(it.f()) == Some(Function::Write) || it.f() == "append",
            argument: Shape::Any,
            result: Shape::Acknowledgement,
        },
        Signature {
            matches: |it| matches!(it.f(), "cas" | "compare-and-set"),
            argument: Shape::Custom("a pair of the expected value and the new value", |value, _| {
                matches!(value.items(), Some([_, _]))
            }),
            result: Shape::Custom("an acknowledgment, and the type `fail` if the comparison failed", |value, it| {
                is_acknowledgement(value, it) || it.argument().items().and_then(<[Datum]>::last) == Some(value)
            }),
        },
        Signature {
            matches: |it| register_function(it.f()) == Some(Function::Delete),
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
    let (mut writes_scalars, mut writes_collections) = (false, false);
    let (mut scalar_reads, mut collection_reads) = (false, false);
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
    let conflicts = |it: &RecordedOperation<'_>| is_register_read(it.f()) && it.result().is_some_and(is_other_kind);
    operations.iter().enumerate().filter(|(_, it)| conflicts(it)).map(|(at, _)| (at, clause)).collect()
}

const GUARANTEE: Guarantee = Guarantee { session: SessionGuarantee::Everything, real_time: true };

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    if !options.real_time_writes {
        let reason = "Linearizability requires real-time order, but the option `real_time_writes` is false.";
        return Verdict::new(CHECKER.name).unknown(Reason::NotApplicable, reason);
    }
    if let Some(recording) = &case.recording
        && case.history.operations.is_empty()
        && case.registers.is_none()
    {
        // Histories of others repeat their values as a rule; those that do not are ordered fast. Versions say the order
        // themselves, and have to be checked.
        let has_versions = recording.records.iter().any(|record| record.version.is_some());
        return match case.named_history() {
            Ok(history) if !has_versions && by_key(&history).iter().all(|key| key.duplicate.is_none()) => {
                let case = Case { history: history.into_owned(), ..Case::default() };
                let verdict = check_guarantee(CHECKER.name, GUARANTEE, &case, options);
                if verdict.judgement == Judgement::Violated && begins_as_zero(recording) {
                    // The 0 that was there at first may be read beside one that was written.
                    check_recording(CHECKER.name, recording, options).unwrap_or(verdict)
                } else if verdict.judgement == Judgement::Violated {
                    verdict
                } else {
                    let verdict = with_deletes(&case.history, options, verdict);
                    // A read after the first write could have been stale, too, though no version had replaced another.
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
    let doubled: BTreeSet<String> =
        by_key(&history).iter().filter(|key| key.duplicate.is_some()).map(|key| key.key.to_owned()).collect();
    if doubled.is_empty() {
        let verdict = check_guarantee(CHECKER.name, GUARANTEE, case, options);
        return if verdict.judgement == Judgement::Violated {
            verdict
        } else {
            with_deletes(&history, options, verdict)
        };
    }
    let (mut unique, mut equal) = (history.clone().into_owned(), history.into_owned());
    unique.operations.retain(|operation| !doubled.contains(&operation.key));
    equal.operations.retain(|operation| doubled.contains(&operation.key));
    let case = Case { history: unique, faults: case.faults.clone(), ..Case::default() };
    let fast = check_guarantee(CHECKER.name, GUARANTEE, &case, options);
    if fast.judgement == Judgement::Violated {
        return fast;
    }
    let fast = with_deletes(&case.history, options, fast);
    if fast.judgement == Judgement::Violated {
        return fast;
    }
    check_duplicate_writes(&equal, options, fast)
}

/// The verdict on a history whose versions show no violation, after the operations on keys of which `null` may have been
/// read after a delete were put in order.
fn with_deletes(history: &History, options: &CheckOptions, verdict: Verdict) -> Verdict {
    let keys = by_key(history);
    let unsure = keys.iter().filter(|key| {
        let first = key.deletes.iter().map(|delete| key.operation(*delete).invoked).min();
        let may_be_of_one = |read: &u32| {
            let read = key.operation(*read);
            read.value.is_none() && first <= read.completed
        };
        first.is_some()
            && key.reads.iter().any(may_be_of_one)
            && !are_explained(&VersionGraph::new(key, GUARANTEE, true), GUARANTEE, true)
    });
    let unsure: BTreeSet<&str> = unsure.map(|key| key.key).collect();
    if unsure.is_empty() {
        return verdict;
    }
    let of_them = history.operations.iter().filter(|operation| unsure.contains(operation.key.as_str()));
    let of_them = History { operations: of_them.cloned().collect(), has_collections: false, notes: Vec::new() };
    confirm_by_search(&of_them, options, verdict)
}
