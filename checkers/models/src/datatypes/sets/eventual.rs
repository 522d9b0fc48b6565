//! Checks the eventual consistency of sets and counters, as Maelstrom checks the final
//! reads of its `broadcast`, `g-set`, `g-counter` and `pn-counter` workloads.
//!
//! The last read of each node counts if it began after every acknowledged add and removal had
//! ended, and is not early ([`crate::checker::final_reads`]). The test must give the nodes time to
//! converge before it. Indeterminate operations may or may not have taken effect. The adds and
//! removals of one element take effect in real-time order ([`super::elements`]).
//!
//! | Kind | Meaning |
//! |---|---|
//! | `lost` | No node has an element that was acknowledged or read earlier. |
//! | `missing` | Only some nodes have an element (a liveness violation). |
//! | `resurrected` | A node has an element whose removal was acknowledged. |
//! | `duplicated` | A read contains an element twice. |
//! | `unexpected` | Any read, final or not, contains an element that was never added, or whose adds all failed. |
//! | `wrong-sum` | A counter is not the sum of all acknowledged and some indeterminate adds. |
//!
//! `wrong-sum` and `resurrected` are liveness violations if the nodes differ. The verdict is unknown
//! if no node was read after the last change, or if a node was asked and never answered. This model
//! is a default only for the workloads in [`crate::selection::promised`].

use std::collections::{BTreeMap, BTreeSet};

use super::elements::{Elements, Operation, Premises, elements};
use super::history::contents;
use super::{removals, set};
use crate::checker::context::Context;
use crate::checker::final_reads::{self, Attempt, Finality, LastChange};
use crate::checker::read_results::is_read;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, Timing, per_key};
use crate::datatypes::counters::counter;
use crate::datatypes::counters::sums::{self, BOUNDS_ONLY, RANGES_MAX, Sums};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::summary::OperationSummary;
use hearsay_history::util::hash::PairMap;
use hearsay_history::util::text::{self, capitalized, counted};

/// The `eventual` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "eventual",
    meaning: "Eventual consistency of a set or a counter: after the last change, the final read at every node \
        reflects every acknowledged add and removal exactly once, and includes nothing that was never added.",
    source: "Vogels, Eventually Consistent, 2009; Kingsbury, Maelstrom, 2020",
    domain: Domain::Data(|_| false, &OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties {
        reads_nil_as_empty: true,
        needs: Needs::FinalState,
        timing: Timing::Deadline(&[Kind::Lost, Kind::Missing, Kind::Resurrected, Kind::WrongSum]),
        workloads: &["set", "counter"],
        ..Properties::DEFAULT
    },
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary {
    depends_on_end: true,
    ..Vocabulary::of(&[
        Signature { matches: |op| op.f() != "add" && counter::sign(op.f()).is_some(), ..counter::CHANGE },
        Signature { matches: is_add, ..set::ADD },
        Signature { result: Shape::Any, ..set::READ },
        removals::REMOVE,
    ])
};

/// Whether the operation adds an element to a set, or an amount to a counter.
fn is_add(operation: &PairedOperation<'_>) -> bool {
    operation.f() == "broadcast" || counter::sign(operation.f()).is_some()
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, |operations, verdict| check_key(operations, context, verdict))
}

/// The successful final reads, each with the name of its node, sorted by that name.
type FinalReads<'o, 'r> = Vec<(String, Operation<'o, 'r>)>;

/// For each element that must be absent at the end, the removal that requires this.
type Removals<'o, 'r> = BTreeMap<&'r Datum, Operation<'o, 'r>>;

/// A node's name, its final read, and the elements that the read returned.
type Contents<'o, 'r> = (&'o str, Operation<'o, 'r>, BTreeSet<&'r Datum>);

/// Returns the name of the node that served a read, or else the name of its process.
fn reader(read: &PairedOperation<'_>) -> String {
    final_reads::node(read).map_or_else(|| read.process().to_string(), ToString::to_string)
}

