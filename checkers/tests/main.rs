//! All tests of the checkers in one binary: linking one for each file would take longer than most of them run.

mod datatypes;
mod formats;
mod registers;
mod render;
mod search;
mod selection;
mod support;
mod transactions;
mod verdicts;

use hearsay_soak as soak;
