//! The size of a plan, as shown in the summary table after shrinking.

use std::collections::BTreeSet;

use hearsay_plan::Plan;
use serde::Serialize;

/// The counts that describe the size of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct PlanSize {
    /// Faults.
    pub faults: usize,
    /// Operations.
    pub operations: usize,
    /// Clients that have at least one operation.
    pub clients: usize,
    /// Keys that are used.
    pub keys: usize,
    /// Nodes of the cluster.
    pub nodes: usize,
    /// The duration of the load.
    pub seconds: f64,
}

impl PlanSize {
    /// Measures a plan.
    pub fn from_plan(plan: &Plan) -> PlanSize {
        let clients: BTreeSet<u32> = plan.operations.iter().map(|operation| operation.client).collect();
        let keys: BTreeSet<&str> = plan.actions().flat_map(|action| plan.workload.keys(action)).collect();
        PlanSize {
            faults: plan.faults.len(),
            operations: plan.actions().count(),
            clients: clients.len() + plan.step_clients().len(),
            keys: keys.len(),
            nodes: plan.cluster.members.len(),
            seconds: plan.phases.load_ms() as f64 / 1e3,
        }
    }

    /// Name and value of each count.
    pub fn rows(&self) -> [(&'static str, String); 6] {
        [
            ("faults", self.faults.to_string()),
            ("operations", self.operations.to_string()),
            ("clients", self.clients.to_string()),
            ("keys", self.keys.to_string()),
            ("nodes", self.nodes.to_string()),
            (
                "seconds",
                if self.seconds < 1.0 { format!("{:.3}", self.seconds) } else { format!("{:.1}", self.seconds) },
            ),
        ]
    }
}
