//! Parses a campaign file into a validated [`Campaign`], and records the position of each error.
//!
//! This module reads the top-level keys and the `cluster`, `phases`, `limits` and `expect`
//! sections. Its submodules read the other sections.
//!
//! A *subject* is a third-party system under test. `dcc` (dotted causal containers) is the conflict
//! mode that keeps concurrent values.

mod custom;
mod faults;
mod gossip;
mod ring;
mod subject;
mod subject_settings;
mod swarm;
mod target;
mod workload;
mod workload_settings;

use std::collections::BTreeMap;
use std::path::Path;

use hearsay_core::dissemination::MembershipKind;
use hearsay_core::{ClusterConfig, Conflict, Detection, Hints, NodeId, ReadRepair};
use hearsay_workloads::{Expectation, OPERATIONS_MAX, RESTARTS, WorkloadSpec};

use self::faults::read_faults;
use self::gossip::read_dissemination;
use self::ring::check_ring;
use self::subject::{
    check_maelstrom, check_subject, read_subject, read_subject_cluster, requires_own_node, subject_expectations,
};
use self::subject_settings::{read_parameters, take_named_levels, use_default_levels};
use self::swarm::{SwarmContext, read_reconciliation, read_swarm};
use self::workload::read_workload;
use crate::bounds::{NAMES_ALLOWED, NODES_MAX, PROCESSES_MAX, is_campaign_name};
use crate::campaign::expectations::expected;
use crate::campaign::keys::cluster::{CLUSTER_KEYS, YEAR_MS};
use crate::campaign::keys::{CAMPAIGN_KEYS, PHASES_KEYS};
use crate::campaign::types::{Campaign, Phases, Swarm};
use crate::campaign::unused_keys::{audit, refuse_node_keys};
use crate::subject::Subject;
use crate::{FORBIDDEN_LOGS, LogPatterns};
use hearsay_faults::reading::{DURATION_MAX_MS, Mistake, Mistakes, Node, Place, Reader, Value, join, show_ms};

const CONVERGE_WITHIN_DEFAULT_MS: u64 = 30_000;

/// Parses the text of a campaign. `file` is the file name to show in errors.
///
/// # Errors
///
/// Returns all independent errors in the text, each with its position.
pub fn parse(file: &str, text: &str) -> Result<Campaign, Mistakes> {
    parse_in(file, text, Path::new(""))
}

/// Parses a campaign like [`parse`], and resolves the path of a subject file relative to
/// `directory`.
pub(super) fn parse_in(file: &str, text: &str, directory: &Path) -> Result<Campaign, Mistakes> {
    let parsed = Node::parse(text).map_err(|error| vec![error]).and_then(|root| parse_tree(&root, text, directory));
    let (mut campaign, warnings) = parsed.map_err(|errors| Mistakes::new(file, text, errors))?;
    let format = |warning| Mistakes::new(file, text, vec![warning]).to_string();
    campaign.warnings = warnings.into_iter().map(format).collect();
    Ok(campaign)
}

/// Converts the YAML tree of a campaign. Returns the campaign with its warnings, or the errors.
/// `text` is the file's content, which has the exact spelling of numbers.
pub(super) fn parse_tree(root: &Node, text: &str, directory: &Path) -> Result<(Campaign, Vec<Mistake>), Vec<Mistake>> {
    let mut reader = Reader::default();
    let Some(campaign) = read_campaign(root, text, directory, &mut reader).filter(|_| reader.mistakes.is_empty())
    else {
        return Err(reader.mistakes);
    };
    let warnings = audit(root, &campaign, &mut reader);
    if reader.mistakes.is_empty() { Ok((campaign, warnings)) } else { Err(reader.mistakes) }
}

