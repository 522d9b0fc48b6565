//! Reads the schema and the statements that a subject gives to the built-in PostgreSQL client.

use std::io;
use std::path::PathBuf;

use hearsay_plan::Subject;
use hearsay_plan::subject::Statements;

/// The maximum size of a schema, in bytes.
const SCHEMA_BYTES_MAX: u64 = 1 << 20;

/// The schema and the statements of a subject.
#[derive(Debug)]
pub(crate) struct Tables {
    pub(crate) schema: String,
    pub(crate) statements: Statements,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot read the schema {}: {source}\nhelp: restore the file", path.display())]
pub(crate) struct UnreadableSchema {
    path: PathBuf,
    source: io::Error,
}

impl Tables {
    /// Returns `None` if the subject has no statements.
    pub(crate) fn of(subject: &Subject) -> Result<Option<Tables>, UnreadableSchema> {
        if subject.statements.is_empty() {
            return Ok(None);
        }
        let read = |path: &PathBuf| {
            hearsay_faults::reading::read_text(path, SCHEMA_BYTES_MAX)
                .map_err(|source| UnreadableSchema { path: path.clone(), source })
        };
        let text = subject.schema.as_ref().map(read).transpose()?.unwrap_or_default();
        // `pg_dump` writes these two commands of `psql`, which protect only that program.
        let lines = text.lines().filter(|line| !line.starts_with("\\restrict ") && !line.starts_with("\\unrestrict "));
        Ok(Some(Tables { schema: Vec::from_iter(lines).join("\n"), statements: subject.statements.clone() }))
    }
}
