//! The consistency levels that a subject names itself, and the guarantees of each level.
//!
//! A guarantee depends on both the read level and the write level, so a run expects only the models
//! that both of its levels promise.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_faults::reading::join;
use hearsay_workloads::{ScanSpec, WorkloadSpec};
use serde::{Deserialize, Serialize};

use super::behavior::Behavior;
use super::{OrderedMap, Subject};

const NAME_LENGTH_MAX: usize = 64;

/// The named levels of a subject. A direction without named levels uses the standard levels, such
/// as `quorum`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Levels {
    #[serde(skip_serializing_if = "OrderedMap::is_empty")]
    read: OrderedMap<Promises>,
    #[serde(skip_serializing_if = "OrderedMap::is_empty")]
    write: OrderedMap<Promises>,
    #[serde(skip_serializing_if = "Option::is_none")]
    read_level: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    write_level: Option<String>,
    #[serde(skip)]
    pub(super) behavior: Behavior,
}

/// The checkers that hold at a level, by workload.
type Promises = BTreeMap<String, Checkers>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected the name of a model, or a list of names")]
enum Checkers {
    One(String),
    Many(Vec<String>),
}

impl Checkers {
    fn names(&self) -> &[String] {
        match self {
            Checkers::One(name) => std::slice::from_ref(name),
            Checkers::Many(names) => names,
        }
    }
}

/// Splits a value of [`Subject::promises`] into its models.
fn split_models(models: &str) -> impl Iterator<Item = &str> {
    models.split(',').map(str::trim)
}

/// Reads and writes the values of [`Subject::promises`] as one model or a list of models.
pub(super) mod model_lists {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::{BTreeMap, Checkers, Promises, split_models};

    type Joined = BTreeMap<String, String>;

    pub(in crate::subject) fn serialize<S: Serializer>(promises: &Joined, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(promises.iter().map(|(workload, models)| {
            let names: Vec<String> = split_models(models).map(str::to_owned).collect();
            (workload, if names.len() == 1 { Checkers::One(models.clone()) } else { Checkers::Many(names) })
        }))
    }

    pub(in crate::subject) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Joined, D::Error> {
        let promises = Promises::deserialize(deserializer)?;
        if let Some((workload, _)) = promises.iter().find(|(_, models)| models.names().is_empty()) {
            let message = format!("`promises.{workload}` is empty; name a model, or remove the workload");
            return Err(serde::de::Error::custom(message));
        }
        Ok(promises.into_iter().map(|(workload, models)| (workload, models.names().join(", "))).collect())
    }
}

/// The operations to which a level applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Read,
    Write,
}

impl Direction {
    pub(crate) const BOTH: [Direction; 2] = [Direction::Read, Direction::Write];

    /// Returns the key that selects a level, in a campaign's workload and under `levels`.
    pub(crate) fn key(self) -> &'static str {
        match self {
            Direction::Read => "read_level",
            Direction::Write => "write_level",
        }
    }
}

impl Levels {
    /// Returns the name of the selected read level, if the subject names its read levels.
    pub fn read_level(&self) -> Option<&str> {
        self.selected(Direction::Read)
    }

    /// Returns the name of the selected write level, if the subject names its write levels.
    pub fn write_level(&self) -> Option<&str> {
        self.selected(Direction::Write)
    }

    /// Returns whether the subject names this read level.
    pub fn has_read_level(&self, name: &str) -> bool {
        self.names(Direction::Read).contains(&name)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.read.is_empty() && self.write.is_empty() && self.read_level.is_none() && self.write_level.is_none()
    }

    pub(crate) fn names(&self, direction: Direction) -> Vec<&str> {
        self.listed(direction).names()
    }

    pub(crate) fn selected(&self, direction: Direction) -> Option<&str> {
        let explicit = match direction {
            Direction::Read => &self.read_level,
            Direction::Write => &self.write_level,
        };
        explicit.as_deref().or(self.names(direction).first().copied())
    }

    pub(crate) fn select(&mut self, direction: Direction, name: String) {
        match direction {
            Direction::Read => self.read_level = Some(name),
            Direction::Write => self.write_level = Some(name),
        }
    }

    fn listed(&self, direction: Direction) -> &OrderedMap<Promises> {
        match direction {
            Direction::Read => &self.read,
            Direction::Write => &self.write,
        }
    }

