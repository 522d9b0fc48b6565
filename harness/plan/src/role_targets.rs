//! Spreads the faults of a subject over its roles. Random targets often miss a role that has one node.

use hearsay_core::NodeId;
use hearsay_faults::Fault;

use crate::loaded_targets::are_near;
use crate::{Plan, PlannedFault};

/// Moves faults so that each role has a node that crashes, pauses or restarts on its own. A role gives up
/// a fault only if it keeps another.
pub(crate) fn aim_at_every_role(plan: &mut Plan) {
    let Some(subject) = plan.subject.as_ref() else { return };
    if plan.at_leader {
        return;
    }
    let role_of = |planned: &PlannedFault| Some(subject.role_of(stopped_node(&planned.fault)?)?.0);

    for (name, _) in subject.roles.iter().filter(|(_, role)| !role.job) {
        let count = |role| plan.faults.iter().filter(|planned| role_of(planned) == Some(role)).count();
        if count(name) > 0 {
            continue;
        }

        let nodes = subject.nodes_of(name);
        let mut spare =
            plan.faults.iter().enumerate().filter(|(_, it)| role_of(it).is_some_and(|role| count(role) > 1));
        let moved = spare.find_map(|(index, planned)| {
            let near = plan.faults.iter().filter(|other| are_near(planned, other));
            let busy = Vec::from_iter(near.flat_map(|other| other.fault.processes()));
            Some((index, *nodes.iter().find(|node| !busy.contains(node))?))
        });
        if let Some((index, node)) = moved {
            plan.faults[index].fault.set_processes(&[node]);
        }
    }
}

/// Returns the target of a fault that takes one node out of service and leaves its data intact.
fn stopped_node(fault: &Fault) -> Option<NodeId> {
    let stops =
        matches!(fault, Fault::Crash { .. } | Fault::Pause { .. } | Fault::PowerCut { .. } | Fault::Leave { .. });
    let [node] = fault.processes()[..] else { return None };
    (stops && fault.empties().is_empty()).then_some(node)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::campaign::load;
    use crate::make_plan;

    #[test]
    fn the_standard_campaign_stops_a_node_of_every_role() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("subject.yaml");
        for (promise, others) in [("linearizable", 2), ("linearizable", 9), ("convergence", 5)] {
            let roles: String = (0..others).map(|index| format!(", r{index}: {{clients: false}}")).collect();
            let text = format!(
                "subject: s\nstart: [server]\nready: {{tcp: '{{address}}:1'}}\nclient: {{program: [client]}}\n\
                 promises: {{register: {promise}}}\nroles: {{web: {{nodes: 6}}{roles}}}\n"
            );
            std::fs::write(&path, text).unwrap();
            let campaign = load(path.to_str().unwrap()).unwrap_or_else(|error| panic!("{error}"));

            for seed in 0..20 {
                let plan = make_plan(&campaign, seed);
                let subject = plan.subject.as_ref().unwrap();
                let nodes = plan.faults.iter().filter_map(|planned| stopped_node(&planned.fault));
                let hit = BTreeSet::from_iter(nodes.map(|node| subject.role_of(node).unwrap().0));
                assert_eq!(hit.len(), others + 1, "{promise}, seed {seed}: {hit:?}");
            }
        }
    }
}
