//! Keeps the released module paths working.
//!
//! The source directories are private, and their layout may change. This file maps them to the
//! public module names. Code inside this crate imports from the defining module instead.
//!
//! A module that moved as a whole is re-exported under its released name. An item that moved out of
//! a public module is listed in an `_items` module, which that public module re-exports.

pub use crate::formats::{dsl, export, import};
pub use crate::history::recording as record;
pub use crate::search::model;
pub use crate::selection::linearization;

pub(crate) mod registers_items {
    pub use crate::history::registers::from_recording::NotRegisters;
    pub use crate::history::registers::jsonl::registers_from_jsonl;
    pub use crate::history::registers::{Clock, OPEN, RegisterOp, Registers};
}

pub(crate) mod transactions_items {
    pub use crate::history::transactions::{
        HistoryTooLarge, Key, List, MicroOp, Transaction, TransactionHistory, TransactionHistoryBuilder, TransactionId,
        Value, notation,
    };
    pub use crate::render::anomaly::anomaly_svg;
    pub use crate::verdict::allowed_anomalies::{Allowed, UnknownAnomaly, anomaly_names};
    pub use crate::verdict::anomaly::{Anomaly, Scope};
    pub use crate::verdict::options::TransactionOptions;
}
