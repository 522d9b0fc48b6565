//! Orders the injections and heals of a plan, and formats the targets of a fault.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_faults::{Endpoint, Fault, Pair, RingChange};
use hearsay_plan::{Plan, PlannedFault, Zones};

/// A step in the lifetime of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultStep {
    /// Heals the fault. Heals sort before simultaneous injections, so that no more faults are
    /// active than planned.
    Heal,
    /// Injects the fault.
    Inject,
}

/// Returns all steps in time order, as (milliseconds since the start, step, fault index).
pub fn timeline(faults: &[PlannedFault]) -> Vec<(u64, FaultStep, usize)> {
    let mut steps = Vec::with_capacity(2 * faults.len());
    for (index, fault) in faults.iter().enumerate() {
        assert!(fault.duration_ms > 0, "{} has a duration of zero, which plan validation rejects", fault.id);
        steps.push((fault.at_ms, FaultStep::Inject, index));
        steps.push((fault.at_ms.saturating_add(fault.duration_ms), FaultStep::Heal, index));
    }
    steps.sort_unstable();
    steps
}

/// Larger sets of nodes or groups are shown as a count instead of a list.
const NODES_NAMED_MAX: usize = 6;
const GROUPS_NAMED_MAX: usize = 3;

/// Formats the targets of a fault, such as `n1 n2 | n3 n4 n5` or `n1 n3`.
pub fn targets(fault: &Fault) -> String {
    targets_in_zones(fault, &Zones::default())
}

/// Works like [`targets`], and groups the nodes by zone.
pub fn targets_in_zones(fault: &Fault, zones: &Zones) -> String {
    match (fault.ring_change(), fault.pairs()) {
        (Some(RingChange::Replace { node, by }), _) => format!("{node} by {by}"),
        (Some(RingChange::Join(node) | RingChange::Retire(node)), _) => node.to_string(),
        (None, Some(pairs)) => format_groups(pairs.pairs, zones),
        (None, None) => format_ends(fault.processes().into_iter().map(Endpoint::Node), zones),
    }
}

/// Formats nodes as `n1 n2`, or by zone as `east (n1 n4) west (n2)`.
pub(crate) fn format_ends(ends: impl Iterator<Item = Endpoint>, zones: &Zones) -> String {
    let mut by_zone: BTreeMap<Option<usize>, Vec<String>> = BTreeMap::new();
    for end in ends {
        let zone = if let Endpoint::Node(node) = end { zones.index_of(node) } else { None };
        by_zone.entry(zone).or_default().push(end.to_string());
    }
    let group = |(zone, names): (Option<usize>, Vec<String>)| {
        let names = if names.len() > NODES_NAMED_MAX { format!("{} nodes", names.len()) } else { names.join(" ") };
        zone.map(|zone| format!("{} ({names})", zones.list[zone].name)).unwrap_or(names)
    };
    Vec::from_iter(by_zone.into_iter().map(group)).join(" ")
}

/// Formats directed pairs as groups of nodes. `|` separates groups that are affected in both
/// directions, and `>` groups that are affected in one direction.
fn format_groups(pairs: &[Pair], zones: &Zones) -> String {
    // Group the sources that are cut off from the same destinations: `n1 n2 > n3 n4`.
    let mut destinations: BTreeMap<Endpoint, Vec<Endpoint>> = BTreeMap::new();
    for &(from, to) in pairs {
        destinations.entry(from).or_default().push(to);
    }

    let mut groups: BTreeMap<Vec<Endpoint>, Vec<Endpoint>> = BTreeMap::new();
    for (from, mut to) in destinations {
        to.sort();
        to.dedup();
        groups.entry(to).or_default().push(from);
    }

    if groups.len() > GROUPS_NAMED_MAX {
        return format!("{} directed pairs", pairs.len());
    }

    let names = |ends: &[Endpoint]| format_ends(ends.iter().copied(), zones);
    let describe = |(to, from): (&Vec<Endpoint>, &Vec<Endpoint>)| match groups.get(from) == Some(to) {
        true => (from <= to).then(|| format!("{} | {}", names(from), names(to))),
        false => Some(format!("{} > {}", names(from), names(to))),
    };
    Vec::from_iter(groups.iter().filter_map(describe)).join(", ")
}

/// The lowest limit of a wait. A change of the members moves data, so it gets twice as long.
const LIMIT_MIN: Duration = Duration::from_secs(30);

/// Returns the time that a cluster gets to recover, which is the limit of every wait. `startup` is the
/// time that the cluster needed to start.
pub fn recovery_limit(plan: &Plan, startup: Duration) -> Duration {
    let changes_members = plan.faults.iter().any(|planned| planned.fault.changes_ring());
    let lowest = if changes_members { 2 * LIMIT_MIN } else { LIMIT_MIN };
    lowest.max(Duration::from_millis(plan.phases.converge_within_ms)).max(3 * startup)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_core::NodeId;

    use hearsay_plan::PartitionShape;

    fn n(number: u16) -> Endpoint {
        Endpoint::Node(NodeId(number))
    }
    fn crash(at_ms: u64, duration_ms: u64) -> PlannedFault {
        PlannedFault::new("f".to_owned(), at_ms, duration_ms, Fault::Crash { nodes: vec![NodeId(1)] })
    }
    fn partition(blocked: Vec<(Endpoint, Endpoint)>) -> Fault {
        Fault::Partition { shape: PartitionShape::Halves, blocked }
    }

    #[test]
    fn heals_precede_simultaneous_injections() {
        use FaultStep::{Heal, Inject};
        let steps = timeline(&[crash(10, 5), crash(15, 5)]);
        assert_eq!(steps, [(10, Inject, 0), (15, Heal, 0), (15, Inject, 1), (20, Heal, 1)]);
    }

    #[test]
    fn targets_are_named_by_group() {
        let both = |a: &[u16], b: &[u16]| {
            let pairs = a.iter().flat_map(|&a| b.iter().flat_map(move |&b| [(n(a), n(b)), (n(b), n(a))]));
            partition(pairs.collect())
        };
        assert_eq!(targets(&both(&[1, 2], &[3, 4, 5])), "n1 n2 | n3 n4 n5");
        assert_eq!(targets(&both(&[4], &[1, 2, 3])), "n1 n2 n3 | n4");
        assert_eq!(targets(&partition(vec![(n(1), n(3)), (n(2), n(3))])), "n1 n2 > n3");
        assert_eq!(targets(&partition(vec![(Endpoint::Clients, n(2)), (n(2), Endpoint::Clients)])), "n2 | clients");
        assert_eq!(targets(&Fault::Pause { nodes: vec![NodeId(2), NodeId(5)] }), "n2 n5");
        assert_eq!(targets(&Fault::Crash { nodes: (1..=7).map(NodeId).collect() }), "7 nodes");
        assert_eq!(targets(&both(&[8], &[1, 2, 3, 4, 5, 6, 7])), "7 nodes | n8");
        let ring = (1..=5).map(|node| (n(node), n(node % 5 + 1)));
        assert_eq!(targets(&partition(ring.collect())), "5 directed pairs");
    }
}
