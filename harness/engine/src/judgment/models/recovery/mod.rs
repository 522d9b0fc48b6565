//! The model `recovery`: once no fault is active, the cluster does again what it did in the warm-up.
//!
//! ```text
//! outages.rs     finds the operations that kept failing
//! shortfall.rs   decides whether failures are more than chance
//! unread_keys.rs finds the keys that no final read could read
//! refusals.rs    finds that no write has succeeded since the faults
//! agreement.rs   finds the differences between the nodes that lasted
//! erasures.rs    finds the differences that a fault may have erased
//! replay.rs      replays the polls for both
//! ```
//!
//! Invariants:
//! - A violation needs evidence from after the limit. The delays of the machine do not count toward the limit.
//! - Only periods without any fault count.

mod agreement;
mod erasures;
mod outages;
mod refusals;
mod replay;
mod shortfall;
mod unread_keys;

use std::ops::Range;
use std::time::Duration;

use hearsay_checkers::{FaultWindow, Judgement, Kind, OpIndex, Reason, Verdict};
use hearsay_plan::Plan;
use hearsay_plan::steps::Task;
use hearsay_support::{NS_PER_MS, counted};
use hearsay_workloads::RECOVERY;

use crate::judgment::Run;
use crate::record::{DISTURBING_PERCENT, RunRecord, final_reads_from, load_end, seconds};
use crate::report::{Elapsed, RecoveryTimes};
use crate::schedule::polls::agreement_limit;
use crate::schedule::{Topic, list, recovery_limit};

/// The evidence with the time at which a violation was complete.
const OVERDUE_AT: &str = "overdue_at_ms";
/// The evidence with the time at which the damage of a violation was first seen.
const DAMAGED_AT: &str = "damaged_at_ms";
const DIFFERED_AT: &str = "differed_at_ms";

/// A shorter time to service is only the gap between two operations.
const OUTAGE_MIN_MS: u64 = 100;

/// A period without faults.
struct Calm<'a> {
    /// The fault that ended last, or the first fault if the period precedes it.
    fault: &'a FaultWindow,
    time: Range<u64>,
    /// Whether the period lasts until the end of the workload.
    is_last: bool,
}

/// A way in which the cluster had not recovered.
struct Damage<'a> {
    fault: &'a FaultWindow,
    kind: Kind,
    /// A clause that says what still failed.
    clause: String,
    /// The most frequent error.
    error: Option<&'a str>,
    operation: Option<OpIndex>,
    /// The period in which the damage was seen.
    since: u64,
    until: u64,
    /// The first poll that showed a difference, if it preceded the fault.
    differed_at: Option<u64>,
    /// The reason why the damage is not proven to have outlasted the limit.
    doubt: Option<Doubt>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    /// The run did not observe the cluster for the entire limit.
    Brief,
    /// The delays of the machine can explain the failures.
    Delays,
    /// A command of the scenario may have changed the cluster on purpose.
    Command,
    /// The refused operations have conditions, or they all began in a short period.
    Refusals,
}

impl Damage<'_> {
    fn describe(&self, plan: &Plan) -> String {
        let FaultWindow { id, name, from, to, .. } = self.fault;
        if self.until < *from {
            let age = seconds(self.until - self.since);
            return format!("Before the first fault, {} after {age} (`{}`).", self.clause, self.kind);
        }

        let age = seconds(self.until.saturating_sub(*to));
        let lead = match plan.lasting_fault.as_ref() == Some(id) {
            true if plan.lost_nodes.is_empty() => {
                format!("began at {} and was never healed. After {age}", seconds(*to))
            }
            true => {
                format!("left the cluster without {} at {}. After {age}", list(plan.lost_nodes.iter()), seconds(*to))
            }
            false => format!("was healed at {}. After {age} without a fault", seconds(*to)),
        };
        let error = self.error.map(|error| format!(" The most frequent error was: {error}")).unwrap_or_default();
        let older =
            self.differed_at.map(|time| format!(" The difference is older than {id}: it arose by {}.", seconds(time)));
        format!("{id} ({name}) {lead}, {} (`{}`).{error}{}", self.clause, self.kind, older.unwrap_or_default())
    }
}

