//! Checks a set that is read continuously, by following each element (Jepsen's `checker/set-full`).
//!
//! An element is *known* once its add is acknowledged or a read returns it. Reads are ordered by
//! their start, and each element is classified:
//!
//! - *Stable*: the last read contains it. It is also *stale* if a read lacked it after it was
//!   known, and its stable latency is the time until that read began.
//! - *Lost*: a read that began after it was known, and after every read that contained it, lacks
//!   it.
//! - *Never read*: any other element.
//!
//! Lost elements and duplicates within a read are violations. So is an element that was never
//! added, except in Jepsen's formats, whose checker ignores those
//! (`DataOptions::set_full_unexpected` overrides this). Stale elements are violations only
//! if `DataOptions::set_linearizable` is set. Without a violation or a stable element, the
//! verdict is unknown.
//!
//! The verdict is also unknown if every read after the last acknowledged add failed, or if only
//! early reads succeeded. An acknowledged element that any final read lacks is lost
//! ([`crate::checker::final_reads`]).
//!
//! An element that is read although all its adds failed is *revived*, which violates the model.

use std::collections::BTreeMap;

use super::history::SetHistory;
use super::set;
use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, Timing, per_key};
use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::format::Format;
use hearsay_history::summary::OperationSummary;
use hearsay_history::util::text::{capitalized, counted};

/// The `set-full` model.
pub const CHECKER: Checker = Checker {
    name: "set-full",
    meaning: "Once an element is known to be in a set, it is never lost or duplicated.",
    source: "Kingsbury, Jepsen: checker/set-full",
    domain: Domain::Data(set::applies, &set::OPERATIONS),
    order: TimeOrder::Needed,
    properties: Properties {
        reads_nil_as_empty: true,
        needs: Needs::FinalSetOfEachNode,
        timing: Timing::Deadline(&[Kind::Lost, Kind::Missing]),
        counts: &[("stable", "vanished-element")],
        ..Properties::DEFAULT
    },
    check,
};

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let format = if history.source.reading.is_textual { None } else { history.source.format };
    let requirements = Requirements::new(format, context.options);
    per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        check_history(&SetHistory::of(operations.iter(), context.is_run()), verdict, requirements)
    })
}

/// The optional requirements of the check.
#[derive(Clone, Copy)]
pub struct Requirements {
    /// Whether a stale element is a violation.
    linearizable: bool,
    /// Whether reading an element that was never added is a violation.
    only_added: bool,
}

impl Requirements {
    /// Returns the requirements for a history in the given format.
    pub fn new(format: Option<Format>, options: &CheckOptions) -> Requirements {
        let is_jepsen_format = matches!(format, Some(Format::Edn | Format::Log));
        Requirements {
            linearizable: options.data.set_linearizable,
            only_added: options.data.set_full_unexpected.unwrap_or(!is_jepsen_format),
        }
    }
}

/// The adds and reads of one element.
#[derive(Default)]
struct Element<'o> {
    add: Option<&'o OperationSummary>,
    /// The position and time at which the element became known.
    known: Option<(u32, Option<u64>)>,
    /// The last read that contained the element.
    last_present: Option<&'o OperationSummary>,
    /// The last read that lacked the element.
    last_absent: Option<&'o OperationSummary>,
    /// The number of the last read that contained the element. `times` counts its occurrences
    /// there.
    last_read_number: usize,
    times: u64,
    /// The number of writes, each of which may have appended another copy to a list.
    writes: u64,
    /// Whether any add of the element may have taken effect.
    may_exist: bool,
    is_acknowledged: bool,
}

impl<'o> Element<'o> {
    /// Records that the element was known at this point, unless it was known earlier.
    fn record_known(&mut self, position: Option<u32>, time: Option<u64>) {
        if let Some(position) = position
            && self.known.is_none_or(|(known, _)| position < known)
        {
            self.known = Some((position, time));
        }
    }

