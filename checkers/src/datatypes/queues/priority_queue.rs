//! What comes out is what no other element in the queue comes before, as one order of all operations that keeps real time.
//!
//! An element comes out right if there is a moment during its removal at which nothing that comes before it was surely inside. These moments
//! suffice for all elements together: a priority queue from which some elements are taken out everywhere is still one, so the queue
//! of all that comes before an element can be empty wherever none of it is surely inside. That makes it exact and near-linear.
//! The same holds for a look at the first element, and for a removal that found nothing.
//!
//! Priorities are the values themselves, or the first of `[priority value]`, or `:priority` of a map. The smallest comes first, unless the
//! functions say `max`. Elements of equal priority come in any order. Indeterminate removals take what must have been out by some time;
//! what that does not decide the search does, within its budget, and the verdict says so. Unknown: nothing came out.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::interval_cover::Cover;
use super::lifetimes::{
    self, ElementOperation, Elements, Lifetime, begin, elements, end, says_empty, tell_inside, tell_not_empty,
};
use super::stack::{FOR_SEARCH, searched};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::history::event::{EventType, Outcome};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::recording::{Record, Recording};
use crate::search::model::{Call, Model, check_as_recorded};
use crate::util::text::{capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "priority-queue",
    meaning: "The history is linearizable as a priority queue: each removal returns an element with the smallest \
        priority in the queue (the largest, if a function name ends in `max`).",
    source: "Herlihy and Wing, Linearizability, 1990; Bouajjani, Enea and Wang, Checking linearizability of concurrent \
                 priority queues, 2017",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let Some(recording) = &case.recording else {
        return per_key::check_each_key(CHECKER.name, case, |_, verdict| verdict);
    };
    if recording.no_real_time {
        return Verdict::new(CHECKER.name)
            .unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let form = Form::of(recording);
    let verdict =
        per_key::check_each_key(CHECKER.name, case, |operations, verdict| check_one(operations, verdict, form));
    searched(verdict, || match Queue::of(recording, form) {
        Some(queue) => check_as_recorded(CHECKER.name, &queue, case, options),
        None => Verdict::new(CHECKER.name).unknown(
            Reason::Ambiguous,
            "An indeterminate removal may have taken any of several elements with equal priority, which leaves \
             too many possibilities to check.",
        ),
    })
}

/// Letters of a function's name.
fn letters(f: &str) -> String {
    f.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

fn deed(f: &str) -> Option<ElementOperation> {
    match f {
        "insert" | "add" | "push" | "enqueue" | "offer" => return Some(ElementOperation::Insert),
        "pop" | "dequeue" | "poll" => return Some(ElementOperation::Remove),
        "peek" => return Some(ElementOperation::Look),
        _ => {}
    }
    let name = letters(f);
    let of = name.strip_suffix("min").or_else(|| name.strip_suffix("max"))?;
    match of {
        "delete" | "extract" | "remove" | "pop" | "poll" | "dequeue" | "take" => Some(ElementOperation::Remove),
        "peek" | "find" | "get" | "" => Some(ElementOperation::Look),
        _ => None,
    }
}

/// Whether a recording is about a priority queue: by the names of its functions, or since elements name their priorities.
fn is_about(seen: &Workload<'_>) -> bool {
    // Most other histories end this at their first records.
    if !seen.recording.client_records().all(|record| deed(&record.f).is_some()) {
        return false;
    }
    let functions = per_key::function_names(seen.recording);
    let has = |wanted: ElementOperation| functions.iter().any(|f| deed(f) == Some(wanted));
    if !has(ElementOperation::Insert) || !has(ElementOperation::Remove) {
        return false;
    }
    let names_end = |f: &&str| deed(f) == Some(ElementOperation::Remove) && !matches!(*f, "pop" | "dequeue" | "poll");
    let inserts = |record: &&Record| deed(&record.f) == Some(ElementOperation::Insert);
    functions.iter().any(names_end)
        || (functions.contains(&"insert") && functions.contains(&"pop"))
        || seen.recording.client_records().filter(inserts).any(|record| record.value.get("priority").is_some())
}

/// How the elements of a queue are told.
#[derive(Clone, Copy, Debug)]
struct Form {
    /// Elements are pairs of a priority and a value, or maps with a priority.
    has_priorities: bool,
    /// Removals return the value without its priority.
    returns_value: bool,
    /// The largest comes first.
    is_max: bool,
}

/// Priority and value of an element that names both.
fn parts(element: &Datum) -> Option<(&Datum, &Datum)> {
    if let Some(priority) = element.get("priority") {
        return Some((priority, element.get("value").unwrap_or(element)));
    }
    match element.as_list()? {
        [priority, value] => Some((priority, value)),
        _ => None,
    }
}

impl Form {
    fn of(recording: &Recording) -> Form {
        let of = |wanted: ElementOperation, kind: EventType| {
            let records = recording.client_records();
            records
                .filter(move |record| record.kind == kind && deed(&record.f) == Some(wanted))
                .map(|record| &record.value)
        };
        let has_priorities = of(ElementOperation::Insert, EventType::Invoke).all(|value| parts(value).is_some());
        let mut removed = of(ElementOperation::Remove, EventType::Ok).filter(|value| !says_empty(value));
        let is_max = per_key::function_names(recording).iter().any(|f| letters(f).ends_with("max"));
        Form { has_priorities, returns_value: has_priorities && removed.any(|value| parts(value).is_none()), is_max }
    }

    fn priority(self, element: &Datum) -> &Datum {
        parts(element).filter(|_| self.has_priorities).map_or(element, |(priority, _)| priority)
    }

    /// What tells an element apart.
    fn name(self, element: &Datum) -> &Datum {
        parts(element).filter(|_| self.returns_value).map_or(element, |(_, value)| value)
    }

    /// The place of each priority among all: 0 comes first.
    fn places(self, elements: &[&Datum]) -> Vec<usize> {
        let priorities: Vec<&Datum> = elements.iter().map(|element| self.priority(element)).collect();
        // Whole numbers and others are compared as what both can be, and so all are.
        let number = |datum: &Datum| match datum {
            Datum::Int(number) => Some(*number as f64),
            Datum::Float(number) => Some(*number),
            Datum::Exact(number) => number.trim_end_matches(['M', 'N']).parse().ok(),
            _ => None,
        };
        let are_whole = priorities.iter().all(|priority| priority.as_int().is_some());
        let numbers: Option<Vec<f64>> =
            if are_whole { None } else { priorities.iter().map(|priority| number(priority)).collect() };
        let compare = |a: usize, b: usize| {
            let order = match &numbers {
                Some(numbers) => numbers[a].total_cmp(&numbers[b]),
                None => priorities[a].cmp(priorities[b]),
            };
            if self.is_max { order.reverse() } else { order }
        };
        let mut sorted: Vec<usize> = (0..elements.len()).collect();
        sorted.sort_by(|a, b| compare(*a, *b));
        let mut places = vec![0; elements.len()];
        for pair in sorted.windows(2) {
            places[pair[1]] = places[pair[0]] + usize::from(compare(pair[0], pair[1]) != Ordering::Equal);
        }
        places
    }
}

fn check_one(operations: &[RecordedOperation<'_>], mut verdict: Verdict, form: Form) -> Verdict {
    let name = |element| form.name(element);
    let mut elements = match elements(operations, deed, name, name, false) {
        Ok(elements) => elements,
        Err(impossible) => return impossible.tell(verdict),
    };
    verdict.count("inserted", elements.lives.len() as u64);
    verdict.count("removed", elements.removed);
    verdict.count("found_empty", elements.found_empty.len() as u64);
    verdict.count("indeterminate_removals", elements.open.len() as u64);
    if elements.removed + elements.looks + elements.found_empty.len() as u64 == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::TooLittle, "No removal or peek completed, so there is nothing to check.");
    }
    let first = if form.is_max { "largest" } else { "smallest" };
    verdict.assumptions.push(format!("The element with the {first} priority is removed first."));
    let inserted: Vec<&Datum> = elements.lives.iter().map(|life| life.inserted.argument()).collect();
    let places = form.places(&inserted);
    let was_enough = elements.open.is_empty() || {
        let overdue = overdue(&elements, &places);
        elements.take(overdue)
    };
    let breaches = breaches(&elements, &places);
    // Looks at one of several equal elements may have been at any.
    let is_unclear = elements.is_unmatched || (elements.repeated.is_some() && elements.looks > 0);
    if breaches.is_empty() && !is_unclear {
        let removed = counted(elements.removed, "removal");
        return verdict
            .because(Judgement::Holds, format!("Checked {removed}: the history is linearizable as a priority queue."));
    }
    // Of equal elements an indeterminate removal may have taken the one that another one is thought to have taken.
    let is_certain = match &elements.repeated {
        _ if is_unclear => false,
        Some(_) => elements.open.is_empty() && breaches.iter().any(|breach| breach.is_sure),
        None if elements.open.is_empty() || !was_enough => true,
        None => {
            let mut lenient = elements.clone();
            lenient.take_all();
            !self::breaches(&lenient, &places).is_empty()
        }
    };
    if is_certain {
        return tell(&elements, &places, &breaches, form, verdict);
    }
    verdict.count(FOR_SEARCH, 1);
    let why = match elements.repeated {
        Some(element) => format!("{element} was inserted more than once"),
        None => "indeterminate removals could have taken any of several elements".to_owned(),
    };
    verdict.unknown(Reason::Undecided, format!("A full linearizability search was needed because {why}."))
}

/// Elements that an indeterminate removal must have taken, and by when.
fn overdue(elements: &Elements<'_, '_>, places: &[usize]) -> Vec<(u64, usize)> {
    let lives = &elements.lives;
    let removed: Vec<usize> = (0..lives.len()).filter(|at| lives[*at].removed.is_some()).collect();
    let out_by = |at: usize| {
        let ended = end(lives[at].inserted);
        let after = removed.iter().filter(|other| places[**other] > places[at] && ended < lives[**other].removal.0);
        let empty = elements.found_empty.iter().filter(|removal| ended < begin(removal)).map(|removal| end(removal));
        after.map(|other| lives[*other].removal.1).chain(empty).min()
    };
    let left = (0..lives.len()).filter(|at| lives[*at].removed.is_none());
    left.filter_map(|at| Some((out_by(at)?, at))).collect()
}

/// An operation that can't have found what it did.
struct Breach<'o, 'r> {
    /// The element; `None`: it found nothing.
    life: Option<usize>,
    operation: &'o RecordedOperation<'r>,
    /// Whether it stands whichever of some equal elements was removed.
    is_sure: bool,
}

fn breaches<'o, 'r>(elements: &Elements<'o, 'r>, places: &[usize]) -> Vec<Breach<'o, 'r>> {
    let lives = &elements.lives;
    let mut in_order: Vec<usize> = (0..lives.len()).collect();
    in_order.sort_by_cached_key(|at| places[*at]);
    let mut cover = Cover::default();
    let mut breaches = Vec::new();
    for equals in in_order.chunk_by(|a, b| places[*a] == places[*b]) {
        for at in equals {
            let Lifetime { inserted, removed, removal, looks } = &lives[*at];
            let gone_by = cover.last_gap(removal.0.max(begin(inserted)), removal.1);
            let mut breach = |operation: &'o RecordedOperation<'r>| {
                let is_sure = cover.first_gap(begin(operation), end(operation)).is_none();
                breaches.push(Breach { life: Some(*at), operation, is_sure });
            };
            if let Some(removed) = removed.filter(|_| gone_by.is_none()) {
                breach(removed);
                continue;
            }
            for look in looks {
                let seen = cover.first_gap(begin(look).max(begin(inserted)), end(look));
                let is_gone = removal.0 != lifetimes::NEVER && seen >= gone_by;
                if seen.is_none() || is_gone {
                    breach(look);
                }
            }
        }
        equals.iter().filter_map(|at| lives[*at].inside()).for_each(|inside| cover.add(inside));
    }
    for found in &elements.found_empty {
        if cover.first_gap(begin(found), end(found)).is_none() {
            breaches.push(Breach { life: None, operation: found, is_sure: true });
        }
    }
    breaches.sort_by_cached_key(|breach| end(breach.operation));
    breaches
}

fn tell(
    elements: &Elements<'_, '_>,
    places: &[usize],
    breaches: &[Breach<'_, '_>],
    form: Form,
    mut verdict: Verdict,
) -> Verdict {
    let lives = &elements.lives;
    let Breach { life, operation, .. } = breaches.iter().find(|breach| breach.is_sure).unwrap_or(&breaches[0]);
    let not_first = breaches.iter().filter(|breach| breach.life.is_some()).count() as u64;
    let mut kinds = [("not-first", not_first), ("not-empty", breaches.len() as u64 - not_first)];
    if life.is_none() {
        kinds.reverse();
    }
    kinds.into_iter().filter(|(_, count)| *count > 0).for_each(|(kind, count)| verdict.found(kind, count));
    verdict.violations = breaches.len() as u64;
    let Some(life) = *life else { return tell_not_empty(lives, operation, "queue", verdict) };
    let before = |at: usize| lives[at].inside().filter(|_| places[at] < places[life]).unwrap_or((0, 0));
    let spans: Vec<(u64, u64)> = (0..lives.len()).map(before).collect();
    tell_inside(lives, &spans, operation, &mut verdict);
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

/// A priority queue for the search.
struct Queue {
    form: Form,
    /// Place and number of each element by its name.
    elements: BTreeMap<Datum, (usize, u32)>,
}

impl Queue {
    /// `None`: which of some equal elements an indeterminate removal took would matter.
    fn of(recording: &Recording, form: Form) -> Option<Queue> {
        let operations = recording.operations().ok()?.all;
        let inserts = operations.iter().filter(|operation| deed(operation.f()) == Some(ElementOperation::Insert));
        let inserted: BTreeMap<&Datum, &Datum> =
            inserts.map(|operation| (form.name(operation.argument()), operation.argument())).collect();
        let places = form.places(&inserted.values().copied().collect::<Vec<_>>());
        let mut of_place = places.clone();
        of_place.sort_unstable();
        of_place.dedup();
        let is_open = |operation: &RecordedOperation<'_>| {
            deed(operation.f()) == Some(ElementOperation::Remove) && operation.outcome == Outcome::Info
        };
        if of_place.len() < places.len() && operations.iter().any(is_open) {
            return None;
        }
        let numbered = inserted.keys().zip(places).zip(0..);
        Some(Queue {
            form,
            elements: numbered.map(|((name, place), number)| ((*name).clone(), (place, number))).collect(),
        })
    }
}

impl Model for Queue {
    /// Place and number of each element that is inside, sorted.
    type State = Vec<(usize, u32)>;

    fn initial(&self) -> Self::State {
        Vec::new()
    }

    fn step(&self, queue: &Self::State, call: &Call) -> Option<Self::State> {
        let mut queue = queue.clone();
        let Some(deed) = deed(&call.f) else { return Some(queue) };
        if deed == ElementOperation::Insert {
            let element = self.elements[self.form.name(&call.argument)];
            queue.insert(queue.partition_point(|other| *other <= element), element);
            return Some(queue);
        }
        let Some(result) = &call.result else {
            if deed == ElementOperation::Remove && !queue.is_empty() {
                queue.remove(0);
            }
            return Some(queue);
        };
        if says_empty(result) {
            return queue.is_empty().then_some(queue);
        }
        let element = self.elements.get(self.form.name(result))?;
        let at = queue.binary_search(element).ok().filter(|_| queue[0].0 == element.0)?;
        if deed == ElementOperation::Remove {
            queue.remove(at);
        }
        Some(queue)
    }
}
