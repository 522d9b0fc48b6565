//! Writes JSON Lines files. Each line is passed to the kernel immediately, without buffering.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::{StoreError, failed};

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