fn read_campaign(root: &Node, text: &str, directory: &Path, reader: &mut Reader) -> Option<Campaign> {
    let fields = reader.section(root, "the campaign", CAMPAIGN_KEYS)?;
    let name = fields.need("campaign", reader).and_then(|node| read_name(node, reader));
    let about = match fields.get("about") {
        Some(node) => reader.text(node, "about", "a string").map(str::to_owned),
        None => Some(String::new()),
    };

    if fields.get("subject").is_some() {
        let errors_before = reader.mistakes.len();
        refuse_node_keys(root, reader);
        if reader.mistakes.len() > errors_before {
            return None;
        }
    }

    let mut subject = fields.get("subject").map(|node| read_subject(node, directory, reader));
    match (fields.get("parameters"), &mut subject) {
        (None, _) | (_, Some(None)) => {}
        (Some(node), subject) => read_parameters(node, text, subject.as_mut().and_then(Option::as_mut), reader),
    }
    let cluster = match &mut subject {
        Some(subject) => read_subject_cluster(&fields, subject.as_mut(), reader),
        None => fields.need("cluster", reader).and_then(|node| read_cluster(node, reader)),
    };

    let config = cluster.as_ref();
    let workload = fields.need("workload", reader).and_then(|node| {
        let node = take_named_levels(node, subject.as_mut().and_then(Option::as_mut), reader);
        let mut workload = read_workload(&node, config, (subject.is_some(), directory), reader)?;
        subject.iter().flatten().for_each(|subject| use_default_levels(&mut workload.spec, subject));
        Some(workload)
    });
    let loaded_subject = subject.as_ref().and_then(Option::as_ref);

    let phases = fields.need("phases", reader).and_then(|node| read_phases(node, fields.get("faults"), reader));
    if let (Some(workload), Some((phases, place))) = (&workload, &phases) {
        check_operation_count(&workload.spec, workload.rate_place, phases, *place, reader);
    }

    let faults = match fields.get("faults") {
        Some(node) => {
            let nodes = config.and_then(|config| u16::try_from(config.members.len()).ok());
            let phase = phases.as_ref().map(|(phases, place)| (phases.faults_ms, *place));
            let schedule = read_faults(node, nodes, loaded_subject, phase, reader);
            if let (Some(schedule), Some(config)) = (&schedule, config) {
                check_ring(schedule, config, fields.get("swarm"), node, reader);
            }
            schedule.map(Some)
        }
        None => Some(None),
    };

    let workload_spec = workload.as_ref().map(|workload| &workload.spec);
    let by_promise =
        subject.is_none() && fields.get("expect").is_none() && workload_spec.is_some_and(has_derived_expectations);
    let main_checker = workload_spec.and_then(WorkloadSpec::main_checker);
    let expect = match (&subject, fields.get("expect")) {
        (Some(subject), None) => {
            subject_expectations(subject.as_ref()?, workload_spec.zip(fields.get("workload"))?, reader)
        }
        (None, None) if by_promise => match (config, workload_spec, &faults, &phases) {
            (Some(cluster), Some(workload), Some(faults), Some((phases, _))) => {
                Some(expected(cluster, workload, faults.as_ref(), phases))
            }
            _ => None,
        },
        (None, None) if main_checker.is_some() => Some(BTreeMap::new()),
        (subject, _) => fields
            .need("expect", reader)
            .and_then(|node| read_expectations(node, workload_spec, (subject.is_some(), loaded_subject), reader)),
    };

    let expect = expect.map(|mut expect| {
        if let Some(checker) = main_checker {
            expect.entry(checker.to_owned()).or_insert(Expectation::Holds);
        }
        expect
    });

    if let (None, Some(WorkloadSpec::Data(data)), Some(node)) = (&subject, workload_spec, fields.get("workload")) {
        let message = format!("Hearsay's own node does not support the `{}` workload", data.data.name());
        reader.note(Mistake::new(node.place, message).help("add a `subject`, or use another workload"));
    }
    if let (None, Some(Some(schedule)), Some(node)) = (&subject, &faults, fields.get("faults"))
        && schedule.at_leader
    {
        let diagnostic = Mistake::new(node.place, "Hearsay's own cluster has no leader");
        reader.note(diagnostic.help("remove `faults.target`"));
    }

    if subject.is_some() {
        let faults = faults.as_ref().and_then(Option::as_ref).zip(fields.get("faults"));
        check_subject(workload_spec.zip(fields.get("workload")), faults, reader);
        check_maelstrom(loaded_subject, workload_spec.zip(fields.get("workload")), faults, reader);
    }

    let swarm = match (fields.get("swarm"), &cluster, &workload, &phases, &expect) {
        (None, ..) => Some(Swarm::default()),
        (Some(node), Some(cluster), Some(workload), Some((phases, place)), Some(expect)) => {
            let context = SwarmContext {
                cluster,
                subject: loaded_subject,
                workload: &workload.spec,
                phases,
                place: *place,
                expect,
                by_promise,
            };
            read_swarm(node, &context, fields.get("faults"), reader)
        }
        _ => None,
    };

    let limits =
        fields.get("limits").map_or(Some(BTreeMap::new()), |node| read_limits(node, subject.is_some(), reader));
    let disk_defaults = loaded_subject.map(|subject| subject.disk).unwrap_or_default();
    let is_maelstrom = loaded_subject.is_some_and(|subject| subject.maelstrom().is_some());
    let disk = crate::disk::read_settings(fields.get("disk"), disk_defaults, is_maelstrom, reader);
    let disk_failure = crate::disk::read_failure_mode(fields.get("faults"), reader);
    let log_patterns = LogPatterns::read(&fields, reader);

    Some(Campaign {
        name: name?,
        about: about?,
        subject: match subject {
            Some(subject) => Some(subject?),
            None => None,
        },
        cluster: cluster?,
        disk,
        disk_failure,
        workload: workload?.spec,
        phases: phases?.0,
        faults: faults?,
        swarm: swarm?,
        expect: expect?,
        limits: limits?,
        log_patterns,
        by_promise,
        warnings: Vec::new(),
    })
}

