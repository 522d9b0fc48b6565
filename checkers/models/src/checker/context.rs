//! Everything that a model needs besides the history.

use super::case::Case;
use crate::verdict::options::CheckOptions;

/// The options of a check, and the observations that were made around its history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Context<'c> {
    /// The assumptions and limits.
    pub(crate) options: &'c CheckOptions,
    /// The phases, the faults, the final state and the log of a run. An imported history has none.
    pub(crate) run: &'c Case,
}

impl<'c> Context<'c> {
    pub(crate) fn new(run: &'c Case, options: &'c CheckOptions) -> Context<'c> {
        Context { options, run }
    }

    /// Whether the history comes from a run instead of an imported file.
    pub(crate) fn is_run(&self) -> bool {
        self.run.is_run()
    }

    pub(crate) fn with_options(&self, options: &'c CheckOptions) -> Context<'c> {
        Context { options, ..*self }
    }
}
