//! Checks that a history is linearizable as a stack.
//!
//! Histories with unique elements are decided exactly and in near-linear time by
//! [`crate::datatypes::queues::nesting`]. An element is *definitely inside* the stack from the end
//! of its push to the start of its pop. A pop that finds the stack empty needs a moment at which no
//! element is definitely inside. Indeterminate pops (those with an unknown outcome) are assigned to
//! elements that must have been removed by some time. The remaining cases (equal elements, peeks,
//! other indeterminate pops) use the linearizability search within its budget, and the verdict says
//! so. The verdict is unknown if no pop or peek completed.

use std::collections::BTreeMap;

use super::indeterminate::Deadline;
use super::interval_cover::Cover;
use super::lifetimes::{
    ElementOperation, Elements, Lifetime, begin, elements, end, explain_not_empty, find_minimal_subset, means_empty,
};
use super::nesting::{PushPopTimes, is_nested, split_into_parts};
use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::search::model::{Call, Model, check_as_recorded};
use crate::verdict::budget::Budget;
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `stack` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "stack",
    meaning: "The history is linearizable as a stack: each pop returns the most recently pushed element that has \
        not been popped.",
    source: "Herlihy and Wing, Linearizability, 1990; Bouajjani, Emmi, Enea and Hamza, On reducing linearizability to \
                 state reachability, 2015",
    domain: Domain::Exclusive { vocabulary: &OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    properties: Properties::SAFETY,
    check,
};

static OPERATIONS: Vocabulary =
    Vocabulary::of(&[Signature::any(|op| matches!(op.f(), "push" | "pop" | "peek" | "top"))]);

/// The evidence entry that marks a key that only the search can decide.
pub(super) const NEEDS_SEARCH: &str = "left_to_the_search";

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    if !history.has_real_time() {
        return Verdict::new(CHECKER.name)
            .unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let verdict = per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        check_key(operations, verdict, &context.options.budget)
    });
    search_if_needed(verdict, || check_as_recorded(CHECKER.name, &Stack::of(history), history, context.options))
}

/// Runs the search if the verdict is marked with [`NEEDS_SEARCH`].
pub(super) fn search_if_needed(verdict: Verdict, search: impl FnOnce() -> Verdict) -> Verdict {
    if verdict.judgement != Judgement::Unknown || !verdict.evidence.contains_key(NEEDS_SEARCH) {
        return verdict;
    }
    // Keep only the reason for the search. The later sentences describe the unknown verdict.
    let why = verdict.explanation.into_iter().take(1);
    let mut found = search();
    found.assumptions.extend(verdict.assumptions);
    found.explanation.extend(why);
    found
}

/// Whether a recording consists of stack operations.
fn applies(workload: &Workload<'_>) -> bool {
    // Most other histories fail this test at their first record.
    if !workload.history.client_events().all(|record| classify(record.f()).is_some()) {
        return false;
    }
    let functions = workload.history.function_names();
    functions.contains(&"push") && functions.contains(&"pop")
}

fn classify(f: &str) -> Option<ElementOperation> {
    match f {
        "push" => Some(ElementOperation::Insert),
        "pop" => Some(ElementOperation::Remove),
        "peek" | "top" => Some(ElementOperation::Peek),
        _ => None,
    }
}

/// Checks one stack by interval analysis, or marks the verdict as needing the search.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict, budget: &Budget) -> Verdict {
    let mut elements = match elements(operations, classify, |value| value, |value| value, true) {
        Ok(elements) => elements,
        Err(impossible) => return impossible.explain(verdict),
    };

    verdict.count("pushes", elements.lifetimes.len() as u64);
    verdict.count("pops", elements.removed);
    verdict.count("found_empty", elements.found_empty.len() as u64);
    verdict.count("indeterminate_pops", elements.indeterminate_removals.len() as u64);
    if elements.removed + elements.peeks + elements.found_empty.len() as u64 == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::TooLittle, "No pop or peek completed, so there is nothing to check.");
    }

    let had_enough_pops = elements.indeterminate_removals.is_empty() || assign_indeterminate_pops(&mut elements);

    let violation = violation(&elements);
    let is_certain = elements.repeated.is_none();
    match violation {
        None if elements.peeks == 0 && !elements.is_unmatched => {
            let pops = counted(elements.removed, "pop");
            return verdict
                .because(Judgement::Holds, format!("Checked {pops}: the history is linearizable as a stack."));
        }
        Some(_) if is_certain && had_enough_pops && !elements.indeterminate_removals.is_empty() => {
            let mut lenient = elements.clone();
            lenient.assume_all_removed();
            if let Some(violation) = self::violation(&lenient) {
                return explain(&lenient, violation, verdict, budget);
            }
        }
        Some(violation) if is_certain => return explain(&elements, violation, verdict, budget),
        _ => {}
    }

    verdict.count(NEEDS_SEARCH, 1);
    let why = match elements.repeated {
        Some(element) => format!("{element} was pushed more than once"),
        None if elements.peeks > 0 => "the history contains peeks".to_owned(),
        None => "indeterminate pops could have taken any of several elements".to_owned(),
    };
    verdict.unknown(Reason::Undecided, format!("A full linearizability search was needed because {why}."))
}

