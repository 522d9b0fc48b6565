//! The registry of checkers, the choice of models for a history, and the steps that surround
//! every check.
//!
//! A check passes through `preparation`, `nil_reads` and `uncertain_order` before it reaches the
//! model. `unrecognized` then adjusts the verdict, and `readings` compares it with the
//! verdicts on the other readings of the file.

pub mod aliases;
pub mod applicable;
pub mod check;
pub mod defaults;
mod fit;
mod focused;
mod initial_zero;
pub mod lattice;
pub mod linearization;
pub mod nil_reads;
pub(crate) mod preparation;
pub mod promised;
pub mod readings;
pub mod register_models;
pub mod registry;
pub mod sessions;
pub(crate) mod uncertain_order;
pub(crate) mod unrecognized;
pub mod vocabularies;
