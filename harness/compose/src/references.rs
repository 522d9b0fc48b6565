//! Replaces the values of variables and env files with references, which a run resolves.
//!
//! The other steps convert the project after interpolation, because Compose validates and normalizes only that form.
//! This step takes the texts from the project as it was written, and reports where a run would get another value.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use hearsay_plan::subject::{EnvFile, TemplatePart, Variables, secret_id};
use serde_json::Value;

use crate::names::unused;
use crate::role::Role;
use crate::service::escape_placeholders;
use crate::storage::relative;
use crate::yaml::scalar;

/// The keys that are carried over with the values of their variables.
const RESOLVED_KEYS: [&str; 7] = ["image", "working_dir", "hostname", "container_name", "volumes", "tmpfs", "links"];
/// Encloses the number of a reference while a command is split into words.
const MARK: char = '\u{e000}';

/// The references of a project.
#[derive(Default)]
pub(crate) struct References {
    /// The project before interpolation.
    written: Value,
    variables: Variables,
    /// The entries of `secret_sources`, as YAML.
    pub(crate) sources: BTreeMap<String, String>,
}

/// A converted text.
struct Converted {
    /// The text with placeholders.
    text: String,
    /// The text that a run would get now.
    value: String,
}

impl References {
    pub(crate) fn new(written: Value, variables: Variables) -> References {
        References { written, variables, sources: BTreeMap::new() }
    }

    /// Restores the references in a role that has the interpolated values. `directory` is that of the subject.
    pub(crate) fn restore(&mut self, role: &mut Role, directory: &Path) {
        let service = self.written["services"][&role.service].take();
        if service.is_null() {
            return;
        }

        let mut differing = self.restore_environment(role, &service, directory);
        let test = match &service["healthcheck"]["test"] {
            Value::String(script) => Value::from(["/bin/sh", "-c", script]),
            Value::Array(words) if words.first().is_some_and(|kind| kind == "CMD-SHELL") => {
                ["/bin/sh".into(), "-c".into()].iter().chain(&words[1..]).cloned().collect()
            }
            words => words.as_array().into_iter().flatten().skip(1).cloned().collect(),
        };
        for (key, written, command) in [
            ("entrypoint", &service["entrypoint"], &mut role.entrypoint),
            ("command", &service["command"], &mut role.command),
            ("health_check", &test, &mut role.health_check),
        ] {
            if !has_reference(written) {
                continue;
            }
            let Some(command) = command.as_mut() else { continue };
            let (words, values) = self.convert_command(written);
            if !values.iter().map(|value| escape_placeholders(value, "{brace}")).eq(command.iter().cloned()) {
                differing.push(key.to_owned());
            }
            *command = words;
        }

        if let Some(user) = service["user"].as_str()
            && role.user.is_some()
            && has_reference(&service["user"])
        {
            let Converted { text, value } = self.convert(user, "{");
            differing.extend((role.user.as_ref() != Some(&value)).then(|| "user".to_owned()));
            role.user = Some(text);
        }

        if !differing.is_empty() {
            let names = differing.join(", ");
            role.notes.push(format!("a run would get other values than Compose for {names}; correct their sources"));
        }
        let resolved = RESOLVED_KEYS.into_iter().filter(|key| has_reference(&service[key]));
        let resolved = Vec::from_iter(resolved).join(", ");
        if !resolved.is_empty() {
            role.notes.push(format!("the variables in {resolved} were replaced with their current values"));
        }
    }

    /// Returns the text for `files` if a config or a secret gets its content from variables.
    pub(crate) fn generated_file(&mut self, key: &str, name: &str, definition: &Value) -> Option<String> {
        if let Some(variable) = definition["environment"].as_str() {
            return Some(self.add(variable, format!("{{variable: {}}}", scalar(variable))));
        }
        let content = self.written[key][name]["content"].take();
        if !has_reference(&content) {
            return None;
        }
        let template = content.as_str()?;
        Some(self.convert(template, "{literal.brace}").text)
    }

    /// Makes a run redact the content of a mounted secret.
    pub(crate) fn add_file(&mut self, name: &str, path: &str) {
        self.add(name, format!("{{file: {}}}", scalar(path)));
    }

    /// Returns the names of the variables that differ from those of Compose.
    fn restore_environment(&mut self, role: &mut Role, service: &Value, directory: &Path) -> Vec<String> {
        let interpolated = std::mem::take(&mut role.environment);
        let files = self.env_files(&service["env_file"]);
        let mut values = self.variables.read_files(&files, Path::new("")).unwrap_or_default();
        for file in files {
            let path = scalar(&relative(&file.path, directory));
            role.env_files.push(match (file.is_required, file.is_raw) {
                (true, false) => path,
                (is_required, is_raw) => format!("{{path: {path}, optional: {}, raw: {is_raw}}}", !is_required),
            });
        }

        for (name, template) in written_environment(&service["environment"]) {
            let text = match template {
                Some(template) => {
                    let Converted { text, value } = self.convert(&template, "{brace}");
                    values.insert(name.clone(), value);
                    text
                }
                None => {
                    let value = self.variables.get(&name);
                    let optional = if value.is_none() { ", optional: true" } else { "" };
                    values.remove(&name);
                    values.extend(value.map(|value| (name.clone(), value)));
                    role.omitted.remove(&format!("environment.{name}"));
                    self.add(&name, format!("{{variable: {}{optional}}}", scalar(&name)))
                }
            };
            role.environment.insert(name, text);
        }

        let names = BTreeSet::from_iter(values.keys().chain(interpolated.keys()).cloned());
        let escaped = |name: &String| values.get(name).map(|value| escape_placeholders(value, "{brace}"));
        names.into_iter().filter(|name| escaped(name).as_ref() != interpolated.get(name)).collect()
    }