/// The input of the checks.
struct Examination<'r, 'a> {
    run: &'r Run<'a>,
    plan: &'a Plan,
    calms: Vec<Calm<'a>>,
    limit: u64,
    /// The campaign's own limit for a difference between nodes that answer.
    agreement_limit: Option<u64>,
}

impl<'r, 'a> Examination<'r, 'a> {
    fn of(run: &'r Run<'a>) -> Option<Self> {
        let plan = run.plan?;
        let recorded = run.facts.recovery.as_ref().map_or(0, |facts| facts.limit);
        let limit = recorded.max(recovery_limit(plan, Duration::ZERO).as_nanos() as u64);

        let mut faults = Vec::from_iter(&run.case.faults);
        faults.sort_by_key(|fault| fault.from);
        let ended = load_end(run.case);
        let mut calms = Vec::new();
        let mut latest: Option<&FaultWindow> = None;
        for (position, &fault) in faults.iter().enumerate() {
            let fault = *latest.insert(latest.filter(|latest| latest.to > fault.to).unwrap_or(fault));
            let next = faults.get(position + 1);
            let time = fault.to..next.map_or(ended, |next| next.from);
            calms.extend((!time.is_empty()).then_some(Calm { fault, time, is_last: next.is_none() }));
        }
        let follows_differences = run.facts.recovery.as_ref().is_some_and(|facts| facts.follows_differences);
        let agreement_limit = if follows_differences { agreement_limit(plan) } else { None };
        Some(Examination { run, plan, calms, limit, agreement_limit })
    }

    /// Returns the time at which the limit has passed after `start`, without the delays of the machine.
    fn deadline(&self, start: u64) -> u64 {
        self.after(start, self.limit)
    }

    /// Works like [`Examination::deadline`] for any limit.
    fn after(&self, start: u64, limit: u64) -> u64 {
        // Each round adds the delays of the time that the previous round has added.
        const ROUNDS_MAX: usize = 100;
        let extend = |end: &u64| Some(start + limit + self.run.records.delays.lost(start..*end)).filter(|it| it > end);
        std::iter::successors(Some(start), extend).take(ROUNDS_MAX).last().unwrap_or(start)
    }

    /// Returns whether a command of a scenario ran before `time`. It may have changed the cluster on purpose.
    fn follows_command(&self, time: u64) -> bool {
        let first_operation = self.run.spans().first().map(|span| span.time.start);
        let mut steps = self.plan.steps.iter().zip(&self.run.facts.steps);
        steps.any(|(step, report)| {
            let is_between = report.from.is_some_and(|from| from < time) && report.to >= first_operation;
            matches!(step.task, Task::Command(_)) && !step.is_check() && is_between
        })
    }

