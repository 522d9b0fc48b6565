//! What was pushed last is popped first, as one order of all operations that keeps real time.
//!
//! Elements that are pushed once are decided exactly and in near-linear time: [`crate::datatypes::queues::nesting`]. A pop that found nothing needs a moment
//! at which no element was surely inside. Indeterminate pops take what must have been gone by some time. What that does not decide (equal
//! elements, peeks, other elements taken by indeterminate pops) the search does, within its budget, and the verdict says so.
//! Unknown: nothing was popped.

use std::collections::BTreeMap;

use super::interval_cover::Cover;
use super::lifetimes::{
    ElementOperation, Elements, Lifetime, begin, elements, end, fewest, says_empty, tell_not_empty,
};
use super::nesting::{Nested, is_nested};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::search::model::{Call, Model, check_as_recorded};
use crate::util::text::{capitalized, counted};
use crate::verdict::budget::Budget;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "stack",
    meaning: "The history is linearizable as a stack: each pop returns the most recently pushed element that has \
        not been popped.",
    source: "Herlihy and Wing, Linearizability, 1990; Bouajjani, Emmi, Enea and Hamza, On reducing linearizability to \
                 state reachability, 2015",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Evidence of keys that only the search can decide.
pub(super) const FOR_SEARCH: &str = "left_to_the_search";

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    if case.recording.as_ref().is_some_and(|recording| recording.no_real_time) {
        return Verdict::new(CHECKER.name)
            .unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let verdict = per_key::check_each_key(CHECKER.name, case, |operations, verdict| {
        check_one(operations, verdict, &options.budget)
    });
    searched(verdict, || check_as_recorded(CHECKER.name, &Stack::of(case), case, options))
}

/// What the search says, where it has to decide.
pub(super) fn searched(verdict: Verdict, search: impl FnOnce() -> Verdict) -> Verdict {
    if verdict.judgement != Judgement::Unknown || !verdict.evidence.contains_key(FOR_SEARCH) {
        return verdict;
    }
    // What follows the first sentence says that something is not known.
    let why = verdict.explanation.into_iter().take(1);
    let mut found = search();
    found.assumptions.extend(verdict.assumptions);
    found.explanation.extend(why);
    found
}

/// Whether a recording is about a stack.
fn is_about(seen: &Workload<'_>) -> bool {
    // Most other histories end this at their first record.
    if !seen.recording.client_records().all(|record| deed(&record.f).is_some()) {
        return false;
    }
    let functions = per_key::function_names(seen.recording);
    functions.contains(&"push") && functions.contains(&"pop")
}

fn deed(f: &str) -> Option<ElementOperation> {
    match f {
        "push" => Some(ElementOperation::Insert),
        "pop" => Some(ElementOperation::Remove),
        "peek" | "top" => Some(ElementOperation::Look),
        _ => None,
    }
}

fn check_one(operations: &[RecordedOperation<'_>], mut verdict: Verdict, budget: &Budget) -> Verdict {
    let mut elements = match elements(operations, deed, |value| value, |value| value, true) {
        Ok(elements) => elements,
        Err(impossible) => return impossible.tell(verdict),
    };
    verdict.count("pushes", elements.lives.len() as u64);
    verdict.count("pops", elements.removed);
    verdict.count("found_empty", elements.found_empty.len() as u64);
    verdict.count("indeterminate_pops", elements.open.len() as u64);
    if elements.removed + elements.looks + elements.found_empty.len() as u64 == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::TooLittle, "No pop or peek completed, so there is nothing to check.");
    }
    let was_enough = elements.open.is_empty() || {
        let overdue = overdue(&elements);
        elements.take(overdue)
    };
    let breach = breach(&elements);
    let is_certain = elements.repeated.is_none();
    match breach {
        None if elements.looks == 0 && !elements.is_unmatched => {
            let pops = counted(elements.removed, "pop");
            return verdict
                .because(Judgement::Holds, format!("Checked {pops}: the history is linearizable as a stack."));
        }
        Some(breach) if is_certain && was_enough && !elements.open.is_empty() => {
            let mut lenient = elements.clone();
            lenient.take_all();
            if self::breach(&lenient).is_some() {
                return tell(&elements, breach, verdict, budget);
            }
        }
        Some(breach) if is_certain => return tell(&elements, breach, verdict, budget),
        _ => {}
    }
    verdict.count(FOR_SEARCH, 1);
    let why = match elements.repeated {
        Some(element) => format!("{element} was pushed more than once"),
        None if elements.looks > 0 => "the history contains peeks".to_owned(),
        None => "indeterminate pops could have taken any of several elements".to_owned(),
    };
    verdict.unknown(Reason::Undecided, format!("A full linearizability search was needed because {why}."))
}

