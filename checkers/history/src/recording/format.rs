//! The file formats from which a recording can be imported.

use std::fmt;

/// A history file format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    /// One JSON object per line, as in `history.jsonl`, or one array of objects.
    Json,
    /// Jepsen's operations as EDN: one map per line, or one vector or list of maps. The maps may
    /// have a `:key`.
    Edn,
    /// Log lines: Jepsen's (process, type, function, value), or `name=value` pairs (logfmt).
    Log,
    /// `w(key,value,session,transaction)` per line, as AWDIT and Plume read them.
    Plume,
    /// AWDIT's format: `w key value` per line, `---` between transactions, `===` between sessions.
    Awdit,
    /// DBCop's JSON.
    Dbcop,
    /// A table with a header line. Each row is an event, or an operation with its start and end.
    Csv,
}

impl Format {
    /// All formats.
    pub const ALL: [Format; 7] =
        [Format::Json, Format::Edn, Format::Log, Format::Plume, Format::Awdit, Format::Dbcop, Format::Csv];

    /// Returns the name that `--format` accepts.
    pub fn name(self) -> &'static str {
        match self {
            Format::Json => "json",
            Format::Edn => "edn",
            Format::Log => "log",
            Format::Plume => "plume",
            Format::Awdit => "awdit",
            Format::Dbcop => "dbcop",
            Format::Csv => "csv",
        }
    }

    /// Returns the format with the given name.
    pub fn find(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name() == name).or((name == "logfmt").then_some(Format::Log))
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
