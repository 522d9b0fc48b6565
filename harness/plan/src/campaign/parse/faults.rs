//! Parses the `faults` section of a campaign.
//!
//! A *spare* is a node that is not a member initially and can join later.

use std::collections::BTreeSet;

use super::ring::check_spares;
use super::target::Entry;
use super::when::trigger_problem;
use crate::Subject;
use crate::bounds::FAULTS_MAX;
use crate::campaign::keys::FAULTS_KEYS;
use crate::campaign::types::FaultSchedule;
use crate::subject::Purpose;
use crate::subject::standard::{BARE_QUORUMS, INTERRUPTIONS};
use crate::targets::{Cluster, can_restart_one, count, has_random_zone};
use hearsay_faults::reading::{DURATION_MAX_MS, Key, Mistake, Node, Place, Reader, Span, Value, show_ms};
use hearsay_faults::{FAULT_KINDS, FaultKind, PartitionShape, Target, Variant};

pub(super) const LASTING: &str = "lasting";
/// The keys that concern the schedule of faults that end.
const SCHEDULE_KEYS: [&str; 5] = ["for", "quiet", "at_least", "weight", "when"];
const SILENT: &str = "silent_power_cuts";
const KINDS_EXAMPLE: &str = "a list such as [{crash: {nodes: one, for: 2s}}, {wipe: {for: 2s}}]";

/// Reads `faults`. `cluster` has no members if the `cluster` section is invalid. `phase` is the length and
/// position of the fault phase.
pub(super) fn read_faults(
    node: &Node,
    cluster: &Cluster<'_>,
    phase: Option<(u64, Place)>,
    reader: &mut Reader,
) -> Option<FaultSchedule> {
    let errors_before = reader.mistakes.len();
    let fields = reader.section(node, "faults", FAULTS_KEYS)?;
    // A fault that is never healed has no gap after it.
    let has_gaps = fields.get(LASTING).is_none() || fields.get("kinds").or(fields.get("between")).is_some();
    let between = if has_gaps { fields.span("between", reader) } else { Some(Span { min_ms: 1_000, max_ms: 1_000 }) };
    let at_once = fields.number("max_concurrent", reader);

    let lasting = fields.get(LASTING).map(|node| read_lasting(node, cluster, reader));
    let items = if lasting.is_some() { fields.get("kinds") } else { fields.need("kinds", reader) };
    let items = items.and_then(|node| reader.list(node, "kinds", KINDS_EXAMPLE));
    let kinds: Vec<FaultKind> =
        items.unwrap_or_default().iter().filter_map(|item| read_kind(item, cluster, reader)).collect();
    let spares = fields.number("spares", reader);

    let at_leader = fields.word::<String>("target", reader).map(|target| target == "leader");

    let between = between?;
    let at_once = at_once?;
    let spares = spares?;
    let at_leader = at_leader?;
    let lasting = lasting.unwrap_or_default();
    let optional = fields.get("optional").map(|node| read_optional(node, reader));
    let optional = optional.unwrap_or_default();
    let has_interruptions = fields.flag(INTERRUPTIONS, reader)?;
    let bare_quorums = fields.number(BARE_QUORUMS, reader)?;
    let schedule = FaultSchedule {
        between,
        at_once,
        spares,
        at_leader,
        has_interruptions,
        bare_quorums,
        kinds,
        lasting,
        optional,
    };
    if has_interruptions && let Some(choice) = fields.get(INTERRUPTIONS) {
        check_interruptions(&schedule, choice, cluster.subject, reader);
    }
    if bare_quorums > 0
        && let Some(choice) = fields.get(BARE_QUORUMS)
    {
        check_bare_quorums(&schedule, choice, cluster, reader);
    }
    check_spares(&schedule, node, reader);
    if let Some(choice) = fields.get(SILENT)
        && reader.flag(choice, SILENT).is_some()
        && cluster.subject.is_none_or(|subject| subject.maelstrom().is_some())
    {
        let error = Mistake::new(choice.place, format!("`{SILENT}` has no effect on nodes without TCP connections"));
        reader.note(error.help("remove the key"));
    }

    let changes_ring = |variant: &Variant| {
        matches!(variant, Variant::Join | Variant::Retire | Variant::Replace | Variant::ReplaceAndReturn)
    };
    let members_change = spares > 0 || schedule.kinds.iter().flat_map(|kind| &kind.variants).any(changes_ring);
    if members_change && schedule.has_triggers() {
        let error = Mistake::new(node.place, "a fault cannot wait for an event if the ring's members change");
        reader.note(error.help("remove `when`, or remove `spares` and the `join`, `retire` and `replace` faults"));
    }
    // A change of the members generates partitions again, which would lose the leader's side.
    let has_side = |kind: &FaultKind| {
        kind.variants.iter().any(|&variant| match variant {
            Variant::Partition(PartitionShape::Clients) => cluster.members.len() > 2,
            _ => cluster.takes_group(kind, variant),
        })
    };
    let names_target = |kind: &FaultKind| match kind.target {
        _ if cluster.follows_zone(kind) => false,
        Some(Target::Leader) => has_side(kind),
        ref target => matches!(target, Some(Target::Nodes(_))) || has_random_zone(kind),
    };
    let lasts_in_zone = schedule.lasting.iter().any(|kind| cluster.follows_zone(kind));
    if members_change && (lasts_in_zone || schedule.kinds.iter().chain(&schedule.lasting).any(names_target)) {
        let error = Mistake::new(node.place, "a fault cannot name its `target` if the ring's members change");
        reader.note(error.help("remove `target`, or remove `spares` and the `join`, `retire` and `replace` faults"));
    }
    let is_quiet_link = |kind: &FaultKind| !kind.is_background() && kind.variants.iter().any(Variant::is_background);
    if schedule.kinds.iter().any(is_quiet_link) && schedule.kinds.iter().any(FaultKind::is_background) {
        let error = Mistake::new(node.place, "only some of the `links` faults have `quiet`");
        reader.note(error.help("set `quiet` in all of them or in none"));
    }
    if reader.mistakes.len() > errors_before {
        return None;
    }

    let required: u64 = schedule.kinds.iter().map(|kind| u64::from(kind.at_least)).sum();
    let required = required * schedule.faults_per_entry() as u64;
    if required > FAULTS_MAX as u64 {
        let error = Mistake::new(node.place, format!("every run would have {required} faults, which is too many"));
        reader.note(error.allowed(format!("up to {FAULTS_MAX} faults per run")).help("lower `at_least`"));
        return None;
    }

    let (phase_ms, place) = phase?;
    if schedule.required_ms() > phase_ms {
        let required_ms = schedule.required_ms().next_multiple_of(100);
        let message = format!(
            "the required faults need at least {}, but the fault phase lasts only {}",
            show_ms(required_ms),
            show_ms(phase_ms)
        );
        let help = format!(
            "raise `phases.faults` to {}, shorten `for`, `between` or `quiet`, or list fewer faults",
            show_ms(required_ms.next_multiple_of(1000))
        );
        reader.note(Mistake::new(place, message).help(help));
        return None;
    }

    // A phase of up to an hour is always accepted, even if its faults end early.
    if phase_ms > DURATION_MAX_MS && schedule.most_faults(phase_ms) > FAULTS_MAX as u64 {
        let gap_ms =
            (phase_ms * schedule.lanes()).div_ceil((FAULTS_MAX as u64 - required).max(1)).next_multiple_of(1000);
        let error = Mistake::new(place, format!("a fault phase of {} can have too many faults", show_ms(phase_ms)));
        let help = format!("raise `between` to {}, or shorten `phases.faults`", show_ms(gap_ms));
        reader.note(error.allowed(format!("up to {FAULTS_MAX} faults per run")).help(help));
        return None;
    }
    Some(schedule)
}

