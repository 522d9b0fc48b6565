//! Stops the schedule until the cluster accepts writes. A fault on a read-only cluster tests very little.
//!
//! Only the clients' own writes show this state, so these waits need a workload that continues.

use hearsay_core::NodeId;
use hearsay_support::internal::NS_PER_MS;
use hearsay_workloads::Action;
use hearsay_workloads::internal::WorkloadSpec;

use super::waits::{DELIBERATE_GAP_MS, TICK, TOLERANCE_MAX};
use super::{LIMIT_HELP, Nemesis};

use crate::record::{ProblemKind, RunOutcome};
use crate::schedule::list;

/// The state of these waits.
#[derive(Default)]
pub(super) struct WriteWaits {
    /// The nodes that must each accept writes, as they did before the first fault. If there are none, any
    /// node is enough.
    writers: Vec<NodeId>,
    /// The time of the latest heal, in nanoseconds.
    pub(super) healed: u64,
    /// The nanoseconds by which the warm-up was extended.
    pub(super) warmup_extension: u64,
    /// The refusal that outlasted a wait.
    expired: Option<Refusal>,
    /// The refusal that outlasted the wait after the last fault.
    lasting: Option<Refusal>,
}

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("the cluster")]
    Cluster,
    #[error("{}", list(.0.iter()))]
    Nodes(Vec<NodeId>),
}

impl Nemesis<'_> {
    /// Waits until the cluster has acknowledged a write, if the warm-up has time for that.
    pub(super) async fn await_first_write(&mut self, first_write_ms: u64) {
        self.pass_time_until(first_write_ms * NS_PER_MS).await;
        let primitives = self.environment.primitives();
        let wait = self.begin_wait(TOLERANCE_MAX);
        let is_served = |_: &Self| primitives.acknowledged_writes() > 0;
        // Paused operations would never end the wait.
        if !self.wait_until(wait, TOLERANCE_MAX - TICK, is_served).await && self.has_continuation() {
            self.wait_until(wait, self.limit(), is_served).await;
        }
        self.write_waits.warmup_extension = self.waits.extension;
    }

    /// Returns the time of the first write, if the plan gives it time to succeed during the warm-up.
    pub(super) fn first_write_ms(&self) -> Option<u64> {
        let is_write = |action: &Action| !matches!(action, Action::Read { .. } | Action::Scan { .. });
        let writes = self.plan.operations.iter().filter(|operation| is_write(&operation.action));
        let first_ms = writes.map(|operation| operation.at_ms).min()?;
        let has_writes = self.plan.workload.load().mix.write > 0 && !self.plan.faults.is_empty();
        (has_writes && first_ms + TOLERANCE_MAX / NS_PER_MS <= self.plan.phases.warmup_ms).then_some(first_ms)
    }

    fn has_continuation(&self) -> bool {
        let after_end = self.plan.phases.load_ms() * NS_PER_MS + 1;
        self.environment.pace().is_some_and(|pace| pace.supply(self.plan, after_end) == after_end)
    }

    /// Waits until a subject accepts writes again, before the fault at `index`. The plan puts that fault
    /// `gap_ms` after the previous step, and a long wait is followed by that gap.
    pub(super) async fn await_writes(&mut self, index: usize, gap_ms: u64) {
        if let Some(pace) = self.environment.pace().filter(|_| self.ledger.reports.is_empty()) {
            self.write_waits.writers = pace.state().writes.equal_writers();
        }
        let is_overlapped = !self.obstructing().is_empty();
        let is_aimed = gap_ms < DELIBERATE_GAP_MS || self.triggers.has(index) || self.aims_at_transfer(gap_ms);
        if is_overlapped || is_aimed || !self.must_await_writes() {
            return;
        }

        let began = self.now();
        let wait = self.begin_wait(self.plan.faults[index].duration_ms * NS_PER_MS / 2);
        if self.wait_until(wait, self.limit(), |nemesis| nemesis.refusal(0).is_none()).await {
            if self.now() - began > TOLERANCE_MAX {
                self.wait_for(wait, self.environment.sleep_until(self.now() + gap_ms * NS_PER_MS)).await;
            }
        } else if self.now() - began >= self.limit() && self.ledger.injected.is_empty() {
            // A node that gets no more writes has not refused them.
            self.write_waits.expired = self.refusal(began);
        }
    }

    /// Waits until a subject accepts writes again, before the healed phase. The checks of the history report
    /// a cluster that never does.
    pub(super) async fn await_last_writes(&mut self) {
        if self.plan.abilities().reports_status || self.plan.is_paced() || self.plan.phases.healed_ms == 0 {
            return;
        }
        self.pass_time_until(self.faults_end()).await;
        if self.must_await_writes() {
            let wait = self.begin_wait(self.plan.phases.healed_ms * NS_PER_MS / 2);
            let began = self.now();
            self.wait_until(wait, self.limit(), |nemesis| nemesis.refusal(0).is_none()).await;
            self.write_waits.lasting = self.refusal(began).filter(|_| self.now() - began >= self.limit());
        }
    }

    fn must_await_writes(&self) -> bool {
        // A custom operation may have any condition, and Maelstrom lets a node refuse any request.
        let has_plain_writes = !matches!(self.plan.workload, WorkloadSpec::Custom(_))
            && self.plan.subject.as_ref().is_some_and(|subject| subject.maelstrom().is_none());
        let may_wait = !self.plan.is_paced() && self.limit() > 0 && self.write_waits.expired.is_none();
        has_plain_writes && may_wait && self.refusal(0).is_some() && self.has_continuation()
    }

    /// Returns the part of the cluster that has accepted no write since the latest heal, and that has refused
    /// a write after the time `from`.
    fn refusal(&self, from: u64) -> Option<Refusal> {
        let pace = self.environment.pace()?.state();
        let refuses = |node| pace.writes.refusal(node, self.write_waits.healed) >= Some(from);
        if refuses(None) {
            return Some(Refusal::Cluster);
        }
        let mut nodes = self.probe.members();
        nodes.retain(|node| self.write_waits.writers.contains(node) && refuses(Some(*node)));
        (!nodes.is_empty()).then_some(Refusal::Nodes(nodes))
    }

    /// Reports a wait that has reached its limit.
    pub(super) fn report_refusal(&self, outcome: &mut RunOutcome) {
        let seconds = self.waits.limit.as_secs();
        if let Some(nodes @ Refusal::Nodes(_)) = &self.write_waits.lasting {
            let help = "the history has the errors";
            outcome.notes.push(format!("{nodes} accepted no write for {seconds} s after the last fault; {help}"));
        }
        if let Some(nodes) = &self.write_waits.expired {
            let message =
                format!("later faults began while {nodes} had accepted no write for {seconds} s; {LIMIT_HELP}");
            outcome.problem(ProblemKind::OperationNeverSucceeded, message);
        }
    }
}
