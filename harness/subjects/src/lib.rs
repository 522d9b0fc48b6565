//! Runs Hearsay's tests against unmodified third-party systems, which are called subjects.
//!
//! [`Cluster`] starts the nodes that a subject file describes in the sandbox, and [`execute`] runs
//! a plan against them. Each client has a [`Session`] that turns a [`Request`] into an [`Answer`]
//! for the history. [`CLIENTS`] lists the built-in clients, and [`check()`] smoke-tests a subject
//! file.
//!
//! Faults are injected and healed with the same sandbox primitives as for Hearsay's own node. A
//! subject has no status API that Hearsay understands. It therefore counts as recovered when every
//! node serves reads, and its contents are inferred from the clients' reads.
//!
//! Invariant: **an operation is recorded as failed only if it certainly never takes effect**. If a
//! client cannot be sure, the operation is indeterminate.

#[cfg(test)]
mod catalogue;
mod check;
mod client;
mod client_side;
mod clients;
mod cluster;
mod copies;
mod custom_faults;
mod endpoints;
mod group;
mod http;
mod inherited;
mod inspect;
mod installed;
mod latency;
mod latest;
mod launch_errors;
mod leader;
mod maelstrom;
mod member_lists;
mod node_command;
mod operator;
mod output;
mod places;
mod prepare;
mod prober;
mod programs;
mod redaction;
mod replies;
mod request;
mod services;
mod settle;
mod setup;
mod shared_check;
mod tables;
mod upgrades;
mod versions;

pub use check::{Trouble, check, check_workloads};
pub use client::SubjectClient;
pub use client_side::{ClientSide, READY_TIMEOUT};
pub use clients::{CLIENTS, Session};
pub use cluster::{Cluster, execute};
pub use endpoints::Endpoints;
pub use installed::{missing, version};
pub use prepare::prepare;
pub use request::{Answer, Request};
