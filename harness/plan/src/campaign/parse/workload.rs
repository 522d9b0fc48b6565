//! Parses the `workload` section of a campaign, which specifies the clients' operations and keys.

use std::path::Path;

use hearsay_core::{ClusterConfig, Value};
use hearsay_workloads::{
    CounterSpec, DataSpec, DataType, Hot, KeyChoice, LEVELS_ALLOWED, Level, MaelstromSpec, MaelstromWorkload, Mix,
    RegisterSpec, ScanSpec, SetSpec, WRITE_LEVELS_ALLOWED, WorkloadSpec,
};

use super::custom::read_custom_workload;
use super::gossip::{read_membership_workload, read_publish_workload};
use crate::campaign::keys::workload::{HOT_KEYS, WORKLOAD_KEYS};
use hearsay_faults::key_docs;
use hearsay_faults::reading::{DURATION_MAX_MS, Fields, KeySpec, Mistake, Node, Omitted, Place, Reader, Shape};

const OVERDUE_SKIP_DEFAULT_MS: u64 = 1_000;
const GROUPS_DEFAULT: u32 = 5;
const SCAN_LIMIT_DEFAULT: u32 = 20;
/// The maximum number of rows that a node returns for one scan.
const SCAN_ROWS_MAX: u64 = 1_000;

/// A workload and the position of its `rate` in the file.
pub(super) struct ParsedWorkload {
    pub(super) spec: WorkloadSpec,
    pub(super) rate_place: Place,
}

/// Reads `workload`. `directory` is the directory of the campaign file.
pub(super) fn read_workload(
    node: &Node,
    cluster: Option<&ClusterConfig>,
    (is_subject, directory): (bool, &Path),
    reader: &mut Reader,
) -> Option<ParsedWorkload> {
    let (kind, parameters) = reader.choice(node, "workload", key_docs!(WORKLOAD_KEYS))?;
    let name = kind.name.as_str();
    match name {
        "broadcast" | "options" => return read_publish_workload(name, parameters, cluster, is_subject, reader),
        "membership" => return read_membership_workload(parameters, cluster, is_subject, reader),
        "custom" if !is_subject => {
            let error = Mistake::new(kind.place, "Hearsay's own node does not support the `custom` workload");
            reader.note(error.help("add a `subject` with a client program, or use another workload"));
            return None;
        }
        "custom" => return read_custom_workload(parameters, cluster, directory, reader),
        _ => {}
    }
    let keys = nested_keys(named(WORKLOAD_KEYS, name));
    let fields = reader.section(parameters, name, keys)?;
    let (load, mix, rate_place) = read_load(&fields, Some(named(keys, "mix")), cluster, reader)?;
    if let Some(mut data) = DataType::named(name) {
        if let DataType::Maelstrom(maelstrom) = &mut data {
            *maelstrom = read_maelstrom(&fields, reader)?;
        }
        return Some(ParsedWorkload { spec: WorkloadSpec::Data(DataSpec { data, load }), rate_place });
    }
    let spec = match name {
        "register" => WorkloadSpec::Register(load),
        "set" => WorkloadSpec::Set(read_set(load, mix, parameters, reader)?),
        "counter" => WorkloadSpec::Counter(CounterSpec { load, updates_percent: percentage_of(mix.update, mix.add) }),
        _ => WorkloadSpec::Scan(read_scan(load, mix, &fields, reader)?),
    };
    Some(ParsedWorkload { spec, rate_place })
}

fn named(keys: &'static [KeySpec], name: &str) -> &'static KeySpec {
    keys.iter().find(|key| key.name == name).unwrap_or_else(|| panic!("the table has no key {name}"))
}

fn nested_keys(key: &KeySpec) -> &'static [KeySpec] {
    let Shape::Map(keys) = key.shape else { panic!("{} is not a map", key.name) };
    keys
}

/// The default that the table states for a key.
fn default_of(key: &KeySpec) -> Node {
    let Omitted::Default(yaml) = key.omitted else { panic!("{} has no default", key.name) };
    Node::parse(yaml).expect("a default is valid YAML")
}

fn read_set(load: RegisterSpec, mix: Weights, parameters: &Node, reader: &mut Reader) -> Option<SetSpec> {
    if mix.update > 0 && mix.remove > 0 {
        let message = "`update` cannot be combined with `remove`: an update rewrites the \
            elements that it read, which would \
                    restore concurrently removed ones";
        let error = Mistake::new(parameters.place, message);
        reader.note(error.help("use only one of them in `mix`"));
        return None;
    }
    Some(SetSpec { load, updates_percent: percentage_of(mix.update, mix.add) })
}

fn read_maelstrom(fields: &Fields<'_>, reader: &mut Reader) -> Option<MaelstromSpec> {
    let workload = fields.need("workload", reader).and_then(|node| {
        let names: Vec<&str> = MaelstromWorkload::ALL.iter().map(|(name, ..)| *name).collect();
        reader.word(node, "workload", &names.join(", "), MaelstromWorkload::named)
    });
    let txn_length_max = match fields.get("txn_length") {
        Some(node) => reader.number(node, "txn_length", 1..=100),
        None => Some(MaelstromSpec::DEFAULT.txn_length_max),
    };
    Some(MaelstromSpec { workload: workload?, txn_length_max: txn_length_max? })
}

