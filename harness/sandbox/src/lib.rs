//! Runs real processes in Linux namespaces that end with the harness, connected by a star network.
//!
//! - [`enter`](mod@enter) creates the [`Sandbox`], and [`doctor`] checks that the machine supports
//!   it.
//! - [`network`] and [`addresses`] build the network. [`firewall`] partitions it, and [`links`]
//!   degrades it.
//! - [`process`] starts and stops nodes, [`disk`] emulates their disks, and [`process_clock`] skews
//!   their clocks. [`Machine`] combines these into the primitives that faults use.
//! - [`logs`] carries the output of processes to their log files.
//! - [`image`] fetches container images and mounts them for nodes. [`launcher`] starts programs in them.
//! - [`execute`] runs a plan by implementing the engine's
//!   [`Environment`](hearsay_engine::Environment). [`System`] abstracts the system under test, and
//!   [`cluster`] sets up Hearsay's own nodes.
//! - [`shell`] keeps a cluster running for a user's command instead of executing a plan.
//! - [`recorder`] writes the history, [`observer`] queries nodes, [`progress`] displays the run,
//!   and [`stop`] ends it early.
//!
//! Invariants:
//! - **Nothing leaks onto the host.** Every process, interface, rule and mount lives in namespaces
//!   that the kernel removes when the sandbox's first process exits. That process exits with its
//!   supervisor, even after `kill -9`.
//! - The sandbox writes only to [`Sandbox::scratch`], which is in memory and private to it.
//! - There is no unsafe code. Instead of forking, the program executes itself again.

pub mod addresses;
mod backup;
pub mod cluster;
mod connections;
pub mod disk;
pub mod doctor;
mod drive;
pub mod enter;
mod environment;
mod event_watch;
mod execution;
mod final_reads;
pub mod firewall;
mod host;
pub mod image;
mod inside;
mod kept_data;
pub mod launcher;
pub mod links;
mod load;
mod log_watch;
pub mod logs;
mod machine;
mod machine_clocks;
mod memory;
mod mounts;
pub(crate) mod netlink;
pub mod network;
mod node_client;
mod node_disk;
pub mod observer;
mod operator;
pub mod overload;
mod private_files;
pub mod process;
pub mod process_clock;
mod process_state;
mod processes;
pub mod progress;
pub mod recorder;
mod resources;
mod run_files;
pub mod shell;
mod stability;
mod step_clients;
pub mod stop;
mod system;
mod testbed;

pub use connections::Connections;
pub use enter::{Role, SandboxError, enter, resume, supervise};
pub use environment::LiveEnvironment;
pub use execution::{execute, execute_on};
pub use final_reads::{LiveHistory, read_final_state};
pub use firewall::{Firewall, FirewallError, FirewallKind};
pub use inside::Sandbox;
pub use machine::Machine;
pub use network::traffic::{HarnessRequest, SeenPackets};
pub use network::{Network, NetworkError};
pub use operator::Operator;
pub use process::restarts::Stage;
pub use process::{CommandFactory, DiskPlace, NodeDied, NodePlaces, Nodes, Place, ProcessError};
pub use shell::server::serve;
pub use system::{Client, System};
pub use testbed::Testbed;
