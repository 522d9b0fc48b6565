//! The in-memory results of a run, which complement the files in its directory.

use std::collections::BTreeMap;
use std::ops::Range;

use hearsay_checkers::{FaultWindow, FinalState, Phase, Verdict};
use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use super::{Problem, ProblemKind};
use crate::store::Observed;

/// The results of a run, before its history is checked.
#[derive(Clone, Debug, Default)]
pub struct RunOutcome {
    /// The phases that ran.
    pub phases: Vec<Phase>,
    /// The faults that the run reached.
    pub faults: Vec<FaultReport>,
    /// The versions that each node ran, if the plan has an upgrade.
    pub versions: Vec<VersionSpan>,
    /// The verdict on forbidden log lines, if the environment checked the logs.
    pub log_verdict: Option<Verdict>,
    /// The planned operations that never started.
    pub undone: UnstartedOperations,
    /// The problems that occurred.
    pub problems: Vec<Problem>,
    /// The final contents of the replicas, or `None` if they were not collected.
    pub final_state: Option<FinalState>,
    /// The remaining differences and their likely causes, if the cluster did not converge.
    pub pending: Vec<String>,
    /// The hit count of each coverage probe, by name.
    pub marks: BTreeMap<String, u64>,
    /// The counter totals over all processes of all nodes. They are needed only if the plan has
    /// limits.
    pub counted: BTreeMap<String, u64>,
    /// The details of a simulated run.
    pub simulation: Option<Simulation>,
    /// Whether the run was interrupted.
    pub interrupted: bool,
    /// Circumstances that weaken the run's evidence.
    pub notes: Vec<String>,
}

/// The counts of planned operations that never started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnstartedOperations {
    /// Operations that were skipped because they were overdue.
    pub skipped: u64,
    /// Operations that were still waiting when the workload ended.
    pub remaining: u64,
}

/// The details of a simulated run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Simulation {
    /// A hexadecimal hash of all events. Identical runs have equal hashes.
    pub run_hash: String,
    /// The number of simulated events.
    pub events: u64,
    /// The elapsed virtual time, in nanoseconds.
    pub virtual_ns: u64,
}

/// A fault with its evidence.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FaultReport {
    /// The fault's id, such as `f3`.
    pub id: String,
    /// The fault's title, such as `partition halves`.
    pub name: String,
    /// The fault's targets, such as `n1 n4`.
    pub nodes: String,
    /// The time of the injection in nanoseconds since the start of the run, if there was one.
    pub from: Option<u64>,
    /// The time of the heal in nanoseconds since the start of the run, if there was one.
    pub to: Option<u64>,
    /// Whether the fault was skipped, because it could not be injected or had nothing to affect.
    /// `bit_evidence` gives the reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub left_out: bool,
    /// Whether the fault is proven to have taken effect.
    pub bit: bool,
    /// The evidence that the fault took effect, or the reason why there is none.
    pub bit_evidence: String,
    /// Whether the environment removed the fault and the cluster's recovery was verified. It is also true for a fault
    /// that is meant to last, which has no `to`.
    pub healed: bool,
    /// The evidence of the recovery, or the reason why there is none.
    pub heal_evidence: String,
}

impl RunOutcome {
    /// Records a problem, which prevents the outcome `as expected`.
    pub fn problem(&mut self, kind: ProblemKind, message: impl Into<String>) {
        self.problems.push(Problem::new(kind, message));
    }

    /// Records a problem that arose at `time`, so that an earlier event can explain it.
    pub fn problem_at(&mut self, time: u64, kind: ProblemKind, message: impl Into<String>) {
        self.problems.push(Problem::new(kind, message).at(time));
    }

    /// Returns the value of a result, or records its error as a failure of the harness.
    pub(crate) fn unless_failed<T>(&mut self, result: Result<T, impl std::fmt::Display>) -> Option<T> {
        result.map_err(|error| self.problem(ProblemKind::Harness, error.to_string())).ok()
    }

    /// Notes that no operation ran in the healed phase, because the cluster recovered too late.
    pub(crate) fn note_late_recovery(&mut self, recovered_at: Option<u64>, load_ended: u64) {
        if let Some(late) = recovered_at.and_then(|at| at.checked_sub(load_ended)).map(super::seconds) {
            self.notes.push(format!(
                "weaker evidence: the cluster recovered {late} after the workload ended, so only the final reads ran \
                 afterward; raise `phases.healed`"
            ));
        }
    }

    /// Returns the phases and fault windows for the checkers. Faults that are still active end at
    /// `now`, in nanoseconds since the start of the run.
    pub fn observed(&self, now: u64) -> Observed {
        let windows = self.faults.iter().filter_map(|fault| {
            let id = fault.id.clone();
            let name = fault.name.clone();
            let from = fault.from?;
            // The remaining nodes must recover from a fault that is never healed as soon as it is injected.
            Some(FaultWindow { id, name, from, to: fault.to.unwrap_or(if fault.healed { from } else { now }) })
        });
        Observed { phases: self.phases.clone(), faults: windows.collect() }
    }
}

/// Returns the actual phases up to `ended`. The healed phase begins when recovery was verified.
pub(crate) fn phases_until(warmup: u64, healed: Option<u64>, ended: u64) -> Vec<Phase> {
    let healed = healed.unwrap_or(u64::MAX);
    let bounds = [("warmup", 0, warmup), ("faults", warmup, healed), ("healed", healed, u64::MAX)];
    let until_the_end = bounds.into_iter().filter(|&(_, from, _)| from < ended);
    until_the_end.map(|(name, from, to)| Phase { name: name.to_owned(), from, to: to.min(ended) }).collect()
}

/// The prefix of coverage probe counters in a node's status.
pub const MARK_PREFIX: &str = "mark_";

/// A period in which a node ran one version of the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionSpan {
    /// The node, such as `n1`.
    pub node: String,
    /// The output of the subject's `version` command, or another description of the version.
    pub version: String,
    /// Whether this is the version of the subject's `upgrade` key.
    pub upgraded: bool,
    /// The start of the period, in nanoseconds since the start of the run.
    pub from: u64,
    /// The end of the period.
    pub to: u64,
}

impl VersionSpan {
    /// Creates a period from its start and end.
    pub fn new(node: NodeId, version: String, upgraded: bool, time: Range<u64>) -> VersionSpan {
        VersionSpan { node: node.to_string(), version, upgraded, from: time.start, to: time.end }
    }
}
