//! Loads a campaign with some of its keys replaced, for `--set` and `--matrix`.
//!
//! The overrides edit the YAML tree before it is parsed, so they are validated exactly like the
//! file. Each override gives its nodes a line number beyond the end of any file. A diagnostic at
//! such a line is reported at the command-line option instead.

mod arguments;
mod editor;
mod paths;
mod shapes;
#[cfg(test)]
mod tests;

use super::CampaignError;

pub use arguments::{Axis, COMBINATIONS_MAX, Override, combinations};
pub(crate) use shapes::load_shaped;
pub use shapes::load_with;

/// A campaign could not be loaded with its overrides.
#[derive(Debug, thiserror::Error)]
pub enum OverrideError {
    /// The campaign cannot be loaded, whatever the overrides are.
    #[error(transparent)]
    Campaign(#[from] CampaignError),
    /// An override is invalid or makes the campaign invalid. The message names the option.
    #[error("{0}")]
    Invalid(String),
}
