//! Other people's systems, unmodified, as environments of a run.
//!
//! ```text
//! subject file -> commands of each node, in the sandbox -> ready -> clients: request -> answer -> history
//! ```
//!
//! A system is started, broken and healed by what the sandbox does to our own nodes. It says nothing of itself that we understand, so
//! it is whole when each node serves, and what it stores is known by what clients read.
//!
//! Invariant: **an operation fails only if it certainly never takes effect**. What a client does not know is unknown.

mod check;
mod client;
mod clients;
mod cluster;
mod endpoints;
mod group;
mod http;
mod installed;
mod leader;
mod maelstrom;
mod node_command;
mod operator;
mod redaction;
mod request;
mod settle;

pub use check::{Trouble, check};
pub use clients::{CLIENTS, Session};
pub use cluster::{Cluster, execute};
pub use endpoints::Endpoints;
pub use installed::{missing, version};
pub use request::{Answer, Request};
