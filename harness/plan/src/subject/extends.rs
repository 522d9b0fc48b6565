//! Expands the key `extends`, with which a subject starts from another one.
//!
//! The two documents are merged as trees, and the result is written as YAML again. Each scalar keeps its spelling, so that
//! a version such as `1.10` does not become `1.1`.

use std::io;
use std::path::{Path, PathBuf};

use hearsay_faults::reading::{Node, Place, Value};

use super::load::{FILE_SIZE_MAX, SubjectError, read_file};
use super::secrets::scalar_text;
use super::statements::has_workload;
use crate::inputs;

const KEY: &str = "extends";
/// The maximum number of files in a chain. It also ends a cycle.
const DEPTH_MAX: usize = 8;
/// The maps whose keys describe one thing together, so that merging two of them would make no sense.
const REPLACED: [&str; 4] = ["client", "ready", "listening", "rejoin"];

/// A YAML value whose scalars are ready to be written.
#[derive(Clone, Debug)]
enum Tree {
    Null,
    Scalar(String),
    List(Vec<Tree>),
    /// Each entry has its position, if it comes from the file that is being loaded.
    Map(Vec<(String, Option<Place>, Tree)>),
}

/// A subject with the keys that it inherits.
pub(super) struct Expanded {
    pub(super) text: String,
    /// For each line of the text, the position of its key in the original file.
    places: Vec<Option<Place>>,
}

impl Expanded {
    /// Returns the position in the original file that is closest to a line of the text.
    pub(super) fn place_of(&self, line: u64) -> Place {
        let before = self.places.iter().take(line as usize);
        before.rev().find_map(|place| *place).unwrap_or(Place { line: 1, column: 1 })
    }
}

/// Expands the subject in a file, or in no file if it is shipped. Returns `None` if it extends no other.
pub(super) fn expand(text: &str, file: Option<&Path>) -> Result<Option<Expanded>, SubjectError> {
    let Ok(node) = Node::parse(text) else { return Ok(None) };
    let own = Tree::of(&node, text, true);
    if own.get(KEY).is_none() {
        return Ok(None);
    }
    let mut expanded = Expanded { text: String::new(), places: vec![None] };
    inherit(own, file, 1)?.write(&mut expanded);
    Ok(Some(expanded))
}

/// Reads a YAML file. If it is a subject, the text includes the inherited keys.
pub(super) fn read_expanded(file: &Path) -> io::Result<String> {
    let text = inputs::read(file, FILE_SIZE_MAX)?;
    Ok(expand(&text, Some(file)).ok().flatten().map_or(text, |expanded| expanded.text))
}

fn inherit(mut own: Tree, file: Option<&Path>, depth: usize) -> Result<Tree, SubjectError> {
    let Some(name) = own.remove(KEY) else { return Ok(own) };
    let malformed = |message: &str| SubjectError::Malformed {
        file: file.map(|file| file.display().to_string()).unwrap_or_default(),
        message: message.to_owned(),
    };
    let Some(name) = name.text() else {
        return Err(malformed("`extends` must be a name or a path\nhelp: name one shipped subject or one file"));
    };
    if depth == DEPTH_MAX {
        return Err(malformed(&format!(
            "`extends` leads through more than {DEPTH_MAX} files\nhelp: make sure that no subject extends itself"
        )));
    }

    let (text, base_file) = match hearsay_workloads::subject(&name) {
        Some(text) => (text.to_owned(), None),
        None => read_file(&name, file.and_then(Path::parent).unwrap_or(Path::new("")))
            .map(|(text, path)| (text, Some(path)))?,
    };
    let node = super::load::check_base(base_file.as_deref(), &text)?;
    let mut base = Tree::of(&node, &text, false);
    if let Some(directory) =
        base_file.as_deref().and_then(|file| std::path::absolute(file).ok()?.parent().map(Path::to_owned))
    {
        base.anchor_paths(&directory);
    }
    let mut base = inherit(base, base_file.as_deref(), depth + 1)?;

    // A name and a description are about one subject.
    base.remove("subject");
    base.remove("about");
    if let Some(statements) = own.get("statements") {
        base.keep_workloads_of(statements);
    }
    Ok(base.merge(own))
}

impl Tree {
    fn of(node: &Node, source: &str, has_places: bool) -> Tree {
        match &node.value {
            Value::Null => Tree::Null,
            Value::Text(text) => Tree::quoted(text),
            Value::List(items) => Tree::List(items.iter().map(|item| Tree::of(item, source, has_places)).collect()),
            Value::Map(entries) => {
                let entries = entries.iter().map(|(key, value)| {
                    (key.name.clone(), has_places.then_some(key.place), Tree::of(value, source, has_places))
                });
                Tree::Map(entries.collect())
            }
            _ => Tree::Scalar(scalar_text(node, source).unwrap_or_default()),
        }
    }

