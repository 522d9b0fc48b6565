//! The events for which a fault can wait, and how they are matched and described.

use std::fmt;

use glob::{MatchOptions, Pattern};
use regex::Regex;
use serde::{Deserialize, Serialize};

/// The path pattern that matches every file and directory.
pub const ANY_PATH: &str = "**";

/// An event on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    /// The node has requested a disk operation, and the disk has not executed it yet.
    Before(FileOperation),
    /// The disk has executed an operation, and has not responded yet.
    After(FileOperation),
    /// The node has logged a line that matches this regular expression.
    Log(String),
    /// The node has replaced another node as the leader.
    LeaderChange,
}

/// The kinds of disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Creates a file, a directory or a link.
    Create,
    /// Opens an existing file.
    Open,
    /// Writes to a file, other than through a memory mapping.
    Write,
    /// Sets the length of a file.
    Truncate,
    /// Calls `fallocate`.
    Allocate,
    /// Syncs a file or a directory.
    Sync,
    /// Renames a file or a directory.
    Rename,
    /// Removes a file or a directory.
    Remove,
}

/// An operation on a file or a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileOperation {
    /// The path within the data directory, which is itself `.`. In a trigger, this is a pattern.
    pub path: String,
    /// The kind of operation.
    pub operation: Operation,
    /// The previous operation on the same file. In a trigger, `None` matches any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<Operation>,
}

impl FileOperation {
    /// Describes an operation on `path` that follows `previous`.
    pub fn new(operation: Operation, path: String, previous: Option<Operation>) -> FileOperation {
        FileOperation { path, operation, previous }
    }
}

impl Operation {
    fn noun(self) -> &'static str {
        match self {
            Operation::Create => "creation",
            Operation::Open => "opening",
            Operation::Write => "write",
            Operation::Truncate => "truncation",
            Operation::Allocate => "allocation",
            Operation::Sync => "sync",
            Operation::Rename => "rename",
            Operation::Remove => "removal",
        }
    }
}

/// Formats a noun phrase, such as "the write of `vote`".
impl fmt::Display for FileOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = self.operation.noun();
        match self.path.as_str() {
            "." => write!(f, "the {noun} of the data directory"),
            ANY_PATH => write!(f, "the {noun} of any file"),
            path => write!(f, "the {noun} of `{path}`"),
        }
    }
}

/// Formats a moment, such as "between the truncation and the write of `vote`".
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Before(file) => match file.previous {
                Some(previous) if previous == file.operation => {
                    write!(f, "between {file} and the next {}", previous.noun())
                }
                Some(previous) => write!(f, "between the {} and {file}", previous.noun()),
                None => write!(f, "before {file}"),
            },
            Event::After(file) => write!(f, "right after {file}"),
            Event::Log(pattern) => write!(f, "at the log line `{pattern}`"),
            Event::LeaderChange => f.write_str("at a change of leader"),
        }
    }
}

impl Event {
    /// Returns the disk operation, if the event is one.
    pub fn file_operation(&self) -> Option<&FileOperation> {
        match self {
            Event::Before(file) | Event::After(file) => Some(file),
            Event::Log(_) | Event::LeaderChange => None,
        }
    }

    /// Compiles the event's pattern.
    ///
    /// # Errors
    /// Returns a message and a fix if the pattern is invalid or can never match.
    pub fn matcher(&self) -> Result<EventMatcher, InvalidEventPattern> {
        let path = self.file_operation().map(|file| compile_path(&file.path)).transpose()?;
        let line = if let Event::Log(pattern) = self { Some(compile_line(pattern)?) } else { None };
        Ok(EventMatcher { event: self.clone(), path, line })
    }
}

/// The path or the line of an [`Event`] is not a usable pattern.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}; {help}")]
pub struct InvalidEventPattern {
    /// The description of the mistake.
    pub message: String,
    /// The suggested fix.
    pub help: &'static str,
}

/// An [`Event`] whose pattern is compiled.
#[derive(Clone, Debug)]
pub struct EventMatcher {
    event: Event,
    path: Option<Pattern>,
    line: Option<Regex>,
}

