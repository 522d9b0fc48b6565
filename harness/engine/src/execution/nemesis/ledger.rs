//! The state of each fault of a run, and the log of its steps. The maps are keyed by the index of the fault.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_faults::{Evidence, Fault, HarnessResult};

use super::{LIMIT_HELP, Nemesis};
use crate::execution::operator::RepairError;
use crate::record::{FaultLine, FaultReport, Problem, ProblemKind, RunOutcome};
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
    /// The faults that the machine could not inject. The report lists their kinds.
    pub(super) unavailable: BTreeSet<usize>,
    /// The time at which each fault was skipped, or at which its injection or the verification of its recovery failed.
    pub(super) failed_at: BTreeMap<usize, u64>,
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
        self.abandon_trigger(index);
        self.ledger.obstacles.insert(index, obstacle);
        self.skip(index, reason, None)
    }

    pub(super) fn skip(&mut self, index: usize, reason: String, evidence: Option<&Evidence>) -> HarnessResult<()> {
        let report = FaultReport { left_out: true, bit_evidence: reason, ..self.new_report(index) };
        self.log(&report, "left-out", evidence, evidence.is_none().then_some(&report.bit_evidence))?;
        self.ledger.reports.insert(index, report);
        self.ledger.unavailable.extend(evidence.map(|_| index));
        self.note_failure(index);
        Ok(())
    }

    /// Records that a step of a fault has failed now, unless an earlier step has.
    pub(super) fn note_failure(&mut self, index: usize) {
        let now = self.now();
        self.ledger.failed_at.entry(index).or_insert(now);
    }

    /// Returns a problem of a fault. If no step of the fault has failed, it lacked an effect at its heal, or the run
    /// ended before its recovery.
    pub(super) fn problem(&self, index: usize, kind: ProblemKind, message: String) -> Problem {
        let healed = if kind == ProblemKind::FaultDidNotBite { self.ledger.reports[&index].to } else { None };
        let time = self.ledger.failed_at.get(&index).copied().or(healed).unwrap_or(self.now());
        Problem::new(kind, message).at(time).of_fault(&self.plan.faults[index].id)
    }

    /// Reports that the run did not test a fault, which is only a note if the campaign has made its kind optional.
    pub(super) fn report_untested(&self, outcome: &mut RunOutcome, index: usize, message: String) {
        let kind = self.fault(index).kind();
        if self.plan.optional_faults.contains(kind) {
            outcome.notes.push(format!("the optional fault `{kind}` was not tested: {message}"));
        } else {
            outcome.problems.push(self.problem(index, ProblemKind::FaultDidNotBite, message));
        }
    }

    /// Records a problem for each fault that did not take effect or whose recovery was not verified.
    pub(super) fn report_unverified_faults(&self, outcome: &mut RunOutcome) {
        for (&index, fault) in self.ledger.reports.iter().filter(|(_, fault)| !fault.left_out) {
            let title = format!("{} ({})", fault.id, fault.name);
            if !fault.bit {
                self.report_untested(outcome, index, format!("{title} did not take effect: {}", fault.bit_evidence));
            }
            let is_reported = !fault.bit && !self.plan.optional_faults.contains(self.fault(index).kind());
            if !fault.healed && !is_reported {
                let message = format!("could not verify that {title} was healed: {}", fault.heal_evidence);
                outcome.problems.push(self.problem(index, ProblemKind::HealNotProven, message));
            }
        }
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
