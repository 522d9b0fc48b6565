//! Renders histories, violations and the lattice of models as SVG diagrams.

pub mod anomaly;
mod faults;
mod lanes;
mod lattice;
mod operations;
mod overview;
pub mod timeline;
