//! Lists the parts of a subject's promises that its standard campaign does not test.

use hearsay_workloads::WorkloadSpec;

use super::{BARE_QUORUMS, Needs, can_have_bare_quorums, standard_workloads};
use crate::subject::Subject;
use crate::subject::behavior::{Storage, Survived};

/// A part of a subject's promises that its standard campaign does not test.
#[derive(Debug)]
pub struct Omission {
    /// The name of the fault, the operation or the workload.
    pub name: String,
    /// The reason, or the way to test it.
    pub explanation: String,
}

impl Subject {
    /// Returns the omissions of a standard campaign with these `faults`.
    pub(crate) fn omissions(&self, workload: &WorkloadSpec, members: usize, faults: &[&str]) -> Vec<Omission> {
        let mut omissions = Vec::new();
        let mut omit = |name: String, explanation: String| omissions.push(Omission { name, explanation });
        let mut undeclared = Vec::new();
        let lasting = [Survived::LastingCrash, Survived::LastingPartition]
            .into_iter()
            .filter(|fault| members < fault.nodes_min().into());
        for fault in Survived::ALL.into_iter().filter(|fault| !faults.contains(&fault.name())).chain(lasting) {
            let name = format!("`{}`", fault.name());
            let nodes = fault.nodes_min();
            match (fault.is_declared_by(self), members >= nodes.into()) {
                (true, false) => omit(name, format!("This fault needs at least {nodes} nodes.")),
                (false, true) => undeclared.push(name),
                _ => {}
            }
        }

        if members == 1 && self.levels.behavior.storage == Storage::Memory && !faults.contains(&"crash") {
            omit("restarts".to_owned(), "A single node with `storage: memory` would lose all data.".to_owned());
        }
        let has_rounds =
            members > 2 && can_have_bare_quorums(self, workload.name()) && !self.swarm.excludes(BARE_QUORUMS);
        if self.survives_wipe_before_repair() && !has_rounds {
            let explanation = "This fault needs bare quorums, which this subject rules out or cannot have.";
            omit(format!("`{}`", Survived::WipeBeforeRepair.name()), explanation.to_owned());
        }
        let lacks_deletes = workload.name() == "register" && workload.load().mix.delete == 0;
        if lacks_deletes && self.deletes().is_none() && Needs::of(self, "register").sessions {
            let explanation = "The standard campaign sends them if the subject declares `deletes`.";
            omit("deletes".to_owned(), explanation.to_owned());
        }
        if !undeclared.is_empty() && Needs::of(self, workload.name()).stale_replicas() {
            let explanation = "The standard campaign injects such a fault if the subject lists it under `survives`.";
            omit(undeclared.join(", "), explanation.to_owned());
        }

        let others = Vec::from_iter(standard_workloads(self).into_iter().filter(|other| *other != workload.name()));
        if !others.is_empty() {
            omit(
                format!("the promises for `{}`", others.join("`, `")),
                "A run has one workload. To run each of them, add `:all` to the subject's name or path.".to_owned(),
            );
        }
        omissions
    }
}
