//! Renders verdicts as SVG timelines of operations and the faults that were active.
//!
//! A violation shows the operations of its counterexample and their neighbors. A violated isolation
//! level also shows its cycle. A valid history shows a witness order if a model finds one. Every
//! diagram has a size limit and reports what it omits.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_support::svg::{Panel, heading, picture};

use super::anomaly::violation_panel;
use super::lanes::{Highlights, lanes};
use super::operations::{RenderedOperations, Span};
use super::overview::overview;
use crate::checker::case::Case;
use crate::selection::linearization::linearizations;
use crate::transactions::level::Level;
use crate::verdict::options::CheckOptions;
use crate::verdict::witness::Linearization;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::OpIndex;
use hearsay_history::util::text;

/// The limit on operations in a timeline. Neighbors are added only while there are fewer.
const SHOWN_MAX: usize = 60;
/// The number of operations shown from a valid history, in addition to those that verdicts name.
const FIRST_MAX: usize = 40;
/// The maximum distance at which a neighbor is searched for, in operations of all processes.
const NEIGHBOR_DISTANCE_MAX: usize = 100_000;

/// Renders the first violation that has a diagram. Otherwise renders the history, with a witness
/// order if a model that holds has one. Returns `None` if there are no operations.
pub fn verdicts_svg(case: &Case, verdicts: &[Verdict], options: &CheckOptions) -> Option<String> {
    let mut violated = verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Violated);
    violated.find_map(|verdict| violation_svg(case, verdict, options)).or_else(|| history_svg(case, verdicts, options))
}

/// Renders a violation as a timeline ([`timeline_svg`]). For an isolation level, the cycle is drawn
/// above the timeline. Returns `None` if there is nothing to draw.
pub fn violation_svg(case: &Case, verdict: &Verdict, options: &CheckOptions) -> Option<String> {
    let Some(level) = Level::ALL.into_iter().find(|level| level.name() == verdict.checker) else {
        return timeline_svg(case, verdict);
    };
    let history = case.to_history();
    let (anomaly, cycle) = violation_panel(&history, level, options)?;
    let mut panels = vec![heading(&title(verdict), &[anomaly]), cycle];
    panels.extend(
        RenderedOperations::of(&history).and_then(|rendered| timeline(case, &rendered, verdict)).into_iter().flatten(),
    );
    Some(picture(&title(verdict), &panels))
}

/// Renders a timeline that highlights the operations that a verdict names, each with the previous
/// and next operation of its process. Returns `None` if the verdict names none.
pub fn timeline_svg(case: &Case, verdict: &Verdict) -> Option<String> {
    let history = case.to_history();
    let rendered = RenderedOperations::of(&history)?;
    let mut panels = timeline(case, &rendered, verdict)?;
    let mut sentences = verdict.explanation.clone();
    let named = named_indices(&rendered, &verdict.operations).len();
    if named > SHOWN_MAX {
        sentences.push(format!("The verdict involves {named} operations; the first {SHOWN_MAX} are shown."));
    }
    sentences.extend(untimed(&rendered));
    panels.insert(0, heading(&title(verdict), &sentences));
    Some(picture(&title(verdict), &panels))
}

fn title(verdict: &Verdict) -> String {
    format!("{}: {}", verdict.checker, verdict.judgement)
}

fn timeline(case: &Case, rendered: &RenderedOperations<'_>, verdict: &Verdict) -> Option<Vec<Panel>> {
    let mut shown: BTreeSet<usize> = named_indices(rendered, &verdict.operations).into_iter().take(SHOWN_MAX).collect();
    for at in shown.clone() {
        let same_process = |other: &usize| rendered.spans[*other].process == rendered.spans[at].process;
        let before = (0..at).rev().take(NEIGHBOR_DISTANCE_MAX).find(same_process);
        let after = (at + 1..rendered.spans.len()).take(NEIGHBOR_DISTANCE_MAX).find(same_process);
        if shown.len() < SHOWN_MAX {
            shown.extend(before.into_iter().chain(after));
        }
    }
    let marks = Highlights { named: verdict.operations.clone(), order: BTreeMap::new() };
    (!shown.is_empty()).then(|| panels(case, rendered, &Vec::from_iter(shown), &marks))
}

fn named_indices(rendered: &RenderedOperations<'_>, named: &[OpIndex]) -> Vec<usize> {
    let named: BTreeSet<OpIndex> = named.iter().copied().collect();
    (0..rendered.spans.len()).filter(|at| named.contains(&rendered.spans[*at].index)).collect()
}

/// Returns the caption for a history without timestamps.
fn untimed(rendered: &RenderedOperations<'_>) -> Option<String> {
    let is_timed = rendered.spans.iter().any(|span| span.began.time.is_some());
    (!is_timed)
        .then(|| "The history has no timestamps, so the horizontal axis shows only the order of events.".to_owned())
}

