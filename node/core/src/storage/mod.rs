//! The data of one node, in memory and on its way to the disk.
//!
//! [`lww`] and [`causal`] are the stores of the two conflict policies. Both keep their records in a
//! [`table`] with one [`merkle`] tree per token range. [`hints`] holds writes for other nodes, and
//! [`metadata`] holds the replicated cluster metadata.
//!
//! Nothing here sends a message. Every change is added to a [`batch::WriteBatch`], which the driver
//! makes durable.

pub(crate) mod batch;
pub(crate) mod causal;
pub(crate) mod disk_format;
pub(crate) mod hints;
pub(crate) mod joinable;
pub(crate) mod lww;
pub mod merkle;
pub(crate) mod metadata;
pub(crate) mod recovery;
pub mod table;
