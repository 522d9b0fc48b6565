//! Reads the JSON Lines files of a run, one line at a time.

use std::io::{self, BufRead, ErrorKind};
use std::path::{Path, PathBuf};

use hearsay_engine::store::{StoreError, open_lines, plain_or_compressed};
use serde::de::DeserializeOwned;

/// Values that are read on demand. A caller must stop at the first error.
pub(crate) type Stream<'a, T> = Box<dyn Iterator<Item = Result<T, StoreError>> + 'a>;

/// Reads a file or its compressed form. A missing file counts as empty.
pub(crate) fn read<T: DeserializeOwned + 'static>(path: &Path) -> Result<Stream<'static, T>, StoreError> {
    match open_lines(path) {
        Ok(file) => Ok(parse(file, plain_or_compressed(path))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Box::new(std::iter::empty())),
        Err(error) => Err(unreadable(path, error)),
    }
}

/// Parses the lines of an open file. A truncated last line is ignored.
pub(crate) fn parse<T: DeserializeOwned>(mut file: impl BufRead + 'static, path: PathBuf) -> Stream<'static, T> {
    let mut line = Vec::new();
    Box::new((1_u64..).map_while(move |number| {
        line.clear();
        if let Err(error) = file.read_until(b'\n', &mut line) {
            return Some(Err(unreadable(&path, error)));
        }

        match serde_json::from_slice(&line) {
            Ok(value) => Some(Ok(value)),
            Err(_) if !line.ends_with(b"\n") => None,
            Err(error) => {
                Some(Err(StoreError::Damaged { path: path.clone(), reason: format!("line {number}: {error}") }))
            }
        }
    }))
}

pub(crate) fn unreadable(path: &Path, source: io::Error) -> StoreError {
    StoreError::Io { action: "cannot read", path: path.to_owned(), source }
}
