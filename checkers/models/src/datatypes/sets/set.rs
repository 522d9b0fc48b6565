//! Checks a set that is read once at the end (Jepsen's `checker/set`).
//!
//! The last successful read must contain every element whose add was acknowledged before it began;
//! a missing one is *lost*. It must contain no element that no client tried to add (*unexpected*).
//! An element of an indeterminate add that is present is *recovered*. Unlike in Jepsen, an add that
//! was still in flight when the read began cannot be lost. Duplicates are only counted;
//! [`crate::datatypes::sets::set_full`] rejects them. The verdict is unknown if the set was never
//! read.
//!
//! An element whose adds all failed must not be present either (*revived*, as in Jepsen's tests of
//! CockroachDB). Every final read ([`crate::checker::final_reads`]) must pass, and the verdict is
//! unknown if only early reads succeeded.

use std::collections::BTreeMap;

use super::history::{Read, SetHistory, is_add};
use super::removals;
use crate::checker::context::Context;
use crate::checker::final_reads::{self, Finality};
use crate::checker::read_results::{is_read, is_write};
use crate::checker::shape::{Shape, is_composite};
use crate::checker::vocabulary::{Conflict, Operations, Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, Timing, per_key};
use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::summary::OperationSummary;
use hearsay_history::util::text::{capitalized, counted};

/// The `set` model.
pub const CHECKER: Checker = Checker {
    name: "set",
    meaning: "The final read of a set contains every element whose add was acknowledged, and only elements that may have been added.",
    source: "Kingsbury, Jepsen: checker/set",
    domain: Domain::Data(applies, &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties {
        reads_nil_as_empty: true,
        needs: Needs::FinalSetOfEachNode,
        timing: Timing::Deadline(&[Kind::Lost, Kind::Missing]),
        counts: &[("acknowledged", "lost-add")],
        ..Properties::DEFAULT
    },
    check,
};

/// The signature of an operation that adds one element.
pub(crate) const ADD: Signature = Signature { matches: is_add, argument: Shape::Value, result: Shape::Acknowledgement };

/// The signature of a read of the entire set.
pub(crate) const READ: Signature =
    Signature { matches: |op| is_read(op.f()), argument: Shape::Nothing, result: Shape::Collection };

/// A read that is invoked as `[key nil]` but returns no such pair. As in Jepsen, the added pairs
/// are then the elements.
const READ_OF_PAIRS: Signature = Signature {
    matches: |op| is_read(op.f()) && op.key().is_none() && matches!(op.argument().items(), Some([_, Datum::Nil])),
    argument: Shape::Any,
    ..READ
};

/// The operations that `set` and `set-full` understand.
pub static OPERATIONS: Vocabulary =
    Vocabulary { conflicts, depends_on_end: true, ..Vocabulary::of(&[ADD, READ_OF_PAIRS, READ]) };

/// Finds reads that return something other than a collection of the added elements.
pub(crate) fn conflicts<'r>(operations: Operations<'r>) -> Vec<Conflict> {
    let operations = &Vec::from_iter(operations.iter());
    let adds = || operations.iter().filter(|operation| is_add(operation));
    let items = |operation: &PairedOperation<'r>| -> Option<&'r [Datum]> {
        if !is_read(operation.f()) {
            return None;
        }
        operation.result()?.items().filter(|items| !items.is_empty())
    };
    let reads = || operations.iter().enumerate().filter_map(|(at, operation)| Some((at, items(operation)?)));
    let (Some(_), Some((_, first))) = (adds().next(), reads().next()) else { return Vec::new() };

    // A pair without a separate key is one element for Jepsen's checker, even if the reads do not
    // return pairs.
    let is_batch = |add: &PairedOperation<'_>| {
        is_composite(add.argument())
            && (add.key().is_some() || add.argument().items().is_none_or(|items| items.len() != 2))
    };

    // In the dirty-reads workloads, a write updates every row of a table, and a read returns one
    // value per row.
    let is_table = |(_, rows): (usize, &[Datum])| {
        (rows.len() > 2 || (rows.len() == 2 && reads().nth(1).is_some()))
            && rows.iter().all(|row| *row == rows[0])
            && adds().filter(|add| *add.argument() == rows[0]).count() < rows.len()
    };

    let clause = if adds().all(|add| !is_composite(add.argument()))
        && reads().all(|(_, items)| items.iter().any(is_composite))
    {
        "clients add single values, not rows"
    } else if adds().all(is_batch) && reads().all(|(_, items)| !items.iter().any(is_composite)) {
        "clients add collections, not single values"
    } else if adds().all(|add| is_write(add.f()) && add.f() != "append")
        && reads().all(|(_, rows)| rows.len() == first.len())
        && reads().any(is_table)
    {
        "that looks like the rows of a table that each write updates together, not like a set"
    } else {
        return Vec::new();
    };
    reads().map(|(at, _)| (at, clause)).collect()
}

