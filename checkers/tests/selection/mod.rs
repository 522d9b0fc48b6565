//! Tests of the choice of models, and of the relations between their verdicts.

mod agreement;
mod applicable;
mod declared_functions;
mod fit;
mod focus;
mod lattice;
mod stores;
