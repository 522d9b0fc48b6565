//! Parses the `cluster` section of a campaign for Hearsay's own node.

use hearsay_core::dissemination::MembershipKind;
use hearsay_core::{ClusterConfig, NodeId};
use hearsay_faults::reading::{Fields, Mistake, Node, Reader, show_ms};

use super::gossip::read_dissemination;
use crate::bounds::PROCESSES_MAX;
use crate::campaign::keys::cluster::CLUSTER_KEYS;
use crate::diagnostic::Diagnostic;

/// The sizes at which real nodes crowd one machine, so that each gets fewer peers by default.
const CROWDED_NODES: std::ops::RangeInclusive<u16> = 125..=PROCESSES_MAX;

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

/// Reads `cluster`.
pub(super) fn read_cluster(node: &Node, reader: &mut Reader) -> Option<ClusterConfig> {
    let fields = reader.section(node, "cluster", CLUSTER_KEYS)?;
    let errors_before = reader.mistakes.len();

    let nodes: Option<u16> = fields.number("nodes", reader);
    let replication = read_replication(&fields, nodes, reader);
    let is_crowded = fields.get("vnodes").is_none() && nodes.is_some_and(|nodes| CROWDED_NODES.contains(&nodes));
    let vnodes = fields.number::<u16>("vnodes", reader).map(|vnodes| if is_crowded { vnodes / 2 } else { vnodes });

    let dissemination = match fields.get("dissemination") {
        Some(node) => read_dissemination(node, reader).map(Some),
        None => Some(None),
    };
    let has_partial_views =
        matches!(&dissemination, Some(Some(layer)) if layer.membership == MembershipKind::HyParView);
    let heartbeats = read_heartbeats(&fields, default_heartbeat_ms(nodes.unwrap_or(1), has_partial_views), reader);
    let detection = fields.word("detection", reader);
    let phi_threshold = fields.number("phi_threshold", reader);

    let request_timeout_ms = fields.number("request_timeout", reader);
    let requests_max = fields.number("requests_max", reader);
    let repair_patience_ms = fields.number("repair_timeout", reader);
    let read_repair = fields.word("read_repair", reader);
    let digest_reads = fields.flag("digest_reads", reader);
    let speculative_delay_ms = fields.optional_number("speculative_delay", reader);
    let speculative_percentile = fields.optional_number("speculative_percentile", reader);

    let reconciliation = fields.word("reconciliation", reader);
    let merkle_interval_ms = fields.number("merkle_interval", reader);
    let merkle_depth = fields.number("merkle_depth", reader);
    let merkle_bytes_per_s = fields.number("merkle_bytes_per_s", reader);
    let merkle_fan_out = fields.word::<String>("merkle_fan_out", reader).and_then(|word| word.parse().ok());

    let conflict = fields.word("conflict", reader);
    let exchange_interval_ms = fields.number("exchange_interval", reader);
    let dot_log_max = fields.number("dot_log_max", reader);
    let tombstone_grace_ms = read_tombstone_grace(&fields, request_timeout_ms, reader);

    let sloppy = fields.flag("sloppy", reader);
    let hints = fields.word("hints", reader);
    let hint_window_ms = fields.number("hint_window", reader);
    let hints_bytes_max = fields.number("hints_bytes", reader);
    let hint_replay_per_s = fields.number("hint_replay", reader);

    let (heartbeat_interval_ms, heartbeat_timeout_ms) = heartbeats?;
    let config = ClusterConfig {
        members: (1..=nodes?).map(NodeId).collect(),
        replication: replication?,
        vnodes: vnodes?,
        read_repair: read_repair?,
        request_timeout_ms: request_timeout_ms?,
        repair_patience_ms: repair_patience_ms?,
        requests_max: requests_max?,
        heartbeat_interval_ms,
        heartbeat_timeout_ms,
        merkle_interval_ms: merkle_interval_ms?,
        merkle_depth: merkle_depth?,
        tombstone_grace_ms: tombstone_grace_ms?,
        conflict: conflict?,
        merkle_fan_out: merkle_fan_out?,
        merkle_bytes_per_s: merkle_bytes_per_s?,
        exchange_interval_ms: exchange_interval_ms?,
        dot_log_max: dot_log_max?,
        hints: hints?,
        sloppy: sloppy?,
        hint_window_ms: hint_window_ms?,
        hints_bytes_max: hints_bytes_max?,
        hint_replay_per_s: hint_replay_per_s?,
        speculative_delay_ms: speculative_delay_ms?,
        speculative_percentile: speculative_percentile?,
        detection: detection?,
        phi_threshold: phi_threshold?,
        digest_reads: digest_reads?,
        reconciliation: reconciliation?,
        dissemination: dissemination?,
    };

    // The checks above give precise positions, but the node's own validation is authoritative.
    // Errors in other sections of the file do not suppress it.
    if let Err(error) = config.validate()
        && reader.mistakes.len() == errors_before
    {
        reader.note(Diagnostic::from(error).at(node.place));
    }
    Some(config)
}

fn read_replication(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<u8> {
    let available = nodes.and_then(|nodes| u8::try_from(nodes).ok()).unwrap_or(u8::MAX);
    let replication = fields.number_or("replication", ClusterConfig::default().replication.min(available), reader);
    if let (Some(nodes), Some(replication), Some(node)) = (nodes, replication, fields.get("replication"))
        && u16::from(replication) > nodes
    {
        let message = format!("`replication: {replication}` needs {replication} nodes, but the cluster has {nodes}");
        let diagnostic = Mistake::new(node.place, message).allowed(format!("an integer from 1 to {nodes}"));
        reader.note(diagnostic.help(format!("raise `cluster.nodes` to {replication}, or lower `replication`")));
    }
    replication
}

/// Reads the heartbeat interval and timeout, in milliseconds.
fn read_heartbeats(fields: &Fields<'_>, interval_default_ms: u64, reader: &mut Reader) -> Option<(u64, u64)> {
    let timeout_default_ms = ClusterConfig::default().heartbeat_timeout_ms.max(3 * interval_default_ms);
    let interval_ms = fields.number_or("heartbeat_interval", interval_default_ms, reader);
    let timeout_ms = fields.number_or("heartbeat_timeout", timeout_default_ms, reader);
    let (interval_ms, timeout_ms) = (interval_ms?, timeout_ms?);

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
    Some((interval_ms, timeout_ms))
}

fn read_tombstone_grace(fields: &Fields<'_>, request_timeout_ms: Option<u64>, reader: &mut Reader) -> Option<u64> {
    let grace_ms = fields.number("tombstone_grace", reader)?;
    if let Some(request_ms) = request_timeout_ms.filter(|request_ms| grace_ms < *request_ms) {
        let place = fields.get("tombstone_grace").map_or(fields.place, |node| node.place);
        let message = format!(
            "`tombstone_grace` ({}) is less than `request_timeout` ({}), so a delete could expire before it is written",
            show_ms(grace_ms),
            show_ms(request_ms)
        );
        reader.note(Mistake::new(place, message).help("raise `tombstone_grace`; its default is 10d"));
    }
    Some(grace_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_campaign_has_the_defaults_of_the_node() {
        let node = Node::parse("{nodes: 3, dissemination: {}}").unwrap();
        let (members, dissemination) = ((1..=3).map(NodeId).collect(), Some(Default::default()));
        let expected = ClusterConfig { members, dissemination, ..ClusterConfig::default() };
        assert_eq!(read_cluster(&node, &mut Reader::default()), Some(expected));
    }
}
