//! Parses the `swarm` section of a campaign. Every cluster and workload within its bounds must be
//! valid and must guarantee the models that the campaign expects to hold.

use std::collections::BTreeMap;

use hearsay_core::{ClusterConfig, ReadRepair};
use hearsay_workloads::{Expectation, LEVELS_ALLOWED, Level, OPERATIONS_MAX, WRITE_LEVELS_ALLOWED, WorkloadSpec};
use serde::de::DeserializeOwned;

use super::faults::read_faults;
use crate::Zones;
use crate::campaign::keys::SWARM_KEYS;
use crate::campaign::keys::cluster::YEAR_MS;
use crate::campaign::types::{Phases, Swarm};
use crate::subject::Subject;
use crate::targets::Cluster;
use hearsay_faults::kind::read_variants;
use hearsay_faults::reading::{Fields, Mistake, Node, Place, Reader};

/// The checkers that hold only with blocking read repair.
const NEEDS_BLOCKING: [&str; 2] = ["monotonic-quorum-reads", "linearizable"];
/// The keys that change the cluster's guarantees. They cannot vary if the campaign has explicit
/// expectations, which were written for one configuration.
const KEYS_AFFECTING_GUARANTEES: [&str; 5] = ["read_level", "write_level", "hints", "sloppy", "tombstone_grace"];

/// The other sections of the campaign, against which `swarm` is validated.
pub(super) struct SwarmContext<'a> {
    pub(super) cluster: &'a ClusterConfig,
    pub(super) subject: Option<&'a Subject>,
    pub(super) zones: &'a Zones,
    pub(super) workload: &'a WorkloadSpec,
    pub(super) phases: &'a Phases,
    /// The position of the fault phase's length in the file.
    pub(super) place: Place,
    pub(super) expect: &'a BTreeMap<String, Expectation>,
    /// Whether the expectations are derived from each sampled configuration.
    pub(super) by_promise: bool,
}

/// Reads `swarm`.
pub(super) fn read_swarm(
    node: &Node,
    context: &SwarmContext<'_>,
    faults: Option<&Node>,
    reader: &mut Reader,
) -> Option<Swarm> {
    let errors_before = reader.mistakes.len();
    let fields = reader.section(node, "swarm", SWARM_KEYS)?;
    let swarm = Swarm {
        nodes: fields.range("nodes", reader),
        replication: fields.range("replication", reader),
        vnodes: fields.range("vnodes", reader),
        read_repair: read_repairs(&fields, context, reader).unwrap_or_default(),
        merkle_interval: fields.span("merkle_interval", reader),
        keys: fields.range("keys", reader),
        clients: fields.range("clients", reader),
        rate_per_s: fields.range("rate", reader),
        key_life: fields.span("key_life", reader),
        keeps_mix: read_is_fixed(&fields, "mix", reader).unwrap_or_default(),
        keeps_faults: read_is_fixed(&fields, "faults", reader).unwrap_or_default(),
        read_levels: read_levels(&fields, "read_level", reader),
        write_levels: read_levels(&fields, "write_level", reader),
        hints: read_words(&fields, "hints", reader),
        sloppy: read_list(&fields, "sloppy", "true, false", reader, |node, reader| reader.flag(node, "sloppy")),
        value_bytes: fields.range("value_bytes", reader),
        tombstone_grace: fields
            .get("tombstone_grace")
            .and_then(|node| reader.span(node, "tombstone_grace", context.cluster.request_timeout_ms..=YEAR_MS)),
        merkle_depth: fields.range("merkle_depth", reader),
        requests_max: fields.range("requests_max", reader),
        hints_bytes: fields.range("hints_bytes", reader),
        reconciliation: read_words(&fields, "reconciliation", reader),
    };

    if !context.by_promise {
        for node in KEYS_AFFECTING_GUARANTEES.iter().filter_map(|key| fields.get(key)) {
            let mistake = Mistake::new(
                node.place,
                "varying this setting changes the cluster's guarantees, but `expect` is fixed",
            );
            reader.note(
                mistake.help(
                    "remove `expect`, so that each run is checked against the guarantees of its own configuration",
                ),
            );
        }
    }
    if reader.mistakes.len() > errors_before {
        return None;
    }

    check_sizes(&fields, &swarm, context, reader);
    check_rate(&fields, &swarm, context, reader);
    if reader.mistakes.len() > errors_before {
        return None;
    }

    if let Some((lower, upper)) = swarm.nodes
        && context.zones.is_empty()
        && let Some(faults) = faults
    {
        // Every fault of the campaign must be possible in both the smallest and the largest
        // cluster.
        for nodes in [lower, upper] {
            let error_count = reader.mistakes.len();
            read_faults(
                faults,
                &Cluster::new(nodes, context.subject, context.zones),
                Some((context.phases.faults_ms, context.place)),
                reader,
            );
            for mistake in &mut reader.mistakes[error_count..] {
                mistake.what = format!("with {nodes} nodes, which `swarm.nodes` allows: {}", mistake.what);
                mistake.mend =
                    mistake.mend.take().map(|help| help.replace("`cluster.nodes`", "the minimum of `swarm.nodes`"));
            }
            if reader.mistakes.len() > error_count {
                break;
            }
        }
    }
    (reader.mistakes.len() == errors_before).then_some(swarm)
}

/// Reads a list without duplicates. Returns an empty list if the key is omitted.
fn read_list<T: PartialEq>(
    fields: &Fields<'_>,
    key: &'static str,
    allowed: &str,
    reader: &mut Reader,
    read: impl Fn(&Node, &mut Reader) -> Option<T>,
) -> Vec<T> {
    let Some(node) = fields.get(key) else { return Vec::new() };
    let items = reader.one_or_more(node, key, allowed).unwrap_or_default();
    read_variants(items, reader, read).unwrap_or_default()
}

