//! Validates the ring changes of a campaign: there must be enough spare nodes, and enough members
//! must remain.

use hearsay_core::ClusterConfig;

use crate::Zones;
use crate::campaign::types::FaultSchedule;
use hearsay_faults::Variant;
use hearsay_faults::reading::{Mistake, Node, Reader, Value};

/// Returns the number of required faults whose kind has a variant that matches `is_counted`.
fn count_required(schedule: &FaultSchedule, is_counted: impl Fn(&Variant) -> bool) -> u64 {
    let kinds = schedule.kinds.iter().filter(|kind| kind.variants.iter().any(&is_counted));
    kinds.map(|kind| u64::from(kind.at_least)).sum()
}

/// Reports an error unless there is a spare node for each join and each replacement.
pub(super) fn check_spares(schedule: &FaultSchedule, node: &Node, reader: &mut Reader) {
    let needed = count_required(schedule, |variant| {
        matches!(variant, Variant::Join | Variant::Replace | Variant::ReplaceAndReturn)
    });
    if needed > u64::from(schedule.spares) {
        let message =
            format!("the `join` and `replace` faults need {needed} spare nodes, but `spares` is {}", schedule.spares);
        reader.note(Mistake::new(node.place, message).help(format!("set `spares: {needed}` under `faults`")));
    }
}

/// Reports an error if too few members would remain, or if `swarm` varies anything but the faults
/// and the mix while the ring changes.
pub(super) fn check_ring(
    schedule: &FaultSchedule,
    config: &ClusterConfig,
    zones: &Zones,
    is_subject: bool,
    swarm: Option<&Node>,
    node: &Node,
    reader: &mut Reader,
) {
    let changes = count_required(schedule, |variant| {
        matches!(variant, Variant::Join | Variant::Retire | Variant::Replace | Variant::ReplaceAndReturn)
    });
    if changes == 0 && schedule.spares == 0 {
        return;
    }
    let retired = count_required(schedule, |variant| matches!(variant, Variant::Retire));
    // Only the subject knows how many replicas it needs.
    let members = config.members.len() as u64;
    let replication = if is_subject { 1 } else { u64::from(config.replication) };
    let surplus: usize = zones.list.iter().map(|zone| zones.surplus(zone.nodes[0], &[])).sum();
    if !zones.is_empty() && retired > surplus as u64 {
        let message = format!("retiring {retired} of {members} nodes leaves a zone with too few nodes");
        reader.note(Mistake::new(node.place, message).help("raise `cluster.nodes`, or lower `at_least` of `retire`"));
    } else if members < replication + retired {
        let rest =
            if is_subject { "no member".to_owned() } else { format!("too few for {replication} replicas of each key") };
        let message = format!("retiring {retired} of {members} nodes leaves {rest}");
        let help = format!("raise `cluster.nodes` to {}, or lower `at_least` of `retire`", replication + retired);
        reader.note(Mistake::new(node.place, message).help(help));
    }
    if let Some(Node { value: Value::Map(bounds), .. }) = swarm
        && let Some((key, _)) = bounds.iter().find(|(key, _)| !["faults", "mix"].contains(&key.name.as_str()))
    {
        let message = format!("`swarm` cannot vary `{}` in a campaign that changes the ring", key.name);
        reader.note(Mistake::new(key.place, message).help("keep only `faults` and `mix` under `swarm`"));
    }
}
