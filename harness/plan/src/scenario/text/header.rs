//! Writes the sections of a scenario other than its steps.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

use hearsay_core::{SETTINGS, SettingValues};
use hearsay_faults::reading::{Node, Omitted, Shape, show_ms};
use hearsay_workloads::{COMMAND, CounterSpec, Expectation, Level, MEMBERSHIP, Mix, RECOVERY, SetSpec, WorkloadSpec};
use serde_json::Value;

use super::{FlowMap, NotExpressible, SUBJECT_FILE, flow, list, serialized, string};
use crate::Plan;
use crate::bounds::CONVERGE_WITHIN_DEFAULT_MS;
use crate::campaign::{default_cluster, is_setting, keys_of_workload};
use crate::measures::Measure;
use crate::script::{COMMAND_PREFIX, STEPS, verbs};
use crate::subject::{self, Direction, Subject, standard_workloads};
use crate::targets::count;

const OVERDUE_SKIP_DEFAULT_MS: u64 = 1_000;
/// The settings of a workload that also apply to the operations of steps.
const SETTINGS_OF_STEPS: [&str; 5] = ["isolation", "lease", "max_staleness", "max_stale_reads", "page"];
/// From this size on, the default failure detector depends on the campaign.
const SWIM_NODES_MIN: usize = 20;

fn limits(plan: &Plan) -> String {
    let bounds = |(name, (min, max)): (&String, &(u64, u64))| match Measure::named(name) {
        Some(measure) => format!("{name}: {}", measure.write(*max)),
        None => format!("{}: [{min}, {max}]", string(name)),
    };
    format!("{{{}}}", Vec::from_iter(plan.limits.iter().map(bounds)).join(", "))
}

/// Returns the sections that precede the steps, and the subject's file if the scenario needs one.
pub(super) fn write(plan: &Plan, about: &str, directory: &Path) -> Result<(String, Option<String>), NotExpressible> {
    let mut sections = FlowMap::default();
    sections.add("campaign", string(&plan.campaign));
    sections.add("about", string(about));
    let file = plan.subject.as_ref().and_then(|subject| add_subject(plan, subject, directory, &mut sections));
    sections.add_some("cluster", plan.subject.is_none().then(|| own_cluster(plan)));
    sections.add_some("zones", (!plan.zones.is_empty()).then(|| zones(plan)));
    sections.add_some("disk", (!plan.disk.is_empty()).then(|| flow(&serialized(&plan.disk))));
    sections.add_some("workload", workload(plan)?);
    let preload = plan.preload.map(|preload| crate::Preload { within_ms: None, ..preload });
    sections.add_some("preload", preload.map(|preload| flow(&serialized(&preload))));

    if plan.phases.limits_differences || plan.phases.converge_within_ms != CONVERGE_WITHIN_DEFAULT_MS {
        sections.add("phases", format!("{{converge_within: {}}}", show_ms(plan.phases.converge_within_ms)));
    }
    sections.add_some("limits", (!plan.limits.is_empty()).then(|| limits(plan)));
    for (key, patterns) in
        [("forbidden_logs", &plan.log_patterns.forbidden), ("allowed_logs", &plan.log_patterns.allowed)]
    {
        sections.add_some(key, (!patterns.is_empty()).then(|| flow(&serialized(patterns))));
    }

    let mut text = String::new();
    for (key, value) in &sections.0 {
        _ = writeln!(text, "{key}: {value}");
    }
    Ok((text, file))
}

/// Returns the `expect` section. It waives the models that the file would expect by default, but the plan does not.
pub(super) fn expectations(plan: &Plan) -> String {
    let mut defaults = Vec::new();
    if let Some(subject) = &plan.subject
        && (plan.runs_workload() || plan.steps.iter().any(|step| step.operation().is_some()))
    {
        let promised = subject.promises_for(&plan.workload);
        defaults.extend(promised.into_iter().filter_map(|(model, must_hold)| must_hold.then_some(model)));
    }
    defaults.extend(plan.workload.main_checker().filter(|model| *model == MEMBERSHIP));
    defaults.extend((!plan.faults.is_empty()).then_some(RECOVERY));
    let mut all = BTreeMap::from_iter(defaults.into_iter().map(|model| (model, Expectation::Any)));
    all.extend(plan.expect.iter().map(|(model, expectation)| (model.as_str(), *expectation)));

    // Only a promise that the file does not name has exempt keys.
    all.retain(|model, _| !plan.exemptions.contains_key(*model));
    if all.len() > 1 && all.get(STEPS) == Some(&Expectation::Holds) {
        all.remove(STEPS);
    }
    let mut expect = FlowMap::default();
    for (model, expectation) in all {
        expect.add(model, expectation);
    }
    format!("expect: {expect}\n")
}

