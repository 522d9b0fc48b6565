//! Reads campaign and subject files, and can keep their contents for the rest of the process.
//!
//! A batch must test the same campaign with every seed, even if somebody edits the files while it
//! runs. It therefore [freezes](Inputs::freeze) its inputs and passes them to its child processes.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use hearsay_faults::reading::read_text;
use serde::{Deserialize, Serialize};

/// The inputs of this process, if they are frozen.
static FROZEN: Mutex<Option<Inputs>> = Mutex::new(None);

/// The contents of campaign and subject files. They may contain passwords, so they must not be
/// stored or printed.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Inputs {
    by_path: BTreeMap<String, String>,
}

impl Inputs {
    /// Makes this process use these contents, and read every other campaign or subject file only
    /// once.
    pub fn freeze(self) {
        *frozen() = Some(self);
    }

    /// Returns the frozen inputs of this process, which are empty before [`Inputs::freeze`].
    pub fn current() -> Inputs {
        frozen().clone().unwrap_or_default()
    }

    /// Returns the absolute paths of the files.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.by_path.keys().map(Path::new)
    }

    /// Returns the frozen contents of a file.
    pub fn text_of(path: &Path) -> Option<String> {
        frozen().as_ref()?.by_path.get(&key_of(path)).cloned()
    }
}

/// Reads a file of at most `bytes_max` bytes, unless its contents are frozen.
pub(crate) fn read(path: &Path, bytes_max: u64) -> io::Result<String> {
    if let Some(text) = Inputs::text_of(path) {
        return Ok(text);
    }

    let text = read_text(path, bytes_max)?;
    Ok(match frozen().as_mut() {
        Some(inputs) => inputs.by_path.entry(key_of(path)).or_insert(text).clone(),
        None => text,
    })
}

/// Returns whether a file exists, or existed when its contents were frozen.
pub(crate) fn exists(path: &Path) -> bool {
    path.exists() || Inputs::text_of(path).is_some()
}

fn frozen() -> MutexGuard<'static, Option<Inputs>> {
    FROZEN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Links are not resolved, because they can change too.
fn key_of(path: &Path) -> String {
    std::path::absolute(path).as_deref().unwrap_or(path).to_string_lossy().into_owned()
}
