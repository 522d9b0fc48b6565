//! Resolves the key of an override to a path in a campaign, and edits the YAML tree at that path.
//!
//! The possible paths come from the key tables and from the file. Only the workload and the kinds of
//! faults that the file uses contribute keys.

#[cfg(test)]
mod tests;

use hearsay_faults::reading::{Key, KeySpec, Node, Omitted, Place, Shape, Value, join};

use crate::campaign::keys::CAMPAIGN_KEYS;
use crate::campaign::keys::cluster::{CLUSTER_KEYS, SUBJECT_CLUSTER_KEYS};
use crate::campaign::keys::workload::WORKLOAD_KEYS;

/// The maximum number of components of a path.
const DEPTH_MAX: usize = 8;
/// The sections whose keys take precedence over other keys with the same last component.
const MAIN_SECTIONS: [&str; 5] = ["cluster", "workload", "phases", "faults", "disk"];

/// The top-level keys that no name of the user hides. They include those that determine which other keys exist.
#[rustfmt::skip]
pub(super) const FIXED_KEYS: [&str; 14] = [
    "campaign", "about", "subject", "parameters", "cluster", "disk", "workload", "phases", "faults", "expect", "limits",
    "forbidden_logs", "allowed_logs", "swarm",
];
/// The keys that lose their short name to any other key, or to a role or an operation.
#[rustfmt::skip]
const YIELDING_KEYS: [&str; 16] = [
    "faults.kinds.links.quiet", "faults.kinds.partition.protocol", "preload.clients", "zones.latency", "workload.bursts",
    "workload.deletes", "workload.hold", "workload.isolation", "workload.lease", "workload.page", "workload.routing",
    "workload.revisits", "workload.sessions", "faults.bare_quorums", "faults.interruptions", "faults.lasting",
];

/// How well a name matches a path. The first is the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    CompletePath,
    Parameter,
    TopLevelKey,
    MainSection,
    /// A name that the user chose, such as that of a role or an operation.
    UsersName,
    OtherKey,
    YieldingKey,
}

/// One component of a path.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) name: String,
    /// The description of the key, if a table has it.
    spec: Option<&'static KeySpec>,
}

impl Step {
    fn named(name: &str) -> Step {
        Step { name: name.to_owned(), spec: None }
    }

    fn matches(&self, name: &str) -> bool {
        self.name == name || self.spec.is_some_and(|spec| spec.alias == Some(name))
    }

    /// Returns the value that the key has if the file omits it.
    fn default_value(&self) -> Value {
        match self.spec.map(|spec| spec.omitted) {
            Some(Omitted::Default(yaml)) => Node::parse(yaml).map_or(Value::Null, |node| node.value),
            _ => Value::Null,
        }
    }
}

/// Joins the components of a path with dots.
pub(super) fn dotted(path: &[Step]) -> String {
    path.iter().map(|step| step.name.as_str()).collect::<Vec<_>>().join(".")
}

/// All paths of one campaign.
pub(super) struct Paths {
    all: Vec<Vec<Step>>,
    has_subject: bool,
}

impl Paths {
    /// Lists the paths of the campaign `root`, whose subject has these `parameters`.
    pub(super) fn of(root: &Node, parameters: &[String]) -> Paths {
        let mut paths = Paths { all: Vec::new(), has_subject: entry(root, "subject").is_some() };
        paths.collect(&[], Some(root), Some(Shape::Map(CAMPAIGN_KEYS)));
        paths.all.extend(parameters.iter().map(|name| vec![Step::named("parameters"), Step::named(name)]));
        paths
    }

    fn collect(&mut self, prefix: &[Step], node: Option<&Node>, shape: Option<Shape>) {
        let shape = match dotted(prefix).as_str() {
            // The subject determines the parameters.
            "parameters" => return,
            "cluster" => Some(Shape::Map(if self.has_subject { SUBJECT_CLUSTER_KEYS } else { CLUSTER_KEYS })),
            _ if prefix.len() == DEPTH_MAX => return,
            _ => shape,
        };
        let given = node.map(entries).unwrap_or_default();
        let mut steps = Vec::new();
        if let Some(shape) = shape {
            table_steps(shape, &given, &mut steps);
        }
        for (key, _) in &given {
            if !steps.iter().any(|step| step.matches(&key.name)) {
                steps.push(Step::named(&key.name));
            }
        }
        for step in steps {
            let child = given.iter().find(|(key, _)| step.matches(&key.name)).map(|(_, child)| child);
            let shape = match shape {
                Some(Shape::Dictionary(_, values) | Shape::Either(&[Shape::Dictionary(_, values), ..])) => {
                    Some(*values)
                }
                _ => step.spec.map(|spec| spec.shape),
            };
            let path = [prefix, &[step]].concat();
            self.collect(&path, child, shape);
            self.all.push(path);
        }
    }

