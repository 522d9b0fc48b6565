//! Deprecated aliases that keep programs written for earlier releases compiling.

use crate::{DataKind, PublishSpec};

/// The name of [`PublishSpec`] in earlier releases.
#[deprecated(note = "use `PublishSpec`")]
pub type NewsSpec = PublishSpec;

impl DataKind {
    /// The former name of [`DataKind::is_fully_replicated`].
    #[deprecated(note = "use `is_fully_replicated`")]
    pub fn is_news(self) -> bool {
        self.is_fully_replicated()
    }
}
