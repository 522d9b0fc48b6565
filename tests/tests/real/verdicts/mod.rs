//! The verdicts on correct and broken subjects.

mod blame;
mod dynamo;
mod evidence;
mod full_disks;
mod gossip;
mod memory;
mod preload;
mod python_store;
mod recovery;
mod scenarios;
mod staleness;
mod steps;
mod subject_verdicts;
