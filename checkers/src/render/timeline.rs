//! What was judged as pictures (SVG): operations on a timeline under the faults of their time, and which models hold.
//!
//! A violation shows the operations that its verdict names and their neighbours, one of isolation levels its cycle, too. A history that
//! is fine shows an order that explains its operations, where the models find one. Every picture has a bound, and says what it left out.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_support::svg::{Panel, heading, picture};

use super::anomaly::broken_panel;
use super::lanes::{Marks, lanes};
use super::operations::{DrawnOperations, Span};
use super::overview::overview;
use crate::checker::case::Case;
use crate::history::event::OpIndex;
use crate::selection::linearization::linearizations;
use crate::transactions::level::Level;
use crate::util::text;
use crate::verdict::options::CheckOptions;
use crate::verdict::witness::Linearization;
use crate::verdict::{Judgement, Verdict};

/// Operations on a timeline; half as many of those that a verdict names have their neighbours there, too.
const SHOWN_MAX: usize = 60;
/// Operations that are drawn of a history that is fine, beside those that verdicts name.
const FIRST_MAX: usize = 40;
/// How far a neighbour is looked for, in operations of all processes.
const NEIGHBOUR_MAX: usize = 100_000;

/// What was found as a picture: the first violation that can be drawn, else the history, with an order of its operations if one of
/// the models that hold has one. `None`: there are no operations.
pub fn verdicts_svg(case: &Case, verdicts: &[Verdict], options: &CheckOptions) -> Option<String> {
    let mut violated = verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Violated);
    violated.find_map(|verdict| violation_svg(case, verdict, options)).or_else(|| history_svg(case, verdicts, options))
}

/// A violation as a picture: of a level of transactions the cycle that breaks it, above the timeline of other models
/// ([`timeline_svg`]). `None` if there is nothing to draw.
pub fn violation_svg(case: &Case, verdict: &Verdict, options: &CheckOptions) -> Option<String> {
    let Some(level) = Level::ALL.into_iter().find(|level| level.name() == verdict.checker) else {
        return timeline_svg(case, verdict);
    };
    let (anomaly, cycle) = broken_panel(case, level, options)?;
    let mut panels = vec![heading(&title(verdict), &[anomaly]), cycle];
    panels.extend(DrawnOperations::of(case).and_then(|told| timeline(case, &told, verdict)).into_iter().flatten());
    Some(picture(&title(verdict), &panels))
}

/// The operations that a verdict names, each with the one before and after it of its process, on a timeline. The named ones
/// are marked. `None` if the verdict names none.
pub fn timeline_svg(case: &Case, verdict: &Verdict) -> Option<String> {
    let told = DrawnOperations::of(case)?;
    let mut panels = timeline(case, &told, verdict)?;
    let mut sentences = verdict.explanation.clone();
    let named = named_places(&told, &verdict.operations).len();
    if named > SHOWN_MAX {
        sentences.push(format!("The verdict involves {named} operations; the first {SHOWN_MAX} are shown."));
    }
    sentences.extend(untimed(&told));
    panels.insert(0, heading(&title(verdict), &sentences));
    Some(picture(&title(verdict), &panels))
}

fn title(verdict: &Verdict) -> String {
    format!("{}: {}", verdict.checker, verdict.judgement)
}

fn timeline(case: &Case, told: &DrawnOperations<'_>, verdict: &Verdict) -> Option<Vec<Panel>> {
    let mut shown: BTreeSet<usize> = named_places(told, &verdict.operations).into_iter().take(SHOWN_MAX).collect();
    for at in shown.clone() {
        let of_process = |other: &usize| told.spans[*other].process == told.spans[at].process;
        let before = (0..at).rev().take(NEIGHBOUR_MAX).find(of_process);
        let after = (at + 1..told.spans.len()).take(NEIGHBOUR_MAX).find(of_process);
        if shown.len() < SHOWN_MAX {
            shown.extend(before.into_iter().chain(after));
        }
    }
    let marks = Marks { named: verdict.operations.clone(), order: BTreeMap::new() };
    (!shown.is_empty()).then(|| panels(case, &verdict.checker, told, &Vec::from_iter(shown), &marks))
}

fn named_places(told: &DrawnOperations<'_>, named: &[OpIndex]) -> Vec<usize> {
    let named: BTreeSet<OpIndex> = named.iter().copied().collect();
    (0..told.spans.len()).filter(|at| named.contains(&told.spans[*at].index)).collect()
}

