//! Reads env files in the syntax of Compose.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::{FILE_SIZE_MAX, VariableError, Variables};
use crate::inputs;

/// A file with lines of the form `NAME=VALUE`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Written", into = "Written")]
pub struct EnvFile {
    /// The file, relative to the subject's directory.
    pub path: PathBuf,
    /// Whether a missing file is an error.
    pub is_required: bool,
    /// Whether quotes and `$` have no meaning in the values.
    pub is_raw: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, deny_unknown_fields, expecting = "expected a path, or a map with `path`, `optional` and `raw`")]
enum Written {
    Path(PathBuf),
    Map {
        path: PathBuf,
        #[serde(default)]
        optional: bool,
        #[serde(default)]
        raw: bool,
    },
}

impl From<Written> for EnvFile {
    fn from(written: Written) -> EnvFile {
        match written {
            Written::Path(path) => EnvFile { path, is_required: true, is_raw: false },
            Written::Map { path, optional, raw } => EnvFile { path, is_required: !optional, is_raw: raw },
        }
    }
}

impl From<EnvFile> for Written {
    fn from(file: EnvFile) -> Written {
        match file {
            EnvFile { path, is_required: true, is_raw: false } => Written::Path(path),
            EnvFile { path, is_required, is_raw } => Written::Map { path, optional: !is_required, raw: is_raw },
        }
    }
}

impl Variables {
    /// Returns the variables that some files define. A later definition replaces an earlier one.
    ///
    /// # Errors
    /// Returns an error if a file is invalid, or if a required file cannot be read.
    pub fn read_files(
        &mut self,
        files: &[EnvFile],
        directory: &Path,
    ) -> Result<BTreeMap<String, String>, VariableError> {
        let mut defined = BTreeMap::new();
        for file in files {
            let path = directory.join(&file.path);
            // A virtual environment of Python can be a directory named `.env`.
            if !file.is_required && (path.is_dir() || !inputs::exists(&path)) {
                continue;
            }
            let text = inputs::read(&path, FILE_SIZE_MAX)
                .map_err(|error| VariableError::Unreadable { path: path.clone(), reason: error.to_string() })?;
            let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");

            let mut rest = text.trim_start();
            while !rest.is_empty() {
                let after = self.read_entry(rest, file.is_raw, &mut defined)?;
                let Some(after) = after else {
                    let line = text[..text.len() - rest.len()].matches('\n').count() + 1;
                    return Err(VariableError::Malformed { path, line });
                };
                rest = after.trim_start();
            }
        }
        Ok(defined)
    }

    /// Reads the entry at the start of `text`. Returns the remaining text, or `None` if the entry is malformed.
    fn read_entry<'a>(
        &mut self,
        text: &'a str,
        is_raw: bool,
        defined: &mut BTreeMap<String, String>,
    ) -> Result<Option<&'a str>, VariableError> {
        let (line, next_lines) = text.split_at(text.find('\n').unwrap_or(text.len()));
        if line.starts_with('#') {
            return Ok(Some(next_lines));
        }

        let separator = if is_raw { line.find('=') } else { line.find(['=', ':']) };
        let name = line[..separator.unwrap_or(line.len())].trim_end();
        let name = name.strip_prefix("export ").unwrap_or(name).trim_start();
        if name.is_empty() || !name.chars().all(|letter| letter.is_alphanumeric() || "_.-[]".contains(letter)) {
            return Ok(None);
        }
        let Some(separator) = separator else {
            defined.extend(self.get(name).map(|value| (name.to_owned(), value)));
            return Ok(Some(next_lines));
        };

        let written = text[separator + 1..].trim_start_matches([' ', '\t']);
        let (value, rest) = if is_raw {
            (line[separator + 1..].to_owned(), next_lines)
        } else if let Some(quote @ ('"' | '\'')) = written.chars().next() {
            let Some((inside, rest)) = unquote(&written[1..], quote) else { return Ok(None) };
            (if quote == '"' { self.expand_with(&inside, defined, 0)? } else { inside }, rest)
        } else {
            let written = line[separator + 1..].trim_start();
            let without_comment = written.split_once(" #").map_or(written, |(value, _)| value);
            (self.expand_with(without_comment.trim_end(), defined, 0)?, next_lines)
        };
        defined.insert(name.to_owned(), value);
        Ok(Some(rest))
    }
}

/// Returns the text before the closing quote with its escapes resolved, and the text after that quote.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let mut inside = String::new();
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter == quote {
            return Some((inside, letters.as_str()));
        }
        if letter != '\\' {
            inside.push(letter);
            continue;
        }
        match (quote, letters.next()?) {
            ('"', 'n') => inside.push('\n'),
            ('"', 'r') => inside.push('\r'),
            ('"', 't') => inside.push('\t'),
            ('"', '\\') => inside.push('\\'),
            ('"', '$') => inside.push_str("$$"),
            (_, escaped) if escaped == quote => inside.push(quote),
            (_, other) => inside.extend(['\\', other]),
        }
    }
    None
}
