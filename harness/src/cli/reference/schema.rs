//! `hearsay schema`: JSON Schemas for campaign and subject files, generated from the key tables of their parsers.
//!
//! A schema checks keys, types and bounds. Rules that involve several keys are left to the parser.

#[cfg(test)]
mod tests;

use std::process::ExitCode;

use clap::{Args, ValueEnum};
use hearsay_faults::reading::{KeySpec, Omitted, Shape};
use hearsay_plan::campaign::CAMPAIGN_KEYS;
use hearsay_plan::subject::SUBJECT_KEYS;
use hearsay_workloads::{ASSERTIONS, COMMAND, MEMBERSHIP, MODEL_PROGRAM, RESTARTS, WorkloadSpec};
use serde_json::{Map, Value, json};

use crate::cli::output::{failed, print_verbatim};
use crate::cli::platform;

/// Matches the durations that the parser accepts: `1h 30m`, `01:30:00` and ISO 8601.
const DURATION_REGEX: &str = r"^\+?([0-9][0-9., ]*[A-Za-zµ:].*|[Pp][0-9Tt].*)$";

/// The arguments of `hearsay schema`.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct SchemaArgs {
    /// The kind of file to describe
    kind: FileKind,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FileKind {
    /// A campaign: cluster, workload, faults and expectations
    Campaign,
    /// A subject: how to start a system under test and connect to it
    Subject,
}

/// Prints the schema.
pub(crate) fn run(args: &SchemaArgs) -> ExitCode {
    if matches!(args.kind, FileKind::Subject)
        && let Err(error) = platform::require_sandbox("the schema of subjects")
    {
        return failed(&error);
    }
    print_verbatim(&format!("{:#}\n", schema(args.kind)));
    ExitCode::SUCCESS
}

fn schema(kind: FileKind) -> Value {
    let (title, mut schema) = match kind {
        FileKind::Campaign => ("Hearsay campaign", campaign_schema()),
        FileKind::Subject => ("Hearsay subject", map_schema(SUBJECT_KEYS)),
    };
    // Editors support draft 7 more widely than later drafts.
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!(title);
    schema
}

/// The keys of `cluster` depend on whether the campaign has a subject.
fn campaign_schema() -> Value {
    let cluster = CAMPAIGN_KEYS.iter().find(|key| key.name == "cluster").expect("a campaign has a cluster");
    let Shape::Either([own_node, subject]) = cluster.shape else { unreachable!("`cluster` has two forms") };
    let mut schema = map_schema(CAMPAIGN_KEYS);
    schema["properties"]["cluster"] = json!({"description": cluster.description});
    schema["anyOf"] = json!([{"required": ["workload", "phases"]}, {"required": ["steps"]}]);
    schema["if"] = json!({"required": ["subject"]});
    schema["then"] = json!({"properties": {"cluster": shape_schema(subject)}});
    schema["else"] = json!({"properties": {"cluster": shape_schema(own_node)}, "required": ["cluster"]});
    schema
}

/// Returns the schema of a map with these keys. A key and its alias exclude each other.
fn map_schema(keys: &[KeySpec]) -> Value {
    let mut properties = Map::new();
    let mut exclusions = Vec::new();
    for key in keys {
        properties.insert(key.name.to_owned(), key_schema(key));
        if let Some(alias) = key.alias {
            let mut schema = shape_schema(&key.shape);
            schema["description"] = json!(format!("An alias of `{}`.", key.name));
            schema["doNotSuggest"] = json!(true);
            properties.insert(alias.to_owned(), schema);
            exclusions.push(json!({"not": {"required": [key.name, alias]}}));
        }
    }
    let mut schema = json!({"type": "object", "properties": properties, "additionalProperties": false});
    let required: Vec<&str> = keys.iter().filter(|key| key.omitted == Omitted::Required).map(|key| key.name).collect();
    if !required.is_empty() {
        schema["required"] = json!(required);
    }
    if !exclusions.is_empty() {
        schema["allOf"] = json!(exclusions);
    }
    schema
}

/// Returns the schema of one key's value, with its description and default.
fn key_schema(key: &KeySpec) -> Value {
    let mut schema = shape_schema(&key.shape);
    schema["description"] = match key.omitted {
        Omitted::Default(text) | Omitted::Derived(text) | Omitted::Unset(text) => {
            json!(format!("{} Default: {text}.", key.description))
        }
        _ => json!(key.description),
    };
    if let Omitted::Default(yaml) = key.omitted {
        schema["default"] = serde_yaml::from_str(yaml).expect("a default is valid YAML");
    }
    schema
}

