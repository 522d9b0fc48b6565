//! The clients of a run on a subject. They turn planned operations into requests to a
//! [`Session`](crate::Session), and the answers into history records.

mod factory;
mod log;
pub(crate) mod padding;
mod planned;
pub(crate) mod preload;
mod probes;
mod results;
mod support;

pub(crate) use factory::ClientFactory;
pub use factory::SubjectClient;
pub(crate) use probes::Probes;

/// The extra time allowed if a program must start first, possibly with its own runtime.
pub(crate) const START_WITHIN: std::time::Duration = std::time::Duration::from_secs(5);
