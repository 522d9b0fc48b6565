//! Derives from a plan the data that all stages need: the clients, the order of the faults, the members, the polls
//! and the final reads.

pub mod final_reads;
pub mod load;
mod loss;
pub mod non_members;
pub(crate) mod polls;
pub(crate) mod roles;
pub mod timeline;

use hearsay_core::NodeId;
use hearsay_faults::Fault;
use hearsay_plan::Plan;

pub(crate) use load::{ClientSettings, Load, is_scanned, keys_of, node_level, reads_through_replicas, spread};
pub(crate) use loss::Loss;
pub(crate) use non_members::{NonMembers, all_nodes, left_before};
pub(crate) use polls::{
    HINTS_DRAINED, Topic, checked_nodes, checks_agreement, examines_end, is_opaque, may_stop_nodes, polled_nodes,
};
pub(crate) use roles::NodeRoles;
pub(crate) use timeline::{FaultStep, format_ends, recovery_limit, targets_in_zones, timeline};

/// Joins node names with spaces.
pub fn list<'a>(nodes: impl Iterator<Item = &'a NodeId>) -> String {
    nodes.map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}

/// Returns whether tombstones may have been collected `at` nanoseconds after the start of the run.
///
/// A tombstone looks older than it is if a slow clock stamped it, or if a fast clock examines it.
pub fn tombstones_collected(plan: &Plan, at: u64) -> bool {
    let mut behind = 0;
    let mut ahead = 0;
    for planned in &plan.faults {
        let Fault::Clock { clocks } = &planned.fault else { continue };
        for clock in clocks {
            let offset = i128::from(clock.offset_ns);
            let drift = i128::from(clock.drift_ppb) * i128::from(at) / 1_000_000_000;
            behind = behind.min(offset + drift.min(0));
            ahead = ahead.max(offset + drift.max(0));
        }
    }
    i128::from(plan.cluster.tombstone_grace_ms) * 1_000_000 <= i128::from(at) + ahead - behind
}

#[cfg(test)]
mod tests {
    use hearsay_plan::{campaign, make_plan};

    use super::*;

    #[test]
    fn replicas_may_collect_tombstones_early_if_a_clock_is_wrong() {
        let collected = |offset: &str| {
            let text = format!(
                "campaign: c\ncluster: {{nodes: 3, tombstone_grace: 20s}}\nworkload: {{register: {{}}}}\nphases: {{faults: 3s}}\n\
             faults: {{between: 100ms, kinds: [clock: {{nodes: one, offset: {offset}, for: 2s}}]}}\nexpect: {{convergence: any}}"
            );
            tombstones_collected(&make_plan(&campaign::parse("c.yaml", &text).unwrap(), 1), 5_000_000_000)
        };
        assert_eq!(["1s", "18s", "-18s"].map(collected), [false, true, true]);
    }
}
