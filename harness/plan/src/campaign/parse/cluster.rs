//! Parses the `cluster` section of a campaign for Hearsay's own node.

use hearsay_core::dissemination::{DisseminationConfig, MembershipKind};
use hearsay_core::{ClusterConfig, Detection, NodeId, SETTINGS, SettingValues};
use hearsay_faults::reading::{Fields, Mistake, Node, Reader, show_ms};
use hearsay_workloads::WorkloadSpec;

use super::gossip::read_dissemination;
use crate::bounds::PROCESSES_MAX;
use crate::campaign::keys::cluster::CLUSTER_KEYS;
use crate::campaign::types::Campaign;
use crate::diagnostic::Diagnostic;

/// The sizes at which real nodes crowd one machine, so that each gets fewer peers by default.
const CROWDED_NODES: std::ops::RangeInclusive<u16> = 125..=PROCESSES_MAX;
/// The sizes at which heartbeats between all pairs of nodes would use much of one machine.
const SWIM_NODES: std::ops::RangeInclusive<u16> = 20..=50;

/// Returns the default heartbeat interval for a cluster of this size. In a large cluster on one machine,
/// each node has dozens of peers, and their heartbeats alone would saturate the machine.
fn default_heartbeat_ms(nodes: u16, has_partial_views: bool) -> u64 {
    let base_ms = ClusterConfig::default().heartbeat_interval_ms;
    match has_partial_views {
        // These nodes stretch the interval themselves, which suffices for all but the largest real clusters.
        true if CROWDED_NODES.contains(&nodes) => base_ms * 3,
        true => base_ms,
        false => base_ms * u64::from(nodes.min(PROCESSES_MAX) / 25).max(1),
    }
}

/// Returns the defaults of a campaign, some of which depend on the size of the cluster.
pub(crate) fn default_config(nodes: u16, dissemination: Option<DisseminationConfig>) -> ClusterConfig {
    let base = ClusterConfig::default();
    let has_partial_views = dissemination.as_ref().is_some_and(|layer| layer.membership == MembershipKind::HyParView);
    let heartbeat_interval_ms = default_heartbeat_ms(nodes, has_partial_views);
    ClusterConfig {
        members: (1..=nodes).map(NodeId).collect(),
        replication: base.replication.min(nodes.try_into().unwrap_or(u8::MAX)),
        vnodes: if CROWDED_NODES.contains(&nodes) { base.vnodes / 2 } else { base.vnodes },
        heartbeat_interval_ms,
        heartbeat_timeout_ms: base.heartbeat_timeout_ms.max(3 * heartbeat_interval_ms),
        dissemination,
        ..base
    }
}

/// Selects SWIM for a medium cluster whose `cluster` section has no `detection`.
///
/// HyParView already limits the heartbeats. Sloppy quorums and the `membership` workload depend on the
/// time until every node notices a failure, which is shorter with heartbeats.
pub(super) fn default_to_swim(campaign: &mut Campaign, section: Option<&Node>) {
    let (fewest, most) = campaign.swarm.nodes.unwrap_or((campaign.nodes(), campaign.nodes()));
    let is_medium = [fewest, campaign.nodes(), most].iter().all(|nodes| SWIM_NODES.contains(nodes));
    let needs_heartbeats = campaign.cluster.sloppy
        || campaign.swarm.sloppy.contains(&true)
        || matches!(campaign.workload, WorkloadSpec::Membership(_));
    if campaign.subject.is_some() || !is_medium || needs_heartbeats || !campaign.cluster.is_full_mesh(most.into()) {
        return;
    }

    // `read_cluster` has already reported the errors of this section.
    let fields = section.and_then(|node| Reader::default().section(node, "cluster", CLUSTER_KEYS));
    if fields.is_some_and(|fields| fields.get("detection").is_none()) {
        campaign.cluster.detection = Detection::Swim;
        campaign.is_swim_by_default = true;
    }
}

