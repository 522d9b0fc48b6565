//! The integration tests of the checkers. They share one binary, because linking one per file would
//! take longer than running most of them.

mod datatypes;
mod formats;
mod generated;
mod registers;
mod render;
mod runs;
mod search;
mod selection;
mod support;
mod transactions;
mod verdicts;

use hearsay_soak as soak;
