//! Parses the gossip settings of a campaign: `cluster.dissemination`, and the `broadcast`,
//! `options` and `membership` workloads.

use hearsay_checkers::GossipBounds;
use hearsay_core::ClusterConfig;
use hearsay_core::dissemination::DisseminationConfig;
use hearsay_workloads::{Level, MembershipSpec, Mix, PublishSpec, RegisterSpec, WorkloadSpec};

use super::workload::ParsedWorkload;
use crate::campaign::keys::cluster::DISSEMINATION_KEYS;
use crate::campaign::keys::workload::{AT_MOST_KEYS, BROADCAST_KEYS, MEMBERSHIP_KEYS, OPTIONS_KEYS};
use crate::diagnostic::Diagnostic;
use hearsay_faults::reading::{Fields, Mistake, Node, Reader};

const OVERDUE_SKIP_MS: u64 = 1_000;
/// The largest cluster for the `membership` workload, whose cost grows with the square of its size.
const MEMBERSHIP_NODES_MAX: usize = 250;

/// Reads `cluster.dissemination`.
pub(super) fn read_dissemination(node: &Node, reader: &mut Reader) -> Option<DisseminationConfig> {
    let fields = reader.section(node, "dissemination", DISSEMINATION_KEYS)?;
    let protocol = fields.word("protocol", reader);
    let membership = fields.word("membership", reader);
    let exchange_interval_ms = fields.number("exchange_interval", reader);
    let probe_interval_ms = fields.number("probe_interval", reader);
    let shuffle_interval_ms = fields.number("shuffle_interval", reader);
    let active_max = fields.number("active_view", reader);

    let mut config =
        DisseminationConfig { protocol: protocol?, membership: membership?, ..DisseminationConfig::default() };
    config.exchange.interval_ms = exchange_interval_ms?;
    config.hyparview.probe_interval_ms = probe_interval_ms?;
    config.hyparview.shuffle_interval_ms = shuffle_interval_ms?;
    config.hyparview.active_max = active_max?;
    config.hyparview.passive_max = config.hyparview.passive_max.max(config.hyparview.active_max);

    if let Err(error) = config.validate() {
        reader.note(Diagnostic::from(error).at(node.place));
        return None;
    }
    Some(config)
}

/// Reads `workload.broadcast` and `workload.options`.
pub(super) fn read_publish_workload(
    name: &str,
    node: &Node,
    cluster: Option<&ClusterConfig>,
    is_subject: bool,
    reader: &mut Reader,
) -> Option<ParsedWorkload> {
    let keys = if name == "options" { OPTIONS_KEYS } else { BROADCAST_KEYS };
    let fields = reader.section(node, name, keys)?;
    let clients = fields.number("clients", reader);
    let rate = fields.number("rate", reader).zip(fields.get("rate").map(|node| node.place));

    let sticky_clients = fields.number_up_to("sticky", clients.map(u64::from), reader);
    let shared_percent = if fields.knows("shared") { fields.number("shared", reader) } else { Some(0) };

    let at_most = match fields.get("at_most") {
        Some(node) if is_subject => {
            let message = "`at_most` cannot be checked, because the nodes of a subject report no counters";
            reader.note(Mistake::new(node.place, message).help("remove `at_most`"));
            None
        }
        Some(node) => read_at_most(node, reader),
        None => Some(GossipBounds::default()),
    };
    let client_timeout_ms = read_client_timeout(&fields, cluster, reader);

    if !is_subject && cluster.is_some_and(|cluster| cluster.dissemination.is_none()) {
        let error = Mistake::new(node.place, format!("the `{name}` workload needs `cluster.dissemination`"));
        reader.note(error.help("add `dissemination: {protocol: plumtree}` to `cluster`"));
        return None;
    }

    let (rate_per_s, rate_place) = rate?;
    let load = single_key_load(Mix { read: 0, write: 1, delete: 0 }, clients?, rate_per_s, client_timeout_ms?);
    let load = RegisterSpec { sticky_clients: sticky_clients?, ..load };
    let spec = PublishSpec { load, shared_percent: shared_percent?, at_most: at_most? };
    let spec = if name == "options" { WorkloadSpec::Options(spec) } else { WorkloadSpec::Broadcast(spec) };
    Some(ParsedWorkload { spec, rate_place })
}