/// Whether clients add or write single elements and read the entire collection.
pub(crate) fn applies(workload: &Workload<'_>) -> bool {
    if workload.has("add") || workload.has("broadcast") {
        // This model does not support removals.
        return !removals::applies(workload) && !workload.adds_numbers();
    }
    workload.collects_writes()
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        check_key(operations, context.is_run(), verdict)
    })
}

/// Ranks an operation by how certain it is to have taken effect.
fn certainty(operation: &OperationSummary) -> u8 {
    match operation.outcome {
        Outcome::Fail => 0,
        Outcome::Info => 1,
        Outcome::Ok => 2,
    }
}

/// Checks one set. It converts only the reads that the model examines.
fn check_key(operations: &[PairedOperation<'_>], is_run: bool, verdict: Verdict) -> Verdict {
    let reads = operations.iter().filter(|operation| is_read(operation.f()) && operation.is_ok());
    let last_end = reads.filter_map(|read| read.ended).max();
    let last_add = operations.iter().filter(|add| is_add(add) && add.is_ok()).filter_map(|add| add.ended).max();

    let is_examined = |operation: &&PairedOperation<'_>| {
        is_add(operation)
            || final_reads::is_marked(operation)
            || operation.ended == last_end
            || (!is_run && Some(operation.began) >= last_add)
    };
    check_history(&SetHistory::of(operations.iter().filter(is_examined), is_run), verdict)
}

/// Checks the reads of one set that are marked as final, and its last read.
pub fn check_history(history: &SetHistory, verdict: Verdict) -> Verdict {
    let reads = || history.reads.iter().filter(|read| read.operation.is_ok());
    let Some(last) = reads().max_by_key(|read| read.operation.ended) else {
        return verdict.unknown(Reason::NothingToJudge, "The set was never read.");
    };
    let finals = reads().filter(|read| read.is_final);
    let mut final_verdicts = finals.map(|read| check_read(history, read, verdict.clone()));
    let violated = final_verdicts.find(|verdict| verdict.judgement == Judgement::Violated);
    violated.unwrap_or_else(|| {
        // A slow early read can end after the final reads.
        let classified = history.classified_reads();
        let timely = classified.iter().filter(|(_, finality)| *finality != Finality::Early);
        let last = timely.map(|(read, _)| *read).max_by_key(|read| read.operation.ended).unwrap_or(last);
        account_for_final_reads(history, Some(last), check_read(history, last, verdict))
    })
}

