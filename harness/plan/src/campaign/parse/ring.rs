//! Changes of the ring in a campaign file: whether there are enough spare nodes for them, and enough members left behind them.

use hearsay_core::ClusterConfig;

use super::types::FaultSchedule;
use hearsay_faults::Variant;
use hearsay_faults::reading::{Mistake, Node, Reader, Value};

/// Most nodes that wait to become members.
pub(super) const SPARES_MAX: u64 = 16;

fn count(schedule: &FaultSchedule, is_counted: impl Fn(&Variant) -> bool) -> u64 {
    let kinds = schedule.kinds.iter().filter(|kind| kind.variants.iter().any(&is_counted));
    kinds.map(|kind| u64::from(kind.at_least)).sum()
}

/// Whether there is a spare node for each join and each replacement.
pub(super) fn check_spares(schedule: &FaultSchedule, node: &Node, reader: &mut Reader) {
    let needed = count(schedule, |variant| matches!(variant, Variant::Join | Variant::Replace));
    if needed > u64::from(schedule.spares) {
        let what =
            format!("the `join` and `replace` faults need {needed} spare nodes, but `spares` is {}", schedule.spares);
        reader.note(Mistake::new(node.place, what).mend(format!("set `spares: {needed}` under `faults`")));
    }
}

/// Whether the ring may change so in this cluster.
pub(super) fn check_ring(
    schedule: &FaultSchedule,
    config: &ClusterConfig,
    swarm: Option<&Node>,
    node: &Node,
    reader: &mut Reader,
) {
    let changes = count(schedule, |variant| matches!(variant, Variant::Join | Variant::Retire | Variant::Replace));
    if changes == 0 && schedule.spares == 0 {
        return;
    }
    let retired = count(schedule, |variant| matches!(variant, Variant::Retire));
    let (members, replication) = (config.members.len() as u64, u64::from(config.replication));
    if members < replication + retired {
        let what =
            format!("retiring {retired} of {members} nodes leaves too few for {replication} replicas of each key");
        let mend = format!("raise `cluster.nodes` to {}, or lower `at_least` of `retire`", replication + retired);
        reader.note(Mistake::new(node.place, what).mend(mend));
    }
    if let Some(Node { value: Value::Map(bounds), .. }) = swarm
        && let Some((key, _)) = bounds.iter().find(|(key, _)| !["faults", "mix"].contains(&key.name.as_str()))
    {
        let what = format!("`swarm` cannot vary `{}` in a campaign that changes the ring", key.name);
        reader.note(Mistake::new(key.place, what).mend("keep only `faults` and `mix` under `swarm`"));
    }
}