    /// Returns the damage that the probes found after the last fault.
    fn unmet_requirements(&self) -> Option<Damage<'a>> {
        let unmet = self.run.facts.recovery.as_ref()?.unmet.as_ref()?;
        let fault = self.run.case.faults.iter().max_by_key(|fault| fault.to)?;
        let clause = format!("the cluster had not passed Hearsay's probes {unmet}");
        let until = load_end(self.run.case);
        // A probe has a timeout like any other request, so a longer wait does not help while the machine is slow.
        let wait_end = until.max(self.deadline(fault.to));
        let is_delayed = self.run.records.delays.covers(wait_end - self.limit / 2..wait_end, DISTURBING_PERCENT);
        Some(Damage {
            fault,
            kind: Kind::NotReady,
            clause,
            error: None,
            operation: None,
            since: fault.to,
            until,
            differed_at: None,
            doubt: is_delayed.then_some(Doubt::Delays),
        })
    }

    /// Orders the damages so that the earliest proven damage comes first.
    fn rank(&self, damages: &mut [Damage<'_>]) {
        for damage in damages.iter_mut() {
            damage.doubt = damage.doubt.or_else(|| self.follows_command(damage.until).then_some(Doubt::Command));
        }
        damages.sort_by_key(|damage| (damage.doubt, damage.until));
    }

    /// Returns a sentence on the longest time without service or with wrong views, unless all were brief.
    fn describe_longest_outage(&self, service: &[Option<Elapsed>]) -> Option<String> {
        let (times, cause) = match Topic::from_plan(self.plan) {
            Some(Topic::Views) => (agreement::times(self), ", while some views were wrong"),
            _ => (service.to_vec(), ""),
        };
        let times = self.calms.iter().zip(times).filter_map(|(calm, time)| Some((calm.fault, time?)));
        let (fault, time) = times.max_by_key(|(_, time)| *time)?;
        (time.ms >= OUTAGE_MIN_MS).then(|| format!(" The longest outage lasted {time}, after {}{cause}.", fault.id))
    }

    /// Explains why a damage is no violation.
    fn explain(&self, doubt: Doubt) -> String {
        match doubt {
            Doubt::Brief => {
                format!("The run did not observe the cluster for the entire limit of {}.", seconds(self.limit))
            }
            Doubt::Delays => "The delays of the machine may have caused the failures.".to_owned(),
            Doubt::Command => "A command of the scenario may have caused this.".to_owned(),
            Doubt::Refusals => "The run cannot tell whether a healthy cluster would refuse these writes.".to_owned(),
        }
    }
}

pub(super) fn check(run: &Run<'_>) -> Option<Verdict> {
    let examination = Examination::of(run)?;
    let mut verdict = Verdict::new(RECOVERY);
    if run.case.faults.is_empty() {
        return Some(verdict.unknown(Reason::NothingToJudge, "The run had no fault from which to recover."));
    }

    let service = outages::examine(&examination);
    let mut damages = service.damages;
    damages.extend(agreement::examine(&examination));
    damages.extend(examination.unmet_requirements());
    damages.extend(refusals::examine(&examination));
    examination.rank(&mut damages);
    verdict.count("heals", examination.calms.len() as u64);
    verdict.count("limit_ms", examination.limit / NS_PER_MS);

    let Some(first) = damages.first() else {
        if final_reads_from(run.case).is_none() {
            return Some(verdict.unknown(Reason::NotObserved, "The run ended before its recovery was complete."));
        }
        if let Some(fault) = run.record.outcome.faults.iter().find(|it| it.bit && !it.left_out && !it.healed) {
            let sentence = format!("Hearsay's probes did not verify the recovery from {} ({}).", fault.id, fault.name);
            return Some(verdict.unknown(Reason::NotObserved, sentence));
        }
        if let Some(reason) = erasures::examine(&examination) {
            return Some(verdict.unknown(Reason::NotObserved, reason));
        }
        let has_operations =
            service.times.iter().any(Option::is_some) || Topic::from_plan(examination.plan) == Some(Topic::Views);
        if let Some(time) = service.times.iter().flatten().max() {
            verdict.count("outage_max_ms", time.ms);
        }
        let longest = examination.describe_longest_outage(&service.times);
        let faults = counted(run.case.faults.len() as u64, "fault");
        let sentence = match has_operations {
            _ if agreement::differs_at_end(&examination) => {
                format!("The nodes answered after {faults}, but they still differed at the end of the run.")
            }
            true => format!("The cluster recovered from {faults}.{}", longest.unwrap_or_default()),
            false => format!("The nodes answered after {faults}. No recorded workload tested their service."),
        };
        return Some(verdict.because(Judgement::Holds, sentence));
    };
    if let Some(doubt) = first.doubt {
        let sentences = format!("{} {}", examination.explain(doubt), first.describe(examination.plan));
        return Some(verdict.unknown(Reason::NotObserved, sentences));
    }

    for damage in damages.iter().filter(|damage| damage.doubt.is_none()) {
        if !verdict.has(damage.kind) {
            verdict.explanation.push(damage.describe(examination.plan));
        }
        verdict.found(damage.kind, 1);
        verdict.violations += 1;
    }
    verdict.liveness = true;
    verdict.operations.extend(first.operation);
    verdict.count(DAMAGED_AT, first.since / NS_PER_MS);
    if let Some(time) = first.differed_at {
        verdict.count(DIFFERED_AT, time / NS_PER_MS);
    }
    verdict.count(OVERDUE_AT, first.until / NS_PER_MS);
    let limit = match examination.agreement_limit {
        Some(limit) if agreement::CONVERGENCE_KINDS.contains(&first.kind) => seconds(limit),
        _ => seconds(examination.limit),
    };
    let help = format!("If the system needs more time, raise `phases.converge_within` above the limit of {limit}.");
    Some(verdict.because(Judgement::Violated, help))
}

