//! The patterns of faults from which a seed of the standard campaign chooses.
//!
//! Each pattern omits some kinds of faults, because one fault can undo the damage of another. Each has a partition, which
//! a check of convergence needs.

use hearsay_workloads::COMMAND;

use super::faults::{Faults, has_power_cuts};
use super::{CampaignShape, ExtraFaults, FaultPattern, Needs};
use crate::subject::Subject;

/// Lossy links leave a write on few replicas, where only some reads see it. They overlap no other
/// fault, because those reads need a quorum, and the write could not survive a lost disk.
const LOSSY_LINKS: &str = "loss: 40%, jitter: 20ms, distribution: pareto, for: [1500ms, 12s], quiet: 300ms";
/// Most messages still arrive, so a transfer makes progress but loses some of its parts.
const MILDLY_LOSSY_LINKS: &str = "loss: 5%, jitter: 10ms, distribution: pareto, for: [6s, 12s], quiet: 300ms";
const PARTITION: &str = "shapes: [isolate-one, halves], for: [3s, 8s]";
const POWER_CUTS: &str = "nodes: [one, all], for: [500ms, 2s], weight: 0";

impl FaultPattern {
    /// Returns the patterns that a subject's promises cover, beginning with the default.
    pub(crate) fn suitable(subject: &Subject, workload: &str) -> Vec<FaultPattern> {
        let has_disks = has_power_cuts(subject, workload);
        let is_suitable = |pattern: &FaultPattern| match pattern {
            FaultPattern::Mixed => true,
            _ if subject.maelstrom().is_some() || matches!(workload, "membership" | "broadcast" | COMMAND) => false,
            FaultPattern::RapidRestarts | FaultPattern::DyingDisks => has_disks,
            FaultPattern::LongOutage | FaultPattern::StaggeredCrashes => has_disks && subject.nodes > 1,
            FaultPattern::LongIsolation | FaultPattern::Flapping => subject.nodes > 1,
            FaultPattern::PartialPartitions => subject.nodes > 2,
            FaultPattern::UnreliableLinks => true,
        };
        FaultPattern::ALL.into_iter().filter(is_suitable).collect()
    }

    /// Returns the faults of the pattern. `focus` is the index of the node for repeated faults.
    pub(super) fn faults(self, subject: &Subject, workload: &str, needs: Needs, focus: u16) -> Faults {
        let plain = mixed(subject, workload, needs);
        // A fault cannot name its nodes if the members change.
        let one_node = match subject.changes_members() {
            true => "nodes: one".to_owned(),
            false => format!("nodes: one, target: n{}", focus + 1),
        };
        let leader = if subject.can_name_leader() { "nodes: one, target: leader" } else { "nodes: one" };

        let mut faults = Faults::new(plain.seconds, "[300ms, 1500ms]");
        match self {
            FaultPattern::Mixed => return plain,
            FaultPattern::LongIsolation => {
                faults = Faults::new(plain.seconds.max(70), "[1s, 2s]");
                faults.concurrent = 2;
                faults.add("partition", "shapes: isolate-one, for: [12s, 20s], at_least: 2");
                faults.add("pause", format!("{leader}, for: [3s, 5s], at_least: 3, weight: 2"));
            }
            FaultPattern::LongOutage => {
                faults.concurrent = 2;
                faults.add("crash", "nodes: one, for: [10s, 16s], at_least: 2, weight: 0");
                faults.add("power-cut", "nodes: [one, all], for: [500ms, 3s], weight: 0");
                faults.add("partition", PARTITION);
            }
            FaultPattern::StaggeredCrashes => {
                faults.concurrent = 3;
                faults.add("crash", "nodes: one, for: [1s, 5s], at_least: 4, weight: 0");
                faults.add("power-cut", "nodes: one, for: [1s, 5s], at_least: 4, weight: 0");
                faults.add("partition", format!("{PARTITION}, at_least: 3"));
            }
            FaultPattern::RapidRestarts => {
                faults.between = "[100ms, 600ms]";
                faults.add("crash", format!("{one_node}, for: [100ms, 600ms], at_least: 3, weight: 0"));
                faults.add("power-cut", format!("{one_node}, for: [100ms, 600ms], at_least: 2, weight: 0"));
                faults.add("power-cut", "nodes: all, for: [100ms, 600ms], at_least: 2, weight: 0");
                faults.add("leave", "nodes: [one, all], for: [100ms, 600ms], weight: 0");
                faults.add("partition", PARTITION);
            }
            FaultPattern::PartialPartitions => {
                let shapes = "[one-way, bridge, majorities-ring, random-halves, isolate-one]";
                faults.add("partition", format!("shapes: {shapes}, for: [3s, 8s]"));
            }
            FaultPattern::Flapping => {
                // Each of the many faults may wait for the cluster.
                faults = Faults::new(plain.seconds * 3 / 5, "[100ms, 700ms]");
                faults.concurrent = 2;
                faults.add("partition", "shapes: [isolate-one, random-halves], for: [300ms, 2s], weight: 3");
                faults.add("pause", format!("{leader}, for: [300ms, 2s], weight: 2"));
                faults.add("partition", "shapes: halves, for: [4s, 8s], weight: 0");
            }
            FaultPattern::UnreliableLinks => {
                faults.add("links", format!("{MILDLY_LOSSY_LINKS}, at_least: 2"));
                add_connection_faults(&mut faults, subject, "for: [2s, 4s]");
                faults.add("crash", "nodes: one, for: [1s, 3s], weight: 0");
                faults.add("partition", PARTITION);
            }
            FaultPattern::DyingDisks => {
                faults.between = "[100ms, 1s]";
                faults.add("slow-disk", format!("{one_node}, sync: [1s, 4s], for: [2s, 4s], at_least: 2, weight: 0"));
                faults.add("slow-disk", "nodes: all, sync: [20ms, 200ms], for: [3s, 6s]");
                faults.add("failing-disk", format!("{one_node}, for: [1s, 3s], at_least: 2, weight: 0"));
                faults.add("full-disk", format!("{one_node}, for: [1s, 3s], weight: 0"));
                faults.add("power-cut", POWER_CUTS);
                faults.add("partition", PARTITION);
            }
        }
        if subject.nodes == 1 {
            faults.remove(|kind| matches!(kind, "partition" | "links"));
        }
        faults
    }