    /// Returns the path that `key` names, or an error message. The key is a complete path or its
    /// last components. `may_add` allows a new entry of a map with arbitrary keys, or a new kind
    /// of fault.
    pub(super) fn resolve(&self, key: &str, may_add: bool) -> Result<Vec<Step>, String> {
        let names: Vec<&str> = key.split('.').collect();
        let (last, parents) = names.split_last().expect("splitting gives at least one part");
        let matches = self.best_matches(&names);
        match (matches.as_slice(), self.best_matches(parents).as_slice()) {
            ([path], _) => return Ok(path.to_vec()),
            ([], [parent]) if may_add && has_open_keys(parent) => return Ok([*parent, &[Step::named(last)]].concat()),
            _ => {}
        }

        if matches.is_empty() {
            return Err(self.describe_unknown(key, last));
        }
        let paths: Vec<String> = matches.iter().map(|path| format!("`{}`", dotted(path))).collect();
        Err(format!("the key `{key}` is ambiguous\nhelp: write one of {}", paths.join(", ")))
    }

    /// Returns the paths that match `names` and have the highest precedence.
    fn best_matches(&self, names: &[&str]) -> Vec<&[Step]> {
        let ranked =
            Vec::from_iter(self.all.iter().filter_map(|path| Some((precedence(path, names)?, path.as_slice()))));
        let best = ranked.iter().map(|(rank, _)| *rank).min();
        ranked.into_iter().filter(|(rank, _)| Some(*rank) == best).map(|(_, path)| path).collect()
    }

    fn describe_unknown(&self, key: &str, last: &str) -> String {
        if self.has_subject && CLUSTER_KEYS.iter().any(|spec| spec.name == last) && last != "nodes" {
            return format!("`{last}` applies only to Hearsay's own node, not to a subject\nhelp: remove the option");
        }
        let settable = || self.all.iter().filter(|path| path[0].name != "swarm" || key.starts_with("swarm."));
        let name_of = |path: &'_ Vec<Step>| path[path.len() - 1].name.clone();
        let names: Vec<String> = settable().map(name_of).collect();
        let parameters: Vec<String> =
            settable().filter(|path| path.len() == 2 && path[0].name == "parameters").map(name_of).collect();
        let help = match hearsay_checkers::nearest(last, names.iter().map(String::as_str)) {
            Some(name) => {
                let first_match = || self.best_matches(&[name]).first().map(|path| path.to_vec());
                let path = self.resolve(name, false).ok().or_else(first_match);
                let path = path.map_or(format!("swarm.{name}"), |path| dotted(&path));
                format!("did you mean `{path}`?")
            }
            None if parameters.is_empty() => "docs/reference/campaign-keys.md lists the keys".to_owned(),
            None => format!(
                "the subject's parameters are {}; docs/reference/campaign-keys.md lists the other keys",
                join(parameters.iter().map(String::as_str))
            ),
        };
        format!("the campaign has no key `{key}`\nhelp: {help}")
    }
}

/// Appends the keys that a value of this shape can have. `given` selects among alternatives.
fn table_steps(shape: Shape, given: &[&(Key, Node)], steps: &mut Vec<Step>) {
    let step = |spec: &'static KeySpec| Step { name: spec.name.to_owned(), spec: Some(spec) };
    match shape {
        Shape::Map(keys) => steps.extend(keys.iter().map(step)),
        Shape::Choice(keys) | Shape::List(&Shape::Choice(keys)) => {
            steps.extend(keys.iter().map(step).filter(|step| given.iter().any(|(key, _)| step.matches(&key.name))));
        }
        Shape::Either(shapes) => {
            for shape in shapes {
                table_steps(*shape, given, steps);
            }
        }
        _ => {}
    }
}

/// Whether the parser, rather than a table of this campaign, decides which keys can follow `path`.
fn has_open_keys(path: &[Step]) -> bool {
    let shape = path.last().and_then(|step| step.spec).map(|spec| spec.shape);
    path[0].name != "parameters"
        && matches!(
            shape,
            Some(Shape::Dictionary(..) | Shape::Either([Shape::Dictionary(..), ..]) | Shape::List(Shape::Choice(_)))
        )
}

