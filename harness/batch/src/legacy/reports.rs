//! The released items that write and merge the reports of a released batch.

use std::path::PathBuf;

use hearsay_report::batch::Night;
use hearsay_report::batch::matrix::Matrix;

use crate::BatchError;
use crate::reports::{Notice, Outputs};

/// Merges the results files at or below `search_paths`, and returns the batch, its matrix and the
/// number of files. `shards` is the number of shards that must be present; by default the files
/// state it.
#[inline]
pub fn merge(search_paths: &[PathBuf], shards: Option<u64>) -> (Night, Matrix, usize) {
    let (batch, matrix, files) = crate::internal::merge(search_paths, shards);
    (batch.into(), matrix, files)
}

impl Outputs {
    /// Marks the findings that earlier batches also had.
    #[inline]
    pub fn mark_known(&self, batch: &mut Night) {
        let mut current = (&*batch).into();
        self.mark_known_findings(&mut current);
        *batch = current.into();
    }

    /// Rewrites the files that track the batch's progress. A failure of one does not prevent the
    /// others.
    #[inline]
    pub fn write_files(&mut self, batch: &Night, matrix: &Matrix) -> Result<(), BatchError> {
        self.update_files(&batch.into(), matrix)
    }

    /// Writes the final reports. A failure of one does not prevent the others.
    #[inline]
    pub fn end(&mut self, batch: &Night, matrix: &Matrix, notify: impl Fn(Notice<'_>)) -> Result<(), BatchError> {
        self.complete(&batch.into(), matrix, notify)
    }
}
