//! Checks that every watcher of a key sees each change exactly once, without gaps and in the same
//! order. The workload is Jepsen's `watch` for etcd, whose checker compares complete logs.
//!
//! Clients `write` unique values. A `watch` returns the values that it saw, as a list or in `log`,
//! and resumes where the process's previous watch ended. A `final-watch` continues until it has
//! seen every change that existed when it began. The model holds if there is an order of the writes
//! in which each process's observations are contiguous, and in which a write that completed or was
//! seen before another began comes first.
//!
//! Values that were seen consecutively are adjacent in the order, so the observations form *runs*:
//! chains of writes in which each has one successor. An acknowledged write that no watch saw is a
//! run of its own. The runs can be ordered unless two of them each have a write that completed
//! before a write of the other began. A longer cycle of runs always contains such a pair: the run
//! whose first write completed first, and its predecessor. The check therefore takes O(n log n).
//!
//! A watch reports a `delete` as nil. [`deletes`] checks those events once the writes are ordered,
//! and [`stalls`] finds watches that stopped delivering events.

mod deletes;
mod stalls;

use std::collections::{BTreeMap, BTreeSet};

use crate::checker::context::Context;
use crate::checker::per_key::{self, operation_label};
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::{Function, Outcome, ProcessId};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `watch` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "watch",
    meaning: "Every client that watches a key sees each change exactly once and without gaps, and all clients \
        see the changes in the same order, which respects real time.",
    source: "Kingsbury, Jepsen: etcd, the watch workload",
    domain: Domain::Exclusive {
        vocabulary: &OPERATIONS,
        applies: |workload| workload.has_any(is_watch),
        compatible: &[],
    },
    order: TimeOrder::Needed,
    properties: Properties::DEFAULT,
    check,
};

static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    matches!(op.f(), "watch" | "final-watch") || Function::of_register(op.f()).is_some()
})]);

/// The maximum number of steps of a cycle that an explanation lists.
const LISTED_LINKS_MAX: usize = 4;
/// The end position of an operation that never ended.
const NEVER: u32 = u32::MAX;

pub(crate) fn is_watch(f: &str) -> bool {
    matches!(f, "watch" | "final-watch")
}

/// Returns the events that a successful watch saw, or `None` if its result is not a list.
pub(crate) fn events<'r>(watch: &PairedOperation<'r>) -> Option<&'r [Datum]> {
    events_in(watch.result()?)
}

fn events_in(result: &Datum) -> Option<&[Datum]> {
    result.get("log").unwrap_or(result).items().or_else(|| result.is_nil().then_some(&[]))
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    // The watches of an imported history may report deletes in another form than nil.
    let records = history.client_events();
    let mut seen =
        records.filter(|record| is_watch(record.f())).filter_map(|record| events_in(record.value())).flatten();
    let reports_deletes = context.is_run() || seen.any(Datum::is_nil);

    let verdict = per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        check_key(operations, verdict, reports_deletes)
    });
    stalls::account_for_stalls(history, context, verdict)
}

/// A change of the key: a write that took effect, or may have.
struct Change<'o, 'r> {
    value: &'r Datum,
    write: Option<&'o PairedOperation<'r>>,
    began: u32,
    /// The earliest position at which the change was acknowledged or seen.
    ended: u32,
    is_seen: bool,
    /// The change that was seen immediately after this one. `previous` is the reverse link.
    next: Option<Link<'o, 'r>>,
    previous: Option<Link<'o, 'r>>,
    /// The latest final watch that saw no change after this one.
    final_watch: Option<&'o PairedOperation<'r>>,
}

/// An observation by `watch` that the change with the index `other` is adjacent to a given change.
#[derive(Clone, Copy)]
struct Link<'o, 'r> {
    other: u32,
    watch: &'o PairedOperation<'r>,
}

