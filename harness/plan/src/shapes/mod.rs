//! Chooses the shape of a standard campaign for one seed: its settings, its load and its pattern of faults.

mod choices;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use hearsay_workloads::stream;
use rand::RngExt;
use serde::{Deserialize, Serialize};

pub use self::choices::plain_seed;
use self::choices::{choose, is_plain};
use crate::subject::Subject;
use crate::subject::standard::{
    BARE_QUORUMS, CampaignShape, ExtraFaults, FaultPattern, INTERRUPTIONS, KeyPattern, can_have_bare_quorums,
    can_interrupt, client_counts, value_sizes,
};

/// The keys with which `--set` selects the pattern of faults and the extra faults.
pub(crate) const FAULT_PATTERN: &str = "fault_pattern";
pub(crate) const EXTRA_FAULTS: &str = "extra_faults";

/// The number of rounds of bare quorums, which is enough to try each event of a round twice.
const BARE_QUORUM_ROUNDS: u16 = 22;

/// The campaign keys that each part of a shape changes, without the name of the workload.
const NODE_KEYS: &[&str] = &["cluster", "zones", "faults.kinds", "faults.lasting"];
const FAULT_KEYS: &[&str] =
    &["faults.kinds", "faults.between", "faults.max_concurrent", "faults.target", "faults.spares", "phases.faults"];
const CLIENT_KEYS: &[&str] = &["workload.clients", "workload.rate", "workload.sticky", "workload.sessions"];
const KEY_KEYS: &[&str] = &[
    "workload.keys",
    "workload.key_choice",
    "workload.key_life",
    "workload.writes_per_key",
    "workload.hot",
    "workload.cold_keys",
];

/// A setting of a standard campaign that varies with the seed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VariedSetting {
    /// The name of the setting.
    pub name: String,
    /// The value in this run.
    pub value: String,
    /// The values that any seed can have. The first is the default.
    pub choices: Vec<String>,
    /// Whether the setting is a parameter of the subject.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_parameter: bool,
}

impl VariedSetting {
    /// Returns the value of the plain shape.
    pub fn default_value(&self) -> &str {
        self.choices.first().unwrap_or(&self.value)
    }

    /// Returns whether this run has the value of the plain shape.
    pub fn is_default(&self) -> bool {
        self.value == self.default_value()
    }
}

/// Chooses the parts of a shape that the user has not set.
pub(crate) struct ShapeSampler<'a> {
    /// The subject, with the user's parameters and number of nodes.
    subject: &'a Subject,
    workload: &'a str,
    /// The complete paths of the keys that the user has set.
    pinned: &'a [String],
    /// The seed, unless the variation is turned off.
    seed: Option<u64>,
    varied: Vec<VariedSetting>,
}

impl<'a> ShapeSampler<'a> {
    pub(crate) fn new(subject: &'a Subject, workload: &'a str, pinned: &'a [String], seed: Option<u64>) -> Self {
        ShapeSampler { subject, workload, pinned, seed, varied: Vec::new() }
    }

    /// Completes a shape that has the user's choices, and returns it with a record of the other choices.
    pub(crate) fn sample(mut self, mut shape: CampaignShape) -> (CampaignShape, Vec<VariedSetting>) {
        let subject = self.subject;
        shape.parameters = self.sample_parameters();
        let mut parameters = subject.parameters.clone();
        parameters.extend(shape.parameters.clone());
        shape.ruled_out = subject.swarm.ruled_out(&parameters);

        if !self.is_pinned(NODE_KEYS) {
            let mut counts = vec![subject.nodes];
            counts.extend(subject.swarm.nodes.iter().filter(|count| **count != subject.nodes));
            shape.nodes = Some(self.pick("nodes", &counts));
        }
        self.sample_faults(&mut shape);
        self.sample_load(&mut shape);
        self.varied.rotate_left(shape.parameters.len());
        (shape, self.varied)
    }

    /// Returns the values of the parameters that vary.
    fn sample_parameters(&mut self) -> BTreeMap<String, String> {
        let subject = self.subject;
        let swarm = &subject.swarm;
        let is_free = |name: &str| !self.is_pinned(&[&format!("parameters.{name}")]);
        let Some(seed) = self.seed else { return BTreeMap::new() };

        let mut choices = BTreeMap::new();
        for (name, listed) in swarm.parameters.iter().filter(|(name, _)| is_free(name)) {
            let default = &subject.parameters[name];
            let others = listed.iter().filter(|value| *value != default);
            choices.insert(name, Vec::from_iter([default].into_iter().chain(others).cloned()));
        }
        // The user may have turned one mechanism off, so the others must stay.
        if !swarm.one_at_a_time.iter().all(|name| is_free(name)) {
            choices.retain(|name, _| !swarm.one_at_a_time.contains(name));
        }

        let mut turns = vec![None];
        for (name, values) in choices.iter().filter(|(name, _)| swarm.one_at_a_time.contains(name)) {
            turns.extend((1..values.len()).map(|index| Some((*name, index))));
        }
        let turn = turns[choose(seed, "one-at-a-time", turns.len())];

        let mut chosen = BTreeMap::new();
        for (name, values) in choices {
            let index = match turn {
                _ if !swarm.one_at_a_time.contains(name) => choose(seed, &format!("parameters.{name}"), values.len()),
                Some((changed, index)) if changed == name => index,
                _ => 0,
            };
            let value = values[index].clone();
            chosen.insert(name.clone(), value.clone());
            self.varied.push(VariedSetting { name: name.clone(), value, choices: values, is_parameter: true });
        }
        chosen
    }

