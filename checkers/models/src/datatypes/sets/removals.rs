//! Checks an observed-remove set (Shapiro et al., *Conflict-free replicated data types*, 2011). An
//! element must be present from its add until its removal, and absent afterwards.
//!
//! An element may be added and removed any number of times ([`super::elements`]). It is:
//!
//! - *lost* if a read lacks it, an add was acknowledged before the read began, and no removal can
//!   have taken effect between the two;
//! - *resurrected* if a read contains it, a removal was acknowledged before the read began, and no
//!   add can have taken effect between the two;
//! - *unexpected* if a read contains it and it was never added, or its add definitely failed.
//!
//! Indeterminate adds and removals may take effect at any time. Every read is checked, so reads
//! whose quorums do not overlap the writes' quorums cause violations. The verdict is unknown if no
//! read followed a removal.

use std::collections::{BTreeMap, BTreeSet};

use super::elements::{Element, Elements, Premises, elements};
use super::history::{contents, is_add};
use super::set;
use crate::checker::context::Context;
use crate::checker::read_results::is_read;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, final_reads, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `removals` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "removals",
    meaning: "An added element stays in the set until its removal starts, and returns after an acknowledged removal only if it is added again.",
    source: "Shapiro et al., Conflict-free replicated data types, 2011 (observed-remove set)",
    domain: Domain::Data(applies, &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties {
        reads_nil_as_empty: true,
        needs: Needs::FinalReads,
        counts: &[("gone_as_due", "resurrected-element"), ("held_as_due", "lost-add")],
        ..Properties::DEFAULT
    },
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary =
    Vocabulary { conflicts: set::conflicts, ..Vocabulary::of(&[set::ADD, set::READ, REMOVE]) };

/// A removal, whose argument is one element or a list of elements.
pub(crate) const REMOVE: Signature =
    Signature { matches: |op| op.f() == "remove", argument: Shape::Any, result: Shape::Acknowledgement };

pub(crate) fn applies(workload: &Workload<'_>) -> bool {
    workload.has("add") && workload.has("remove")
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let premises = Premises { removes_observed: context.is_run(), are_reads_current: true };
    per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        final_reads::require_success(operations, check_key(operations, premises, verdict))
    })
}

/// A kind of violation for one element in one read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Violation {
    Lost,
    Resurrected,
    Unexpected,
}