/// Returns the final reads of one key, and a node that was asked but has no such read.
fn find_final_reads<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
    context: &Context<'_>,
) -> (FinalReads<'o, 'r>, Option<String>) {
    let changes = operations.iter().filter(|operation| is_add(operation) || operation.f() == "remove");
    let last_change = changes
        .fold(LastChange::default(), |last, change| last.include(&OperationSummary::of(change), change.ended_at()));

    // In a run, an earlier read is not final even if it is a node's last: that node has left the cluster.
    let from = context.run.phases.iter().find(|phase| phase.name == "final-reads").map(|phase| phase.from);
    let is_late = |read: &PairedOperation<'_>| Some(read.began) > last_change.position && read.invoked_at() >= from;
    let reads: Vec<_> =
        operations.iter().filter(|read| is_read(read.f()) && (is_late(read) || final_reads::is_marked(read))).collect();

    let mut asked: Vec<_> = reads.iter().copied().filter(|read| final_reads::node(read).is_some()).collect();
    let mut last = FinalReads::new();
    if context.is_run() {
        let successful = reads.iter().filter(|read| read.is_ok() && is_late(read));
        last.extend(successful.map(|read| (reader(read), *read)).collect::<BTreeMap<_, _>>());
    } else {
        let summaries: Vec<_> = reads.iter().map(|read| OperationSummary::of(read)).collect();
        let attempts: Vec<_> = reads
            .iter()
            .zip(&summaries)
            .map(|(read, operation)| Attempt {
                operation,
                node: final_reads::node(read),
                is_marked: final_reads::is_marked(read),
            })
            .collect();
        if attempts.iter().any(|attempt| attempt.is_marked) {
            asked.clear();
        }

        for (read, finality) in reads.iter().copied().zip(final_reads::classify(&attempts, last_change)) {
            match finality {
                Finality::Final | Finality::Latest if read.is_ok() && is_late(read) => last.push((reader(read), read)),
                Finality::Final | Finality::Latest => asked.push(read),
                Finality::Early | Finality::Intermediate => {}
            }
        }
        last.sort_by(|(first, _), (second, _)| first.cmp(second));
    }

    let silent = asked.into_iter().map(reader).find(|name| last.binary_search_by(|(node, _)| node.cmp(name)).is_err());
    (last, silent)
}

/// Finds the final read of each node for one key, and checks them as a set or as a counter.
fn check_key(operations: &[PairedOperation<'_>], context: &Context<'_>, mut verdict: Verdict) -> Verdict {
    let adds: Vec<_> = operations.iter().filter(|operation| is_add(operation)).collect();
    let acknowledged: Vec<_> = adds.iter().copied().filter(|add| add.is_ok()).collect();
    let removals: Vec<_> =
        operations.iter().filter(|operation| operation.f() == "remove" && operation.outcome != Outcome::Fail).collect();
    let reads = || operations.iter().filter(|operation| is_read(operation.f()) && operation.is_ok());

    let (last, silent) = find_final_reads(operations, context);
    verdict.count("adds", adds.len() as u64);
    verdict.count("acknowledged", acknowledged.len() as u64);
    verdict.count("nodes", last.len() as u64);

    // An indeterminate add can be checked once a read shows data.
    let shows_data = |read: &PairedOperation<'_>| {
        counter::total(read.value()) != Some(0) && contents(read).is_none_or(|items| !items.is_empty())
    };
    let is_idle = acknowledged.is_empty()
        && (context.is_run() || adds.is_empty() || !reads().any(shows_data))
        && !removals.iter().any(|removal| removal.is_ok());
    if !is_idle && last.is_empty() && silent.is_some() && !context.is_run() {
        return verdict.unknown(Reason::NotObserved, final_reads::NONE_SUCCEEDED);
    }
    if is_idle || last.is_empty() {
        if is_idle {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        return verdict.unknown(
            Reason::NothingToJudge,
            "There is nothing to check: no add was acknowledged, or no read succeeded after the last add.",
        );
    }

    // A read of nil fits both types, so the other operations decide.
    let has_amounts = adds.iter().any(|add| !matches!(add.f(), "add" | "broadcast"));
    let has_totals = reads().any(|read| read.value().as_int().is_some())
        && last.iter().all(|(_, read)| read.value().items().is_none());
    let is_counter = removals.is_empty() && (has_amounts || has_totals);
    let fits = |read: &PairedOperation<'_>| {
        if is_counter { counter::total(read.value()).is_some() } else { !has_amounts && contents(read).is_some() }
    };

    let verdict = match last.iter().find(|(_, read)| !fits(read)) {
        None if is_counter => check_counter(&adds, &last, verdict),
        None => {
            let premises = Premises { removes_observed: context.is_run(), are_reads_current: false };
            let elements = if removals.is_empty() { Elements::new() } else { elements(operations, premises) };
            check_set(&adds, &elements, reads(), &last, verdict)
        }
        Some((_, read)) => {
            let reason = format!(
                "{} read {}, but this model expects a collection of elements or an integer total.",
                capitalized(&per_key::operation_label(read)),
                read.value()
            );
            verdict.unknown(Reason::Malformed, reason)
        }
    };

    match silent {
        Some(silent) if verdict.judgement == Judgement::Holds => verdict.unknown(
            Reason::NotObserved,
            if reads().any(|read| reader(read) == silent) && !context.is_run() {
                format!("No final read at {silent} succeeded, so its final state is unknown.")
            } else {
                format!("No read at {silent} succeeded after the last add, so its final state is unknown.")
            },
        ),
        _ => verdict,
    }
}