/// Returns the times of the recovery from each fault that left no other fault active.
pub(crate) fn times(run: &Run<'_>) -> Vec<RecoveryTimes> {
    let Some(examination) = Examination::of(run).filter(|it| !it.calms.is_empty()) else { return Vec::new() };
    let has_views = Topic::from_plan(examination.plan) == Some(Topic::Views);
    let times = outages::examine(&examination).times.into_iter().zip(agreement::times(&examination));
    // A period that ends before a second poll says nothing about the agreement.
    let is_informative = |time: &Elapsed| time.reached || time.ms >= OUTAGE_MIN_MS;
    let times = times.map(|(service, agreement)| (service, agreement.filter(is_informative)));
    let observed = examination.calms.iter().zip(times).filter(|(_, times)| *times != (None, None));
    Vec::from_iter(observed.map(|(calm, (service, agreement))| RecoveryTimes {
        fault: calm.fault.id.clone(),
        service,
        views: if has_views { agreement } else { None },
        convergence: if has_views { None } else { agreement },
    }))
}

/// Returns the time at which a violation of this model was complete.
pub fn overdue_at(verdict: &Verdict) -> Option<u64> {
    verdict.evidence.get(OVERDUE_AT).map(|time_ms| *time_ms as u64 * NS_PER_MS)
}

/// Returns the time at which the damage was first seen, if a verdict is a violation of `recovery`.
pub fn damaged_at(verdict: &Verdict) -> Option<u64> {
    verdict.evidence.get(DAMAGED_AT).map(|time_ms| *time_ms as u64 * NS_PER_MS)
}

/// Returns the time at which the lasting difference of a violation arose, if that was before the last fault.
pub fn older_difference(verdict: &Verdict) -> Option<u64> {
    verdict.evidence.get(DIFFERED_AT).map(|time_ms| *time_ms as u64 * NS_PER_MS)
}

/// A lasting loss of service.
#[derive(Debug)]
pub struct LastingOutage {
    /// The sentences that name the fault and the failing operations.
    pub description: String,
    /// The time of the last success of such an operation through the same node, in nanoseconds.
    pub last_success: Option<u64>,
}

impl LastingOutage {
    /// Returns the first lasting loss of service in a run, whether or not the run checks the model.
    pub fn find(plan: &Plan, record: &RunRecord<'_>) -> Option<LastingOutage> {
        LastingOutage::of(&Run::new(Some(plan), record))
    }

    pub(crate) fn of(run: &Run<'_>) -> Option<LastingOutage> {
        let examination = Examination::of(run)?;
        if run.case.faults.is_empty() {
            return None;
        }
        let mut damages = outages::examine(&examination).damages;
        damages.extend(refusals::examine(&examination));
        examination.rank(&mut damages);
        let damage = damages.first()?;

        let failure = run.spans().iter().find(|span| Some(span.index) == damage.operation);
        let successes = run.spans().iter().filter(|span| span.is_ok() && span.time.end < damage.until);
        let alike = successes.filter(|span| failure.is_some_and(|it| it.kind() == span.kind() && it.node == span.node));
        Some(LastingOutage {
            description: damage.describe(examination.plan),
            last_success: alike.map(|span| span.time.end).max(),
        })
    }
}

#[cfg(test)]
mod tests;
