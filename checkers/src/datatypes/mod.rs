//! Models for data types other than registers and transactions.

pub(crate) mod anomalies;
pub(crate) mod bank;
pub(crate) mod bank_transfers;
pub(crate) mod counters;
pub(crate) mod echo;
pub(crate) mod gossip;
pub(crate) mod key_value;
pub(crate) mod locks;
pub(crate) mod logs;
pub(crate) mod queues;
pub(crate) mod sets;
pub(crate) mod unique_ids;