/// Reads `cluster`.
pub(super) fn read_cluster(node: &Node, reader: &mut Reader) -> Option<ClusterConfig> {
    let fields = reader.section(node, "cluster", CLUSTER_KEYS)?;
    let errors_before = reader.mistakes.len();

    let nodes: Option<u16> = fields.number("nodes", reader);
    let dissemination = fields.get("dissemination").map(|node| read_dissemination(node, reader));
    let has_valid_gossip = dissemination != Some(None);
    let mut config = default_config(nodes.unwrap_or(1), dissemination.flatten());

    let mut invalid = Vec::new();
    for setting in SETTINGS.iter().filter(|setting| fields.get(setting.campaign_key).is_some()) {
        let key = setting.campaign_key;
        let text = match setting.values {
            SettingValues::Members | SettingValues::Dissemination => continue,
            SettingValues::Boolean => fields.flag(key, reader).map(|flag| flag.to_string()),
            SettingValues::Word(_) => fields.word(key, reader),
            SettingValues::Integer(..) | SettingValues::Milliseconds(..) => {
                fields.number::<u64>(key, reader).map(|number| number.to_string())
            }
        };
        match text {
            Some(text) => setting.set(&mut config, &text).expect("the key allows only values of the setting's type"),
            None => invalid.push(key),
        }
    }

    let are_valid = |keys: [&str; 2]| !keys.iter().any(|key| invalid.contains(key));
    if let Some(nodes) = nodes {
        check_replication(&fields, nodes, config.replication, reader);
    }
    if are_valid(["heartbeat_interval", "heartbeat_timeout"]) {
        check_heartbeats(&fields, &config, reader);
    }
    if are_valid(["tombstone_grace", "request_timeout"]) {
        check_tombstone_grace(&fields, &config, reader);
    }
    if let Some(node) = fields.get("broadcast_retention_kib")
        && fields.get("dissemination").is_none()
    {
        let error = Mistake::new(node.place, "`broadcast_retention_kib` has no effect without `dissemination`");
        reader.note(error.help("add `dissemination: {}`, or remove `broadcast_retention_kib`"));
    }
    if nodes.is_none() || !has_valid_gossip || !invalid.is_empty() {
        return None;
    }

    // The checks above give precise positions, but the node's own validation is authoritative.
    // Errors in other sections of the file do not suppress it.
    if let Err(error) = config.validate()
        && reader.mistakes.len() == errors_before
    {
        reader.note(Diagnostic::from(error).at(node.place));
    }
    Some(config)
}

fn check_replication(fields: &Fields<'_>, nodes: u16, replication: u8, reader: &mut Reader) {
    if let Some(node) = fields.get("replication")
        && u16::from(replication) > nodes
    {
        let message = format!("`replication: {replication}` needs {replication} nodes, but the cluster has {nodes}");
        let diagnostic = Mistake::new(node.place, message).allowed(format!("an integer from 1 to {nodes}"));
        reader.note(diagnostic.help(format!("raise `cluster.nodes` to {replication}, or lower `replication`")));
    }
}

fn check_heartbeats(fields: &Fields<'_>, config: &ClusterConfig, reader: &mut Reader) {
    let interval_ms = config.heartbeat_interval_ms;
    let timeout_ms = config.heartbeat_timeout_ms;
    if timeout_ms < 2 * interval_ms {
        let place =
            fields.get("heartbeat_timeout").or(fields.get("heartbeat_interval")).map_or(fields.place, |n| n.place);
        let message = format!(
            "`heartbeat_timeout` ({}) is less than twice `heartbeat_interval` ({}), so one late heartbeat would mark a \
             peer down",
            show_ms(timeout_ms),
            show_ms(interval_ms)
        );
        let help = format!("set `heartbeat_timeout` to at least {}", show_ms(2 * interval_ms));
        reader.note(Mistake::new(place, message).help(help));
    }
}

fn check_tombstone_grace(fields: &Fields<'_>, config: &ClusterConfig, reader: &mut Reader) {
    let grace_ms = config.tombstone_grace_ms;
    let request_ms = config.request_timeout_ms;
    if grace_ms < request_ms {
        let place = fields.get("tombstone_grace").map_or(fields.place, |node| node.place);
        let message = format!(
            "`tombstone_grace` ({}) is less than `request_timeout` ({}), so a delete could expire before it is written",
            show_ms(grace_ms),
            show_ms(request_ms)
        );
        reader.note(Mistake::new(place, message).help("raise `tombstone_grace`; its default is 10d"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_campaign_has_the_defaults_of_the_node() {
        let node = Node::parse("{nodes: 3, dissemination: {}}").unwrap();
        let members = (1..=3).map(NodeId).collect();
        let dissemination = Some(Default::default());
        let expected = ClusterConfig { members, dissemination, ..ClusterConfig::default() };
        assert_eq!(read_cluster(&node, &mut Reader::default()), Some(expected));
    }
}
