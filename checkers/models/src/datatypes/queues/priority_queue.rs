//! Checks that a history is linearizable as a priority queue.
//!
//! An element is *definitely inside* the queue from the end of its insertion to the start of its
//! removal. A removal is valid if there is a moment during it at which no element of higher
//! priority is definitely inside. These moments can be chosen independently: a valid history stays
//! valid if all operations on some elements are removed, so the queue of higher-priority elements
//! can be empty whenever none is definitely inside. The check is therefore exact and near-linear.
//! Peeks, and removals that find the queue empty, are checked like other removals.
//!
//! The priority is the value itself, the first item of `[priority value]`, or `:priority` in a map.
//! The smallest comes first, unless a function name ends in `max`. Equal priorities come in any
//! order. Indeterminate removals are assigned to elements that must have been removed by some time.
//! Any remaining cases use the linearizability search within its budget, and the verdict says so.
//! The verdict is unknown if no removal or peek completed.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::indeterminate::Deadline;
use super::interval_cover::Cover;
use super::lifetimes::{
    self, ElementOperation, Elements, Lifetime, begin, elements, end, explain_blockers, explain_not_empty, means_empty,
};
use super::stack::{NEEDS_SEARCH, search_if_needed};
use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary, normalized_name};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::search::model::{Call, Model, check_as_recorded};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `priority-queue` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "priority-queue",
    meaning: "The history is linearizable as a priority queue: each removal returns an element with the smallest \
        priority in the queue (the largest, if a function name ends in `max`).",
    source: "Herlihy and Wing, Linearizability, 1990; Bouajjani, Enea and Wang, Checking linearizability of concurrent \
                 priority queues, 2017",
    domain: Domain::Exclusive { vocabulary: &OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    properties: Properties::DEFAULT,
    check,
};

static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    if matches!(op.f(), "insert" | "add" | "push" | "enqueue" | "offer" | "pop" | "dequeue" | "poll" | "peek") {
        return true;
    }
    let name = normalized_name(op);
    let verb = name.strip_suffix("min").or_else(|| name.strip_suffix("max"));
    let verbs = ["delete", "extract", "remove", "pop", "poll", "dequeue", "take", "peek", "find", "get", ""];
    verb.is_some_and(|verb| verbs.contains(&verb))
})]);

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    if !history.has_real_time() {
        return Verdict::new(CHECKER.name)
            .unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let form = ElementFormat::of(history);
    let verdict =
        per_key::check_each_key(CHECKER.name, history, |operations, verdict| check_key(operations, verdict, form));
    search_if_needed(verdict, || match Queue::of(history, form) {
        Some(queue) => check_as_recorded(CHECKER.name, &queue, history, context.options),
        None => Verdict::new(CHECKER.name).unknown(
            Reason::Ambiguous,
            "An indeterminate removal may have taken any of several elements with equal priority, which leaves \
             too many possibilities to check.",
        ),
    })
}

