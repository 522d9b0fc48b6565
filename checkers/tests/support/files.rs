//! Checks histories that are given as the text of a file.

use std::io::Read;

use hearsay_checkers::CheckOptions;
use hearsay_checkers::import::ImportOptions;
use hearsay_checkers::stream::{JudgeFileError, JudgedForeign, check_stream};

/// Checks a file in passes, as for a history that exceeds the memory limit.
pub(crate) fn stream(
    file: &[u8],
    import: ImportOptions,
    models: &[&str],
    options: &CheckOptions,
) -> Result<JudgedForeign, JudgeFileError> {
    let models: Vec<String> = models.iter().map(ToString::to_string).collect();
    let open = &mut || Ok(Box::new(file) as Box<dyn Read>);
    check_stream(open, file.len() as u64, &import.into(), &models, options)
}
