//! The errors of stored runs.

use std::io;
use std::path::PathBuf;

use hearsay_engine::store::StoreError;
use hearsay_plan::PlanError;

/// A stored run could not be created, read, deleted or served.
#[derive(Debug, thiserror::Error)]
pub enum RunsError {
    /// The directory of a run cannot be created.
    #[error("{0}\nhelp: choose a writable directory with --store")]
    Create(StoreError),
    /// A file of a run cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The plan of a run is invalid.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// The records of an imported history cannot be paired into operations.
    #[error(transparent)]
    History(Box<dyn std::error::Error + Send + Sync>),
    /// The run has no violation to show.
    #[error("this run has no violation\nhelp: remove --violation, and select a time with --since and --until")]
    NoViolation,
    /// The run violates other models than this one.
    #[error("this run has no violation of `{0}`\nhelp: the violated models are: {1}")]
    NotViolated(String, String),
    /// The run has other nodes and logs than this one.
    #[error("this run has no node or log named `{0}`\nhelp: choose from {1}")]
    UnknownNode(String, String),
    /// The store cannot be read.
    #[error("cannot read the store {0}: {1}\nhelp: name the directory in which `hearsay run` stored its runs")]
    ReadStore(PathBuf, io::Error),
    /// A command needs a run that has ended.
    #[error("the run {0} is still running\nhelp: wait until it has ended, or stop it with Ctrl-C")]
    Running(PathBuf),
    /// A run cannot be deleted.
    #[error("cannot delete {0}: {1}")]
    Delete(PathBuf, io::Error),
    /// The link `latest` cannot be updated.
    #[error("cannot link {0} to the newest run: {1}")]
    LinkLatest(PathBuf, io::Error),
    /// The server's runtime cannot be started.
    #[error("cannot start the async runtime: {0}")]
    Runtime(io::Error),
    /// The server cannot listen on this port.
    #[error("cannot listen on port {0}: {1}\nhelp: choose another port with --port")]
    Listen(u16, io::Error),
    /// The server's socket has no address.
    #[error("cannot determine the address of the listening socket")]
    Address,
}
