//! Runs nodes that use Maelstrom's protocol (Kingsbury, <https://github.com/jepsen-io/maelstrom>,
//! `doc/protocol.md`). Such a node reads and writes one JSON message per line on its standard
//! input and output.
//!
//! ```text
//!   client --\                      /-- stdin, stdout of n1
//!   services -> router: net, latency --- stdin, stdout of n2
//! ```
//!
//! Every message passes through the [`router`], which acts as the network. It drops messages on
//! partitioned links and counts them, as the kernel's firewall does for packets. The nodes are
//! ordinary processes, so process faults such as kills and pauses work unchanged.

mod client;
mod firewall;
mod kafka;
mod message;
mod names;
mod net;
mod replies;
mod router;
mod rpc;
mod services;
mod statistics;
mod system;

pub(crate) use system::execute;