/// Two watches that disagree about the successor or predecessor of a change.
struct Fork<'o, 'r> {
    change: u32,
    /// Whether the watches disagree about the successor rather than the predecessor.
    is_after: bool,
    links: [Link<'o, 'r>; 2],
}

/// The changes of one key, linked in the order in which the watches saw them.
struct Changes<'o, 'r> {
    all: Vec<Change<'o, 'r>>,
    /// Which changes each process saw.
    seen_by: BTreeSet<(ProcessId, u32)>,
    forks: Vec<Fork<'o, 'r>>,
    /// The number of times that a process saw one change after another.
    links: u64,
}

/// A violation: its kind, its explanation and the operations involved.
type Violation<'o, 'r> = (Kind, Vec<String>, Vec<&'o PairedOperation<'r>>);

/// Links the writes of one key in the order in which watches saw them, and checks that order.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict, reports_deletes: bool) -> Verdict {
    let deletes: Vec<_> = possible_operations(operations, Function::Delete).collect();
    let (all, mut numbers) = match number_writes(operations) {
        Ok(writes) => writes,
        Err(reason) => return verdict.unknown(Reason::Ambiguous, reason),
    };
    if !deletes.is_empty() && numbers.contains_key(&Datum::Nil) {
        return verdict
            .unknown(Reason::Ambiguous, "A client wrote nil, which a watch cannot distinguish from a delete.");
    }

    if !reports_deletes
        && let Some(delete) = deletes.first()
        && let Some(event) = find_unmatched_event(operations)
    {
        return verdict.unknown(Reason::NotApplicable, describe_unmatched_event(delete, event));
    }

    let writes = all.len() as u64;
    // Other functions may write, too.
    let are_all_known = writes > 0 && operations.iter().all(has_known_function);
    let mut changes = Changes { all, seen_by: BTreeSet::new(), forks: Vec::new(), links: 0 };
    let mut violations: Vec<Violation<'_, '_>> = Vec::new();
    let mut last_seen: BTreeMap<ProcessId, u32> = BTreeMap::new();
    let mut sightings = deletes::Sightings::default();
    let mut watches = 0;
    for watch in operations.iter().filter(|operation| is_watch(operation.f()) && operation.is_ok()) {
        let value = watch.value();
        let Some(log) = events(watch) else {
            let reason = format!(
                "{} returned {value}, but this model expects a list of the values that the watch saw.",
                capitalized(&operation_label(watch))
            );
            return verdict.unknown(Reason::Malformed, reason);
        };
        watches += 1;
        let process = watch.client();
        let ended = watch.ended.expect("a successful operation has ended");
        for seen in log {
            if seen.is_nil() && !deletes.is_empty() {
                changes.links += u64::from(last_seen.contains_key(&process));
                sightings.saw_delete(watch, last_seen.get(&process).copied());
                continue;
            }

            let at = match numbers.get(seen) {
                Some(at) => *at,
                None if are_all_known => {
                    violations.push(explain_unwritten(operations, watch, seen));
                    last_seen.remove(&process);
                    continue;
                }
                None => {
                    changes.all.push(Change::new(seen, None, 0, NEVER));
                    numbers.insert(seen, changes.all.len() as u32 - 1);
                    changes.all.len() as u32 - 1
                }
            };
            let change = &mut changes.all[at as usize];
            change.is_seen = true;
            change.ended = change.ended.min(ended);
            if let Some(write) = change.write.filter(|write| ended < write.began) {
                violations.push(explain_read_before_write(watch, write, seen));
            }
            if !changes.seen_by.insert((process, at)) {
                violations.push(explain_repeated(watch, seen));
                last_seen.remove(&process);
                continue;
            }

            if !deletes.is_empty() {
                sightings.saw_write(watch, last_seen.get(&process).copied(), at);
            }
            if let Some(before) = last_seen.insert(process, at) {
                changes.link_changes(before, at, watch);
            }
        }

        if watch.f() != "final-watch" {
            continue;
        }
        if sightings.is_at_delete(process) {
            sightings.stopped_at_delete.push(watch);
        } else if let Some(last) = last_seen.get(&process) {
            record_final_watch(&mut changes.all[*last as usize], watch);
        }
    }

    let seen = changes.all.iter().filter(|change| change.is_seen).count() as u64;
    let processes = last_seen.len() as u64;
    verdict.count("writes", writes);
    verdict.count("watches", watches);
    verdict.count("changes_seen", seen);
    verdict.count("steps_seen", changes.links);
    verdict.assume("Each watch resumes where the previous watch of the same process ended.");

    violations.extend(changes.forks.iter().map(|fork| changes.explain_fork(fork)));
    if violations.is_empty() {
        violations = changes.find_order_violations();
    }
    if violations.is_empty() && !deletes.is_empty() {
        verdict.count("deletes", deletes.len() as u64);
        if !reports_deletes {
            verdict.assume("A watch reports each delete as nil.");
        }
        violations = sightings.find_violations(&changes, deletes);
    }

    conclude(&violations, changes.links, seen, processes, verdict)
}