fn read_words<T: DeserializeOwned + PartialEq>(fields: &Fields<'_>, key: &'static str, reader: &mut Reader) -> Vec<T> {
    read_list(fields, key, &fields.words(key).join(", "), reader, |node, reader| fields.word_in(node, key, reader))
}

fn read_levels(fields: &Fields<'_>, key: &'static str, reader: &mut Reader) -> Vec<Level> {
    let is_write = key == "write_level";
    let allowed = if is_write { WRITE_LEVELS_ALLOWED } else { LEVELS_ALLOWED };
    let fits = |level: &Level| is_write || *level != Level::Any;
    read_list(fields, key, allowed, reader, |node, reader| {
        reader.word(node, key, allowed, |word| word.parse().ok().filter(fits))
    })
}

fn read_is_fixed(fields: &Fields<'_>, key: &str, reader: &mut Reader) -> Option<bool> {
    reader.word(fields.get(key)?, key, "random, fixed", |word| match word {
        "random" | "drawn" => Some(false),
        "fixed" | "as-given" => Some(true),
        _ => None,
    })
}

fn read_repairs(fields: &Fields<'_>, context: &SwarmContext<'_>, reader: &mut Reader) -> Option<Vec<ReadRepair>> {
    let items =
        reader.one_or_more(fields.get("read_repair")?, "read_repair", &fields.words("read_repair").join(", "))?;
    let is_fixed = |checker: &&str| !context.by_promise && context.expect.get(*checker) == Some(&Expectation::Holds);
    let needs = NEEDS_BLOCKING.into_iter().find(is_fixed);
    read_variants(items, reader, |item, reader| {
        let repair = fields.word_in(item, "read_repair", reader)?;
        if let Some(checker) = needs
            && repair != ReadRepair::Blocking
        {
            let message = format!("`{checker}` is expected to hold, but only blocking read repair guarantees it");
            let mistake = Mistake::new(item.place, message).allowed("blocking");
            reader.note(mistake.help(format!("remove this value, or expect `{checker}: any`")));
            return None;
        }
        Some(repair)
    })
}

/// Checks that there are enough nodes for the replicas and enough replicas for the levels.
fn check_sizes(fields: &Fields<'_>, swarm: &Swarm, context: &SwarmContext<'_>, reader: &mut Reader) {
    // The audit of the campaign refuses the sizes that zones determine.
    if !context.zones.factors().is_empty() {
        return;
    }
    let members = u16::try_from(context.cluster.members.len()).expect("the cluster size was validated");
    let (nodes_min, _) = swarm.nodes.unwrap_or((members, members));
    let configured = context.cluster.replication;
    let (lower, upper) = swarm.replication.unwrap_or((configured, configured));
    if u16::from(lower) > nodes_min {
        let place = fields.get("nodes").or(fields.get("replication")).map_or(fields.place, |node| node.place);
        let message = format!("{nodes_min} nodes cannot hold {lower} replicas of each key");
        reader.note(
            Mistake::new(place, message)
                .help(format!("raise the minimum of `swarm.nodes` to {lower}, or lower `swarm.replication`")),
        );
        return;
    }

    let Some(node) = fields.get("replication") else { return };
    // Only levels that fit the replication factor are sampled, so the lowest level must always fit.
    let lowest = |levels: &[Level], configured: Level| {
        levels.iter().copied().min_by_key(|level| (level.counts_zones(), level.replicas(lower))).unwrap_or(configured)
    };
    let read = lowest(&swarm.read_levels, context.workload.read_level());
    let write = lowest(&swarm.write_levels, context.workload.write_level());

    // The zones, and not `swarm.replication`, decide whether a level of zones can be met.
    let overlap = |replication: u8| {
        let needed = read.replicas(replication).zip(write.replicas(replication));
        needed.is_some_and(|(read, write)| u16::from(read) + u16::from(write) > u16::from(replication))
    };
    for replication in lower..=upper {
        if read.exceeds(replication).or(write.exceeds(replication)).is_some() {
            let message = format!("read level {read} or write level {write} needs more than {replication} replicas");
            reader.note(
                Mistake::new(node.place, message)
                    .help("raise the minimum of `swarm.replication`, or use the level `quorum`"),
            );
            return;
        }

        if !context.by_promise && overlap(configured) && !overlap(replication) {
            let message = format!(
                "reads at {read} can miss writes at {write} with {replication} replicas, \
                 but not with the {configured} replicas that \
                 `expect` assumes"
            );
            reader
                .note(Mistake::new(node.place, message).help("use the level `quorum`, or narrow `swarm.replication`"));
            return;
        }
    }
}

fn check_rate(fields: &Fields<'_>, swarm: &Swarm, context: &SwarmContext<'_>, reader: &mut Reader) {
    let (Some(node), Some((_, upper))) = (fields.get("rate"), swarm.rate_per_s) else { return };
    let operations = context.phases.load_ms().saturating_mul(u64::from(upper)) / 1000;
    if operations > OPERATIONS_MAX {
        let mistake =
            Mistake::new(node.place, format!("a run at the maximum rate has too many operations: {operations}"));
        reader.note(
            mistake
                .allowed(format!("up to {OPERATIONS_MAX} operations per run"))
                .help("lower the maximum of `swarm.rate`"),
        );
    } else if let Some(message) = crate::argument_size::excess(context.workload, operations) {
        reader.note(Mistake::new(node.place, message).help("lower the maximum of `swarm.rate`"));
    }
}