/// Renders the swimlanes, below an overview if the history is long or has faults.
fn panels(case: &Case, rendered: &RenderedOperations<'_>, shown: &[usize], marks: &Highlights) -> Vec<Panel> {
    let is_named = |span: &Span| marks.named.contains(&span.index);
    let is_large = rendered.spans.len() > SHOWN_MAX || !case.faults.is_empty();
    let above = if is_large { overview(rendered, &case.faults, shown, is_named) } else { None };
    above.into_iter().chain([lanes(case, rendered, shown, marks)]).collect()
}

/// Renders the beginning of a history, the operations that its verdicts name, and a witness order.
fn history_svg(case: &Case, verdicts: &[Verdict], options: &CheckOptions) -> Option<String> {
    let history = case.to_history();
    let rendered = RenderedOperations::of(&history)?;
    let with = |judgement| verdicts.iter().filter(move |verdict| verdict.judgement == judgement);
    let explained = with(Judgement::Holds).find_map(|verdict| {
        let orders = linearizations(case, &verdict.checker, options);
        (!orders.is_empty()).then_some((verdict, orders))
    });
    let orders = explained.as_ref().map_or(&[][..], |(_, orders)| orders);
    // Limit a long history to one key, so that the shown operations explain each other.
    let of_key = if rendered.spans.len() > FIRST_MAX { orders.iter().max_by_key(|key| key.order.len()) } else { None };
    let of_key = of_key.map(|key| (&key.key, BTreeSet::from_iter(&key.order)));
    let is_wanted = |at: &usize| of_key.as_ref().is_none_or(|(_, key)| key.contains(&rendered.spans[*at].index));
    let named: Vec<OpIndex> = verdicts.iter().flat_map(|verdict| verdict.operations.iter().copied()).collect();
    let mut shown: BTreeSet<usize> = named_indices(&rendered, &named).into_iter().take(SHOWN_MAX - FIRST_MAX).collect();
    shown.extend((0..rendered.spans.len()).filter(is_wanted).take(FIRST_MAX));
    let shown: Vec<usize> = shown.into_iter().collect();

    let first =
        explained.as_ref().map(|(verdict, _)| *verdict).or_else(|| with(Judgement::Holds).chain(verdicts).next());
    let mut sentences = first.map_or_else(Vec::new, |verdict| verdict.explanation.clone());
    for judgement in [Judgement::Violated, Judgement::Holds, Judgement::Unknown] {
        let names: Vec<&str> = with(judgement).map(|verdict| verdict.checker.as_str()).collect();
        if verdicts.len() > 1 && !names.is_empty() {
            sentences.push(format!("{}: {}.", text::capitalized(&judgement.to_string()), names.join(", ")));
        }
    }
    if let Some((verdict, _)) = &explained {
        let sentence = "The green numbers show an order in which every result follows from the preceding operations";
        sentences.push(format!("{sentence}, as {} requires.", verdict.checker));
    }
    if shown.len() < rendered.spans.len() {
        let of_key = of_key
            .and_then(|(key, _)| key.as_ref())
            .map_or_else(String::new, |key| format!(", starting with the first on key {key}"));
        sentences.push(format!("The diagram shows {} of {} operations{of_key}.", shown.len(), rendered.spans.len()));
    }
    sentences.extend(untimed(&rendered));
    let title = match verdicts {
        [only] => title(only),
        _ => format!("{} operations: {} models hold", rendered.spans.len(), with(Judgement::Holds).count()),
    };
    let marks = Highlights { named, order: order(&rendered, &shown, orders) };
    let mut all = vec![heading(&title, &sentences)];
    all.extend(panels(case, &rendered, &shown, &marks));
    Some(picture(&title, &all))
}

/// Merges the per-key orders, and returns the rank of each shown operation.
fn order(rendered: &RenderedOperations<'_>, shown: &[usize], orders: &[Linearization]) -> BTreeMap<OpIndex, usize> {
    let began: BTreeMap<OpIndex, u64> = rendered.spans.iter().map(|span| (span.index, span.began.order)).collect();
    let is_shown: BTreeSet<OpIndex> = shown.iter().map(|at| rendered.spans[*at].index).collect();
    // An operation can take effect once it and all its predecessors on its key have begun. Sorting
    // by that time merges the orders, and preserves real time if each of them does.
    let mut moments: Vec<(u64, usize, usize, OpIndex)> = Vec::new();
    for (key, of_key) in orders.iter().enumerate() {
        let mut moment = 0;
        for (place, index) in of_key.order.iter().enumerate() {
            moment = moment.max(began.get(index).copied().unwrap_or(0));
            moments.push((moment, key, place, *index));
        }
    }
    moments.retain(|(.., index)| is_shown.contains(index));
    moments.sort_by(Ord::cmp);
    moments.into_iter().map(|(.., index)| index).zip(1..).collect()
}
