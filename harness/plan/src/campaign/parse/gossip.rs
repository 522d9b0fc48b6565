//! Parses the gossip settings of a campaign: `cluster.dissemination`, and the `broadcast`,
//! `options` and `membership` workloads.

use hearsay_checkers::GossipBounds;
use hearsay_core::ClusterConfig;
use hearsay_core::dissemination::{BroadcastKind, DisseminationConfig, MembershipKind};
use hearsay_workloads::{KeyChoice, Level, MembershipSpec, Mix, PublishSpec, RegisterSpec, WorkloadSpec};

use super::with_help;
use super::workload::ParsedWorkload;
use crate::campaign::keys::cluster::DISSEMINATION_KEYS;
use crate::campaign::keys::workload::{AT_MOST_KEYS, BROADCAST_KEYS, MEMBERSHIP_KEYS, OPTIONS_KEYS};
use hearsay_faults::reading::{DURATION_MAX_MS, Fields, Mistake, Node, Reader};

const OVERDUE_SKIP_DEFAULT_MS: u64 = 1_000;
const POLL_INTERVAL_DEFAULT_MS: u64 = 200;
const MEMBERSHIP_RATE_DEFAULT: u32 = 5;
/// The largest cluster for the `membership` workload, whose cost grows with the square of its size.
const MEMBERSHIP_NODES_MAX: usize = 250;

/// Reads `cluster.dissemination`.
pub(super) fn read_dissemination(node: &Node, reader: &mut Reader) -> Option<DisseminationConfig> {
    let fields = reader.section(node, "dissemination", DISSEMINATION_KEYS)?;
    let mut config = DisseminationConfig::default();
    let mut is_valid = true;

    if let Some(node) = fields.get("protocol") {
        let protocol = reader.word(node, "protocol", "direct, periodic, rumor, tree, plumtree", |word| match word {
            "direct" => Some(BroadcastKind::Direct),
            "periodic" => Some(BroadcastKind::Periodic),
            "rumor" => Some(BroadcastKind::Rumor),
            "tree" => Some(BroadcastKind::Tree),
            "plumtree" => Some(BroadcastKind::Plumtree),
            _ => None,
        });
        is_valid &= protocol.map(|protocol| config.protocol = protocol).is_some();
    }

    if let Some(node) = fields.get("membership") {
        let membership = reader.word(node, "membership", "full, hyparview", |word| match word {
            "full" => Some(MembershipKind::Full),
            "hyparview" => Some(MembershipKind::HyParView),
            _ => None,
        });
        is_valid &= membership.map(|membership| config.membership = membership).is_some();
    }

    for (key, min_ms, target) in [
        ("exchange_interval", 0, &mut config.exchange.interval_ms),
        ("probe_interval", 1, &mut config.hyparview.probe_interval_ms),
        ("shuffle_interval", 1, &mut config.hyparview.shuffle_interval_ms),
    ] {
        if let Some(node) = fields.get(key) {
            let duration = reader.duration_ms(node, key, min_ms..=DURATION_MAX_MS);
            is_valid &= duration.map(|duration| *target = duration).is_some();
        }
    }

    if let Some(node) = fields.get("active_view") {
        let size = reader.number(node, "active_view", 1..=64);
        is_valid &= size.map(|size: usize| config.hyparview.active_max = size).is_some();
        config.hyparview.passive_max = config.hyparview.passive_max.max(config.hyparview.active_max);
    }

    if let Err(error) = config.validate() {
        reader.note(with_help(node.place, &format!("invalid cluster settings: {error}")));
        return None;
    }
    is_valid.then_some(config)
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
    let clients = fields.need("clients", reader).and_then(|node| reader.number(node, "clients", 1..=10_000));
    let rate = fields.need("rate", reader).and_then(|node| {
        let rate_per_s = reader.number(node, "rate", 1..=1_000_000)?;
        Some((rate_per_s, node.place))
    });

    let sticky_clients = match fields.get("sticky") {
        Some(node) => reader.number(node, "sticky", 0..=clients.map_or(10_000, u64::from)),
        None => Some(0),
    };
    let shared_percent = match fields.knows("shared").then(|| fields.get("shared")).flatten() {
        Some(node) => reader.number(node, "shared", 0..=99),
        None => Some(0),
    };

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
    let clients = fields.get("clients").map_or(Some(1), |node| reader.number(node, "clients", 1..=10_000));
    let rate_place = fields.get("rate").map_or(node.place, |node| node.place);
    let rate_per_s =
        fields.get("rate").map_or(Some(MEMBERSHIP_RATE_DEFAULT), |node| reader.number(node, "rate", 1..=1_000_000));

    let interval_ms = match fields.get("interval") {
        Some(node) => reader.duration_ms(node, "interval", 10..=60_000),
        None => Some(POLL_INTERVAL_DEFAULT_MS),
    };
    let detect_within_ms = match fields.get("detect_within") {
        Some(node) => reader.duration_ms(node, "detect_within", 1..=DURATION_MAX_MS).map(Some),
        None => Some(None),
    };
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
    match fields.get("client_timeout") {
        Some(node) => reader.duration_ms(node, "client_timeout", 1..=DURATION_MAX_MS),
        None => Some(cluster.map_or(1, |cluster| cluster.request_timeout_ms.saturating_mul(2))),
    }
}

/// Returns the timing of a workload that has one key and no consistency levels.
fn single_key_load(mix: Mix, clients: u32, rate_per_s: u32, client_timeout_ms: u64) -> RegisterSpec {
    RegisterSpec {
        keys: 1,
        clients,
        rate_per_s,
        mix,
        read_level: Level::One,
        write_level: Level::One,
        sticky_clients: 0,
        key_choice: KeyChoice::Uniform,
        key_life_ms: 0,
        hot: None,
        value_bytes: 0,
        read_primaries: None,
        write_primaries: None,
        success_in_faults_percent: None,
        client_timeout_ms,
        overdue_skip_ms: OVERDUE_SKIP_DEFAULT_MS,
        settings: Default::default(),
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