fn read_scan(load: RegisterSpec, mix: Weights, fields: &Fields<'_>, reader: &mut Reader) -> Option<ScanSpec> {
    let groups = match fields.get("groups") {
        Some(node) => reader.number(node, "groups", 1..=1_000_000),
        None => Some(GROUPS_DEFAULT),
    };
    let limit_max = match fields.get("limit") {
        Some(node) => reader.number(node, "limit", 1..=SCAN_ROWS_MAX),
        None => Some(SCAN_LIMIT_DEFAULT),
    };
    Some(ScanSpec { load, scans_percent: percentage_of(mix.scan, mix.read), groups: groups?, limit_max: limit_max? })
}

/// Returns `part` as a percentage of `part + others`, or 0 if both are 0.
fn percentage_of(part: u32, others: u32) -> u32 {
    (part * 100).checked_div(part + others).unwrap_or(0)
}

/// Reads the settings that all workloads share. Also returns the operation weights and the position
/// of `rate`. Without `mix_key`, the workload consists of reads, and `keys` is optional.
pub(super) fn read_load(
    fields: &Fields<'_>,
    mix_key: Option<&KeySpec>,
    cluster: Option<&ClusterConfig>,
    reader: &mut Reader,
) -> Option<(RegisterSpec, Weights, Place)> {
    let keys = match (mix_key, fields.get("keys")) {
        (None, None) => Some(1),
        _ => fields.need("keys", reader).and_then(|node| reader.number(node, "keys", 1..=1_000_000)),
    };
    let clients = fields.need("clients", reader).and_then(|node| reader.number(node, "clients", 1..=10_000));
    let rate = fields.need("rate", reader).and_then(|node| {
        let rate_per_s = reader.number(node, "rate", 1..=1_000_000)?;
        Some((rate_per_s, node.place))
    });
    let mix = match mix_key {
        Some(key) => read_mix(fields.get("mix").unwrap_or(&default_of(key)), nested_keys(key), reader),
        None => Some(Weights { read: 1, ..Weights::default() }),
    };
    let is_register = fields.knows("read_primaries");
    let read_primaries =
        if is_register { read_primaries(fields, "read_primaries", cluster, reader) } else { Some(None) };
    let write_primaries =
        if is_register { self::read_primaries(fields, "write_primaries", cluster, reader) } else { Some(None) };
    let success_in_faults_percent =
        match fields.knows("success_in_faults").then(|| fields.get("success_in_faults")).flatten() {
            Some(node) => {
                reader.word(node, "success_in_faults", "a percentage from 1% to 100%", parse_percent).map(Some)
            }
            None => Some(None),
        };
    let read_level = read_level(fields, "read_level", cluster, reader);
    let write_level = self::read_level(fields, "write_level", cluster, reader);
    let sticky_clients = match fields.get("sticky") {
        Some(node) => reader.number(node, "sticky", 0..=clients.map_or(10_000, u64::from)),
        None => Some(0),
    };
    let key_choice = match fields.get("key_choice") {
        Some(node) => reader.word(node, "key_choice", "uniform, zipf", |word| match word {
            "uniform" => Some(KeyChoice::Uniform),
            "zipf" => Some(KeyChoice::Zipf),
            _ => None,
        }),
        None => Some(KeyChoice::Uniform),
    };
    let key_life_ms = match fields.get("key_life") {
        Some(node) => reader.duration_ms(node, "key_life", 100..=DURATION_MAX_MS),
        None => Some(0),
    };
    let client_timeout_ms = match fields.get("client_timeout") {
        Some(node) => reader.duration_ms(node, "client_timeout", 1..=DURATION_MAX_MS),
        None => Some(cluster.map_or(0, |cluster| (2 * cluster.request_timeout_ms).min(DURATION_MAX_MS))),
    };
    let overdue_skip_ms = match fields.get("overdue_skip") {
        Some(node) => reader.duration_ms(node, "overdue_skip", 1..=DURATION_MAX_MS),
        None => Some(OVERDUE_SKIP_DEFAULT_MS),
    };
    let hot = match fields.get("hot") {
        Some(node) => read_hot(node, keys, reader).map(Some),
        None => Some(None),
    };
    // The size of sets and counters is not configurable.
    let has_value_size = fields.knows("value_bytes");
    let value_bytes = match has_value_size.then(|| fields.get("value_bytes")).flatten() {
        Some(node) => reader.number(node, "value_bytes", 1..=Value::LENGTH_MAX as u64),
        None => Some(0),
    };
    let (rate_per_s, rate_place) = rate?;
    let weights = mix?;
    let spec = RegisterSpec {
        keys: keys?,
        clients: clients?,
        rate_per_s,
        mix: Mix {
            read: weights.read + weights.scan,
            write: weights.write + weights.add + weights.update,
            delete: weights.delete + weights.remove,
        },
        read_level: read_level?,
        write_level: write_level?,
        sticky_clients: sticky_clients?,
        key_choice: key_choice?,
        key_life_ms: key_life_ms?,
        hot: hot?,
        value_bytes: value_bytes?,
        read_primaries: read_primaries?,
        write_primaries: write_primaries?,
        success_in_faults_percent: success_in_faults_percent?,
        client_timeout_ms: client_timeout_ms?,
        overdue_skip_ms: overdue_skip_ms?,
    };
    Some((spec, weights, rate_place))
}