/// Returns the elements of some reads. Most reads repeat most elements, so an integer is returned only once.
fn returned_elements<'o, 'r: 'o>(
    reads: impl Iterator<Item = &'o PairedOperation<'r>>,
) -> impl Iterator<Item = &'r Datum> {
    let mut is_known = PairMap::default();
    reads.flat_map(|read| read.value().items().unwrap_or_default()).filter(move |element| match element {
        Datum::Int(number) => !std::mem::replace(is_known.get_or_insert(number.cast_unsigned(), 0, false), true),
        _ => true,
    })
}

/// Checks the final reads of a set for lost, missing, resurrected, duplicated and unexpected elements.
fn check_set<'o, 'r: 'o>(
    adds: &[&'o PairedOperation<'r>],
    elements: &Elements<'o, 'r>,
    reads: impl Iterator<Item = &'o PairedOperation<'r>> + Clone,
    last: &FinalReads<'o, 'r>,
    mut verdict: Verdict,
) -> Verdict {
    let by_element: BTreeMap<&Datum, &PairedOperation<'_>> =
        adds.iter().filter(|add| add.outcome != Outcome::Fail).map(|add| (add.argument(), *add)).collect();
    let contents: Vec<Contents<'_, '_>> = last
        .iter()
        .map(|(node, read)| (node.as_str(), *read, read.value().items().unwrap_or_default().iter().collect()))
        .collect();

    // Every final read follows the acknowledged changes. The last to end overlaps the most others.
    let (_, slowest) = last.iter().max_by_key(|(_, read)| read.ended).expect("there is a final read");
    let removals: Removals<'_, '_> =
        elements.iter().filter_map(|(element, state)| Some((*element, state.forbidden_by(slowest)?))).collect();
    let may_be_removed = |element: &Datum| {
        elements.get(element).is_some_and(|state| state.has_removals() && state.required_by(slowest).is_none())
    };

    // An element must exist if it was acknowledged, or seen before the first final read began.
    let first = last.iter().map(|(_, read)| read.began).min().unwrap_or(0);
    let seen = reads.clone().filter(|read| read.ended.is_some_and(|ended| ended < first));
    let seen = returned_elements(seen).filter(|element| by_element.contains_key(element));
    let acknowledged = adds.iter().filter(|add| add.is_ok()).map(|add| add.argument());
    let required: BTreeSet<&Datum> = acknowledged.chain(seen).filter(|element| !may_be_removed(element)).collect();

    let count_nodes_without =
        |element: &Datum| contents.iter().filter(move |(_, _, contents)| !contents.contains(element)).count();
    let (lost, missing): (Vec<&Datum>, Vec<&Datum>) = required
        .iter()
        .copied()
        .filter(|element| count_nodes_without(element) > 0)
        .partition(|element| count_nodes_without(element) == contents.len());
    let unexpected: BTreeSet<&Datum> =
        returned_elements(reads).filter(|element| !by_element.contains_key(element)).collect();
    let repeated_elements = |read: &PairedOperation<'r>| {
        let mut seen = BTreeSet::new();
        read.value().items().unwrap_or_default().iter().filter(move |element| !seen.insert(*element))
    };
    let duplicated: BTreeSet<&Datum> = last.iter().flat_map(|(_, read)| repeated_elements(read)).collect();

    let explain_add = |verdict: &mut Verdict, element: &Datum| {
        let add = elements.get(element).and_then(|state| state.required_by(slowest)).unwrap_or(by_element[element]);
        verdict.involve(add.index());
        let acknowledged =
            if add.is_ok() { ", and the add was acknowledged" } else { ", and a later read returned it" };
        let node = add.invocation().node().map_or_else(String::new, |node| format!(" via {node}"));
        verdict
            .explanation
            .push(format!("{} added {element}{node}{acknowledged}.", capitalized(&per_key::operation_label(add))));
    };
    if let Some(element) = lost.first() {
        verdict.found(Kind::Lost, lost.len() as u64);
        explain_add(&mut verdict, element);
        verdict.explanation.push(format!(
            "No node has that element in its final read. Lost elements: {}.",
            per_key::abbreviated_list(lost.iter().copied())
        ));
    }
    if !duplicated.is_empty() {
        verdict.found(Kind::Duplicated, duplicated.len() as u64);
        verdict.explanation.push(format!(
            "Elements that appear more than once in a node's final read: {}.",
            per_key::abbreviated_list(duplicated)
        ));
    }
    if !unexpected.is_empty() {
        verdict.found(Kind::Unexpected, unexpected.len() as u64);
        verdict.explanation.push(format!(
            "Elements that appear in a read but were never added, or only by adds that failed: {}.",
            per_key::abbreviated_list(unexpected)
        ));
    }

    verdict.liveness = verdict.kinds.is_empty();
    report_resurrected(&removals, &contents, &mut verdict);
    if let Some(element) = missing.first() {
        verdict.found(Kind::Missing, missing.len() as u64);
        explain_add(&mut verdict, element);
        explain_missing(element, &missing, &contents, &mut verdict);
    }

    verdict.violations = verdict.kinds.iter().map(|kind| kind.count).sum();
    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        return verdict;
    }

    verdict.liveness = false;
    let elements = counted(required.len() as u64, "element");
    let nodes = counted(contents.len() as u64, "node");
    verdict.because(
        Judgement::Holds,
        format!("The final reads at {nodes} contain every expected element exactly once ({elements})."),
    )
}

