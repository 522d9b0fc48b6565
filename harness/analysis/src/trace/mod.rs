//! `hearsay trace`: shows the activity around an operation as a sequence diagram.
//!
//! ```text
//! plan -> first simulation: history, verdicts -> focus (operations, keys, window)
//!      -> second simulation, tracing these keys -> related events -> chart -> text, SVG
//! ```
//!
//! Invariants: the second simulation repeats the first exactly, which their run hashes verify. The
//! trace of a run on real processes always states that it shows a simulation of the plan.

mod chart;
mod compare;
mod context_rows;
mod event_file;
mod focus;
mod labels;
mod replay;
mod rows;
mod svg;
#[cfg(test)]
mod tests;
mod text;

pub use chart::{Chart, Life, Row, Shape, Tone};
pub use compare::{Difference, both_files, record_events, run_both, words_at};
pub use event_file::{EventFile, EventsError, EventsHeader, write_events};
pub use focus::{Around, Focus, FocusError, find_focus};
pub use replay::{ReplayError, chart_of, draw};
pub use rows::tell;
pub use svg::render_svg;
pub use text::render_text;
