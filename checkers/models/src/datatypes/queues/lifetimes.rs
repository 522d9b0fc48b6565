//! Tracks the lifetime of each element in a container (a stack or a priority queue): its insertion,
//! peeks and removal. An operation is *indeterminate* if it is unknown whether it took effect.
//!
//! An element is *definitely inside* from the earliest end to the latest start of its operations.
//! An element whose insertion is indeterminate and that was never observed is treated as never
//! inserted. Every container is violated by an element that is returned without being inserted,
//! before its insertion began, or more often than it was inserted.

use std::collections::BTreeMap;

use super::interval_cover::chain;
use crate::checker::per_key;
use crate::verdict::budget::Budget;
use crate::verdict::kind::Kind;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::capitalized;

/// A time after the end of the history.
pub(super) const NEVER: u64 = u64::MAX;

/// The effect of an operation on a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ElementOperation {
    Insert,
    Remove,
    /// Returns the next element without removing it.
    Peek,
}

/// An element from its insertion to its removal.
#[derive(Clone, Debug)]
pub(super) struct Lifetime<'o, 'r> {
    pub(super) inserted: &'o PairedOperation<'r>,
    pub(super) removed: Option<&'o PairedOperation<'r>>,
    /// The start and end of the removal. Both are [`NEVER`] if there is none.
    pub(super) removal: (u64, u64),
    pub(super) peeks: Vec<&'o PairedOperation<'r>>,
}

impl Lifetime<'_, '_> {
    /// Returns the interval in which the element is definitely inside, if there is one.
    pub(super) fn inside(&self) -> Option<(u64, u64)> {
        let ends = self.peeks.iter().map(|peek| end(peek)).chain([end(self.inserted), self.removal.1]);
        let begins = self.peeks.iter().map(|peek| begin(peek)).chain([begin(self.inserted)]);
        let from = ends.min()?;
        let to = begins.max()?;
        let to = if self.removed.is_none() && self.removal.0 == NEVER { NEVER } else { to.max(self.removal.0) };
        (from < to).then_some((from, to))
    }
}

/// Returns the position at which an operation began.
pub(super) fn begin(operation: &PairedOperation<'_>) -> u64 {
    u64::from(operation.began)
}

/// Returns the position at which an operation ended, or [`NEVER`] if it is indeterminate.
pub(super) fn end(operation: &PairedOperation<'_>) -> u64 {
    operation.ended.map_or(NEVER, u64::from)
}

/// The element lifetimes and other operations of one container.
#[derive(Clone, Debug, Default)]
pub(super) struct Elements<'o, 'r> {
    /// The lifetimes, in insertion order.
    pub(super) lifetimes: Vec<Lifetime<'o, 'r>>,
    /// The removals and peeks that found the container empty.
    pub(super) found_empty: Vec<&'o PairedOperation<'r>>,
    /// The indeterminate removals. Each may have taken one element.
    pub(super) indeterminate_removals: Vec<&'o PairedOperation<'r>>,
    /// An element that was inserted more than once, if there is one.
    pub(super) repeated: Option<&'r Datum>,
    /// Whether some removal could not be matched to one of several equal elements.
    pub(super) is_unmatched: bool,
    /// The number of elements that were removed.
    pub(super) removed: u64,
    pub(super) peeks: u64,
}

/// A violation that does not depend on the kind of container, such as the removal of an element
/// that was never inserted.
pub(super) struct ElementViolation<'o, 'r> {
    kind: Kind,
    element: &'r Datum,
    operations: Vec<&'o PairedOperation<'r>>,
}

/// Whether a result means that the container was empty.
pub(super) fn means_empty(value: &Datum) -> bool {
    value.is_nil() || matches!(value.as_name(), Some("empty" | "none" | "EMPTY"))
}