    /// Returns whether the pattern leaves out restarts on purpose, because they can undo the damage of other faults.
    pub(crate) fn omits_restarts(self) -> bool {
        matches!(self, FaultPattern::PartialPartitions | FaultPattern::Flapping)
    }
}

impl ExtraFaults {
    /// Returns the choices that a subject's promises cover, beginning with the default.
    pub(crate) fn suitable(subject: &Subject, workload: &str) -> Vec<ExtraFaults> {
        let patterns = FaultPattern::suitable(subject, workload);
        let mut choices = vec![ExtraFaults::None];
        for (extra, pattern) in
            [(ExtraFaults::Connections, FaultPattern::UnreliableLinks), (ExtraFaults::Disks, FaultPattern::DyingDisks)]
        {
            if patterns.contains(&pattern) && !subject.swarm.excludes(&pattern.to_string()) {
                choices.push(extra);
            }
        }
        choices
    }

    /// Returns whether the faults add nothing to a pattern, or would defeat its purpose.
    pub(crate) fn conflicts_with(self, pattern: FaultPattern, shape: &CampaignShape) -> bool {
        let source = match self {
            ExtraFaults::None => return false,
            ExtraFaults::Connections => FaultPattern::UnreliableLinks,
            ExtraFaults::Disks if pattern.omits_restarts() => return true,
            ExtraFaults::Disks => FaultPattern::DyingDisks,
        };
        pattern == source || shape.rules_out(&source.to_string())
    }

    pub(super) fn add_to(self, faults: &mut Faults, subject: &Subject) {
        match self {
            ExtraFaults::None => {}
            ExtraFaults::Connections => {
                add_connection_faults(faults, subject, "for: [2s, 3s], weight: 0");
                faults.seconds += 10;
            }
            ExtraFaults::Disks => {
                faults.add("slow-disk", "nodes: all, sync: [20ms, 200ms], for: [3s, 5s], weight: 0");
                faults.add("failing-disk", "nodes: one, for: [1s, 2s], weight: 0");
                faults.add("full-disk", "nodes: one, for: [1s, 2s], weight: 0");
                faults.add("power-cut", "nodes: all, for: [100ms, 600ms], weight: 0");
                faults.seconds += 10;
            }
        }
    }
}

/// Adds faults on the connections of the clients, and on those between the nodes.
fn add_connection_faults(faults: &mut Faults, subject: &Subject, timing: &str) {
    for kind in ["lost-replies", "connection-reset"] {
        faults.add(kind, timing);
        if subject.nodes > 1 {
            faults.add(kind, format!("from: all, {timing}"));
        }
    }
}

/// Returns the faults of the plain shape, with at least one pause for each role.
pub(super) fn mixed(subject: &Subject, workload: &str, needs: Needs) -> Faults {
    let roles = subject.roles.iter().filter(|(_, role)| !role.job).count().max(1) as u64;
    if subject.nodes > 1 && needs.stale_replicas() {
        return for_stale_replicas(needs, roles);
    }

    // A failure detector needs several seconds to notice a failure.
    let (seconds, [partition, pause, crash]) = match workload {
        "membership" => (58 + 12 * roles, ["[10s, 12s]"; 3]),
        _ => (36 + 4 * roles, ["[3s, 6s]", "[1s, 4s]", "[1s, 3s]"]),
    };
    let mut faults = Faults::new(seconds, "[1s, 3s]");
    if subject.nodes > 1 {
        faults.add("partition", format!("shapes: [isolate-one, halves], for: {partition}"));
        faults.add("pause", format!("nodes: one, for: {pause}, at_least: {roles}"));
    }
    faults.add("crash", format!("nodes: [one, all], for: {crash}"));
    if has_power_cuts(subject, workload) {
        faults.add("power-cut", "nodes: [one, all], for: [1s, 3s]");
    } else {
        faults.add("leave", "nodes: one, for: [1s, 3s]");
    }
    faults
}

/// Returns faults that keep replicas stale for most of the time.
fn for_stale_replicas(needs: Needs, roles: u64) -> Faults {
    // A pause or a crash during a partition makes clients time out and fail over to a stale replica.
    let (concurrent, pauses, links) = if needs.sessions { (2, 3, 3) } else { (1, 1, 2) };
    let mut faults = Faults::new(62 + 3 * roles, "[300ms, 1500ms]");
    faults.concurrent = concurrent;
    faults.add("partition", "shapes: [isolate-one, halves], for: [2s, 8s], at_least: 3, weight: 2");
    faults.add("pause", format!("nodes: one, for: [700ms, 3s], at_least: {}", pauses + roles - 1));
    faults.add("crash", "nodes: [one, all], for: [500ms, 2s], weight: 0");
    faults.add("power-cut", POWER_CUTS);
    faults.add("links", format!("{LOSSY_LINKS}, at_least: {links}"));
    faults
}