impl EventMatcher {
    /// Returns whether an event that happened, with its actual path or line, matches the pattern.
    /// `new_path` is the destination of a rename.
    pub fn matches(&self, actual: &Event, new_path: Option<&str>) -> bool {
        match (&self.event, actual) {
            (Event::Before(wanted), Event::Before(actual)) | (Event::After(wanted), Event::After(actual)) => {
                wanted.operation == actual.operation
                    && (wanted.previous.is_none() || wanted.previous == actual.previous)
                    && new_path.into_iter().chain([actual.path.as_str()]).any(|path| self.matches_path(path))
            }
            (_, Event::Log(line)) => self.line.as_ref().is_some_and(|pattern| pattern.is_match(line)),
            _ => false,
        }
    }

    fn matches_path(&self, path: &str) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        self.path.as_ref().is_some_and(|pattern| pattern.matches_with(path, options))
    }
}

fn compile_path(pattern: &str) -> Result<Pattern, InvalidEventPattern> {
    if pattern.starts_with("{data}") || pattern.split('/').any(|part| matches!(part, "" | "..")) {
        let help = "give a path within the data directory, without a slash at either end, such as `wal/*.log`";
        return Err(InvalidEventPattern { message: format!("the path `{pattern}` can never match"), help });
    }

    // As in `.gitignore`, a pattern without a slash matches a name in any directory.
    let anchored = match pattern.strip_prefix("./") {
        Some(rest) => rest.to_owned(),
        None if pattern.contains('/') => pattern.to_owned(),
        None => format!("**/{pattern}"),
    };
    Pattern::new(&anchored).map_err(|error| {
        let help = "use `*` within a name, and `**` for any number of directories";
        let message = format!("the path pattern `{pattern}` is invalid: {}", error.msg);
        InvalidEventPattern { message, help }
    })
}

fn compile_line(pattern: &str) -> Result<Regex, InvalidEventPattern> {
    // In double quotes, YAML turns `\b` into a backspace.
    if pattern.is_empty() || pattern.contains(['\u{8}', '\n']) {
        let message = "the log pattern is empty, or contains a backspace or a line break".to_owned();
        let help = "write the pattern on one line in single quotes, where YAML keeps backslashes";
        return Err(InvalidEventPattern { message, help });
    }

    Regex::new(pattern).map_err(|error| {
        let error = error.to_string();
        let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        let help = "put a backslash before special characters such as `(`";
        let message = format!("the log pattern `{pattern}` is not a valid regular expression: {reason}");
        InvalidEventPattern { message, help }
    })
}

#[cfg(test)]
mod tests {
    use super::Operation::{Rename, Sync, Truncate, Write};
    use super::*;

    fn before(operation: Operation, path: &str, previous: Option<Operation>) -> Event {
        Event::Before(FileOperation::new(operation, path.to_owned(), previous))
    }

    #[test]
    fn paths_match_as_in_gitignore() {
        for (pattern, path, expected) in [
            ("vote", "vote", true),
            ("vote", "raft/vote", true),
            ("vote", "vote.tmp", false),
            ("./vote", "raft/vote", false),
            ("wal/*", "wal/1.log", true),
            ("wal/*", "wal/old/1.log", false),
            ("wal/**", "wal/old/1.log", true),
            (".", ".", true),
            (".", "wal", false),
            (ANY_PATH, ".", true),
            (ANY_PATH, "a/.b", true),
        ] {
            let matcher = before(Sync, pattern, None).matcher().unwrap();
            assert_eq!(matcher.matches(&before(Sync, path, Some(Write)), None), expected, "{pattern} on {path}");
        }
    }

    #[test]
    fn the_moment_the_operation_and_its_predecessor_must_all_match() {
        let wanted = before(Write, "vote", Some(Truncate));
        let matcher = wanted.matcher().unwrap();
        assert!(matcher.matches(&wanted, None));

        let after = Event::After(wanted.file_operation().unwrap().clone());
        for other in [after, before(Write, "vote", Some(Write)), before(Sync, "vote", Some(Truncate))] {
            assert!(!matcher.matches(&other, None), "{other}");
        }
    }

    #[test]
    fn a_rename_matches_by_either_name() {
        for name in ["vote", "vote.tmp"] {
            let matcher = before(Rename, name, None).matcher().unwrap();
            assert!(matcher.matches(&before(Rename, "vote.tmp", None), Some("vote")), "{name}");
        }
    }
}