/// Corrects a verdict that takes the last successful read for the final state. That read may be
/// early, and other nodes may disagree with it. The caller has already checked the read `last`.
pub(super) fn account_for_final_reads(history: &SetHistory, last: Option<&Read>, mut verdict: Verdict) -> Verdict {
    let mut reads = history.classified_reads();
    let are_all_early = !reads.is_empty() && reads.iter().all(|(_, finality)| *finality == Finality::Early);
    if are_all_early
        && !verdict.evidence.contains_key(per_key::IDLE_KEYS)
        && verdict.kinds.iter().all(|found| found.is(Kind::Lost))
    {
        return Verdict::new(&verdict.checker).unknown(Reason::NotObserved, final_reads::NONE_SUCCEEDED);
    }
    if verdict.judgement != Judgement::Holds {
        return verdict;
    }

    reads.retain(|(read, finality)| {
        *finality == Finality::Final || (*finality == Finality::Latest && read.node.is_some())
    });
    reads.retain(|(read, _)| last.is_none_or(|last| !std::ptr::eq(*read, last)));
    reads.sort_by_key(|(_, finality)| *finality != Finality::Final);

    for (read, finality) in reads {
        // `set-full` has its own rules for everything except missing elements.
        let found = check_read(history, read, Verdict::new(&verdict.checker));
        if !found.kinds.iter().any(|found| found.is(Kind::Lost) || verdict.checker == CHECKER.name) {
            continue;
        }
        if finality == Finality::Final {
            return found;
        }

        verdict.explanation = found.explanation;
        let reason = "That node was not read again, and the history does not show that it had time to converge. \
                      Mark the final reads with the field `final`.";
        return verdict.unknown(Reason::NotObserved, reason);
    }
    verdict
}

/// Extends a violation with the final read that lacks the most acknowledged elements, if it lacks more
/// than the `reported` ones. That read comes first in the explanation.
pub(super) fn add_final_losses(history: &SetHistory, last: Option<&Read>, reported: u64, verdict: Verdict) -> Verdict {
    if verdict.judgement != Judgement::Violated {
        return verdict;
    }
    let losses = |found: &Verdict| found.kinds.iter().find(|found| found.is(Kind::Lost)).map_or(0, |found| found.count);
    let mut reads = history.classified_reads();
    reads.retain(|(read, finality)| *finality == Finality::Final && last.is_none_or(|last| !std::ptr::eq(*read, last)));
    let checked = reads.iter().map(|(read, _)| check_read(history, read, Verdict::new(&verdict.checker)));
    let Some(worst) = checked.max_by_key(losses).filter(|worst| losses(worst) > reported) else { return verdict };

    let further = losses(&worst) - reported;
    let mut verdict = Verdict { explanation: [worst.explanation, verdict.explanation].concat(), ..verdict };
    verdict.violations += further;
    verdict.found(Kind::Lost, further);
    verdict.evidence.entry(Figure::Lost.into()).and_modify(|lost| *lost += further as f64);
    for operation in worst.operations {
        verdict.involve(operation);
    }
    verdict
}