/// Matches removals and peeks to insertions. `classify` identifies the functions, and
/// `name_inserted` and `name_removed` extract an element's identity. Equal elements are removed
/// oldest first, unless `newest_first` is set.
pub(super) fn elements<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
    classify: impl Fn(&str) -> Option<ElementOperation>,
    name_inserted: impl Fn(&'r Datum) -> &'r Datum,
    name_removed: impl Fn(&'r Datum) -> &'r Datum,
    newest_first: bool,
) -> Result<Elements<'o, 'r>, ElementViolation<'o, 'r>> {
    let mut elements = Elements::default();
    let mut by_name: BTreeMap<&Datum, Vec<usize>> = BTreeMap::new();
    let not_failed = || operations.iter().filter(|operation| operation.outcome != Outcome::Fail);
    for inserted in not_failed().filter(|operation| classify(operation.f()) == Some(ElementOperation::Insert)) {
        let name = name_inserted(inserted.argument());
        let known = by_name.entry(name).or_default();
        if !known.is_empty() {
            elements.repeated = Some(name);
        }
        known.push(elements.lifetimes.len());
        elements.lifetimes.push(Lifetime { inserted, removed: None, removal: (NEVER, NEVER), peeks: Vec::new() });
    }
    for lifetimes in by_name.values_mut().filter(|lifetimes| lifetimes.len() > 1) {
        lifetimes.sort_by_key(|at| (end(elements.lifetimes[*at].inserted), begin(elements.lifetimes[*at].inserted)));
    }

    let mut removals: BTreeMap<&Datum, Vec<&PairedOperation<'_>>> = BTreeMap::new();
    for operation in not_failed() {
        let Some(kind) = classify(operation.f()).filter(|kind| *kind != ElementOperation::Insert) else { continue };
        let Some(result) = operation.result() else {
            if kind == ElementOperation::Remove {
                elements.indeterminate_removals.push(operation);
            }
            continue;
        };
        if means_empty(result) {
            elements.found_empty.push(operation);
            continue;
        }

        let name = name_removed(result);
        let Some(lifetimes) = by_name.get(name) else {
            return Err(ElementViolation { kind: Kind::Unexpected, element: result, operations: vec![operation] });
        };
        let first = lifetimes
            .iter()
            .copied()
            .min_by_key(|at| begin(elements.lifetimes[*at].inserted))
            .expect("the list is not empty");
        let inserted = elements.lifetimes[first].inserted;
        if begin(inserted) > end(operation) {
            return Err(ElementViolation {
                kind: Kind::TooEarly,
                element: result,
                operations: vec![operation, inserted],
            });
        }

        if kind == ElementOperation::Peek {
            elements.peeks += 1;
            elements.lifetimes[first].peeks.push(operation);
        } else {
            elements.removed += 1;
            removals.entry(name).or_default().push(operation);
        }
    }

    for (name, removals) in removals {
        let lifetimes = &by_name[name];
        if let Some(operations) = find_excess_removals(&elements.lifetimes, lifetimes, &removals) {
            return Err(ElementViolation { kind: Kind::Duplicated, element: removals[0].value(), operations });
        }
        elements.is_unmatched |= !match_equal_elements(&mut elements.lifetimes, lifetimes, &removals, newest_first);
    }

    let is_seen = |lifetime: &Lifetime<'_, '_>| lifetime.removed.is_some() || !lifetime.peeks.is_empty();
    elements.lifetimes.retain(|lifetime| lifetime.inserted.is_ok() || is_seen(lifetime));
    Ok(elements)
}

/// Returns the offending removals if a value was removed more often than its insertion had begun.
fn find_excess_removals<'o, 'r>(
    all: &[Lifetime<'o, 'r>],
    lifetimes: &[usize],
    removals: &[&'o PairedOperation<'r>],
) -> Option<Vec<&'o PairedOperation<'r>>> {
    let mut began: Vec<u64> = lifetimes.iter().map(|at| begin(all[*at].inserted)).collect();
    began.sort_unstable();
    let mut removals = removals.to_vec();
    removals.sort_by_key(|removal| end(removal));
    let is_wrong = |at: &usize| began.get(*at).is_none_or(|began| *began > end(removals[*at]));
    let first = (0..removals.len()).find(is_wrong)?;
    Some(removals[first.saturating_sub(1)..=first].to_vec())
}

/// Matches each removal to one of several equal elements. Returns false if one has no match.
fn match_equal_elements<'o, 'r>(
    all: &mut [Lifetime<'o, 'r>],
    lifetimes: &[usize],
    removals: &[&'o PairedOperation<'r>],
    newest_first: bool,
) -> bool {
    // A union-find that maps each position in `lifetimes` to the nearest position at or before it
    // whose element is still inside. Positions start at 1, and 0 means none.
    let mut before: Vec<usize> = (0..=lifetimes.len()).collect();
    let mut oldest = 0;
    for removal in removals {
        let fits =
            |at: &usize| all[lifetimes[*at]].removed.is_none() && begin(all[lifetimes[*at]].inserted) < end(removal);
        let mut position = lifetimes.partition_point(|at| end(all[*at].inserted) < begin(removal));
        while newest_first && before[position] != position {
            before[position] = before[before[position]];
            position = before[position];
        }
        let newest = if newest_first { position.checked_sub(1) } else { None };
        while oldest < lifetimes.len() && all[lifetimes[oldest]].removed.is_some() {
            oldest += 1;
        }
        let Some(chosen) = newest.or_else(|| (oldest..lifetimes.len()).find(fits)) else { return false };
        before[chosen + 1] = chosen;
        all[lifetimes[chosen]].removed = Some(removal);
        all[lifetimes[chosen]].removal = (begin(removal), end(removal));
    }
    true
}

/// Returns a minimal subset for which the monotonic predicate `fail` is true. Returns `None` if the
/// time runs out or the subset is too large.
pub(super) fn find_minimal_subset(
    all: Vec<usize>,
    budget: &Budget,
    fail: impl Fn(&[usize]) -> bool,
) -> Option<Vec<usize>> {
    let mut needed: Vec<usize> = Vec::new();
    let mut others: Vec<usize> = all;
    while !fail(&needed) {
        // Find the shortest prefix of `others` that fails with `needed`. Its last element is
        // needed.
        let fails = |length: usize| fail(&[&needed, &others[..length]].concat());
        let mut enough = 1;
        while enough < others.len() && !fails(enough) {
            enough = (2 * enough).min(others.len());
        }
        let mut too_few = enough / 2;
        while too_few + 1 < enough {
            if budget.is_over() || needed.len() >= LISTED_ELEMENTS_MAX {
                return None;
            }
            let middle = too_few.midpoint(enough);
            if fails(middle) { enough = middle } else { too_few = middle }
        }
        others.truncate(enough);
        needed.push(others.pop()?);
    }
    Some(needed)
}

/// The maximum number of elements that an explanation lists.
const LISTED_ELEMENTS_MAX: usize = 8;

impl ElementViolation<'_, '_> {
    pub(super) fn explain(self, mut verdict: Verdict) -> Verdict {
        let ElementViolation { kind, element, operations } = self;
        verdict.violations = 1;
        verdict.found(kind, 1);
        for operation in &operations {
            verdict.involve(operation.index());
        }
        let who = |at: usize| capitalized(&per_key::operation_label(operations[at]));
        let last = match kind {
            Kind::Unexpected => format!("{} received {element}, which was never inserted.", who(0)),
            Kind::TooEarly => {
                verdict.explanation.push(format!("{} received {element}.", who(0)));
                format!(
                    "{} inserted that element, but the insert began only after the element had been returned.",
                    who(1)
                )
            }
            _ => {
                verdict.explanation.push(format!("{} removed {element}.", who(0)));
                format!(
                    "{} removed it again, so it was removed more often than it was inserted.",
                    who(operations.len() - 1)
                )
            }
        };
        verdict.because(Judgement::Violated, last)
    }
}

/// Explains which elements blocked an operation for its entire duration. `spans` has the interval
/// in which each element blocked it.
pub(super) fn explain_blockers(
    lifetimes: &[Lifetime<'_, '_>],
    spans: &[(u64, u64)],
    operation: &PairedOperation<'_>,
    verdict: &mut Verdict,
) {
    let blocking = chain(spans, begin(operation), end(operation));
    for at in blocking.iter().take(LISTED_ELEMENTS_MAX) {
        let Lifetime { inserted, removed, .. } = &lifetimes[*at];
        verdict.involve(inserted.index());
        let taken = removed.map_or_else(|| "no completed operation".to_owned(), per_key::operation_label);
        if let Some(removed) = removed {
            verdict.involve(removed.index());
        }
        let who = capitalized(&per_key::operation_label(inserted));
        let element = inserted.argument();
        verdict.explanation.push(format!("{who} inserted {element}; {taken} removed it."));
    }
    if blocking.len() > LISTED_ELEMENTS_MAX {
        verdict.explanation.push(format!(
            "Further overlapping elements are not shown ({} more).",
            blocking.len() - LISTED_ELEMENTS_MAX
        ));
    }
}

/// Explains that an operation found the container empty although it never was.
pub(super) fn explain_not_empty(
    lifetimes: &[Lifetime<'_, '_>],
    found: &PairedOperation<'_>,
    container: &str,
    mut verdict: Verdict,
) -> Verdict {
    let spans: Vec<(u64, u64)> = lifetimes.iter().map(|lifetime| lifetime.inside().unwrap_or((0, 0))).collect();
    explain_blockers(lifetimes, &spans, found, &mut verdict);
    verdict.involve(found.index());
    let who = capitalized(&per_key::operation_label(found));
    verdict.because(
        Judgement::Violated,
        format!("{who} found the {container} empty, but the {container} held at least one element throughout that operation."),
    )
}
