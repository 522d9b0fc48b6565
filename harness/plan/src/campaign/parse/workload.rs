//! Parses the `workload` section of a campaign, which specifies the clients' operations and keys.

use std::path::Path;

use hearsay_core::ClusterConfig;
use hearsay_workloads::{
    CounterSpec, DataSpec, DataType, Hot, KeyChoice, LEVELS_ALLOWED, Level, MaelstromSpec, MaelstromWorkload, Mix,
    RegisterSpec, ScanSpec, SetSpec, Setting, WRITE_LEVELS_ALLOWED, WorkloadSpec,
};

use super::command::read_command_workload;
use super::custom::read_custom_workload;
use super::gossip::{read_membership_workload, read_publish_workload};
use super::workload_settings::read_settings;
use crate::campaign::keys::workload::{HOT_KEYS, WORKLOAD_KEYS, keys_of_workload};
use hearsay_faults::key_docs;
use hearsay_faults::reading::{DURATION_MAX_MS, Fields, KeySpec, Mistake, Node, Place, Reader, Shape};

/// A workload and the position of its `rate` in the file.
pub(super) struct ParsedWorkload {
    pub(super) spec: WorkloadSpec,
    pub(super) rate_place: Place,
}

/// Reads `workload`. `directory` is the directory of the campaign file.
pub(super) fn read_workload(
    node: &Node,
    cluster: Option<&ClusterConfig>,
    is_subject: bool,
    directory: &Path,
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
        "command" if !is_subject => {
            let error = Mistake::new(kind.place, "the `command` workload needs a subject");
            reader.note(error.help("add `subject` with the file that describes your services"));
            return None;
        }
        "command" => return read_command_workload(parameters, directory, reader),
        "custom" => return read_custom_workload(parameters, cluster, directory, reader),
        _ => {}
    }

    let fields = reader.section(parameters, name, keys_of_workload(name))?;
    let (load, mut mix, rate_place) = read_load(name, parameters.place, &fields, cluster, is_subject, reader)?;
    if let ("set", false, 1..) = (name, is_subject, load.value_bytes) {
        let error =
            Mistake::new(fields.get("value_bytes")?.place, "Hearsay's own node cannot pad the elements of sets");
        reader.note(error.help("remove `value_bytes`, or use the `register` workload"));
    }

    for setting in [Setting::Page, Setting::RangeDeletes].map(Setting::name) {
        let Some(node) = fields.knows(setting).then(|| fields.get(setting)).flatten() else { continue };
        if !is_subject {
            let error = Mistake::new(node.place, format!("Hearsay's own node does not support `{setting}`"));
            reader.note(error.help("remove the key, or add a `subject`"));
        } else if setting == Setting::RangeDeletes.name() && load.mix.delete == 0 {
            let error = Mistake::new(node.place, "`range_deletes` has no effect, because `mix` has no deletes");
            reader.note(error.help("add `delete` to `mix`, or remove the key"));
        }
    }

    if let Some(mut data) = DataType::named(name) {
        if let DataType::Maelstrom(maelstrom) = &mut data {
            *maelstrom = read_maelstrom(&fields, &load, reader)?;
        }
        return Some(ParsedWorkload { spec: WorkloadSpec::Data(DataSpec { data, load }), rate_place });
    }

    // Each blind add creates a sibling, so without updates a key would soon refuse all writes.
    if fields.get("mix").is_none() && cluster.is_some_and(|cluster| cluster.conflict == hearsay_core::Conflict::Dcc) {
        mix.update = mix.add;
    }
    let spec = match name {
        "register" => WorkloadSpec::Register(load),
        "set" => WorkloadSpec::Set(read_set(load, mix, parameters, reader)?),
        "counter" => WorkloadSpec::Counter(CounterSpec { load, updates_percent: percentage_of(mix.update, mix.add) }),
        _ => WorkloadSpec::Scan(read_scan(load, mix, &fields, reader)?),
    };
    Some(ParsedWorkload { spec, rate_place })
}

fn nested_keys(key: &KeySpec) -> &'static [KeySpec] {
    let Shape::Map(keys) = key.shape else { panic!("{} is not a map", key.name) };
    keys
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

fn read_maelstrom(fields: &Fields<'_>, load: &RegisterSpec, reader: &mut Reader) -> Option<MaelstromSpec> {
    let workload = fields.need("workload", reader).and_then(|node| {
        let names: Vec<&str> = MaelstromWorkload::ALL.iter().map(|(name, ..)| *name).collect();
        reader.word(node, "workload", &names.join(", "), MaelstromWorkload::named)
    });
    let txn_length_max = u32::try_from(load.settings.get(Setting::TxnLength)?).ok()?;
    let spec = MaelstromSpec { workload: workload?, txn_length_max };

    let has_one_object = matches!(DataType::Maelstrom(spec).underlying(), DataType::Maelstrom(_) | DataType::UniqueIds);
    if has_one_object && let Some(1..) = load.settings.get(Setting::WritesPerKey) {
        let message = format!("the `{}` workload has no keys to retire", spec.workload.name());
        reader.note(Mistake::new(fields.get("writes_per_key")?.place, message).help("remove `writes_per_key`"));
    }
    Some(spec)
}

fn read_scan(load: RegisterSpec, mix: Weights, fields: &Fields<'_>, reader: &mut Reader) -> Option<ScanSpec> {
    let groups = fields.number("groups", reader);
    let limit_max = fields.number("limit", reader);
    Some(ScanSpec { load, scans_percent: percentage_of(mix.scan, mix.read), groups: groups?, limit_max: limit_max? })
}