/// Describes an event that matches no write and may stand for `delete`.
fn describe_unmatched_event(delete: &PairedOperation<'_>, event: &Datum) -> String {
    format!(
        "{} deleted the key, and a watch saw {event}, which no client wrote. If that event is a delete, record \
             it as nil.",
        capitalized(&operation_label(delete))
    )
}

/// Whether the operation is a watch or a register operation.
fn has_known_function(operation: &PairedOperation<'_>) -> bool {
    is_watch(operation.f()) || Function::of_register(operation.f()).is_some()
}

/// Returns the verdict for one key, given its violations and how much the watches saw.
fn conclude(violations: &[Violation<'_, '_>], links: u64, seen: u64, processes: u64, mut verdict: Verdict) -> Verdict {
    if let Some((kind, explanation, involved)) = violations.first() {
        verdict.violations = violations.len() as u64;
        verdict.found(*kind, 0);
        for (kind, ..) in violations {
            verdict.found(*kind, 1);
        }
        verdict.explanation.extend(explanation.iter().cloned());
        for operation in involved {
            verdict.involve(operation.index());
        }
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if links == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::NothingToJudge, "No process saw two changes, so there is no order to check.");
    }
    let seen = counted(seen, "change");
    let processes = counted(processes, "watching client");
    verdict
        .because(Judgement::Holds, format!("{processes} saw {seen} in a consistent order, with no duplicates or gaps."))
}

/// Records that the final watch `watch` stopped at `change`, unless a later one did too.
fn record_final_watch<'o, 'r>(change: &mut Change<'o, 'r>, watch: &'o PairedOperation<'r>) {
    if change.final_watch.is_none_or(|other| other.began < watch.began) {
        change.final_watch = Some(watch);
    }
}

/// Returns a change for each write that may have taken effect, and the index of each value.
/// The error describes a value that was written twice.
fn number_writes<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
) -> Result<(Vec<Change<'o, 'r>>, BTreeMap<&'r Datum, u32>), String> {
    let mut all: Vec<Change<'_, '_>> = Vec::new();
    let mut numbers: BTreeMap<&Datum, u32> = BTreeMap::new();
    for write in possible_operations(operations, Function::Write) {
        if let Some(before) = numbers.insert(write.argument(), all.len() as u32) {
            let first = all[before as usize].write.expect("only writes have been added so far");
            let reason = format!(
                "{} was written twice ({} and {}), so a watch event cannot be matched to its write. This model \
                 requires unique values.",
                write.argument(),
                first.index(),
                write.index()
            );
            return Err(reason);
        }
        let ended = match write.ended {
            Some(ended) if write.is_ok() => ended,
            _ => NEVER,
        };
        all.push(Change::new(write.argument(), Some(write), write.began, ended));
    }
    Ok((all, numbers))
}