/// Refuses `interruptions` where they have no effect.
fn check_interruptions(schedule: &FaultSchedule, node: &Node, subject: Option<&Subject>, reader: &mut Reader) {
    let Some(subject) = subject else {
        let error = Mistake::new(node.place, format!("`{INTERRUPTIONS}` needs a subject"));
        let help = "raise `max_concurrent`, which lets faults overlap the changes of Hearsay's own nodes";
        return reader.note(error.help(help));
    };
    let variants = || schedule.kinds.iter().flat_map(|kind| &kind.variants);
    let is_target = |variant: &Variant| match variant {
        Variant::Custom(name, _) => subject.faults.get(name.as_str()).is_none_or(|it| it.purpose != Purpose::Fault),
        _ => matches!(variant, Variant::Join | Variant::Retire | Variant::Replace),
    };
    let can_interrupt = |it: &Variant| {
        matches!(it, Variant::Crash(_) | Variant::PowerCut(_) | Variant::Pause(_) | Variant::Partition(_))
    };
    if !variants().any(is_target) {
        let error = Mistake::new(node.place, "the campaign has nothing to interrupt");
        reader.note(error.help("add `join`, `retire`, `replace` or a `custom` maintenance command to `kinds`"));
    } else if !variants().any(can_interrupt) {
        let error = Mistake::new(node.place, "the campaign has no kind of fault that can interrupt another");
        reader.note(error.help("add `crash`, `pause` or `partition` to `kinds`"));
    }
}

/// Refuses `bare_quorums` where they have no effect, or where the crashes would destroy the data.
fn check_bare_quorums(schedule: &FaultSchedule, node: &Node, cluster: &Cluster<'_>, reader: &mut Reader) {
    let is_restart = |kind: &FaultKind| {
        kind.target.is_none() && kind.variants.iter().any(|it| can_restart_one(*it, cluster.members.len() as u16))
    };
    if cluster.members.len() < 3 || !cluster.subject.is_some_and(Subject::has_equal_nodes_with_disks) {
        let message =
            format!("`{BARE_QUORUMS}` needs a subject with at least three nodes, with disks and without roles");
        reader.note(Mistake::new(node.place, message).help("remove the key"));
    } else if schedule.at_leader || schedule.has_triggers() {
        let error = Mistake::new(node.place, format!("`{BARE_QUORUMS}` chooses its own nodes and moments"));
        reader.note(error.help("remove the key, or remove `faults.target` and the `when` of each fault"));
    } else if !schedule.kinds.iter().any(is_restart) {
        let error =
            Mistake::new(node.place, format!("`{BARE_QUORUMS}` needs a kind of fault that restarts any one node"));
        reader.note(error.help("add `power-cut: {nodes: one, for: 500ms}` to `kinds`"));
    }
}

