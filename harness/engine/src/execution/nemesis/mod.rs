//! The nemesis injects and heals the plan's faults on schedule and verifies that the cluster
//! recovers from each one.
//!
//! ```text
//! planned --> injected --> healed --> recovery verified | not verified
//!    |
//!    +--> not injected (for example, it empties a disk while another node is not ready)
//! ```
//!
//! Invariants:
//! - Every injected fault is healed, even if the run ends early, unless it is meant to last ([`lasting`]).
//! - The environment supplies evidence that a fault took effect, and the nodes' responses verify
//!   the recovery.
//! - Every step is written to `faults.jsonl` as it happens.
//!
//! Verification runs concurrently with later faults and ignores the nodes and links that they
//! affect. The schedule stops whenever the cluster is not in the state that the plan assumed ([`waits`]).
//! In a scenario, the [`steps`] decide the order instead of the clock.

mod backups;
mod bare_quorums;
mod gaps;
mod injection;
mod interruptions;
mod lasting;
mod ledger;
mod recovery_waits;
mod repeats;
mod ring_changes;
mod schedule;
mod sole_copies;
mod steps;
mod transfers;
mod triggers;
mod waits;

use std::time::Duration;

use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use hearsay_faults::{Evidence, HarnessResult};
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;

use super::{ClusterProbe, Context, Environment, Observer, Preloader, Proof, unless_ended};
use crate::record::RunOutcome;
use crate::schedule::FaultStep;
use ledger::Ledger;
use recovery_waits::RecoveryWaits;
use triggers::Triggers;
use waits::{LIMIT_HELP, Waits};

const ABANDONED: &str =
    "the run ended early, because the next change of the members could have destroyed the last copy of data";
const INCOMPLETE: &str = "the run has no final reads, because it did not reach a change of the members";

/// The injection or the heal of the fault at `index`.
#[derive(Clone, Copy)]
struct PlannedStep {
    at_ms: u64,
    step: FaultStep,
    index: usize,
}

/// The result of verifying the recovery from the fault at `index`.
struct Verification {
    index: usize,
    proof: Proof,
    /// Late evidence that the fault took effect.
    late: Option<Evidence>,
}

/// The way in which the schedule ended.
#[derive(PartialEq, Eq)]
pub(super) enum ScheduleEnd {
    Complete,
    /// The run ended early.
    Interrupted,
    /// A change of the members was unsafe, so the cluster will not have its planned members.
    Abandoned,
    /// A step missed its effect, or the cluster made no progress, before a change of the members.
    Incomplete,
    /// The cluster did not meet these requirements after the last heal.
    NotRecovered(String),
}

impl ScheduleEnd {
    /// Describes an end after which the cluster is not in its planned state.
    pub(super) fn problem(&self) -> Option<String> {
        Some(match self {
            ScheduleEnd::Complete | ScheduleEnd::Interrupted => return None,
            ScheduleEnd::Abandoned => ABANDONED.to_owned(),
            ScheduleEnd::Incomplete => INCOMPLETE.to_owned(),
            ScheduleEnd::NotRecovered(missing) => {
                format!("after the last fault, the cluster had not recovered {missing}; {LIMIT_HELP}")
            }
        })
    }
}

/// Executes the faults of a plan. Each module keeps its state in one field.
pub(super) struct Nemesis<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    preloader: Option<&'a Preloader<'a>>,
    observer: Option<&'a Observer<'a>>,
    ledger: Ledger,
    verifications: FuturesUnordered<LocalBoxFuture<'a, Verification>>,
    waits: Waits,
    recovery_waits: RecoveryWaits,
    triggers: Triggers,
    transfers: transfers::Transfers<'a>,
    backups: backups::Backups,
    gaps: gaps::Gaps<'a>,
    interruptions: interruptions::Interruptions,
    bare_quorums: bare_quorums::BareQuorums,
}

impl<'a> Nemesis<'a> {
    /// Creates a nemesis that has not injected any faults. The cluster needed `startup` to start.
    pub(super) fn new(
        context: Context<'a>,
        preloader: Option<&'a Preloader<'a>>,
        observer: Option<&'a Observer<'a>>,
        startup: Duration,
    ) -> Self {
        let Context { plan, environment, probe } = context;
        Nemesis {
            plan,
            environment,
            probe,
            preloader,
            observer,
            ledger: Ledger::default(),
            verifications: FuturesUnordered::new(),
            waits: Waits::new(plan, startup),
            recovery_waits: RecoveryWaits::default(),
            triggers: Triggers::of(plan),
            transfers: Default::default(),
            backups: backups::Backups::new(plan),
            gaps: Default::default(),
            interruptions: Default::default(),
            bare_quorums: Default::default(),
        }
    }

    fn context(&self) -> Context<'a> {
        Context { plan: self.plan, environment: self.environment, probe: self.probe }
    }

    /// Returns the end of the warm-up, which a wait may have extended.
    pub(super) fn warmup_end(&self) -> u64 {
        self.plan.phases.warmup_ms * NS_PER_MS + self.recovery_waits.warmup_extension
    }

    /// Adds the faults, and the ways in which they fell short of the plan, to the outcome.
    pub(super) fn record(mut self, outcome: &mut RunOutcome, load_stopped: u64) {
        self.report_gaps(outcome, load_stopped);
        self.report_unfired_triggers(outcome);
        self.report_waits(outcome);
        self.report_omitted_rounds(outcome);
        self.skip_idle_faults();
        self.excuse_maintenance();
        for (index, report) in self.ledger.reports.iter_mut() {
            if let Some(event) = self.triggers.fired.get(index) {
                report.bit_evidence.insert_str(0, &format!("{event}; "));
            }
        }
        self.report_unverified_faults(outcome);
        outcome.faults = self.ledger.reports.into_values().collect();
        steps::add_fault_effects(&mut self.environment.facts().steps, self.plan, &outcome.faults);
    }

    /// Executes the faults until all are done or the run ends early. [`Nemesis::finish`] must follow.
    ///
    /// # Errors
    /// Returns an error if the harness fails. Faults may then stay active until the environment
    /// shuts down.
    pub(super) async fn run(&mut self) -> HarnessResult<ScheduleEnd> {
        let end = if self.plan.is_scenario() { self.follow_steps().await } else { self.follow_schedule().await };
        self.disarm();
        end
    }

    fn now(&self) -> u64 {
        self.environment.now()
    }

    async fn has_ended(&self) -> bool {
        unless_ended(self.environment, std::future::ready(())).await.is_none()
    }

    /// Heals the active faults, and waits for all verifications unless the run has `ended`.
    pub(super) async fn finish(&mut self, ended: bool) -> HarnessResult<()> {
        self.heal_all(0..self.plan.faults.len()).await?;
        if ended || unless_ended(self.environment, self.record_all_verifications()).await.is_none() {
            self.verifications.clear();
            for report in self.ledger.reports.values_mut().filter(|report| !report.healed && report.from.is_some()) {
                let healing = report.heal_evidence.trim_end_matches('.');
                report.heal_evidence = format!("{healing}; the run ended before recovery could be verified");
            }
        }
        Ok(())
    }
}