/// Returns the operations with the function `f` that may have taken effect.
fn possible_operations<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
    f: Function,
) -> impl Iterator<Item = &'o PairedOperation<'r>> {
    operations
        .iter()
        .filter(move |operation| operation.outcome != Outcome::Fail && Function::of_register(operation.f()) == Some(f))
}

/// Explains a watch that saw a value before its write began.
fn explain_read_before_write<'o, 'r>(
    watch: &'o PairedOperation<'r>,
    write: &'o PairedOperation<'r>,
    seen: &Datum,
) -> Violation<'o, 'r> {
    let saw = format!("{} saw {seen}.", capitalized(&operation_label(watch)));
    let wrote =
        format!("The only write of {seen}, by {}, began after that watch had completed.", operation_label(write));
    (Kind::ReadBeforeWrite, vec![saw, wrote], vec![watch, write])
}

/// Explains a watch that saw a value that its process had already seen.
fn explain_repeated<'o, 'r>(watch: &'o PairedOperation<'r>, seen: &Datum) -> Violation<'o, 'r> {
    let again =
        format!("{} saw {seen}, which the same process had already seen.", capitalized(&operation_label(watch)));
    (Kind::Repeated, vec![again], vec![watch])
}

/// Returns an event whose value no client tried to write.
fn find_unmatched_event<'r>(operations: &[PairedOperation<'r>]) -> Option<&'r Datum> {
    let writes = operations.iter().filter(|operation| Function::of_register(operation.f()) == Some(Function::Write));
    let written: BTreeSet<&Datum> = writes.map(PairedOperation::argument).collect();

    let watches = operations.iter().filter(|operation| is_watch(operation.f()));
    watches.filter_map(events).flatten().find(|event| !written.contains(event))
}

/// Describes a value that was seen but definitely not written.
fn explain_unwritten<'o, 'r>(
    operations: &'o [PairedOperation<'r>],
    watch: &'o PairedOperation<'r>,
    seen: &Datum,
) -> Violation<'o, 'r> {
    let saw = format!("{} saw {seen}.", capitalized(&operation_label(watch)));
    let has_value = |operation: &&PairedOperation<'_>| !is_watch(operation.f()) && operation.argument() == seen;
    match operations.iter().find(|operation| has_value(operation) && operation.outcome == Outcome::Fail) {
        Some(failed) => {
            let failure = format!("The only write of {seen}, by {}, definitely failed.", operation_label(failed));
            (Kind::FailedWriteRead, vec![saw, failure], vec![watch, failed])
        }
        None => (Kind::ThinAir, vec![saw, format!("No client wrote {seen}.")], vec![watch]),
    }
}

impl<'o, 'r> Change<'o, 'r> {
    fn new(value: &'r Datum, write: Option<&'o PairedOperation<'r>>, began: u32, ended: u32) -> Change<'o, 'r> {
        Change { value, write, began, ended, is_seen: false, next: None, previous: None, final_watch: None }
    }
}

/// A maximal sequence of adjacent changes, summarized by the times that order it against others.
#[derive(Clone, Copy)]
struct Run {
    /// The earliest end in the run, and the index of that change.
    earliest_end: (u32, u32),
    /// The latest start of a write or of a final watch that ended in the run, and the change's
    /// index.
    began: (u32, u32),
    /// Whether `began` refers to a final watch.
    is_watch: bool,
}

impl<'o, 'r> Changes<'o, 'r> {
    /// Records that a watch saw `after` immediately after `before`.
    fn link_changes(&mut self, before: u32, after: u32, watch: &'o PairedOperation<'r>) {
        self.links += 1;
        for (change, other, is_after) in [(before, after, true), (after, before, false)] {
            let of_change = &mut self.all[change as usize];
            let known = if is_after { &mut of_change.next } else { &mut of_change.previous };
            let link = Link { other, watch };
            match known {
                Some(known) if known.other != other => {
                    self.forks.push(Fork { change, is_after, links: [*known, link] });
                    return;
                }
                Some(_) => {}
                None => *known = Some(link),
            }
        }
    }