/// Returns `part` as a percentage of `part + others`, or 0 if both are 0.
fn percentage_of(part: u32, others: u32) -> u32 {
    (part * 100).checked_div(part + others).unwrap_or(0)
}

/// Reads the settings that all workloads share. Also returns the operation weights and the position
/// of `rate`. `place` is the position of the section.
pub(super) fn read_load(
    workload: &str,
    place: Place,
    fields: &Fields<'_>,
    cluster: Option<&ClusterConfig>,
    is_subject: bool,
    reader: &mut Reader,
) -> Option<(RegisterSpec, Weights, Place)> {
    let table = keys_of_workload(workload);
    let key = |name: &str| table.iter().find(|key| key.name == name);
    let given = |name: &str| key(name).and_then(|key| fields.get(key.name));

    let keys = if fields.knows("keys") { fields.number("keys", reader) } else { Some(1) };
    let clients = fields.number("clients", reader);
    let rate_per_s = fields.number("rate", reader);
    let mix_names = DataType::named(workload).map_or(["read", "write", "delete"], |data| data.definition().mix_names);
    let mix = match key("mix").and_then(|key| Some((key, fields.value("mix", reader)?))) {
        Some((key, node)) => read_mix(&node, nested_keys(key), mix_names, reader),
        None if mix_names[0].is_empty() => Some(Weights { write: 1, ..Weights::default() }),
        None => Some(Weights { read: 1, ..Weights::default() }),
    };

    let is_register = fields.knows("read_primaries");
    let read_primaries =
        if is_register { read_primaries(fields, "read_primaries", cluster, reader) } else { Some(None) };
    let write_primaries =
        if is_register { self::read_primaries(fields, "write_primaries", cluster, reader) } else { Some(None) };
    let success_in_faults_percent = match given("success_in_faults") {
        Some(node) => reader.word(node, "success_in_faults", "a percentage from 1% to 100%", parse_percent).map(Some),
        None => Some(None),
    };
    let read_level = read_level(fields, "read_level", cluster, reader);
    let write_level = self::read_level(fields, "write_level", cluster, reader);
    let sticky_clients = fields.number_up_to("sticky", clients.map(u64::from), reader);
    let key_choice =
        if fields.knows("key_choice") { fields.word("key_choice", reader) } else { Some(KeyChoice::Uniform) };
    let key_life_ms = fields.number_or("key_life", 0, reader);

    let timeout_default_ms = cluster.map_or(0, |cluster| (2 * cluster.request_timeout_ms).min(DURATION_MAX_MS));
    let client_timeout_ms = fields.number_or("client_timeout", timeout_default_ms, reader);
    let overdue_skip_ms = fields.number("overdue_skip", reader);
    let hot = match given("hot") {
        Some(node) => read_hot(node, keys, reader).map(Some),
        None => Some(None),
    };
    let value_bytes = fields.number_or("value_bytes", 0, reader);
    let settings = read_settings(table, fields, is_subject, reader);

    let rate_place = given("rate").map_or(place, |node| node.place);
    let weights = mix?;
    let spec = RegisterSpec {
        keys: keys?,
        clients: clients?,
        rate_per_s: rate_per_s?,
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
        settings: settings?,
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
    let hot = fields.number_up_to("keys", keys.map(u64::from), reader);
    let share = fields.number("share", reader);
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

/// Reads `mix`. The third argument has the workload's names for reads, writes and deletes.
fn read_mix(node: &Node, keys: &[KeySpec], [read, write, delete]: [&str; 3], reader: &mut Reader) -> Option<Weights> {
    let fields = reader.section(node, "mix", keys)?;
    let mut mix = Weights::default();
    let mut all_read = true;
    for KeySpec { name: key, .. } in keys {
        let Some(node) = fields.get(key) else { continue };
        let weight = match *key {
            name if name == read => &mut mix.read,
            name if name == write => &mut mix.write,
            name if name == delete => &mut mix.delete,
            "add" => &mut mix.add,
            "update" => &mut mix.update,
            "remove" => &mut mix.remove,
            "scan" => &mut mix.scan,
            other => unreachable!("the mix has a key {other}, but no weight"),
        };
        match reader.number(node, key, fields.bounds(key)) {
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
    let Some(node) = fields.knows(key).then(|| fields.get(key)).flatten() else { return Some(Level::Quorum) };
    let allowed = if key == "write_level" { WRITE_LEVELS_ALLOWED } else { LEVELS_ALLOWED };
    let fits = |level: &Level| *level != Level::Any || key == "write_level";
    let level: Level = reader.word(node, key, allowed, |word| word.parse().ok().filter(fits))?;
    let Some(replication) = cluster.map(|cluster| cluster.replication) else { return Some(level) };
    if let Some(needed) = level.exceeds(replication) {
        let names =
            [Level::One, Level::Two, Level::Three].into_iter().filter(|level| level.exceeds(replication).is_none());
        let names = names.map(|level| format!("{level}, ")).collect::<String>();
        let message = format!("`{key}: {level}` needs {needed} replicas, but `cluster.replication` is {replication}");
        let error = Mistake::new(node.place, message);
        let error = error.allowed(format!("{names}quorum, all, or a number from 1 to {replication}"));
        reader.note(error.help(format!("raise `cluster.replication` to {needed}, or lower the level")));
        return None;
    }
    Some(level)
}
