//! Adds failed launches, forced kills, failed sidecars and ineffective sync calls to the outcome of a run.

use std::collections::BTreeSet;

use hearsay_engine::RunOutcome;
use hearsay_engine::blame::Fact;
use hearsay_engine::report::{Problem, ProblemKind};

use super::Nodes;

/// Records what went wrong on the nodes' machines. The outcome must already list the unexpected exits.
pub(crate) fn record_problems(nodes: &Nodes, outcome: &mut RunOutcome) {
    for node in nodes.all() {
        let circumstances = nodes.circumstances(node);
        outcome.problems.extend(circumstances.killed_after.map(|timeout| Fact::KilledAtStop(node, timeout).into()));

        for (died, _) in &circumstances.failed_launches {
            let (exit, mut message) = (died.to_string(), nodes.launch_failure(died).unwrap_or_default());
            if !died.log_tail.is_empty() {
                message = format!("{message}; from the node's log:\n{}", died.log_tail);
            }
            outcome.problems.retain(|problem| !problem.message.starts_with(&exit));
            outcome.problems.push(Fact::NotLaunched(message).into());
        }
    }

    // A sidecar that fails after every restart is reported once per node.
    let mut reported = BTreeSet::new();
    for failure in nodes.sidecar_failures() {
        if !reported.insert((failure.node, failure.name.clone(), failure.is_allowed)) {
            continue;
        }
        match failure.is_allowed {
            true => outcome.notes.push(failure.to_string()),
            false => outcome.problem(ProblemKind::SidecarFailed, failure.to_string()),
        }
    }
    if let Some(message) = nodes.ineffective_sync() {
        outcome.notes.push(format!("weaker evidence: {message}; a violation would be reported as unknown"));
        // This problem comes first, because it can be the cause of the others.
        outcome.problems.insert(0, Problem { kind: ProblemKind::SyncNotHonored, message });
    }
}