/// Adds `subject`, `parameters` and `cluster`. Returns a copy of the subject unless the scenario can refer to the user's
/// file or to a shipped subject. With such a reference, the scenario sees a later fix.
fn add_subject(plan: &Plan, subject: &Subject, directory: &Path, sections: &mut FlowMap) -> Option<String> {
    let mut subject = subject.clone();
    subject.faults.retain(|name, _| !name.starts_with(COMMAND_PREFIX));
    let mut reference = subject.name.clone();
    let original = match subject.loaded_from.take() {
        Some(mut file) => {
            let loaded = subject::load(&file.to_string_lossy(), Path::new("")).ok();
            super::make_relative(&mut file, directory);
            reference = file.display().to_string();
            loaded
                .filter(|loaded| loaded.name == subject.name && loaded.parameters.keys().eq(subject.parameters.keys()))
        }
        None => hearsay_workloads::subject(&subject.name)
            .and_then(|_| subject::load(&subject.name, Path::new("")).ok())
            .filter(|shipped| configured_like(shipped.clone(), &subject) == configured_like(subject.clone(), &subject)),
    };

    sections.add("subject", string(if original.is_some() { &reference } else { SUBJECT_FILE }));
    let mut parameters = FlowMap::default();
    for (name, value) in &mut subject.parameters {
        // The scenario names the values that a seed has chosen, and the subject's file keeps its defaults.
        let varied = plan.varied.iter().find(|it| it.is_parameter && it.name == *name && !it.is_default());
        let is_changed = original.as_ref().is_some_and(|original| original.parameters.get(name) != Some(value))
            && !subject.secret_sources.keys().any(|id| value.contains(&format!("{{secret.{id}}}")));
        parameters.add_some(name, (is_changed || varied.is_some()).then(|| string(value)));
        if let Some(varied) = varied {
            varied.default_value().clone_into(value);
        }
    }
    sections.add_some("parameters", (!parameters.0.is_empty()).then_some(parameters));

    let nodes = count(&plan.cluster.members);
    let stated = original.as_ref().unwrap_or(&subject);
    let mut roles = FlowMap::default();
    for (name, role) in subject.roles.iter() {
        let is_changed = stated.roles.get(name).is_some_and(|stated| stated.nodes != role.nodes);
        roles.add_some(name, is_changed.then_some(role.nodes));
    }
    if !roles.0.is_empty() {
        sections.add("cluster", format!("{{roles: {roles}}}"));
    } else if nodes != stated.nodes {
        sections.add("cluster", format!("{{nodes: {nodes}}}"));
    }
    original.is_none().then(|| serde_yaml::to_string(&subject).expect("a subject always serializes"))
}

/// Gives a subject the choices that a campaign has made for `other`.
fn configured_like(mut subject: Subject, other: &Subject) -> Subject {
    subject.parameters.clone_from(&other.parameters);
    subject.choose_silent_power_cuts(None);
    for direction in Direction::BOTH {
        if let Some(name) = other.levels.selected(direction) {
            subject.levels.select(direction, name.to_owned());
        }
    }
    subject
}