/// Compares one read with the adds, and reports lost, unexpected and revived elements.
fn check_read(history: &SetHistory, read: &Read, mut verdict: Verdict) -> Verdict {
    let result = read.result();
    let read = &read.operation;
    let reader = format!("The final read, by {},", read.label());
    let elements = match result {
        Ok(elements) => elements,
        Err(value) => {
            let reason = format!("{reader} returned {value} instead of the elements of the set.");
            return verdict.unknown(Reason::Malformed, reason);
        }
    };

    // For each element, the most certain add, and among acknowledged adds the first to complete.
    // The second field counts how often the read contains the element.
    let mut adds: Vec<(&OperationSummary, u64)> = Vec::with_capacity(history.added as usize);
    for (add, element) in history.adds.iter().map(|add| (&add.operation, add.element)) {
        let Some((best, _)) = adds.get_mut(element as usize) else {
            adds.push((add, 0));
            continue;
        };
        let sooner = best.is_ok() && add.is_ok() && add.ended < best.ended;
        if sooner || certainty(add) > certainty(best) {
            *best = add;
        }
    }

    let mut unexpected: BTreeMap<&Datum, u64> = BTreeMap::new();
    for element in elements {
        match adds.get_mut(*element as usize) {
            Some((_, times)) => *times += 1,
            None => *unexpected.entry(history.element(*element)).or_default() += 1,
        }
    }

    // Returns the matching elements in ascending order, each with its add.
    let sorted = |matches: &dyn Fn(&OperationSummary, u64) -> bool| {
        let matching = adds.iter().zip(0..).filter(|((add, times), _)| matches(add, *times));
        let mut matching: Vec<_> = matching.map(|((add, _), element)| (history.element(element), *add)).collect();
        matching.sort_unstable_by_key(|(element, _)| *element);
        matching
    };
    let is_required = |add: &OperationSummary| add.is_ok() && add.ended < Some(read.began);
    let lost = sorted(&|add, times| is_required(add) && times == 0);
    let revived = sorted(&|add, times| add.outcome == Outcome::Fail && times > 0);

    let acknowledged = adds.iter().filter(|(add, _)| add.is_ok()).count() as u64;
    let required_count = adds.iter().filter(|(add, _)| is_required(add)).count();
    let present =
        |outcome: Outcome| adds.iter().filter(|(add, times)| add.outcome == outcome && *times > 0).count() as u64;
    let times_read = || adds.iter().map(|(_, times)| times).chain(unexpected.values());
    let duplicated = times_read().filter(|times| **times > 1).count() as u64;
    let recovered = present(Outcome::Info);

    verdict.count("adds", adds.len() as u64);
    verdict.count("acknowledged", acknowledged);
    verdict.count("read", times_read().filter(|times| **times > 0).count() as u64);
    verdict.count("recovered", recovered);
    verdict.count("duplicated", duplicated);
    verdict.count("failed_but_read", present(Outcome::Fail));
    verdict.count(Figure::Lost, lost.len() as u64);
    verdict.count("unexpected", unexpected.len() as u64);
    verdict.violations = (lost.len() + unexpected.len() + revived.len()) as u64;

    let mut problems = Vec::new();
    if let Some((element, add)) = lost.first() {
        verdict.found(Kind::Lost, lost.len() as u64);
        verdict.involve(add.index);
        verdict
            .explanation
            .push(format!("{} added {element}, and the add was acknowledged.", capitalized(&add.label())));
        let elements = per_key::abbreviated_list(lost.iter().map(|(element, _)| *element));
        problems.push(format!("is missing {elements} (acknowledged before the read started)"));
    }
    if !unexpected.is_empty() {
        verdict.found(Kind::Unexpected, unexpected.len() as u64);
        problems.push(format!("contains {}, which no client added", per_key::abbreviated_list(unexpected.into_keys())));
    }
    if let Some((element, add)) = revived.first() {
        verdict.found(Kind::Revived, revived.len() as u64);
        verdict.involve(add.index);
        verdict.explanation.push(format!("{} tried to add {element}, and the add failed.", capitalized(&add.label())));
        let elements = per_key::abbreviated_list(revived.iter().map(|(element, _)| *element));
        problems.push(format!("contains {elements}, which only failed operations added"));
    }

    verdict.involve(read.index);
    if verdict.violations > 0 {
        return verdict.because(Judgement::Violated, format!("{reader} {}.", problems.join(" and ")));
    }

    if required_count == 0 {
        if acknowledged == 0 {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        let reason = "No add was acknowledged before the final read, so no element could have been lost.";
        return verdict.unknown(Reason::NothingToJudge, reason);
    }

    let mut summary = format!(
        "{reader} contains {} acknowledged before it started{}, and no unexpected element.",
        if required_count == 1 { "the 1 element".to_owned() } else { format!("all {required_count} elements") },
        if recovered > 0 { format!(", {recovered} from indeterminate adds") } else { String::new() }
    );
    if duplicated > 0 {
        summary += &format!(" It contains {} more than once.", counted(duplicated, "element"));
    }
    verdict.because(Judgement::Holds, summary)
}
