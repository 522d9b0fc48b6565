//! The types that hold a fault of any kind.
//!
//! Macros generate them from the table in `kinds.rs`.

mod dynamic;
mod fault;
mod variant;

pub(crate) use dynamic::State;
pub use fault::{FAULT_KINDS, FAULT_SPECS, Fault, KINDS, KindDoc};
pub use variant::{FaultKind, Variant, read_kind};
