//! Tests of reading and writing history files.

mod application_logs;
mod compact;
mod dates;
mod equivalence;
mod fixtures;
mod ignored_fields;
mod import;
mod jsonl;
mod log_conventions;
mod log_forms;
mod ordinary_logs;
mod random_logs;
mod readings;
mod record_order;
mod routes;
mod standard_events;
