//! Loads the reading of a history from `--reading` and `--assume`, and saves it.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use hearsay_checkers::import::{Reading, ReadingError};
use hearsay_yaml::{Mistake, Mistakes, Node, Place, Value, read_text};
use thiserror::Error;

/// The maximum size of a reading.
const BYTES_MAX: u64 = 1 << 20;

const HEADER: &str = "\
# The reading of a history, for `hearsay check --reading`. A missing entry is inferred.
# A list of meanings leaves the choice open: a verdict is unknown unless they all agree on it.
#   functions:  get, put, delete, cas, put-if-absent, put-if-present, update, increment,
#               increment-to, or another function of a model
#   errors:     ok, indeterminate, failed, absent or mismatch; * in a key matches any text
#   contents:   ignored, results, conditions, sessions or nodes
#   conditions: checked or ignored
#   versions:   created, expected or ignored
#   totals:     new, previous or ignored
#   initial:    empty, preloaded or value:TEXT
#   final_reads: last or all
";

#[derive(Debug, Error)]
pub(super) enum Error {
    #[error("cannot read {}: {source}\nhelp: `hearsay inspect HISTORY --save-reading FILE` writes a reading", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot write {}: {source}\nhelp: name a new file in an existing directory", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("{0}")]
    File(Mistakes),
    #[error("invalid --assume: `{0}` has no meaning\nhelp: write ENTRY=MEANING, such as initial=preloaded")]
    NoMeaning(String),
    #[error("invalid --assume: {0}")]
    Assumption(#[from] ReadingError),
}

/// Returns the entries of the file at `path`, overridden by the `assumptions`.
pub(super) fn load(path: Option<&Path>, assumptions: &[String]) -> Result<Reading, Error> {
    let mut reading = Reading::default();
    if let Some(path) = path {
        let text = read_text(path, BYTES_MAX).map_err(|source| Error::Read { path: path.to_owned(), source })?;
        let mistakes = Node::parse(&text).map_or_else(|mistake| vec![mistake], |root| add_all(&mut reading, &root));
        if !mistakes.is_empty() {
            return Err(Error::File(Mistakes::new(&path.display().to_string(), &text, mistakes)));
        }
    }

    for assumption in assumptions {
        // The text of an error may contain `=`, and so may an initial value.
        let parts =
            if assumption.starts_with("errors.") { assumption.rsplit_once('=') } else { assumption.split_once('=') };
        let (name, meaning) = parts.ok_or_else(|| Error::NoMeaning(assumption.clone()))?;
        reading.assume(name, &[meaning])?;
    }
    Ok(reading)
}

/// Adds the entries of a file, and returns its errors.
fn add_all(reading: &mut Reading, root: &Node) -> Vec<Mistake> {
    let sections = match &root.value {
        Value::Map(sections) => sections.as_slice(),
        Value::Null => &[],
        _ => {
            let help = "start from the file that `hearsay inspect HISTORY --save-reading FILE` writes";
            return vec![Mistake::new(root.place, "a reading must be a map of entries").help(help)];
        }
    };

    let mut mistakes = Vec::new();
    for (section, node) in sections {
        match &node.value {
            Value::Null if matches!(section.name.as_str(), "fields" | "functions" | "errors" | "contents") => {}
            Value::Map(entries) => mistakes.extend(entries.iter().filter_map(|(key, node)| {
                add(reading, &format!("{}.{}", section.name, key.name), key.place, node).err()
            })),
            _ => mistakes.extend(add(reading, &section.name, section.place, node).err()),
        }
    }
    mistakes
}

fn add(reading: &mut Reading, name: &str, place: Place, node: &Node) -> Result<(), Mistake> {
    let word = |node: &Node| match &node.value {
        Value::Null => Ok(String::new()),
        Value::Bool(flag) => Ok(flag.to_string()),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Text(text) => Ok(text.clone()),
        _ => Err(Mistake::new(node.place, format!("`{name}` is {}", node.describe()))
            .help("write a word or a list of words")),
    };
    let items = if let Value::List(items) = &node.value { items } else { std::slice::from_ref(node) };
    let words = items.iter().map(word).collect::<Result<Vec<_>, _>>()?;
    let meanings: Vec<&str> = words.iter().map(String::as_str).collect();
    reading.assume(name, &meanings).map_err(|error| match error {
        ReadingError::Name(name) => Mistake::new(place, format!("a reading has no entry `{name}`"))
            .allowed("format, time_unit, keyed, fields, functions, errors, conditions, versions, totals, initial"),
        other => Mistake::new(place, other.to_string()),
    })
}

/// Writes a reading to a new file. An existing file may have the user's edits, so it is refused.
pub(super) fn save(reading: &Reading, path: &Path) -> Result<(), Error> {
    let written = File::create_new(path).and_then(|mut file| write!(file, "{HEADER}{reading}"));
    written.map_err(|source| Error::Write { path: path.to_owned(), source })
}