/// Returns whether the expected verdicts of this workload follow from the cluster's guarantees. The
/// cost and reach of broadcasts depend on more than replicas and levels.
fn has_derived_expectations(workload: &WorkloadSpec) -> bool {
    let has_own_checker = matches!(workload, WorkloadSpec::Data(_)) || workload.main_checker().is_some();
    !workload.kind().is_fully_replicated() && !has_own_checker
}

fn read_name(node: &Node, reader: &mut Reader) -> Option<String> {
    let allowed = format!("{NAMES_ALLOWED}, such as my-campaign");
    reader.word(node, "campaign", &allowed, |name| is_campaign_name(name).then(|| name.to_owned()))
}

/// The maximum of the number of operations times `txn_length`. A plan file stores every step.
const STEPS_MAX: u64 = 4 * OPERATIONS_MAX;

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

fn read_cluster(node: &Node, reader: &mut Reader) -> Option<ClusterConfig> {
    let fields = reader.section(node, "cluster", CLUSTER_KEYS)?;
    let errors_before = reader.mistakes.len();
    let default = ClusterConfig::default();

    let nodes: Option<u16> =
        fields.need("nodes", reader).and_then(|node| reader.number(node, "nodes", 1..=NODES_MAX.into()));
    let replication: Option<u8> = match fields.get("replication") {
        Some(node) => reader.number(node, "replication", 1..=ClusterConfig::REPLICATION_MAX.into()),
        None => Some(
            nodes.map_or(default.replication, |nodes| u8::try_from(nodes).unwrap_or(u8::MAX).min(default.replication)),
        ),
    };
    if let (Some(nodes), Some(replication), Some(node)) = (nodes, replication, fields.get("replication"))
        && u16::from(replication) > nodes
    {
        let message = format!("`replication: {replication}` needs {replication} nodes, but the cluster has {nodes}");
        let diagnostic = Mistake::new(node.place, message).allowed(format!("an integer from 1 to {nodes}"));
        reader.note(diagnostic.help(format!("raise `cluster.nodes` to {replication}, or lower `replication`")));
    }

    let dissemination = match fields.get("dissemination") {
        Some(node) => read_dissemination(node, reader).map(Some),
        None => Some(None),
    };

    let mut duration = |key: &'static str, default_ms: u64, min_ms: u64, max_ms: u64| match fields.get(key) {
        Some(node) => reader.duration_ms(node, key, min_ms..=max_ms),
        None => Some(default_ms),
    };
    let request_timeout_ms = duration("request_timeout", default.request_timeout_ms, 1, DURATION_MAX_MS);
    let repair_patience_ms = duration("repair_timeout", default.repair_patience_ms, 1, DURATION_MAX_MS);
    let has_partial_views =
        matches!(&dissemination, Some(Some(layer)) if layer.membership == MembershipKind::HyParView);
    let interval_default_ms = default_heartbeat_ms(nodes.unwrap_or(1), has_partial_views);
    let heartbeat_interval_ms = duration("heartbeat_interval", interval_default_ms, 10, DURATION_MAX_MS);
    let timeout_default_ms = default.heartbeat_timeout_ms.max(3 * interval_default_ms);
    let heartbeat_timeout_ms = duration("heartbeat_timeout", timeout_default_ms, 10, DURATION_MAX_MS);
    let merkle_interval_ms = duration("merkle_interval", default.merkle_interval_ms, 0, DURATION_MAX_MS);
    let exchange_interval_ms = duration("exchange_interval", default.exchange_interval_ms, 0, DURATION_MAX_MS);
    let tombstone_grace_ms = duration("tombstone_grace", default.tombstone_grace_ms, 1, YEAR_MS);

    if let (Some(interval_ms), Some(timeout_ms)) = (heartbeat_interval_ms, heartbeat_timeout_ms)
        && timeout_ms < 2 * interval_ms
    {
        let place =
            fields.get("heartbeat_timeout").or(fields.get("heartbeat_interval")).map_or(node.place, |n| n.place);
        let message = format!(
            "`heartbeat_timeout` ({}) is less than twice `heartbeat_interval` ({}), so one late heartbeat would mark a \
             peer down",
            show_ms(timeout_ms),
            show_ms(interval_ms)
        );
        let help = format!("set `heartbeat_timeout` to at least {}", show_ms(2 * interval_ms));
        reader.note(Mistake::new(place, message).help(help));
    }

    if let (Some(grace_ms), Some(request_ms)) = (tombstone_grace_ms, request_timeout_ms)
        && grace_ms < request_ms
    {
        let place = fields.get("tombstone_grace").map_or(node.place, |node| node.place);
        let message = format!(
            "`tombstone_grace` ({}) is less than `request_timeout` ({}), so a delete could expire before it is written",
            show_ms(grace_ms),
            show_ms(request_ms)
        );
        reader.note(Mistake::new(place, message).help("raise `tombstone_grace`; its default is 10d"));
    }

    let vnodes = match fields.get("vnodes") {
        Some(node) => reader.number(node, "vnodes", 1..=ClusterConfig::VNODES_MAX.into()),
        None if nodes.is_some_and(|nodes| CROWDED_NODES.contains(&nodes)) => Some(default.vnodes / 2),
        None => Some(default.vnodes),
    };
    let requests_max = match fields.get("requests_max") {
        Some(node) => reader.number(node, "requests_max", 1..=1_000_000),
        None => Some(default.requests_max),
    };

    let merkle_depth = match fields.get("merkle_depth") {
        Some(node) => reader.number(node, "merkle_depth", 0..=ClusterConfig::MERKLE_DEPTH_MAX.into()),
        None => Some(default.merkle_depth),
    };
    let merkle_fan_out = match fields.get("merkle_fan_out") {
        Some(node) => reader.word(node, "merkle_fan_out", "2, 4, 8, 16", |word| {
            word.parse().ok().filter(|fan_out| matches!(fan_out, 2 | 4 | 8 | 16))
        }),
        None => Some(default.merkle_fan_out),
    };
    let merkle_bytes_per_s = match fields.get("merkle_bytes_per_s") {
        Some(node) => reader.number(node, "merkle_bytes_per_s", 0..=1_000_000_000_000),
        None => Some(default.merkle_bytes_per_s),
    };
    let reconciliation = match fields.get("reconciliation") {
        Some(node) => read_reconciliation(node, reader),
        None => Some(default.reconciliation),
    };

    let read_repair = match fields.get("read_repair") {
        Some(node) => reader.word(node, "read_repair", "blocking, async, none", |word| match word {
            "blocking" => Some(ReadRepair::Blocking),
            "async" => Some(ReadRepair::Async),
            "none" => Some(ReadRepair::None),
            _ => None,
        }),
        None => Some(default.read_repair),
    };
    let conflict = match fields.get("conflict") {
        Some(node) => reader.word(node, "conflict", "lww, dcc", |word| match word {
            "lww" => Some(Conflict::Lww),
            "dcc" => Some(Conflict::Dcc),
            _ => None,
        }),
        None => Some(default.conflict),
    };
    let dot_log_max = match fields.get("dot_log_max") {
        Some(node) => reader.number(node, "dot_log_max", 1..=100_000_000),
        None => Some(default.dot_log_max),
    };

    let hint_window_ms = match fields.get("hint_window") {
        Some(node) => reader.duration_ms(node, "hint_window", 1..=YEAR_MS),
        None => Some(default.hint_window_ms),
    };
    let hints_bytes_max = match fields.get("hints_bytes") {
        Some(node) => reader.number(node, "hints_bytes", 1..=ClusterConfig::HINTS_BYTES_MAX),
        None => Some(default.hints_bytes_max),
    };
    let hint_replay_per_s = match fields.get("hint_replay") {
        Some(node) => reader.number(node, "hint_replay", 1..=1_000_000),
        None => Some(default.hint_replay_per_s),
    };

    let speculative_delay_ms = match fields.get("speculative_delay") {
        Some(node) => reader.duration_ms(node, "speculative_delay", 1..=DURATION_MAX_MS).map(Some),
        None => Some(None),
    };
    let speculative_percentile = match fields.get("speculative_percentile") {
        Some(node) => reader.number(node, "speculative_percentile", 50..=99).map(Some),
        None => Some(None),
    };

    let phi_threshold = match fields.get("phi_threshold") {
        Some(node) => reader.number(node, "phi_threshold", 1..=ClusterConfig::PHI_THRESHOLD_MAX.into()),
        None => Some(default.phi_threshold),
    };

    let hints = match fields.get("hints") {
        Some(node) => reader.word(node, "hints", "none, coordinator", |word| match word {
            "none" => Some(Hints::None),
            "coordinator" => Some(Hints::Coordinator),
            _ => None,
        }),
        None => Some(default.hints),
    };
    let sloppy = match fields.get("sloppy") {
        Some(node) => reader.flag(node, "sloppy"),
        None => Some(default.sloppy),
    };

    let digest_reads = match fields.get("digest_reads") {
        Some(node) => reader.flag(node, "digest_reads"),
        None => Some(default.digest_reads),
    };
    let detection = match fields.get("detection") {
        Some(node) => reader.word(node, "detection", "timeout, phi", |word| match word {
            "timeout" => Some(Detection::Timeout),
            "phi" => Some(Detection::Phi),
            _ => None,
        }),
        None => Some(default.detection),
    };

    let config = ClusterConfig {
        members: (1..=nodes?).map(NodeId).collect(),
        replication: replication?,
        vnodes: vnodes?,
        read_repair: read_repair?,
        request_timeout_ms: request_timeout_ms?,
        repair_patience_ms: repair_patience_ms?,
        requests_max: requests_max?,
        heartbeat_interval_ms: heartbeat_interval_ms?,
        heartbeat_timeout_ms: heartbeat_timeout_ms?,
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
        reader.note(with_help(node.place, &format!("invalid cluster settings: {error}")));
    }
    Some(config)
}