/// Elements that an indeterminate pop must have taken, and by when: they were on top of one that was popped, or in a stack that was empty.
fn overdue(elements: &Elements<'_, '_>) -> Vec<(u64, usize)> {
    let lives = &elements.lives;
    let popped: Vec<&Lifetime<'_, '_>> = lives.iter().filter(|life| life.removed.is_some()).collect();
    let left = lives.iter().enumerate().filter(|(_, life)| life.removed.is_none());
    let out_by = |life: &Lifetime<'_, '_>| {
        let (began, ended) = (begin(life.inserted), end(life.inserted));
        let under = popped.iter().filter(|other| end(other.inserted) < began && ended < other.removal.0);
        let empty = elements.found_empty.iter().filter(|pop| ended < begin(pop)).map(|pop| end(pop));
        under.map(|other| other.removal.1).chain(empty).min()
    };
    left.filter_map(|(at, life)| Some((out_by(life)?, at))).collect()
}

/// Why there is no order.
enum Breach {
    /// This one of those that found nothing.
    NotEmpty(usize),
    NotNested,
}

fn nested(life: &Lifetime<'_, '_>) -> Option<Nested> {
    Some(Nested { first: begin(life.inserted), inside: life.inside()?, last: life.removal.1 })
}

fn breach(elements: &Elements<'_, '_>) -> Option<Breach> {
    if !elements.found_empty.is_empty() {
        let mut cover = Cover::default();
        elements.lives.iter().filter_map(Lifetime::inside).for_each(|inside| cover.add(inside));
        let is_wrong = |pop: &&RecordedOperation<'_>| cover.first_gap(begin(pop), end(pop)).is_none();
        if let Some(at) = elements.found_empty.iter().position(is_wrong) {
            return Some(Breach::NotEmpty(at));
        }
    }
    let all: Vec<Nested> = elements.lives.iter().filter_map(nested).collect();
    (!is_nested(&all)).then_some(Breach::NotNested)
}

fn tell(elements: &Elements<'_, '_>, breach: Breach, mut verdict: Verdict, budget: &Budget) -> Verdict {
    verdict.violations = 1;
    let lives = &elements.lives;
    if let Breach::NotEmpty(at) = breach {
        verdict.found("not-empty", 1);
        let pop = elements.found_empty[at];
        return tell_not_empty(lives, pop, "stack", verdict);
    }
    verdict.found("not-on-top", 1);
    let mut all: Vec<usize> = (0..lives.len()).filter(|at| lives[*at].inside().is_some()).collect();
    all.sort_by_cached_key(|at| (lives[*at].removal.0, *at));
    let fail = |chosen: &[usize]| !is_nested(&chosen.iter().filter_map(|at| nested(&lives[*at])).collect::<Vec<_>>());
    let Some(mut needed) = fewest(all, budget, fail) else {
        return verdict.because(
            Judgement::Violated,
            "In every order that respects real time, some pop returns an element that is not on top of the \
             stack.",
        );
    };
    needed.sort_by_cached_key(|at| begin(lives[*at].inserted));
    for at in &needed {
        verdict.involve(lives[*at].inserted.index());
        if let Some(pop) = lives[*at].removed {
            verdict.involve(pop.index());
        }
    }
    for at in &needed {
        let pushed = lives[*at].inserted;
        verdict.explanation.push(format!(
            "{} pushed {}.",
            capitalized(&per_key::operation_label(pushed)),
            pushed.argument()
        ));
    }
    needed.sort_by_cached_key(|at| lives[*at].removal);
    for at in &needed {
        let element = lives[*at].inserted.argument();
        verdict.explanation.push(match lives[*at].removed {
            Some(pop) => format!("{} popped {element}.", capitalized(&per_key::operation_label(pop))),
            None => format!("No completed pop returned {element}."),
        });
    }
    verdict.because(
        Judgement::Violated,
        "In every order that respects real time, one of these elements is popped while another is above it on \
         the stack.",
    )
}

/// A stack for the search. Elements are numbers of [`Stack::elements`].
struct Stack {
    elements: BTreeMap<Datum, u32>,
}

impl Stack {
    fn of(case: &Case) -> Stack {
        let mut elements = BTreeMap::new();
        for record in case.recording.iter().flat_map(Recording::client_records) {
            let next = elements.len() as u32;
            elements.entry(record.value.clone()).or_insert(next);
        }
        Stack { elements }
    }
}

impl Model for Stack {
    type State = Vec<u32>;

    fn initial(&self) -> Vec<u32> {
        Vec::new()
    }

    fn step(&self, stack: &Vec<u32>, call: &Call) -> Option<Vec<u32>> {
        let mut stack = stack.clone();
        match (deed(&call.f), &call.result) {
            (Some(ElementOperation::Insert), _) => stack.push(self.elements[&call.argument]),
            (Some(ElementOperation::Remove), None) => drop(stack.pop()),
            (Some(ElementOperation::Remove), Some(result)) if says_empty(result) => {
                return stack.is_empty().then_some(stack);
            }
            (Some(ElementOperation::Remove), Some(result)) => {
                return (stack.pop()? == self.elements[result]).then_some(stack);
            }
            (Some(ElementOperation::Look), Some(result)) if says_empty(result) => {
                return stack.is_empty().then_some(stack);
            }
            (Some(ElementOperation::Look), Some(result)) => {
                return (*stack.last()? == self.elements[result]).then_some(stack);
            }
            (Some(ElementOperation::Look) | None, _) => {}
        }
        Some(stack)
    }
}