    fn all(&self) -> impl Iterator<Item = (&str, &Promises)> {
        self.read.iter().chain(self.write.iter())
    }

    /// Returns whether the selected level of every direction with named levels promises `checker`,
    /// directly or through a stronger model.
    fn promise(&self, workload: &str, checker: &str) -> bool {
        let mut selected =
            Direction::BOTH.into_iter().filter_map(|direction| self.listed(direction).get(self.selected(direction)?));
        selected.all(|promises| {
            let promised = promises.get(workload).map_or(&[][..], Checkers::names);
            promised.iter().any(|stronger| hearsay_checkers::implies(stronger, checker))
        })
    }
}

impl Subject {
    /// Returns the workloads for which the subject or any of its levels promises something.
    pub(crate) fn promised_workloads(&self) -> BTreeSet<&str> {
        let at_levels = self.levels.all().flat_map(|(_, promises)| promises.keys());
        self.promises.keys().chain(at_levels).map(String::as_str).collect()
    }

    /// Returns every checker that the subject names for a workload, and whether it must hold at the
    /// selected levels.
    pub(crate) fn promised_checkers(&self, workload: &str) -> BTreeMap<&str, bool> {
        let always = || self.promises.get(workload).into_iter().flat_map(|models| split_models(models));
        let at_levels = self.levels.all().filter_map(|(_, promises)| promises.get(workload)).flat_map(Checkers::names);
        let must_hold = |checker: &str| {
            always().any(|stronger| hearsay_checkers::implies(stronger, checker))
                || self.levels.promise(workload, checker)
        };
        at_levels.map(String::as_str).chain(always()).map(|checker| (checker, must_hold(checker))).collect()
    }

    /// Works like [`Subject::promised_checkers`], but adapts the models to the operations of the workload.
    pub(crate) fn promises_for(&self, workload: &WorkloadSpec) -> BTreeMap<&str, bool> {
        let mut promised = self.promised_checkers(workload.name());
        if workload.name() == "set" && workload.load().mix.delete > 0 {
            // These models describe grow-only sets. Like them, `eventual` allows stale reads.
            for must_hold in ["set", "set-full"].map(|model| promised.remove(model)).into_iter().flatten() {
                *promised.entry("eventual").or_default() |= must_hold;
            }
        }
        if matches!(workload, WorkloadSpec::Scan(scan) if scan.has_range_deletes()) {
            promised.retain(|model, _| !ScanSpec::CHECKERS.contains(model) || ScanSpec::RANGE_CHECKERS.contains(model));
        }
        promised
    }

    /// Returns the models that must hold for a workload at the selected levels. A model that they
    /// imply is included only if the subject names it.
    pub fn promised_models(&self, workload: &str) -> Vec<&str> {
        let named = self.promised_checkers(workload);
        named.into_iter().filter_map(|(model, must_hold)| must_hold.then_some(model)).collect()
    }

    /// Returns one message for each problem with the `levels` key.
    pub(super) fn level_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if !self.levels.is_empty() && !self.client.is_user_defined() {
            problems.push(
                "`levels` needs a client program, which receives their names\n\
                 help: remove `levels`, or use `client: {program: [...]}`"
                    .to_owned(),
            );
        }

        let workloads = || WorkloadSpec::all().map(|(name, _)| name);
        for (name, promises) in self.levels.all() {
            let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
            if !(1..=NAME_LENGTH_MAX).contains(&name.len()) || !name.chars().all(is_allowed) {
                problems.push(format!(
                    "invalid level name {name:?}\nhelp: use up to {NAME_LENGTH_MAX} letters, digits, `-`, `_` and `.`"
                ));
            }
            for unknown in promises.keys().filter(|workload| !workloads().any(|known| known == *workload)) {
                problems.push(format!(
                    "the level `{name}` promises something for the unknown workload `{unknown}`\n\
                     help: the workloads are {}",
                    join(workloads())
                ));
            }
        }

        for direction in Direction::BOTH {
            let names = self.levels.names(direction);
            if let Some(name) = self.levels.selected(direction).filter(|name| !names.contains(name)) {
                let help = match names.as_slice() {
                    [] => format!("list the levels, or remove `{}`", direction.key()),
                    _ => format!("use one of {}", join(names)),
                };
                problems.push(format!("`levels.{}` names the unknown level `{name}`\nhelp: {help}", direction.key()));
            }
        }

        problems
    }
}
