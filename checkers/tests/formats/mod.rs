//! Tests of reading and writing history files.

mod application_logs;
mod compact;
mod equivalence;
mod fixtures;
mod import;
mod jsonl;
mod random_logs;
mod record_order;
