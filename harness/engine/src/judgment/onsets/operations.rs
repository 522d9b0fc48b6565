//! Finds the period of a violation from the operations that the clients recorded.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::record::Datum;
use hearsay_checkers::{Outcome, Verdict};
use hearsay_plan::Plan;
use hearsay_workloads::DataKind;

use super::{Located, moment};
use crate::judgment::Run;
use crate::judgment::keys::check_each_key;
use crate::record::{Span, final_reads_from};
use crate::report::Onset;

/// An operation on one key.
pub(super) struct Access<'a> {
    pub(super) span: &'a Span<'a>,
    /// The numbers that the operation wrote or read.
    pub(super) values: Vec<u64>,
    /// Whether the operation read a list of elements.
    is_list: bool,
    /// The amount or the total of a counter, which may be negative.
    pub(super) amount: Option<i64>,
}

impl Access<'_> {
    pub(super) fn is_change(&self) -> bool {
        !matches!(self.span.f, "read" | "scan") && self.span.outcome != Outcome::Fail
    }

    pub(super) fn is_result(&self) -> bool {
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
    // The register form of a collection lacks the elements that its reads returned.
    let needs_recording = registers.is_empty() || run.case.history.has_collections;
    let recording = if needs_recording { run.case.recording.as_ref() } else { None };
    let recorded = recording.and_then(|recording| recording.operations().ok()).unwrap_or_default().all;
    let number = |datum: &Datum| u64::try_from(datum.as_int()?).ok();

    let mut by_key: BTreeMap<&str, Vec<Access<'_>>> = BTreeMap::new();
    for (position, span) in run.spans().iter().enumerate() {
        let Some(key) = span.key.filter(|key| selects(key)) else { continue };
        let access = match recorded.get(position).filter(|operation| operation.index() == span.index) {
            Some(operation) => {
                let datum = if span.f == "read" { operation.value() } else { operation.argument() };
                let values = datum.items().unwrap_or(std::slice::from_ref(datum)).iter().filter_map(number).collect();
                Access { span, values, is_list: datum.items().is_some(), amount: datum.as_int() }
            }
            None => {
                let values = Vec::from_iter(registers.get(position).and_then(|operation| operation.value));
                Access { span, values, is_list: false, amount: None }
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

    let narrowed = key.and_then(|key| {
        let all = accesses(run, |other| other == key).remove(key)?;
        let is_counter = run.plan?.workload.kind() == DataKind::Counter;
        if is_counter {
            super::counters::locate(key, &all, involved.last()?)
        } else {
            of_wrong_read(run, key, &all, &involved)
        }
    });
    narrowed.or_else(|| {
        let sentence = format!("The operations of the violation ran from {} to {}.", moment(from), moment(to));
        Some(Located::described(Onset { key: key.map(str::to_owned), from, to, ..Onset::default() }, sentence))
    })
}

/// Narrows a counterexample that ends with a read which misses an earlier result. Other reads through the same node
/// may have had that result or a newer one later, or may have missed it sooner.
fn of_wrong_read(run: &Run<'_>, key: &str, all: &[Access<'_>], involved: &[&Span<'_>]) -> Option<Located> {
    let find = |span: &Span<'_>| all.iter().find(|access| access.span.index == span.index);
    let cited = Vec::from_iter(involved.iter().filter_map(|span| find(span)));
    let last = first_older_read(all, &cited).or(cited.last().copied())?;
    // The counterexample of a lost element may consist of its add alone.
    let wrong = if last.span.f == "add" { all.iter().rfind(|read| read.is_result())? } else { last };
    if !wrong.is_result() {
        return None;
    }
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

    let fate = if wrong.is_list { None } else { describe_fate(run, all, known, wrong) };
    Some(Located { fate, is_missed_change: right.f == "add", ..between(key, right, first) })
}

/// Returns the first cited read of a register that is certainly older than an earlier result. A cycle of versions also
/// cites a later read, which is right.
fn first_older_read<'a>(all: &[Access<'_>], cited: &[&'a Access<'a>]) -> Option<&'a Access<'a>> {
    let source = |of: &Access<'_>| {
        let is_source = |it: &&Access<'_>| it.is_change() && it.values == of.values;
        all.iter()
            .find(is_source)
            .filter(|write| write.span.f == "write" && write.span.is_ok())
            .map(|write| &write.span.time)
    };
    let replaces = |known: &Access<'_>, read: &Access<'_>| {
        let is_newer = source(read).zip(source(known)).is_some_and(|(old, new)| old.end < new.start);
        known.span.is_ok() && known.span.time.end <= read.span.time.start && is_newer
    };
    cited.iter().copied().find(|read| read.is_result() && cited.iter().any(|known| replaces(known, read)))
}

/// Tells whether the result of `known`, which the read `wrong` missed, was late or lost. A later write can hide that.
fn describe_fate(run: &Run<'_>, all: &[Access<'_>], known: &Access<'_>, wrong: &Access<'_>) -> Option<String> {
    let value = known.values.first()?;
    let later = || all.iter().filter(|read| read.is_result() && read.span.time.start >= wrong.span.time.end);
    if let Some(read) = later().find(|read| read.shows(known)) {
        let time = moment(read.span.time.end);
        return Some(format!(
            "The value {value} was late, not lost: a read returned it at {time} ({}).",
            read.span.index
        ));
    }

    let final_reads_from = final_reads_from(run.case)?;
    let finals = || all.iter().filter(|read| read.span.f == "read" && read.span.time.start >= final_reads_from);
    let answered = BTreeSet::from_iter(finals().filter(|read| read.is_result()).map(|read| read.span.node));
    let is_complete = !answered.is_empty() && finals().all(|read| answered.contains(&read.span.node));
    let source = all.iter().find(|change| change.is_change() && change.values == known.values)?;
    // Any change that had not ended before the write began may have replaced it.
    let may_replace = |change: &Access<'_>| {
        change.span.index != source.span.index
            && (!change.span.is_ok() || change.span.time.end >= source.span.time.start)
    };
    let is_explained =
        |read: &Access<'_>| all.iter().any(|it| it.is_change() && it.values == read.values && may_replace(it));
    let is_gone = |read: &Access<'_>| !read.shows(known) && !is_explained(read);
    (is_complete && finals().filter(|read| read.is_result()).all(is_gone)).then(|| {
        format!(
            "The write of {value} stayed lost: no later read returned it, not even the final reads through every node."
        )
    })
}

/// Returns the period from the last observation of a key that was right to the first that was wrong.
pub(super) fn between(key: &str, right: &Span<'_>, first: &Span<'_>) -> Located {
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
    Located::described(onset, sentence)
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
