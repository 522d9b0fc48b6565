//! Tests of every model on many small seeded histories.
//!
//! Histories of a correct store must never be violated, and some histories of a broken store must be.
//! In addition, [`snapshot`] detects any change in the verdicts, their evidence and their witnesses.

mod cycles;
mod edits;
mod prefixes;
mod simulation;
mod snapshot;
mod stores;
mod systems;
mod variations;
