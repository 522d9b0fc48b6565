//! Renders histories, violations and the lattice of models as SVG diagrams.

pub(crate) mod anomaly;
mod faults;
mod lanes;
mod lattice;
mod operations;
mod overview;
pub(crate) mod timeline;
