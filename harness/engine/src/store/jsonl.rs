//! Reads and writes JSON Lines files. Each line is passed to the kernel immediately, without buffering.

use std::fs::File;
use std::io::{BufRead, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{StoreError, failed, open_lines, unless_missing};

/// An append-only file with one JSON value per line.
#[derive(Debug)]
pub struct JsonLines {
    path: PathBuf,
    file: File,
    line: Vec<u8>,
}

impl JsonLines {
    /// Creates the file.
    ///
    /// # Errors
    /// Returns an error if the file already exists or cannot be created.
    pub fn create(path: &Path) -> Result<JsonLines, StoreError> {
        let file = File::create_new(path).map_err(failed("can't create", path))?;
        Ok(JsonLines { path: path.to_owned(), file, line: Vec::new() })
    }

    /// Appends a line.
    ///
    /// # Errors
    /// Returns an error if the write fails.
    pub fn append<T: Serialize>(&mut self, value: &T) -> Result<(), StoreError> {
        self.line.clear();
        serde_json::to_writer(&mut self.line, value).expect("the store's own types always serialize");
        self.line.push(b'\n');
        self.file.write_all(&self.line).map_err(failed("can't write", &self.path))
    }
}

/// Reads all lines of a file that may be compressed or missing. A run that was killed can leave an incomplete last line.
pub(crate) fn load_lines<T: DeserializeOwned>(path: &Path) -> Result<Vec<T>, StoreError> {
    let unreadable = |source| StoreError::Io { action: "cannot read", path: path.to_owned(), source };
    let file = unless_missing(open_lines(path)).map_err(unreadable)?;
    let mut lines = file.into_iter().flat_map(BufRead::lines).zip(1_u64..).peekable();
    let mut values = Vec::new();
    while let Some((line, number)) = lines.next() {
        match serde_json::from_str(&line.map_err(unreadable)?) {
            Ok(value) => values.push(value),
            Err(error) if error.is_eof() && lines.peek().is_none() => {}
            Err(error) => {
                return Err(StoreError::Damaged { path: path.to_owned(), reason: format!("line {number}: {error}") });
            }
        }
    }
    Ok(values)
}