/// Returns a function name in lower case without separators.
fn normalized(f: &str) -> String {
    f.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Returns the effect of the operation named `f`, or `None` if it is not a queue operation.
fn classify(f: &str) -> Option<ElementOperation> {
    match f {
        "insert" | "add" | "push" | "enqueue" | "offer" => return Some(ElementOperation::Insert),
        "pop" | "dequeue" | "poll" => return Some(ElementOperation::Remove),
        "peek" => return Some(ElementOperation::Peek),
        _ => {}
    }
    let name = normalized(f);
    let of = name.strip_suffix("min").or_else(|| name.strip_suffix("max"))?;
    match of {
        "delete" | "extract" | "remove" | "pop" | "poll" | "dequeue" | "take" => Some(ElementOperation::Remove),
        "peek" | "find" | "get" | "" => Some(ElementOperation::Peek),
        _ => None,
    }
}

/// Whether the function names or a `priority` field indicate a priority queue.
fn applies(workload: &Workload<'_>) -> bool {
    // Most other histories fail this test within a few records.
    if !workload.history.client_events().all(|record| classify(record.f()).is_some()) {
        return false;
    }
    let functions = workload.history.function_names();
    let has = |wanted: ElementOperation| functions.iter().any(|f| classify(f) == Some(wanted));
    if !has(ElementOperation::Insert) || !has(ElementOperation::Remove) {
        return false;
    }
    let names_min_or_max =
        |f: &&str| classify(f) == Some(ElementOperation::Remove) && !matches!(*f, "pop" | "dequeue" | "poll");
    let inserts = |record: &EventView<'_>| classify(record.f()) == Some(ElementOperation::Insert);
    functions.iter().any(names_min_or_max)
        || (functions.contains(&"insert") && functions.contains(&"pop"))
        || workload.history.client_events().filter(inserts).any(|record| record.value().get("priority").is_some())
}

/// The representation of a queue's elements.
#[derive(Clone, Copy, Debug)]
struct ElementFormat {
    /// Elements are pairs of a priority and a value, or maps with a priority.
    has_priorities: bool,
    /// Removals return the value without its priority.
    returns_value: bool,
    /// The largest comes first.
    is_max: bool,
}

/// Splits an element into its priority and value, if it has both.
fn split_priority(element: &Datum) -> Option<(&Datum, &Datum)> {
    if let Some(priority) = element.get("priority") {
        return Some((priority, element.get("value").unwrap_or(element)));
    }
    match element.as_list()? {
        [priority, value] => Some((priority, value)),
        _ => None,
    }
}

impl ElementFormat {
    /// Infers the representation from the inserted and removed values.
    fn of(history: &History<'_>) -> ElementFormat {
        let of = |wanted: ElementOperation, kind: EventType| {
            let records = history.client_events();
            records
                .filter(move |record| record.kind() == kind && classify(record.f()) == Some(wanted))
                .map(|record| record.value())
        };
        let has_priorities =
            of(ElementOperation::Insert, EventType::Invoke).all(|value| split_priority(value).is_some());
        let mut removed = of(ElementOperation::Remove, EventType::Ok).filter(|value| !means_empty(value));
        let is_max = history.function_names().iter().any(|f| normalized(f).ends_with("max"));
        ElementFormat {
            has_priorities,
            returns_value: has_priorities && removed.any(|value| split_priority(value).is_none()),
            is_max,
        }
    }

    fn priority(self, element: &Datum) -> &Datum {
        match split_priority(element) {
            Some((priority, _)) if self.has_priorities => priority,
            _ => element,
        }
    }

    /// Returns the part of an element that identifies it.
    fn name(self, element: &Datum) -> &Datum {
        match split_priority(element) {
            Some((_, value)) if self.returns_value => value,
            _ => element,
        }
    }

    /// Returns the rank of each element's priority. Rank 0 is removed first.
    fn ranks(self, elements: &[&Datum]) -> Vec<usize> {
        let priorities: Vec<&Datum> = elements.iter().map(|element| self.priority(element)).collect();
        // If any priority is not an integer, compare all of them as floats where possible.
        let number = |datum: &Datum| match datum {
            Datum::Int(number) => Some(*number as f64),
            Datum::Float(number) => Some(*number),
            Datum::Exact(number) => number.trim_end_matches(['M', 'N']).parse().ok(),
            _ => None,
        };
        let are_integers = priorities.iter().all(|priority| priority.as_int().is_some());
        let numbers: Option<Vec<f64>> =
            if are_integers { None } else { priorities.iter().map(|priority| number(priority)).collect() };
        let compare = |a: usize, b: usize| {
            let order = match &numbers {
                Some(numbers) => numbers[a].total_cmp(&numbers[b]),
                None => priorities[a].cmp(priorities[b]),
            };
            if self.is_max { order.reverse() } else { order }
        };
        let mut sorted: Vec<usize> = (0..elements.len()).collect();
        sorted.sort_by(|a, b| compare(*a, *b));
        let mut ranks = vec![0; elements.len()];
        for pair in sorted.windows(2) {
            ranks[pair[1]] = ranks[pair[0]] + usize::from(compare(pair[0], pair[1]) != Ordering::Equal);
        }
        ranks
    }
}

/// Checks one queue by interval analysis, or marks the verdict as needing the search.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict, form: ElementFormat) -> Verdict {
    let name = |element| form.name(element);
    let mut elements = match elements(operations, classify, name, name, false) {
        Ok(elements) => elements,
        Err(impossible) => return impossible.explain(verdict),
    };

    verdict.count("inserted", elements.lifetimes.len() as u64);
    verdict.count("removed", elements.removed);
    verdict.count("found_empty", elements.found_empty.len() as u64);
    verdict.count("indeterminate_removals", elements.indeterminate_removals.len() as u64);
    if elements.removed + elements.peeks + elements.found_empty.len() as u64 == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::TooLittle, "No removal or peek completed, so there is nothing to check.");
    }

    let first = if form.is_max { "largest" } else { "smallest" };
    verdict.assumptions.push(format!("The element with the {first} priority is removed first."));
    let inserted: Vec<&Datum> = elements.lifetimes.iter().map(|lifetime| lifetime.inserted.argument()).collect();
    let ranks = form.ranks(&inserted);
    let had_enough_removals = elements.indeterminate_removals.is_empty() || {
        let deadlines = deadlines(&elements, &ranks);
        elements.assign_indeterminate_removals(deadlines, |at| ranks[at] as u64)
    };

    let violations = violations(&elements, &ranks);
    // A peek at one of several equal elements may have seen any of them.
    let is_unclear = elements.is_unmatched || (elements.repeated.is_some() && elements.peeks > 0);
    if violations.is_empty() && !is_unclear {
        let removed = counted(elements.removed, "removal");
        return verdict
            .because(Judgement::Holds, format!("Checked {removed}: the history is linearizable as a priority queue."));
    }

    // With equal elements, an indeterminate removal may have taken one that was matched to another.
    let is_certain = match &elements.repeated {
        _ if is_unclear => false,
        Some(_) => {
            elements.indeterminate_removals.is_empty() && violations.iter().any(|violation| violation.is_definite)
        }
        None if elements.indeterminate_removals.is_empty() || !had_enough_removals => true,
        None => {
            let mut lenient = elements.clone();
            lenient.assume_all_removed();
            !self::violations(&lenient, &ranks).is_empty()
        }
    };
    if is_certain {
        return explain(&elements, &ranks, &violations, form, verdict);
    }

    verdict.count(NEEDS_SEARCH, 1);
    let why = match elements.repeated {
        Some(element) => format!("{element} was inserted more than once"),
        None => "indeterminate removals could have taken any of several elements".to_owned(),
    };
    verdict.unknown(Reason::Undecided, format!("A full linearizability search was needed because {why}."))
}