/// What a picture without a time axis says.
fn untimed(told: &DrawnOperations<'_>) -> Option<String> {
    let is_timed = told.spans.iter().any(|span| span.began.time.is_some());
    (!is_timed)
        .then(|| "The history has no timestamps, so the horizontal axis shows only the order of events.".to_owned())
}

/// The operations shown, below all of the history if that is long, or faults are known.
fn panels(case: &Case, checker: &str, told: &DrawnOperations<'_>, shown: &[usize], marks: &Marks) -> Vec<Panel> {
    let is_named = |span: &Span| marks.named.contains(&span.index);
    let is_large = told.spans.len() > SHOWN_MAX || !case.faults.is_empty();
    let above = if is_large { overview(told, &case.faults, shown, is_named) } else { None };
    above.into_iter().chain([lanes(case, checker, told, shown, marks)]).collect()
}

/// The beginning of a history on a timeline, what its verdicts name, and an order that explains it.
fn history_svg(case: &Case, verdicts: &[Verdict], options: &CheckOptions) -> Option<String> {
    let told = DrawnOperations::of(case)?;
    let with = |judgement| verdicts.iter().filter(move |verdict| verdict.judgement == judgement);
    let explained = with(Judgement::Holds).find_map(|verdict| {
        let orders = linearizations(case, &verdict.checker, options);
        (!orders.is_empty()).then_some((verdict, orders))
    });
    let orders = explained.as_ref().map_or(&[][..], |(_, orders)| orders);
    // Of a long history one key, so that nothing is missing that explains what is there.
    let of_key = orders.iter().max_by_key(|key| key.order.len()).filter(|_| told.spans.len() > FIRST_MAX);
    let of_key = of_key.map(|key| (&key.key, BTreeSet::from_iter(&key.order)));
    let is_wanted = |at: &usize| of_key.as_ref().is_none_or(|(_, key)| key.contains(&told.spans[*at].index));
    let named: Vec<OpIndex> = verdicts.iter().flat_map(|verdict| verdict.operations.iter().copied()).collect();
    let mut shown: BTreeSet<usize> = named_places(&told, &named).into_iter().take(SHOWN_MAX - FIRST_MAX).collect();
    shown.extend((0..told.spans.len()).filter(is_wanted).take(FIRST_MAX));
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
    if shown.len() < told.spans.len() {
        let of_key = of_key
            .and_then(|(key, _)| key.as_ref())
            .map_or_else(String::new, |key| format!(", starting with the first on key {key}"));
        sentences.push(format!("The diagram shows {} of {} operations{of_key}.", shown.len(), told.spans.len()));
    }
    sentences.extend(untimed(&told));
    let title = match verdicts {
        [only] => title(only),
        _ => format!("{} operations: {} models hold", told.spans.len(), with(Judgement::Holds).count()),
    };
    let marks = Marks { named, order: order(&told, &shown, orders) };
    let mut all = vec![heading(&title, &sentences)];
    all.extend(panels(case, first.map_or("", |first| &first.checker), &told, &shown, &marks));
    Some(picture(&title, &all))
}

/// The places of the operations shown in one order of all keys.
fn order(told: &DrawnOperations<'_>, shown: &[usize], orders: &[Linearization]) -> BTreeMap<OpIndex, usize> {
    let began: BTreeMap<OpIndex, u64> = told.spans.iter().map(|span| (span.index, span.began.order)).collect();
    let is_shown: BTreeSet<OpIndex> = shown.iter().map(|at| told.spans[*at].index).collect();
    // Each operation can take effect when all that come before it on its key have begun. By that moment the orders of all keys become
    // one, which keeps real time if they do.
    let mut moments: Vec<(u64, usize, usize, OpIndex)> = Vec::new();
    for (key, of_key) in orders.iter().enumerate() {
        let mut moment = 0;
        for (place, index) in of_key.order.iter().enumerate() {
            moment = moment.max(began.get(index).copied().unwrap_or(0));
            moments.push((moment, key, place, *index));
        }
    }
    moments.retain(|(.., index)| is_shown.contains(index));
    moments.sort_unstable();
    moments.into_iter().map(|(.., index)| index).zip(1..).collect()
}
