//! Deprecated aliases that keep programs written for earlier releases compiling.

mod campaigns;

pub use campaigns::campaigns;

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