/// Checks every read of one set against the adds and removals of each element.
fn check_key(operations: &[PairedOperation<'_>], premises: Premises, mut verdict: Verdict) -> Verdict {
    let elements = elements(operations, premises);
    let removals = operations.iter().filter(|operation| operation.f() == "remove" && operation.is_ok()).count() as u64;

    let reads = operations.iter().filter(|operation| is_read(operation.f()) && operation.is_ok());
    let reads: Vec<_> = reads.filter_map(|read| Some((read, contents(read)?))).collect();
    let Findings { violations, correctly_present, correctly_absent, follows_removal } =
        check_reads(operations, &elements, &reads);

    verdict.count("elements", elements.len() as u64);
    verdict.count("removals", removals);
    verdict.count("reads", reads.len() as u64);
    verdict.count("held_as_due", correctly_present);
    verdict.count("gone_as_due", correctly_absent);
    for (kind, name) in [
        (Violation::Resurrected, Kind::Resurrected),
        (Violation::Lost, Kind::Lost),
        (Violation::Unexpected, Kind::Unexpected),
    ] {
        let of_kind: Vec<_> = violations.iter().filter(|(found, ..)| *found == kind).collect();
        let Some((_, element, read)) = of_kind.iter().min_by_key(|(.., read)| *read) else { continue };
        verdict.found(name, of_kind.len() as u64);
        verdict.violations += of_kind.len() as u64;
        explain(&mut verdict, kind, element, elements.get(element), reads[*read].0);
    }
    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if !follows_removal {
        if removals == 0 {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        let removals = counted(removals, "acknowledged removal");
        return verdict.unknown(
            Reason::NothingToJudge,
            format!("The history has {removals}, but no later read could have shown a removed element."),
        );
    }
    let reads = counted(reads.len() as u64, "read");
    let message = format!(
        "Checked {reads}: removed elements were correctly absent {correctly_absent} times, and other elements correctly present {correctly_present} times."
    );
    verdict.because(Judgement::Holds, message)
}

/// The result of comparing the reads of one set with its elements.
#[derive(Default)]
struct Findings<'r> {
    /// Each violation with its element and the index of its read.
    violations: Vec<(Violation, &'r Datum, usize)>,
    correctly_present: u64,
    correctly_absent: u64,
    /// Whether some read began after a removal was acknowledged.
    follows_removal: bool,
}

/// Checks the reads in the order of their starts. Each read is compared only with the elements that
/// it returned and those that were in the set when it began, so removed elements cost nothing.
fn check_reads<'r>(
    operations: &[PairedOperation<'r>],
    elements: &Elements<'_, 'r>,
    reads: &[(&PairedOperation<'r>, &'r [Datum])],
) -> Findings<'r> {
    let mut removal_ends: Vec<u32> = elements.values().filter_map(Element::first_removed).collect();
    removal_ends.sort_unstable();

    let mut adds: Vec<_> = operations.iter().filter(|operation| is_add(operation) && operation.is_ok()).collect();
    adds.sort_by_key(|add| add.ended);
    let mut adds = adds.into_iter().peekable();

    let mut order: Vec<usize> = (0..reads.len()).collect();
    order.sort_by_key(|at| reads[*at].0.began);

    let mut findings = Findings::default();
    let mut live: BTreeMap<&Datum, &Element<'_, '_>> = BTreeMap::new();
    for at in order {
        let (read, items) = reads[at];
        let present: BTreeSet<&Datum> = items.iter().collect();

        while let Some(add) = adds.next_if(|add| add.ended < Some(read.began)) {
            live.insert(add.argument(), &elements[add.argument()]);
        }
        // An element that even an instant read may lack is not required again until its next add.
        let mut instant = *read;
        instant.ended = Some(read.began);
        live.retain(|_, state| state.required_by(&instant).is_some());
        for (element, _) in live.iter().filter(|(_, state)| state.required_by(read).is_some()) {
            if present.contains(element) {
                findings.correctly_present += 1;
            } else {
                findings.violations.push((Violation::Lost, element, at));
            }
        }

        let removed = removal_ends.partition_point(|removed| *removed < read.began) as u64;
        findings.follows_removal |= removed > 0;
        findings.correctly_absent += removed;
        for element in present {
            let state = elements.get(element);
            let was_removed = state.and_then(Element::first_removed).is_some_and(|removed| removed < read.began);
            findings.correctly_absent -= u64::from(was_removed);

            if state.and_then(|state| state.forbidden_by(read)).is_some() {
                findings.violations.push((Violation::Resurrected, element, at));
            }
            if state.and_then(|state| state.last_add(read)).is_none() {
                findings.violations.push((Violation::Unexpected, element, at));
            }
        }
    }
    findings
}

/// Explains one violation by citing the element's add, its removal and the read.
fn explain(
    verdict: &mut Verdict,
    violation: Violation,
    element: &Datum,
    state: Option<&Element<'_, '_>>,
    read: &PairedOperation<'_>,
) {
    let add = state.and_then(|state| state.required_by(read).or_else(|| state.last_add(read)).or(state.first_add));
    if let Some(add) = add {
        let add_outcome = match add.outcome {
            Outcome::Ok => ", and the add was acknowledged",
            Outcome::Fail => ", but the add failed",
            Outcome::Info => "",
        };
        verdict.involve(add.index());
        verdict
            .explanation
            .push(format!("{} added {element}{add_outcome}.", capitalized(&per_key::operation_label(add))));
    }

    if violation == Violation::Resurrected
        && let Some(removal) = state.and_then(|state| state.forbidden_by(read))
    {
        verdict.involve(removal.index());
        let who = capitalized(&per_key::operation_label(removal));
        verdict.explanation.push(format!("{who} removed the element, and the removal was acknowledged."));
    }

    verdict.involve(read.index());
    let who = capitalized(&per_key::operation_label(read));
    verdict.explanation.push(match violation {
        Violation::Resurrected => format!("{who} read the element after the removal."),
        Violation::Lost => format!("{who} did not see the element, although no client had started to remove it."),
        Violation::Unexpected if add.is_some() => format!("{who} read the element anyway."),
        Violation::Unexpected => format!("{who} read {element}, which no client added."),
    });
}
