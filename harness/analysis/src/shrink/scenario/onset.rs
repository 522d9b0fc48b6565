//! Selects the events that the explanation of a violation names: the last changes of its key, and the faults between
//! the moments at which that key was last right and first wrong.

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_engine::Onset;
use hearsay_plan::steps::{Task, is_read};
use hearsay_plan::{Fault, PRELOAD, Plan};
use hearsay_support::NS_PER_MS;

use super::FailedRun;
use super::events::{self, Event};
use super::keys::{OF_FINAL_STATE, period, share_clients, without_preload};
use super::steps::{Timing, scenario};
use crate::shrink::Anomaly;

/// The number of a key's changes before the onset that a scenario keeps.
const CHANGES_MAX: usize = 3;
/// The longest pauses of the scenarios, in milliseconds. Some failures need a timer to expire.
const PAUSES_MAX_MS: [u64; 2] = [500, 5_000];
/// The time for which a background workload runs before the first fault and after the last.
const WORKLOAD_MARGIN: u64 = 1_500 * NS_PER_MS;

/// The onset of an anomaly, and the events of its run.
pub(super) struct NamedEvents<'a> {
    run: &'a FailedRun,
    anomaly: &'a Anomaly,
    onset: &'a Onset,
    faults: Vec<Event>,
}

impl<'a> NamedEvents<'a> {
    /// Returns `None` unless the run has located the anomaly.
    pub(super) fn of(run: &'a FailedRun, anomaly: &'a Anomaly) -> Option<NamedEvents<'a>> {
        let Anomaly::Violation { checker, kind } = anomaly else { return None };
        let onset =
            run.report.onsets.iter().find(|it| it.model == *checker && (kind.is_empty() || it.kind == *kind))?;
        Some(NamedEvents { run, anomaly, onset, faults: events::faults(run) })
    }

    /// Returns the scenarios that list the operations on the key.
    pub(super) fn with_operations(&self) -> Vec<Plan> {
        let Onset { model, key: Some(key), from, to, .. } = self.onset else { return Vec::new() };
        let needs_reads = !OF_FINAL_STATE.contains(&model.as_str());
        let verdict = self.run.report.verdicts.iter().map(|it| &it.verdict).find(|verdict| verdict.checker == *model);
        let is_named =
            |event: &Event| verdict.zip(event.index).is_some_and(|(it, index)| it.operations.contains(&index));

        let all = events::operations(self.run).unwrap_or_default();
        let mut operations = Vec::from_iter(all.iter().filter(|event| key_of(event) == Some(key)).cloned());
        let earlier = operations.iter().filter(|event| is_change(event) && event.from <= *from).rev();
        let since = earlier.take(CHANGES_MAX).last().map_or(0, |event| event.from);
        operations.retain(|it| (is_change(it) && (since..=*to).contains(&it.from)) || (needs_reads && is_named(it)));

        let awaits_agreement = model == CONVERGENCE && self.run.plan.subject.is_some();
        let mut plans = Vec::new();
        let sets = self.fault_sets(&operations).into_iter().map(|faults| [faults, operations.clone()].concat());
        for events in sets.chain(self.after_lost_disk(&all, &operations)) {
            for pause_max_ms in PAUSES_MAX_MS {
                let plan = scenario(self.run, self.anomaly, events.clone(), Timing { pause_max_ms, awaits_agreement });
                plans.extend(plan.map(without_preload));
            }
        }
        if !needs_reads {
            for plan in plans.iter_mut() {
                share_clients(plan);
            }
        }
        plans
    }

    /// Returns the events for damage that an earlier loss of a disk has prepared. That disk first needs a history to lose.
    fn after_lost_disk(&self, all: &[Event], operations: &[Event]) -> Option<Vec<Event>> {
        let loss = self.latest_fault(|fault| !fault.erased_nodes().is_empty())?;
        let earlier = || all.iter().rev().filter(|event| is_change(event) && event.to < loss.from);
        let key = key_of(earlier().next()?);
        let history = earlier().filter(|event| key_of(event) == key).take(CHANGES_MAX);

        let last_change = operations.iter().rposition(|event| is_change(event) && event.from <= self.onset.from)?;
        let faults = self.faults.iter().filter(|event| self.is_named(event) || event.fault() == loss.fault());
        Some(history.chain(faults).chain(&operations[last_change..]).cloned().collect())
    }

    /// Returns the scenarios in which the workload runs in the background. A failure may need the load on other keys.
    pub(super) fn with_workload(&self) -> Vec<Plan> {
        let with_faults = |mut events: Vec<Event>| {
            for event in &mut events {
                event.delay(WORKLOAD_MARGIN);
            }
            let first = events.iter().map(|event| event.from).min()?;
            let last = events.iter().map(|event| event.to).max()?;
            events.push(Event::at(first - WORKLOAD_MARGIN, Task::Workload { runs: true }));
            events.push(Event::at(last + WORKLOAD_MARGIN, Task::Workload { runs: false }));
            let plan =
                scenario(self.run, self.anomaly, events, Timing { pause_max_ms: 8_000, awaits_agreement: false })?;
            Some(if self.onset.model == PRELOAD { plan } else { without_preload(plan) })
        };
        if self.run.plan.workload.command().is_some() {
            return Vec::new();
        }
        self.fault_sets(&[]).into_iter().filter_map(with_faults).collect()
    }

    /// Returns the distinct sets of faults that may suffice, the smallest first. The faults of the onset may only reveal
    /// damage that an earlier fault has done.
    fn fault_sets(&self, operations: &[Event]) -> Vec<Vec<Event>> {
        let meets_operation = |event: &Event| {
            period(&self.faults, event)
                .is_some_and(|(from, to)| operations.iter().any(|it| it.from < to && from < it.to))
        };
        let previous = self.latest_fault(|_| true).and_then(Event::fault);
        let restart = self.latest_fault(|fault| fault.restarts() || fault.changes_ring()).and_then(Event::fault);

        let select = |also: &dyn Fn(&Event) -> bool| {
            Vec::from_iter(self.faults.iter().filter(|event| self.is_named(event) || also(event)).cloned())
        };
        let mut sets: Vec<Vec<Event>> = Vec::new();
        for set in [
            select(&|_| false),
            select(&meets_operation),
            select(&|event| meets_operation(event) || event.fault() == restart),
            select(&|event| meets_operation(event) || event.fault() == previous),
        ] {
            let is_new = sets.iter().all(|other| !other.iter().map(Event::fault).eq(set.iter().map(Event::fault)));
            sets.extend(is_new.then_some(set));
        }
        sets
    }

    fn is_named(&self, event: &Event) -> bool {
        event.fault().is_some_and(|id| self.onset.faults.contains(id))
    }

    /// Returns the injection of the latest selected fault that precedes those of the onset.
    fn latest_fault(&self, selects: impl Fn(&Fault) -> bool) -> Option<&Event> {
        let start =
            self.faults.iter().filter(|it| self.is_named(it)).map(|it| it.from).min().unwrap_or(self.onset.from);
        let is_selected = |event: &&Event| {
            let mut planned = self.run.plan.faults.iter().filter(|planned| Some(&planned.id) == event.fault());
            matches!(event.task, Task::Inject { .. }) && event.from < start && planned.any(|it| selects(&it.fault))
        };
        self.faults.iter().filter(is_selected).max_by_key(|event| event.from)
    }
}

fn is_change(event: &Event) -> bool {
    event.operation().is_some_and(|it| !is_read(&it.verb, &it.action))
}

fn key_of(event: &Event) -> Option<&str> {
    event.operation().map(|it| it.action.key())
}
