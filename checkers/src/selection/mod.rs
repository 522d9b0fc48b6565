//! The registry of checkers, the choice of models for a history, and the steps that surround
//! every check.
//!
//! A check passes through `preparation`, `nil_reads` and `uncertain_order` before it reaches the
//! model. `unrecognized` then adjusts the verdict, and `readings` compares it with the
//! verdicts on the other readings of the file.

pub(crate) mod aliases;
pub(crate) mod applicable;
pub(crate) mod check;
mod fit;
mod initial_zero;
pub(crate) mod lattice;
pub mod linearization;
pub(crate) mod nil_reads;
pub(crate) mod preparation;
pub(crate) mod promised;
pub(crate) mod readings;
pub(crate) mod register_models;
pub(crate) mod registry;
pub(crate) mod sessions;
pub(crate) mod uncertain_order;
pub(crate) mod unrecognized;
pub(crate) mod vocabularies;