fn own_cluster(plan: &Plan) -> FlowMap {
    let config = &plan.cluster;
    let defaults = default_cluster(count(&config.members), config.dissemination.clone());
    let values = serialized(config);

    let mut cluster = FlowMap::default();
    cluster.add("nodes", config.members.len());
    for setting in SETTINGS {
        let is_needed = setting.campaign_key == "detection" && config.members.len() >= SWIM_NODES_MIN;
        let value = (is_needed || setting.differs(config, &defaults)).then_some(&values[setting.name]);
        let yaml = value.map(|value| match (setting.values, value.as_u64()) {
            (SettingValues::Milliseconds(..), Some(ms)) => show_ms(ms),
            _ => flow(value),
        });
        cluster.add_some(setting.campaign_key, yaml);
    }

    if let Some(layer) = &config.dissemination {
        let mut keys = FlowMap::default();
        keys.add("protocol", flow(&serialized(&layer.protocol)));
        keys.add("membership", flow(&serialized(&layer.membership)));
        keys.add("exchange_interval", show_ms(layer.exchange.interval_ms));
        if layer.membership == hearsay_core::dissemination::MembershipKind::HyParView {
            keys.add("active_view", layer.hyparview.active_max);
            keys.add("probe_interval", show_ms(layer.hyparview.probe_interval_ms));
            keys.add("shuffle_interval", show_ms(layer.hyparview.shuffle_interval_ms));
        }
        cluster.add("dissemination", keys);
    }
    cluster
}

fn zones(plan: &Plan) -> FlowMap {
    let all = &plan.zones.list;
    let by_zone =
        |value: &dyn Fn(usize) -> String| FlowMap((0..all.len()).map(|at| (all[at].name.clone(), value(at))).collect());
    let members = |at: usize| list(all[at].nodes.iter().filter(|node| plan.cluster.members.contains(node)));
    let latencies = |from: usize| {
        let mut latencies = by_zone(&|to| show_ms(all[from].latency_ms[to]));
        latencies.0.remove(from);
        latencies.to_string()
    };

    let mut zones = FlowMap::default();
    zones.add("names", list(all.iter().map(|zone| string(&zone.name))));
    zones.add("nodes", by_zone(&members));
    zones.add_some("latency", plan.zones.have_latency().then(|| by_zone(&latencies)));
    let has_factors = !plan.zones.factors().is_empty();
    zones.add_some("replication", has_factors.then(|| by_zone(&|at| all[at].replication.unwrap_or(0).to_string())));
    zones.add_some("failover", if plan.runs_workload() { plan.zones.failover_ms.map(show_ms) } else { None });
    zones
}

/// Returns the `workload` section, unless the steps imply it.
fn workload(plan: &Plan) -> Result<Option<String>, NotExpressible> {
    let name = plan.workload.name();
    if plan.workload.command().is_some_and(|spec| spec.programs().next().is_none()) {
        return Ok(Some(format!("{{{COMMAND}: {{}}}}")));
    }
    let has_steps = !verbs::of_workload(name).is_empty() || matches!(plan.workload, WorkloadSpec::Membership(_));
    if !has_steps || matches!(plan.workload, WorkloadSpec::Custom(_)) {
        return Err(NotExpressible(name));
    }

    let load = plan.workload.load();
    let table = keys_of_workload(name);
    let mut keys = FlowMap::default();
    let (read_level, write_level) = plan.level_names();
    for (direction, level) in Direction::BOTH.into_iter().zip([read_level, write_level]) {
        let named = plan.subject.as_ref().and_then(|subject| subject.levels.names(direction).first().copied());
        let is_default = named.map_or(Level::Quorum.to_string(), str::to_owned) == level;
        keys.add_some(direction.key(), (!is_default).then(|| string(&level)));
    }
    keys.add_some("read_primaries", load.read_primaries);
    keys.add_some("write_primaries", load.write_primaries);
    let has_own_timeout = load.client_timeout_ms != 2 * plan.cluster.request_timeout_ms;
    keys.add_some("client_timeout", has_own_timeout.then(|| show_ms(load.client_timeout_ms)));
    keys.add_some("value_bytes", Some(load.value_bytes).filter(|bytes| *bytes > 0));
    keys.add_some("at_most", gossip_bounds(plan));
    if let WorkloadSpec::Membership(polls) = &plan.workload {
        keys.add("interval", show_ms(polls.interval_ms));
        keys.add_some("detect_within", polls.detect_within_ms.map(show_ms));
    }
    if plan.runs_workload() {
        add_generator_keys(plan, &mut keys);
    }

    let settings = serialized(&load.settings);
    let applies = |name: &str| plan.runs_workload() || SETTINGS_OF_STEPS.contains(&name);
    for key in table.iter().filter(|key| is_setting(key) && applies(key.name)) {
        let yaml = match (key.shape, &settings[key.name]) {
            (_, Value::Null) => continue,
            (Shape::Duration(..), value) => show_ms(value.as_u64().unwrap_or(0)),
            (_, value) => flow(value),
        };
        let is_default =
            matches!(key.omitted, Omitted::Default(text) if Node::parse(text).ok() == Node::parse(&yaml).ok());
        keys.add_some(key.name, (!is_default).then_some(yaml));
    }
    keys.0.retain(|(key, _)| table.iter().any(|known| known.name == key));

    let first = plan.subject.as_ref().and_then(|subject| standard_workloads(subject).first().copied());
    let is_implied = keys.0.is_empty() && name == "register" && first.is_none_or(|first| first == name);
    Ok((!is_implied).then(|| format!("{{{name}: {keys}}}")))
}

