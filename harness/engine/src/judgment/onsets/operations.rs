//! Finds the period of a violation from the operations that the clients recorded.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::record::Datum;
use hearsay_checkers::{Outcome, Verdict};
use hearsay_plan::Plan;

use super::{Located, moment};
use crate::judgment::Run;
use crate::judgment::keys::check_each_key;
use crate::record::Span;
use crate::report::Onset;

/// An operation on one key.
pub(super) struct Access<'a> {
    pub(super) span: &'a Span<'a>,
    /// The numbers that the operation wrote or read.
    pub(super) values: Vec<u64>,
    /// Whether the operation read a list of elements.
    is_list: bool,
}

impl Access<'_> {
    pub(super) fn is_change(&self) -> bool {
        !matches!(self.span.f, "read" | "scan") && self.span.outcome != Outcome::Fail
    }

    fn is_result(&self) -> bool {
        self.span.f == "read" && self.span.is_ok()
    }

    /// Returns whether this read shows the result of another operation.
    fn shows(&self, other: &Access<'_>) -> bool {
        let own: BTreeSet<&u64> = self.values.iter().collect();
        other.values.iter().all(|value| own.contains(&value)) && (!other.values.is_empty() || self.values.is_empty())
    }
}

/// Returns the operations of each selected key, in the order of the history.
pub(super) fn accesses<'r>(run: &'r Run<'_>, selects: impl Fn(&str) -> bool) -> BTreeMap<&'r str, Vec<Access<'r>>> {
    let registers = &run.case.history.operations;
    let recording = if registers.is_empty() { run.case.recording.as_ref() } else { None };
    let recorded = recording.and_then(|recording| recording.operations().ok()).unwrap_or_default().all;
    let number = |datum: &Datum| u64::try_from(datum.as_int()?).ok();

    let mut by_key: BTreeMap<&str, Vec<Access<'_>>> = BTreeMap::new();
    for (position, span) in run.spans().iter().enumerate() {
        let Some(key) = span.key.filter(|key| selects(key)) else { continue };
        let access = match registers.get(position) {
            Some(operation) => Access { span, values: Vec::from_iter(operation.value), is_list: false },
            None => {
                let datum = if span.f == "read" { recorded[position].value() } else { recorded[position].argument() };
                let values = datum.items().unwrap_or(std::slice::from_ref(datum)).iter().filter_map(number).collect();
                Access { span, values, is_list: datum.items().is_some() }
            }
        };
        by_key.entry(key).or_default().push(access);
    }
    by_key
}

/// Locates a violation between the operations of its counterexample.
pub(super) fn of_counterexample(run: &Run<'_>, verdict: &Verdict) -> Option<Located> {
    let indexes: BTreeSet<_> = verdict.operations.iter().collect();
    let mut involved = Vec::from_iter(run.spans().iter().filter(|span| indexes.contains(&&span.index)));
    involved.sort_by_key(|span| span.time.start);
    let from = involved.first()?.time.start;
    let to = involved.iter().map(|span| span.time.end).max()?;
    let key = involved[0].key.filter(|key| involved.iter().all(|span| span.key == Some(*key) && span.steps.is_empty()));

    key.and_then(|key| of_wrong_read(run, key, &involved)).or_else(|| {
        let sentence = format!("The operations of the violation ran from {} to {}.", moment(from), moment(to));
        Some(Located::described(Onset { key: key.map(str::to_owned), from, to, ..Onset::default() }, sentence))
    })
}

/// Narrows a counterexample that ends with a read which misses an earlier result. Other reads through the same node
/// may have had that result or a newer one later, or may have missed it sooner.
fn of_wrong_read(run: &Run<'_>, key: &str, involved: &[&Span<'_>]) -> Option<Located> {
    let all = accesses(run, |other| other == key).remove(key)?;
    let find = |span: &Span<'_>| all.iter().find(|access| access.span.index == span.index);
    let wrong = find(involved.last()?).filter(|last| last.is_result())?;
    let earlier = involved.iter().filter(|span| span.is_ok() && span.time.end <= wrong.span.time.start);
    let known = find(earlier.max_by_key(|span| span.time.end)?)?;
    let is_comparable = match known.span.f {
        "read" | "write" | "delete" => wrong.is_list || !run.case.history.has_collections,
        function => function == "add" && wrong.is_list,
    };
    if !is_comparable || wrong.shows(known) {
        return None;
    }

    let reads = || all.iter().filter(|read| read.is_result() && read.span.node == wrong.span.node);
    let is_between = |read: &&Access<'_>| {
        known.span.time.start <= read.span.time.start && read.span.time.end <= wrong.span.time.start
    };
    let later = all.iter().filter(|change| change.is_change() && change.span.time.start >= known.span.time.end);
    let newer: BTreeSet<&[u64]> = later.map(|change| change.values.as_slice()).collect();
    let is_newer =
        |read: &Access<'_>| !wrong.is_list && read.values != wrong.values && newer.contains(&read.values.as_slice());
    let right = reads().filter(is_between).rfind(|read| read.shows(known) || is_newer(read)).unwrap_or(known).span;
    let is_same = |read: &&Access<'_>| if wrong.is_list { !read.shows(known) } else { read.values == wrong.values };
    let first = reads().filter(is_same).find(|read| read.span.time.start >= right.time.end).unwrap_or(wrong).span;

    let describe = |span: &Span<'_>| {
        let via = span.node.map(|node| format!(" via {node}")).unwrap_or_default();
        format!("the {}{via} ({})", span.f, span.index)
    };
    let from = right.time.start;
    let to = first.time.end;
    let sentence = format!(
        "{key} was last right at {}, {} {}. It was first wrong at {}, in {}.",
        moment(from),
        if right.f == "read" { "in" } else { "before" },
        describe(right),
        moment(to),
        describe(first)
    );
    let onset = Onset { key: Some(key.to_owned()), node: first.node.map(str::to_owned), from, to, ..Onset::default() };
    Some(Located::described(onset, sentence))
}

/// Locates differing replicas that no run has polled. The key whose last change is oldest has been wrong the longest.
pub(super) fn of_last_changes(run: &Run<'_>, plan: &Plan) -> Option<Located> {
    let keys: BTreeSet<String> =
        check_each_key(plan, run, CONVERGENCE, &run.options(CONVERGENCE)).into_iter().map(|(key, _)| key).collect();
    let by_key = accesses(run, |key| keys.contains(key));
    let last_changes = by_key.iter().filter_map(|(key, all)| Some((*key, all.iter().rfind(|it| it.is_change())?.span)));
    let (key, change) = last_changes.min_by_key(|(_, change)| change.time.start)?;
    let from = change.time.start;
    let sentence = format!("The last change of the wrong key {key} began at {} ({}).", moment(from), change.index);
    let onset = Onset { key: Some(key.to_owned()), from, to: change.time.end, ..Onset::default() };
    Some(Located { is_missed_change: true, ..Located::described(onset, sentence) })
}
