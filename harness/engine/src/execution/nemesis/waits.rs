//! Stops the schedule until the cluster is in the state that the plan assumed.
//!
//! | The plan assumes that | The schedule waits |
//! |---|---|
//! | the warm-up has written data | for the first acknowledged write |
//! | a healed node serves clients | after the heal, unless the next step is meant to hit its recovery |
//! | the cluster serves as in the warm-up | before the next fault and the healed phase, while operations fail |
//! | the nodes agree again | before a restart, while old differences remain |
//! | a partition outlasts several operations | before the heal, if the subject was measured to be slow |
//! | lost data has other copies | before a fault that destroys data, until earlier losses are repaired |
//! | an operator has repaired the replicas | before that fault, for the repair command and the pending work |
//! | a round of repairs has succeeded | before that fault, while one replica has the only copy of a write |
//!
//! A short wait changes nothing. A longer wait delays all later steps and extends the run by its entire
//! length, so each fault and each gap keeps its planned duration.
//!
//! Every wait has the same limit. If a node does not serve by then, the run cannot pass, and the rest of
//! the schedule follows the clock. A fault that would still endanger data is skipped.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::{ActiveFaults, Fault, HarnessResult, Requirements};
use hearsay_plan::{Plan, separates_nodes};
use hearsay_support::NS_PER_MS;

use super::ledger::Obstacle;
use super::{Nemesis, PlannedStep};
use crate::execution::{Deadline, Pace, before};
use crate::record::{ProblemKind, RunOutcome};
use crate::schedule::{list, recovery_limit};

/// The longest wait or step that may leave the later steps at their planned times.
pub(super) const TOLERANCE_MAX: u64 = 500 * NS_PER_MS;
/// The shortest tolerance, which a single poll of a healthy cluster does not exceed.
pub(super) const TOLERANCE_MIN: u64 = 50 * NS_PER_MS;
/// A step that the plan puts closer than this to the previous one is meant to hit the recovery.
pub(super) const DELIBERATE_GAP_MS: u64 = 100;
pub(super) const TICK: u64 = 10 * NS_PER_MS;

/// The way to give a slow cluster more time.
pub(crate) const LIMIT_HELP: &str = "if the system needs longer, raise `phases.converge_within`";

/// The state of the waits of a run. Times are in nanoseconds.
#[derive(Default)]
pub(super) struct Waits {
    pub(super) limit: Duration,
    /// The time that the cluster needed to start.
    pub(super) startup: u64,
    /// The nodes that have not served since a fault was healed.
    returning: BTreeMap<NodeId, Returning>,
    /// The faults that left a node without data and whose recovery is not verified, by index.
    losses: BTreeMap<usize, Loss>,
    /// Whether the cluster has failed to recover within the limit.
    has_expired: bool,
    /// The nodes for which the schedule stopped waiting.
    silent: Vec<NodeId>,
    /// The time at which the wait for those nodes expired.
    silent_at: u64,
    /// The time by which waits and slow steps have delayed the schedule.
    pub(super) extension: u64,
    /// The time by which triggers have delayed the schedule. They use up the fault phase.
    pub(super) trigger_delay: u64,
    /// The end of the latest verification.
    pub(super) verified: u64,
}

#[derive(Clone, Copy)]
struct Returning {
    since: u64,
    /// Whether the node has a new process.
    is_starting: bool,
}

/// The loss of one node's data.
#[derive(Clone, Copy)]
struct Loss {
    /// The node that must copy the data.
    node: NodeId,
    has_failed: bool,
}

/// One wait.
#[derive(Clone, Copy)]
pub(super) struct Wait {
    began: u64,
    tolerance: u64,
    /// The extension before this wait.
    extension: u64,
}

impl Waits {
    pub(super) fn new(plan: &Plan, startup: Duration) -> Waits {
        Waits { limit: recovery_limit(plan, startup), startup: startup.as_nanos() as u64, ..Waits::default() }
    }

