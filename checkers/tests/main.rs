//! All tests of the checkers in one binary: linking one for each file would take longer than most of them run.

mod common;
mod containers;
mod data_models;
mod equal_values;
mod foreign;
mod formats_agree;
mod golden;
mod history;
mod import;
mod kinds;
mod known_order;
mod lattice;
mod locks;
mod logs;
mod order;
mod order_reference;
mod own_model;
mod pictures;
mod reference;
mod scale;
mod search;
mod serial_order;
mod sessions;
mod shapes;
mod simulated;
#[path = "../../tests/soak.rs"]
mod soak;
mod stream;
mod transactions_databases;
mod transactions_import;
mod transactions_pictures;
mod transactions_reference;
mod transactions_stories;
mod two_atomic;
mod watch;
