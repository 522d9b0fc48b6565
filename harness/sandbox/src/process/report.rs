//! Adds exits, restarts, failed launches, forced kills, full disks, failed sidecars and ineffective syncs to a run's results.

use std::collections::BTreeSet;
use std::time::Instant;

use hearsay_core::NodeId;
use hearsay_engine::facts::{CrashLog, Exit, Facts, Incident};
use hearsay_engine::report::{Problem, ProblemKind};
use hearsay_engine::{Fact, RunOutcome};
use hearsay_plan::Plan;

use super::{NodeDied, Nodes};
use crate::overload::nanoseconds;

/// Returns the exits of main programs: the `deaths`, and the crashes of the nodes that the final
/// shutdown `stopped`.
pub(crate) fn exits(nodes: &Nodes, deaths: &[NodeDied], stopped: &[NodeId]) -> Vec<Exit> {
    let mut exits = Vec::new();
    for died in deaths.iter().filter(|died| nodes.launch_failure(died).is_none()) {
        // A system may also report a process that it watches itself.
        let NodeDied { node, pid, status, log_tail: log } = died;
        let classify = || Exit::of_process(*node, status, &CrashLog::new(log), log, died.to_string());
        exits.push(nodes.circumstances(*node).unexpected.remove(pid).unwrap_or_else(classify));
    }

    let crashes = stopped.iter().filter_map(|node| nodes.last_crash(*node));
    for (died, mut exit) in crashes.filter(|(died, _)| !deaths.contains(died) && nodes.launch_failure(died).is_none()) {
        let NodeDied { node, status, log_tail: log, .. } = died;
        let excerpt = if log.is_empty() { log } else { format!("; from its log:\n{log}") };
        exit.message = format!("{node} exited unexpectedly ({status}) during the final shutdown{excerpt}");
        exits.push(exit);
    }
    exits
}

/// Adds what went wrong on the nodes' machines to `facts`, and reports all facts as problems.
pub(crate) fn record_problems(
    plan: &Plan,
    nodes: &Nodes,
    load_began: Option<Instant>,
    facts: &mut Facts,
    outcome: &mut RunOutcome,
) {
    let in_run = |time: Instant| load_began.map(|began| nanoseconds(time.saturating_duration_since(began)));
    let dated = |fact: Fact, time: Instant| {
        let mut incident = Incident::from(fact);
        incident.time = in_run(time);
        incident
    };
    for node in nodes.all() {
        let circumstances = nodes.circumstances(node);
        facts
            .incidents
            .extend(circumstances.killed_after.map(|(timeout, time)| dated(Fact::KilledAtStop(node, timeout), time)));

        for (died, _) in &circumstances.failed_launches {
            let mut message = nodes.launch_failure(died).unwrap_or_default();
            if !died.log_tail.is_empty() {
                message = format!("{message}; from the node's log:\n{}", died.log_tail);
            }
            facts.incidents.push(Fact::NotLaunched(message).into());
        }
    }
    facts
        .incidents
        .extend(nodes.first_exposed_write().map(|(time, node)| dated(Fact::RefusedWriteExposed(node), time)));
    if !plan.may_test_disk_size() {
        facts.incidents.extend(nodes.first_full_disk().map(|(time, node)| dated(Fact::DiskFilled(node), time)));
    }
    for exit in &facts.exits {
        let time = exit.node.and_then(|node| in_run(nodes.circumstances(node).exited_at?));
        outcome.problems.push(Problem { time, ..Problem::new(ProblemKind::NodeDied, &exit.message) });
    }
    outcome.problems.extend(facts.incidents.iter().map(|incident| incident.problem.clone()));
    outcome.notes.extend(nodes.restart_notes());
    for message in nodes.doubtful_exits() {
        outcome.problem(ProblemKind::HealNotProven, message);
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
        outcome.notes.push(format!(
            "weaker evidence: {message}; a violation after a node has stopped would be reported as unknown"
        ));
        // This problem comes first, because it can be the cause of the others.
        let fact = Fact::SyncNotHonored(message);
        outcome.problems.insert(0, fact.clone().into());
        facts.incidents.insert(0, fact.into());
    }
}