/// Explains which nodes lack `element`, and lists the `missing` elements of each node.
fn explain_missing(element: &Datum, missing: &[&Datum], contents: &[Contents<'_, '_>], verdict: &mut Verdict) {
    let (with, without): (Vec<_>, Vec<_>) = contents.iter().partition(|(_, _, contents)| contents.contains(element));
    for (_, read, _) in [with.first(), without.first()].into_iter().flatten() {
        verdict.involve(read.index());
    }
    let nodes = |these: &[&Contents<'_, '_>]| {
        text::listed(&these.iter().map(|(node, ..)| (*node).to_owned()).collect::<Vec<_>>())
    };
    let with = nodes(&with);
    let without = nodes(&without);
    verdict
        .explanation
        .push(format!("In the final reads, that element is present at {with} but missing at {without}."));

    for (node, _, contents) in contents {
        let lacking: Vec<&Datum> = missing.iter().copied().filter(|element| !contents.contains(element)).collect();
        if !lacking.is_empty() {
            verdict.explanation.push(format!("{node} is missing {}.", per_key::abbreviated_list(lacking)));
        }
    }
}

/// Reports the elements that a node still has although their removal was acknowledged. If every
/// node has such an element, waiting cannot remove it, so the violation is not one of liveness.
fn report_resurrected(removals: &Removals<'_, '_>, contents: &[Contents<'_, '_>], verdict: &mut Verdict) {
    let mut resurrected = Vec::new();
    for (element, removal) in removals {
        let holders: Vec<_> = contents.iter().filter(|(.., elements)| elements.contains(element)).collect();
        verdict.liveness &= holders.len() < contents.len();
        if !holders.is_empty() {
            resurrected.push((*element, removal, holders));
        }
    }
    let Some((element, removal, holders)) = resurrected.first() else { return };

    verdict.found(Kind::Resurrected, resurrected.len() as u64);
    verdict.involve(removal.index());
    verdict.involve(holders[0].1.index());

    let who = capitalized(&per_key::operation_label(removal));
    let nodes = text::listed(&holders.iter().map(|(node, ..)| *node).collect::<Vec<_>>());
    let all = per_key::abbreviated_list(resurrected.iter().map(|(element, ..)| *element));
    verdict.explanation.extend([
        format!("{who} removed {element}, and the removal was acknowledged."),
        format!("In the final reads, that element is present at {nodes}. Resurrected elements: {all}."),
    ]);
}