/// Returns the deadlines that the completed removals and peeks set for the elements of a higher priority.
fn deadlines(elements: &Elements<'_, '_>, ranks: &[usize]) -> Vec<Deadline> {
    let lifetimes = &elements.lifetimes;
    let mut cover = Cover::default();
    let mut deadlines = Vec::new();
    for equals in in_priority_order(ranks).chunk_by(|a, b| ranks[*a] == ranks[*b]) {
        for &at in equals {
            let Lifetime { inserted, removed, peeks, .. } = &lifetimes[at];
            for operation in peeks.iter().chain(removed) {
                let after = begin(operation).max(begin(inserted));
                deadlines.extend(Deadline::of_gap(ranks[at] as u64, &cover, after, end(operation)));
            }
        }
        let removed = equals.iter().map(|at| &lifetimes[*at]).filter(|lifetime| lifetime.removed.is_some());
        for inside in removed.filter_map(Lifetime::inside) {
            cover.add(inside);
        }
    }
    deadlines
}

fn in_priority_order(ranks: &[usize]) -> Vec<usize> {
    let mut in_order = Vec::from_iter(0..ranks.len());
    in_order.sort_by_key(|at| ranks[*at]);
    in_order
}

/// An operation whose result is impossible.
struct Violation<'o, 'r> {
    /// The index of the returned element, or `None` if the operation found the queue empty.
    lifetime: Option<usize>,
    operation: &'o PairedOperation<'r>,
    /// Whether the violation stands regardless of which equal element was removed.
    is_definite: bool,
}

/// Finds the removals and peeks with impossible results. Elements are visited in priority order,
/// so that `cover` holds the times at which an element of higher priority is definitely inside.
fn violations<'o, 'r>(elements: &Elements<'o, 'r>, ranks: &[usize]) -> Vec<Violation<'o, 'r>> {
    let lifetimes = &elements.lifetimes;
    let mut cover = Cover::default();
    let mut violations = Vec::new();
    for equals in in_priority_order(ranks).chunk_by(|a, b| ranks[*a] == ranks[*b]) {
        for at in equals {
            let Lifetime { inserted, removed, removal, peeks } = &lifetimes[*at];
            let latest_removal_time = cover.last_gap(removal.0.max(begin(inserted)), removal.1);
            let mut violation = |operation: &'o PairedOperation<'r>| {
                let is_definite = cover.first_gap(begin(operation), end(operation)).is_none();
                violations.push(Violation { lifetime: Some(*at), operation, is_definite });
            };
            if latest_removal_time.is_none()
                && let Some(removed) = removed
            {
                violation(removed);
                continue;
            }

            for peek in peeks {
                let seen = cover.first_gap(begin(peek).max(begin(inserted)), end(peek));
                let is_gone = removal.0 != lifetimes::NEVER && seen >= latest_removal_time;
                if seen.is_none() || is_gone {
                    violation(peek);
                }
            }
        }
        for inside in equals.iter().filter_map(|at| lifetimes[*at].inside()) {
            cover.add(inside);
        }
    }

    for found in &elements.found_empty {
        if cover.first_gap(begin(found), end(found)).is_none() {
            violations.push(Violation { lifetime: None, operation: found, is_definite: true });
        }
    }
    violations.sort_by_key(|violation| end(violation.operation));
    violations
}

