//! The types that describe where node processes run and what happened to them.

use std::io;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus};
use std::sync::Arc;
use std::time::Duration;

use hearsay_core::NodeId;
use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};

use crate::network::Network;
use crate::node_disk::DiskPlace;

/// A function that builds the command that starts a node.
pub type CommandFactory = Arc<dyn Fn(NodeId) -> Command + Send + Sync>;

/// Starts the processes of nodes, and describes how they shut down.
pub trait Place: Send + Sync {
    /// Starts a command as the given node.
    fn spawn(&self, node: NodeId, command: Command) -> io::Result<Child>;

    /// Returns the network in which [`Place::spawn`] starts processes. Without it, a node that runs an image
    /// has no PID namespace of its own.
    fn network(&self) -> Option<&Network> {
        None
    }

    /// Returns all processes of a node, including those that left its process group. They are
    /// killed and paused with the node.
    fn processes(&self, _node: NodeId) -> Vec<u32> {
        Vec::new()
    }

    /// Returns the signal that asks a node to shut down gracefully.
    fn stop_signal(&self) -> Signal {
        Signal::SIGTERM
    }

    /// Returns the stop signal of one node, which is [`Place::stop_signal`] by default.
    fn stop_signal_of(&self, _node: NodeId) -> Signal {
        self.stop_signal()
    }

    /// Returns true if this exit code counts as a graceful shutdown, in addition to 0 and 143.
    fn is_orderly(&self, _code: i32) -> bool {
        false
    }

    /// Returns true if a node that is allowed to exit, for example because its disk fails, may also
    /// panic or abort.
    fn may_abort(&self) -> bool {
        false
    }
}

impl Place for Network {
    fn spawn(&self, node: NodeId, command: Command) -> io::Result<Child> {
        self.spawn_in_node(node, command)
    }

    fn network(&self) -> Option<&Network> {
        Some(self)
    }
}

/// A [`Place`] for tests that starts processes in the harness's own namespaces.
#[derive(Clone, Copy, Debug)]
pub struct Here;

impl Place for Here {
    fn spawn(&self, _node: NodeId, mut command: Command) -> io::Result<Child> {
        command.spawn()
    }
}

/// The locations of a node's log and data.
#[derive(Clone, Debug)]
pub struct NodePlaces {
    /// The file to which standard output and standard error are appended.
    pub log: PathBuf,
    /// The node's disk. A wipe empties it, so keys and configuration files belong elsewhere.
    pub disk: DiskPlace,
}

/// A node process that exited unexpectedly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDied {
    /// The node.
    pub node: NodeId,
    /// The ID of the process.
    pub pid: u32,
    /// The exit status as text, such as `exit status: 101` or `signal: 6 (SIGABRT)`.
    pub status: String,
    /// An excerpt of this process's output: its panic or fatal messages, and its last lines.
    pub log_tail: String,
}

impl std::fmt::Display for NodeDied {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} exited unexpectedly ({})", self.node, self.status)?;
        match self.log_tail.as_str() {
            "" => write!(f, "; it wrote nothing to its log"),
            excerpt => write!(f, "; from its log:\n{excerpt}"),
        }
    }
}

/// An error from an operation on a node process.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// The node does not exist.
    #[error("{0} is not one of the nodes")]
    Unknown(NodeId),
    /// The node is already running.
    #[error("{0} is already running")]
    Running(NodeId),
    /// The node is not running.
    #[error("{0} is not running")]
    NotRunning(NodeId),
    /// A system call failed.
    #[error("{what} of {node}: {source}")]
    System {
        /// The step that failed.
        what: String,
        /// The node.
        node: NodeId,
        /// The operating system's error.
        source: io::Error,
    },
    /// A signal did not take effect in time.
    #[error("{node} (process {pid}) was sent {signal}, but after {waited_ms} ms it {state}")]
    Unmoved {
        /// The node.
        node: NodeId,
        /// The ID of the process.
        pid: u32,
        /// The name of the signal.
        signal: &'static str,
        /// The time that the harness waited, in milliseconds.
        waited_ms: u64,
        /// The state of the process after that time.
        state: String,
    },
}

/// The exit of a process that the harness stopped or killed.
#[derive(Clone, Debug)]
pub struct Ended {
    /// The ID of the process.
    pub pid: u32,
    /// The exit status.
    pub status: ExitStatus,
    /// The time from the signal until the process was reaped.
    pub took: Duration,
}

/// The state of a process after it was paused or resumed.
#[derive(Clone, Copy, Debug)]
pub struct Standing {
    /// The ID of the process.
    pub pid: u32,
    /// The number of threads.
    pub threads: u64,
    /// The CPU time used so far, in nanoseconds.
    pub cpu_ns: u64,
    /// The time from the signal until its effect was observed.
    pub took: Duration,
}