/// Checks that each final read of a counter is the sum of all acknowledged adds and of some subset
/// of the indeterminate adds.
fn check_counter(adds: &[&PairedOperation<'_>], last: &FinalReads<'_, '_>, mut verdict: Verdict) -> Verdict {
    let amount = |add: &PairedOperation<'_>| counter::change(add.f(), add.argument()).or(add.argument().as_int());
    if let Some(add) = adds.iter().find(|add| amount(add).is_none()) {
        let reason = format!(
            "{} added {}, which is not an integer.",
            capitalized(&per_key::operation_label(add)),
            add.argument()
        );
        return verdict.unknown(Reason::Malformed, reason);
    }
    let amounts_with_outcome =
        |outcome| adds.iter().filter(move |add| add.outcome == outcome).filter_map(|add| amount(add));
    let acknowledged_sum: i128 = amounts_with_outcome(Outcome::Ok).map(i128::from).sum();
    let unit = sums::common_unit(amounts_with_outcome(Outcome::Info));
    let sums = Sums::of(amounts_with_outcome(Outcome::Info).collect(), unit, RANGES_MAX);
    if !sums.is_exact {
        verdict.assume(BOUNDS_ONLY);
    }

    let min_sum = acknowledged_sum + sums.bounds().0;
    let max_sum = acknowledged_sum + sums.bounds().1;
    let is_possible = |sum: i128| sums.contains(sum - acknowledged_sum);
    let read = |read: &PairedOperation<'_>| i128::from(read.value().as_int().unwrap_or_default());
    let impossible_reads: Vec<_> = last.iter().filter(|(_, operation)| !is_possible(read(operation))).collect();
    let expected =
        if min_sum == max_sum { acknowledged_sum.to_string() } else { format!("between {min_sum} and {max_sum}") };
    verdict.violations = impossible_reads.len() as u64;
    let Some((node, first)) = impossible_reads.first() else {
        let nodes = counted(last.len() as u64, "node");
        let adds = counted(adds.len() as u64, "add");
        return verdict.because(
            Judgement::Holds,
            format!("The final reads at {nodes} match the total of {adds}, which is {expected}."),
        );
    };
    verdict.found(Kind::WrongSum, impossible_reads.len() as u64);
    verdict.involve(first.index());
    let numbers: BTreeSet<i128> = last.iter().map(|(_, operation)| read(operation)).collect();
    verdict.liveness = numbers.len() > 1;
    verdict.explanation.push(format!("The expected total of the adds is {expected}."));
    let likely_cause =
        |alone| if adds.iter().any(|add| amount(add) < Some(0)) { "lost or counted twice" } else { alone };
    let explanation = match read(first) {
        sum if sum < min_sum => format!("which is {} too low: adds were {}", min_sum - sum, likely_cause("lost")),
        sum if sum > max_sum => {
            format!("which is {} too high: adds were {}", sum - max_sum, likely_cause("counted twice"))
        }
        _ => "which no combination of the adds can produce".to_owned(),
    };
    let others = match impossible_reads.len() {
        1 => String::new(),
        all => format!(" The total is wrong at {} of {} nodes.", all, last.len()),
    };
    verdict.because(
        Judgement::Violated,
        format!("The final read at {node} returned {}, {explanation}.{others}", first.value()),
    )
}