/// Converts an error message that may end in a `help:` line, so that the help is shown below the
/// source line.
fn with_help(place: Place, message: &str) -> Mistake {
    match message.rsplit_once("\nhelp: ") {
        Some((summary, help)) => Mistake::new(place, summary).help(help),
        None => Mistake::new(place, message),
    }
}

/// Reads `phases`. Also returns the position to report if the fault phase is too short.
fn read_phases(node: &Node, faults: Option<&Node>, reader: &mut Reader) -> Option<(Phases, Place)> {
    let fields = reader.section(node, "phases", PHASES_KEYS)?;
    let mut phase = |key: &'static str, default_ms: u64| match fields.get(key) {
        Some(node) => reader.duration_ms(node, key, 0..=DURATION_MAX_MS),
        None => Some(default_ms),
    };
    let warmup_ms = phase("warmup", 0);
    let healed_ms = phase("healed", 0);
    let converge_within_ms = phase("converge_within", CONVERGE_WITHIN_DEFAULT_MS);
    let faults_node = if faults.is_some() { fields.need("faults", reader) } else { fields.get("faults") };
    let faults_ms = match faults_node {
        Some(node) => reader.duration_ms(node, "faults", 0..=DURATION_MAX_MS),
        None if faults.is_some() => None,
        None => Some(0),
    };
    if let (None, Some(phase), Some(1..)) = (faults, faults_node, faults_ms) {
        let diagnostic = Mistake::new(phase.place, "`phases.faults` is set, but the campaign has no faults");
        reader.note(diagnostic.help("add a `faults` section, or use `phases.warmup` instead of `phases.faults`"));
    }
    let phases = Phases {
        warmup_ms: warmup_ms?,
        faults_ms: faults_ms?,
        healed_ms: healed_ms?,
        converge_within_ms: converge_within_ms?,
    };
    Some((phases, faults_node.map_or(node.place, |node| node.place)))
}

