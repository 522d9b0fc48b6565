//! The bounds of a swarm: every cluster and workload that can be drawn within them has to work, and to promise what the
//! campaign expects.

use std::collections::BTreeMap;

use hearsay_core::{ClusterConfig, Hints, ReadRepair, Value};
use hearsay_workloads::{Expectation, LEVELS_ALLOWED, Level, OPERATIONS_MAX, WRITE_LEVELS_ALLOWED, WorkloadSpec};

use super::keys::SWARM_KEYS;
use super::keys::cluster::YEAR_MS;
use super::parse_faults::read_faults;
use super::types::{Phases, Swarm};
use crate::bounds::NODES_MAX;
use hearsay_faults::kind::read_variants;
use hearsay_faults::reading::{DURATION_MAX_MS, Fields, Mistake, Node, Place, Reader};

/// Checkers that only blocking read repair keeps from being broken.
const NEEDS_BLOCKING: [&str; 2] = ["monotonic-quorum-reads", "linearizable"];
const READ_REPAIRS: &str = "blocking, async, none";
/// Keys that change what is promised: expectations that a campaign names itself would be of another cluster.
const NEEDS_PROMISE: [&str; 5] = ["read_level", "write_level", "hints", "sloppy", "tombstone_grace"];

/// The rest of the campaign.
pub(super) struct Around<'a> {
    pub(super) cluster: &'a ClusterConfig,
    pub(super) workload: &'a WorkloadSpec,
    pub(super) phases: &'a Phases,
    /// Where the phase of the faults is given.
    pub(super) place: Place,
    pub(super) expect: &'a BTreeMap<String, Expectation>,
    /// What is expected follows from what is drawn.
    pub(super) by_promise: bool,
}

/// Reads `swarm`.
pub(super) fn read_swarm(
    node: &Node,
    around: &Around<'_>,
    faults: Option<&Node>,
    reader: &mut Reader,
) -> Option<Swarm> {
    let noted_before = reader.mistakes.len();
    let fields = reader.section(node, "swarm", SWARM_KEYS)?;
    let swarm = Swarm {
        nodes: range(&fields, "nodes", NODES_MAX.into(), reader),
        replication: range(&fields, "replication", ClusterConfig::REPLICATION_MAX.into(), reader),
        vnodes: range(&fields, "vnodes", ClusterConfig::VNODES_MAX.into(), reader),
        read_repair: fields.get("read_repair").and_then(|node| read_repairs(node, around, reader)).unwrap_or_default(),
        merkle_interval: fields
            .get("merkle_interval")
            .and_then(|node| reader.span(node, "merkle_interval", 10..=DURATION_MAX_MS)),
        keys: range(&fields, "keys", 1_000_000, reader),
        clients: range(&fields, "clients", 10_000, reader),
        rate_per_s: range(&fields, "rate", 1_000_000, reader),
        key_life: fields.get("key_life").and_then(|node| reader.span(node, "key_life", 100..=DURATION_MAX_MS)),
        keeps_mix: is_as_given(&fields, "mix", reader).unwrap_or_default(),
        keeps_faults: is_as_given(&fields, "faults", reader).unwrap_or_default(),
        read_levels: levels(&fields, "read_level", reader),
        write_levels: levels(&fields, "write_level", reader),
        hints: list(&fields, "hints", "none, coordinator", reader, |node, reader| {
            reader.word(node, "hints", "none, coordinator", |word| match word {
                "none" => Some(Hints::None),
                "coordinator" => Some(Hints::Coordinator),
                _ => None,
            })
        }),
        sloppy: list(&fields, "sloppy", "true, false", reader, |node, reader| reader.flag(node, "sloppy")),
        value_bytes: range(&fields, "value_bytes", Value::LENGTH_MAX as u64, reader),
        tombstone_grace: fields
            .get("tombstone_grace")
            .and_then(|node| reader.span(node, "tombstone_grace", around.cluster.request_timeout_ms..=YEAR_MS)),
        merkle_depth: fields
            .get("merkle_depth")
            .and_then(|node| reader.range(node, "merkle_depth", 0..=ClusterConfig::MERKLE_DEPTH_MAX.into())),
        requests_max: range(&fields, "requests_max", 1_000_000, reader),
        hints_bytes: range(&fields, "hints_bytes", ClusterConfig::HINTS_BYTES_MAX, reader),
    };
    for node in NEEDS_PROMISE.iter().filter_map(|key| fields.get(key)).filter(|_| !around.by_promise) {
        let mistake =
            Mistake::new(node.place, "varying this setting changes the cluster's guarantees, but `expect` is fixed");
        reader.note(
            mistake
                .mend("remove `expect`, so that each run is checked against the guarantees of its own configuration"),
        );
    }
    if reader.mistakes.len() > noted_before {
        return None;
    }
    check_sizes(&fields, &swarm, around, reader);
    check_rate(&fields, &swarm, around, reader);
    if reader.mistakes.len() > noted_before {
        return None;
    }
    if let (Some((least, most)), Some(faults)) = (swarm.nodes, faults) {
        // Every fault of the campaign has to exist in the smallest cluster, and in the largest.
        for nodes in [least, most] {
            let noted = reader.mistakes.len();
            read_faults(faults, Some(nodes), Some((around.phases.faults_ms, around.place)), reader);
            for mistake in &mut reader.mistakes[noted..] {
                mistake.what = format!("with {nodes} nodes, which `swarm.nodes` allows: {}", mistake.what);
                mistake.mend =
                    mistake.mend.take().map(|mend| mend.replace("`cluster.nodes`", "the minimum of `swarm.nodes`"));
            }
            if reader.mistakes.len() > noted {
                break;
            }
        }
    }
    (reader.mistakes.len() == noted_before).then_some(swarm)
}

