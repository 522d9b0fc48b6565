//! Batches and matrices of simulated runs.

mod matrix;
mod reports;