    fn env_files(&mut self, written: &Value) -> Vec<EnvFile> {
        let mut files = Vec::new();
        for entry in written.as_array().map_or(std::slice::from_ref(written), Vec::as_slice) {
            let Some(path) = entry.as_str().or(entry["path"].as_str()) else { continue };
            let path = self.variables.expand(path).unwrap_or_else(|_| path.to_owned());
            // Compose has put its directory before a variable that holds an absolute path.
            let path = PathBuf::from(path.find("//").map_or(path.as_str(), |start| &path[start + 1..]));
            files.push(EnvFile { path, is_required: entry["required"] != false, is_raw: entry["format"] == "raw" });
        }
        files
    }

    /// Returns the words of a command with placeholders, and the words that a run would get now.
    fn convert_command(&mut self, written: &Value) -> (Vec<String>, Vec<String>) {
        let Some(line) = written.as_str() else {
            let words = written.as_array().into_iter().flatten().map(|word| self.convert(&as_text(word), "{brace}"));
            return words.map(|word| (word.text, word.value)).unzip();
        };

        // Compose splits the line after interpolation, so a variable outside of quotes can be several words, or none.
        let parts = split(line);
        let mut marked = String::new();
        let mut unquoted = BTreeSet::new();
        for (number, part) in parts.iter().enumerate() {
            if let TemplatePart::Text(text) = part {
                marked += text;
                continue;
            }
            let mark = format!("{MARK}{number}{MARK}");
            if shlex::split(&marked).is_some() {
                unquoted.insert(mark.clone());
            }
            marked += &mark;
        }

        let mut words = Vec::new();
        let mut values = Vec::new();
        for word in shlex::split(&marked).unwrap_or_default() {
            let pieces = word.split(MARK).enumerate().map(|(index, piece)| match piece.parse::<usize>() {
                Ok(number) if index % 2 == 1 && number < parts.len() => parts[number],
                _ => TemplatePart::Text(piece),
            });
            let Converted { text, value } = self.convert_parts(&Vec::from_iter(pieces), "{brace}");
            if unquoted.contains(&word) {
                words.push(text.replace('}', "...}"));
                values.extend(shlex::split(&value).unwrap_or_default());
            } else {
                words.push(text);
                values.push(value);
            }
        }
        (words, values)
    }

    fn convert(&mut self, template: &str, brace: &str) -> Converted {
        self.convert_parts(&split(template), brace)
    }

    /// `brace` is the placeholder for a literal `{`.
    fn convert_parts(&mut self, parts: &[TemplatePart<'_>], brace: &str) -> Converted {
        let mut converted = Converted { text: String::new(), value: String::new() };
        let mut literal = String::new();
        for part in parts {
            match *part {
                TemplatePart::Text(text) => {
                    literal += text;
                    converted.value += text;
                }
                TemplatePart::Reference { name, modifier } => {
                    let reference = format!("${{{name}{modifier}}}");
                    // A variable that is set now must not silently become empty in a later run.
                    let source = match modifier.is_empty() && self.variables.get(name).is_some() {
                        true => format!("{{variable: {}}}", scalar(name)),
                        false => format!("{{expand: {}}}", scalar(&reference)),
                    };
                    converted.text += &escape_placeholders(&std::mem::take(&mut literal), brace);
                    converted.text += &self.add(name, source);
                    converted.value += &self.variables.expand(&reference).unwrap_or_default();
                }
            }
        }
        converted.text += &escape_placeholders(&literal, brace);
        converted
    }

    /// Adds an entry to `secret_sources`, and returns its placeholder.
    fn add(&mut self, name: &str, source: String) -> String {
        let id = unused(&secret_id(name), "_", |id| self.sources.get(id).is_some_and(|other| *other != source));
        self.sources.insert(id.clone(), source);
        format!("{{secret.{id}}}")
    }
}

/// Returns each variable of a service with its text, or with `None` if it is passed on from the shell.
fn written_environment(environment: &Value) -> Vec<(String, Option<String>)> {
    if let Some(map) = environment.as_object() {
        return map.iter().map(|(name, value)| (name.clone(), (!value.is_null()).then(|| as_text(value)))).collect();
    }
    let entry = |entry: &str| match entry.split_once('=') {
        Some((name, text)) => (name.to_owned(), Some(text.to_owned())),
        None => (entry.to_owned(), None),
    };
    environment.as_array().into_iter().flatten().filter_map(Value::as_str).map(entry).collect()
}

/// Compose has already rejected invalid references.
fn split(template: &str) -> Vec<TemplatePart<'_>> {
    TemplatePart::split(template).unwrap_or_else(|_| vec![TemplatePart::Text(template)])
}

fn has_reference(value: &Value) -> bool {
    match value {
        Value::String(text) => split(text).iter().any(|part| matches!(part, TemplatePart::Reference { .. })),
        Value::Array(items) => items.iter().any(has_reference),
        Value::Object(entries) => entries.values().any(has_reference),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn as_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
