//! The life of each element of a container: who put it in, who looked at it, who took it out.
//!
//! An element is *surely inside* from the first end of any of its operations to the last beginning of any. Elements whose insertion is
//! indeterminate and which nobody saw were never there. What breaks every container: an element that came out though nobody put it
//! in, more often than it was put in, or before that began.

use std::collections::BTreeMap;

use super::interval_cover::chain;
use crate::checker::per_key;
use crate::history::event::Outcome;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text::capitalized;
use crate::verdict::budget::Budget;
use crate::verdict::{Judgement, Verdict};

/// Later than all that is recorded.
pub(super) const NEVER: u64 = u64::MAX;

/// What an operation on a container does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ElementOperation {
    Insert,
    Remove,
    /// Looks at what would be removed next.
    Look,
}

/// An element from its insertion to its removal.
#[derive(Clone, Debug)]
pub(super) struct Lifetime<'o, 'r> {
    pub(super) inserted: &'o RecordedOperation<'r>,
    pub(super) removed: Option<&'o RecordedOperation<'r>>,
    /// Beginning and end of the removal; both [`NEVER`] where there is none.
    pub(super) removal: (u64, u64),
    pub(super) looks: Vec<&'o RecordedOperation<'r>>,
}

impl Lifetime<'_, '_> {
    /// From when to when it is surely inside; `None`: there need be no such time.
    pub(super) fn inside(&self) -> Option<(u64, u64)> {
        let ends = self.looks.iter().map(|look| end(look)).chain([end(self.inserted), self.removal.1]);
        let begins = self.looks.iter().map(|look| begin(look)).chain([begin(self.inserted)]);
        let (from, to) = (ends.min()?, begins.max()?);
        let to = if self.removed.is_none() && self.removal.0 == NEVER { NEVER } else { to.max(self.removal.0) };
        (from < to).then_some((from, to))
    }
}

pub(super) fn begin(operation: &RecordedOperation<'_>) -> u64 {
    u64::from(operation.began)
}

pub(super) fn end(operation: &RecordedOperation<'_>) -> u64 {
    operation.ended.map_or(NEVER, u64::from)
}

/// What happened to a container.
#[derive(Clone, Debug, Default)]
pub(super) struct Elements<'o, 'r> {
    /// In the order of their insertions.
    pub(super) lives: Vec<Lifetime<'o, 'r>>,
    /// Removals and looks that found nothing.
    pub(super) found_empty: Vec<&'o RecordedOperation<'r>>,
    /// Indeterminate removals: each may have taken one element, or none.
    pub(super) open: Vec<&'o RecordedOperation<'r>>,
    /// An element that was put in more than once.
    pub(super) repeated: Option<&'r Datum>,
    /// Whether it was not found which of some equal elements came out when.
    pub(super) is_unmatched: bool,
    /// Elements that came out.
    pub(super) removed: u64,
    pub(super) looks: u64,
}

/// What can't have happened to any container.
pub(super) struct Impossible<'o, 'r> {
    kind: &'static str,
    element: &'r Datum,
    operations: Vec<&'o RecordedOperation<'r>>,
}

/// Whether a removal says that there was nothing.
pub(super) fn says_empty(value: &Datum) -> bool {
    value.is_nil() || matches!(value.as_name(), Some("empty" | "none" | "EMPTY"))
}

