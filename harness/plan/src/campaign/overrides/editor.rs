//! Applies the overrides to the tree of a campaign, and parses the result.

use hearsay_faults::reading::{Key, Mistake, Mistakes, Node, Place, Value};

use super::paths::{FIXED_KEYS, Paths, Step, assign, dotted, entry, switched_workload};
use crate::campaign::load::Source;
use crate::campaign::parse::{is_all_guarantees, parse_tree, with_implied_workload};
use crate::campaign::{Campaign, CampaignError};
use crate::subject::without_secret_lines;

use super::{Override, OverrideError};

/// The line number of the first override.
const FIRST_LINE: u64 = 1 << 32;

/// A campaign with its overrides.
pub(super) struct Edited {
    pub(super) campaign: Campaign,
    /// The complete path of each override.
    pub(super) paths: Vec<String>,
}

/// Applies the overrides to a campaign, and parses it. Their order does not matter: a section is replaced before the
/// keys in it.
pub(super) fn edit(source: Source, overrides: &[Override], is_swarm: bool) -> Result<Edited, OverrideError> {
    let root = match Node::parse(&source.text) {
        Ok(root) if matches!(root.value, Value::Map(_)) && !overrides.is_empty() => {
            with_implied_workload(&root, &source.directory).into_owned()
        }
        _ => return Ok(Edited { campaign: source.parse()?, paths: Vec::new() }),
    };
    let mut editor = Editor { source, overrides, is_swarm, root, applied: Vec::new() };
    // The top-level keys, such as `workload` and `subject`, determine which other keys exist.
    // The others wait for the second pass, because a parameter may have their name.
    let is_top_level = |index: &usize| FIXED_KEYS.contains(&overrides[*index].key());
    let (top_level, nested): (Vec<usize>, Vec<usize>) = (0..overrides.len()).partition(is_top_level);
    for (index, path) in editor.resolve(&top_level, &[])? {
        editor.apply(index, &path)?;
    }
    let mut resolved = editor.resolve(&nested, &editor.parameters()?)?;
    // Expectations come last, because the guarantees depend on the other keys.
    resolved.sort_by_key(|(_, path)| (path[0].name == "expect", path.len()));
    for (index, path) in resolved {
        if path[0].name == "expect" {
            editor.write_all_guarantees(index);
        }
        editor.apply(index, &editor.spelled_as_in_file(path))?;
    }
    Ok(Edited { campaign: editor.parse()?, paths: editor.applied.into_iter().map(|(_, path)| path).collect() })
}

fn place_of(index: usize) -> Place {
    Place { line: FIRST_LINE + index as u64, column: 1 }
}

/// A campaign's tree while the overrides are applied. Methods identify an override by its index.
struct Editor<'a> {
    source: Source,
    overrides: &'a [Override],
    is_swarm: bool,
    root: Node,
    /// The overrides so far, each with its complete path.
    applied: Vec<(usize, String)>,
}

