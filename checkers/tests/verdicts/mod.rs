//! Tests that apply to the verdicts of every model.

mod golden;
mod scale;
mod stable_names;