    fn value(&self, change: u32) -> &'r Datum {
        self.all[change as usize].value
    }

    /// Describes two watches that saw different neighbors of the same change.
    fn explain_fork(&self, fork: &Fork<'o, 'r>) -> Violation<'o, 'r> {
        let side = if fork.is_after { "after" } else { "before" };
        let saw = |link: &Link<'o, 'r>| {
            let who = capitalized(&operation_label(link.watch));
            let other = self.value(link.other);
            format!("{who} saw {other} immediately {side} {}.", self.value(fork.change))
        };
        let mut explanation: Vec<String> = fork.links.iter().map(saw).collect();
        let [first, second] = fork.links;
        let has_both = |one: Link<'o, 'r>, other: Link<'o, 'r>| {
            self.seen_by.contains(&(one.watch.client(), other.other)).then_some((other, one))
        };
        let missed = has_both(first, second).or_else(|| has_both(second, first));
        let kind = match missed {
            Some((short, complete)) => {
                let who = short.watch.process();
                let value = self.value(complete.other);
                explanation.push(capitalized(&format!(
                    "{who} therefore missed {value} at that point: the other process saw both values."
                )));
                Kind::MissedChange
            }
            None => {
                explanation.push("No single order of the changes explains both watches.".to_owned());
                Kind::OtherOrder
            }
        };
        (kind, explanation, vec![first.watch, second.watch])
    }

    /// Finds ordering violations, given that no change has two successors or predecessors.
    fn find_order_violations(&self) -> Vec<Violation<'o, 'r>> {
        let mut is_placed = vec![false; self.all.len()];
        let mut runs: Vec<Run> = Vec::new();
        let mut violations = Vec::new();
        let heads = (0..self.all.len() as u32).filter(|at| self.all[*at as usize].previous.is_none());
        for head in heads {
            let change = &self.all[head as usize];
            if !change.is_seen && change.ended == NEVER {
                continue;
            }

            let mut run = Run { earliest_end: (change.ended, head), began: (change.began, head), is_watch: false };
            let mut next = Some(head);
            while let Some(at) = next {
                let change = &self.all[at as usize];
                is_placed[at as usize] = true;
                if change.ended < run.began.0 {
                    violations.push(self.explain_late(run, at));
                }
                run.earliest_end = run.earliest_end.min((change.ended, at));
                if change.began > run.began.0 {
                    run.began = (change.began, at);
                    run.is_watch = false;
                }
                if let Some(watch) = change.final_watch.filter(|watch| watch.began > run.began.0) {
                    run.began = (watch.began, at);
                    run.is_watch = true;
                }
                next = change.next.map(|link| link.other);
            }
            runs.push(run);
        }

        if let Some(first) = is_placed.iter().zip(&self.all).position(|(placed, change)| !placed && change.is_seen) {
            violations.push(self.explain_cycle(first as u32));
        }
        if violations.is_empty() {
            violations = self.find_interleaved_runs(&mut runs);
        }
        violations
    }

    /// Describes a change that ended before an earlier member of its run began.
    fn explain_late(&self, run: Run, late: u32) -> Violation<'o, 'r> {
        let change = &self.all[late as usize];
        let value = self.value(late);
        let link = change.previous.expect("a late change has a predecessor");
        let (began, by) = self.describe_start(run);
        let kind = if run.is_watch { Kind::MissedChange } else { Kind::OtherOrder };
        let saw = format!(
            "{} saw {value} immediately after {}.",
            capitalized(&operation_label(link.watch)),
            self.value(link.other)
        );
        let earliest_end = format!("But the write of {value} had taken effect before {began}.");
        (kind, vec![saw, earliest_end], [Some(link.watch), change.write, by].into_iter().flatten().collect())
    }

    /// Returns a clause that describes the latest start in a run, and the operation.
    fn describe_start(&self, run: Run) -> (String, Option<&'o PairedOperation<'r>>) {
        let change = &self.all[run.began.1 as usize];
        if run.is_watch {
            let watch = change.final_watch.expect("the run ends with a final watch");
            return (
                format!("{} began a final watch whose last value was {}", operation_label(watch), change.value),
                Some(watch),
            );
        }
        let write = change.write.map_or_else(|| "an unknown client".to_owned(), operation_label);
        (format!("{write} began to write {}", change.value), change.write)
    }

    /// Describes a cycle of observations that starts at the change with the index `first`.
    fn explain_cycle(&self, first: u32) -> Violation<'o, 'r> {
        let mut explanation = Vec::new();
        let mut involved = Vec::new();
        let mut at = first;
        while let Some(link) = self.all[at as usize].next {
            if explanation.len() == LISTED_LINKS_MAX {
                explanation.push("The remaining steps are not shown.".to_owned());
                break;
            }
            let who = capitalized(&operation_label(link.watch));
            let after = self.value(link.other);
            explanation.push(format!("{who} saw {after} immediately after {}.", self.value(at)));
            involved.push(link.watch);
            at = link.other;
            if at == first {
                break;
            }
        }
        explanation.push(format!(
            "These observations form a cycle in which {} must precede itself, so no valid order of the changes \
             exists.",
            self.value(first)
        ));
        (Kind::OtherOrder, explanation, involved)
    }

    /// Finds pairs of runs that cannot be ordered, because a write of one falls inside the other.
    fn find_interleaved_runs(&self, runs: &mut [Run]) -> Vec<Violation<'o, 'r>> {
        runs.sort_by_key(|run| std::cmp::Reverse(run.began));
        // For each prefix of the runs, sorted by latest start, the two runs that ended first.
        let mut earliest_ending: Vec<[Option<usize>; 2]> = Vec::with_capacity(runs.len());
        let mut earliest_two = [None, None];
        for at in 0..runs.len() {
            let is_first =
                |known: Option<usize>| known.is_none_or(|known| runs[at].earliest_end < runs[known].earliest_end);
            if is_first(earliest_two[0]) {
                earliest_two = [Some(at), earliest_two[0]];
            } else if is_first(earliest_two[1]) {
                earliest_two[1] = Some(at);
            }
            earliest_ending.push(earliest_two);
        }

        let mut violations = Vec::new();
        for (at, run) in runs.iter().enumerate() {
            let later = runs.partition_point(|other| other.began.0 > run.earliest_end.0);
            let Some(earliest_two) = later.checked_sub(1).map(|last| earliest_ending[last]) else { continue };
            let Some(around) = earliest_two.into_iter().flatten().find(|other| *other != at).map(|other| runs[other])
            else {
                continue;
            };
            // If two runs conflict with each other, report the pair only once.
            let is_reported = run.earliest_end.0 >= run.began.0 || around.earliest_end < run.earliest_end;
            if around.earliest_end.0 < run.began.0 && is_reported {
                violations.push(self.explain_interleaved(around, *run));
            }
        }
        violations
    }

    /// Describes a change of `run` that must lie within the run `around`, whose watches missed it.
    fn explain_interleaved(&self, around: Run, run: Run) -> Violation<'o, 'r> {
        let missed = run.earliest_end.1;
        let first = around.earliest_end.1;
        let (began, by) = self.describe_start(run);
        let (ended, until) = self.describe_start(around);
        let explanation = vec![
            format!("The write of {} had taken effect before {began}.", self.value(first)),
            format!("The write of {} had taken effect before {ended}.", self.value(missed)),
            format!(
                "The watches did not report {} between those two points, so a change was missed.",
                self.value(missed)
            ),
        ];
        let links = [self.all[first as usize].next, self.all[around.began.1 as usize].previous];
        let watches = links.into_iter().flatten().map(|link| link.watch);
        (Kind::MissedChange, explanation, [by, until].into_iter().flatten().chain(watches).collect())
    }
}
