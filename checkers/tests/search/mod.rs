//! Tests of the linearizability search and of user-defined models.

mod custom_model;
mod linearize;
mod shortcuts;