/// A list in which nothing stands twice; empty where it is left out.
fn list<T: PartialEq>(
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

fn levels(fields: &Fields<'_>, key: &'static str, reader: &mut Reader) -> Vec<Level> {
    let is_write = key == "write_level";
    let allowed = if is_write { WRITE_LEVELS_ALLOWED } else { LEVELS_ALLOWED };
    let fits = |level: &Level| is_write || *level != Level::Any;
    list(fields, key, allowed, reader, |node, reader| {
        reader.word(node, key, allowed, |word| word.parse().ok().filter(fits))
    })
}

fn is_as_given(fields: &Fields<'_>, key: &str, reader: &mut Reader) -> Option<bool> {
    reader.word(fields.get(key)?, key, "random, fixed", |word| match word {
        "random" | "drawn" => Some(false),
        "fixed" | "as-given" => Some(true),
        _ => None,
    })
}

fn range<T>(fields: &Fields<'_>, key: &'static str, most: u64, reader: &mut Reader) -> Option<(T, T)>
where
    T: TryFrom<u64> + Copy + PartialOrd,
{
    fields.get(key).and_then(|node| reader.range(node, key, 1..=most))
}

fn read_repairs(node: &Node, around: &Around<'_>, reader: &mut Reader) -> Option<Vec<ReadRepair>> {
    let items = reader.one_or_more(node, "read_repair", READ_REPAIRS)?;
    let is_fixed = |checker: &&str| !around.by_promise && around.expect.get(*checker) == Some(&Expectation::Holds);
    let needs = NEEDS_BLOCKING.into_iter().find(is_fixed);
    read_variants(items, reader, |item, reader| {
        let repair = reader.word(item, "read_repair", READ_REPAIRS, |word| match word {
            "blocking" => Some(ReadRepair::Blocking),
            "async" => Some(ReadRepair::Async),
            "none" => Some(ReadRepair::None),
            _ => None,
        })?;
        if let Some(checker) = needs.filter(|_| repair != ReadRepair::Blocking) {
            let what = format!("`{checker}` is expected to hold, but only blocking read repair guarantees it");
            let mistake = Mistake::new(item.place, what).allowed("blocking");
            reader.note(mistake.mend(format!("remove this value, or expect `{checker}: any`")));
            return None;
        }
        Some(repair)
    })
}

/// Replicas against nodes, and levels against replicas.
fn check_sizes(fields: &Fields<'_>, swarm: &Swarm, around: &Around<'_>, reader: &mut Reader) {
    let members = u16::try_from(around.cluster.members.len()).expect("checked before");
    let (nodes_min, _) = swarm.nodes.unwrap_or((members, members));
    let own = around.cluster.replication;
    let (least, most) = swarm.replication.unwrap_or((own, own));
    if u16::from(least) > nodes_min {
        let place = fields.get("nodes").or(fields.get("replication")).map_or(fields.place, |node| node.place);
        let what = format!("{nodes_min} nodes cannot hold {least} replicas of each key");
        reader.note(
            Mistake::new(place, what)
                .mend(format!("raise the minimum of `swarm.nodes` to {least}, or lower `swarm.replication`")),
        );
        return;
    }
    let Some(node) = fields.get("replication") else { return };
    // Of several levels those are drawn that fit: the lowest has to fit always.
    let lowest =
        |levels: &[Level], own: Level| levels.iter().copied().min_by_key(|level| level.needed(least)).unwrap_or(own);
    let read = lowest(&swarm.read_levels, around.workload.read_level());
    let write = lowest(&swarm.write_levels, around.workload.write_level());
    let needed = |replication: u8| (read.needed(replication), write.needed(replication));
    let overlap = |replication: u8| {
        let (read, write) = needed(replication);
        u16::from(read) + u16::from(write) > u16::from(replication)
    };
    for replication in least..=most {
        let (needed_read, needed_write) = needed(replication);
        if needed_read.max(needed_write) > replication {
            let what = format!("read level {read} or write level {write} needs more than {replication} replicas");
            reader.note(
                Mistake::new(node.place, what)
                    .mend("raise the minimum of `swarm.replication`, or use the level `quorum`"),
            );
            return;
        }
        if !around.by_promise && overlap(own) && !overlap(replication) {
            let what = format!(
                "reads at {read} can miss writes at {write} with {replication} replicas, \
                 but not with the {own} replicas that \
                 `expect` assumes"
            );
            reader.note(Mistake::new(node.place, what).mend("use the level `quorum`, or narrow `swarm.replication`"));
            return;
        }
    }
}

fn check_rate(fields: &Fields<'_>, swarm: &Swarm, around: &Around<'_>, reader: &mut Reader) {
    let (Some(node), Some((_, most))) = (fields.get("rate"), swarm.rate_per_s) else { return };
    let operations = around.phases.load_ms().saturating_mul(u64::from(most)) / 1000;
    if operations > OPERATIONS_MAX {
        let mistake =
            Mistake::new(node.place, format!("a run at the maximum rate has too many operations: {operations}"));
        reader.note(
            mistake
                .allowed(format!("up to {OPERATIONS_MAX} operations per run"))
                .mend("lower the maximum of `swarm.rate`"),
        );
    }
}
