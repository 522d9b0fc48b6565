//! Infers the order of the versions of each key, and checks reads against that order.

pub mod check;
pub(crate) mod deletes;
mod explanation;
pub(crate) mod graph;
mod indexes;
pub(crate) mod linearization;
mod null_reads;
mod observed;
pub(crate) mod witness;