/// Reads `workload.membership`.
pub(super) fn read_membership_workload(
    node: &Node,
    cluster: Option<&ClusterConfig>,
    is_subject: bool,
    reader: &mut Reader,
) -> Option<ParsedWorkload> {
    let fields = reader.section(node, "membership", MEMBERSHIP_KEYS)?;
    let clients = fields.number("clients", reader);
    let rate_place = fields.get("rate").map_or(node.place, |node| node.place);
    let rate_per_s = fields.number("rate", reader);

    let interval_ms = fields.number("interval", reader);
    let detect_within_ms = fields.optional_number("detect_within", reader);
    let client_timeout_ms = read_client_timeout(&fields, cluster, reader);

    if let Some(cluster) = cluster {
        let nodes = cluster.members.len();
        if !(2..=MEMBERSHIP_NODES_MAX).contains(&nodes) {
            let message = format!("the `membership` workload needs 2 to {MEMBERSHIP_NODES_MAX} nodes, not {nodes}");
            reader.note(Mistake::new(node.place, message).help("change `cluster.nodes`"));
        } else if !is_subject && cluster.dissemination.is_none() && !cluster.is_full_mesh(nodes) {
            let message = format!("in a cluster of {nodes} nodes, a node watches only some of its peers");
            let help = "add `dissemination: {}` to `cluster`, so that the nodes gossip about failures";
            reader.note(Mistake::new(node.place, message).help(help));
        }
    }

    let load = single_key_load(Mix { read: 1, write: 0, delete: 0 }, clients?, rate_per_s?, client_timeout_ms?);
    let spec = WorkloadSpec::Membership(MembershipSpec::new(load, interval_ms?, detect_within_ms?));
    Some(ParsedWorkload { spec, rate_place })
}

fn read_client_timeout(fields: &Fields<'_>, cluster: Option<&ClusterConfig>, reader: &mut Reader) -> Option<u64> {
    fields.number_or(
        "client_timeout",
        cluster.map_or(1, |cluster| cluster.request_timeout_ms.saturating_mul(2)),
        reader,
    )
}

/// Returns the timing of a workload that has one key and no consistency levels.
fn single_key_load(mix: Mix, clients: u32, rate_per_s: u32, client_timeout_ms: u64) -> RegisterSpec {
    RegisterSpec {
        clients,
        rate_per_s,
        mix,
        read_level: Level::One,
        write_level: Level::One,
        client_timeout_ms,
        overdue_skip_ms: OVERDUE_SKIP_MS,
        ..RegisterSpec::minimal()
    }
}

/// Reads `at_most`. Each bound is a percentage of the deliveries and may exceed 100%.
fn read_at_most(node: &Node, reader: &mut Reader) -> Option<GossipBounds> {
    let fields = reader.section(node, "at_most", AT_MOST_KEYS)?;
    let mut bounds = GossipBounds::default();
    let mut is_valid = true;
    for (key, target) in [
        ("duplicates", &mut bounds.duplicates_percent),
        ("grafts", &mut bounds.grafts_percent),
        ("control", &mut bounds.control_percent),
        ("evictions", &mut bounds.evictions_percent),
        ("incarnations", &mut bounds.incarnations_percent),
        ("table_entries", &mut bounds.left_percent),
    ] {
        if let Some(node) = fields.get(key) {
            let share = "a percentage of the deliveries, from 0% to 10000%";
            let percent = reader.word(node, key, share, |text| {
                text.strip_suffix('%')?.parse().ok().filter(|percent| *percent <= 10_000)
            });
            is_valid &= percent.map(|percent| *target = Some(percent)).is_some();
        }
    }
    is_valid.then_some(bounds)
}