    /// Returns the milliseconds from when the element became known to the start of the read
    /// `until`.
    fn latency(&self, until: Option<&OperationSummary>) -> Option<f64> {
        let (_, known) = self.known?;
        until.map_or(Some(0.0), |until| per_key::ms_between(known, until.invoked_at))
    }
}

/// Checks all reads of one set.
pub fn check_history(history: &SetHistory, verdict: Verdict, requirements: Requirements) -> Verdict {
    let (verdict, acknowledged_losses) = follow_elements(history, verdict, requirements);
    let last = history.reads.iter().rfind(|read| read.operation.is_ok());
    let verdict = set::add_final_losses(history, last, acknowledged_losses, verdict);
    // A linearizable set must not lack an element in an early read either.
    if requirements.linearizable && verdict.judgement == Judgement::Violated {
        return verdict;
    }

    set::account_for_final_reads(history, last, verdict)
}

/// Follows each element of one set through all reads and classifies it. Also returns the number of
/// lost elements whose add was acknowledged.
fn follow_elements(history: &SetHistory, mut verdict: Verdict, requirements: Requirements) -> (Verdict, u64) {
    let Requirements { linearizable, only_added } = requirements;
    let mut states = initial_states(history);
    let reads: Vec<(&OperationSummary, Option<u64>, &[u32])> =
        history.reads.iter().filter_map(|read| Some((&read.operation, read.ended_at, read.result().ok()?))).collect();
    let ReadAnomalies { mut unexpected, duplicated } = apply_reads(history, &reads, &mut states);

    let began = |read: Option<&OperationSummary>| read.map(|read| read.began);
    let mut stable = 0_u64;
    let mut lost = Vec::new();
    let mut stale = Vec::new();
    let mut never_read = 0_u64;
    let mut stable_latencies = Vec::new();
    let mut lost_latencies = Vec::new();
    for (at, state) in states.iter().enumerate() {
        let present = began(state.last_present);
        let absent = began(state.last_absent);
        let after_known = state.known.is_some_and(|(known, _)| absent > Some(known));
        if present.is_some() && present > absent {
            stable += 1;
            let missed = if after_known { state.last_absent } else { None };
            stable_latencies.extend(state.latency(missed));
            stale.extend(missed.map(|_| at));
        } else if after_known {
            lost_latencies.extend(state.latency(state.last_present));
            lost.push(at);
        } else {
            never_read += 1;
        }
    }

    // The loss of an acknowledged element is the most serious, so it comes first.
    lost.sort_by_key(|at| !states[*at].is_acknowledged);
    let acknowledged_losses = lost.partition_point(|at| states[*at].is_acknowledged) as u64;

    verdict.count("elements", states.len() as u64);
    verdict.count("reads", reads.len() as u64);
    verdict.count("stable", stable);
    verdict.count(Figure::Lost, lost.len() as u64);
    verdict.count("never_read", never_read);
    verdict.count("stale", stale.len() as u64);
    verdict.count("duplicated", duplicated.len() as u64);
    verdict.count("unexpected", unexpected.len() as u64);

    let other_violations = lost.len() + duplicated.len() + if linearizable { stale.len() } else { 0 };
    if !only_added && !unexpected.is_empty() {
        if other_violations == 0 {
            verdict.assumptions.push(format!(
                "{} read that no client added. Jepsen's checker allows this; set `set_full_unexpected: true` to forbid it.",
                match unexpected.len() {
                    1 => "1 element was".to_owned(),
                    many => format!("{many} elements were"),
                }
            ));
        }
        unexpected.clear();
    }
    per_key::record_distribution(&mut verdict, "stable_latency", stable_latencies);
    per_key::record_distribution(&mut verdict, "lost_latency", lost_latencies);

    let elements_of = |these: &[usize]| per_key::abbreviated_list(these.iter().map(|at| history.element(*at as u32)));
    verdict.violations = (lost.len() + duplicated.len() + unexpected.len()) as u64;
    verdict.violations += if linearizable { stale.len() as u64 } else { 0 };
    if let Some(first) = lost.first() {
        verdict.found(Kind::Lost, lost.len() as u64);
        explain_absence(history, &states, *first, &mut verdict);
        verdict.explanation.push(format!("Permanently lost: {}.", elements_of(&lost)));
    }
    if let Some((element, (read, times))) = duplicated.first_key_value() {
        verdict.found(Kind::Duplicated, duplicated.len() as u64);
        verdict.involve(read.index);
        let others = per_key::abbreviated_list(duplicated.keys().copied());
        verdict.explanation.push(format!(
            "{} saw {element} {times} times in one read. Duplicated elements: {others}.",
            capitalized(&read.label())
        ));
    }
    if let Some((element, read)) = unexpected.first_key_value() {
        verdict.found(Kind::Unexpected, unexpected.len() as u64);
        verdict.involve(read.index);
        let others = per_key::abbreviated_list(unexpected.keys().copied());
        let reader = capitalized(&read.label());
        verdict
            .explanation
            .push(format!("{reader} read {element}, which no client added. Unexpected elements: {others}."));
    }
    report_revived(history, &states, &mut verdict);
    if linearizable && let Some(first) = stale.first() {
        verdict.found(Kind::Stale, stale.len() as u64);
        explain_absence(history, &states, *first, &mut verdict);
        verdict.explanation.push(format!("Temporarily missing: {}.", elements_of(&stale)));
    }

    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        return (verdict, acknowledged_losses);
    }
    (conclude_without_violations(history, &states, reads.len(), stable, stale.len(), verdict), 0)
}

