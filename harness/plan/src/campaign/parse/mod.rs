//! Parses a campaign file into a validated [`Campaign`], and records the position of each error.
//!
//! This module reads the top-level keys and the `phases` and `limits` sections.
//! Its submodules read the other sections.
//!
//! A *subject* is a third-party system under test. `dcc` (dotted causal containers) is the conflict
//! mode that keeps concurrent values.

mod cluster;
mod command;
mod custom;
mod expect;
mod faults;
mod gossip;
mod preload;
mod ring;
mod steps;
mod subject;
mod subject_settings;
mod swarm;
mod target;
mod when;
mod workload;
mod workload_settings;
mod zones;

use std::collections::BTreeMap;
use std::path::Path;

use crate::measures::Measure;
use hearsay_core::ClusterConfig;
use hearsay_workloads::{Expectation, OPERATIONS_MAX, Setting, WorkloadSpec};

pub(crate) use self::cluster::default_config as default_cluster;
use self::cluster::{default_to_swim, read_cluster};
pub(super) use self::expect::is_all_guarantees;
use self::faults::read_faults;
use self::ring::check_ring;
pub(super) use self::steps::with_implied_workload;
use self::subject::{check_maelstrom, check_subject, read_subject, read_subject_cluster};
use self::subject_settings::{read_parameters, take_named_levels, use_default_levels};
use self::swarm::{SwarmContext, read_swarm};
use self::workload::read_workload;
use crate::bounds::{BROADCASTS_MAX, CONVERGE_WITHIN_DEFAULT_MS, NAMES_ALLOWED, is_campaign_name};
use crate::campaign::keys::{CAMPAIGN_KEYS, PHASES_KEYS};
use crate::campaign::types::{Campaign, FaultSchedule, Phases, Script, Swarm};
use crate::campaign::unused_keys::{audit, refuse_node_keys};
use crate::preload::PRELOAD;
use crate::script::{STEPS, starts_workload};
use crate::subject::Subject;
use crate::targets::{Cluster, count};
use crate::{LogPatterns, Zones};
use hearsay_faults::reading::{Fields, Mistake, Mistakes, Node, Place, Reader, Value, show_ms};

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
pub(crate) fn parse_in(file: &str, text: &str, directory: &Path) -> Result<Campaign, Mistakes> {
    let parsed = Node::parse(text).map_err(|error| vec![error]).and_then(|root| parse_tree(&root, text, directory));
    let (mut campaign, warnings) = parsed.map_err(|errors| Mistakes::new(file, text, errors))?;
    let format = |warning| Mistakes::new(file, text, vec![warning]).to_string();
    campaign.warnings = warnings.into_iter().map(format).collect();
    Ok(campaign)
}