fn check_operation_count(workload: &WorkloadSpec, rate: Place, phases: &Phases, place: Place, reader: &mut Reader) {
    let load_ms = phases.load_ms();
    if load_ms == 0 {
        let diagnostic = Mistake::new(place, "all phases have length 0, so no operation would run");
        reader.note(diagnostic.help("set `warmup`, `faults` or `healed` to a duration such as 5s"));
    }
    let operations = load_ms * u64::from(workload.rate_per_s()) / 1000;
    if operations > OPERATIONS_MAX {
        let message = format!("a run of {} at this rate has too many operations: {operations}", show_ms(load_ms));
        let diagnostic = Mistake::new(rate, message).allowed(format!("up to {OPERATIONS_MAX} operations per run"));
        reader.note(diagnostic.help("lower `rate`, or shorten the phases"));
    } else if let Some(length) = workload.load().settings.number("txn_length")
        && operations * length > STEPS_MAX
    {
        let message = format!("{operations} transactions of up to {length} steps do not fit in a plan");
        let diagnostic = Mistake::new(rate, message).allowed(format!("up to {STEPS_MAX} steps per run"));
        reader.note(diagnostic.help("lower `rate` or `txn_length`, or shorten the phases"));
    } else if let Some(message) = crate::argument_size::excess(workload, operations) {
        reader
            .note(Mistake::new(rate, message).help("use shorter lists and strings, a lower `rate` or shorter phases"));
    }
}

