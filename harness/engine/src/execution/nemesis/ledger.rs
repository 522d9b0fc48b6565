//! The state of each fault of a run, and the log of its steps. The maps are keyed by the index of the fault.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::{Evidence, Fault, HarnessResult};

use super::{LIMIT_HELP, Nemesis};
use crate::execution::operator::RepairError;
use crate::record::{FaultLine, FaultReport};
use crate::schedule::targets_in_zones;

/// The reason why the schedule could not reach a fault.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("earlier faults ran late, so it no longer fits in the fault phase")]
    Late,
    #[error("the cluster made no progress after the previous fault")]
    NoProgress,
    #[error("{0} has not caught up since it lost data")]
    NotRepaired(NodeId),
    #[error("the other nodes were not ready {0}")]
    NotReady(String),
    #[error("{0}")]
    Repair(RepairError),
}

impl Obstacle {
    pub(super) fn help(&self) -> String {
        match self {
            Obstacle::Late => "raise `phases.faults`".to_owned(),
            Obstacle::NoProgress => "the logs of the nodes may show why".to_owned(),
            Obstacle::NotRepaired(node) => format!(
                "its repair must reach every other replica, so weaken any `links` fault, or see logs/{node}.log; \
                 {LIMIT_HELP}"
            ),
            Obstacle::NotReady(_) | Obstacle::Repair(_) => LIMIT_HELP.to_owned(),
        }
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The faults that were redirected to other nodes.
    pub(super) redirected: BTreeMap<usize, Fault>,
    /// The nodes' incarnations before each fault that restarts them.
    pub(super) incarnations_before: BTreeMap<usize, BTreeMap<NodeId, u64>>,
    /// The evidence of each active fault.
    pub(super) injected: BTreeMap<usize, Evidence>,
    pub(super) reports: BTreeMap<usize, FaultReport>,
    /// The faults that the schedule could not reach.
    pub(super) obstacles: BTreeMap<usize, Obstacle>,
}

impl Nemesis<'_> {
    /// Returns a fault after any redirection.
    pub(super) fn fault(&self, index: usize) -> &Fault {
        self.ledger.redirected.get(&index).unwrap_or(&self.plan.faults[index].fault)
    }

    /// Returns the active faults that can keep the cluster from serving.
    pub(super) fn obstructing(&self) -> Vec<usize> {
        self.ledger.injected.keys().copied().filter(|index| !self.fault(*index).is_background()).collect()
    }

    /// Returns whether a fault moves to the leader. A step finds its own target.
    pub(super) fn follows_leader(&self, index: usize) -> bool {
        self.plan.at_leader
            || (!self.plan.is_scenario() && self.plan.leader_faults.contains(&self.plan.faults[index].id))
    }

    /// Returns the report of a fault that has not been injected.
    pub(super) fn new_report(&self, index: usize) -> FaultReport {
        FaultReport {
            id: self.plan.faults[index].id.clone(),
            name: self.fault(index).title(),
            nodes: targets_in_zones(self.fault(index), &self.plan.zones),
            ..FaultReport::default()
        }
    }

    /// Skips a fault that the schedule cannot reach.
    pub(super) fn skip_for(&mut self, index: usize, obstacle: Obstacle) -> HarnessResult<()> {
        let reason = format!("skipped: {obstacle}");
        self.ledger.obstacles.insert(index, obstacle);
        self.skip(index, reason, None)
    }

    pub(super) fn skip(&mut self, index: usize, reason: String, evidence: Option<&Evidence>) -> HarnessResult<()> {
        let report = FaultReport { left_out: true, bit_evidence: reason, ..self.new_report(index) };
        self.log(&report, "left-out", evidence, evidence.is_none().then_some(&report.bit_evidence))?;
        self.ledger.reports.insert(index, report);
        Ok(())
    }

    /// Appends a line about a fault to `faults.jsonl`.
    pub(super) fn log(
        &self,
        of: &FaultReport,
        step: &str,
        data: Option<&Evidence>,
        text: Option<&str>,
    ) -> HarnessResult<()> {
        let line =
            FaultLine { time: self.environment.now(), fault: &of.id, name: &of.name, step, evidence: data, text };
        self.environment.keep_fault_line(&line)
    }
}
