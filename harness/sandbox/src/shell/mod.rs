//! Keeps a cluster running for a user's shell or command, which injects faults by hand.
//!
//! ```text
//!  supervisor ---> init ---> harness ---> nodes
//!      |                        ^
//!      v                        | Unix socket
//!   command ---> hearsay fault -+
//! ```
//!
//! The harness serves the cluster, and the [supervisor](supervise) runs the command.
//!
//! Invariants:
//! - **The command runs in the sandbox's PID namespace**, so all of its processes end with the sandbox.
//! - **Signals from the terminal never reach the cluster**, whose processes are in other groups.

mod faults;
mod protocol;
pub(crate) mod server;
mod supervisor;
mod terminal;

pub use protocol::{Failure, FaultState, NodeState, Reply, Request, is_inside, send};
pub use supervisor::supervise;
