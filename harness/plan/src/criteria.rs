//! The differences between plans that execution and judgment have to know. They ask for these values, and not whether
//! a plan is a scenario or which system it runs.

use hearsay_core::Conflict;
use hearsay_workloads::{DataType, WorkloadSpec};

use crate::subject::{Purpose, WriteOrder};
use crate::types::Plan;
use crate::{Fault, Subject};

/// The abilities of the system under test.
#[derive(Clone, Copy, Debug)]
pub struct Abilities {
    /// A running node always answers, and reports whether it has caught up or handed over its data.
    pub reports_status: bool,
    /// A node lists its stored entries, so a run knows the final state without reads.
    pub lists_entries: bool,
    /// The node that receives a request stamps it, and sends it directly to the replicas on the plan's ring.
    pub has_known_protocol: bool,
    /// A node never exits on purpose when a timer expires, for example because it has lost a session.
    pub never_quits: bool,
    /// A register keeps concurrent values, and a read returns all of them.
    pub keeps_siblings: bool,
    /// The replicas agree only after an operator has run a repair.
    pub needs_operator: bool,
    /// The client of a subject reports the hints and the transfers that a node has yet to complete.
    pub reports_pending_work: bool,
}

/// The evidence that a pass needs in addition to the verdicts of the checkers.
#[derive(Clone, Copy, Debug)]
pub struct PassCriteria {
    /// The run must show that its random faults and operations tested the models. The author of a scenario has
    /// chosen what it tests.
    pub coverage: bool,
    /// Each model must have had an opportunity for one of its characteristic anomalies.
    pub opportunities: bool,
    /// The final reads must cover every key, if a lost write violates the model.
    pub final_reads: bool,
    /// One success of each kind of operation is not enough.
    pub many_successes: bool,
    /// This many failures of a kind of operation without a success prevent a pass.
    pub failures_min: u64,
}

impl Plan {
    /// Returns the abilities of the plan's system.
    pub fn abilities(&self) -> Abilities {
        let is_own = self.subject.is_none();
        let has = |property: fn(&Subject) -> bool| self.subject.as_ref().is_some_and(property);
        let has_registers = matches!(self.workload, WorkloadSpec::Register(_) | WorkloadSpec::Scan(_));
        Abilities {
            reports_status: is_own,
            lists_entries: is_own,
            has_known_protocol: is_own,
            never_quits: is_own,
            keeps_siblings: self.cluster.conflict == Conflict::Dcc
                || (has_registers && has(|subject| subject.write_order() == WriteOrder::Siblings)),
            needs_operator: has(Subject::has_repair_command),
            reports_pending_work: has(Subject::reports_pending_work),
        }
    }

    /// Returns the purpose of a fault, which is `Fault` unless it runs a subject's maintenance.
    pub fn purpose_of(&self, fault: &Fault) -> Purpose {
        self.subject
            .as_ref()
            .zip(fault.custom_name())
            .map(|(subject, name)| subject.purpose_of(name))
            .unwrap_or_default()
    }

    /// Returns whether Hearsay's clients read and write keys.
    pub(crate) fn has_keys(&self) -> bool {
        use WorkloadSpec::{Broadcast, Command, Membership, Options};
        !matches!(self.workload, Broadcast(_) | Options(_) | Membership(_) | Command(_))
    }

    /// Returns the evidence that a pass of this plan needs.
    pub fn pass_criteria(&self) -> PassCriteria {
        let coverage = !self.is_scenario();
        let relies_on_reads = !self.abilities().lists_entries && self.has_keys() && !self.waives_read_evidence;
        // Maelstrom runs one client per node by default, and its exercises start with one node.
        let is_maelstrom = self.subject.as_ref().is_some_and(|subject| subject.maelstrom().is_some());
        // A lock refuses most acquires, and the user's own operations may have any condition.
        let may_refuse = matches!(self.workload, WorkloadSpec::Custom(_) | WorkloadSpec::Command(_))
            || self.workload.data_type() == Some(DataType::Lock);
        PassCriteria {
            coverage,
            opportunities: coverage && relies_on_reads && !is_maelstrom,
            final_reads: relies_on_reads,
            many_successes: coverage && relies_on_reads && !may_refuse,
            failures_min: if coverage { 1 } else { 10 },
        }
    }
}