/// Converts the YAML tree of a campaign. Returns the campaign with its warnings, or the errors.
/// `text` is the file's content, which has the exact spelling of numbers.
pub(super) fn parse_tree(root: &Node, text: &str, directory: &Path) -> Result<(Campaign, Vec<Mistake>), Vec<Mistake>> {
    let root = &*with_implied_workload(root, directory);
    let mut reader = Reader::default();
    let Some(campaign) = read_campaign(root, text, directory, &mut reader) else {
        return Err(reader.mistakes);
    };
    if !reader.mistakes.is_empty() {
        return Err(reader.mistakes);
    }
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

    let System { mut subject, cluster, zones } = read_system(root, &fields, text, directory, reader)?;
    let config = cluster.as_ref();
    let mut workload = fields.need("workload", reader).and_then(|node| {
        let node = take_named_levels(node, subject.as_mut().and_then(Option::as_mut), reader);
        let mut workload = read_workload(&node, config, subject.is_some(), directory, reader)?;
        for subject in subject.iter().flatten() {
            use_default_levels(&mut workload.spec, subject);
        }
        Some(workload)
    });
    let scenario = match fields.get(STEPS) {
        Some(_) if matches!(subject, Some(None)) => return None,
        Some(node) => {
            let spec = &mut workload.as_mut()?.spec;
            let subject = subject.as_mut().and_then(Option::as_mut);
            let nodes = count(&config?.members);
            let context =
                steps::Context { nodes, subject, zones: zones.clone(), workload: spec.name(), directory, text };
            let parsed = steps::read_steps(node, context, reader)?;
            steps::check_other_sections(&fields, &parsed.script.steps, spec, reader);
            Some((parsed, node))
        }
        None => None,
    };
    let planned_steps = scenario.as_ref().map(|(parsed, node)| (&parsed.script.steps[..], node.place));
    let loaded_subject = subject.as_ref().and_then(Option::as_ref);

    let phases = match planned_steps {
        Some(steps) => steps::read_phases(fields.get("phases"), steps, reader).map(|phases| (phases, steps.1)),
        None => fields.need("phases", reader).and_then(|node| read_phases(node, fields.get("faults"), reader)),
    };
    if let Some(workload) = &workload
        && let Some((phases, place)) = &phases
        && planned_steps.is_none_or(|(steps, _)| starts_workload(steps))
    {
        check_operation_count(&workload.spec, workload.rate_place, phases, *place, reader);
    }

    let fault_phase = phases.as_ref().map(|(phases, place)| (phases.faults_ms, *place));
    let faults = match planned_steps {
        Some(_) => Some(None),
        None => read_schedule(&fields, config, &zones, loaded_subject, fault_phase, reader),
    };

    let workload_spec = workload.as_ref().map(|workload| &workload.spec);
    let context = expect::Context {
        fields: &fields,
        subject: loaded_subject,
        cluster: config,
        zones: &zones,
        workload: workload_spec,
        faults: faults.as_ref().map(Option::as_ref),
        phases: phases.as_ref().map(|(phases, _)| phases),
        steps: planned_steps.map(|(steps, _)| steps),
    };
    let expect = expect::read_expectations(&context, reader);

    let given_workload = workload_spec.zip(fields.get("workload"));
    if let Some((workload, node)) = given_workload {
        check_staleness_bound(workload, node, reader);
    }
    let given_faults = faults.as_ref().and_then(Option::as_ref).zip(fields.get("faults"));
    if subject.is_some() {
        check_subject(loaded_subject, given_workload, given_faults, reader);
        check_maelstrom(loaded_subject, given_workload, given_faults, reader);
    } else {
        check_own_node(given_workload, given_faults, reader);
        if let Some(workload) = &workload
            && let Some((phases, _)) = &phases
            && let Some(expect) = &expect
        {
            check_broadcast_count(&workload.spec, workload.rate_place, phases, &expect.all, reader);
        }
    }

    let swarm = match (fields.get("swarm"), &cluster, &workload, &phases, &expect) {
        (None, ..) => Some(Swarm::default()),
        (Some(node), Some(cluster), Some(workload), Some((phases, place)), Some(expect)) => {
            let context = SwarmContext {
                cluster,
                subject: loaded_subject,
                zones: &zones,
                workload: &workload.spec,
                phases,
                place: *place,
                expect: &expect.named,
                by_promise: expect.follow_guarantees(),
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
    let disk_failure = match &scenario {
        Some((parsed, _)) => parsed.disk_failure,
        None => crate::disk::read_failure_mode(fields.get("faults"), reader),
    };
    let log_patterns = LogPatterns::read(&fields, reader);

    let mut workload = workload?.spec;
    let preload = match fields.get(PRELOAD) {
        Some(node) if !matches!(subject, Some(None)) => {
            Some(preload::read_preload(node, loaded_subject, &workload, reader)?)
        }
        _ => None,
    };
    let expect = expect?;
    if fields.get("faults").is_some() {
        workload_settings::default_cold_keys(
            &mut workload,
            &expect.all,
            &phases.as_ref()?.0,
            fields.get("subject").is_some(),
        );
    }

    let mut campaign = Campaign {
        name: name?,
        about: about?,
        subject: match subject {
            Some(subject) => {
                Some(faults::with_power_cuts(subject?, faults.as_ref()?.as_ref().zip(fields.get("faults"))))
            }
            None => None,
        },
        cluster: cluster?,
        zones,
        disk,
        disk_failure,
        workload,
        preload,
        phases: phases?.0,
        faults: faults?,
        script: scenario
            .as_ref()
            .map(|(parsed, _)| Script { exemptions: expect.exemptions.clone(), ..parsed.script.clone() }),
        swarm: swarm?,
        varied: Vec::new(),
        fixed_models: expect::fixed_models(&expect),
        secondary_models: expect.secondary,
        by_promise: expect.is_derived,
        expect: expect.all,
        limits: limits?,
        log_patterns,
        is_swim_by_default: false,
        warnings: Vec::new(),
    };
    let listed = fields.get("faults").and_then(|node| steps::entry(node, faults::LASTING));
    let lasting_place =
        listed.map(|node| node.place).or(scenario.as_ref().and_then(|(parsed, _)| parsed.lasting_place));
    default_to_swim(&mut campaign, fields.get("cluster"));
    if let Some((parsed, node)) = scenario
        && reader.mistakes.is_empty()
    {
        steps::report_problems(&campaign, node, &parsed.places, reader);
    }
    if let Some(place) = lasting_place
        && reader.mistakes.is_empty()
        && let Some(problem) = campaign.lasting_problem()
    {
        reader.note(problem.at(place));
    }
    Some(campaign)
}

/// The system under test. A part that is invalid is `None`.
struct System {
    /// The outer value is `None` for Hearsay's own node.
    subject: Option<Option<Subject>>,
    cluster: Option<ClusterConfig>,
    zones: Zones,
}

/// Reads `subject`, `parameters`, `cluster` and `zones`.
fn read_system(root: &Node, fields: &Fields<'_>, text: &str, directory: &Path, reader: &mut Reader) -> Option<System> {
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
    let errors_before = reader.mistakes.len();
    let mut cluster = match &mut subject {
        Some(subject) => read_subject_cluster(fields, subject.as_mut(), reader),
        None => fields.need("cluster", reader).and_then(|node| read_cluster(node, reader)),
    };
    // The targets and levels in later sections cannot be checked without the zones.
    let zones = match fields.get("zones") {
        Some(_) if reader.mistakes.len() > errors_before || matches!(subject, Some(None)) => return None,
        Some(node) => zones::read_zones(node, cluster.as_mut()?, subject.iter().flatten().next(), reader)?,
        None => Zones::default(),
    };
    Some(System { subject, cluster, zones })
}

/// Reads `faults`. The inner value is `None` if the campaign has no faults.
fn read_schedule(
    fields: &Fields<'_>,
    cluster: Option<&ClusterConfig>,
    zones: &Zones,
    subject: Option<&Subject>,
    phase: Option<(u64, Place)>,
    reader: &mut Reader,
) -> Option<Option<FaultSchedule>> {
    let Some(node) = fields.get("faults") else { return Some(None) };
    let targets = Cluster::new(cluster.map_or(0, |cluster| count(&cluster.members)), subject, zones);
    let schedule = read_faults(node, &targets, phase, reader)?;
    if let Some(cluster) = cluster {
        check_ring(&schedule, cluster, zones, subject.is_some(), fields.get("swarm"), node, reader);
    }
    Some(Some(schedule))
}

/// Refuses a bound on staleness if no read of the workload can be stale.
fn check_staleness_bound(workload: &WorkloadSpec, node: &Node, reader: &mut Reader) {
    let load = workload.load();
    if load.settings.bounds_staleness() && (load.mix.read == 0 || load.mix.write == 0) {
        let diagnostic = Mistake::new(node.place, "staleness cannot be measured without both reads and writes");
        reader.note(diagnostic.help("add both to `mix`, or remove `max_staleness` and `max_stale_reads`"));
    }
}

/// Refuses the workloads and fault targets that need a subject.
fn check_own_node(
    workload: Option<(&WorkloadSpec, &Node)>,
    faults: Option<(&FaultSchedule, &Node)>,
    reader: &mut Reader,
) {
    if let Some((WorkloadSpec::Data(data), node)) = workload {
        let message = format!("Hearsay's own node does not support the `{}` workload", data.data.name());
        reader.note(Mistake::new(node.place, message).help("add a `subject`, or use another workload"));
    }
    if let Some((FaultSchedule { at_leader: true, .. }, node)) = faults {
        let diagnostic = Mistake::new(node.place, "Hearsay's own cluster has no leader");
        reader.note(diagnostic.help("remove `faults.target`"));
    }
}

/// Checks that Hearsay's own node can report all deliveries, if an expectation depends on them.
fn check_broadcast_count(
    workload: &WorkloadSpec,
    rate: Place,
    phases: &Phases,
    expect: &BTreeMap<String, Expectation>,
    reader: &mut Reader,
) {
    let is_expected = |model: &str| expect.get(model).is_some_and(|verdict| *verdict != Expectation::Any);
    let is_checked = is_expected("broadcast") || is_expected("convergence");
    let count = phases.load_ms() * u64::from(workload.rate_per_s()) / 1000;
    if matches!(workload, WorkloadSpec::Broadcast(_)) && is_checked && count > BROADCASTS_MAX {
        let message = format!("a node cannot report all {count} broadcasts of this run, so they cannot be checked");
        let diagnostic = Mistake::new(rate, message).allowed(format!("up to {BROADCASTS_MAX} broadcasts per run"));
        reader.note(diagnostic.help("lower `rate`, or shorten the phases"));
    }
}

fn read_name(node: &Node, reader: &mut Reader) -> Option<String> {
    let allowed = format!("{NAMES_ALLOWED}, such as my-campaign");
    reader.word(node, "campaign", &allowed, |name| is_campaign_name(name).then(|| name.to_owned()))
}

/// The maximum of the number of operations times `txn_length`. A plan file stores every step.
const STEPS_MAX: u64 = 4 * OPERATIONS_MAX;

/// Reads `phases.converge_within`.
fn read_converge_within(phases: &Fields<'_>, reader: &mut Reader) -> Option<u64> {
    match phases.get("converge_within") {
        Some(_) => phases.number("converge_within", reader),
        None => Some(CONVERGE_WITHIN_DEFAULT_MS),
    }
}

/// Reads `phases`. Also returns the position to report if the fault phase is too short.
fn read_phases(node: &Node, faults: Option<&Node>, reader: &mut Reader) -> Option<(Phases, Place)> {
    let fields = reader.section(node, "phases", PHASES_KEYS)?;
    let warmup_ms = fields.number("warmup", reader);
    let healed_ms = fields.number("healed", reader);
    let converge_within_ms = read_converge_within(&fields, reader);
    let faults_node = if faults.is_some() { fields.need("faults", reader) } else { fields.get("faults") };
    let faults_ms = if faults.is_some() && faults_node.is_none() { None } else { fields.number("faults", reader) };
    if faults.is_none()
        && let Some(phase) = faults_node
        && let Some(1..) = faults_ms
    {
        let diagnostic = Mistake::new(phase.place, "`phases.faults` is set, but the campaign has no faults");
        reader.note(diagnostic.help("add a `faults` section, or use `phases.warmup` instead of `phases.faults`"));
    }
    let phases = Phases {
        warmup_ms: warmup_ms?,
        faults_ms: faults_ms?,
        healed_ms: healed_ms?,
        converge_within_ms: converge_within_ms?,
        limits_differences: fields.get("converge_within").is_some(),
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
    } else if let Some(length) = workload.load().settings.get(Setting::TxnLength)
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
    let mut limits = BTreeMap::new();
    for (key, value) in reader.map(node, "limits", "a map such as {memory: 200MiB} or {hints_dropped: 0}")? {
        let limit = match (Measure::named(&key.name), &value.value) {
            (Some(measure), _) => measure.read(value, reader).map(|max| (0, max)),
            (None, value)
                if is_subject || matches!(value, Value::Text(text) if text.trim().parse::<u64>().is_err()) =>
            {
                let measures = Vec::from_iter(Measure::all().map(Measure::key));
                let reason =
                    if is_subject { "the nodes of a subject report no counters" } else { "a counter has no unit" };
                let message = format!("`{}` is not a measure, and {reason}", key.name);
                reader.note_nearest(
                    Mistake::new(key.place, message).allowed(measures.join(", ")),
                    &key.name,
                    &measures,
                );
                None
            }
            (None, Value::List(_)) => reader.range(value, &key.name, 0..=u64::MAX),
            (None, _) => reader.number(value, &key.name, 0..=u64::MAX).map(|max| (0, max)),
        };
        limits.extend(limit.map(|limit| (key.name.clone(), limit)));
    }
    Some(limits)
}
