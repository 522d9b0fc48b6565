//! Deprecated aliases that keep programs written for earlier releases compiling.

use crate::PublishSpec;

/// The name of [`PublishSpec`] in earlier releases.
#[deprecated(note = "use `PublishSpec`")]
pub type NewsSpec = PublishSpec;
