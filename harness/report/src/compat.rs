//! Module paths that earlier releases published.

/// The former name of [`crate::batch`].
pub mod night {
    pub use crate::batch::*;
}
