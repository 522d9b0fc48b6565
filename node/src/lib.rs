//! The Hearsay node, a replicated key-value store, with its client library and command line.
//!
//! The protocols are a pure state machine in [`hearsay_core`]. This crate connects that state
//! machine to the network (QUIC with mutual TLS), the disk and the clocks.
//!
//! # Example
//!
//! This program writes a key to a running cluster. `hearsay certificates` generates the files that
//! it reads. To embed a node instead, see [`node::run`].
//!
//! ```no_run
//! use std::net::UdpSocket;
//! use std::path::Path;
//! use std::time::Duration;
//!
//! use hearsay_core::{ClientRequest, ClientResponse, Key, Level, NodeId, Value};
//! use hearsay_node::certificates::Identity;
//! use hearsay_node::client::ClientEndpoint;
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let identity = Identity::read(Path::new("client.pem"), Path::new("client.key"))?;
//!     let authority = std::fs::read_to_string("ca.pem")?;
//!     let socket = UdpSocket::bind("127.0.0.1:0")?;
//!     let endpoint = ClientEndpoint::new(socket, &identity, &authority, "demo")?;
//!
//!     let timeout = Duration::from_secs(5);
//!     let connection = endpoint.connect(NodeId(1), "127.0.0.1:7101".parse()?, timeout).await?;
//!     let key = Key(b"greeting".to_vec());
//!     let value = Value(b"hello".to_vec());
//!     let put = ClientRequest::Put { key, value, level: Level::Quorum };
//!     let response = connection.request(&put, timeout).await?;
//!     assert!(matches!(response, ClientResponse::Written { .. }));
//!     endpoint.close().await;
//!     Ok(())
//! }
//! ```
//!
//! # Modules
//!
//! | Module | Purpose |
//! |---|---|
//! | [`cli`] | The commands of `hearsay-node` |
//! | [`client`] | The client library |
//! | [`node`] | Starts and stops a node |
//! | `driver` | The event loop around the state machine |
//! | `transport` | QUIC links to peers, and the server side of the client protocol |
//! | `storage` | Group commit, write-ahead journals and the redb table |
//! | [`certificates`], [`names`], [`tls`] | Identities and authentication |
//! | [`config`], [`clock_correction`] | Configuration files |
//! | [`counters`], [`logs`] | Metrics and logging |
//!
//! # Invariants
//!
//! - *Durable first*: no message or response is sent before the state that it reports is on disk.
//! - Every peer and client is authenticated by its certificate before it can open a stream.
//! - Every queue and wait is bounded, and everything that is dropped or rejected is counted.
//! - A node uses one current-thread Tokio runtime, two commit threads and, at times, a checkpoint
//!   thread.

pub mod certificates;
pub mod cli;
pub mod client;
pub mod clock_correction;
pub mod config;
pub mod counters;
mod driver;
pub mod logs;
pub mod names;
pub mod node;
mod storage;
pub mod tls;
mod transport;

pub use storage::store::StoreError;