    fn quoted(text: &str) -> Tree {
        Tree::Scalar(serde_json::Value::from(text).to_string())
    }

    fn text(&self) -> Option<String> {
        if let Tree::Scalar(scalar) = self { serde_json::from_str(scalar).ok() } else { None }
    }

    fn entries(&mut self) -> Option<&mut Vec<(String, Option<Place>, Tree)>> {
        if let Tree::Map(entries) = self { Some(entries) } else { None }
    }

    fn get(&self, name: &str) -> Option<&Tree> {
        let Tree::Map(entries) = self else { return None };
        entries.iter().find(|(key, ..)| key == name).map(|(.., value)| value)
    }

    fn get_mut(&mut self, name: &str) -> Option<&mut Tree> {
        self.entries()?.iter_mut().find(|(key, ..)| key == name).map(|(.., value)| value)
    }

    fn remove(&mut self, name: &str) -> Option<Tree> {
        let entries = self.entries()?;
        let at = entries.iter().position(|(key, ..)| key == name)?;
        Some(entries.remove(at).2)
    }

    /// Makes the paths of a subject in `directory` independent of the file that extends it.
    fn anchor_paths(&mut self, directory: &Path) {
        let stated = self.remove("directory").or_else(|| self.remove("folder")).and_then(|path| path.text());
        let extends_file =
            self.get(KEY).and_then(Tree::text).is_some_and(|it| hearsay_workloads::subject(&it).is_none());
        let schema = self.remove("schema").and_then(|path| path.text());
        let working = if stated.is_none() && extends_file { None } else { Some(stated.unwrap_or_default()) };
        for (key, path) in [("directory", working), ("schema", schema)] {
            if let (Some(entries), Some(path)) = (self.entries(), path) {
                let path = PathBuf::from_iter(directory.join(path).components());
                entries.push((key.to_owned(), None, Tree::quoted(&path.to_string_lossy())));
            }
        }
    }

    /// Removes the promises for workloads that the `statements` cannot run, and the large values that their columns
    /// may not hold.
    fn keep_workloads_of(&mut self, statements: &Tree) {
        let inherited = self.get("statements").cloned();
        let has = |data: &str, op: &str| {
            [Some(statements), inherited.as_ref()]
                .into_iter()
                .flatten()
                .any(|all| all.get(data).is_some_and(|it| it.get(op).is_some()))
        };
        let keep = |promises: Option<&mut Tree>| {
            if let Some(entries) = promises.and_then(Tree::entries) {
                entries.retain(|(workload, ..)| has_workload(workload, &has));
            }
        };

        keep(self.get_mut("promises"));
        for direction in ["read", "write"] {
            let levels = self.get_mut("levels").and_then(|levels| levels.get_mut(direction)?.entries());
            for (.., promises) in levels.into_iter().flatten() {
                keep(Some(promises));
            }
        }
        self.get_mut("swarm").and_then(|swarm| swarm.remove("value_bytes"));
    }

    /// Returns this tree with the keys of `changes`. A null removes a key.
    fn merge(self, changes: Tree) -> Tree {
        let (mut entries, changes) = match (self, changes) {
            (Tree::Map(entries), Tree::Map(changes)) => (entries, changes),
            (_, other) => return other,
        };
        for (name, place, value) in changes {
            let known = entries.iter().position(|(key, ..)| current_name(key) == current_name(&name));
            match (known, value) {
                (Some(at), Tree::Null) => drop(entries.remove(at)),
                (Some(at), value) => {
                    let old = std::mem::replace(&mut entries[at].2, Tree::Null);
                    let value = if REPLACED.contains(&name.as_str()) { value } else { old.merge(value) };
                    entries[at] = (name, place, value);
                }
                (None, value) => entries.push((name, place, value)),
            }
        }
        Tree::Map(entries)
    }

    /// Appends the tree in flow style, with one line for each key.
    fn write(&self, output: &mut Expanded) {
        match self {
            Tree::Null => output.text += "null",
            Tree::Scalar(scalar) => output.text += scalar,
            Tree::List(items) => {
                output.text += "[";
                for item in items {
                    item.write(output);
                    output.text += ", ";
                }
                output.text += "]";
            }
            Tree::Map(entries) => {
                output.text += "{";
                for (name, place, value) in entries {
                    output.text += &format!("\n {}: ", serde_json::Value::from(name.as_str()));
                    output.places.push(*place);
                    value.write(output);
                    output.text += ",";
                }
                output.text += " }";
            }
        }
    }
}

/// Returns the name of a key that may have its former name.
fn current_name(name: &str) -> &str {
    super::SUBJECT_KEYS.iter().find(|key| key.alias == Some(name)).map_or(name, |key| key.name)
}
