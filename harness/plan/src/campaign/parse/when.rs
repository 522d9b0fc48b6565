//! Checks that the `when` of an entry in `faults.kinds` agrees with the entry's other keys.

use hearsay_faults::{Event, Fault, Provocation, Target};

use super::target::Entry;
use crate::subject::Subject;

/// Returns the message and the help if the entry's faults cannot have its trigger.
pub(super) fn trigger_problem(entry: &Entry<'_>) -> Option<(&'static str, &'static str)> {
    let when = entry.kind.when.as_ref()?;
    if entry.kind.target == Some(Target::Zone) {
        return Some(("a fault that waits for an event cannot choose a random zone", "name a zone in `target`"));
    }
    if entry.name == "partition" && entry.kind.callers.is_some() {
        return Some(("a partition that waits for an event cannot have `from`", "remove `from` or `when`"));
    }
    let samples = entry.samples();
    // If a partition separates several targets from one other node, that node is not its target.
    let targets = entry.cluster.nodes(entry.kind.target.as_ref().unwrap_or(&Target::Any));
    let has_single_node = samples.iter().all(|fault| fault.only_node().is_some_and(|node| targets.contains(&node)));
    let is_failover = when.provoke == Provocation::Failover;
    let is_leader_change = when.event == Event::LeaderChange;
    let single_node_help = "use `nodes: one` or `shapes: isolate-one`, or change `provoke`";

    if (is_failover || is_leader_change)
        && (entry.cluster.members.len() < 2 || !entry.cluster.subject.is_some_and(Subject::can_name_leader))
    {
        return Some((
            "this trigger needs a subject with several nodes that can name its leader",
            "add a `leader` key to the subject file, or use another event with `provoke: restart-all`",
        ));
    }
    if is_failover && !has_single_node {
        return Some(("`provoke: failover` needs a fault on a single node", single_node_help));
    }
    if when.provoke == Provocation::Restart && !has_single_node && entry.name == "partition" {
        return Some(("this partition has no single node to restart", single_node_help));
    }
    if matches!(when.event, Event::Before(_)) && samples.iter().any(Fault::needs_disks) && !has_single_node {
        return Some(("with `before`, this fault fails one operation on one node", "use `nodes: one`"));
    }

    let is_target_possible = match entry.kind.target {
        Some(Target::Nodes(_)) => !is_failover,
        Some(Target::Leader) => is_leader_change || matches!(when.provoke, Provocation::None | Provocation::Restart),
        _ => true,
    };
    (!is_target_possible).then_some((
        "`target` cannot be combined with a `provoke` that crashes the leader",
        "remove `target`; the fault affects the node on which the event occurs",
    ))
}