/// Assigns the indeterminate pops, and returns `false` if there are not enough.
///
/// An element cannot be at the bottom of a part that lasts throughout its push, so it is popped before that bottom. A
/// later start therefore means a lower rank.
fn assign_indeterminate_pops(elements: &mut Elements<'_, '_>) -> bool {
    let rank = |start: u64| u64::MAX - 1 - start;
    let popped = elements.lifetimes.iter().filter(|lifetime| lifetime.removed.is_some());
    let mut deadlines = Vec::new();
    split_into_parts(&Vec::from_iter(popped.filter_map(push_pop_times)), &mut |part| {
        deadlines.push(Deadline { rank: rank(part.inside.0), inserted_before: part.inside.1, time: part.last });
    });
    let ranks = Vec::from_iter(elements.lifetimes.iter().map(|lifetime| rank(begin(lifetime.inserted))));
    elements.assign_indeterminate_removals(deadlines, |at| ranks[at])
}

/// The reason why no valid order exists.
enum Violation {
    /// The operation at this index of `found_empty` cannot have found the stack empty.
    NotEmpty(usize),
    /// The lifetimes of the elements cannot be nested in last-in, first-out order.
    NotNested,
}

fn push_pop_times(lifetime: &Lifetime<'_, '_>) -> Option<PushPopTimes> {
    Some(PushPopTimes { first: begin(lifetime.inserted), inside: lifetime.inside()?, last: lifetime.removal.1 })
}

/// Checks the operations that found the stack empty, and then the nesting of the lifetimes.
fn violation(elements: &Elements<'_, '_>) -> Option<Violation> {
    if !elements.found_empty.is_empty() {
        let mut cover = Cover::default();
        for inside in elements.lifetimes.iter().filter_map(Lifetime::inside) {
            cover.add(inside);
        }
        let is_wrong = |pop: &&PairedOperation<'_>| cover.first_gap(begin(pop), end(pop)).is_none();
        if let Some(at) = elements.found_empty.iter().position(is_wrong) {
            return Some(Violation::NotEmpty(at));
        }
    }
    let all: Vec<PushPopTimes> = elements.lifetimes.iter().filter_map(push_pop_times).collect();
    (!is_nested(&all)).then_some(Violation::NotNested)
}

/// Marks the verdict as violated and explains it with a minimal set of elements.
fn explain(elements: &Elements<'_, '_>, violation: Violation, mut verdict: Verdict, budget: &Budget) -> Verdict {
    verdict.violations = 1;
    let lifetimes = &elements.lifetimes;
    if let Violation::NotEmpty(at) = violation {
        verdict.found(Kind::NotEmpty, 1);
        let pop = elements.found_empty[at];
        return explain_not_empty(lifetimes, pop, "stack", verdict);
    }

    verdict.found(Kind::NotOnTop, 1);
    let mut all: Vec<usize> = (0..lifetimes.len()).filter(|at| lifetimes[*at].inside().is_some()).collect();
    all.sort_by_key(|at| (lifetimes[*at].removal.0, *at));
    let fail = |chosen: &[usize]| {
        !is_nested(&chosen.iter().filter_map(|at| push_pop_times(&lifetimes[*at])).collect::<Vec<_>>())
    };
    let Some(mut needed) = find_minimal_subset(all, budget, fail) else {
        return verdict.because(
            Judgement::Violated,
            "In every order that respects real time, some pop returns an element that is not on top of the \
             stack.",
        );
    };

    needed.sort_by_key(|at| begin(lifetimes[*at].inserted));
    for at in &needed {
        verdict.involve(lifetimes[*at].inserted.index());
        if let Some(pop) = lifetimes[*at].removed {
            verdict.involve(pop.index());
        }
    }

    for at in &needed {
        let pushed = lifetimes[*at].inserted;
        verdict.explanation.push(format!(
            "{} pushed {}.",
            capitalized(&per_key::operation_label(pushed)),
            pushed.argument()
        ));
    }

    needed.sort_by_key(|at| lifetimes[*at].removal);
    for at in &needed {
        let element = lifetimes[*at].inserted.argument();
        verdict.explanation.push(match lifetimes[*at].removed {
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

/// The sequential stack that the linearizability search uses. It interns the elements.
struct Stack {
    elements: BTreeMap<Datum, u32>,
}

impl Stack {
    fn of(history: &History<'_>) -> Stack {
        let mut elements = BTreeMap::new();
        for record in history.client_events() {
            let next = elements.len() as u32;
            elements.entry(record.value().clone()).or_insert(next);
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
        match (classify(&call.f), &call.result) {
            (Some(ElementOperation::Insert), _) => stack.push(self.elements[&call.argument]),
            (Some(ElementOperation::Remove), None) => drop(stack.pop()),
            (Some(ElementOperation::Remove), Some(result)) if means_empty(result) => {
                return stack.is_empty().then_some(stack);
            }
            (Some(ElementOperation::Remove), Some(result)) => {
                return (stack.pop()? == self.elements[result]).then_some(stack);
            }
            (Some(ElementOperation::Peek), Some(result)) if means_empty(result) => {
                return stack.is_empty().then_some(stack);
            }
            (Some(ElementOperation::Peek), Some(result)) => {
                return (*stack.last()? == self.elements[result]).then_some(stack);
            }
            (Some(ElementOperation::Peek) | None, _) => {}
        }
        Some(stack)
    }
}
