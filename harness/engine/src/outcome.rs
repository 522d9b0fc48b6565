//! What a run brought, besides what is in its directory.

use std::collections::BTreeMap;

use hearsay_checkers::{FaultWindow, FinalState, Phase};

use crate::report::{FaultReport, Problem, ProblemKind, Simulation};
use crate::store::Observed;
use hearsay_plan::{Phases, Plan};

/// What a run brought, besides what is in its directory.
#[derive(Clone, Debug, Default)]
pub struct RunOutcome {
    /// Phases that were run.
    pub phases: Vec<Phase>,
    /// Faults that were reached.
    pub faults: Vec<FaultReport>,
    /// Planned operations left undone.
    pub undone: Undone,
    /// What went wrong.
    pub problems: Vec<Problem>,
    /// What the replicas held in the end; `None`: the run did not come so far.
    pub final_state: Option<FinalState>,
    /// Of a cluster that did not converge: what it still has to do, and where.
    pub pending: Vec<String>,
    /// How often each rare branch of the node's code was taken, by name.
    pub marks: BTreeMap<String, u64>,
    /// What all processes of all nodes counted, by name; needed only where the plan has limits.
    pub counted: BTreeMap<String, u64>,
    /// Of a simulated run.
    pub simulation: Option<Simulation>,
    /// Whether somebody ended it early.
    pub interrupted: bool,
    /// What makes its evidence weaker than it could be.
    pub notes: Vec<String>,
}

/// What the clients left undone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Undone {
    /// Overdue, so never started.
    pub skipped: u64,
    /// Still to come when the load ended.
    pub remaining: u64,
}

impl RunOutcome {
    /// Notes something that keeps the run from being as expected.
    pub fn problem(&mut self, kind: ProblemKind, message: impl Into<String>) {
        self.problems.push(Problem { kind, message: message.into() });
    }

    /// Makes problems of faults that did not bite, or whose healing is not proven.
    pub(super) fn note_faults(&mut self) {
        for fault in self.faults.clone().into_iter().filter(|fault| !fault.left_out) {
            let (id, name) = (&fault.id, &fault.name);
            if !fault.bit {
                self.problem(
                    ProblemKind::FaultDidNotBite,
                    format!("{id} ({name}) did not take effect: {}", fault.bit_evidence),
                );
            } else if !fault.healed {
                let reason = &fault.heal_evidence;
                self.problem(
                    ProblemKind::HealNotProven,
                    format!("could not verify that {id} ({name}) was healed: {reason}"),
                );
            }
        }
    }

    /// What the checkers need to know of it, at `now`, nanoseconds since the start of the run.
    pub fn observed(&self, now: u64) -> Observed {
        let windows = self.faults.iter().filter_map(|fault| {
            let (id, name, from) = (fault.id.clone(), fault.name.clone(), fault.from?);
            Some(FaultWindow { id, name, from, to: fault.to.unwrap_or(now) })
        });
        Observed { phases: self.phases.clone(), faults: windows.collect() }
    }
}

/// The phases as they were, until `ended`; the healed one begins when that is proven.
pub(super) fn phases_until(planned: &Phases, healed: Option<u64>, ended: u64) -> Vec<Phase> {
    let warmup = planned.warmup_ms * 1_000_000;
    let healed = healed.unwrap_or(u64::MAX);
    let bounds = [("warmup", 0, warmup), ("faults", warmup, healed), ("healed", healed, u64::MAX)];
    let until_the_end = bounds.into_iter().filter(|&(_, from, _)| from < ended);
    until_the_end.map(|(name, from, to)| Phase { name: name.to_owned(), from, to: to.min(ended) }).collect()
}

/// Whether tombstones of this run can be gone `at` nanoseconds after its start.
pub fn tombstones_collected(plan: &Plan, at: u64) -> bool {
    plan.cluster.tombstone_grace_ms <= at / 1_000_000
}
