//! The `swarm` section of a subject: the values that its standard campaign tries.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};
use serde::{Deserialize, Serialize};

use super::Subject;
use super::behavior::Survived;
use super::fault_pattern::FaultPattern;
use crate::bounds::PROCESSES_MAX;

/// The largest `value_bytes` of a workload.
const VALUE_BYTES_MAX: u64 = 64 * 1024;
const VALUES_MAX: usize = 100;
/// The names that rule out the deletes of a workload, and the faults during changes and commands.
pub(super) const DELETE: &str = "delete";
pub(crate) const INTERRUPTIONS: &str = "interruptions";
/// The name that rules out the rounds of bare quorums.
pub(crate) const BARE_QUORUMS: &str = "bare_quorums";
/// The kinds of faults that a pattern can have.
const PATTERN_KINDS: [&str; 11] = [
    "partition",
    "pause",
    "crash",
    "power-cut",
    "leave",
    "links",
    "lost-replies",
    "connection-reset",
    "slow-disk",
    "failing-disk",
    "full-disk",
];
const NAMES: Shape = Shape::List(&Shape::Text("name"));

pub(super) const SWARM: KeySpec = key!("swarm", Shape::Map(SWARM_KEYS), default "{}",
    "The values that the [standard campaign](standard-campaign.md#shapes) tries from seed to seed.");

const SWARM_KEYS: &[KeySpec] = &[
    key!("parameters", Shape::Dictionary("parameter", &Shape::List(&Shape::Scalar)), default "{}",
        "Up to 100 values for each parameter, in addition to its default, such as `{snapshot_every: [20, 500]}`."),
    key!("one_at_a_time", NAMES, default "[]",
        "The parameters of which at most one differs from its default in a run, such as the switches of hints, read \
         repair and anti-entropy."),
    key!("rules_out", Shape::Dictionary("parameter=value", &NAMES), default "{}",
        "The faults, fault patterns and models that a value rules out, such as `{repair=off: [wipe, convergence]}`. \
         The names `delete`, `interruptions` and `bare_quorums` are allowed too."),
    key!("without", NAMES, default "[]", "The same names as in `rules_out`, for all runs of the standard campaign."),
    key!("nodes", Shape::List(&Shape::Integer(1, PROCESSES_MAX as u64)), default "[]",
        "Further numbers of nodes for which the promises hold. Not allowed with `roles`."),
    key!("value_bytes", Shape::Integer(1, VALUE_BYTES_MAX), unset "values are small numbers",
        "The largest value that the system and its client can store, in bytes."),
];

/// The values that the standard campaign of a subject tries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SubjectSwarm {
    /// Further values of each parameter.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub parameters: BTreeMap<String, Vec<String>>,
    /// The parameters of which at most one differs from its default.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub one_at_a_time: Vec<String>,
    /// The parts of the standard campaign that each setting, written as `parameter=value`, rules out.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub rules_out: BTreeMap<String, Vec<String>>,
    /// The parts that are always ruled out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
    /// Further numbers of nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<u16>,
    /// The size of the largest value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_bytes: Option<u64>,
}

impl SubjectSwarm {
    pub(super) fn is_empty(&self) -> bool {
        *self == SubjectSwarm::default()
    }

    /// Returns whether a part of the standard campaign is ruled out with any parameters.
    pub(crate) fn excludes(&self, name: &str) -> bool {
        self.without.iter().any(|excluded| excluded == name)
    }

    /// Returns the parts of the standard campaign that are ruled out with these parameters.
    pub(crate) fn ruled_out(&self, parameters: &BTreeMap<String, String>) -> BTreeSet<String> {
        let settings = parameters.iter().map(|(name, value)| format!("{name}={value}"));
        settings.filter_map(|setting| self.rules_out.get(&setting)).flatten().chain(&self.without).cloned().collect()
    }
}

impl Subject {
    /// Returns whether a fault may interrupt a command or a change of the members, with the current parameters.
    pub fn allows_interruptions(&self) -> bool {
        !self.swarm.ruled_out(&self.parameters).contains(INTERRUPTIONS)
    }