fn read_limits(node: &Node, is_subject: bool, reader: &mut Reader) -> Option<BTreeMap<String, (u64, u64)>> {
    if is_subject {
        reader.note(
            Mistake::new(node.place, "`limits` cannot be checked, because the nodes of a subject report no counters")
                .help("remove `limits`"),
        );
    }
    let mut limits = BTreeMap::new();
    for (counter, value) in
        reader.map(node, "limits", "a map from counters to maximums or ranges, such as {hints_dropped: 0}")?
    {
        let limit = match value.value {
            Value::List(_) => reader.range(value, &counter.name, 0..=u64::MAX),
            _ => reader.number(value, &counter.name, 0..=u64::MAX).map(|max| (0, max)),
        };
        limits.extend(limit.map(|limit| (counter.name.clone(), limit)));
    }
    Some(limits)
}

fn read_expectations(
    node: &Node,
    workload: Option<&WorkloadSpec>,
    (is_subject, subject): (bool, Option<&Subject>),
    reader: &mut Reader,
) -> Option<BTreeMap<String, Expectation>> {
    let allowed = || join(["holds", "violated", "any"]);
    let entries = reader.map(node, "expect", "a map from models to verdicts, such as {convergence: holds}")?;
    let mut checkers = workload.map_or_else(Vec::new, |workload| workload.checkers().to_vec());
    let mut on_demand = workload.map_or_else(Vec::new, |workload| workload.checkers_on_demand());
    if is_subject {
        // A subject runs only the checkers that its campaign names, and none that need the state
        // reported by Hearsay's own node.
        on_demand.append(&mut checkers);
        on_demand.retain(|checker| !requires_own_node(checker, workload, subject));
        on_demand.push(RESTARTS);
    }
    on_demand.push(FORBIDDEN_LOGS);

    let mut expect: BTreeMap<String, Expectation> =
        checkers.iter().map(|checker| ((*checker).to_owned(), Expectation::Any)).collect();
    // The main checker must hold unless the campaign names it.
    expect.retain(|checker, _| workload.and_then(WorkloadSpec::main_checker) != Some(checker));

    for (checker, value) in entries {
        let expectation = reader.word(value, &checker.name, &allowed(), |word| word.parse().ok());
        if let Some(workload) = workload
            && !checkers.contains(&checker.name.as_str())
            && !on_demand.contains(&checker.name.as_str())
        {
            let message = match is_subject && requires_own_node(&checker.name, Some(workload), subject) {
                true if checker.name == "convergence" => {
                    "`convergence` is not applicable to a subject unless it has a \
                    client program and runs the `register` or `broadcast` workload"
                        .to_owned()
                }
                true => {
                    format!("`{}` is not applicable to a subject, whose nodes do not report their data", checker.name)
                }
                false if workload.name() == "set" && ["set", "set-full", "removals"].contains(&&*checker.name) => {
                    "`removals` needs `remove` in the workload's `mix`, and `set` and `set-full` need a mix without it"
                        .to_owned()
                }
                false => format!("the `{}` workload has no model `{}`", workload.name(), checker.name),
            };
            let available = [checkers.as_slice(), &on_demand].concat();
            let diagnostic = Mistake::new(checker.place, message).allowed(join(available.iter().copied()));
            reader.note_nearest(diagnostic, &checker.name, &available);
        }

        if let Some(expectation) = expectation {
            expect.insert(checker.name.clone(), expectation);
        }
    }
    Some(expect)
}