/// Returns the state of each added element before any read is applied.
fn initial_states(history: &SetHistory) -> Vec<Element<'_>> {
    let mut states: Vec<Element<'_>> = (0..history.added).map(|_| Element::default()).collect();
    for add in &history.adds {
        let state = &mut states[add.element as usize];
        state.add.get_or_insert(&add.operation);
        state.may_exist |= add.operation.outcome != Outcome::Fail;
        state.writes += u64::from(add.is_write);
        if add.operation.is_ok() {
            state.is_acknowledged = true;
            state.record_known(add.operation.ended, add.ended_at);
        }
    }
    states
}

/// The elements that reads returned without an add, or too many times.
struct ReadAnomalies<'o> {
    unexpected: BTreeMap<&'o Datum, &'o OperationSummary>,
    duplicated: BTreeMap<&'o Datum, (&'o OperationSummary, u64)>,
}

/// Records in `states` when each element was last present and last absent.
fn apply_reads<'o>(
    history: &'o SetHistory,
    reads: &[(&'o OperationSummary, Option<u64>, &[u32])],
    states: &mut [Element<'o>],
) -> ReadAnomalies<'o> {
    let mut unexpected: BTreeMap<&Datum, &OperationSummary> = BTreeMap::new();
    let mut duplicated: BTreeMap<&Datum, (&OperationSummary, u64)> = BTreeMap::new();
    // The reads are in invocation order, so the last one visited is the last to begin.
    for (number, &(read, ended_at, items)) in reads.iter().enumerate() {
        let previous = number.checked_sub(1).map(|previous| reads[previous].0);
        let number = number + 1;
        for element in items {
            let item = history.element(*element);
            let Some(state) = states.get_mut(*element as usize) else {
                unexpected.entry(item).or_insert(read);
                continue;
            };

            let last_read_number = std::mem::replace(&mut state.last_read_number, number);
            if last_read_number == number {
                state.times += 1;
                let maximum = duplicated.get(item).map_or(1, |(_, times)| *times);
                if state.times > maximum.max(state.writes) {
                    duplicated.insert(item, (read, state.times));
                }
                continue;
            }

            state.times = 1;
            state.last_present = Some(read);
            state.record_known(read.ended, ended_at);
            // Recording an absence only when it ends avoids a pass over all elements for each read.
            if last_read_number + 1 != number {
                state.last_absent = previous;
            }
        }
    }

    for state in states.iter_mut().filter(|state| state.last_read_number != reads.len()) {
        state.last_absent = reads.last().map(|(read, ..)| *read);
    }
    ReadAnomalies { unexpected, duplicated }
}

/// Explains the last read that missed the element with the index `at`.
fn explain_absence(history: &SetHistory, states: &[Element<'_>], at: usize, verdict: &mut Verdict) {
    let state = &states[at];
    let Some(absent) = state.last_absent else { return };
    if let Some(add) = state.add {
        let acknowledged = if add.is_ok() { ", and the add was acknowledged" } else { "" };
        verdict.involve(add.index);
        verdict.explanation.push(format!(
            "{} added {}{acknowledged}.",
            capitalized(&add.label()),
            history.element(at as u32)
        ));
    }
    if let Some(present) = state.last_present {
        verdict.involve(present.index);
        verdict.explanation.push(format!("{} read the element.", capitalized(&present.label())));
    }
    verdict.involve(absent.index);
    verdict.explanation.push(format!(
        "{} did not see the element, although it was known to be in the set.",
        capitalized(&absent.label())
    ));
}

/// Reports the elements that were read although all their adds failed.
fn report_revived(history: &SetHistory, states: &[Element<'_>], verdict: &mut Verdict) {
    let revived = states.iter().zip(0..).filter(|(state, _)| !state.may_exist);
    let revived: Vec<_> =
        revived.filter_map(|(state, element)| Some((state.add?, state.last_present?, element))).collect();
    if let Some((add, read, element)) = revived.first() {
        verdict.violations += revived.len() as u64;
        verdict.found(Kind::Revived, revived.len() as u64);
        verdict.involve(add.index);
        verdict.involve(read.index);
        let adder = capitalized(&add.label());
        let reader = capitalized(&read.label());
        let element = history.element(*element);
        verdict.explanation.push(format!("{adder} tried to add {element}, and the add failed."));
        verdict.explanation.push(format!("{reader} read {element} anyway."));
    }
}

/// Returns the verdict for a set without violations, which holds only if the reads show enough.
fn conclude_without_violations(
    history: &SetHistory,
    states: &[Element<'_>],
    reads: usize,
    stable: u64,
    stale: usize,
    mut verdict: Verdict,
) -> Verdict {
    if stable == 0 {
        if !history.adds.iter().any(|add| add.operation.is_ok()) {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        let reason = format!(
            "The history has {}, but no element was read after it was known to be in the set.",
            counted(states.len() as u64, "add")
        );
        return verdict.unknown(Reason::NothingToJudge, reason);
    }

    let last_add =
        history.adds.iter().map(|add| &add.operation).filter(|add| add.is_ok()).filter_map(|add| add.ended).max();
    let final_reads = || history.reads.iter().map(|read| &read.operation).filter(|read| Some(read.began) > last_add);
    let is_unread = |state: &Element<'_>| state.known.is_some() && state.last_present.is_none();
    if final_reads().next().is_some() && !final_reads().any(|read| read.is_ok()) && states.iter().any(is_unread) {
        let reason = "No read succeeded after the last add, so it is unknown whether the last elements were lost.";
        return verdict.unknown(Reason::NotObserved, reason);
    }

    let latency = |name: &str| verdict.evidence.get(name).copied().unwrap_or_default();
    let latencies = match (latency("stable_latency_p50_ms"), latency("stable_latency_max_ms")) {
        // The history has no times.
        (_, 0.0) => String::new(),
        (median, all) => format!(" (median time until stable {median:.0} ms, maximum {all:.0} ms)"),
    };
    let staleness = match stale {
        0 => String::new(),
        stale => format!(". Temporarily missing, which the model allows: {stale}{latencies}"),
    };
    let reads = counted(reads as u64, "read");
    let elements = counted(states.len() as u64, "element");
    let message = format!("Checked {reads}: {stable} of {elements} stable at the end, and none lost{staleness}.");
    verdict.because(Judgement::Holds, message)
}
