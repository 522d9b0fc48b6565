//! The successors of the items of the same names in the parent module. They accept every kind of fault.

pub use super::expectations::{expected, expects_less};
pub use super::load::load;
pub use super::overrides::editor::load_with;
pub use super::parse::parse;
pub use super::types::{Campaign, FaultSchedule};
pub use hearsay_faults::v2::{FAULT_KINDS, FaultKind, Variant};