/// Returns how well `names` matches the path, or `None` if it does not.
fn precedence(path: &[Step], names: &[&str]) -> Option<Match> {
    let ends_with_names = |path: &[Step]| {
        (1..=path.len()).contains(&names.len())
            && path.iter().rev().zip(names.iter().rev()).all(|(step, name)| step.matches(name))
    };
    let section = path[0].name.as_str();
    // The name of the workload can be omitted, as in `workload.rate`.
    let short = if section == "workload" && path.len() > 2 { [&path[..1], &path[2..]].concat() } else { path.to_vec() };
    if [path, &short].iter().any(|path| path.len() == names.len() && ends_with_names(path)) {
        let can_be_hidden = path.len() == 1 && !FIXED_KEYS.contains(&section);
        return Some(if can_be_hidden { Match::TopLevelKey } else { Match::CompletePath });
    }
    if section == "swarm" || !ends_with_names(path) {
        return None;
    }

    Some(if section == "parameters" {
        Match::Parameter
    } else if YIELDING_KEYS.contains(&dotted(&short).as_str()) {
        Match::YieldingKey
    } else if short.len() == 2 && MAIN_SECTIONS.contains(&section) {
        Match::MainSection
    } else if path[path.len() - 1].spec.is_none() {
        Match::UsersName
    } else {
        Match::OtherKey
    })
}

/// Returns the entries of a map, or of a list whose items are maps with one key.
fn entries(node: &Node) -> Vec<&(Key, Node)> {
    match &node.value {
        Value::Map(entries) => entries.iter().collect(),
        Value::List(items) => items.iter().map(entries).filter(|item| item.len() == 1).flatten().collect(),
        _ => Vec::new(),
    }
}

/// Returns the value of a key in a map.
pub(super) fn entry<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
    entries(node).into_iter().find(|(key, _)| key.name == name).map(|(_, value)| value)
}

/// Sets the value at `path`, or removes the key if the value is null. New nodes get the position
/// `place`. In a list, every item that has the key is changed.
pub(super) fn assign(node: &mut Node, path: &[Step], value: &Value, place: Place) {
    let Some((step, rest)) = path.split_first() else {
        *node = located(value.clone(), place);
        return;
    };

    let is_removal = *value == Value::Null;
    let has_key = |node: &Node| entries(node).iter().any(|(key, _)| step.matches(&key.name));
    match &mut node.value {
        Value::List(items) => {
            if !items.iter().any(has_key) {
                items.push(located(Value::Map(Vec::new()), place));
                assign(items.last_mut().expect("an item was added"), path, value, place);
            } else {
                for item in items.iter_mut().filter(|item| has_key(item)) {
                    assign(item, path, value, place);
                }
            }
            items.retain(|item| item.value != Value::Map(Vec::new()));
        }
        Value::Map(entries) if rest.is_empty() => {
            let position = entries.iter().position(|(key, _)| step.matches(&key.name));
            let new = (!is_removal).then(|| (Key { place, name: step.name.clone() }, located(value.clone(), place)));
            entries.splice(position.map_or(entries.len()..entries.len(), |at| at..at + 1), new);
        }
        Value::Map(entries) => match entries.iter_mut().find(|(key, _)| step.matches(&key.name)) {
            Some((_, child)) => assign(child, rest, value, place),
            None => {
                // Start from the default, so that the other keys of the map keep their values.
                let mut child = located(step.default_value(), place);
                assign(&mut child, rest, value, place);
                if child.value != Value::Null {
                    entries.push((Key { place, name: step.name.clone() }, child));
                }
            }
        },
        _ if is_removal => {}
        _ => {
            *node = located(Value::Map(Vec::new()), place);
            assign(node, path, value, place);
        }
    }
}

/// Returns the value of `workload` that selects the workload `name`. It has those keys of the
/// current workload that the new one also has, except for `mix`.
pub(super) fn switched_workload(root: &Node, name: &str, place: Place) -> Value {
    let current = entry(root, "workload").map(entries).unwrap_or_default();
    let keys = match WORKLOAD_KEYS.iter().find(|spec| spec.name == name).map(|spec| spec.shape) {
        Some(Shape::Map(keys)) => keys,
        _ => &[],
    };
    let is_unchanged = current.iter().any(|(key, _)| key.name == name);
    let is_shared = |key: &Key| key.name != "mix" && keys.iter().any(|spec| spec.name == key.name);
    let settings = current.iter().flat_map(|(_, settings)| entries(settings));
    let shared = settings.filter(|(key, _)| is_unchanged || is_shared(key)).cloned().collect();
    Value::Map(vec![(Key { place, name: name.to_owned() }, Node { place, value: Value::Map(shared) })])
}

/// Returns a node in which every value and key has the position `place`.
fn located(value: Value, place: Place) -> Node {
    let value = match value {
        Value::List(items) => Value::List(items.into_iter().map(|item| located(item.value, place)).collect()),
        Value::Map(entries) => Value::Map(
            entries.into_iter().map(|(key, node)| (Key { place, ..key }, located(node.value, place))).collect(),
        ),
        scalar => scalar,
    };
    Node { place, value }
}
