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
//! - Every injected fault is healed, even if the run ends early.
//! - The environment supplies evidence that a fault took effect, and the nodes' responses verify
//!   the recovery.
//! - Every step is written to `faults.jsonl` as it happens.
//!
//! Verification runs concurrently with later faults and ignores the nodes and links that they
//! affect. The schedule stops whenever the cluster is not in the state that the plan assumed ([`waits`]).
//! In a scenario, the [`steps`] decide the order instead of the clock.

mod backups;
mod gaps;
mod injection;
mod ledger;
mod repeats;
mod ring_changes;
mod schedule;
mod sole_copies;
mod steps;
mod transfers;
mod triggers;
mod waits;
mod write_waits;

use std::time::Duration;

use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use hearsay_faults::internal::Fault;
use hearsay_faults::{Evidence, HarnessResult};
use hearsay_plan::internal::Plan;
use hearsay_support::internal::NS_PER_MS;

use super::Context;
use super::environment::{Environment, unless_ended};
use super::preload::Preloader;
use super::probe::{ClusterProbe, Proof};
use crate::record::outcome::RunOutcome;
use crate::schedule::timeline::FaultStep;
use ledger::Ledger;
use triggers::Triggers;
use waits::Waits;
use write_waits::WriteWaits;

pub(super) use waits::LIMIT_HELP;

/// A fault's index, the result of verifying its recovery, and any late evidence that it took
/// effect.
type Verification = (usize, Proof, Option<Evidence>);

/// The way in which the schedule ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScheduleEnd {
    Complete,
    /// The run ended early.
    Interrupted,
    /// A change of the members was unsafe, so the cluster will not have its planned members.
    Abandoned,
    /// A step missed its effect before a change of the members.
    Incomplete,
}

/// Executes the faults of a plan. Each module keeps its state in one field.
pub(super) struct Nemesis<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    preloader: Option<&'a Preloader<'a>>,
    ledger: Ledger<'a>,
    verifications: FuturesUnordered<LocalBoxFuture<'a, Verification>>,
    waits: Waits,
    write_waits: WriteWaits,
    triggers: Triggers<'a>,
    transfers: transfers::Transfers<'a>,
    backups: backups::Backups,
    gaps: gaps::Gaps<'a>,
}

impl<'a> Nemesis<'a> {
    /// Creates a nemesis that has not injected any faults. The cluster needed `startup` to start.
    pub(super) fn new(
        Context { plan, environment, probe }: Context<'a>,
        preloader: Option<&'a Preloader<'a>>,
        startup: Duration,
    ) -> Self {
        Nemesis {
            plan,
            environment,
            probe,
            preloader,
            ledger: Ledger::new(plan, environment),
            verifications: FuturesUnordered::new(),
            waits: Waits::new(plan, startup),
            write_waits: WriteWaits::default(),
            triggers: Triggers::of(plan),
            transfers: Default::default(),
            backups: backups::Backups::new(plan),
            gaps: Default::default(),
        }
    }

    fn context(&self) -> Context<'a> {
        Context { plan: self.plan, environment: self.environment, probe: self.probe }
    }

    fn fault(&self, index: usize) -> &Fault {
        self.ledger.fault(index)
    }

    /// Returns the end of the warm-up, which a wait may have extended.
    pub(super) fn warmup_end(&self) -> u64 {
        self.plan.phases.warmup_ms * NS_PER_MS + self.write_waits.warmup_extension
    }

    /// Adds the faults, and the ways in which they fell short of the plan, to the outcome.
    pub(super) fn record(mut self, outcome: &mut RunOutcome, load_stopped: u64) {
        self.gaps.report(&self.ledger, &self.triggers, outcome, load_stopped);
        self.report_unfired_triggers(outcome);
        self.report_waits(outcome);
        self.gaps.skip_idle_faults(&mut self.ledger);
        for (index, event) in &self.triggers.fired {
            self.ledger
                .reports
                .entry(*index)
                .and_modify(|report| report.bit_evidence.insert_str(0, &format!("{event}; ")));
        }
        outcome.faults = self.ledger.reports.into_values().collect();
        steps::add_fault_effects(&mut self.environment.facts().steps, self.plan, &outcome.faults);
        outcome.note_faults();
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

    /// Heals the active faults, and waits for all verifications unless the run has `ended`.
    pub(super) async fn finish(&mut self, mut ended: bool) -> HarnessResult<()> {
        let environment = self.environment;
        for index in 0..self.plan.faults.len() {
            // Healing an inactive fault does nothing.
            self.take_step(FaultStep::Heal, index, &[]).await?;
        }

        ended = ended
            || unless_ended(environment, async { while self.record_next_verification().await {} }).await.is_none();
        if ended {
            self.verifications.clear();
            for report in self.ledger.reports.values_mut().filter(|report| !report.healed && report.from.is_some()) {
                let healing = report.heal_evidence.trim_end_matches('.');
                report.heal_evidence = format!("{healing}; the run ended before recovery could be verified");
            }
        }
        Ok(())
    }
}
