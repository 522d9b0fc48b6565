//! Gets the inputs of a campaign's process from its parent, and reports its tally (the counts of its
//! runs' outcomes) to that parent, which writes the reports.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use hearsay_engine::store::{StoreError, write_json};
use hearsay_plan::Inputs;
use hearsay_plan::subject::Secret;

use crate::BatchError;
use crate::channel::{Message, SOCKET, ask};

/// The destination of this process's tally.
static TALLY_PATH: OnceLock<PathBuf> = OnceLock::new();

/// Sets the file to which this process writes its tally or its failure. `-` stands for the socket
/// that a batch gives its child processes.
pub fn set_tally_file(path: &Path) {
    TALLY_PATH.get_or_init(|| path.to_owned());
}

/// Makes this process read each campaign and subject file only once. After [`set_tally_file`], the
/// child process of a batch uses the contents that the batch has read.
pub fn freeze_inputs() -> Result<(), BatchError> {
    let inputs = match TALLY_PATH.get() {
        Some(path) if path == Path::new(SOCKET) => ask(&Message::Inputs).map_err(BatchError::Parent)?,
        _ => Inputs::default(),
    };
    inputs.freeze();
    Ok(())
}

/// Reports the error, if a parent process expects a tally.
pub fn record_failure(error: &dyn std::fmt::Display) {
    // If this fails, the exit code still reports the failure.
    let _ = report(&Message::Failed(Secret::redact_all(&error.to_string())));
}

/// Delivers a message, if a parent process expects a tally.
pub(crate) fn report(message: &Message) -> Result<(), StoreError> {
    match (TALLY_PATH.get(), message) {
        (None, _) => Ok(()),
        (Some(path), _) if path == Path::new(SOCKET) => ask(message).map_err(|source| StoreError::Io {
            action: "cannot send the results to",
            path: "the parent process".into(),
            source,
        }),
        // A file holds one message, and a tally matters more than an error.
        (Some(path), Message::Failed(_)) if path.exists() => Ok(()),
        (Some(path), _) => write_json(path, message),
    }
}