/// Reads what happened. `deed` knows the functions, `name_inserted` and `name_removed` what tells elements apart. Of equal elements the
/// one that was surely in first comes out first, or else the newest.
pub(super) fn elements<'o, 'r>(
    operations: &'o [RecordedOperation<'r>],
    deed: impl Fn(&str) -> Option<ElementOperation>,
    name_inserted: impl Fn(&'r Datum) -> &'r Datum,
    name_removed: impl Fn(&'r Datum) -> &'r Datum,
    newest_first: bool,
) -> Result<Elements<'o, 'r>, Impossible<'o, 'r>> {
    let mut elements = Elements::default();
    let mut by_name: BTreeMap<&Datum, Vec<usize>> = BTreeMap::new();
    let happened = || operations.iter().filter(|operation| operation.outcome != Outcome::Fail);
    for inserted in happened().filter(|operation| deed(operation.f()) == Some(ElementOperation::Insert)) {
        let name = name_inserted(inserted.argument());
        let known = by_name.entry(name).or_default();
        if !known.is_empty() {
            elements.repeated = Some(name);
        }
        known.push(elements.lives.len());
        elements.lives.push(Lifetime { inserted, removed: None, removal: (NEVER, NEVER), looks: Vec::new() });
    }
    for lives in by_name.values_mut().filter(|lives| lives.len() > 1) {
        lives.sort_by_cached_key(|at| (end(elements.lives[*at].inserted), begin(elements.lives[*at].inserted)));
    }
    let mut removals: BTreeMap<&Datum, Vec<&RecordedOperation<'_>>> = BTreeMap::new();
    for operation in happened() {
        let Some(deed) = deed(operation.f()).filter(|deed| *deed != ElementOperation::Insert) else { continue };
        let Some(result) = operation.result() else {
            if deed == ElementOperation::Remove {
                elements.open.push(operation);
            }
            continue;
        };
        if says_empty(result) {
            elements.found_empty.push(operation);
            continue;
        }
        let name = name_removed(result);
        let Some(lives) = by_name.get(name) else {
            return Err(Impossible { kind: "unexpected", element: result, operations: vec![operation] });
        };
        let first =
            lives.iter().copied().min_by_key(|at| begin(elements.lives[*at].inserted)).expect("the list is not empty");
        let inserted = elements.lives[first].inserted;
        if begin(inserted) > end(operation) {
            return Err(Impossible { kind: "too-early", element: result, operations: vec![operation, inserted] });
        }
        if deed == ElementOperation::Look {
            elements.looks += 1;
            elements.lives[first].looks.push(operation);
        } else {
            elements.removed += 1;
            removals.entry(name).or_default().push(operation);
        }
    }
    for (name, removals) in removals {
        let lives = &by_name[name];
        if let Some(operations) = too_many(&elements.lives, lives, &removals) {
            return Err(Impossible { kind: "duplicated", element: removals[0].value(), operations });
        }
        elements.is_unmatched |= !match_equals(&mut elements.lives, lives, &removals, newest_first);
    }
    let is_seen = |life: &Lifetime<'_, '_>| life.removed.is_some() || !life.looks.is_empty();
    elements.lives.retain(|life| life.inserted.is_ok() || is_seen(life));
    Ok(elements)
}

/// Of the removals of equal elements those that are more than had begun to be put in; `None`: there are no such.
fn too_many<'o, 'r>(
    all: &[Lifetime<'o, 'r>],
    lives: &[usize],
    removals: &[&'o RecordedOperation<'r>],
) -> Option<Vec<&'o RecordedOperation<'r>>> {
    let mut began: Vec<u64> = lives.iter().map(|at| begin(all[*at].inserted)).collect();
    began.sort_unstable();
    let mut removals = removals.to_vec();
    removals.sort_by_cached_key(|removal| end(removal));
    let is_wrong = |at: &usize| began.get(*at).is_none_or(|began| *began > end(removals[*at]));
    let first = (0..removals.len()).find(is_wrong)?;
    Some(removals[first.saturating_sub(1)..=first].to_vec())
}

/// Gives each removal one of some equal elements. False: one was left without.
fn match_equals<'o, 'r>(
    all: &mut [Lifetime<'o, 'r>],
    lives: &[usize],
    removals: &[&'o RecordedOperation<'r>],
    newest_first: bool,
) -> bool {
    // For each place the next one before it that is still inside, itself included; places count from 1, and 0 is none.
    let mut before: Vec<usize> = (0..=lives.len()).collect();
    let mut oldest = 0;
    for removal in removals {
        let fits = |at: &usize| all[lives[*at]].removed.is_none() && begin(all[lives[*at]].inserted) < end(removal);
        let mut place = lives.partition_point(|at| end(all[*at].inserted) < begin(removal));
        while newest_first && before[place] != place {
            before[place] = before[before[place]];
            place = before[place];
        }
        let newest = if newest_first { place.checked_sub(1) } else { None };
        while oldest < lives.len() && all[lives[oldest]].removed.is_some() {
            oldest += 1;
        }
        let Some(chosen) = newest.or_else(|| (oldest..lives.len()).find(fits)) else { return false };
        before[chosen + 1] = chosen;
        all[lives[chosen]].removed = Some(removal);
        all[lives[chosen]].removal = (begin(removal), end(removal));
    }
    true
}

impl Elements<'_, '_> {
    /// Lets indeterminate removals take elements that must have been out by some time: pairs of that time and a life. False: there are
    /// not enough of them.
    pub(super) fn take(&mut self, mut overdue: Vec<(u64, usize)>) -> bool {
        overdue.sort_unstable();
        let mut open: Vec<u64> = self.open.iter().map(|removal| begin(removal)).collect();
        open.sort_unstable();
        let mut enough = true;
        let mut open = open.into_iter().peekable();
        for (out_by, life) in overdue {
            match open.next_if(|began| *began < out_by) {
                Some(began) => self.lives[life].removal = (began, NEVER),
                None => enough = false,
            }
        }
        enough
    }

    /// Lets one indeterminate removal take all that was never taken: whatever is impossible then is impossible.
    pub(super) fn take_all(&mut self) {
        let Some(first) = self.open.iter().map(|removal| begin(removal)).min() else { return };
        self.lives.iter_mut().filter(|life| life.removed.is_none()).for_each(|life| life.removal = (first, NEVER));
    }
}

/// Fewest of these that `fail` together, when more never fail less; `None`: the time ended before they were found.
pub(super) fn fewest(all: Vec<usize>, budget: &Budget, fail: impl Fn(&[usize]) -> bool) -> Option<Vec<usize>> {
    let (mut needed, mut others): (Vec<usize>, Vec<usize>) = (Vec::new(), all);
    while !fail(&needed) {
        // The shortest beginning of the others that fails with those needed: its last one is needed, too.
        let fails = |length: usize| fail(&[&needed, &others[..length]].concat());
        let mut enough = 1;
        while enough < others.len() && !fails(enough) {
            enough = (2 * enough).min(others.len());
        }
        let (mut too_few, mut enough) = (enough / 2, enough);
        while too_few + 1 < enough {
            if budget.is_over() || needed.len() >= CORE_MAX {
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

/// Elements that an explanation names at most.
const CORE_MAX: usize = 8;

impl Impossible<'_, '_> {
    pub(super) fn tell(self, mut verdict: Verdict) -> Verdict {
        let Impossible { kind, element, operations } = self;
        verdict.violations = 1;
        verdict.found(kind, 1);
        for operation in &operations {
            verdict.involve(operation.index());
        }
        let who = |at: usize| capitalized(&per_key::operation_label(operations[at]));
        let last = match kind {
            "unexpected" => format!("{} received {element}, which was never inserted.", who(0)),
            "too-early" => {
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

/// Names those of the elements that left no moment to an operation; `spans` is when each was in its way.
pub(super) fn tell_inside(
    lives: &[Lifetime<'_, '_>],
    spans: &[(u64, u64)],
    operation: &RecordedOperation<'_>,
    verdict: &mut Verdict,
) {
    let in_the_way = chain(spans, begin(operation), end(operation));
    for at in in_the_way.iter().take(CORE_MAX) {
        let Lifetime { inserted, removed, .. } = &lives[*at];
        verdict.involve(inserted.index());
        let taken = removed.map_or_else(|| "no completed operation".to_owned(), per_key::operation_label);
        if let Some(removed) = removed {
            verdict.involve(removed.index());
        }
        let (who, element) = (capitalized(&per_key::operation_label(inserted)), inserted.argument());
        verdict.explanation.push(format!("{who} inserted {element}; {taken} removed it."));
    }
    if in_the_way.len() > CORE_MAX {
        verdict
            .explanation
            .push(format!("Further overlapping elements are not shown ({} more).", in_the_way.len() - CORE_MAX));
    }
}

/// Says that an operation found nothing though something was there all the time.
pub(super) fn tell_not_empty(
    lives: &[Lifetime<'_, '_>],
    found: &RecordedOperation<'_>,
    what: &str,
    mut verdict: Verdict,
) -> Verdict {
    let spans: Vec<(u64, u64)> = lives.iter().map(|life| life.inside().unwrap_or((0, 0))).collect();
    tell_inside(lives, &spans, found, &mut verdict);
    verdict.involve(found.index());
    let who = capitalized(&per_key::operation_label(found));
    verdict.because(
        Judgement::Violated,
        format!("{who} found the {what} empty, but the {what} held at least one element throughout that operation."),
    )
}
