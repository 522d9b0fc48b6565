//! Writes a plan that has steps as a scenario file.
//!
//! The file omits every default. It describes the plan, but it need not generate the same plan: the seed chooses
//! the details of some faults.

mod header;
mod steps;

use std::path::{Path, PathBuf};

use hearsay_faults::reading::{Mistakes, Node};
use serde_json::Value;

use crate::Plan;
use crate::campaign::Campaign;
use crate::script::Task;

/// The name of the subject file that a scenario may need next to it.
pub const SUBJECT_FILE: &str = "scenario-subject.yaml";

/// The texts that describe a scenario.
#[derive(Debug)]
pub struct ScenarioFiles {
    /// The campaign.
    pub scenario: String,
    /// The number of entries under `steps`.
    pub steps: usize,
    /// The contents of [`SUBJECT_FILE`], if the scenario cannot refer to the original subject.
    pub subject: Option<String>,
}

/// A workload whose definition a plan does not keep in the form of a campaign.
#[derive(Debug, thiserror::Error)]
#[error("the `{0}` workload cannot be written as a scenario")]
pub struct NotExpressible(pub &'static str);

impl ScenarioFiles {
    /// Describes a plan that has steps, for files in `directory`. Their paths are relative, so that a project can move.
    ///
    /// # Errors
    /// Returns an error if the workload is not supported.
    pub fn of(plan: &Plan, about: &str, directory: &Path) -> Result<ScenarioFiles, NotExpressible> {
        let plan = &plan.changed(|plan| {
            if let Some(subject) = &mut plan.subject {
                make_relative(&mut subject.folder, directory);
            }
            for step in &mut plan.steps {
                if let Task::Command(command) = &mut step.task {
                    make_relative(&mut command.directory, directory);
                }
            }
        });
        let (header, subject) = header::write(plan, about, directory)?;
        let steps = steps::write(plan);
        let lines: String = steps.iter().map(|step| format!("  - {}\n", step.replace('\n', "\n    "))).collect();
        let scenario = format!("{header}steps:\n{lines}{}", header::expectations(plan));
        Ok(ScenarioFiles { scenario, steps: steps.len(), subject })
    }

    /// Parses the scenario as the file `path`. The subject's file must exist.
    ///
    /// # Errors
    /// Returns the errors in the text.
    pub fn parse(&self, path: &Path) -> Result<Campaign, Mistakes> {
        crate::campaign::parse_in(&path.display().to_string(), &self.scenario, path.parent().unwrap_or(Path::new("")))
    }
}

/// Replaces a path by the way to it from `directory`, unless the two share only the root.
fn make_relative(path: &mut PathBuf, directory: &Path) {
    let (Ok(target), Ok(base)) = (path.canonicalize(), directory.canonicalize()) else { return };
    if target.components().nth(1) == base.components().nth(1)
        && let Some(relative) = pathdiff::diff_paths(target, base)
    {
        *path = if relative.as_os_str().is_empty() { ".".into() } else { relative };
    }
}

impl Plan {
    /// Returns a text for each step, in the syntax of a scenario. It omits the settings of commands and the
    /// details of some faults.
    pub fn step_texts(&self) -> Vec<String> {
        steps::describe_each(self)
    }
}

/// The entries of a YAML map in flow style.
#[derive(Default)]
struct FlowMap(Vec<(String, String)>);

impl FlowMap {
    /// Adds a value that is already YAML.
    fn add(&mut self, key: &str, yaml: impl ToString) {
        self.0.push((key.to_owned(), yaml.to_string()));
    }

    fn add_some(&mut self, key: &str, yaml: Option<impl ToString>) {
        if let Some(yaml) = yaml {
            self.add(key, yaml);
        }
    }

    /// Returns the value alone if the map has only the key of the short form.
    fn shortened(&self, key: &str) -> String {
        match &self.0[..] {
            [(only, value)] if only == key => value.clone(),
            _ => self.to_string(),
        }
    }
}

impl std::fmt::Display for FlowMap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let entries = self.0.iter().map(|(key, value)| format!("{}: {value}", string(key)));
        write!(f, "{{{}}}", Vec::from_iter(entries).join(", "))
    }
}

/// Writes a string, with quotes unless it reads as the same string without them.
fn string(text: &str) -> String {
    let is_plain = text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./".contains(letter))
        && Node::parse(text).is_ok_and(|node| node.value == hearsay_faults::reading::Value::Text(text.to_owned()));
    if is_plain { text.to_owned() } else { Value::from(text).to_string() }
}

fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    format!("[{}]", Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", "))
}

/// Writes a single item without the brackets.
fn one_or_more(items: &[impl ToString]) -> String {
    if let [only] = items { only.to_string() } else { list(items.iter().map(ToString::to_string)) }
}

fn flow(value: &Value) -> String {
    match value {
        Value::String(text) => string(text),
        Value::Array(items) => list(items.iter().map(flow)),
        Value::Object(entries) => {
            FlowMap(entries.iter().map(|(key, it)| (key.clone(), flow(it))).collect()).to_string()
        }
        other => other.to_string(),
    }
}

fn serialized(value: &impl serde::Serialize) -> Value {
    serde_json::to_value(value).expect("the parts of a plan always serialize")
}