    /// Records the result of verifying the recovery from a fault.
    pub(super) fn record_verification(&mut self, index: usize, has_recovered: bool, now: u64) {
        self.verified = now;
        self.has_expired |= !has_recovered;
        if has_recovered {
            self.losses.remove(&index);
        } else if let Some(loss) = self.losses.get_mut(&index) {
            loss.has_failed = true;
        }
    }
}

impl Nemesis<'_> {
    /// Returns whether a fault removes a copy of some data before the other nodes have made a new one. A
    /// subject does not report whether a retiring node has handed over its data.
    pub(super) fn destroys_data(&self, fault: &Fault) -> bool {
        let removal = fault.ring_change().filter(|change| change.leaving_node().is_some());
        let is_opaque = !self.plan.abilities().reports_status;
        removal.is_some_and(|change| change.joining_node().is_some() || is_opaque) || !fault.empties().is_empty()
    }

    /// Records the nodes that a verification of the healed fault at `index` has to reach.
    pub(super) fn expect_return(&mut self, index: usize, required: &Requirements) {
        let fault = self.fault(index).clone();
        let effects = ActiveFaults::combined([&fault]);
        let joined = fault.ring_change().and_then(|change| change.joining_node());
        let since = self.now();
        for &node in required.ready.iter().chain(&required.linked).chain(&required.reached) {
            // A running node of Hearsay always answers.
            if effects.down.contains(&node) || joined == Some(node) {
                self.waits.returning.insert(node, Returning { since, is_starting: true });
            } else if !self.plan.abilities().reports_status {
                self.waits.returning.entry(node).or_insert(Returning { since, is_starting: false });
            }
        }

        let lacks_data =
            if self.destroys_data(&fault) || !self.plan.abilities().reports_status { joined } else { None };
        if let Some(node) = lacks_data.or(fault.empties().first().copied()) {
            self.waits.losses.insert(index, Loss { node, has_failed: false });
        }
    }

    /// Keeps the partition at `index` until a slow subject has had time for several operations.
    pub(super) async fn hold_partition(&mut self, index: usize) {
        let needed_ms = self.plan.speed.and_then(|speed| speed.partition_min_ms).unwrap_or(0);
        let limit_ms = self.limit() / NS_PER_MS;
        let missing_ms = needed_ms.saturating_sub(self.plan.faults[index].duration_ms).min(limit_ms);
        if missing_ms > 0 && self.ledger.injected.contains_key(&index) && separates_nodes(self.fault(index)) {
            let end = self.environment.sleep_until(self.now() + missing_ms * NS_PER_MS);
            self.wait_for(self.begin_wait(0), end).await;
        }
    }

    /// Waits until the healed nodes serve. The next step is planned `gap_ms` after the one just taken.
    pub(super) async fn await_service(&mut self, gap_ms: u64) {
        if gap_ms < DELIBERATE_GAP_MS || self.waits.has_expired {
            return;
        }

        // An overlapping fault may keep a node from serving, so the node gets only the time to start.
        let is_overlapped = !self.obstructing().is_empty();
        let probe = self.probe;
        let pace = self.environment.pace();
        let absent = self.probe.active().absent;
        // A client is much quicker than a probe, but it may have used another node instead of one that is down.
        let serves = |node: NodeId, Returning { since, is_starting }: Returning| {
            probe.has_answered_since(node, since)
                || (!is_starting && pace.is_some_and(|it| it.state().served.get(&node) > Some(&since)))
        };
        self.waits.returning.retain(|node, returning| !absent.contains(node) && !serves(*node, *returning));
        let awaited = self.waits.returning.iter().filter(|(_, returning)| returning.is_starting || !is_overlapped);
        let awaited = Vec::from_iter(awaited.map(|(node, returning)| (*node, *returning)));
        let Some(healed) = awaited.iter().map(|(_, returning)| returning.since).max() else { return };

        let wait = self.begin_wait(gap_ms * NS_PER_MS);
        let time_to_start = (healed + self.waits.startup * 3 / 2).saturating_sub(wait.began);
        let silent = || awaited.iter().filter(|(node, returning)| !serves(*node, *returning)).map(|(node, _)| *node);
        probe.awaited.replace(silent().collect());
        let is_done = |nemesis: &Self| nemesis.verifications.is_empty() || silent().next().is_none();
        let has_ended = self.wait_until(wait, if is_overlapped { time_to_start } else { self.limit() }, is_done).await;
        probe.awaited.take();
        if !has_ended && !is_overlapped && self.now() - wait.began >= self.limit() {
            self.waits.has_expired = true;
            self.waits.silent = silent().collect();
            self.waits.silent_at = self.now();
        }
    }

    /// Returns whether every node that was started and is not affected by a fault has answered a probe or a client.
    pub(super) fn have_started_nodes_served(&self) -> bool {
        let absent = self.probe.active().absent;
        let pace = self.environment.pace();
        self.waits.returning.iter().all(|(node, &Returning { since, is_starting })| {
            let has_served = pace.is_some_and(|it| it.state().served.get(node) > Some(&since));
            !is_starting || absent.contains(node) || has_served || self.probe.has_answered_since(*node, since)
        })
    }

    /// Waits until the injection at the start of `upcoming` cannot destroy the last copy of any data.
    /// The wait comes before the first of several overlapping faults, which could prevent the repair.
    pub(super) async fn await_copies(&mut self, upcoming: &[PlannedStep]) -> HarnessResult<Result<(), Obstacle>> {
        let index = upcoming[0].index;
        let fault = self.fault(index).clone();
        let wait = self.begin_wait(self.plan.faults[index].duration_ms * NS_PER_MS / 2);
        let is_destructive = self.destroys_data(&fault) || self.is_lasting(index);
        let active = self.obstructing();

        if is_destructive || (active.is_empty() && self.overlapping(index).any(|later| self.destroys_data(later))) {
            let is_repaired = |nemesis: &Self| nemesis.waits.losses.values().all(|loss| loss.has_failed);
            if !active.is_empty() && !self.wait_until(wait, TOLERANCE_MAX, is_repaired).await {
                self.heal_all(active).await?;
            }
            // A background fault usually only slows the repair, so it is healed last.
            let has_timed_out = !self.wait_until(wait, self.limit(), is_repaired).await;
            if has_timed_out && !self.waits.has_expired && !self.ledger.injected.is_empty() {
                self.heal_all(Vec::from_iter(self.ledger.injected.keys().copied())).await?;
                self.wait_until(wait, self.limit(), is_repaired).await;
            }
        }

        let restored = self.repair_restored(wait, upcoming).await;
        if !is_destructive {
            return Ok(Ok(()));
        }
        // A node that loses its own incomplete copy again endangers nothing.
        let is_aimed = self.follows_leader(index);
        let leaving = fault.ring_change().and_then(|change| change.leaving_node());
        let target = if is_aimed { None } else { leaving.or(fault.empties().first().copied()) };
        let members = self.probe.members();
        let is_other = |loss: &&Loss| Some(loss.node) != target && members.contains(&loss.node);
        if let Some(loss) = self.waits.losses.values().find(is_other) {
            return Ok(Err(Obstacle::NotRepaired(loss.node)));
        }
        if let Err(error) = self.restore_copies(wait).await? {
            return Ok(Err(Obstacle::Repair(error)));
        }
        if leaving.is_some() || restored.is_err() {
            return Ok(if leaving.is_some() { Ok(()) } else { restored });
        }

        let ready = members.into_iter().filter(|node| Some(*node) != target).collect();
        let required = Requirements { ready, ..Requirements::default() };
        let probe = self.probe;
        let limit = Duration::from_nanos(self.limit());
        let Some(proof) = self.wait_for(wait, probe.prove(&required, limit)).await else { return Ok(Ok(())) };
        Ok(proof.map(drop).map_err(|error| Obstacle::NotReady(error.0)))
    }

    /// Returns the later faults that overlap the fault at `index`, directly or through others.
    pub(super) fn overlapping(&self, index: usize) -> impl Iterator<Item = &Fault> {
        let mut until_ms = if self.fault(index).is_background() { 0 } else { self.plan.faults[index].until_ms() };
        let later = self.plan.faults[index + 1..].iter().filter(|planned| !planned.fault.is_background());
        later.map_while(move |planned| {
            let overlaps = planned.at_ms < until_ms;
            until_ms = until_ms.max(planned.until_ms());
            overlaps.then_some(&planned.fault)
        })
    }

    /// Returns the limit of the next wait in nanoseconds.
    pub(super) fn limit(&self) -> u64 {
        if self.waits.has_expired { 0 } else { self.waits.limit.as_nanos() as u64 }
    }

    pub(super) fn begin_wait(&self, tolerance: u64) -> Wait {
        let tolerance = tolerance.clamp(TOLERANCE_MIN, TOLERANCE_MAX);
        Wait { began: self.now(), tolerance, extension: self.waits.extension }
    }

    /// Waits for at most `limit` from now, plus the delays of the machine. Returns whether it `is_done`.
    pub(super) async fn wait_until(&mut self, wait: Wait, limit: u64, is_done: impl Fn(&Self) -> bool) -> bool {
        let deadline = Deadline::after(self.environment, limit);
        while !is_done(self) {
            if deadline.has_passed() || !self.tick(wait).await {
                return false;
            }
        }
        true
    }

    /// Waits for `work`, which must have its own limit. Returns `None` if the run ends first.
    pub(super) async fn wait_for<T>(&mut self, wait: Wait, work: impl Future<Output = T>) -> Option<T> {
        before(async { while self.tick(wait).await {} }, work).await
    }

    /// Lets a moment pass, and extends the run once the wait is long. Returns `false` if the run has ended.
    async fn tick(&mut self, wait: Wait) -> bool {
        let continues = self.pass_time_until(self.now() + TICK).await;
        let waited = self.now().saturating_sub(wait.began);
        if waited > wait.tolerance {
            self.extend_to(wait.extension + waited);
        }
        continues
    }

    /// Delays the rest of the schedule, and extends the run if its clients can follow.
    pub(super) fn extend_to(&mut self, extension: u64) {
        if self.plan.is_scenario() {
            return;
        }
        self.waits.extension = self.waits.extension.max(extension);
        if let Some(pace) = self.environment.pace() {
            pace.extend_to(self.plan, extension);
        }
    }

    /// Takes back a part of the extension, unless the operations have paused for it.
    pub(super) fn shorten_by(&mut self, time: u64) {
        let Some(mut pace) = self.environment.pace().map(Pace::state) else { return };
        if pace.pause == 0 {
            self.waits.extension = self.waits.extension.saturating_sub(time);
            pace.extension = self.waits.extension;
        }
    }

    /// Reports a noticeable extension, and an expired wait that no failed verification reports.
    pub(super) fn report_waits(&self, outcome: &mut RunOutcome) {
        if !self.waits.silent.is_empty() && self.ledger.reports.values().all(|report| report.healed || report.left_out)
        {
            let nodes = list(self.waits.silent.iter());
            let seconds = self.waits.limit.as_secs();
            let message = format!("later faults began while {nodes} had not served for {seconds} s; {LIMIT_HELP}");
            outcome.problem_at(self.waits.silent_at, ProblemKind::HealNotProven, message);
        }

        let seconds = self.waits.extension as f64 / 1e9;
        if seconds >= 1.0 {
            outcome.notes.push(format!("the faults waited for the cluster, which extended the run by {seconds:.1} s"));
        }
    }
}
