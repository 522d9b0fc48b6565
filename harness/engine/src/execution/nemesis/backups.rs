//! Makes the backups of `restore` faults, and lets a restored node catch up before more data is lost.

use std::collections::BTreeSet;
use std::time::Duration;

use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::{Fault, HarnessResult};
use hearsay_plan::{Plan, PlannedFault};
use hearsay_support::NS_PER_MS;

use super::ledger::Obstacle;
use super::waits::Wait;
use super::{Nemesis, PlannedStep};
use crate::execution::{Deadline, Environment, Pauses};
use crate::schedule::FaultStep;

/// The time that a subject's node may need to prepare an empty disk.
const PREPARATION_MS: u64 = 3_000;
const REPAIR_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The state of the backups of a run.
pub(super) struct Backups {
    /// The backups that are still to be made, from [`schedule`].
    due: Vec<(u64, usize)>,
    /// In a plan with restores, the nodes that lost data and may not have caught up, if they can be asked to repair.
    restored: Option<BTreeSet<NodeId>>,
}

impl Backups {
    pub(super) fn new(plan: &Plan) -> Backups {
        let due = schedule(&plan.faults, !plan.abilities().reports_status);
        Backups { restored: (!due.is_empty() && plan.abilities().reports_status).then(BTreeSet::new), due }
    }

    pub(super) fn note_injection(&mut self, fault: &Fault) {
        if let Some(restored) = &mut self.restored {
            restored.extend(fault.empties());
        }
    }
}

/// Returns the time of each backup and the index of its fault, the latest first.
///
/// A backup never falls into a fault that may leave the disk empty or corrupt.
/// It is made at the start of that fault instead, before the injection. A subject's disk may also be
/// half prepared after such a fault.
fn schedule(faults: &[PlannedFault], is_subject: bool) -> Vec<(u64, usize)> {
    let is_destructive = |other: &&PlannedFault| !other.fault.empties().is_empty() && other.backup_ms().is_none();
    let destructive: Vec<&PlannedFault> = faults.iter().filter(is_destructive).collect();
    let margin_ms = if is_subject { PREPARATION_MS } else { 0 };
    let outside = |time_ms: u64| {
        let previous = destructive[..destructive.partition_point(|other| other.at_ms < time_ms)].last();
        previous.filter(|other| time_ms <= other.until_ms() + margin_ms).map_or(time_ms, |other| other.at_ms)
    };

    let planned = faults.iter().enumerate();
    let mut backups: Vec<_> = planned.filter_map(|(index, fault)| Some((outside(fault.backup_ms()?), index))).collect();
    backups.sort_unstable_by(|one, other| other.cmp(one));
    backups
}

impl Nemesis<'_> {
    /// Makes the backups that are due until `until_ms`, each as late as the schedule is.
    /// Returns `false` if the run ended first.
    pub(super) async fn make_backups(&mut self, until_ms: u64) -> HarnessResult<bool> {
        while let Some((time_ms, index)) = self.backups.due.pop_if(|(time_ms, _)| *time_ms <= until_ms) {
            if !self.pass_time_until(time_ms * NS_PER_MS + self.delay()).await {
                return Ok(false);
            }
            self.back_up(index).await?;
        }
        Ok(true)
    }

    /// Makes the backup for a `restore`.
    pub(super) async fn back_up(&self, index: usize) -> HarnessResult<()> {
        let id = &self.plan.faults[index].id;
        let began = self.now();
        // Any node may be the leader at the time of the injection.
        let leaders = if self.follows_leader(index) { self.probe.members() } else { Default::default() };
        for node in BTreeSet::from_iter(self.fault(index).processes().into_iter().chain(leaders)) {
            self.environment.primitives().back_up_disk(id, node).await?;
        }
        self.environment.facts().backups.insert(id.clone(), began..self.now());
        Ok(())
    }

    /// Repairs the restored nodes of Hearsay's own cluster if the next injection is the last chance
    /// before more data is lost or moved. A restored node reports that it is ready, so only a repair
    /// shows that it has caught up. Returns the reason if a repair does not complete.
    ///
    /// `upcoming` is the rest of the schedule, starting with that injection.
    pub(super) async fn repair_restored(&mut self, wait: Wait, upcoming: &[PlannedStep]) -> Result<(), Obstacle> {
        let index = upcoming[0].index;
        if self.backups.restored.as_ref().is_none_or(BTreeSet::is_empty) || self.fault(index).is_background() {
            return Ok(());
        }

        // No other fault is active at the start of a fault that removes data. A ring change may overlap
        // others, so its repair precedes the first fault after the restore.
        let mut later = upcoming.iter().filter(|it| it.step == FaultStep::Inject).map(|it| self.fault(it.index));
        let next_risk = later.find(|fault| fault.changes_ring() || !fault.empties().is_empty());
        if self.fault(index).empties().is_empty()
            && !self.is_lasting(index)
            && !next_risk.is_some_and(|fault| fault.changes_ring())
        {
            return Ok(());
        }

        while let Some(&node) = self.backups.restored.as_ref().and_then(BTreeSet::first) {
            let is_member = self.probe.members().contains(&node);
            let repaired = repair(self.environment, node, &[], self.limit());
            if is_member && self.wait_for(wait, repaired).await != Some(true) {
                return Err(Obstacle::NotRepaired(node));
            }
            self.backups.restored.as_mut().and_then(BTreeSet::pop_first);
        }
        Ok(())
    }
}

/// Repeats the repair of a node for about `limit` nanoseconds, until it omits only the `excused` peers.
pub(super) async fn repair(environment: &dyn Environment, node: NodeId, excused: &[NodeId], limit: u64) -> bool {
    let deadline = Deadline::after(environment, limit);
    let round = async |_| {
        let answer = environment.primitives().ask(node, ClientRequest::Repair).await;
        let is_complete = matches!(answer, Ok(ClientResponse::Repaired { left_out, .. }) if left_out.iter().all(|peer| excused.contains(peer)));
        (is_complete || deadline.has_passed()).then_some(is_complete)
    };
    deadline.poll(Pauses::Every(REPAIR_RETRY_DELAY), round).await
}

#[cfg(test)]
mod tests {
    use hearsay_faults::Fault;

    use super::*;

    #[test]
    fn no_backup_precedes_the_workload_or_copies_a_damaged_disk() {
        let node = NodeId(1);
        let plan = |at_ms, fault| PlannedFault::new(format!("f{at_ms}"), at_ms, 1_000, fault);
        let restore = |at_ms, age_ms| plan(at_ms, Fault::Restore { node, age_ms });
        let faults = [
            plan(1_000, Fault::BitRot { node, seed: 1 }),
            plan(3_000, Fault::Crash { nodes: vec![node] }),
            restore(5_000, 3_000),
            restore(7_000, 3_500),
            restore(9_000, 60_000),
        ];
        assert_eq!(schedule(&faults, false), [(3_500, 3), (1_000, 2), (0, 4)]);
        assert_eq!(schedule(&faults, true), [(1_000, 3), (1_000, 2), (0, 4)]);
    }
}