fn gossip_bounds(plan: &Plan) -> Option<FlowMap> {
    let bounds = plan.workload.gossip_bounds();
    let mut keys = FlowMap::default();
    for (key, percent) in [
        ("duplicates", bounds.duplicates_percent),
        ("grafts", bounds.grafts_percent),
        ("control", bounds.control_percent),
        ("evictions", bounds.evictions_percent),
        ("incarnations", bounds.incarnations_percent),
        ("table_entries", bounds.left_percent),
    ] {
        keys.add_some(key, percent.map(|percent| format!("{percent}%")));
    }
    Some(keys).filter(|keys| !keys.0.is_empty())
}

fn add_generator_keys(plan: &Plan, keys: &mut FlowMap) {
    let load = plan.workload.load();
    keys.add("keys", load.keys);
    keys.add("clients", load.clients);
    keys.add("rate", load.rate_per_s);
    keys.add_some("sticky", Some(load.sticky_clients).filter(|clients| *clients > 0));
    keys.add_some("key_life", Some(load.key_life_ms).filter(|ms| *ms > 0).map(show_ms));
    keys.add_some("key_choice", load.hot.is_none().then(|| flow(&serialized(&load.key_choice))));
    keys.add_some("hot", load.hot.map(|hot| format!("{{keys: {}, share: {}}}", hot.keys, hot.share_percent)));

    keys.add_some("overdue_skip", Some(load.overdue_skip_ms).filter(|ms| *ms != OVERDUE_SKIP_DEFAULT_MS).map(show_ms));
    keys.add_some("success_in_faults", load.success_in_faults_percent.map(|percent| format!("{percent}%")));
    match &plan.workload {
        WorkloadSpec::Scan(scan) => {
            keys.add("groups", scan.groups);
            keys.add("limit", scan.limit_max);
        }
        WorkloadSpec::Broadcast(publish) | WorkloadSpec::Options(publish) => keys.add("shared", publish.shared_percent),
        _ => {}
    }

    let weights = mix(&plan.workload).into_iter().filter(|(_, weight)| *weight > 0);
    keys.add("mix", FlowMap(weights.map(|(name, weight)| (name.to_owned(), weight.to_string())).collect()));
}

/// Returns the weight of each operation. A plan has added the weights of related operations, and stores their ratio.
fn mix(workload: &WorkloadSpec) -> Vec<(&'static str, u32)> {
    let Mix { read, write, delete } = workload.load().mix;
    // The parser rounds a percentage down.
    let part = |weight: u32, percent: u32| (weight * percent).div_ceil(100);
    match workload {
        WorkloadSpec::Set(SetSpec { updates_percent, .. })
        | WorkloadSpec::Counter(CounterSpec { updates_percent, .. }) => {
            let update = part(write, *updates_percent);
            vec![("read", read), ("add", write - update), ("update", update), ("remove", delete)]
        }
        WorkloadSpec::Scan(spec) => {
            let scan = part(read, spec.scans_percent);
            vec![("read", read - scan), ("scan", scan), ("write", write), ("delete", delete)]
        }
        _ => {
            let names = workload.data_type().map_or(["read", "write", "delete"], |data| data.definition().mix_names);
            names.into_iter().zip([read, write, delete]).collect()
        }
    }
}
