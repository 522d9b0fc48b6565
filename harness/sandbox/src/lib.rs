//! Where real processes run: namespaces that end with the harness, a star network inside them, and the processes themselves.
//!
//! Invariants:
//! - **Nothing leaks onto the host.** Every process, interface, rule and mount lives in namespaces that the kernel takes down
//!   when the sandbox's first process ends, and that process ends with its supervisor, `kill -9` included.
//! - Nothing is written outside [`Sandbox::scratch`], which is memory and private to the sandbox.
//! - No unsafe code: instead of forking, the program runs itself again (see [`enter`](mod@enter)).
//!
//! The primitives of faults are [`Machine`]'s, the run's [`Environment`](hearsay_engine::Environment) is behind [`execute`].

pub mod addresses;
pub mod cluster;
mod connections;
pub mod disk;
pub mod doctor;
mod drive;
pub mod enter;
mod environment;
mod final_reads;
pub mod firewall;
mod former_names;
mod host;
mod inside;
pub mod links;
mod load;
mod machine;
mod machine_clocks;
pub(crate) mod netlink;
pub mod network;
mod node_client;
mod node_disk;
pub mod observer;
pub mod process;
pub mod process_clock;
mod procfs;
pub mod progress;
pub mod recorder;
pub mod stop;
mod system;

pub use connections::Connections;
pub use enter::{Role, SandboxError, enter, resume, supervise};
pub use environment::{execute, execute_on};
pub use firewall::{Firewall, FirewallError, FirewallKind};
pub use inside::Sandbox;
pub use machine::Machine;
pub use network::{Network, NetworkError};
pub use process::{CommandFactory, DiskPlace, NodeDied, NodePlaces, Nodes, Place, ProcessError};
pub use system::{Client, Operator, System};
