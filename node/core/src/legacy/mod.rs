//! Released forms that current code no longer uses. They convert to the current forms.

#[cfg(feature = "planted-bugs")]
mod bug;
pub(crate) mod causal;
mod cluster;
pub(crate) mod config;
pub(crate) mod dissemination;
mod io;
mod level;
pub(crate) mod message;
mod metadata;
mod names;
mod planted;
mod replica;
#[cfg(test)]
mod tests;

/// The items at the root of the crate.
pub(crate) mod root {
    #[cfg(feature = "planted-bugs")]
    pub use super::bug::Bug;
    pub use super::cluster::Cluster;
    pub use super::config::{ClusterConfig, Detection};
    pub use super::io::{Input, Output, Send};
    pub use super::names::*;
    pub use super::planted::Planted;

    /// The successors of the frozen types. They hold every bug.
    pub mod v2 {
        #[cfg(feature = "planted-bugs")]
        pub use crate::planted::Bug;
        pub use crate::planted::Planted;
    }
}