/// Parses a percentage such as `80%`.
fn parse_percent(text: &str) -> Option<u8> {
    let percent = text.strip_suffix('%')?.parse().ok()?;
    (1..=100).contains(&percent).then_some(percent)
}

/// Reads the required number of primary replicas. Only a sloppy quorum can include other nodes.
fn read_primaries(
    fields: &Fields<'_>,
    key: &'static str,
    cluster: Option<&ClusterConfig>,
    reader: &mut Reader,
) -> Option<Option<Level>> {
    let Some(node) = fields.get(key) else { return Some(None) };
    if cluster.is_some_and(|cluster| !cluster.sloppy) {
        let message = format!("`{key}` has no effect without sloppy quorums, where all replicas are primary");
        reader.note(Mistake::new(node.place, message).help(format!("set `cluster.sloppy: true`, or remove `{key}`")));
        return None;
    }
    read_level(fields, key, cluster, reader).map(Some)
}

fn read_hot(node: &Node, keys: Option<u32>, reader: &mut Reader) -> Option<Hot> {
    let fields = reader.section(node, "hot", HOT_KEYS)?;
    let hot =
        fields.need("keys", reader).and_then(|node| reader.number(node, "keys", 1..=keys.map_or(1_000_000, u64::from)));
    let share = fields.need("share", reader).and_then(|node| reader.number(node, "share", 1..=100));
    Some(Hot { keys: hot?, share_percent: share? })
}

/// The weights of the operations. Operations that a workload does not have are zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Weights {
    read: u32,
    write: u32,
    delete: u32,
    add: u32,
    update: u32,
    remove: u32,
    scan: u32,
}

fn read_mix(node: &Node, keys: &[KeySpec], reader: &mut Reader) -> Option<Weights> {
    let fields = reader.section(node, "mix", keys)?;
    let mut mix = Weights::default();
    let mut all_read = true;
    for KeySpec { name: key, .. } in keys {
        let Some(node) = fields.get(key) else { continue };
        let weight = match *key {
            "read" | "watch" | "revision" => &mut mix.read,
            "write" | "transfer" | "enqueue" | "acquire" => &mut mix.write,
            "delete" | "dequeue" => &mut mix.delete,
            "add" => &mut mix.add,
            "update" => &mut mix.update,
            "remove" => &mut mix.remove,
            "scan" => &mut mix.scan,
            other => unreachable!("the mix has a key {other}, but no weight"),
        };
        match reader.number(node, key, 0..=1_000_000) {
            Some(number) => *weight = number,
            None => all_read = false,
        }
    }
    if mix == Weights::default() && all_read {
        let error = Mistake::new(node.place, "`mix` has no operation with a weight above 0");
        let example = keys.iter().map(|key| format!("{}: 20", key.name)).collect::<Vec<_>>().join(", ");
        reader.note(error.allowed(format!("weights such as {{{example}}}, at least one above 0")));
        return None;
    }
    all_read.then_some(mix)
}

fn read_level(
    fields: &Fields<'_>,
    key: &'static str,
    cluster: Option<&ClusterConfig>,
    reader: &mut Reader,
) -> Option<Level> {
    // A quorum is valid for every number of replicas.
    let Some(node) = fields.get(key) else { return Some(Level::Quorum) };
    let allowed = if key == "write_level" { WRITE_LEVELS_ALLOWED } else { LEVELS_ALLOWED };
    let fits = |level: &Level| *level != Level::Any || key == "write_level";
    let level: Level = reader.word(node, key, allowed, |word| word.parse().ok().filter(fits))?;
    let Some(replication) = cluster.map(|cluster| cluster.replication) else { return Some(level) };
    if level.needed(replication) > replication {
        let needed = level.needed(replication);
        let names =
            [Level::One, Level::Two, Level::Three].into_iter().filter(|level| level.needed(replication) <= replication);
        let names = names.map(|level| format!("{level}, ")).collect::<String>();
        let message = format!("`{key}: {level}` needs {needed} replicas, but `cluster.replication` is {replication}");
        let error = Mistake::new(node.place, message);
        let error = error.allowed(format!("{names}quorum, all, or a number from 1 to {replication}"));
        reader.note(error.help(format!("raise `cluster.replication` to {needed}, or lower the level")));
        return None;
    }
    Some(level)
}