/// Reads `optional`. A kind that the campaign does not list is allowed, so that one `--set` suits a batch of campaigns.
fn read_optional(node: &Node, reader: &mut Reader) -> BTreeSet<String> {
    let names = Vec::from_iter(FAULT_KINDS.iter().map(|(name, _)| *name));
    let allowed = names.join(", ");
    let items = reader.one_or_more(node, "optional", "a list such as [power-cut, links]").unwrap_or_default();
    let kind = |word: &str| names.contains(&word).then(|| word.to_owned());
    items.iter().filter_map(|item| reader.word(item, "optional", &allowed, kind)).collect()
}

/// Records in a subject whether its dead machines are silent, unless the valid `faults` section has no use for that.
pub(super) fn with_power_cuts(mut subject: Subject, faults: Option<(&FaultSchedule, &Node)>) -> Subject {
    let Some((schedule, node)) = faults else { return subject };
    let reader = &mut Reader::default();
    let choice =
        reader.section(node, "faults", FAULTS_KEYS).and_then(|fields| reader.flag(fields.get(SILENT)?, SILENT));
    let stops_machine =
        |variant: &Variant| matches!(variant, Variant::PowerCut(_) | Variant::UntornPowerCut(_) | Variant::Replace);
    let is_needed = choice.is_some() || schedule.kinds.iter().flat_map(|kind| &kind.variants).any(stops_machine);
    if is_needed && subject.maelstrom().is_none() {
        subject.choose_silent_power_cuts(choice);
    }
    subject
}

pub(super) fn read_kind(item: &Node, cluster: &Cluster<'_>, reader: &mut Reader) -> Option<FaultKind> {
    let nodes = Some(count(&cluster.members)).filter(|nodes| *nodes > 0);
    let subject = cluster.subject;
    if let Some(error) = crate::subject_faults::name_used_as_kind(item, subject) {
        reader.note(error);
        return None;
    }
    let (key, parameters) = reader.choice(item, "fault", FAULT_KINDS)?;
    if let Some(length) = forever(parameters) {
        let error = Mistake::new(length.place, "a fault under `kinds` is always healed");
        reader.note(error.help("move it to `faults.lasting`, and remove `for`"));
        return None;
    }
    let errors_before = reader.mistakes.len();
    let kind = hearsay_faults::read_kind(&key.name, parameters, nodes, reader)?;
    let Some(nodes) = nodes else { return Some(kind) };
    if reader.mistakes.len() != errors_before {
        return Some(kind);
    }

    let mut entry = Entry { name: &key.name, parameters, kind, cluster: cluster.clone() };
    entry.read_targets(reader);
    if reader.mistakes.len() == errors_before {
        match trigger_problem(&entry) {
            Some((message, help)) => reader.note(Mistake::new(key.place, message).help(help)),
            None => crate::subject_faults::check_entry(item, &entry.kind, nodes, subject, reader),
        }
    }
    Some(entry.kind)
}

/// Returns the value of a fault's `for`, if it is `forever`.
pub(super) fn forever(parameters: &Node) -> Option<&Node> {
    let Value::Map(keys) = &parameters.value else { return None };
    let (_, length) = keys.iter().find(|(key, _)| key.name == "for")?;
    matches!(&length.value, Value::Text(word) if word == "forever").then_some(length)
}

fn read_lasting(node: &Node, cluster: &Cluster<'_>, reader: &mut Reader) -> Vec<FaultKind> {
    let items = reader.list(node, LASTING, "a list such as [{crash: {nodes: one}}]").unwrap_or_default();
    items.iter().filter_map(|item| read_lasting_kind(item, cluster, reader)).collect()
}

/// Reads a fault without a length.
fn read_lasting_kind(item: &Node, cluster: &Cluster<'_>, reader: &mut Reader) -> Option<FaultKind> {
    let Value::Map(entries) = &item.value else { return read_kind(item, cluster, reader) };
    let [(name, parameters)] = &entries[..] else { return read_kind(item, cluster, reader) };
    let Node { place, value: Value::Map(keys) } = parameters else { return read_kind(item, cluster, reader) };
    if let Some((key, _)) = keys.iter().find(|(key, _)| SCHEDULE_KEYS.contains(&key.name.as_str())) {
        let error = Mistake::new(key.place, format!("`{}` has no effect on a fault that is never healed", key.name));
        reader.note(error.help("remove the key"));
        return None;
    }

    let place = *place;
    let length = (Key { place, name: "for".to_owned() }, Node { place, value: Value::Text("1h".to_owned()) });
    let parameters = Node { place, value: Value::Map(keys.iter().cloned().chain([length]).collect()) };
    read_kind(&Node { place: item.place, value: Value::Map(vec![(name.clone(), parameters)]) }, cluster, reader)
}
