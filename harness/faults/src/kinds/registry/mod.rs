//! The types that hold a fault of any kind.
//!
//! To register a kind, add it to the list in `fault.rs`, and add its variant in `variant.rs`.

mod dynamic;
mod fault;
mod variant;

pub(crate) use dynamic::State;
pub use fault::{FAULT_KINDS, FAULT_SPECS, Fault, KINDS, KindDoc};
pub use variant::{FaultKind, Variant, read_kind};
