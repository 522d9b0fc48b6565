//! The clients of a run. A client is a state machine without I/O ([`ClientProcess`]), and each
//! environment drives it with its own I/O.

mod collections;
mod failover;
pub(crate) mod pace;
pub(crate) mod preload;
mod process;
mod publish;
mod revisits;
pub(crate) mod schedule;
mod sessions;
pub(crate) mod steps;
mod values;

pub use crate::schedule::load::ClientSettings;
pub use failover::Failover;
pub use process::{Call, CallError, ClientProcess, Next};
pub use publish::{entries_of_node, looks_at_node};
pub use schedule::{Due, Schedule};
pub use sessions::Sessions;
pub use values::{FOREIGN_VALUE, decode_value, encode_value, encode_value_of};