/// Marks the verdict as violated and explains one violation, preferably a definite one.
fn explain(
    elements: &Elements<'_, '_>,
    ranks: &[usize],
    violations: &[Violation<'_, '_>],
    form: ElementFormat,
    mut verdict: Verdict,
) -> Verdict {
    let lifetimes = &elements.lifetimes;
    let Violation { lifetime, operation, .. } =
        violations.iter().find(|violation| violation.is_definite).unwrap_or(&violations[0]);
    let not_first = violations.iter().filter(|violation| violation.lifetime.is_some()).count() as u64;
    let mut kinds = [(Kind::NotFirst, not_first), (Kind::NotEmpty, violations.len() as u64 - not_first)];
    if lifetime.is_none() {
        kinds.reverse();
    }
    for (kind, count) in kinds.into_iter().filter(|(_, count)| *count > 0) {
        verdict.found(kind, count);
    }
    verdict.violations = violations.len() as u64;

    let Some(lifetime) = *lifetime else { return explain_not_empty(lifetimes, operation, "queue", verdict) };
    let before = |at: usize| match lifetimes[at].inside() {
        Some(inside) if ranks[at] < ranks[lifetime] => inside,
        _ => (0, 0),
    };
    let spans: Vec<(u64, u64)> = (0..lifetimes.len()).map(before).collect();
    explain_blockers(lifetimes, &spans, operation, &mut verdict);

    verdict.involve(operation.index());
    let who = capitalized(&per_key::operation_label(operation));
    let order = if form.is_max { "larger" } else { "smaller" };
    let reason = format!(
        "{who} nevertheless received {}, although the queue held an element with a {order} priority throughout \
         that operation.",
        operation.value()
    );
    verdict.because(Judgement::Violated, reason)
}

/// The sequential priority queue that the linearizability search uses.
struct Queue {
    form: ElementFormat,
    /// The rank and number of each element, by its identity.
    elements: BTreeMap<Datum, (usize, u32)>,
}

impl Queue {
    /// Returns `None` if the history has both equal priorities and indeterminate removals.
    fn of(history: &History<'_>, form: ElementFormat) -> Option<Queue> {
        let operations = per_key::all_operations(history).ok()?;
        let inserts = operations.iter().filter(|operation| classify(operation.f()) == Some(ElementOperation::Insert));
        let inserted: BTreeMap<&Datum, &Datum> =
            inserts.map(|operation| (form.name(operation.argument()), operation.argument())).collect();
        let ranks = form.ranks(&inserted.values().copied().collect::<Vec<_>>());
        let mut distinct_ranks = ranks.clone();
        distinct_ranks.sort_unstable();
        distinct_ranks.dedup();
        let is_indeterminate_removal = |operation: &PairedOperation<'_>| {
            classify(operation.f()) == Some(ElementOperation::Remove) && operation.outcome == Outcome::Info
        };
        if distinct_ranks.len() < ranks.len() && operations.iter().any(is_indeterminate_removal) {
            return None;
        }
        let numbered = inserted.keys().zip(ranks).zip(0..);
        Some(Queue {
            form,
            elements: numbered.map(|((name, rank), number)| ((*name).clone(), (rank, number))).collect(),
        })
    }
}

impl Model for Queue {
    /// The rank and number of each element in the queue, sorted.
    type State = Vec<(usize, u32)>;

    fn initial(&self) -> Self::State {
        Vec::new()
    }

    fn step(&self, queue: &Self::State, call: &Call) -> Option<Self::State> {
        let mut queue = queue.clone();
        let Some(kind) = classify(&call.f) else { return Some(queue) };
        if kind == ElementOperation::Insert {
            let element = self.elements[self.form.name(&call.argument)];
            queue.insert(queue.partition_point(|other| *other <= element), element);
            return Some(queue);
        }
        let Some(result) = &call.result else {
            if kind == ElementOperation::Remove && !queue.is_empty() {
                queue.remove(0);
            }
            return Some(queue);
        };
        if means_empty(result) {
            return queue.is_empty().then_some(queue);
        }
        let element = self.elements.get(self.form.name(result))?;
        let at = queue.binary_search(element).ok()?;
        if queue[0].0 != element.0 {
            return None;
        }
        if kind == ElementOperation::Remove {
            queue.remove(at);
        }
        Some(queue)
    }
}