/// Converts the type (`Shape`) of a value to JSON Schema.
fn shape_schema(shape: &Shape) -> Value {
    match *shape {
        Shape::Boolean => json!({"type": "boolean"}),
        Shape::Integer(min, max) => {
            // The pattern applies only to quoted numbers, and the bounds only to unquoted ones.
            let mut schema = json!({"type": ["integer", "string"], "pattern": "^[0-9]+$", "minimum": min});
            if max < u64::MAX {
                schema["maximum"] = json!(max);
            }
            schema
        }
        Shape::Duration(..) => json!({"type": "string", "pattern": DURATION_REGEX}),
        Shape::Text(kind) => match registered_names(kind) {
            Some(names) => json!({"enum": names.iter().map(|(name, _)| name).collect::<Vec<_>>()}),
            None => json!({"type": "string"}),
        },
        Shape::Any(_) => json!({}),
        Shape::Scalar => json!({"type": ["string", "number", "boolean"]}),
        Shape::Pattern { regex, example, .. } => json!({"type": "string", "pattern": regex, "examples": [example]}),
        Shape::Word(words) => {
            let numbers = words.iter().filter_map(|word| word.parse::<u64>().ok()).map(Value::from);
            json!({"enum": numbers.chain(words.iter().copied().map(Value::from)).collect::<Vec<_>>()})
        }
        Shape::FormerWord(words) => json!({"enum": words, "doNotSuggest": true}),
        Shape::Range(item) => {
            let item = shape_schema(item);
            json!({"anyOf": [item, {"type": "array", "items": item, "minItems": 2, "maxItems": 2}]})
        }
        Shape::OneOrMore(item) => {
            let item = shape_schema(item);
            json!({"anyOf": [item, {"type": "array", "items": item, "minItems": 1, "uniqueItems": true}]})
        }
        Shape::List(item) => json!({"type": "array", "items": shape_schema(item)}),
        Shape::Map(keys) => map_schema(keys),
        Shape::Choice(alternatives) => {
            let entries = alternatives.iter().map(|key| (key.name, key.description, shape_schema(&key.shape)));
            let mut schema = closed_object(entries);
            schema["minProperties"] = json!(1);
            schema["maxProperties"] = json!(1);
            schema
        }
        Shape::Dictionary(kind, value) => match registered_names(kind) {
            Some(names) => closed_object(names.into_iter().map(|(name, about)| (name, about, shape_schema(value)))),
            None => json!({"type": "object", "additionalProperties": shape_schema(value)}),
        },
        Shape::Either(shapes) => json!({"anyOf": shapes.iter().map(shape_schema).collect::<Vec<_>>()}),
    }
}

/// An object that may have only these properties, each given as name, description and schema.
fn closed_object(entries: impl Iterator<Item = (&'static str, &'static str, Value)>) -> Value {
    let property = |(name, description, mut schema): (&str, &str, Value)| {
        schema["description"] = json!(description);
        (name.to_owned(), schema)
    };
    let properties: Map<String, Value> = entries.map(property).collect();
    json!({"type": "object", "properties": properties, "additionalProperties": false})
}

/// The valid names of a kind of string, with descriptions, if a registry defines them.
fn registered_names(kind: &str) -> Option<Vec<(&'static str, &'static str)>> {
    match kind {
        "model" => {
            let checkers = hearsay_checkers::checkers().iter().map(|checker| (checker.name, checker.meaning));
            let others = [
                (RESTARTS, "Every node of a subject starts again after a fault."),
                (hearsay_workloads::RECOVERY, "After each fault, the cluster does again what it did in the warm-up."),
                (MEMBERSHIP, "After all faults are healed, every node's view contains exactly the members."),
                (MODEL_PROGRAM, "The history of a custom workload is linearizable for its model program."),
                (COMMAND, "The drivers and checks of the command workload finish and report no violation."),
                (ASSERTIONS, "No node, driver or check reports a failed assertion."),
                (hearsay_plan::PRELOAD, "Every replica ends with the right value of each preloaded key."),
                (hearsay_plan::steps::STEPS, "Every step of a scenario has its intended effect and result."),
                (hearsay_plan::FORBIDDEN_LOGS, "No node logs a line that matches `forbidden_logs`."),
            ];
            Some(checkers.chain(others).collect())
        }
        "workload" => Some(WorkloadSpec::all().collect()),
        "built-in client" => {
            let clients = platform::built_in_clients();
            Some(clients.chain([("maelstrom", "Maelstrom's node protocol")]).collect())
        }
        _ => None,
    }
}
