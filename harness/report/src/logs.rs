//! The entries of a run's merged log, and their form as lines of text.

use serde::Serialize;

use crate::escape;

/// A log line or an event of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LogEntry {
    /// Nanoseconds since the workload began, or `None` if the time was not stored.
    pub time: Option<i64>,
    /// The kind of the entry.
    pub kind: EntryKind,
    /// The name of the log, the ID of the fault, or the node that received the operation.
    pub source: String,
    /// The role of the node that the source belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The number of a log line in its file, starting at 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// The text, which may contain control characters.
    pub text: String,
    /// Whether the entry is part of the violation that is being shown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub violation: bool,
}

/// The kinds of entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EntryKind {
    /// A line of a log.
    Log,
    /// A start or an exit of a node's process.
    Process,
    /// A step of a fault.
    Fault,
    /// The invocation or the completion of an operation.
    Operation,
}

/// The entries that a page shows next to a violation.
#[derive(Clone, Debug, Default)]
pub struct LogExcerpt {
    /// The violated model, or `None` for an unexpected exit among the run's problems.
    pub model: Option<String>,
    /// The entries, in order of time.
    pub entries: Vec<LogEntry>,
    /// Clauses that say what is missing.
    pub notes: Vec<String>,
    /// The command that prints all entries around the violation.
    pub command: String,
}

impl LogEntry {
    /// Creates an entry that has no line number and is not part of a violation.
    pub fn new(time: Option<i64>, kind: EntryKind, source: String, text: String) -> LogEntry {
        LogEntry { time, kind, source, role: None, line: None, text, violation: false }
    }

    /// Returns the source with its role, as in `n3 (db)`.
    pub(crate) fn label(&self) -> String {
        self.role.as_ref().map_or_else(|| self.source.clone(), |role| format!("{} ({role})", self.source))
    }

    /// Cuts the text after this many characters.
    pub fn shorten(&mut self, characters: usize) {
        if let Some((end, _)) = self.text.char_indices().nth(characters) {
            self.text = format!("{} [...]", &self.text[..end]);
        }
    }

    /// Renders the entry as one line that is safe to print. A log line follows `|`, and Hearsay's own
    /// text follows `*`, so a node's output cannot be mistaken for an event.
    pub fn render(&self, source_width: usize) -> String {
        let marker = if self.violation { '>' } else { ' ' };
        // Verdicts also round their times down.
        let time =
            self.time.map_or_else(|| "?".to_owned(), |time| format!("{:.3}", time.div_euclid(1_000_000) as f64 / 1e3));
        let separator = if self.kind == EntryKind::Log { '|' } else { '*' };

        let line = format!("{marker}{time:>8} {:source_width$} {separator} {}", self.label(), self.text);
        escape::text(&line.replace('\t', "    ").replace('\n', "\\n"))
    }
}
