//! Infers which field has which role, validates that mapping, and decodes rows into records.

pub(crate) mod audit;
pub(crate) mod clock;
pub(crate) mod columns;
pub(crate) mod conventions;
pub(crate) mod decode;
mod effects;
pub(crate) mod expectations;
pub(crate) mod flatten;
pub(crate) mod mapping;
pub(crate) mod member_lists;
pub(crate) mod profile;
mod slots;
pub(crate) mod spelling;
pub(crate) mod totals;
pub(crate) mod unrelated;