    fn sample_faults(&mut self, shape: &mut CampaignShape) {
        if self.is_pinned(FAULT_KEYS) {
            return;
        }
        let mut subject = self.subject.clone();
        subject.nodes = shape.nodes.unwrap_or(subject.nodes);
        shape.focus = stream(self.seed.unwrap_or(1), "swarm-focus", 0).random_range(0..subject.nodes);

        if shape.pattern.is_none() {
            // The choices must not depend on the other settings, or the seeds would not take them in turn.
            let mut patterns = FaultPattern::suitable(self.subject, self.workload);
            patterns.retain(|it| *it == FaultPattern::Mixed || !self.subject.swarm.excludes(&it.to_string()));
            let mut pattern = self.pick(FAULT_PATTERN, &patterns);
            if shape.rules_out(&pattern.to_string())
                || !FaultPattern::suitable(&subject, self.workload).contains(&pattern)
            {
                pattern = FaultPattern::Mixed;
                self.correct(FAULT_PATTERN, &pattern.to_string());
            }
            shape.pattern = Some(pattern);
        }
        let pattern = shape.pattern.unwrap_or(FaultPattern::Mixed);

        if shape.extra_faults.is_none() {
            let mut extra = self.pick(EXTRA_FAULTS, &ExtraFaults::suitable(self.subject, self.workload));
            if extra.conflicts_with(pattern, shape) {
                extra = ExtraFaults::None;
                self.correct(EXTRA_FAULTS, &extra.to_string());
            }
            shape.extra_faults = Some(extra);
        }

        let is_free = !self.is_pinned(&["faults.bare_quorums"]) && !self.subject.swarm.excludes(BARE_QUORUMS);
        if is_free && can_have_bare_quorums(&subject, self.workload) {
            // Replicas hide most losses of a single node, so every varied seed that may have bare quorums gets them.
            let is_ruled_out = shape.rules_out(BARE_QUORUMS) || shape.rules_out("crash");
            shape.bare_quorums = if self.is_varied() && !is_ruled_out { BARE_QUORUM_ROUNDS } else { 0 };
            self.pick(BARE_QUORUMS, &[0, BARE_QUORUM_ROUNDS]);
            self.correct(BARE_QUORUMS, &shape.bare_quorums.to_string());
        }

        let is_free = !self.is_pinned(&["faults.interruptions"]) && !self.subject.swarm.excludes(INTERRUPTIONS);
        if is_free && can_interrupt(self.subject) {
            shape.has_interruptions = self.pick(INTERRUPTIONS, &[false, true]) && !shape.rules_out(INTERRUPTIONS);
            self.correct(INTERRUPTIONS, &shape.has_interruptions.to_string());
        }
    }

    fn sample_load(&mut self, shape: &mut CampaignShape) {
        let is_varied = self.is_varied();
        if !self.is_pinned(CLIENT_KEYS) {
            shape.clients = Some(self.pick("clients", &client_counts(self.subject, self.workload)));
        }
        if !self.is_pinned(KEY_KEYS) {
            shape.keys = self.pick("key_pattern", KeyPattern::suitable(self.workload));
            shape.has_cold_keys = is_varied;
        }
        if !self.is_pinned(&["workload.value_bytes"]) {
            shape.value_bytes = self.pick("value_bytes", &value_sizes(self.subject, self.workload));
        }
        shape.has_revisits = is_varied && !self.is_pinned(&["workload.revisits"]);
    }

    fn is_varied(&self) -> bool {
        self.seed.is_some_and(|seed| !is_plain(seed))
    }

    /// Returns the seed's choice, and records it if there is more than one.
    fn pick<T: Copy + ToString>(&mut self, name: &str, choices: &[T]) -> T {
        let Some(seed) = self.seed else { return choices[0] };
        if choices.len() == 1 {
            return choices[0];
        }
        let chosen = choices[choose(seed, name, choices.len())];
        self.varied.push(VariedSetting {
            name: name.to_owned(),
            value: chosen.to_string(),
            choices: choices.iter().map(ToString::to_string).collect(),
            is_parameter: false,
        });
        chosen
    }

    /// Changes the record of a choice that another setting has overruled.
    fn correct(&mut self, name: &str, value: &str) {
        if let Some(setting) = self.varied.iter_mut().find(|it| it.name == name && !it.is_parameter) {
            value.clone_into(&mut setting.value);
        }
    }

    /// Returns whether the user has set one of these keys, a key inside it, or a section that contains it.
    fn is_pinned(&self, keys: &[&str]) -> bool {
        let of_workload = format!("workload.{}", self.workload);
        self.pinned.iter().any(|path| {
            let path = path.replacen(&of_workload, "workload", 1) + ".";
            path == "subject."
                || keys.iter().map(|key| format!("{key}.")).any(|key| key.starts_with(&path) || path.starts_with(&key))
        })
    }
}
