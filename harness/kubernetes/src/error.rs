//! The errors of a batch on Kubernetes.

/// A batch could not be submitted or completed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The command line or one of the user's files is invalid.
    #[error("{0}")]
    Input(String),
    /// The cluster cannot be reached, or cannot run the Job.
    #[error("{0}")]
    Cluster(String),
    /// A local file cannot be written.
    #[error("cannot save the results of the shards: {0}\nhelp: check the permissions and the free space of --store")]
    Store(#[from] std::io::Error),
}

impl Error {
    pub(crate) fn input(error: impl ToString) -> Error {
        Error::Input(error.to_string())
    }
}