    /// Returns one message for each problem in `swarm`.
    pub(super) fn swarm_problems(&self) -> Vec<String> {
        let swarm = &self.swarm;
        let mut problems = Vec::new();
        let parameters = Vec::from_iter(self.parameters.keys().map(String::as_str));
        for (name, values) in &swarm.parameters {
            let distinct = BTreeSet::from_iter(values).len();
            if !self.parameters.contains_key(name) {
                problems.push(unknown(name, "parameters", &parameters, "declare it under `parameters`"));
            } else if self.is_secret_name(name) {
                problems.push(format!(
                    "`swarm.parameters` lists values of the secret `{name}`, which reports would show\n\
                     help: remove them, or add `{name}` to `not_secret`"
                ));
            } else if distinct < values.len() || !(1..=VALUES_MAX).contains(&distinct) {
                problems
                    .push(format!("invalid `swarm.parameters.{name}`\nhelp: list 1 to {VALUES_MAX} different values"));
            }
        }

        let listed = Vec::from_iter(swarm.parameters.keys().map(String::as_str));
        for name in swarm.one_at_a_time.iter().filter(|name| !swarm.parameters.contains_key(*name)) {
            problems.push(unknown(name, "one_at_a_time", &listed, "list its values under `swarm.parameters`"));
        }
        problems.extend(self.exclusion_problems());

        let counts = BTreeSet::from_iter(&swarm.nodes);
        if counts.len() < swarm.nodes.len() || counts.iter().any(|count| !(1..=PROCESSES_MAX).contains(*count)) {
            problems.push(format!("invalid `swarm.nodes`\nhelp: list different numbers from 1 to {PROCESSES_MAX}"));
        }
        if !counts.is_empty() && (!self.roles.is_empty() || !self.node_names.is_empty()) {
            problems.push(
                "`swarm.nodes` cannot be combined with `roles` or `node_names`\nhelp: remove `swarm.nodes`".to_owned(),
            );
        }
        if let Some(bytes) = swarm.value_bytes.filter(|bytes| !(1..=VALUE_BYTES_MAX).contains(bytes)) {
            problems.push(format!("`swarm.value_bytes` cannot be {bytes}\nhelp: use 1 to {VALUE_BYTES_MAX}"));
        }
        problems
    }

    /// Returns the names that `rules_out` and `without` accept.
    fn excludable_names(&self) -> Vec<String> {
        let survived = Survived::ALL.into_iter().chain([Survived::LastingCrash, Survived::LastingPartition]);
        let fixed =
            PATTERN_KINDS.into_iter().chain(survived.map(Survived::name)).chain([DELETE, INTERRUPTIONS, BARE_QUORUMS]);
        let mut names = Vec::from_iter(fixed.map(str::to_owned));
        names.extend(FaultPattern::ALL[1..].iter().map(ToString::to_string));
        names.extend(self.faults.keys().cloned());
        let models = self.promised_workloads().into_iter().flat_map(|it| self.promised_checkers(it).into_keys());
        names.extend(BTreeSet::from_iter(models).into_iter().map(str::to_owned));
        names
    }

    /// Returns the problems in `rules_out` and `without`.
    fn exclusion_problems(&self) -> Vec<String> {
        let swarm = &self.swarm;
        let mut problems = Vec::new();
        let mut settings = Vec::new();
        for (name, values) in &swarm.parameters {
            settings.extend(values.iter().map(|value| format!("{name}={value}")));
        }
        let settings = Vec::from_iter(settings.iter().map(String::as_str));
        for setting in swarm.rules_out.keys().filter(|setting| !settings.contains(&setting.as_str())) {
            let help = "write `parameter=value`, with a value from `swarm.parameters`";
            problems.push(unknown(setting, "rules_out", &settings, help));
        }

        let names = self.excludable_names();
        let names = Vec::from_iter(names.iter().map(String::as_str));
        let lists = swarm.rules_out.values().map(|list| ("rules_out", list)).chain([("without", &swarm.without)]);
        for (key, list) in lists {
            for name in list.iter().filter(|name| !names.contains(&name.as_str())) {
                problems.push(unknown(name, key, &names, &format!("use one of {}", names.join(", "))));
            }
        }
        problems
    }
}

fn unknown(name: &str, key: &str, known: &[&str], help: &str) -> String {
    let nearest = hearsay_checkers::nearest(name, known.iter().copied());
    let help = nearest.map_or(help.to_owned(), |nearest| format!("did you mean `{nearest}`?"));
    format!("unknown name `{}` in `swarm.{key}`\nhelp: {help}", name.escape_debug())
}
