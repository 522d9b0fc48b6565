//! Models for data types other than registers and transactions.

pub(crate) mod anomalies;
pub(crate) mod bank;
pub(crate) mod bank_transfers;
pub mod counters;
pub(crate) mod echo;
pub mod gossip;
pub(crate) mod key_value;
pub mod locks;
pub mod logs;
pub(crate) mod queues;
pub mod sets;
pub(crate) mod unique_ids;