impl Editor<'_> {
    fn error(&self, index: usize, message: &str) -> OverrideError {
        OverrideError::Invalid(format!("{}: {message}", self.overrides[index].option()))
    }

    /// Returns the names of the subject's parameters.
    fn parameters(&self) -> Result<Vec<String>, OverrideError> {
        let Some(Node { value: Value::Text(name), .. }) = entry(&self.root, "subject") else { return Ok(Vec::new()) };
        match crate::subject::load(name, &self.source.directory) {
            Ok(subject) => Ok(subject.parameters.keys().cloned().collect()),
            // The parser reports the subject's error at the right position.
            Err(error) => self.parse().and(Err(CampaignError::from(error).into())),
        }
    }

    fn resolve(&self, indexes: &[usize], parameters: &[String]) -> Result<Vec<(usize, Vec<Step>)>, OverrideError> {
        let paths = Paths::of(&self.root, parameters);
        let resolve = |&index: &usize| {
            let setting = &self.overrides[index];
            let path = paths.resolve(setting.key(), setting.value.value != Value::Null);
            path.map(|path| (index, path)).map_err(|message| self.error(index, &message))
        };
        indexes.iter().map(resolve).collect()
    }

    /// `near_neighbors` has a key in two sections. An override of either replaces the key that the file has.
    fn spelled_as_in_file(&self, path: Vec<Step>) -> Vec<Step> {
        const KEY: &str = "cluster.near_neighbors";
        const ALIAS: &str = "zones.near_neighbors";
        if !matches!(dotted(&path).as_str(), KEY | ALIAS) {
            return path;
        }
        let has_alias = entry(&self.root, "zones").is_some_and(|zones| entry(zones, "near_neighbors").is_some());
        Paths::of(&self.root, &[]).resolve(if has_alias { ALIAS } else { KEY }, false).unwrap_or(path)
    }

    fn apply(&mut self, index: usize, path: &[Step]) -> Result<(), OverrideError> {
        let setting = &self.overrides[index];
        let name = dotted(path);
        let place = place_of(index);
        if let Some((other, _)) = self.applied.iter().find(|(_, other)| *other == name) {
            let other = self.overrides[*other].option();
            return Err(self.error(index, &format!("`{name}` is already set by {other}\nhelp: set each key once")));
        }
        if let Some(message) = self.conflict_with_swarm(path) {
            return Err(self.error(index, &message));
        }
        let value = match &setting.value.value {
            Value::Text(workload) if name == "workload" => switched_workload(&self.root, workload, place),
            // A parameter is text, so `3.10` must not become `3.1`.
            Value::Float(_) | Value::Integer(_) if path[0].name == "parameters" && path.len() == 2 => {
                Value::Text(setting.value().to_owned())
            }
            value => value.clone(),
        };
        assign(&mut self.root, path, &value, place);
        self.applied.push((index, name));
        Ok(())
    }

    /// Returns an error message if `--swarm`, or its absence, would make the key ineffective.
    fn conflict_with_swarm(&self, path: &[Step]) -> Option<String> {
        let names: Vec<&str> = path.iter().map(|step| step.name.as_str()).collect();
        match names[..] {
            ["swarm", ..] if !self.is_swarm => {
                Some("the `swarm` section has no effect without --swarm\nhelp: add --swarm".to_owned())
            }
            ["cluster", key] | ["workload", _, key] if self.is_swarm && key != "mix" => {
                let swarm_key = format!("swarm.{key}");
                let is_removed = |setting: &Override| setting.key() == swarm_key && setting.value.value == Value::Null;
                entry(entry(&self.root, "swarm")?, key)?;
                if self.overrides.iter().any(is_removed) {
                    return None;
                }
                Some(format!("`{key}` has no effect, because --swarm varies it\nhelp: set `{swarm_key}` instead"))
            }
            _ => None,
        }
    }

    /// Replaces `expect: all-guarantees` by the map that it stands for, so that an override can change one entry.
    fn write_all_guarantees(&mut self, index: usize) {
        if !entry(&self.root, "expect").is_some_and(is_all_guarantees) {
            return;
        }
        // An invalid campaign is reported after the overrides have been applied.
        let Ok((campaign, _)) = parse_tree(&self.root, &self.source.text, &self.source.directory) else { return };
        let place = place_of(index);
        let pair = |name: &str, value| (Key { place, name: name.to_owned() }, Node { place, value });
        let derived = campaign.expect.iter().map(|(checker, verdict)| pair(checker, Value::Text(verdict.to_string())));
        if let Value::Map(entries) = &mut self.root.value {
            entries.retain(|(key, _)| key.name != "expect");
            entries.push(pair("expect", Value::Map(derived.collect())));
        }
    }

    /// Parses the edited tree. A warning about an override is an error.
    fn parse(&self) -> Result<Campaign, OverrideError> {
        let (mut campaign, warnings) = parse_tree(&self.root, &self.source.text, &self.source.directory)
            .map_err(|errors| self.describe_errors(errors))?;
        let (errors, warnings): (Vec<_>, Vec<_>) =
            warnings.into_iter().partition(|warning| self.override_at(warning.place).is_some());
        if !errors.is_empty() {
            return Err(self.describe_errors(errors));
        }
        campaign.warnings = warnings.into_iter().map(|warning| self.describe_in_file(warning)).collect();
        let sets_deadline = self.applied.iter().any(|(_, path)| matches!(&**path, "phases" | "phases.converge_within"));
        Ok(self.source.complete(campaign, &self.root, sets_deadline))
    }

    fn override_at(&self, place: Place) -> Option<&Override> {
        self.overrides.get(usize::try_from(place.line.checked_sub(FIRST_LINE)?).ok()?)
    }

    fn describe_in_file(&self, diagnostic: Mistake) -> String {
        without_secret_lines(&Mistakes::new(&self.source.file, &self.source.text, vec![diagnostic]).to_string())
    }

    /// Renders each error at its override. An error in the file names all overrides, unless the
    /// file has the same error without them.
    fn describe_errors(&self, errors: Vec<Mistake>) -> OverrideError {
        let original =
            Node::parse(&self.source.text).map(|root| parse_tree(&root, &self.source.text, &self.source.directory));
        let original_errors = original.ok().and_then(Result::err).unwrap_or_default();
        let options = self.overrides.iter().map(Override::option).collect::<Vec<_>>().join(" ");
        let describe = |error: Mistake| match self.override_at(error.place) {
            Some(setting) => {
                let allowed = error.allowed.map_or(String::new(), |allowed| format!("\nallowed: {allowed}"));
                let help = error.mend.map_or(String::new(), |help| format!("\nhelp: {help}"));
                format!("{}: {}{allowed}{help}", setting.option(), error.what)
            }
            None if original_errors.contains(&error) => self.describe_in_file(error),
            None => format!("with {options}: {}", self.describe_in_file(error)),
        };
        OverrideError::Invalid(errors.into_iter().map(describe).collect::<Vec<_>>().join("\nerror: "))
    }
}
