//! The verdicts on correct and broken subjects.

mod blame;
mod evidence;
mod gossip;
mod preload;
mod python_store;
mod scenarios;
mod staleness;
mod subject_verdicts;
